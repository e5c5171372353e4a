//! Updates a Pacemaker Remote node once its connection is placed, so that resources can be placed
//! on it.

use crate::cluster::Cluster;
use crate::model::ids::ResourceId;
use crate::model::role::Role;

/// Marks the node as online, or as shutting down if the connection will not run.
pub fn update_remote_node(cluster: &mut Cluster<'_>, connection: ResourceId) {
    let c = cluster.resource(connection);
    let up = c.assigned.is_some() && c.next_role != Role::Stopped;
    let id = c.id.to_string();
    let Some(node) = cluster.find_node(None, Some(&id)) else { return };
    let node = cluster.node_mut(node);
    if up {
        node.online = true;
        node.unclean &= node.seen;
    } else {
        node.shutdown = true;
    }
}
