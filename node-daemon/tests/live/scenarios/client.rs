//! `cluster-client` against running nodes.

#[path = "../../../client/examples/drain.rs"]
#[allow(dead_code, reason = "the example's `main`")]
mod drain;

use std::time::Instant;

use cluster_client::{
    Change, Cleanup, Cluster as Client, Constraint, ErrorKind, Event, Fence, Lifetime, NodeState,
    Place, Role, Status, Watch,
};
use cluster_lab::{Fault, FenceMode, Signal, TIMEOUT};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::bed::{Bed, Cluster};

fn client(cluster: &Cluster, node: &str) -> Client {
    Client::at(Place::Directory(cluster.machine(node).state_folder()))
}

/// Reads a watch through its descriptor, and checks that each update starts where the last one ended.
struct Reader {
    watch: Watch,
    last: Option<Status>,
    changes: Vec<Change>,
}

impl Reader {
    fn new(client: &Client) -> Reader {
        Reader { watch: client.watch().unwrap(), last: None, changes: Vec::new() }
    }

    fn next(&mut self) -> Event {
        let limit = Timespec::try_from(TIMEOUT).unwrap();
        let ready = poll(&mut [PollFd::new(&self.watch, PollFlags::IN)], Some(&limit)).unwrap();
        assert_eq!(ready, 1, "no event after {:?}", self.last);
        let event = self.watch.try_next().expect("readable without an event");
        if let Event::Changed(update) | Event::Resynced(update) = &event {
            assert_eq!(Some(update.before.version()), self.last.as_ref().map(Status::version));
            self.changes.extend(update.changes());
        }
        self.last = event.status().cloned().or(self.last.take());
        event
    }

    fn until(&mut self, holds: impl Fn(&Status) -> bool) {
        let end = Instant::now() + TIMEOUT;
        while !self.last.as_ref().is_some_and(&holds) {
            assert!(Instant::now() < end, "{:?}", self.last);
            self.next();
        }
    }

    fn roles(&self, of: &str, on: &str) -> Vec<Role> {
        let role = |change: &Change| match change {
            Change::Role { resource, node, to, .. } if resource == of && node == on => Some(*to),
            _ => None,
        };
        self.changes.iter().filter_map(role).collect()
    }
}

#[test]
#[ignore = "slow"]
fn resources_are_stopped_moved_and_drained() {
    let cluster = Bed::three().on_loopback().settled();
    let client = client(&cluster, "node1");
    let idle = || client.wait_idle(TIMEOUT).unwrap();
    client.move_to("d", "node3").unwrap();
    let status = idle();
    assert_eq!((status.active_on("d"), status.has_quorum()), (vec!["node3"], true));
    assert_eq!(status.dc(), cluster.status().unwrap().dc.as_deref());

    let mut reader = Reader::new(&client);
    assert!(matches!(reader.next(), Event::Connected(_)));
    client.stop("d").unwrap();
    assert!(idle().is_stopped("d"));
    reader.until(|status| status.is_stopped("d"));
    client.start("d").unwrap();
    client.wait_until(TIMEOUT, |status| status.is_running("d")).unwrap();
    reader.until(|status| status.is_running("d"));
    let roles = reader.roles("d", "node3");
    let completed = roles.iter().filter(|role| !matches!(role, Role::Starting | Role::Stopping));
    assert!(completed.eq(&[Role::Stopped, Role::Started]), "{roles:?}");

    let promoted = idle().promoted_on("s-clone")[0].to_owned();
    client.constrain(Constraint::ban("s-clone", &promoted).promoted_only()).unwrap();
    let status = idle();
    assert!(matches!(status.promoted_on("s")[..], [other] if other != promoted), "{status:?}");
    assert_eq!(status.active_on("s").len(), 3);

    client.ban("d", "node1").unwrap();
    client.ban("d", "node2").unwrap();
    let refused = drain::drain(&client, "node3").unwrap_err();
    assert_eq!(refused.to_string(), "d cannot run without node3");
    assert_eq!(client.clear("d").unwrap().len(), 3);
    idle();
    drain::drain(&client, "node2").unwrap();
    let status = client.status().unwrap();
    assert!(status.node("node2").unwrap().standby && !status.active_on("s").contains(&"node2"));
    cluster.finish();
}

#[test]
#[ignore = "slow"]
fn attributes_are_set_and_nodes_are_fenced() {
    let devices = Some(cluster_lab::cib::fence_device("F", "node1 node3", &[]));
    let cluster = Bed { devices, ..Bed::three() }.on_loopback().settled();
    let (client, other) = (client(&cluster, "node1"), client(&cluster, "node2"));
    client.set_attribute("node3", "load", "7", Lifetime::Transient).unwrap();
    let load = |lifetime| other.attribute("node3", "load", lifetime).unwrap();
    assert_eq!((load(Lifetime::Transient), load(Lifetime::Permanent)), (Some("7".into()), None));
    let has_load = |status: &Status| status.node("node3").unwrap().attributes.contains_key("load");
    other.wait_until(TIMEOUT, has_load).unwrap();
    client.delete_attribute("node3", "load", Lifetime::Transient).unwrap();
    assert_eq!(load(Lifetime::Transient), None);

    client.set_attribute("node3", "standby", "on", Lifetime::Transient).unwrap();
    client.wait_until(TIMEOUT, |status| status.node("node3").unwrap().standby).unwrap();
    client.set_standby("node3", false).unwrap();
    assert!(!client.status().unwrap().node("node3").unwrap().standby);
    client.wait_idle(TIMEOUT).unwrap();

    let error = client.fence(Fence::off("node9")).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::NotFound, "{error}");
    let error = client.fence(Fence::off("node2")).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::NoFenceDevice, "{error}");
    cluster.fencing(FenceMode::Fails);
    let error = client.fence(Fence::off("node3").timeout(TIMEOUT / 24)).unwrap_err();
    assert!(error.to_string().starts_with("fencing (off) of node3 failed: "), "{error}");
    cluster.fencing(FenceMode::Works);
    client.fence(Fence::off("node3")).unwrap();
    assert!(cluster.orders().iter().any(|order| order.target == "node3" && order.worked));
    let is_off = |status: &Status| status.node("node3").unwrap().state == NodeState::Offline;
    client.wait_until(TIMEOUT, is_off).unwrap();
    cluster.finish();
}

