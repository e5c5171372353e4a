//! Actions and orderings that history and constraints require.

use super::constraint::Ordering;
use super::fencing::can_fence;
use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::cluster::unfencing::DeviceDigests;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use crate::model::task::Task;
use std::ops::Range;

/// An action or ordering that history or constraints require regardless of placement. The resulting actions are
/// numbered in the order in which these requirements were found.
#[derive(Debug, Clone)]
pub(crate) enum Demand<'d> {
    /// An operation that has to be done once, such as the stop after a failure.
    Operation {
        resource: ResourceId,
        task: Task,
        site: Option<Site>,
    },
    /// A recurring operation that is already active and need not be scheduled again.
    Recurs {
        resource: ResourceId,
        task: Task,
        interval_ms: u64,
        site: Site,
    },

    Clearing(Box<Clearing>),
    /// The history shows that the resource is inactive on a node, so a stop requested there earlier is no longer
    /// needed.
    NoStop {
        resource: ResourceId,
        node: NodeId,
    },
    Fencing(Box<Fencing>),
    Ordering(Box<Ordering<'d>>),
    /// The index range of the colocations created by one constraint. Anti-colocations among them also imply orderings.
    Colocations(Range<usize>),
}

/// A request to fence a node.
#[derive(Debug, Clone)]
pub(crate) struct Fencing {
    pub node: NodeId,
    pub reason: String,
    /// Whether `priority-fencing-delay` applies to this fencing request.
    pub delayed: bool,
    pub devices: Option<DeviceDigests>,
}

/// A request to clear the fail counts of a resource on a node.
#[derive(Debug, Clone)]
pub(crate) struct Clearing {
    pub resource: ResourceId,
    pub site: Site,
    pub reason: &'static str,
    /// For a remote connection with `reconnect_interval`: the remote node. If that node is to be fenced, the fail count
    /// is cleared after the fencing.
    pub after_fencing: Option<(NodeId, Option<DeviceDigests>)>,
}

impl Clearing {
    pub fn of<'d>(
        at: &impl Situation<'d>,
        resource: ResourceId,
        node: NodeId,
        reason: &'static str,
        notes: &mut Notes,
    ) -> Clearing {
        let (cluster, r) = (at.cluster(), at.resource(resource));
        let waits = cluster.options.fencing_enabled && r.reconnect_interval_ms > 0;
        let remote = cluster.find_node(None, Some(&r.id)).filter(|_| waits);
        let after_fencing = remote.map(|remote| (remote, DeviceDigests::of(at, remote, notes)));
        Clearing { resource, site: Site::of(at, resource, node), reason, after_fencing }
    }
}

/// The node on which a requested operation runs, and the node's state at the time of the request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Site {
    pub node: NodeId,
    pub reach: Reach,
    /// Whether the resource was managed when the operation was requested.
    pub managed: bool,
}

/// Whether a node can execute operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    Up,
    /// A guest node whose host is lost and cannot be fenced.
    Stranded,
    Joining,
    Down,
}

impl Site {
    pub fn of<'d>(at: &impl Situation<'d>, resource: ResourceId, node: NodeId) -> Site {
        let (presence, guest) = (at.presence(node), at.cluster().is_guest(node));
        let reach = if !presence.online && (!guest || presence.remote_reset) {
            Reach::Down
        } else if at.node(node).pending {
            Reach::Joining
        } else if guest && !can_fence(at, node) {
            Reach::Stranded
        } else {
            Reach::Up
        };
        Site { node, reach, managed: at.is_managed(resource) }
    }

    /// The reason to fence the node if this task is requested on it: only fencing can stop a resource on a node that is
    /// down.
    pub fn fencing_reason<'d>(self, at: &impl Situation<'d>, task: Task) -> Option<&'static str> {
        let needed = task == Task::Stop && self.managed && self.reach == Reach::Down;
        (needed && !at.presence(self.node).unclean).then_some("stop is unrunnable")
    }
}

impl Cluster<'_> {
    /// Asks for an operation that is done once.
    pub(super) fn demand(&mut self, resource: ResourceId, task: Task, node: Option<NodeId>) {
        let site = node.map(|node| Site::of(self, resource, node));
        self.demands.push(Demand::Operation { resource, task, site });
        if task == Task::Stop {
            self.history.stopped.insert(resource);
        }
        if let Some(site) = site
            && let Some(reason) = site.fencing_reason(self, task)
        {
            self.mark_for_fencing(site.node, reason, false);
        }
    }

    /// Asks for the clearing of a resource's fail counts on a node.
    pub(super) fn demand_clearing(
        &mut self,
        resource: ResourceId,
        node: NodeId,
        reason: &'static str,
    ) {
        let clearing = self.noting(|c, notes| Clearing::of(c, resource, node, reason, notes));
        self.demands.push(Demand::Clearing(Box::new(clearing)));
        self.history.cleared.insert((resource, node));
    }
}
