//! Updates a Pacemaker Remote node once its connection is placed, so that resources can be placed
//! on it.

use crate::cluster::situation::Situation;
use crate::model::ids::ResourceId;
use crate::model::role::Role;
use crate::placement::Placement;

/// Marks the node as online, or as shutting down if the connection will not run.
pub(super) fn update_remote_node(placement: &mut Placement<'_, '_>, connection: ResourceId) {
    let c = placement.resource(connection);
    let up = placement.of(connection).assigned.is_some()
        && placement.next_role(connection) != Role::Stopped;
    let id = c.id.to_string();
    let Some(node) = placement.cluster.find_node(None, Some(&id)) else { return };
    let seen = placement.node(node).seen;
    let node = &mut placement.presence[node.index()];
    if up {
        node.online = true;
        node.unclean &= seen;
    } else {
        node.shutdown = true;
    }
}
