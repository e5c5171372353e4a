//! Why an instance is promoted, or not.

use super::chain::{Chains, Contribution};
use super::source::{self, Source};
use crate::actions::Graph;
use crate::cluster::situation::Situation;
use crate::model::ids::ResourceId;
use crate::placement::trace::{RankCause, RankStep, Refusal, RoleChoice};
use cib_model::Score;

/// Explains why a clone instance is or is not promoted.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Promotion {
    /// The node that the instance is assigned to, if any.
    pub node: Option<String>,
    /// The changes to the instance's promotion priority. The last entry's `after` is the reported promotion score,
    /// unless the `clone` field supplies that score.
    pub priority: Vec<RankContribution>,
    /// The changes to the clone's score on the instance's node, if that score decides the promotion. They include the
    /// instance's priority, and the last entry's `after` is the promotion score.
    pub clone: Vec<Contribution>,
    /// The promotion score as reported.
    #[serde(serialize_with = "super::score_as_number")]
    pub score: Score,
    /// Whether the instance is promoted, and if not, why.
    pub verdict: Verdict,
}

/// One change to a clone instance's promotion priority, with its source.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct RankContribution {
    /// The promotion priority after the change.
    #[serde(serialize_with = "super::score_as_number")]
    pub after: Score,
    /// The constraint or setting that caused the change.
    pub source: Source,
}

/// Whether a clone instance is promoted, and if not, why.
#[doc(alias = "promotion result")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub enum Verdict {
    /// The instance becomes or stays promoted.
    Promoted,
    /// The instance's promotion score is negative, which rules out promotion.
    NegativeScore,
    /// `promoted-max` is already reached by instances with higher scores.
    PromotedMax,
    /// `promoted-node-max` is already reached on this node by instances with higher scores.
    PromotedNodeMax,
    /// The instance has no node, or its node cannot run resources.
    NoNode,
    /// The instance is unmanaged and is not currently promoted.
    Unmanaged,
    /// The partition has no quorum, so no instance is newly promoted.
    Frozen,
}

impl Verdict {
    fn of(outcome: Result<(), Refusal>) -> Verdict {
        match outcome {
            Ok(()) => Verdict::Promoted,
            Err(Refusal::Priority) => Verdict::NegativeScore,
            Err(Refusal::PromotedMax) => Verdict::PromotedMax,
            Err(Refusal::PromotedNodeMax) => Verdict::PromotedNodeMax,
            Err(Refusal::Node) => Verdict::NoNode,
            Err(Refusal::Unmanaged) => Verdict::Unmanaged,
            Err(Refusal::Frozen) => Verdict::Frozen,
        }
    }
}

/// Choices of roles by instance.
pub(super) struct Roles<'t> {
    pub choices: Vec<Option<&'t RoleChoice>>,
    pub steps: Vec<Vec<&'t RankStep>>,
}

impl<'t> Roles<'t> {
    pub fn of(graph: &'t Graph<'_, '_>) -> Roles<'t> {
        let mut choices = vec![None; graph.cluster.resources.len()];
        for choice in &graph.placement.trace.roles {
            choices[choice.instance.index()] = Some(choice);
        }
        let mut steps = vec![Vec::new(); graph.cluster.resources.len()];
        for step in &graph.placement.trace.ranks {
            steps[step.instance.index()].push(step);
        }
        Roles { choices, steps }
    }

    pub fn tell(
        &self,
        graph: &Graph<'_, '_>,
        chains: &Chains<'_>,
        r: ResourceId,
    ) -> Option<Promotion> {
        let choice = self.choices[r.index()]?;
        let steps = &self.steps[r.index()];
        let by_clone = steps.last().is_some_and(|s| s.cause == RankCause::CloneTable);
        let priority = steps
            .iter()
            .map(|step| RankContribution {
                after: step.after,
                source: source::of_rank(graph, step.cause, r),
            })
            .collect();
        let clone = match (graph.resource(r).parent, choice.node) {
            (Some(clone), Some(node)) if by_clone => chains.tell(graph, clone, node, choice.at),
            _ => Vec::new(),
        };
        Some(Promotion {
            node: choice.node.map(|n| graph.node(n).name.to_string()),
            priority,
            clone,
            score: choice.score,
            verdict: Verdict::of(choice.outcome),
        })
    }
}
