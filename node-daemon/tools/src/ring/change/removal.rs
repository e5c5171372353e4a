//! `ring remove-node`. Each step leaves a safe cluster, and running the command again does the remaining ones:
//!
//! 1. The node's `corosync.conf` is renamed, and the node shuts down cleanly, which moves its resources.
//! 2. The remaining nodes drop it from their node list, all or none.
//! 3. It is removed from the CIB.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use anstream::println;
use cluster_client::{Cluster, NodeState, Status};
use cluster_configuration::edit::{Edit, Node};
use cluster_configuration::program;
use cluster_messaging::report_socket;
use policy_engine::forecast::{Assumptions, End, Event, Places, settle};

use super::commands::{Options, report};
use super::files::Retire;
use super::{CALL_TIMEOUT, ChangeError, Ring, refused};
use crate::calls::{self, CallError};
use crate::claims;

/// As long as the units allow a node to stop.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// For the running transition, or for the DC to record a departure.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(100);

pub(super) fn run(
    ring: Ring,
    labels: &[String],
    force: bool,
    options: Options,
) -> Result<(), ChangeError> {
    let cluster = crate::node::cluster("ring");
    let status =
        cluster.status().map_err(|error| refused(format!("failed to read the CIB: {error}")))?;
    if status.node(&ring.name(ring.report.node)).is_none() {
        return Err(refused("the CIB is that of another cluster than --state names"));
    }
    if !ring.report.quorate {
        return Err(refused("this partition has no quorum, so the other nodes may be running"));
    }
    let (nodes, mut names) = resolve(&ring, &status, labels)?;
    names.extend(nodes.iter().map(|node| node.name.clone()));
    check_clean(
        &status,
        &names,
        &nodes.iter().filter(|node| ring.is_member(node.id)).collect::<Vec<_>>(),
    )?;
    if !nodes.is_empty() {
        remove_from_ring(ring, &cluster, &nodes, force, options)?;
    }
    for name in names.iter().filter(|_| !options.dry_run) {
        if crate::crm_node::run(&["crm_node", "--force", "--remove", name].map(Into::into)) != 0 {
            let text = format!("failed to remove {name} from the CIB; run this command again");
            return Err(ChangeError::Unfinished(text));
        }
        println!("Removed {name} from the CIB.");
    }
    names.iter().for_each(|name| note_references(&status, name));
    Ok(())
}

/// The nodes that are in the ring's configuration, and the names of those that only the CIB still has.
fn resolve(
    ring: &Ring,
    status: &Status,
    labels: &[String],
) -> Result<(Vec<Node>, BTreeSet<String>), ChangeError> {
    let (mut nodes, mut left_over) = (Vec::<Node>::new(), BTreeSet::new());
    for label in labels {
        let known = ring.report.nodes.iter().find(|node| node.name.eq_ignore_ascii_case(label));
        let id = known.map(|node| node.node.to_string());
        let in_cib = status.node(label).filter(|node| !node.remote && known.is_none());
        match (ring.file.node(id.as_ref().unwrap_or(label)), in_cib) {
            (Ok(node), _) if nodes.iter().any(|other| other.id == node.id) => {}
            (Ok(mut node), _) => {
                let recorded = status.nodes().iter().find(|it| it.id == node.id.to_string());
                node.name = recorded.map_or_else(|| ring.name(node.id), |it| it.name.clone());
                nodes.push(node);
            }
            (Err(_), Some(node)) => drop(left_over.insert(node.name.clone())),
            (Err(error), None) => return Err(refused(error)),
        }
    }
    Ok((nodes, left_over))
}

