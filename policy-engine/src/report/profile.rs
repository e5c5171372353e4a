//! One resource for the web UI: its agents and parameters, and the resources that constraints relate it to.

use super::{selection, status};
use crate::cluster::constraint::{Kind, Ordered, OrderedSet, Ordering};
use crate::cluster::demand::Demand;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, Switches, input};
use crate::model::ids::ResourceId;
use crate::model::notes::Notes;
use crate::model::role::Role;
use crate::model::task::Task;
use cib_model::{DateTime, Document, Score};
use serde::Serialize;

const MAX_PRIMITIVES: usize = 20;
const MAX_RESOURCES: usize = 12;
const MAX_EDGES: usize = 60;

/// The definition of a resource, and its place among the others.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Profile {
    /// The resource itself, or the first instance of each primitive in it.
    pub primitives: Vec<Primitive>,
    /// Its ordering and colocation constraints.
    pub graph: Graph,
}

/// A primitive with its effective parameters, secret ones included.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Primitive {
    /// Without an instance number.
    pub id: String,
    /// `class[:provider]:type`.
    pub agent: String,
    /// Names and values, with rules evaluated for the node on which it runs.
    pub parameters: Vec<(String, String)>,
}

/// What a resource depends on and what depends on it, directly or not. Sets, tags and templates are resolved.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Graph {
    /// The top-level resource that contains the requested one.
    pub subject: String,
    /// Top-level resources, each after those that it depends on unless they form a cycle.
    pub resources: Vec<String>,
    /// The constraints among them.
    pub edges: Vec<Edge>,
    /// False if more distant resources, or further edges, are left out.
    pub complete: bool,
}

/// A constraint between two top-level resources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Edge {
    /// `order`, `together` or `apart`.
    pub kind: &'static str,
    /// The resource that starts first or is placed first.
    pub primary: String,
    /// The resource that follows it.
    pub dependent: String,
    /// False for a preference.
    pub mandatory: bool,
    /// The constraint in words, with the members, actions and roles that it names.
    pub text: String,
}

/// The profile of a resource or instance; `None` if there is none of this name.
pub fn profile(document: &Document, now: DateTime, id: &str) -> Option<Profile> {
    let generated = input::generate(document);
    let cluster = Cluster::read(document, &generated, now, Switches::default()).with_constraints();
    let resource = selection::named(&cluster, id)?;
    let mut primitives = Vec::new();
    add_primitives(&cluster, resource, &mut primitives);
    Some(Profile { primitives, graph: graph(&cluster, cluster.outermost(resource)) })
}

fn add_primitives(cluster: &Cluster<'_>, id: ResourceId, out: &mut Vec<Primitive>) {
    let resource = cluster.resource(id);
    let parts: Vec<ResourceId> = match &resource.variant {
        Variant::Group(_) => resource.children.to_vec(),
        Variant::Clone(_) => resource.children.iter().copied().take(1).collect(),
        Variant::Bundle(bundle) => bundle.replicas.iter().take(1).flat_map(|r| r.parts()).collect(),
        Variant::Primitive if out.len() == MAX_PRIMITIVES => return,
        Variant::Primitive => {
            let values = cluster.parameters(id, cluster.current_node(id), &mut Notes::default());
            let parameters =
                values.iter().map(|(name, value)| (name.to_string(), value.to_string()));
            return out.push(Primitive {
                id: resource.base_id.to_string(),
                agent: status::agent_text(cluster, id),
                parameters: parameters.collect(),
            });
        }
    };
    parts.into_iter().for_each(|part| add_primitives(cluster, part, out));
}

/// A constraint between two resources at any level.
#[derive(Clone, Copy)]
struct Link {
    primary: ResourceId,
    dependent: ResourceId,
    demands: Demands,
}

#[derive(Clone, Copy)]
enum Demands {
    Order { kind: Kind, first: Task, then: Task },
    Colocation { score: Score, primary: Role, dependent: Role },
}

/// Two sets of 1000 resources make a million links, so they are not collected.
fn each_link(cluster: &Cluster<'_>, visit: &mut dyn FnMut(Link)) {
    for demand in &cluster.demands {
        if let Demand::Ordering(ordering) = demand {
            each_ordering(ordering, visit);
        }
    }
    for one in cluster.colocations.iter().filter(|colocation| colocation.explicit) {
        let (score, primary, dependent) = (one.score, one.primary_role, one.dependent_role);
        let demands = Demands::Colocation { score, primary, dependent };
        visit(Link { primary: one.primary, dependent: one.dependent, demands });
    }
}

fn each_ordering(ordering: &Ordering<'_>, visit: &mut dyn FnMut(Link)) {
    let mut link = |kind, (primary, first), (dependent, then)| {
        visit(Link { primary, dependent, demands: Demands::Order { kind, first, then } });
    };
    let sets = match &ordering.ordered {
        Ordered::Pair { first, then, .. } => return link(ordering.kind, *first, *then),
        Ordered::Sets(sets) => sets,
    };
    for set in sets.iter().filter(|set| set.sequential || set.kind == Kind::Serialize) {
        for pair in set.members.windows(2) {
            link(set.kind, (pair[0], set.task), (pair[1], set.task));
        }
    }
    // Only one end of a sequential set is ordered with the neighbouring set.
    let ends = |set: &OrderedSet<'_>| if set.sequential { 1 } else { usize::MAX };
    for (earlier, later) in sets.iter().zip(sets.iter().skip(1)) {
        for first in earlier.members.iter().rev().take(ends(earlier)) {
            for then in later.members.iter().take(ends(later)) {
                link(ordering.kind, (*first, earlier.task), (*then, later.task));
            }
        }
    }
}

