//! Injects the failure of a monitor or of a remote node.

use super::{Event, Run, WorkingError, read};
use crate::cluster::input::generate;
use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, presumed};
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use cib_model::{DateTime, Document};

/// Exit codes of OCF agents.
pub const GENERIC_ERROR: i32 = 1;
pub const NOT_RUNNING: i32 = 7;

pub fn fail_monitor(
    run: &mut Run,
    cluster: &Cluster<'_>,
    r: ResourceId,
    node: NodeId,
    exit_code: i32,
) -> Result<(), WorkingError> {
    run.inject(&[failed_monitor(cluster, r, &cluster.node(node).name, exit_code)])
}

fn failed_monitor(cluster: &Cluster<'_>, r: ResourceId, node: &str, exit_code: i32) -> Event {
    let id = cluster.resource(r).history_name();
    Event::Result(format!("{id}_monitor_{}@{node}={exit_code}", monitor_interval(cluster, r)))
}

/// The instance of a primitive that is active on a node.
pub fn active_instance(cluster: &Cluster<'_>, id: &str, node: NodeId) -> Option<ResourceId> {
    cluster.node(node).active.iter().copied().find(|active| {
        let resource = cluster.resource(*active);
        *resource.id == *id || resource.base_id == *id
    })
}

impl Event {
    /// The monitor of a primitive's current role finds it not running on a node. `None` if there is no such resource.
    pub fn resource_fails(cib: &Document, now: DateTime, id: &str, node: &str) -> Option<Event> {
        let generated = generate(cib);
        let cluster = &read(cib, &generated, now);
        let active =
            cluster.find_node(None, Some(node)).and_then(|node| active_instance(cluster, id, node));
        Some(failed_monitor(cluster, active.or(cluster.resource_named(id))?, node, NOT_RUNNING))
    }
}

/// The connection fails, and no node can open it again. Returns false if there is no such remote node.
pub fn lose_remote_node(run: &mut Run, name: &str, now: DateTime) -> Result<bool, WorkingError> {
    if presumed::members(run.working.document()).any(|node| presumed::name(node) == Some(name)) {
        return Ok(false);
    }
    let cib = run.working.snapshot();
    let generated = generate(&cib);
    let cluster = &read(&cib, &generated, now);
    let node = cluster.find_node(None, Some(name));
    let Some(connection) = node.and_then(|node| cluster.node(node).connection) else {
        return Ok(false);
    };
    if let Some(node) = node.filter(|node| !cluster.is_guest(*node)) {
        run.lost_remote_nodes.push(cluster.node(node).name.to_string());
        let is_in_use = cluster.resources.iter().any(|it| it.active_on.contains(&node));
        if is_in_use && !cluster.options.fencing_enabled {
            let reason = format!("without fencing, resources may stay blocked on {name}");
            run.membership.basis.unknown.get_or_insert(reason);
        }
    }
    if cluster.current_role(connection) != Role::Stopped {
        for host in &cluster.resource(connection).active_on {
            fail_monitor(run, cluster, connection, *host, GENERIC_ERROR)?;
        }
    }
    let id = &cluster.resource(connection).id;
    let hosts = &cluster.resource(connection).active_on;
    let is_guest = node.is_some_and(|node| cluster.is_guest(node));
    for node in cluster.nodes.iter().filter(|node| node.online && !node.is_pacemaker_remote()) {
        // The cluster moves the node's resources while it tries to reconnect, which adds to the load of that host.
        if !is_guest && hosts.iter().any(|host| cluster.node(*host).id == node.id) {
            run.inject(&[Event::Fails(format!("{id}_start_0@{}={GENERIC_ERROR}", node.name))])?;
            continue;
        }
        let state = run.working.node_state(&node.name, Some(&node.id))?;
        run.working.count_failure(state, id, "start", 0, GENERIC_ERROR, true);
    }
    run.working.commit();
    Ok(true)
}

/// Keeps a remote node down after the failures of its connection have expired.
pub fn refuse_connections(run: &mut Run, remote: &str) -> Result<(), WorkingError> {
    let members = super::membership::members(run.working.document()).into_iter();
    run.inject(&Vec::from_iter(
        members.map(|node| Event::Fails(format!("{remote}_start_0@{node}={GENERIC_ERROR}"))),
    ))
}

/// The interval of the monitor that watches a resource in its role.
pub fn monitor_interval(cluster: &Cluster<'_>, r: ResourceId) -> u64 {
    let res = cluster.resource(r);
    let promoted = res.current_role == Role::Promoted;
    let operations = &cluster.definitions[res.definition.index()].operations;
    let watches = |op: &&crate::cluster::resource::OperationDefinition<'_>| {
        let role = op.element.attribute("role").and_then(Role::parse);
        op.name == "monitor"
            && op.interval_ms > 0
            && op.enabled
            && role != Some(Role::Stopped)
            && promoted == (role == Some(Role::Promoted))
    };
    operations.iter().find(watches).map_or(0, |op| op.interval_ms)
}
