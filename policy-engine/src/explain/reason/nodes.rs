//! Explains why a primitive is assigned to its node, or to no node.

use super::clauses::Objection;
use super::{Decider, origin};
use crate::cluster::situation::Situation;
use crate::explain::placement::{Comparison, state};
use crate::explain::{Loss, Outcome};
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::placement::trace::{Candidate, Choice};
use cib_model::Score;
use cib_model::settings::MetaAttribute;

/// Objections in one sentence before the rest is left out.
const OBJECTIONS: usize = 3;

/// What each cause adds to one score.
#[derive(Debug, Default)]
pub(super) struct Parts(Vec<(Cause, i64)>);

impl Parts {
    pub fn add(&mut self, cause: Cause, before: Option<Score>, after: Score) {
        let change = i64::from(after.value()) - i64::from(before.map_or(0, Score::value));
        match self.0.iter_mut().find(|(known, _)| *known == cause) {
            Some((_, sum)) => *sum += change,
            None => self.0.push((cause, change)),
        }
    }

    pub fn of(&self, cause: Cause) -> i64 {
        self.0.iter().find(|(known, _)| *known == cause).map_or(0, |(_, sum)| *sum)
    }

    /// The cause that lowers the resource's score on this node the most.
    pub fn worst(&self) -> Option<Cause> {
        self.0.iter().filter(|(_, sum)| *sum < 0).min_by_key(|(_, sum)| *sum).map(|part| part.0)
    }

    /// The cause that contributes most to this node's score lead over `rival`, the score breakdown of another node.
    pub fn advantage(&self, rival: &Parts) -> Option<Cause> {
        let causes = self.0.iter().chain(&rival.0).map(|(cause, _)| *cause);
        let leads = causes.map(|cause| (self.of(cause) - rival.of(cause), cause));
        leads.filter(|(lead, _)| *lead > 0).max_by_key(|(lead, _)| *lead).map(|(_, cause)| cause)
    }
}

/// The choice of a node for one primitive.
struct Ballot<'t> {
    r: ResourceId,
    candidates: &'t [Candidate],
    preferred: Option<NodeId>,
    /// The number of score steps when it was made.
    at: usize,
}

