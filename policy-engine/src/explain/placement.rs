//! Explains the placement of resources.

use super::chain::{Chains, Contribution};
use super::promotion::Promotion;
use super::reason::Decider;
use super::remarks;
use super::source::Source;
use crate::actions::Graph;
use crate::cluster::options::PlacementStrategy;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::placement::trace::{Candidate, Choice, Placed};
use cib_model::Score;
use std::collections::BTreeMap;

/// Explains the node and role chosen for one resource or clone instance.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Placement {
    /// The resource id, including any clone instance number.
    pub resource: String,
    /// The resource id without a clone instance number.
    pub base_id: String,
    /// The resource type: `primitive`, `group`, `clone` or `bundle`.
    pub variant: &'static str,
    /// The ids of the group's members, the clone's instances or the bundle's components.
    pub parts: Vec<String>,
    /// The nodes on which the resource is currently active.
    pub active_on: Vec<String>,
    /// The resource's current role, such as `Started`.
    pub role: &'static str,
    /// Role after the transition.
    pub next_role: &'static str,
    /// The node that the resource is assigned to, if any.
    pub assigned: Option<String>,
    /// How the node was chosen, or why none was.
    pub decision: Decision,
    /// The resource's score on each allowed node, best first if nodes were compared.
    pub nodes: Vec<NodeStory>,
    /// For an instance of a promotable clone, why it is or is not promoted.
    pub promotion: Option<Promotion>,
    /// Additional notes. The first has the kind `decision` and holds the sentence that [`Placement::reason`] returns.
    /// The rest describe other influences: constraints without effect, an opt-in cluster, or a blocked operation.
    pub remarks: Vec<Source>,
}

impl Placement {
    /// A one-sentence summary of the main reason for the resource's node and role.
    pub fn reason(&self) -> Option<&str> {
        let decision = self.remarks.iter().find(|remark| remark.kind == remarks::DECISION);
        decision.map(|remark| remark.text.as_str())
    }
}

/// How a resource's node was chosen, or why none was.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum Decision {
    /// The node was chosen by comparing scores. [`Placement::nodes`] has the details.
    Scores,
    /// The resource is a group, clone or bundle, so only its members are assigned to nodes.
    Parts,
    /// The resource is unmanaged and stays where it is.
    Unmanaged,
    /// `stop-all-resources` is true, so no node was chosen.
    StopAll,
    /// A mandatory colocation found no clone instance to pair the resource with.
    NoPartner {
        /// Id of the colocation.
        constraint: String,
    },
    /// The clone already has the maximum number of instances.
    TooManyInstances,
    /// The clone that this instance is interleaved with has no instance on its node.
    InterleavedAway,
    /// The scheduler made no attempt to assign the resource.
    NotPlaced,
}

/// A resource's score on one node: how the score was reached, and whether the node was chosen.
#[doc(alias = "node score")]
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct NodeStory {
    /// The name of the node, such as `node1`.
    pub node: String,
    /// The score changes up to the last reported allocation score. The last entry's `after` equals `reported`.
    pub contributions: Vec<Contribution>,
    /// The last allocation score that `crm_simulate --show-scores` reports; `None` for removed resources.
    #[serde(serialize_with = "super::optional_score_as_number")]
    pub reported: Option<Score>,
    /// The score changes between the last reported score and the final choice, such as bans for lack of capacity.
    /// Changes from a tentative assignment are in `contributions` instead.
    pub later: Vec<Contribution>,
    /// The score at the time when the node was chosen or rejected.
    #[serde(serialize_with = "super::score_as_number")]
    pub score: Score,
    /// Whether the node was chosen, and if not, why.
    pub outcome: Outcome,
}

/// Whether a node was chosen.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum Outcome {
    /// The resource is placed on this node.
    Chosen,
    /// The node was not chosen, for the given reason.
    Lost(Loss),
    /// Nodes were not compared.
    NotCompared,
}

