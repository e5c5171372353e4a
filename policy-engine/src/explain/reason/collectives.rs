//! Explains the state of groups, clones and bundles, and the promotion of instances.

use super::nodes::Parts;
use super::{Decider, listed, origin};
use crate::cluster::situation::{HostKind, Situation};
use crate::model::ids::ResourceId;
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::model::task::Task;
use crate::placement::trace::{RankCause, Refusal, RoleChoice};
use cib_model::settings::MetaAttribute;

impl<'t> Decider<'t, '_> {
    /// Will the primitive run?
    pub(super) fn is_served(&self, leaf: ResourceId) -> bool {
        self.graph.assigned(leaf).is_some() && self.obstacle(leaf, Task::Start).is_none()
    }

    /// State and cause: those of the first member, unless a later one does not run.
    pub(super) fn group(&self, r: ResourceId) -> (String, String) {
        let members = self.graph.children(r);
        let Some(first) = members.first() else {
            return ("runs nowhere".to_owned(), "it has no members".to_owned());
        };
        match members.iter().find(|member| !self.is_served(**member)) {
            Some(member) if member != first => {
                ("is only partly running".to_owned(), self.decide(*member).clause())
            }
            _ => self.primitive(*first, true),
        }
    }

    /// State and cause of a clone or bundle.
    pub(super) fn instances(&self, r: ResourceId) -> (String, String) {
        let graph = self.graph;
        let all: Vec<ResourceId> = match graph.resource(r).as_bundle() {
            Some(bundle) => bundle.replicas.iter().map(|replica| replica.container).collect(),
            None => graph.children(r).to_vec(),
        };
        let all: Vec<ResourceId> =
            all.into_iter().filter(|i| !graph.resource(*i).flags.removed).collect();
        let runs = |i: &ResourceId| graph.leaves(*i).iter().all(|leaf| self.is_served(*leaf));
        let (running, missing): (Vec<ResourceId>, Vec<ResourceId>) =
            all.into_iter().partition(runs);
        if running.is_empty() {
            let blocked = missing.iter().find(|i| graph.assigned_node(**i).is_some());
            let cause = blocked.or(missing.first()).map(|i| self.decide(*i).cause);
            return (
                "runs nowhere".to_owned(),
                cause.unwrap_or_else(|| "it has no instances".to_owned()),
            );
        }
        if let Some(inner) = graph.resource(r).as_bundle().and_then(|bundle| bundle.inner) {
            let served = graph.leaves(inner).iter().any(|leaf| self.is_served(*leaf));
            if !served || graph.resource(inner).flags.promotable {
                return self.instances(inner);
            }
        }
        if let Some(roles) = self.promoted_instance(r) {
            return roles;
        }
        let nodes = running.iter().filter_map(|i| graph.assigned_node(*i));
        let mut nodes: Vec<&str> = nodes.map(|node| self.name(node)).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let state = format!("runs on {}", listed(&nodes));
        match missing.first().map(|i| self.decide(*i).cause) {
            _ if !graph.leaves(running[0]).iter().all(|leaf| graph.is_managed(*leaf)) => {
                (state, self.decide(running[0]).cause)
            }
            Some(cause) => (format!("{state} only"), cause),
            None if nodes.len() == graph.cluster.nodes.len() => {
                (state, "every node may run an instance".to_owned())
            }
            None => {
                (state, format!("these are the best nodes for its {} instances", running.len()))
            }
        }
    }

    /// The choices of role among the instances of a clone that have a node, best first.
    fn ranking(&self, clone: ResourceId) -> impl Iterator<Item = &'t RoleChoice> + use<'t> {
        let instances = self.graph.children(clone).iter();
        let choices = instances.filter_map(|instance| self.roles.choices[instance.index()]);
        let mut choices: Vec<&RoleChoice> =
            choices.filter(|choice| choice.node.is_some()).collect();
        choices.sort_by_key(|choice| (choice.outcome.is_err(), std::cmp::Reverse(choice.score)));
        choices.into_iter()
    }

    /// State and cause of a promotable clone: those of its best instance.
    fn promoted_instance(&self, clone: ResourceId) -> Option<(String, String)> {
        let best = self.ranking(clone).next()?;
        if best.outcome.is_err() {
            return Some(("is promoted nowhere".to_owned(), self.role_cause(clone, best)?));
        }
        let blocked = self
            .graph
            .leaves(best.instance)
            .iter()
            .find_map(|leaf| self.obstacle(*leaf, Task::Promote));
        let promoted = self.ranking(clone).filter(|choice| choice.outcome.is_ok());
        let nodes: Vec<&str> =
            promoted.filter_map(|c| c.node).map(|node| self.name(node)).collect();
        blocked
            .or(Some((format!("is promoted on {}", listed(&nodes)), self.role_cause(clone, best)?)))
    }

    /// State and cause of a primitive that is, or is to be, promoted.
    pub(super) fn role(&self, leaf: ResourceId) -> Option<(String, String)> {
        let graph = self.graph;
        let state = match (graph.current_role(leaf), graph.next_role(leaf)) {
            (_, Role::Promoted) => "is promoted",
            (Role::Promoted, _) if graph.current_node(leaf) == graph.assigned(leaf) => "is demoted",
            _ => return None,
        };
        let mut lineage = std::iter::successors(Some(leaf), |r| graph.resource(*r).parent);
        let choice = lineage.find_map(|r| self.roles.choices[r.index()])?;
        let cause = self.role_cause(graph.resource(choice.instance).parent?, choice)?;
        Some((format!("{state} on {}", self.name(choice.node?)), cause))
    }

    fn role_cause(&self, clone: ResourceId, choice: &RoleChoice) -> Option<String> {
        let (cluster, node) = (self.graph.cluster, choice.node?);
        let mut ranking = self.ranking(clone);
        Some(match choice.outcome {
            Ok(()) => {
                match ranking.find(|other| other.outcome.is_err() && other.node != choice.node) {
                    Some(rival) => self.outranks(clone, choice, rival)?,
                    None => "no other node competes for the role".to_owned(),
                }
            }
            Err(Refusal::PromotedMax | Refusal::PromotedNodeMax) => {
                match ranking.next().filter(|best| best.outcome.is_ok()) {
                    Some(best) => self.outranks(clone, best, choice)?,
                    None => "promoted-max is 0".to_owned(),
                }
            }
            Err(Refusal::Priority) => match self.rank_parts(clone, choice).worst() {
                _ if cluster.is_disabled(choice.instance) => {
                    origin::of_meta(cluster, choice.instance, MetaAttribute::TargetRole)
                }
                Some(Cause::Promotion) | None => self.promotion_score(choice)?,
                Some(Cause::TargetRole) if !self.graph.is_managed(choice.instance) => {
                    origin::of_unmanaged(cluster, choice.instance)
                }
                Some(Cause::TargetRole) => {
                    "a failure or a missing ticket keeps it unpromoted".to_owned()
                }
                Some(cause) => {
                    self.against(cause, clone, node, "its promoted role").text(&[self.name(node)])
                }
            },
            Err(Refusal::Node) => format!("{} cannot run resources", self.name(node)),
            Err(Refusal::Unmanaged) => origin::of_unmanaged(cluster, choice.instance),
            Err(Refusal::Frozen) => "the partition has no quorum".to_owned(),
        })
    }

    fn outranks(
        &self,
        clone: ResourceId,
        winner: &RoleChoice,
        rival: &RoleChoice,
    ) -> Option<String> {
        let (own, others) = (self.rank_parts(clone, winner), self.rank_parts(clone, rival));
        let (node, rival_node, it) = (winner.node?, rival.node?, "its promoted role");
        Some(match own.advantage(&others).filter(|_| winner.score > rival.score) {
            Some(Cause::Promotion) => {
                format!("{}, and {}", self.promotion_score(winner)?, self.promotion_score(rival)?)
            }
            Some(cause) if own.of(cause) > 0 => self.towards(cause, clone, node, it),
            Some(cause) => {
                self.against(cause, clone, rival_node, it).text(&[self.name(rival_node)])
            }
            None => {
                let stays = self.graph.current_role_of(winner.instance) == Role::Promoted;
                let tie_break = if stays { "already has the role" } else { "comes first" };
                format!("{} ties with {} and {tie_break}", self.name(node), self.name(rival_node))
            }
        })
    }

    /// Such as `the promotion score master-db is 10 on anna`.
    fn promotion_score(&self, choice: &RoleChoice) -> Option<String> {
        let (graph, node) = (self.graph, choice.node?);
        let leaves = graph.leaves(choice.instance);
        let named = leaves.iter().map(|leaf| {
            let name = format!("master-{}", graph.resource(*leaf).history_name());
            let plain = format!("master-{}", graph.resource(*leaf).printable_id());
            let host = Some((*leaf, HostKind::Assigned));
            match graph.node_attribute(node, &name, host) {
                Some(value) => (name, Some(value)),
                None => (plain.clone(), graph.node_attribute(node, &plain, host)),
            }
        });
        let (name, value) = named.min_by_key(|(_, value)| value.is_none())?;
        Some(format!(
            "the promotion score {name} is {} on {}",
            value.unwrap_or("not set"),
            self.name(node)
        ))
    }

    /// The parts of an instance's promotion score: its own, and those of the clone on its node.
    fn rank_parts(&self, clone: ResourceId, choice: &RoleChoice) -> Parts {
        let (mut parts, mut before) = (Parts::default(), None);
        for step in &self.roles.steps[choice.instance.index()] {
            let cause = match step.cause {
                RankCause::Attribute => Cause::Promotion,
                RankCause::DefaultThreshold(failed) => Cause::DefaultThreshold(failed),
                RankCause::Location(l) => Cause::Location(l),
                RankCause::Colocation(c) => Cause::ColocationWith(c),
                RankCause::TargetRole | RankCause::MustPromote | RankCause::NoNode => {
                    Cause::TargetRole
                }
                RankCause::CloneTable => {
                    let steps = choice.node.map(|node| self.chains.steps(clone, node, choice.at));
                    for (_, step) in steps.into_iter().flatten() {
                        if step.cause != Cause::Promotion {
                            parts.add(step.cause, step.before, step.after);
                        }
                    }
                    continue;
                }
            };
            parts.add(cause, before.replace(step.after), step.after);
        }
        parts
    }
}
