//! Probes: one-time monitors that find out whether a resource is active on a node that has no
//! history of it.

use super::unseen;
use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::history::entry::rc;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::table::ProbeMode;
use crate::model::task::{Key, Task};

/// Creates all probes, node by node.
pub fn create(graph: &mut Graph<'_, '_>) {
    let swept = unseen::choose(graph);
    for &node in &graph.cluster.node_order {
        if !graph.presence(node).online {
            // A retry of the connection must not reset a host that is booting after its fencing.
            let is_known_down =
                graph.cluster.options.self_healing && graph.node(node).remote_fenced;
            if graph.cluster.is_remote(node)
                && !is_known_down
                && super::remote::state(graph, node) == super::remote::State::Failed
            {
                graph.mark_for_fencing(node, "the connection is unrecoverable");
            }
            continue;
        }
        let n = graph.node(node);
        if graph.presence(node).unclean || (n.is_pacemaker_remote() && !n.probes_allowed) {
            continue;
        }
        let plain = unseen::is_plain(graph, node);
        if plain {
            graph.sweeps.add_node(node);
        }
        for (j, count) in swept.iter().enumerate() {
            if *count == 0 || !plain {
                let r = graph.order()[j];
                probe(graph, r, node);
                continue;
            }
            for _ in 0..*count {
                let number = graph.actions.take_number();
                graph.sweeps.add_number(number);
            }
        }
    }
}

/// Probes a resource of any kind on a node. Returns true if a probe was created.
fn probe(graph: &mut Graph<'_, '_>, r: ResourceId, node: NodeId) -> bool {
    match &graph.resource(r).variant {
        Variant::Primitive => probe_primitive(graph, r, node).is_some(),
        Variant::Group(_) => {
            let mut any = false;
            for i in 0..graph.children(r).len() {
                let member = graph.children(r)[i];
                any |= probe(graph, member, node);
            }
            any
        }
        Variant::Clone(_) => probe_clone(graph, r, node),
        Variant::Bundle(_) => probe_bundle(graph, r, node),
    }
}

fn probe_clone(graph: &mut Graph<'_, '_>, r: ResourceId, node: NodeId) -> bool {
    if graph.resource(r).flags.exclusive_discovery {
        let entry = graph.table(r).get(node);
        if entry.is_none_or(|e| e.probe != ProbeMode::Exclusive) {
            graph.leave_undiscovered(r, node);
            return false;
        }
    }
    graph.sort_by_number(r);
    let instances = graph.children(r).to_vec();
    if graph.resource(r).flags.unique {
        let mut any = false;
        for instance in instances {
            any |= probe(graph, instance, node);
        }
        return any;
    }
    let known = |i: &ResourceId| known_on(graph, *i, node);
    let chosen = instances
        .iter()
        .copied()
        .find(known)
        .or_else(|| instances.iter().copied().find(|i| graph.assigned_node(*i) == Some(node)))
        .or_else(|| instances.first().copied());
    chosen.is_some_and(|i| probe(graph, i, node))
}

/// Does the resource, or a part of it, have history on the node?
fn known_on(graph: &Graph<'_, '_>, r: ResourceId, node: NodeId) -> bool {
    let res = graph.resource(r);
    res.known_on.contains(node) || graph.children(r).iter().any(|c| known_on(graph, *c, node))
}

fn probe_bundle(graph: &mut Graph<'_, '_>, r: ResourceId, node: NodeId) -> bool {
    let Some(bundle) = graph.resource(r).as_bundle() else {
        return false;
    };
    let replicas = bundle.replicas.clone();
    let one_per_host = bundle.replicas_per_host == 1;
    let mut any = false;
    for replica in &replicas {
        if let Some(ip) = replica.ip {
            any |= probe(graph, ip, node);
        }
        if let Some(child) = replica.child
            && replica.node == Some(node)
        {
            any |= probe(graph, child, node);
        }
        if probe(graph, replica.container, node) {
            any = true;
            if one_per_host {
                order_other_containers(graph, &replicas, replica.container);
            }
        }
        if let Some(connection) = replica.connection
            && let Some(id) = probe_primitive(graph, connection, node)
        {
            any = true;
            let start = End::of(replica.container, Task::Start);
            graph.defer(start, End::Action(id), Order::NESTED_PROBE);
        }
    }
    any
}

