//! Follows the reason for a change to the event behind it, for the replay of a recorded input.

use super::{Decider, root};
use crate::cluster::situation::Situation;
use crate::explain::roots::failure_of;
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::model::task::Task;

impl Decider<'_, '_> {
    /// Why a primitive starts, stops or changes its node.
    pub fn cause_of_placement(&self, r: ResourceId) -> String {
        let graph = self.graph;
        let Some(node) = graph.assigned(r).filter(|_| self.is_served(r)) else {
            return match graph.current_node(r).filter(|it| !graph.presence(*it).available()) {
                Some(node) if graph.resource(r).instance.is_some() => self.unavailable(node),
                _ => self.decide(r).cause,
            };
        };
        // Without quorum a start is not even required, so it is no obstacle.
        let mut reasons = self.stories(r, Task::Start).filter_map(|it| it.reason.as_deref());
        if reasons.any(|reason| matches!(reason, "no quorum" | "quorum freeze")) {
            return "the partition has no quorum".to_owned();
        }
        match graph.current_node(r) {
            None if graph.resource(r).instance.is_some() => {
                format!("{} can run an instance that is stopped", self.name(node))
            }
            None => format!("it is stopped, and {}", self.on_node(r, node, false).1),
            Some(current) if current == node => {
                self.cause_of_restart(r).unwrap_or_else(|| self.decide(r).cause)
            }
            Some(_) => self.on_node(r, node, false).1,
        }
    }

    /// Why a primitive stops or starts on a node that the summary does not name, as when it is active on several.
    pub fn cause_on_node(&self, resource: &str, node: &str) -> Option<String> {
        let all = (0..self.graph.cluster.resources.len()).map(ResourceId::from);
        let named = all.filter(|r| self.graph.resource(*r).printable_id() == resource);
        let stories =
            named.flat_map(|r| self.stories(r, Task::Stop).chain(self.stories(r, Task::Start)));
        stories.filter(|it| it.node.as_deref() == Some(node)).find_map(|it| root(&it.because))
    }

    /// Why a primitive is promoted or demoted.
    pub fn cause_of_role(&self, r: ResourceId) -> String {
        let graph = self.graph;
        let was_promoted = |r| graph.current_role(r) == Role::Promoted;
        let leaves = |r| graph.current_node(r) != graph.assigned(r) || graph.has_failed(r);
        if was_promoted(r) && (leaves(r) || graph.next_role(r) == Role::Promoted) {
            return self.cause_of_placement(r);
        }
        let mut lineage = std::iter::successors(Some(r), |it| graph.resource(*it).parent);
        if !lineage.any(|it| graph.resource(it).flags.promotable) {
            return "it is not promotable".to_owned();
        }
        let cause = self.decide(r).cause;
        let mut peers = graph.leaves(graph.cluster.top(r)).into_iter();
        match peers.find(|peer| !was_promoted(r) && was_promoted(*peer) && leaves(*peer)) {
            Some(peer) => {
                format!("the role is vacant ({}), and {cause}", self.cause_of_placement(peer))
            }
            None => cause,
        }
    }

    /// Whether the primary of a colocation takes `r` away from a node on which it could have stayed.
    pub(super) fn is_drawn_away(&self, r: ResourceId, primary: ResourceId) -> bool {
        let graph = self.graph;
        let changes = |leaf: &ResourceId| {
            graph.current_node(*leaf) != graph.assigned(*leaf)
                || graph.current_role(*leaf) != graph.next_role(*leaf)
        };
        graph.cluster.switches.replay
            && graph.current_node(r).is_some_and(|node| graph.presence(node).available())
            && graph.leaves(primary).iter().any(changes)
    }

    /// The subject of a clause about the failures of `r`, after the failure that it is being recovered from.
    pub(super) fn failing(&self, r: ResourceId) -> String {
        let graph = self.graph;
        if !graph.cluster.switches.replay {
            return "it".to_owned();
        }
        match failure_of(graph, r).filter(|_| graph.has_failed(r)) {
            Some(failure) => format!("{}, and it", failure.text),
            None => graph.resource(r).printable_id().to_owned(),
        }
    }

    /// The end of a clause, with the ban for which the dependent of a colocation, or its group, avoids a node.
    pub(super) fn ban_of_dependent(&self, id: ColocationId, node: NodeId) -> Option<String> {
        let graph = Some(self.graph).filter(|graph| graph.cluster.switches.replay)?;
        let dependent = graph.cluster.top(graph.placement.colocation(id).dependent);
        graph.leaves(dependent).into_iter().find_map(|leaf| {
            let cause = self.chains.ban(leaf, node, usize::MAX)?.cause;
            matches!(
                cause,
                Cause::Location(_) | Cause::FailLimit | Cause::DefaultThreshold(_) | Cause::Failure
            )
            .then(|| {
                let ban = self.against(cause, leaf, node, graph.resource(leaf).printable_id());
                format!(": {}", ban.text(&[self.name(node)]))
            })
        })
    }
}
