//! Reconstructs the score changes that lead to a resource's score on one node.

use super::source::{self, Source};
use crate::actions::Graph;
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::score_trace::{Cause, Step};
use crate::placement::trace::Placed;
use cib_model::Score;

/// One change to a resource's score on a node, with its source.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Contribution {
    /// The score before the change; `None` for the initial score.
    #[serde(serialize_with = "super::optional_score_as_number")]
    pub before: Option<Score>,
    /// The score after the change.
    #[serde(serialize_with = "super::score_as_number")]
    pub after: Score,
    /// The constraint, setting or failure that caused the change.
    pub source: Source,
}

impl Contribution {
    /// The difference between the score after and before the change.
    pub fn change(&self) -> i64 {
        i64::from(self.after.value()) - i64::from(self.before.map_or(0, Score::value))
    }
}

/// What was noted, by resource.
pub(super) struct Chains<'t> {
    by_resource: Vec<Vec<(usize, &'t Step)>>,
    reports: Vec<Option<usize>>,
    choices: Vec<Option<&'t Placed>>,
}

impl<'t> Chains<'t> {
    pub fn of(graph: &'t Graph<'_, '_>) -> Chains<'t> {
        let mut by_resource = vec![Vec::new(); graph.cluster.resources.len()];
        for (at, step) in graph.placement.trace.scores.steps.iter().enumerate() {
            by_resource[step.resource.index()].push((at, step));
        }
        let mut reports = vec![None; graph.cluster.resources.len()];
        for report in &graph.placement.trace.reports {
            reports[report.resource.index()] = Some(report.at);
        }
        let mut choices = vec![None; graph.cluster.resources.len()];
        for placed in graph.placement.trace.placed.iter().chain(&graph.trace.withdrawn) {
            choices[placed.resource.index()] = Some(placed);
        }
        Chains { by_resource, reports, choices }
    }

    /// The position in the score trace at which the resource's allocation scores were last reported; `None` if they
    /// never were.
    pub fn reported(&self, r: ResourceId) -> Option<usize> {
        self.reports[r.index()]
    }

    /// The most recent node assignment decision recorded for the resource.
    pub fn choice(&self, r: ResourceId) -> Option<&'t Placed> {
        self.choices[r.index()]
    }

    /// The last score change before trace position `at` that banned the resource from the node by lowering its score to
    /// −INFINITY.
    pub fn ban(&self, r: ResourceId, node: NodeId, at: usize) -> Option<&'t Step> {
        let bans =
            |step: &Step| step.after == Score::MINUS_INFINITY && step.before != Some(step.after);
        self.steps(r, node, at).into_iter().map(|(_, step)| step).rfind(|step| bans(step))
    }

    /// Whether the colocation changed any node score of resource `r` as the dependent.
    pub fn follows(&self, r: ResourceId, colocation: ColocationId) -> bool {
        let cause = Cause::ColocationWith(colocation);
        self.by_resource[r.index()].iter().any(|(_, step)| step.cause == cause)
    }

    /// Whether the score trace has any entry for the resource on the node.
    pub fn has(&self, r: ResourceId, node: NodeId) -> bool {
        self.by_resource[r.index()].iter().any(|(_, step)| step.node == node)
    }

    /// The relevant changes to the resource's score on the node before trace position `upto`. Reverted changes are
    /// omitted. So are changes without effect, unless they are an additional cause of a ban.
    pub fn steps(&self, r: ResourceId, node: NodeId, upto: usize) -> Vec<(usize, &'t Step)> {
        let mut out: Vec<(usize, &Step)> = Vec::new();
        for (at, step) in &self.by_resource[r.index()] {
            if *at >= upto {
                break;
            }
            if step.node != node {
                continue;
            }
            if step.before.is_none() {
                out.clear();
            }
            if step.cause == Cause::Undone {
                while out.last().is_some_and(|(_, last)| last.after != step.after) {
                    out.pop();
                }
                if out.is_empty() {
                    out.push((*at, step));
                }
                continue;
            }
            let banned_again = step.after == Score::MINUS_INFINITY
                && out.iter().all(|(_, earlier)| earlier.cause != step.cause);
            if step.before != Some(step.after) || banned_again {
                out.push((*at, step));
            }
        }
        out
    }

    /// Lists the contributions to a resource's score on one node, up to a given position in the score trace.
    pub fn tell(
        &self,
        graph: &Graph<'_, '_>,
        r: ResourceId,
        node: NodeId,
        at: usize,
    ) -> Vec<Contribution> {
        self.steps(r, node, at)
            .iter()
            .map(|(_, step)| Contribution {
                before: step.before,
                after: step.after,
                source: source::of_step(graph, step.cause, r, node),
            })
            .collect()
    }
}
