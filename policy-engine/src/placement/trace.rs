//! Records the reasons for node and role assignments, for explanations.

use crate::model::ids::{ColocationId, LocationId, NodeId, ResourceId};
use crate::model::score_line::AssignStage;
use crate::model::score_trace::ScoreTrace;
use cib_model::Score;
use foldhash::HashMap;

/// A table was reported.
#[derive(Debug, Clone, Copy)]
pub struct Report {
    /// The resource whose table it is.
    pub resource: ResourceId,
    /// The stage at which it was reported.
    pub stage: AssignStage,
    /// The number of score changes recorded up to this point.
    pub at: usize,
}

/// A utilization attribute of which a node has too little left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortage {
    /// Name of the attribute, such as `cpu`.
    pub name: String,
    /// Used by the resource and all that must run beside it.
    pub needed: i32,
    /// Left on the node when the resource was placed.
    pub left: i32,
}

/// A node as it stood when a choice was made.
#[derive(Debug, Clone, Copy)]
pub struct Candidate {
    /// The node that could be chosen.
    pub node: NodeId,
    /// Score in the table.
    pub score: Score,
    /// Primitives assigned to it by then.
    pub load: u32,
    /// Rank by remaining capacity, 0 most; all 0 where capacity does not decide between nodes.
    pub capacity: u32,
}

/// What placed a primitive, or kept it from being placed.
#[derive(Debug, Clone)]
pub enum Choice {
    /// The best node of the table, best first.
    ByScore {
        /// Nodes in order of preference.
        candidates: Vec<Candidate>,
        /// Node that was to be taken if as good as the best.
        preferred: Option<NodeId>,
        /// The node that was chosen; `None` if none could be.
        chosen: Option<NodeId>,
    },
    /// It is unmanaged and stays.
    Unmanaged(Option<NodeId>),
    /// `stop-all-resources`.
    StopAll,
    /// No partner that a mandatory colocation could pair it with.
    NoPartner(ColocationId),
    /// The clone already has the maximum number of instances.
    TooManyInstances,
    /// The clone that the instance is interleaved with has no instance to pair it with.
    Given,
}

/// One choice of a node.
#[derive(Debug, Clone)]
pub struct Placed {
    /// The resource that was placed.
    pub resource: ResourceId,
    /// How the node was found.
    pub choice: Choice,
    /// The number of score changes recorded up to this point.
    pub at: usize,
}

/// Why an instance's priority for promotion changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RankCause {
    /// Promotion score the agent set on the node, -1 if it set none.
    Attribute,
    /// It has to be stopped or unpromoted.
    TargetRole,
    /// It has to be promoted, which raises its priority to INFINITY.
    MustPromote,
    /// It has no node, which lowers its priority to −INFINITY.
    NoNode,
    /// A location constraint for the promoted role.
    Location(LocationId),
    /// A colocation of roles.
    Colocation(ColocationId),
    /// The clone's own score on the node, to which the priority was added (steps of its table tell
    /// the parts).
    CloneTable,
}

/// One change of an instance's priority.
#[derive(Debug, Clone, Copy)]
pub struct RankStep {
    /// The clone instance.
    pub instance: ResourceId,
    /// The priority that the change leads to.
    pub after: Score,
    /// What made the change.
    pub cause: RankCause,
}

/// Why an instance is not promoted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// Priority below 0.
    Priority,
    /// `promoted-max` is reached.
    PromotedMax,
    /// `promoted-node-max` is reached on its node.
    PromotedNodeMax,
    /// It has no node, or the node is not available.
    Node,
    /// It is unmanaged and was not promoted before.
    Unmanaged,
    /// Without quorum nothing is promoted (`no-quorum-policy=freeze`).
    Frozen,
}

/// Outcome for one instance, in order of decision.
#[derive(Debug, Clone, Copy)]
pub struct RoleChoice {
    /// The clone instance.
    pub instance: ResourceId,
    /// The node on which it is; `None` if it has none.
    pub node: Option<NodeId>,
    /// Its score as reported.
    pub score: Score,
    /// Promoted, or why not.
    pub outcome: Result<(), Refusal>,
    /// The number of score changes recorded up to this point.
    pub at: usize,
}

/// The trace of placement decisions; empty and without cost unless explanations are enabled.
#[derive(Debug, Clone, Default)]
pub struct Trace {
    /// Changes of scores, beginning with those of the cluster.
    pub scores: ScoreTrace,
    /// Reported tables.
    pub reports: Vec<Report>,
    /// Choices of nodes.
    pub placed: Vec<Placed>,
    /// The capacity shortfalls of nodes that were ruled out.
    pub shortages: HashMap<(ResourceId, NodeId), Vec<Shortage>>,
    /// Changes of priorities for promotion.
    pub ranks: Vec<RankStep>,
    /// Choices of roles.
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
    pub(super) fn reported(&mut self, resource: ResourceId, stage: AssignStage) {
        if self.enabled() {
            let at = self.scores.steps.len();
            self.reports.push(Report { resource, stage, at });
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
