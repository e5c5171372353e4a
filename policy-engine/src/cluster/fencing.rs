//! Decides whether a node can be fenced, and how a cluster, remote or guest node is recovered when it needs fencing.

use super::demand::Fencing;
use crate::cluster::Cluster;
use crate::cluster::demand::Demand;
use crate::cluster::options::NoQuorumPolicy;
use crate::cluster::situation::Situation;
use crate::cluster::unfencing::DeviceDigests;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::{Level, Notes};
use std::collections::BTreeSet;

/// Whether the node can be fenced. This requires a fence device and, unless the node is online, quorum. A guest node
/// can be fenced if its host is online or can itself be fenced.
pub fn can_fence<'d>(at: &impl Situation<'d>, node: NodeId) -> bool {
    let cluster = at.cluster();
    if cluster.is_guest(node) {
        return lost_hosts(at, node).all(|host| can_fence(at, host));
    }
    if !cluster.options.fencing_enabled || !cluster.fence_device_exists {
        return false;
    }
    if cluster.quorate || cluster.options.no_quorum_policy == NoQuorumPolicy::Ignore {
        return true;
    }

    let n = cluster.node(node);
    if !at.presence(node).online {
        return false;
    }
    if n.is_pacemaker_remote() && !cluster.options.fence_remote_without_quorum {
        return n
            .connection
            .is_none_or(|c| at.table(c).iter().all(|(host, _)| at.presence(host).online));
    }
    true
}

/// The offline nodes on which a guest runs, through other guests if need be. A broken history can
/// have guests run inside each other, so each node is visited once.
fn lost_hosts<'d>(at: &impl Situation<'d>, guest: NodeId) -> impl Iterator<Item = NodeId> {
    let cluster = at.cluster();
    let (mut open, mut lost) = (vec![guest], BTreeSet::new());
    while let Some(node) = open.pop() {
        let Some(launcher) = cluster.launcher_of(node).filter(|_| cluster.is_guest(node)) else {
            continue;
        };
        let hosts = cluster.resource(launcher).active_on.iter().copied();
        open.extend(hosts.filter(|host| !at.presence(*host).online && lost.insert(*host)));
    }
    lost.into_iter().filter(|node| !at.cluster().is_guest(*node))
}

/// The recovery required when a node is lost or failed.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Recovery {
    /// The node is unclean, and is to be fenced.
    pub unclean: bool,
    /// Whether the Pacemaker Remote node must be recovered: a remote node by fencing, a guest node by restarting its VM
    /// or container.
    pub remote_reset: bool,
    /// The guest node's VM or container resource, or the remote connection, that is marked as failed and must be
    /// stopped.
    pub failed: Option<ResourceId>,
}

impl Recovery {
    /// Determines how to recover a node that needs fencing, depending on the node type. A guest node is recovered by
    /// restarting its VM or container resource, and does not become unclean.
    pub fn of<'d>(
        at: &impl Situation<'d>,
        node: NodeId,
        reason: &str,
        notes: &mut Notes,
    ) -> Recovery {
        let (n, presence) = (at.node(node), at.presence(node));
        let name = &n.name;
        let mut announce = |kind: &str| {
            let verb = if can_fence(at, node) { "will be fenced" } else { "is unclean" };
            notes.message(Level::Warning, format!("{kind} node {name} {verb}: {reason}"));
        };
        if !n.is_pacemaker_remote() {
            if !presence.unclean {
                announce("Cluster");
            }
            return Recovery { unclean: !presence.unclean, ..Recovery::default() };
        }
        if let Some(launcher) = at.cluster().launcher_of(node) {
            return Recovery::of_guest(at, name, launcher, reason, notes);
        }
        if n.connection.is_some_and(|c| at.resource(c).flags.removed_launched) {
            let text = format!("Cleaning up dangling connection for guest node {name}: {reason}");
            notes.message(Level::Info, text);
            return Recovery { failed: n.connection, ..Recovery::default() };
        }
        let managed = n.connection.is_none_or(|c| at.is_managed(c));
        if !managed {
            let text = format!("Not fencing remote node {name}: connection is unmanaged");
            notes.message(Level::Notice, text);
        } else if !presence.remote_reset {
            announce("Remote");
        }
        Recovery { unclean: true, remote_reset: managed, failed: None }
    }

    fn of_guest<'d>(
        at: &impl Situation<'d>,
        name: &str,
        launcher: ResourceId,
        reason: &str,
        notes: &mut Notes,
    ) -> Recovery {
        if at.has_failed(launcher) {
            return Recovery::default();
        }
        if !at.is_managed(launcher) {
            let text =
                format!("Not fencing guest node {name} because its guest resource is unmanaged");
            notes.message(Level::Notice, text);
            return Recovery::default();
        }
        let guest = &at.resource(launcher).id;
        let text = format!(
            "Guest node {name} will be fenced (by recovering its guest resource {guest}): {reason}"
        );
        notes.message(Level::Warning, text);
        Recovery { unclean: false, remote_reset: true, failed: Some(launcher) }
    }
}

impl Cluster<'_> {
    /// Records that the status or a constraint calls for the fencing of a node. `delayed`:
    /// `priority-fencing-delay` applies.
    pub(super) fn mark_for_fencing(
        &mut self,
        node: NodeId,
        reason: impl Into<String>,
        delayed: bool,
    ) {
        let reason = reason.into();
        let recovery = self.noting(|cluster, notes| Recovery::of(cluster, node, &reason, notes));
        self.node_mut(node).remote_reset |= recovery.remote_reset;
        if let Some(failed) = recovery.failed {
            self.resource_mut(failed).flags.fail(true);
        }
        if recovery.unclean {
            self.node_mut(node).unclean = true;
            let devices = self.noting(|cluster, notes| DeviceDigests::of(cluster, node, notes));
            self.demands.push(Demand::Fencing(Box::new(Fencing {
                node,
                reason,
                delayed,
                devices,
            })));
        }
    }
}