fn remove_from_ring(
    ring: Ring,
    cluster: &Cluster,
    nodes: &[Node],
    force: bool,
    options: Options,
) -> Result<(), ChangeError> {
    let (online, offline): (Vec<Node>, Vec<Node>) =
        nodes.iter().cloned().partition(|node| ring.is_member(node.id));
    let before = ring.file.clone();
    let edit = Edit::RemoveNodes(nodes.iter().map(|node| node.id.to_string()).collect());
    let staged = ring.stage(&edit.into())?;
    let trial = staged.check()?;
    check_quorum(&staged.ring, &online)?;
    let mut risks = lost_resources(cluster, &online)?;
    if !offline.is_empty() && before.could_have_quorum(&offline) {
        let names = offline.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
        risks.push(format!(
            "{names} could have quorum with the old corosync.conf, run resources and fence this node; \
             make sure that the file is gone there, or that the host never starts again"
        ));
    }
    for node in &offline {
        let held = claims::held_by(&staged.ring.state, &staged.ring.name(node.id));
        let risk = |resource| format!("{resource} may still be running on {}", node.name);
        risks.extend(held.map_err(refused)?.into_iter().map(risk));
    }
    if !force && !risks.is_empty() {
        return Err(refused(risks.join("\n") + "\nUse --force to go on anyway."));
    }
    if options.dry_run {
        report(&before, &trial, options);
        return Ok(());
    }
    let unfinished = |reason: String| {
        ChangeError::Unfinished(format!("{reason}\nRun this command again to finish the removal."))
    };
    for node in &online {
        shut_down(&staged.ring, cluster, node).map_err(unfinished)?;
    }
    for node in nodes {
        release_claims(&staged.ring, node, force).map_err(|error| unfinished(error.to_string()))?;
    }
    let applied = staged.commit().map_err(|error| match error {
        ChangeError::Refused(reason) if !online.is_empty() => unfinished(reason),
        other => other,
    })?;
    report(&before, &applied, options);
    for Node { name, .. } in &offline {
        println!(
            "{name} was offline: if it still has its corosync.conf, delete that before it starts."
        );
    }
    println!(
        "Removed nodes still have the key; `{} ring rotate-key` replaces it.",
        program::name()
    );
    Ok(())
}

/// Once a node is gone from the configuration, nothing fences it or stops its resources.
fn check_clean(
    status: &Status,
    names: &BTreeSet<String>,
    members: &[&Node],
) -> Result<(), ChangeError> {
    let check = |name: &String| check_node(status, name, members.iter().any(|it| it.name == *name));
    names.iter().try_for_each(check).map_err(refused)
}

fn check_node(status: &Status, name: &str, is_member: bool) -> Result<(), String> {
    let state = status.node(name).map_or(NodeState::Offline, |node| node.state);
    if state == NodeState::Unclean || (state != NodeState::Offline && !is_member) {
        return Err(format!(
            "node {name} is unclean: wait until it is fenced, or power it off and run \
             `stonith_admin --confirm {name}`"
        ));
    }
    let mut here = status.resources().iter().filter(|it| it.nodes.iter().any(|node| node == name));
    match here.find(|resource| !resource.managed || resource.blocked || !is_member) {
        Some(resource) => Err(format!(
            "{} would keep running on {name}, because it is unmanaged or blocked; end the \
             maintenance, or stop it and clean it up",
            resource.id
        )),
        None => Ok(()),
    }
}

/// The remaining members must keep quorum by the old configuration, from the shutdown until the change.
fn check_quorum(ring: &Ring, leaving: &[Node]) -> Result<(), ChangeError> {
    let Some(votes) = &ring.report.quorum else { return Ok(()) };
    let is_leaving = |id: u32| leaving.iter().any(|node| node.id == id);
    let lost = votes.nodes.iter().filter(|node| is_leaving(node.id.get()));
    let lost: u32 = lost.map(|node| node.votes).sum();
    let left = votes.total.saturating_sub(lost);
    if leaving.is_empty() || left >= votes.quorum {
        return Ok(());
    }
    let advice = match (&votes.device, leaving) {
        (_, [_, _, ..]) => "remove one node at a time".to_owned(),
        (Some(_), _) => "repair or remove the quorum device first".to_owned(),
        (None, _) => format!(
            "first give this node the majority with `{} ring votes {} {}`",
            program::name(),
            ring.name(ring.report.node),
            lost.saturating_add(1)
        ),
    };
    let needed = votes.quorum;
    Err(refused(format!(
        "the shutdown would leave {left} of the {needed} votes for quorum; {advice}"
    )))
}