#[test]
#[ignore = "slow"]
fn a_cleanup_returns_only_when_the_cib_shows_it() {
    let cluster = Bed::three().on_loopback().settled();
    let client = client(&cluster, "node1");
    let has_failed =
        |status: &Status| status.fail_count("d", "node2") > 0 && status.is_running("d");
    client.move_to("d", "node2").unwrap();
    client.wait_idle(TIMEOUT).unwrap();
    for round in 0..4 {
        cluster.run("crm_resource --fail -r d -N node2");
        let failed = client.wait_until(TIMEOUT, has_failed).unwrap();
        assert_eq!((&*failed.failures()[0].resource, &*failed.failures()[0].node), ("d", "node2"));
        client.wait_idle(TIMEOUT).unwrap();
        match round {
            0 => drop(client.cleanup(Cleanup::resource("d").on("node2")).unwrap()),
            1 => drop(client.cleanup(Cleanup::all()).unwrap()),
            2 => drop(client.cleanup(Cleanup::all().refresh()).unwrap()),
            _ => drop(cluster.run("crm_resource --cleanup -r d")),
        }
        let status = client.status().unwrap();
        assert_eq!((status.failures(), status.fail_count("d", "node2")), (&[][..], 0), "{round}");
        client.wait_idle(TIMEOUT).unwrap();
    }

    // A resource that is still broken fails again at once, with the same fail count.
    cluster.agents().inject("d.start@node3", Fault::Exit(1));
    client.move_to("d", "node3").unwrap();
    for _ in 0..3 {
        client.wait_until(TIMEOUT, |status| status.fail_count("d", "node3") == 1_000_000).unwrap();
        let before = client.wait_idle(TIMEOUT).unwrap();
        assert_eq!(before.failures().len(), 1, "a counted failure is listed");
        client.cleanup(Cleanup::resource("d")).unwrap();
        assert!(!client.status().unwrap().failures().contains(&before.failures()[0]));
    }
    cluster.finish();
}

#[test]
#[ignore = "slow"]
fn a_watch_survives_restarts_of_the_node_and_of_its_cib_manager() {
    let cluster = Bed::three().on_loopback().dark();
    let (client, other) = (client(&cluster, "node1"), client(&cluster, "node2"));
    let mut reader = Reader::new(&client);
    assert!(matches!(reader.next(), Event::Disconnected(e) if e.kind() == ErrorKind::Unavailable));
    let cluster = cluster.started_up();
    assert!(matches!(reader.next(), Event::Connected(_)));
    reader.until(|status| status.is_running("d"));

    assert_eq!(cluster.leave("node1"), Some(0));
    while !matches!(reader.next(), Event::Disconnected(_)) {}
    other.set_attribute("node2", "rack", "1", Lifetime::Permanent).unwrap();
    cluster.start("node1");
    assert!(matches!(reader.next(), Event::Resynced(_)));
    let has_rack = |rack: &'static str| {
        move |status: &Status| {
            status.node("node2").unwrap().attributes.get("rack").is_some_and(|value| value == rack)
        }
    };
    reader.until(has_rack("1"));
    let is_rack =
        |change: &Change| matches!(change, Change::Attribute { name, .. } if name == "rack");
    assert!(reader.changes.iter().any(is_rack), "{:?}", reader.changes);

    cluster.settle();
    cluster.signal("node1", "cib", Signal::KILL);
    other.set_attribute("node2", "rack", "2", Lifetime::Permanent).unwrap();
    reader.until(has_rack("2"));
    cluster.finish();
}

#[test]
#[ignore = "slow"]
fn a_starting_node_reports_no_false_stops() {
    let cluster = Bed::three().on_loopback().settled();
    let client = client(&cluster, "node3");
    client.move_to("d", "node1").unwrap();
    for node in ["node1", "node3"] {
        client.set_attribute(node, "rack", "1", Lifetime::Permanent).unwrap();
    }
    client.wait_idle(TIMEOUT).unwrap();
    let mut reader = Reader::new(&client);
    reader.next();
    assert_eq!(cluster.leave("node3"), Some(0));
    while !matches!(reader.next(), Event::Disconnected(_)) {}
    cluster.start("node3");
    reader.next();
    reader.until(|status| {
        assert!(!status.is_stopped("d"), "{status:?}");
        status.active_on("s").contains(&"node3")
    });
    let is_false = |change: &&Change| match change {
        Change::Role { node, to: Role::Stopped, .. }
        | Change::Node { node, to: NodeState::Offline | NodeState::Unclean, .. } => node != "node3",
        Change::Attribute { name, value: None, .. } => name == "rack",
        _ => false,
    };
    assert_eq!(reader.changes.iter().find(is_false), None, "{:?}", reader.changes);
    cluster.finish();
}
