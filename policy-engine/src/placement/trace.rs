//! Records the reasons for node and role assignments, for explanations.

use crate::model::ids::{ColocationId, LocationId, NodeId, ResourceId};
use crate::model::score_trace::ScoreTrace;
use cib_model::Score;
use foldhash::HashMap;

/// Records that a resource's allocation scores were written to the score report.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Report {
    /// The resource whose allocation scores were reported.
    pub resource: ResourceId,
    /// The number of score changes recorded up to this point.
    pub at: usize,
}

/// A utilization attribute of which a node has too little left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Shortage {
    /// Name of the attribute, such as `cpu`.
    pub name: String,
    /// The amount required by the resource and all resources that must run on the same node.
    pub needed: i32,
    /// The node's remaining capacity for this attribute when the resource was placed.
    pub left: i32,
}

/// A candidate node's score, load and capacity at the time when a resource's node was chosen.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Candidate {
    /// The node that could be chosen.
    pub node: NodeId,
    /// The resource's score on this node.
    pub score: Score,
    /// The number of primitives already assigned to the node at the time of the choice.
    pub load: u32,
    /// The node's rank by remaining capacity, where 0 is the most. It is 0 for all nodes if capacity is not used as a
    /// tie-breaker.
    pub capacity: u32,
}

/// How a primitive's node was chosen, or why none was.
#[derive(Debug, Clone)]
pub(crate) enum Choice {
    /// The node was chosen by comparing the primitive's allowed nodes by score.
    ByScore {
        /// Nodes in order of preference.
        candidates: Vec<Candidate>,
        /// The preferred node, which is chosen if its score equals the best score.
        preferred: Option<NodeId>,
        /// The node that was chosen; `None` if none could be.
        chosen: Option<NodeId>,
    },
    /// The primitive is unmanaged and stays on its current node, if it has one.
    Unmanaged(Option<NodeId>),
    /// No node was chosen, because `stop-all-resources` is true.
    StopAll,
    /// The given mandatory colocation found no clone instance to pair the primitive with.
    NoPartner(ColocationId),
    /// The clone already has the maximum number of instances.
    TooManyInstances,
    /// The clone that the instance is interleaved with has no instance to pair it with.
    Given,
}

/// One node assignment decision for a resource.
#[derive(Debug, Clone)]
pub(crate) struct Placed {
    /// The resource that was placed.
    pub resource: ResourceId,
    /// How the resource's node was chosen, or why none was.
    pub choice: Choice,
    /// The number of score changes recorded up to this point.
    pub at: usize,
}

/// Why an instance's priority for promotion changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RankCause {
    /// The promotion score that the agent set on the node; −1 if it set none.
    Attribute,
    /// The instance's target role requires it to be stopped or unpromoted.
    TargetRole,
    /// The instance must be promoted, which raises its promotion priority to INFINITY.
    MustPromote,
    /// The instance has no node, which lowers its promotion priority to −INFINITY.
    NoNode,
    /// This primitive keeps failing on the node.
    DefaultThreshold(ResourceId),
    /// A location constraint for the promoted role.
    Location(LocationId),
    /// A colocation that applies to the promoted role.
    Colocation(ColocationId),
    /// The priority was replaced by the clone's score on the instance's node, which includes the instance's earlier
    /// priority. The clone's score trace has the breakdown.
    CloneTable,
}

/// One change of a clone instance's promotion priority.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RankStep {
    /// The clone instance.
    pub instance: ResourceId,
    /// The promotion priority after the change.
    pub after: Score,
    /// The cause of the change in promotion priority.
    pub cause: RankCause,
}

/// Why an instance is not promoted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The instance's promotion priority is negative.
    Priority,
    /// `promoted-max` is reached.
    PromotedMax,
    /// `promoted-node-max` is reached on the instance's node.
    PromotedNodeMax,
    /// The instance has no node, or its node cannot run resources.
    Node,
    /// The instance is unmanaged and is not currently promoted.
    Unmanaged,
    /// Without quorum nothing is promoted (`no-quorum-policy=freeze`).
    Frozen,
}

/// The decision whether to promote one clone instance.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RoleChoice {
    /// The clone instance.
    pub instance: ResourceId,
    /// The instance's node; `None` if it is unassigned.
    pub node: Option<NodeId>,
    /// The instance's promotion score, as shown in the score report.
    pub score: Score,
    /// `Ok` if the instance is promoted; otherwise the reason why it is not.
    pub outcome: Result<(), Refusal>,
    /// The number of score changes recorded up to this point.
    pub at: usize,
}

/// The trace of placement decisions; empty and without cost unless explanations are enabled.
#[derive(Debug, Clone, Default)]
pub(crate) struct Trace {
    /// All node score changes, starting with those made while the CIB was read.
    pub scores: ScoreTrace,
    /// The points at which a resource's allocation scores were written to the score report.
    pub reports: Vec<Report>,
    /// The node assignment decisions, in the order in which they were made.
    pub placed: Vec<Placed>,
    /// For each resource and node that was ruled out for lack of capacity, the utilization attributes that fell short.
    pub shortages: HashMap<(ResourceId, NodeId), Vec<Shortage>>,
    /// Changes of priorities for promotion.
    pub ranks: Vec<RankStep>,
    /// The promotion decisions for clone instances, in the order in which they were made.
    pub roles: Vec<RoleChoice>,
}

impl Trace {
    pub(super) fn enabled(&self) -> bool {
        self.scores.enabled
    }

    /// Notes what a node lacks for a resource.
    pub(super) fn lacks(&mut self, resource: ResourceId, node: NodeId, what: Vec<Shortage>) {
        self.shortages.insert((resource, node), what);
    }

    /// Notes that a table was reported.
    pub(super) fn reported(&mut self, resource: ResourceId) {
        if self.enabled() {
            let at = self.scores.steps.len();
            self.reports.push(Report { resource, at });
        }
    }

    /// Notes how a node was chosen.
    pub(super) fn chose(&mut self, resource: ResourceId, choice: impl FnOnce() -> Choice) {
        if self.enabled() {
            let at = self.scores.steps.len();
            self.placed.push(Placed { resource, choice: choice(), at });
        }
    }

    /// Notes a change of an instance's priority for promotion.
    pub(super) fn ranked(&mut self, instance: ResourceId, after: Score, cause: RankCause) {
        if self.enabled() {
            self.ranks.push(RankStep { instance, after, cause });
        }
    }

    /// Notes whether an instance is promoted.
    pub(super) fn role(
        &mut self,
        instance: ResourceId,
        node: Option<NodeId>,
        score: Score,
        outcome: Result<(), Refusal>,
    ) {
        if self.enabled() {
            let at = self.scores.steps.len();
            self.roles.push(RoleChoice { instance, node, score, outcome, at });
        }
    }
}