/// The resources that the shutdowns would leave without any instance, or without a promoted one.
fn lost_resources(cluster: &Cluster, leaving: &[Node]) -> Result<Vec<String>, ChangeError> {
    if leaving.is_empty() {
        return Ok(Vec::new());
    }
    let status = cluster.wait_idle(IDLE_TIMEOUT).map_err(refused)?;
    let mut cib = status.cib().clone();
    cib_model::schema::upgrade(&mut cib).map_err(refused)?;
    let is_online = |node: &&Node| status.node(&node.name).is_some_and(|node| node.is_online());
    let leaves = leaving.iter().filter(is_online).map(|node| Event::NodeLeaves(node.name.clone()));
    let mut events: Vec<Event> = leaves.collect();
    // The votes have been checked, and the forecast knows neither two_node nor the device.
    events.push(Event::Quorum(true));
    let now = settle(&cib, cluster_client::now(), &Assumptions::default());
    let forecast = now.and_then(|now| now.then(&events)).map_err(refused)?;
    let roles = |places: &Places| -> BTreeSet<(String, bool)> {
        let instances =
            places.running.iter().flat_map(|(id, at)| at.iter().map(move |at| (id, at)));
        let active = instances.flat_map(|(id, at)| [(id, false), (id, at.role == "Promoted")]);
        active.map(|(id, is_promoted)| (id.clone(), is_promoted)).collect()
    };
    let lost = &roles(&forecast.before) - &roles(&forecast.after);
    let describe = |(id, is_promoted)| match is_promoted {
        true => format!("{id} would not be promoted anywhere"),
        false => format!("{id} would not run anywhere"),
    };
    let end =
        (forecast.end != End::Stable).then(|| format!("the cluster would be {}", forecast.end));
    Ok(lost.into_iter().map(describe).chain(end).collect())
}

fn shut_down(ring: &Ring, cluster: &Cluster, Node { id, name, .. }: &Node) -> Result<(), String> {
    println!("Shutting down {name}; its resources move away.");
    let has_answered = match calls::ask(&ring.state, &ring.name(*id), &Retire, CALL_TIMEOUT) {
        Ok(()) => true,
        // Either the shutdown has overtaken the answer, or the node has failed.
        Err(CallError::NotAMember) => false,
        Err(error) => return Err(format!("node {name}: {error}")),
    };
    let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
    loop {
        let report = report_socket::look(&ring.state).map_err(|error| error.to_string())?;
        if report.ring.is_some_and(|ring| !ring.members.contains(id)) {
            break;
        }
        if Instant::now() > deadline {
            return Err(format!("node {name} has not shut down in time"));
        }
        std::thread::sleep(POLL);
    }
    if !has_answered
        && !claims::has_shut_down(&ring.state, &ring.name(*id))
            .map_err(|error| error.to_string())?
    {
        return Err(format!(
            "node {name} is unclean: it failed, and may still have its corosync.conf"
        ));
    }
    let clean = cluster.wait_until(IDLE_TIMEOUT, |status| check_node(status, name, false).is_ok());
    clean.map(drop).map_err(|error| format!("node {name} has not stopped cleanly: {error}"))
}

/// Claims are released by the node's name, so this cannot wait until the node is gone.
fn release_claims(ring: &Ring, node: &Node, force: bool) -> io::Result<()> {
    let name = ring.name(node.id);
    claims::held_by(&ring.state, &name)?.iter().try_for_each(|resource| match force {
        true => claims::release(&ring.state, resource, &name),
        false => Err(io::Error::other(format!("{resource} may still be running on {name}"))),
    })
}

/// Constraints, fencing levels and fence devices are the administrator's to change.
fn note_references(status: &Status, name: &str) {
    let configuration = status.cib().root().child("configuration");
    let elements = configuration.into_iter().flat_map(|section| section.descendants());
    let is_named = |text: &str| text.split([' ', ',', ';', ':']).any(|word| word == name);
    let naming = elements.filter(|element| {
        ["node", "target", "value"].iter().filter_map(|key| element.attribute(key)).any(is_named)
    });
    let ids: Vec<&str> = naming.filter_map(|element| element.xml_id()).collect();
    if !ids.is_empty() {
        println!("These CIB elements still name {name}: {}", ids.join(", "));
    }
}
