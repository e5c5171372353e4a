//! Describes the source of a score change in terms of the configuration.

use super::reason::origin;
use crate::actions::Graph;
use crate::cluster::input::self_healing::DEAD_LINK;
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, LocationId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::placement::trace::RankCause;

/// The source of a score change or placement note, such as a constraint or stickiness.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Source {
    /// Kind of origin, as one word: `location`, `colocation`, `stickiness`, ...
    pub kind: &'static str,
    /// The id of the constraint or rule responsible. Ids of implicit constraints start with `#`.
    pub constraint: Option<String>,
    /// A short human-readable description.
    pub text: String,
}

fn plain(kind: &'static str, text: impl Into<String>) -> Source {
    Source { kind, constraint: None, text: text.into() }
}

fn role_suffix(role: Role) -> String {
    if role == Role::Unknown { String::new() } else { format!(" in role {role}") }
}

fn location(graph: &Graph<'_, '_>, id: LocationId, node: Option<NodeId>) -> Source {
    let l = graph.cluster.location(id);
    let of = &graph.resource(l.resource).id;
    let values = node.and_then(|node| origin::rule_inputs(graph.cluster, id, node));
    let values = values.map(|values| format!(", where {values}")).unwrap_or_default();
    Source {
        kind: "location",
        constraint: Some(l.id.to_string()),
        text: format!("location of {of}{}{values}", role_suffix(l.role)),
    }
}

fn colocation(graph: &Graph<'_, '_>, id: ColocationId, as_dependent: bool) -> Source {
    let c = graph.placement.colocation(id);
    let name = |r: ResourceId, role: Role| format!("{}{}", graph.resource(r).id, role_suffix(role));
    let (dependent, primary) =
        (name(c.dependent, c.dependent_role), name(c.primary, c.primary_role));
    let by = match &*c.node_attribute {
        "#uname" => String::new(),
        attribute => format!(" by {attribute}"),
    };
    let text = if as_dependent {
        format!("colocation of {dependent} with {primary}{by}, score {}", c.score)
    } else {
        format!(
            "preferences of {dependent} and its dependents, through its colocation with {primary}{by}, score {}",
            c.score
        )
    };
    Source { kind: "colocation", constraint: Some(c.id.to_string()), text }
}

/// What a node lacks for a resource, such as `cpu: needs 3, 1 of 2 left`.
fn capacity(graph: &Graph<'_, '_>, r: ResourceId, node: NodeId) -> String {
    let n = graph.node(node);
    let lacking = graph.placement.trace.shortages.get(&(r, node)).into_iter().flatten();
    let told: Vec<String> = lacking
        .map(|short| {
            let whole = n.utilization.get(short.name.as_str()).map_or("0", |value| value);
            format!("{}: needs {}, {} of {whole} left", short.name, short.needed, short.left)
        })
        .collect();
    format!("{} lacks capacity ({})", n.name, told.join("; "))
}

/// The ticket that a resource, or what it is a part of, lacks.
fn ticket(graph: &Graph<'_, '_>, r: ResourceId) -> Source {
    let whole = std::iter::successors(Some(r), |r| graph.resource(*r).parent);
    let needed = whole.flat_map(|r| &graph.resource(r).tickets);
    let lacked = needed.filter_map(|needed| {
        let ticket = &graph.cluster.tickets[needed.ticket.index()];
        let state = match (ticket.granted, ticket.standby) {
            (false, _) => "not granted to this site",
            (true, true) => "in standby",
            (true, false) => return None,
        };
        Some((needed.constraint, format!("ticket {} is {state}", ticket.id)))
    });
    match lacked.into_iter().next() {
        Some((constraint, text)) => {
            Source { kind: "ticket", constraint: constraint.map(str::to_owned), text }
        }
        None => plain("ticket", "a ticket is missing or in standby"),
    }
}

/// Describes the source of a change to resource `r`'s score on `node`.
pub fn of_step(graph: &Graph<'_, '_>, cause: Cause, r: ResourceId, node: NodeId) -> Source {
    let id = &graph.resource(r).id;
    let name = &graph.node(node).name;
    match cause {
        Cause::Symmetric => plain("symmetric", "symmetric-cluster: base score of the node"),
        Cause::Location(l) if graph.cluster.locations[l.index()].id == DEAD_LINK => {
            plain("link", format!("its network link on {name} is down"))
        }
        Cause::Location(l) => location(graph, l, Some(node)),
        Cause::Stickiness => plain("stickiness", format!("resource-stickiness: active on {name}")),
        Cause::NotManaged => plain("unmanaged", format!("unmanaged and active on {name}")),
        Cause::ColocationWith(c) => colocation(graph, c, true),
        Cause::DependentPreference(c) => colocation(graph, c, false),
        Cause::FailLimit | Cause::DefaultThreshold(_) => {
            plain("failures", format!("migration-threshold reached by failures on {name}"))
        }
        Cause::Failure => plain("failures", format!("a recorded failure bans {id} from {name}")),
        Cause::MaskedProbe => {
            plain("failures", format!("a probe on {name} failed with a hard error"))
        }
        Cause::Ticket => ticket(graph, r),
        Cause::ShutdownLock => plain("shutdown-lock", "locked to a node that was shut down"),
        Cause::Discovery => plain("discovery", "exclusive discovery on other nodes"),
        Cause::Removed => plain("removed", "no longer configured"),
        Cause::TargetRole => plain("target-role", origin::of_stop(graph, r)),
        Cause::Nesting => plain("nesting", "may not run on this type of node"),
        Cause::Utilization => plain("utilization", capacity(graph, r, node)),
        Cause::InstanceLimit => {
            plain("instances", "the instance limit for the node or the clone is reached")
        }
        Cause::Promotion => plain("promotion", format!("promotion score on {name}")),
        Cause::Bundle => plain("bundle", "placement rules for bundle replicas"),
        Cause::Undone => plain("undone", "a tentative assignment was reverted"),
    }
}

/// Describes the source of a change to a clone instance's promotion priority.
pub fn of_rank(graph: &Graph<'_, '_>, cause: RankCause, instance: ResourceId) -> Source {
    let id = &graph.resource(instance).id;
    match cause {
        RankCause::Attribute => plain(
            "promotion",
            "promotion score set by the agent (-1 if unset; for a group, that of its members)",
        ),
        RankCause::TargetRole => plain("target-role", format!("{id} may not be promoted")),
        RankCause::MustPromote => plain("target-role", format!("{id} has to be promoted")),
        RankCause::DefaultThreshold(_) => {
            plain("failures", "migration-threshold reached by failures on the node")
        }
        RankCause::NoNode => plain("placement", format!("{id} has no node")),
        RankCause::Location(l) => location(graph, l, graph.assigned_node(instance)),
        RankCause::Colocation(c) => colocation(graph, c, true),
        RankCause::CloneTable => plain("clone", "combined with the clone's score on the node"),
    }
}
