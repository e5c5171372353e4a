//! Corrections to resource placement that become necessary while actions are created.
//!
//! For example, no node may be able to execute a stop, or an interleaved clone instance may have no instance of the
//! other clone on its node. Each correction has one method here.

use crate::actions::Graph;
use crate::cluster::Cluster;
use crate::cluster::fencing::Recovery;
use crate::cluster::node::Presence;
use crate::cluster::resource::Migration;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::table::NodeTable;
use crate::placement::trace::{Choice, Placed};
use crate::placement::{self, Load, Placement};
use cib_model::Score;
use std::collections::BTreeSet;

#[derive(Debug)]
pub(super) struct Amendments<'d> {
    /// By [`ResourceId`].
    resources: Vec<Amended>,
    /// By [`NodeId`]: as placed, and unclean or to be reset where an action calls for it.
    presence: Vec<Presence>,
    /// By [`NodeId`]: as placed, less what was withdrawn.
    loads: Vec<Load<'d>>,
    /// Nodes from which exclusive discovery keeps a clone.
    undiscovered: BTreeSet<(ResourceId, NodeId)>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Amended {
    failed: bool,
    withdrawn: bool,
    unpromoted: bool,
    migration_abandoned: bool,
    stops_unexpected: bool,
    by_number: bool,
    started: bool,
}

impl<'d> Amendments<'d> {
    pub fn none(placement: &Placement<'_, 'd>) -> Self {
        let cluster = placement.cluster;
        Amendments {
            resources: vec![Amended::default(); cluster.resources.len()],
            presence: (0..cluster.nodes.len())
                .map(|node| placement.presence(node.into()))
                .collect(),
            loads: placement.loads.clone(),
            undiscovered: BTreeSet::new(),
        }
    }
}

impl Graph<'_, '_> {
    fn amended(&self, r: ResourceId) -> &Amended {
        &self.amendments.resources[r.index()]
    }

    fn amend(&mut self, r: ResourceId) -> &mut Amended {
        &mut self.amendments.resources[r.index()]
    }

    /// Has a node fenced because an action cannot be executed there.
    pub(super) fn mark_for_fencing(&mut self, node: NodeId, reason: &'static str) {
        let recovery = self.noting(|graph, notes| Recovery::of(graph, node, reason, notes));
        let presence = &mut self.amendments.presence[node.index()];
        presence.remote_reset |= recovery.remote_reset;
        presence.unclean |= recovery.unclean;
        if let Some(failed) = recovery.failed {
            self.amend(failed).failed = true;
        }
        if recovery.unclean {
            let fencing = self.fencing_action(node, None);
            self.set_reason(fencing, reason, false);
        }
    }

    /// Unassigns a clone instance from its node, because the clone that it is interleaved with has no instance on that
    /// node.
    pub fn withdraw(&mut self, r: ResourceId) {
        if let Some(node) = self.assigned(r) {
            let load = &mut self.amendments.loads[node.index()];
            *load = load.without(self.cluster.resource(r));
        }
        if self.trace.enabled {
            let at = self.placement.trace.scores.steps.len();
            self.trace.withdrawn.push(Placed { resource: r, choice: Choice::Given, at });
        }
        self.amend(r).withdrawn = true;
        self.leave_without_node(r);
    }

    /// Without quorum, `no-quorum-policy=demote` allows no higher role.
    pub(super) fn keep_unpromoted(&mut self, r: ResourceId) {
        self.amend(r).unpromoted = true;
    }

    /// A migration that was begun is not continued.
    pub(super) fn abandon_migration(&mut self, r: ResourceId) {
        self.amend(r).migration_abandoned = true;
    }

    /// From its probes on, the instances of a clone are gone through by number.
    pub(super) fn sort_by_number(&mut self, r: ResourceId) {
        self.amend(r).by_number = true;
    }

    /// A resource that history calls stopped although it is active somewhere is told of as started.
    pub(super) fn count_as_started(&mut self, r: ResourceId) {
        self.amend(r).started = true;
    }

    /// Whether the resource is active on several nodes, and stopped on all but the assigned one.
    pub(super) fn set_stops_unexpected(&mut self, r: ResourceId, stops: bool) {
        self.amend(r).stops_unexpected = stops;
    }

    /// Exclusive discovery keeps a clone from a node, which notifications then do not offer.
    pub(super) fn leave_undiscovered(&mut self, clone: ResourceId, node: NodeId) {
        self.amendments.undiscovered.insert((clone, node));
    }

    pub(super) fn is_undiscovered(&self, clone: ResourceId, node: NodeId) -> bool {
        self.amendments.undiscovered.contains(&(clone, node))
    }

    pub fn stops_unexpected(&self, r: ResourceId) -> bool {
        self.amended(r).stops_unexpected
    }

    pub fn is_migration_abandoned(&self, r: ResourceId) -> bool {
        self.amended(r).migration_abandoned
    }

    /// Whether the resource must be stopped because it has failed.
    pub fn must_stop(&self, r: ResourceId) -> bool {
        self.resource(r).flags.stop_if_failed || self.amended(r).failed
    }

    /// The resource's allowed nodes, most preferred first.
    pub fn node_preference(&self, r: ResourceId) -> Vec<NodeId> {
        placement::node_preference(self, &self.amendments.loads, self.table(r), None)
    }
}

impl<'d> Situation<'d> for Graph<'_, 'd> {
    fn cluster(&self) -> &Cluster<'d> {
        self.cluster
    }

    fn presence(&self, node: NodeId) -> Presence {
        self.amendments.presence[node.index()]
    }

    fn order(&self) -> &[ResourceId] {
        self.placement.order()
    }

    fn children(&self, id: ResourceId) -> &[ResourceId] {
        if self.amended(id).by_number {
            self.cluster.children(id)
        } else {
            self.placement.children(id)
        }
    }

    fn table(&self, id: ResourceId) -> &NodeTable {
        self.placement.table(id)
    }

    fn priority(&self, id: ResourceId) -> Score {
        self.placement.priority(id)
    }

    fn is_managed(&self, id: ResourceId) -> bool {
        self.placement.is_managed(id)
    }

    fn has_failed(&self, id: ResourceId) -> bool {
        self.placement.has_failed(id) || self.amended(id).failed
    }

    fn current_role(&self, id: ResourceId) -> Role {
        if self.amended(id).started { Role::Started } else { self.placement.current_role(id) }
    }

    fn next_role(&self, id: ResourceId) -> Role {
        let placed = self.placement.next_role(id);
        match self.amended(id) {
            Amended { withdrawn: true, .. } => Role::Stopped,
            Amended { unpromoted: true, .. } => placed.min(Role::Unpromoted),
            _ => placed,
        }
    }

    fn assigned(&self, id: ResourceId) -> Option<NodeId> {
        self.placement.assigned(id).filter(|_| !self.amended(id).withdrawn)
    }

    fn partial_migration(&self, id: ResourceId) -> Option<Migration> {
        self.placement.partial_migration(id).filter(|_| !self.is_migration_abandoned(id))
    }
}