/// Orders the probe of one container before the starts of the others on that host, because at most
/// one replica may run there.
fn order_other_containers(
    graph: &mut Graph<'_, '_>,
    replicas: &[crate::cluster::resource::Replica],
    container: ResourceId,
) {
    for other in replicas.iter().filter(|o| o.container != container) {
        let first = End::of(container, Task::Monitor);
        let then = End::of(other.container, Task::Start);
        graph.defer(first, then, Order::ORDER | Order::SAME_NODE);
    }
}

/// Probes a primitive unless it cannot run on the node, its state there is known, or a constraint
/// forbids it. Returns the probe that was created.
fn probe_primitive(graph: &mut Graph<'_, '_>, r: ResourceId, node: NodeId) -> Option<ActionId> {
    if !graph.needs_probe(r, node) {
        return None;
    }
    let top = graph.cluster.top(r);
    if graph.cluster.is_guest(node) && waits_for_launcher(graph, node, top) {
        return None;
    }
    let id = graph.request(r, Task::Monitor, 0, Some(node), false);
    graph.update(id, Event::Needed);
    graph.order_after_unfencing(r, node, id, Order::ORDER);
    let res = graph.resource(r);
    if !res.active_on.contains(&node) {
        graph.actions[id].target_rc = Some(rc::NOT_RUNNING);
    } else if graph.current_role(r) == Role::Promoted {
        graph.actions[id].target_rc = Some(rc::PROMOTED);
    }
    let x = if graph.resource(top).is_clone() { top } else { r };
    let mut flags = Order::ORDER;
    if !graph.actions[id].runnable() && graph.resource(x).active_on.is_empty() {
        flags |= Order::FIRST_BLOCKS;
    }
    let probe = End::Action(id);
    graph.defer(probe, End::of(x, Task::Start), flags);
    let reload = Key::op(Task::ReloadAgent);
    // Reloads have been planned by now. They are rare, so the relation is created only where there
    // is one.
    if graph.actions.with_key(x, reload).next().is_some() {
        graph.defer(probe, End::Key(x, reload), Order::ORDER);
    }
    Some(id)
}

/// Returns true if the guest node is down or will be stopped. Its resources are not probed then;
/// their start waits for the launcher's probe or stop.
fn waits_for_launcher(graph: &mut Graph<'_, '_>, node: NodeId, top: ResourceId) -> bool {
    let Some(launcher) = graph.cluster.launcher_of(node) else {
        return false;
    };
    let l = graph.resource(launcher);
    let start = End::of(top, Task::Start);
    if graph.current_role(launcher) == Role::Stopped {
        let assigned = graph.assigned(launcher);
        if assigned.is_some_and(|n| !l.known_on.contains(n)) {
            let probe = End::of(launcher, Task::Monitor);
            graph.defer(probe, start, Order::ORDER);
        }
        return true;
    }
    let moving = match (graph.current_node(launcher), graph.assigned(launcher)) {
        (Some(current), Some(assigned)) => current != assigned,
        _ => false,
    };
    if graph.presence(node).remote_reset
        || graph.presence(node).unclean
        || graph.has_failed(launcher)
        || graph.next_role(launcher) == Role::Stopped
        || (graph.current_role(launcher) >= Role::Started && moving)
    {
        graph.defer(End::of(launcher, Task::Stop), start, Order::ORDER);
        return true;
    }
    false
}

/// The primitives within a resource, in the order in which they are probed. For a bundle, this is replica by replica:
/// IP address, container, remote connection, bundled resource.
pub fn parts_in_probe_order(graph: &Graph<'_, '_>, r: ResourceId) -> Vec<ResourceId> {
    let res = graph.resource(r);
    match &res.variant {
        Variant::Primitive => vec![r],
        Variant::Bundle(bundle) => {
            let mut out = Vec::new();
            for replica in &bundle.replicas {
                let parts =
                    [replica.ip, Some(replica.container), replica.connection, replica.child];
                for part in parts.into_iter().flatten() {
                    out.extend(parts_in_probe_order(graph, part));
                }
            }
            out
        }
        _ => graph.children(r).iter().flat_map(|c| parts_in_probe_order(graph, *c)).collect(),
    }
}