impl<'t> Decider<'t, '_> {
    fn ballot(&self, r: ResourceId) -> Option<Ballot<'t>> {
        let placed = self.chains.choice(r)?;
        let Choice::ByScore { candidates, preferred, .. } = &placed.choice else { return None };
        Some(Ballot { r, candidates, preferred: *preferred, at: placed.at })
    }

    pub(super) fn parts(&self, r: ResourceId, node: NodeId, at: usize) -> Parts {
        let mut parts = Parts::default();
        for (_, step) in self.chains.steps(r, node, at) {
            parts.add(step.cause, step.before, step.after);
        }
        parts
    }

    /// State and cause of a primitive that was given a node. A group goes where its first member does.
    pub(super) fn on_node(&self, r: ResourceId, node: NodeId, as_group: bool) -> (String, String) {
        let graph = self.graph;
        let is_colocated =
            |p: &ResourceId| graph.resource(*p).as_group().is_some_and(|g| g.colocated);
        let (leader, it) = match graph.resource(r).parent.filter(is_colocated) {
            Some(_) if as_group => (r, "it".to_owned()),
            Some(group) => {
                (graph.children(group)[0], format!("group {}", graph.resource(group).base_id))
            }
            None => (r, "it".to_owned()),
        };
        let left = graph.current_node(r).filter(|current| *current != node);
        let state = match left {
            Some(left) => format!("moves from {} to {}", self.name(left), self.name(node)),
            None if graph.current_node(r).is_none() => format!("starts on {}", self.name(node)),
            None => format!("runs on {}", self.name(node)),
        };
        let ballot = self.ballot(leader).filter(|_| graph.assigned(leader) == Some(node));
        let cause =
            ballot.or_else(|| self.ballot(r)).and_then(|b| self.chosen(&b, node, left, &it));
        (state, cause.unwrap_or_else(|| "no other node can take it".to_owned()))
    }

    pub(super) fn unavailable(&self, node: NodeId) -> String {
        Objection::Unavailable(state(self.graph, node)).text(&[self.name(node)])
    }

    fn chosen(
        &self,
        ballot: &Ballot<'_>,
        node: NodeId,
        left: Option<NodeId>,
        it: &str,
    ) -> Option<String> {
        let winner = ballot.candidates.iter().find(|candidate| candidate.node == node)?;
        let versus = |rival: &Candidate| self.versus(ballot, winner, rival, it);
        let best = self.rival(ballot, winner).map(versus);
        let Some(left) = left else { return best };
        if !self.graph.presence(left).available() {
            let gone = self.unavailable(left);
            return Some(best.map_or(gone.clone(), |best| format!("{gone}, and {best}")));
        }
        match ballot.candidates.iter().find(|candidate| candidate.node == left) {
            Some(current) => Some(versus(current)),
            None => Some(format!("no location constraint allows {it} on {}", self.name(left))),
        }
    }

    /// The available node that came closest: one that only a ban kept from winning, else the second best.
    fn rival<'b>(&self, ballot: &Ballot<'b>, winner: &Candidate) -> Option<&'b Candidate> {
        let others = ballot.candidates.iter().filter(|c| c.node != winner.node);
        let available = others.filter(|c| self.graph.presence(c.node).available());
        let second = available.clone().find(|candidate| candidate.score >= Score::ZERO);
        let banned = available.filter(|c| c.score < Score::ZERO).filter_map(|candidate| {
            let ban = self.chains.ban(ballot.r, candidate.node, ballot.at);
            let is_colocation =
                ban.is_some_and(|ban| matches!(ban.cause, Cause::ColocationWith(_)));
            let before = ban.map_or(candidate.score, |ban| ban.before.unwrap_or_default());
            let is_structural = ban.is_some_and(|ban| {
                matches!(
                    ban.cause,
                    Cause::InstanceLimit | Cause::Bundle | Cause::Nesting | Cause::Discovery
                )
            });
            (!is_structural).then_some(((is_colocation, before), candidate))
        });
        match (banned.max_by_key(|(rank, _)| *rank), second) {
            (Some(((_, before), _)), Some(second)) if before <= winner.score => Some(second),
            (Some((_, banned)), _) => Some(banned),
            (None, second) => second,
        }
    }

    fn versus(
        &self,
        ballot: &Ballot<'_>,
        winner: &Candidate,
        rival: &Candidate,
        it: &str,
    ) -> String {
        let Ballot { r, candidates, preferred, at } = *ballot;
        let (name, rival_name) = (self.name(winner.node), self.name(rival.node));
        if rival.score < Score::ZERO {
            let objection = self.objection(ballot, rival, it);
            let alike = candidates.iter().filter(|other| {
                other.score < Score::ZERO && self.objection(ballot, other, it) == objection
            });
            return objection.text(&Vec::from_iter(alike.map(|other| self.name(other.node))));
        }
        let (own, others) = (self.parts(r, winner.node, at), self.parts(r, rival.node, at));
        if let Some(cause) = own.advantage(&others).filter(|_| winner.score > rival.score) {
            return match own.of(cause) > 0 {
                true => self.towards(cause, r, winner.node, it),
                false => self.against(cause, r, rival.node, it).text(&[rival_name]),
            };
        }
        let (graph, current) = (self.graph, self.graph.current_node(r));
        let rank = candidates.iter().position(|c| c.node == rival.node).unwrap_or_default();
        let comparison = Comparison { graph, candidates, preferred, current };
        let tie_break = match comparison.outcome(rank, rival, Some(winner.node)) {
            Outcome::Lost(Loss::LessCapacity) => "has more capacity left",
            Outcome::Lost(Loss::HigherLoad { .. }) => "has fewer resources",
            _ if current == Some(winner.node) => "already runs it",
            Outcome::Lost(Loss::NotPreferred) => "suits its capacity or its other instances best",
            _ => "comes first by name",
        };
        format!("{name} ties with {rival_name} and {tie_break}")
    }

    fn objection(&self, ballot: &Ballot<'_>, candidate: &Candidate, it: &str) -> Objection {
        let (r, at, node) = (ballot.r, ballot.at, candidate.node);
        if !self.graph.presence(node).available() {
            return Objection::Unavailable(state(self.graph, node));
        }
        let ban = self.chains.ban(r, node, at).map(|step| step.cause);
        let cause = ban.or_else(|| self.parts(r, node, at).worst());
        self.against(cause.unwrap_or(Cause::Symmetric), r, node, it)
    }

    /// Why a primitive was given no node.
    pub(super) fn on_no_node(&self, r: ResourceId) -> String {
        let cluster = self.graph.cluster;
        if cluster.target_role(r) == Some(Role::Stopped) {
            return origin::of_meta(cluster, r, MetaAttribute::TargetRole);
        }
        let Some(ballot) = self.ballot(r).filter(|ballot| !ballot.candidates.is_empty()) else {
            return match cluster.options.symmetric {
                true => "no node is configured".to_owned(),
                false => {
                    "symmetric-cluster is false and no location constraint allows a node".to_owned()
                }
            };
        };
        let mut objections: Vec<(Objection, Vec<&str>)> = Vec::new();
        for candidate in ballot.candidates {
            let (objection, name) =
                (self.objection(&ballot, candidate, "it"), self.name(candidate.node));
            match objections.iter_mut().find(|(known, _)| *known == objection) {
                _ if matches!(objection, Objection::Total(_)) => return objection.text(&[]),
                Some((_, nodes)) => nodes.push(name),
                None => objections.push((objection, vec![name])),
            }
        }
        let current = self.graph.current_node(r).map(|node| self.name(node));
        let is_left = |nodes: &[&str]| current.is_some_and(|current| nodes.contains(&current));
        let is_structural = |objection: &Objection| matches!(objection, Objection::Structural(_));
        if !objections.iter().all(|(objection, _)| is_structural(objection)) {
            objections.retain(|(objection, nodes)| !is_structural(objection) || is_left(nodes));
        }
        objections.sort_by_key(|(objection, nodes)| {
            (!is_left(nodes), matches!(objection, Objection::Unavailable(_)))
        });
        let mut clauses: Vec<String> = Vec::new();
        for (objection, nodes) in objections.iter_mut().take(OBJECTIONS) {
            nodes.sort_unstable();
            clauses.push(objection.text(nodes));
        }
        if objections.len() > OBJECTIONS {
            clauses.push("the other nodes are ruled out too".to_owned());
        } else if !cluster.options.symmetric && ballot.candidates.len() < cluster.nodes.len() {
            clauses.push("symmetric-cluster=false allows no other node".to_owned());
        }
        clauses.join(", and ")
    }
}