/// Why a node was not chosen: the first criterion, in the order of comparison, in which it differs
/// from the chosen one.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum Loss {
    /// The node cannot run resources. The text gives its state.
    Unavailable(String),
    /// The node's score is negative, which bans the resource from it.
    NegativeScore,
    /// The node's score is lower than the chosen node's.
    LowerScore {
        /// The chosen node's score.
        #[serde(serialize_with = "super::score_as_number")]
        than: Score,
    },
    /// The scores are equal, but the node has less free capacity.
    LessCapacity,
    /// The scores are equal, but the node already has more resources assigned in this scheduler run.
    HigherLoad {
        /// The number of resources assigned to this node.
        load: u32,
        /// The number of resources assigned to the chosen node.
        than: u32,
    },
    /// The scores are equal, and the resource stays on its current node.
    NotCurrent,
    /// All criteria are equal, and the node's name sorts after the chosen node's.
    LaterName,
    /// Another node was preferred for this assignment, and was chosen because its score equals the best score.
    NotPreferred,
}

/// Explanations of all resources, collectives before their parts.
pub(super) fn all<'t, 'd>(
    graph: &'t Graph<'t, 'd>,
    decider: &'t Decider<'t, 'd>,
) -> Vec<Placement> {
    let teller = Teller { graph, chains: &decider.chains, decider };
    let mut out = Vec::new();
    for top in graph.order() {
        teller.walk(*top, &mut out);
    }
    out
}

struct Teller<'t, 'd> {
    graph: &'t Graph<'t, 'd>,
    chains: &'t Chains<'t>,
    decider: &'t Decider<'t, 'd>,
}

impl Teller<'_, '_> {
    fn walk(&self, r: ResourceId, out: &mut Vec<Placement>) {
        out.push(self.placement(r));
        for child in self.graph.children(r) {
            self.walk(*child, out);
        }
    }

    fn placement(&self, r: ResourceId) -> Placement {
        let c = self.graph;
        let res = c.resource(r);
        let name = |n: &NodeId| c.node(*n).name.to_string();
        let choice = self.chains.choice(r);
        let end = match choice {
            Some(placed) => placed.at,
            None => self.chains.reported(r).unwrap_or(c.placement.trace.scores.steps.len()),
        };
        Placement {
            resource: res.id.to_string(),
            base_id: res.base_id.to_string(),
            variant: match res.variant {
                Variant::Primitive => "primitive",
                Variant::Group(_) => "group",
                Variant::Clone(_) => "clone",
                Variant::Bundle(_) => "bundle",
            },
            parts: c.children(r).iter().map(|p| c.resource(*p).id.to_string()).collect(),
            active_on: res.active_on.iter().map(name).collect(),
            role: c.current_role_of(r).name(),
            next_role: c.next_role_of(r).name(),
            assigned: c.assigned_node(r).as_ref().map(name),
            decision: self.decision(r, choice),
            nodes: self.nodes(r, choice, end),
            promotion: self.decider.roles.tell(c, self.chains, r),
            remarks: remarks::of(c, self.decider, r),
        }
    }

    fn decision(&self, r: ResourceId, choice: Option<&Placed>) -> Decision {
        match choice.map(|p| &p.choice) {
            Some(Choice::ByScore { .. }) => Decision::Scores,
            Some(Choice::Unmanaged(_)) => Decision::Unmanaged,
            Some(Choice::StopAll) => Decision::StopAll,
            Some(Choice::NoPartner(c)) => Decision::NoPartner {
                constraint: self.graph.placement.colocation(*c).id.to_string(),
            },
            Some(Choice::TooManyInstances) => Decision::TooManyInstances,
            Some(Choice::Given) => Decision::InterleavedAway,
            None if !self.graph.resource(r).is_primitive() => Decision::Parts,
            None => Decision::NotPlaced,
        }
    }

