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

/// An action or ordering that is required regardless of placement. Actions are numbered in the order of the demands.
#[derive(Debug, Clone)]
pub enum Demand<'d> {
    /// An operation that has to be done once, such as the stop after a failure.
    Operation {
        resource: ResourceId,
        task: Task,
        site: Option<Site>,
    },
    /// A recurring operation runs, and need not be started again.
    Recurs {
        resource: ResourceId,
        task: Task,
        interval_ms: u64,
        site: Site,
    },

    Clearing(Box<Clearing>),
    /// The resource turned out not to run on a node: a stop there is not needed after all.
    NoStop {
        resource: ResourceId,
        node: NodeId,
    },
    Fencing(Box<Fencing>),
    Ordering(Box<Ordering<'d>>),
    /// The colocations of one constraint, by index. Those that keep resources apart order them, too.
    Colocations(Range<usize>),
}

/// A node has to be fenced.
#[derive(Debug, Clone)]
pub struct Fencing {
    pub node: NodeId,
    pub reason: String,
    /// `priority-fencing-delay` applies.
    pub delayed: bool,
    pub devices: Option<DeviceDigests>,
}

/// The fail counts of a resource on a node have to be cleared.
#[derive(Debug, Clone)]
pub struct Clearing {
    pub resource: ResourceId,
    pub site: Site,
    pub reason: &'static str,
    /// For a connection with `reconnect_interval`: its node, whose fencing comes first if there is one.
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

/// The node of an operation, and its state when the operation is requested.
#[derive(Debug, Clone, Copy)]
pub struct Site {
    pub node: NodeId,
    pub reach: Reach,
    /// The cluster may act on the resource.
    pub managed: bool,
}

/// Whether a node can execute operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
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
