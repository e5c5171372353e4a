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

/// Explanation for one resource or clone instance.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Placement {
    /// Id with the instance number.
    pub resource: String,
    /// Id without instance number.
    pub base_id: String,
    /// `primitive`, `group`, `clone` or `bundle`.
    pub variant: &'static str,
    /// Ids of its members, instances or parts.
    pub parts: Vec<String>,
    /// Nodes on which it is active now.
    pub active_on: Vec<String>,
    /// The role that it has now, such as `Started`.
    pub role: &'static str,
    /// Role after the transition.
    pub next_role: &'static str,
    /// Node on which it will be.
    pub assigned: Option<String>,
    /// How that came about.
    pub decision: Decision,
    /// All nodes of its table; the best first if nodes were compared.
    pub nodes: Vec<NodeStory>,
    /// Why it is promoted or not, for an instance of a promotable clone.
    pub promotion: Option<Promotion>,
    /// First, with the kind `decision`, the sentence that [`Placement::reason`] returns. Then what else
    /// its place follows from: constraints without effect, clusters in which nodes have to be named,
    /// an operation that is not possible.
    pub remarks: Vec<Source>,
}

impl Placement {
    /// One sentence with the deciding reason for its node and role.
    pub fn reason(&self) -> Option<&str> {
        let decision = self.remarks.iter().find(|remark| remark.kind == remarks::DECISION);
        decision.map(|remark| remark.text.as_str())
    }
}

/// How the node was chosen.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum Decision {
    /// By comparing nodes; `nodes` has the details.
    Scores,
    /// Only its members, instances or parts are placed.
    Parts,
    /// It is unmanaged and stays where it is.
    Unmanaged,
    /// `stop-all-resources` is on, so no node was looked for.
    StopAll,
    /// A mandatory colocation found no instance with which it could be paired.
    NoPartner {
        /// Id of the colocation.
        constraint: String,
    },
    /// There are as many instances as the configuration allows.
    TooManyInstances,
    /// The resource with which it is interleaved does not run on its node.
    InterleavedAway,
    /// The record tells of no attempt to place it.
    NotPlaced,
}

/// One node in the explanation of a resource.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct NodeStory {
    /// The name of the node, such as `node1`.
    pub node: String,
    /// What the score of the last score report consists of; `after` of the last one is that score.
    pub contributions: Vec<Contribution>,
    /// The score in the last score report; none for removed resources, which are not reported.
    #[serde(serialize_with = "super::optional_score_as_number")]
    pub reported: Option<Score>,
    /// Changes between the last report and the choice. Bans for lack of capacity come after the
    /// report; a choice that was only an attempt comes before it.
    pub later: Vec<Contribution>,
    /// The score when the choice was made.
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
    /// It was not chosen.
    Lost(Loss),
    /// Nodes were not compared.
    NotCompared,
}

/// Why a node was not chosen: the first criterion, in the order of comparison, in which it differs
/// from the chosen one.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum Loss {
    /// It cannot run resources, with the reason.
    Unavailable(String),
    /// Its score is below 0, which bans the resource from it.
    NegativeScore,
    /// Its score is lower than that of the chosen node.
    LowerScore {
        /// The chosen node's score.
        #[serde(serialize_with = "super::score_as_number")]
        than: Score,
    },
    /// Less capacity is left on it.
    LessCapacity,
    /// More resources are assigned to it in this run.
    HigherLoad {
        /// Number of resources assigned to it.
        load: u32,
        /// The chosen node's load.
        than: u32,
    },
    /// The scores are equal, and the resource stays on its current node.
    NotCurrent,
    /// All criteria are equal, and its name comes later in the alphabet.
    LaterName,
    /// Another node was preferred, and its score is as high as the best one.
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
                Loss::Unavailable(state(self.graph, candidate.node))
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
pub(super) fn state(graph: &Graph<'_, '_>, id: NodeId) -> String {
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
    if node.standby {
        words.push(if node.standby_on_fail { "in standby after a failure" } else { "in standby" });
    }
    if node.maintenance {
        words.push("in maintenance");
    }
    words.join(", ")
}
