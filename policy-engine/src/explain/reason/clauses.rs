//! Describes one cause of a node score as a clause for an explanation sentence.

use super::{Decider, origin};
use crate::cluster::input::self_healing::DEAD_LINK;
use crate::cluster::situation::Situation;
use crate::explain::source;
use crate::model::ids::{ColocationId, LocationId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::model::table::ProbeMode;
use cib_model::Score;
use cib_model::settings::MetaAttribute;

/// Why a resource is not on a node. Nodes with equal objections share a clause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Objection {
    /// It rules every node out, so that nothing else matters.
    Total(String),
    /// It names no node.
    Plain(String),
    /// The text before and after the names of the nodes.
    Around(String, String),
    /// As `Around`, for nodes that the kind of resource or its other instances rule out.
    Structural(&'static str),
    /// The state of a node that is not available.
    Unavailable(Vec<&'static str>),
}

impl Objection {
    pub fn text(&self, nodes: &[&str]) -> String {
        let names = super::listed(nodes);
        match self {
            Objection::Total(text) | Objection::Plain(text) => text.clone(),
            Objection::Around(before, after) => format!("{before}{names}{after}"),
            Objection::Structural(before) => format!("{before} {names}"),
            Objection::Unavailable(state) => {
                let verb = if nodes.len() == 1 { "is" } else { "are" };
                format!("{names} {verb} {}", state.join(" and "))
            }
        }
    }
}

/// In these clauses `it` is what the resource is called: `it`, or such as `group shop`.
impl Decider<'_, '_> {
    /// A cause that lowered the score of a node.
    pub(super) fn against(&self, cause: Cause, r: ResourceId, node: NodeId, it: &str) -> Objection {
        let graph = self.graph;
        let around = |before: String, after: &str| Objection::Around(before, after.to_owned());
        let source = || source::of_step(graph, cause, r, node);
        match cause {
            Cause::Location(l) if graph.cluster.locations[l.index()].id == DEAD_LINK => {
                around("its network link is down on ".to_owned(), "")
            }
            Cause::Location(l) => {
                let (by, score, inputs) = self.location(l, node);
                let inputs = inputs.map(|inputs| format!(", where {inputs}")).unwrap_or_default();
                match score {
                    Score::MINUS_INFINITY => around(format!("{by} bans {it} from "), &inputs),
                    _ => around(format!("{by} gives "), &format!(" the score {score}{inputs}")),
                }
            }
            Cause::ColocationWith(c) if self.lacks_primary(c) => {
                Objection::Total(self.follows(r, c, it))
            }
            Cause::ColocationWith(c) => Objection::Plain(self.follows(r, c, it)),
            Cause::DependentPreference(c) => {
                let ban = self.ban_of_dependent(c, node).unwrap_or_default();
                around(format!("{} avoids ", self.dependent(c, it)), &ban)
            }
            Cause::FailLimit if graph.cluster.counted_failures(r, node).is_infinity() => around(
                format!("{} is banned from ", self.failing(r)),
                " by a failed start or stop (its fail count is INFINITY)",
            ),
            Cause::FailLimit => around(
                format!("{} has failed too often on ", self.failing(r)),
                &format!(" ({})", self.failure_limit(r)),
            ),
            Cause::DefaultThreshold(failed) => around(
                format!("{} has failed too often on ", graph.resource(failed).printable_id()),
                &format!(" ({})", self.failure_limit(failed)),
            ),
            Cause::Failure if graph.cluster.switches.replay => {
                around(format!("{} is banned from ", self.failing(r)), " by a failure")
            }
            Cause::Failure | Cause::MaskedProbe => {
                around("a failed operation bans it from ".to_owned(), "")
            }
            Cause::TargetRole => Objection::Total(origin::of_stop(graph, r)),
            Cause::Ticket => {
                let source = source();
                let by =
                    source.constraint.map(|id| format!(" (constraint {id})")).unwrap_or_default();
                Objection::Total(format!("{}{by}", source.text))
            }
            Cause::Removed => Objection::Total("it is no longer configured".to_owned()),
            Cause::ShutdownLock => {
                Objection::Total("shutdown-lock holds it for a node that is down".to_owned())
            }
            Cause::Utilization => Objection::Plain(source().text),
            Cause::Discovery => self
                .excluded(r, node)
                .unwrap_or(Objection::Structural("resource-discovery=exclusive excludes")),
            Cause::Nesting => Objection::Structural("this kind of resource cannot run on"),
            Cause::InstanceLimit | Cause::Bundle => {
                Objection::Structural("no further instance is allowed on")
            }
            Cause::Stickiness => Objection::Plain(origin::of_meta(
                graph.cluster,
                r,
                MetaAttribute::ResourceStickiness,
            )),
            Cause::Promotion => around("its promotion score is low on ".to_owned(), ""),
            Cause::Symmetric | Cause::NotManaged | Cause::Undone => {
                around("the score of ".to_owned(), " is too low")
            }
        }
    }

    /// A cause that raised the score of a node.
    pub(super) fn towards(&self, cause: Cause, r: ResourceId, node: NodeId, it: &str) -> String {
        let name = self.name(node);
        match cause {
            Cause::Location(l) => {
                let (by, score, inputs) = self.location(l, node);
                let inputs = inputs.map(|inputs| format!(", where {inputs}")).unwrap_or_default();
                format!("{by} prefers {name} with the score {score}{inputs}")
            }
            Cause::ColocationWith(c) => self.follows(r, c, it),
            Cause::DependentPreference(c) => {
                // Without the setting, the two would only explain each other.
                let id = self.graph.placement.colocation(c).dependent;
                let dependent = self.graph.resource(id);
                if dependent.locations.is_empty()
                    && dependent.stickiness > Score::ZERO
                    && dependent.active_on.contains(&node)
                {
                    let setting =
                        origin::of_meta(self.graph.cluster, id, MetaAttribute::ResourceStickiness);
                    return format!("{} is already there and {setting}", self.dependent(c, it));
                }
                format!("{} prefers {name}", self.dependent(c, it))
            }
            Cause::Stickiness => {
                let setting =
                    origin::of_meta(self.graph.cluster, r, MetaAttribute::ResourceStickiness);
                format!("{it} is already there and {setting}")
            }
            Cause::Promotion => format!("its promotion score is highest on {name}"),
            _ => format!("{name} has the highest score"),
        }
    }

    /// What a colocation asks of its dependent, and why its primary is missing if it is.
    pub(super) fn follows(&self, r: ResourceId, id: ColocationId, it: &str) -> String {
        let graph = self.graph;
        let colocation = graph.placement.colocation(id);
        let mut primary = colocation.primary;
        let group = graph.resource(r).parent.filter(|p| graph.resource(*p).is_group());
        let how = match group.filter(|_| !colocation.explicit) {
            Some(group) => {
                let mut members = graph.children(group).iter().copied();
                let stopped = members.find(|member| graph.assigned(*member).is_none());
                primary = stopped.filter(|member| *member != r).unwrap_or(primary);
                format!(" in group {}", graph.resource(group).base_id)
            }
            None if colocation.explicit => format!(", by constraint {}", colocation.id),
            None => String::new(),
        };
        let name = &graph.resource(primary).id;
        let whom = match colocation.primary_role {
            Role::Promoted => format!("the promoted instance of {name}"),
            Role::Unpromoted => format!("an unpromoted instance of {name}"),
            _ => name.to_string(),
        };
        let verb = if colocation.score > Score::ZERO {
            "is colocated with"
        } else {
            "is anti-colocated with"
        };
        let attribute = match &*colocation.node_attribute {
            "#uname" => String::new(),
            attribute => format!(" (by the node attribute {attribute})"),
        };
        let leads_on = self.lacks_primary(id) || self.is_drawn_away(r, primary);
        let rest = if leads_on { self.and_then(primary) } else { String::new() };
        format!("{it} {verb} {whom}{attribute}{how}{rest}")
    }

    /// Does the colocation ask for a primary that will not be there in the wanted role?
    fn lacks_primary(&self, id: ColocationId) -> bool {
        let (graph, colocation) = (self.graph, self.graph.placement.colocation(id));
        let serves = |leaf: &ResourceId| {
            graph.assigned(*leaf).is_some()
                && (colocation.primary_role < Role::Unpromoted
                    || graph.next_role(*leaf) == colocation.primary_role)
        };
        let leaves = graph.leaves(colocation.primary);
        let is_there = match graph.resource(colocation.primary).is_group() {
            true => leaves.iter().all(serves),
            false => leaves.iter().any(serves),
        };
        colocation.score >= Score::INFINITY && !is_there
    }

    /// The constraint with exclusive discovery that leaves a node out, if the administrator has written one.
    fn excluded(&self, r: ResourceId, node: NodeId) -> Option<Objection> {
        let cluster = self.graph.cluster;
        let lineage = std::iter::successors(Some(r), |id| cluster.resource(*id).parent);
        let id = lineage.flat_map(|id| &cluster.resource(id).locations).find(|id| {
            cluster.location(**id).probe == ProbeMode::Exclusive
                && !cluster.is_guest(node)
                && origin::constraint(cluster, **id).is_some()
        })?;
        let (by, _, inputs) = self.location(*id, node);
        let inputs = inputs.map(|inputs| format!(", where {inputs}")).unwrap_or_default();
        Some(Objection::Around(format!("{by} with resource-discovery=exclusive excludes "), inputs))
    }

    /// What a location is called, its score on a node, and the attributes that it read there.
    fn location(&self, id: LocationId, node: NodeId) -> (String, Score, Option<String>) {
        let cluster = self.graph.cluster;
        let location = cluster.location(id);
        let by = match origin::constraint(cluster, id).and_then(|constraint| constraint.xml_id()) {
            Some(constraint) => format!("constraint {constraint}"),
            None => format!("the built-in rule {}", location.id),
        };
        let score = location.nodes.iter().find(|(n, _)| *n == node).map(|(_, score)| *score);
        (by, score.unwrap_or_default(), origin::rule_inputs(cluster, id, node))
    }

    fn dependent(&self, id: ColocationId, it: &str) -> String {
        let (graph, colocation) = (self.graph, self.graph.placement.colocation(id));
        let dependent = graph.resource(colocation.dependent);
        let (name, group) = (&dependent.id, dependent.parent.map(|parent| graph.resource(parent)));
        // Any colocation with a clone weighs on its promotion, also one that names no role.
        let it = if it == "its promoted role" && colocation.primary_role != Role::Promoted {
            "it"
        } else {
            it
        };
        match group.filter(|parent| parent.is_group()) {
            _ if colocation.explicit => {
                format!("{name}, which depends on {it} by constraint {},", colocation.id)
            }
            Some(group) => format!("{name} in group {}", group.base_id),
            None => format!("{name}, which depends on {it},"),
        }
    }

    fn failure_limit(&self, r: ResourceId) -> String {
        match self.graph.resource(r).meta(MetaAttribute::MigrationThreshold) {
            Some(_) => origin::of_meta(self.graph.cluster, r, MetaAttribute::MigrationThreshold),
            None => "its fail count is INFINITY".to_owned(),
        }
    }
}