fn graph(cluster: &Cluster<'_>, subject: ResourceId) -> Graph {
    let (mut shown, mut complete) = neighbours(cluster, subject);
    let (mut edges, mut pairs) = (Vec::new(), Vec::new());
    each_link(cluster, &mut |link| {
        let pair = (cluster.outermost(link.primary), cluster.outermost(link.dependent));
        if pair.0 == pair.1 || !shown.contains(&pair.0) || !shown.contains(&pair.1) {
            return;
        }
        if edges.len() == MAX_EDGES {
            return complete = false;
        }
        edges.push(edge(cluster, link));
        pairs.push(pair);
    });
    let mut resources = Vec::new();
    while !shown.is_empty() {
        let waits = |id: &ResourceId| pairs.iter().any(|(on, it)| it == id && shown.contains(on));
        let next = shown.iter().position(|id| !waits(id)).unwrap_or(0);
        resources.push(cluster.resource(shown.remove(next)).id.to_string());
    }
    Graph { subject: cluster.resource(subject).id.to_string(), resources, edges, complete }
}

/// The subject with its nearest dependencies and dependents, and whether those are all.
fn neighbours(cluster: &Cluster<'_>, subject: ResourceId) -> (Vec<ResourceId>, bool) {
    let (mut shown, mut complete) = (vec![subject], true);
    // Each with whether it was reached as a dependency, so that the search continues in that direction only.
    let mut frontier = vec![(subject, true), (subject, false)];
    while !frontier.is_empty() {
        let mut next = Vec::new();
        for upwards in [true, false] {
            each_link(cluster, &mut |link| {
                let ends = [link.primary, link.dependent].map(|end| cluster.outermost(end));
                let (near, far) = if upwards { (ends[1], ends[0]) } else { (ends[0], ends[1]) };
                if !frontier.contains(&(near, upwards)) || shown.contains(&far) {
                    return;
                }
                if shown.len() == MAX_RESOURCES {
                    return complete = false;
                }
                shown.push(far);
                next.push((far, upwards));
            });
        }
        frontier = next;
    }
    (shown, complete)
}

fn edge(cluster: &Cluster<'_>, link: Link) -> Edge {
    let name = |id| &cluster.resource(id).id;
    let (primary, dependent) = (name(link.primary), name(link.dependent));
    let (kind, mandatory, text) = match link.demands {
        Demands::Order { kind, first, then } => {
            let [first, then] = [first, then].map(|task| cluster.names.task_name(task));
            let text = match kind {
                Kind::Serialize => format!("{primary} and {dependent} never {first} at once"),
                _ => format!("{first} {primary}, then {then} {dependent}"),
            };
            ("order", kind == Kind::Mandatory, text)
        }
        Demands::Colocation { score, primary: with_role, dependent: role } => {
            let [role, with_role] = [role, with_role].map(|role| match role {
                Role::Promoted => "the promoted ",
                Role::Unpromoted => "the unpromoted ",
                _ => "",
            });
            let (kind, word) =
                if score < Score::ZERO { ("apart", "apart from") } else { ("together", "with") };
            let mandatory = score >= Score::INFINITY || score <= Score::MINUS_INFINITY;
            (
                kind,
                mandatory,
                format!("{role}{dependent} {word} {with_role}{primary}, score {score}"),
            )
        }
    };
    let [primary, dependent] =
        [link.primary, link.dependent].map(|id| name(cluster.outermost(id)).to_string());
    Edge { kind, primary, dependent, mandatory, text }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graph_of(id: &str, count: usize, constraints: &str) -> Graph {
        let primitive = |id: String| format!("<primitive id='{id}' class='lsb' type='x'/>");
        let others: String = (0..count).map(|number| primitive(format!("r{number}"))).collect();
        let text = format!(
            "<cib validate-with='pacemaker-4.0'><configuration><crm_config/><nodes/><resources>{others}
             <group id='shop'>{}</group></resources><constraints>{constraints}</constraints></configuration></cib>",
            primitive("web".to_owned())
        );
        profile(&Document::parse(&text).unwrap(), DateTime::from_epoch(0, 0), id).unwrap().graph
    }

    #[test]
    fn the_graph_follows_sets_and_members_but_not_siblings() {
        let constraints =
            "<rsc_order id='o'><resource_set id='s'><resource_ref id='r1'/><resource_ref id='r0'/>
            <resource_ref id='web'/></resource_set></rsc_order>
            <rsc_order id='sibling' first='r0' then='r2'/>
            <rsc_colocation id='c' rsc='r3' with-rsc='shop' score='-50'/>";
        let graph = graph_of("web", 4, constraints);
        assert_eq!((graph.subject.as_str(), graph.complete), ("shop", true));
        assert_eq!(graph.resources, ["r1", "r0", "shop", "r3"]);
        let edges: Vec<_> = graph.edges.iter().map(|e| (e.kind, e.mandatory, &*e.text)).collect();
        let wanted = [
            ("order", true, "start r1, then start r0"),
            ("order", true, "start r0, then start web"),
            ("apart", false, "r3 apart from shop, score -50"),
        ];
        assert_eq!(edges, wanted);
    }

    #[test]
    fn a_long_cycle_is_cut_off() {
        let order = |n| format!("<rsc_order id='o{n}' first='r{n}' then='r{}'/>", (n + 1) % 30);
        let graph = graph_of("r0", 30, &(0..30).map(order).collect::<String>());
        assert_eq!((graph.resources.len(), graph.complete), (MAX_RESOURCES, false));
    }
}
