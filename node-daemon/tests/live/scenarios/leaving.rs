//! Nodes shut down, and are maintained.

use std::time::{Duration, Instant};

use cluster_lab::{Fault, Signal, TIMEOUT};

use crate::bed::Bed;

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn nodes_that_leave_and_return_in_turn_are_not_fenced() {
    let cluster = Bed::three().settled();
    let epoch = |cluster: &crate::bed::Cluster| {
        let text = cluster.run("cibadmin -Q -l");
        let document = roxmltree::Document::parse(&text).unwrap();
        document.root_element().attribute("epoch").unwrap().to_owned()
    };
    let before = epoch(&cluster);
    for number in 1..=3 {
        let name = format!("node{number}");
        let begun = Instant::now();
        assert_eq!(cluster.leave(&name), Some(0), "{name}");
        let took = begun.elapsed();
        // No limit of a whole stage of the stop was run into.
        assert!(took < Duration::from_secs(30), "{took:?}");
        let rest = cluster.other_than(&[&name]);
        cluster.wait("it is seen to be gone", || {
            cluster.status_at(&rest).is_some_and(|status| {
                assert!(status.unclean.is_empty(), "{status:#?}");
                !status.online.contains(&name) && status.dc.is_some_and(|dc| dc != name)
            })
        });
        cluster.wait("the rest goes on", || {
            cluster.status_at(&rest).is_some_and(|status| {
                status.places("d").len() == 1 && status.promoted("s").len() == 1
            })
        });
        let mut led = None;
        cluster.wait("somebody leads", || {
            led = cluster.status_at(&rest).and_then(|status| status.dc);
            led.is_some()
        });
        cluster.start(&name);
        cluster.until("it is back", |status| status.online.contains(&name));
        assert_eq!(Some(cluster.settle()), led, "who comes back does not take the lead");
        cluster.until("all runs", |status| status.places("s").len() == 3);
    }
    cluster.until("d is back", |status| status.places("d") == ["node2"]);
    assert_eq!(epoch(&cluster), before);
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn in_maintenance_all_daemons_restart_under_running_services() {
    let cluster = Bed::three().settled();
    cluster.run("crm_attribute -n maintenance-mode -v true");
    cluster.until("unmanaged", |status| status.unmanaged.contains("d"));
    cluster.settle();
    for node in cluster.nodes() {
        cluster.daemon(node.name()).signal(Signal::TERM);
    }
    for node in cluster.nodes() {
        assert_eq!(cluster.daemon(node.name()).wait(TIMEOUT), Some(0), "{}", node.name());
    }
    cluster.start_all();
    cluster.until("found again", |status| {
        status.online.len() == 3 && status.places("s").len() == 3 && status.places("d").len() == 1
    });
    cluster.settle();
    cluster.run("crm_attribute -n maintenance-mode -D");
    cluster.until("managed", |status| !status.unmanaged.contains("d"));
    cluster.settle();
    assert_eq!(cluster.changes(), []);
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    // They are watched again.
    cluster.kill_service("d", "node2");
    cluster.started(|node| node == "node2");
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_second_request_makes_a_node_leave_at_once_and_it_is_fenced_for_what_it_left() {
    let cluster = Bed::three().settled();
    cluster.agents().inject("d.stop", Fault::Hold);
    let daemon = cluster.daemon("node2");
    daemon.signal(Signal::TERM);
    cluster.wait("the stop is in flight", || cluster.agents().is_delayed("d.stop"));
    daemon.signal(Signal::TERM);
    let started = cluster.started(|node| node != "node2");
    assert_eq!(cluster.fenced(), ["node2"]);
    assert!(cluster.orders()[0].at < started.at);
    // It did not wait for the others to find out that the stop has failed.
    let log = daemon.log();
    assert!(log.contains("S_STOPPING -> S_TERMINATE"), "{log}");
    cluster.agents().clear("d.stop");
    cluster.start("node2");
    cluster.until("it is back", |status| status.places("d") == ["node2"]);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn all_nodes_lose_their_power_at_once_and_come_back() {
    let mut cluster = Bed::three().settled();
    cluster.run("crm_attribute -n written -v before");
    cluster.wait("the disks have it", || {
        let search = "grep -rq options-written /var/lib/pacemaker/cib";
        cluster.nodes().iter().all(|node| node.sh(search).succeeded())
    });
    for number in 1..=3 {
        cluster.kill(&format!("node{number}"));
    }
    cluster.mark();
    for number in 1..=3 {
        cluster.start(&format!("node{number}"));
    }
    assert_eq!(cluster.started(|_| true).node, "node2");
    cluster.until("all runs", |status| status.promoted("s").len() == 1);
    cluster.until_read("written", "before");
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}
