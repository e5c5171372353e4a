//! Placement of a bundle: first the containers, then the parts of each replica.

use super::colocation::lists;
use super::instance_order::sort_instances;
use super::instances::{self, Limits};
use super::{Wish, instances_of, place as place_resource, report};
use crate::cluster::constraint::Colocation;
use crate::cluster::resource::Replica;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::score_line::AssignStage;
use crate::model::score_trace::Cause;
use crate::placement::Placement;
use cib_model::Score;

/// Places all parts of a bundle. Each call places them, and writes their score lines, again; parts
/// that are assigned stay where they are.
pub(super) fn place(placement: &mut Placement<'_, '_>, b: ResourceId, wish: Wish) {
    placement.of_mut(b).assigning = true;
    report::tree(placement, b, AssignStage::Bundle);
    let containers = instances_of(placement, b);
    let sorted = sort_instances(placement, b, containers);
    let (limits, replicas, inner) = match placement.resource(b).as_bundle() {
        Some(v) => {
            let limits = Limits { total: v.replicas_max, per_node: v.replicas_per_host };
            (limits, v.replicas.clone(), v.inner)
        }
        None => return,
    };
    instances::place_all(placement, b, &sorted, limits);
    for replica in &replicas {
        place_replica(placement, replica, inner, wish);
    }
    if let Some(inner) = inner {
        open_bundle_nodes(placement, inner, &replicas);
        place_resource(placement, inner, wish);
    }
    let position = placement.of_mut(b);
    (position.assigning, position.unassigned) = (false, false);
}

fn place_replica(
    placement: &mut Placement<'_, '_>,
    replica: &Replica,
    inner: Option<ResourceId>,
    wish: Wish,
) {
    if let Some(ip) = replica.ip {
        place_resource(placement, ip, wish);
    }
    if let Some(connection) = replica.connection {
        let host = placement.assigned_node(replica.container);
        if let Some(host) = host.filter(|h| placement.node(*h).is_pacemaker_remote()) {
            follow_host(placement, connection, host);
        }
        place_resource(placement, connection, wish);
    }
    if let (Some(child), Some(node), Some(inner)) = (replica.child, replica.node, inner) {
        bind_child(placement, child, node);
        // The clone inside may be waiting for this very bundle, and must not be placed again.
        let before = std::mem::replace(&mut placement.of_mut(inner).assigning, true);
        place_resource(placement, child, Wish { preferred: Some(node), last: wish.last });
        placement.of_mut(inner).assigning = before;
    }
}

/// If the container is on a Pacemaker Remote node, places the connection into it on the host of
/// that node's own connection.
fn follow_host(placement: &mut Placement<'_, '_>, connection: ResourceId, host: NodeId) {
    let Some(primary) = placement.node(host).connection else { return };
    if placement.of(connection).unassigned {
        let id = "#replica-remote-with-host-remote";
        lists::add(placement, Colocation::implicit(id, connection, primary, Score::INFINITY));
    }
}

/// Allows the inner instance only on the node of its replica.
fn bind_child(placement: &mut Placement<'_, '_>, child: ResourceId, own: NodeId) {
    let worn_out = placement.cluster.reached_migration_threshold(child, own)
        && (!placement.cluster.crashing.contains(&child)
            || placement.cluster.counted_failures(child, own).is_infinity());
    let nodes: Vec<NodeId> = placement.table(child).iter().map(|(n, _)| n).collect();
    for node in nodes {
        let score = match node == own {
            true if worn_out => continue,
            true => Score::INFINITY,
            false => Score::MINUS_INFINITY,
        };
        placement.rescore(child, node, Cause::Bundle, |_| score);
    }
}

fn open_bundle_nodes(placement: &mut Placement<'_, '_>, inner: ResourceId, replicas: &[Replica]) {
    let nodes: Vec<NodeId> = placement.table(inner).iter().map(|(n, _)| n).collect();
    for node in nodes {
        let own = replicas.iter().any(|r| r.node == Some(node));
        let score = if own { Score::ZERO } else { Score::MINUS_INFINITY };
        placement.rescore(inner, node, Cause::Bundle, |_| score);
    }
}