    fn nodes(&self, r: ResourceId, choice: Option<&Placed>, end: usize) -> Vec<NodeStory> {
        let c = self.graph;
        let mut outcomes: BTreeMap<NodeId, Outcome> = BTreeMap::new();
        let mut order: Vec<NodeId> = Vec::new();
        if let Some(Choice::ByScore { candidates, preferred, chosen }) = choice.map(|p| &p.choice) {
            let current = c.current_node(r);
            let verdict = Comparison { graph: c, candidates, preferred: *preferred, current };
            for (rank, candidate) in candidates.iter().enumerate() {
                order.push(candidate.node);
                outcomes.insert(candidate.node, verdict.outcome(rank, candidate, *chosen));
            }
        }
        let known = |n: &&NodeId| self.chains.has(r, **n) && !outcomes.contains_key(n);
        order.extend(c.cluster.node_order.iter().filter(known));
        let reported = self.chains.reported(r);
        order
            .into_iter()
            .map(|node| {
                let at = reported.unwrap_or(end);
                let contributions = self.chains.tell(c, r, node, at);
                let mut later = self.chains.tell(c, r, node, end);
                let last = contributions.last().map(|x| x.after);
                let score = later.last().map(|x| x.after).or(last).unwrap_or_default();
                let same = contributions.iter().zip(&later).take_while(|(x, y)| x == y).count();
                later.drain(..same);
                NodeStory {
                    node: c.node(node).name.to_string(),
                    reported: reported.map(|_| last.unwrap_or_default()),
                    contributions,
                    later,
                    score,
                    outcome: outcomes.remove(&node).unwrap_or(Outcome::NotCompared),
                }
            })
            .collect()
    }
}

/// Compares the nodes as they were when the choice was made.
pub(super) struct Comparison<'t, 'd> {
    pub graph: &'t Graph<'t, 'd>,
    pub candidates: &'t [Candidate],
    pub preferred: Option<NodeId>,
    pub current: Option<NodeId>,
}

impl Comparison<'_, '_> {
    pub fn outcome(&self, rank: usize, candidate: &Candidate, chosen: Option<NodeId>) -> Outcome {
        if chosen == Some(candidate.node) {
            return Outcome::Chosen;
        }
        let winner = self.candidates.iter().enumerate().find(|(_, w)| Some(w.node) == chosen);
        let strategy = self.graph.cluster.options.placement_strategy;
        Outcome::Lost(match winner {
            _ if !self.graph.presence(candidate.node).available() => {
                Loss::Unavailable(state(self.graph, candidate.node).join(", "))
            }
            _ if candidate.score < Score::ZERO => Loss::NegativeScore,
            None => Loss::NegativeScore,
            Some((_, w)) if candidate.score < w.score => Loss::LowerScore { than: w.score },
            Some((_, w)) if self.preferred == Some(w.node) => Loss::NotPreferred,
            Some((place, w)) if rank < place && self.current == Some(w.node) => Loss::NotCurrent,
            Some((_, w)) if candidate.capacity > w.capacity => Loss::LessCapacity,
            Some((_, w)) if strategy != PlacementStrategy::Minimal && candidate.load > w.load => {
                Loss::HigherLoad { load: candidate.load, than: w.load }
            }
            Some((_, w)) if self.current == Some(w.node) => Loss::NotCurrent,
            Some(_) => Loss::LaterName,
        })
    }
}

/// Why a node is not available.
pub(super) fn state(graph: &Graph<'_, '_>, id: NodeId) -> Vec<&'static str> {
    let (node, presence) = (graph.node(id), graph.presence(id));
    let mut words = Vec::new();
    if presence.unclean {
        words.push("unclean");
    }
    if !presence.online {
        words.push(if node.pending { "joining" } else { "offline" });
    }
    if presence.shutdown {
        words.push("shutting down");
    }
    // The scheduler also puts a joining node in standby.
    if node.pending && graph.cluster.switches.replay {
        words.extend(presence.online.then_some("joining"));
    } else if node.standby {
        words.push(if node.standby_on_fail { "in standby after a failure" } else { "in standby" });
    }
    if node.maintenance {
        words.push("in maintenance");
    }
    words
}
