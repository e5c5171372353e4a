//! Finds constraints that are incomplete, contradictory, or left over from a manual move or ban.

use super::promotion::is_promotable;
use super::{Code, Finding};
use crate::cluster::Cluster;
use crate::cluster::published::{Published, read_by};
use crate::cluster::restrictions::Restrictions;
use crate::model::ids::ResourceId;
use crate::model::nearest::{did_you_mean, nearest};
use crate::model::role::Role;
use cib_model::{Element, Score};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn named<'d>(
    configuration: Element<'d>,
    name: &'static str,
) -> impl Iterator<Item = Element<'d>> {
    let section = configuration.child("constraints").into_iter();
    section.flat_map(move |constraints| constraints.children_named(name))
}

/// Colocations of which one wants together what another one wants apart.
pub(super) fn contradictions(configuration: Element<'_>) -> Vec<Finding> {
    let mut known: BTreeMap<[&str; 2], (&str, bool)> = BTreeMap::new();
    let mut out = Vec::new();
    for colocation in named(configuration, "rsc_colocation") {
        let value = |name| colocation.attribute(name);
        let is_qualified = ["rsc-role", "with-rsc-role", "node-attribute"].map(value) != [None; 3];
        let (Some(id), Some(rsc), Some(with)) = (value("id"), value("rsc"), value("with-rsc"))
        else {
            continue;
        };
        let together = match value("score") {
            Some("INFINITY" | "+INFINITY") => true,
            Some("-INFINITY") => false,
            _ => continue,
        };
        let mut pair = [rsc, with];
        pair.sort_unstable();
        match known.get(&pair) {
            _ if is_qualified => {}
            Some((other, wanted)) if *wanted != together => {
                let text = format!(
                    "colocations {other} and {id} contradict each other: {rsc} and {with} cannot be together and apart"
                );
                out.push(Finding::on(Code::Contradiction, id, text));
            }
            _ => drop(known.insert(pair, (id, together))),
        }
    }
    out
}

/// Location constraints for nodes that do not exist. Before a cluster has started, none does.
pub(super) fn unknown_nodes(cluster: &Cluster<'_>) -> Vec<Finding> {
    let locations = cluster.lookups.locations().filter(|_| !cluster.nodes.is_empty());
    let unknown = locations.filter_map(|location| {
        let by_name = |e: &Element<'_>| {
            e.attribute("attribute") == Some("#uname")
                && matches!(e.attribute("operation"), Some("eq" | "ne"))
                && e.attribute("value-source").is_none_or(|source| source == "literal")
        };
        let in_rules = location.descendants().filter(by_name).filter_map(|e| e.attribute("value"));
        let mut nodes = location.attribute("node").into_iter().chain(in_rules);
        let node = nodes.find(|node| cluster.find_node(None, Some(node)).is_none())?;
        let id = location.xml_id()?;
        let what =
            if location.attribute("node").is_some() { "has no effect" } else { "is suspect" };
        let text = format!("{id} {what}: {}", cluster.no_such_node(node));
        Some(Finding::on(Code::UnknownNode, id, text))
    });
    unknown.collect()
}

/// What `crm_resource --move` and `--ban` leave behind.
pub(super) fn leftovers(cluster: &Cluster<'_>) -> Vec<Finding> {
    let leftover = cluster.lookups.locations().filter_map(|location| {
        let (id, resource) = (location.xml_id()?, location.attribute("rsc")?);
        let is_move = ["cli-prefer", "cli-ban", "cli-standby"].iter().any(|p| id.starts_with(p));
        let text = format!(
            "{id} is left from a manual move or ban of {resource}; remove it with crm_resource --clear --resource {resource}"
        );
        is_move.then(|| Finding::on(Code::LeftoverConstraint, id, text))
    });
    leftover.collect()
}

/// Rules over an attribute that no node has, though nodes have one with a similar name.
pub(super) fn misspelt_attributes(cluster: &Cluster<'_>, assumed: &[&str]) -> Vec<Finding> {
    let attributes = cluster.nodes.iter().flat_map(|node| node.attributes.keys());
    let published = Vec::from_iter(Published::all(cluster).map(|(_, published)| published.name));
    let mut known: BTreeSet<&str> =
        attributes.map(|name| &**name).chain(assumed.to_vec()).collect();
    known.extend(published.iter().map(String::as_str));
    let letters = |name: &str| name.replace(|c: char| c.is_ascii_digit(), "");
    let section =
        cluster.document.root().child("configuration").and_then(|c| c.child("constraints"));
    let misspelt = section.into_iter().flat_map(Element::children).filter_map(|constraint| {
        let (name, meant) = read_by(constraint).find_map(|name| {
            let meant = nearest(name, known.iter().copied()).filter(|_| !known.contains(name))?;
            // Attributes of different resources often differ in a number only.
            (letters(name) != letters(meant)).then_some((name, meant))
        })?;
        let (id, hint) = (constraint.xml_id()?, did_you_mean(Some(meant)));
        let text = format!("{id} reads the attribute {name}, which no node has{hint}");
        Some(Finding::on(Code::UnknownAttribute, id, text))
    });
    misspelt.collect()
}

/// Constraints on the promotion of a resource that is never promoted.
pub(super) fn unpromotable(cluster: &Cluster<'_>, configuration: Element<'_>) -> Vec<Finding> {
    const ENDS: [(&str, &str); 5] = [
        ("rsc", "role"),
        ("rsc", "rsc-role"),
        ("with-rsc", "with-rsc-role"),
        ("first", "first-action"),
        ("then", "then-action"),
    ];
    let constraints = configuration.child("constraints").into_iter().flat_map(Element::children);
    let wrong = constraints.filter_map(|constraint| {
        let (resource, hint) = ENDS.iter().find_map(|(end, key)| {
            let (role, hint) = match constraint.attribute(key) {
                None if *key == "then-action" => (
                    constraint.attribute("first-action")?,
                    "; then-action defaults to first-action",
                ),
                role => (role?, ""),
            };
            let id = constraint.attribute(end)?;
            let needs_promotion =
                matches!(role, "promote" | "demote") || Role::parse(role) == Some(Role::Promoted);
            (needs_promotion && !is_promotable(cluster, cluster.resource_named(id)?))
                .then_some((id, hint))
        })?;
        let id = constraint.xml_id()?;
        let text =
            format!("{id} refers to the promotion of {resource}, which is not promotable{hint}");
        Some(Finding::on(Code::NotPromotable, id, text))
    });
    wrong.collect()
}

/// Mandatory orderings between resources that no chain of colocations relates.
pub(super) fn orders_without_colocation(
    cluster: &Cluster<'_>,
    configuration: Element<'_>,
) -> Vec<Finding> {
    let mut related = Related::new(cluster);
    let restrictions = Restrictions::of(cluster);
    // Location constraints alone keep them together, or apart.
    let is_decided = |first, then| {
        let [first, then] = [first, then].map(|id| restrictions.allowed(id));
        first.is_disjoint(&then) || first.len() == 1 && first == then && cluster.nodes.len() > 1
    };
    let lone = named(configuration, "rsc_order").filter_map(|order| {
        let is_mandatory = order.attribute("kind").is_none_or(|kind| kind == "Mandatory")
            && order.attribute("score").is_none_or(|score| Score::parse(score) != Ok(Score::ZERO));
        let brings_up = |end| order.attribute(end).is_none_or(|a| matches!(a, "start" | "promote"));
        let (id, first, then) = (order.xml_id()?, order.attribute("first")?, order.attribute("then")?);
        let [a, b] = [cluster.resource_named(first)?, cluster.resource_named(then)?];
        // Two clones meet on their nodes anyway; devices and connections serve the whole cluster.
        let is_everywhere = |r: ResourceId| cluster.resource(cluster.outermost(r)).variant_rank() > 2;
        let is_global = |r: ResourceId| {
            let flags = cluster.resource(r).flags;
            flags.fence_device || flags.remote_connection
        };
        // Whoever lets `then` outlive `first` expects to reach it over the network.
        let is_symmetrical = order.attribute("symmetrical").and_then(cib_model::scalar::parse_boolean) != Some(false);
        let is_lone = is_mandatory && is_symmetrical
            && brings_up("first-action")
            && brings_up("then-action")
            && !(is_everywhere(b) || is_global(a) || is_global(b))
            && !is_decided(a, b)
            && related.root(cluster.outermost(a)) != related.root(cluster.outermost(b));
        let text = format!(
            "{id} starts {then} after {first}, but no colocation keeps them together: {then} may run on a node without {first}"
        );
        is_lone.then(|| Finding::on(Code::OrderWithoutColocation, id, text))
    });
    lone.collect()
}

/// Outermost resources in sets that colocations connect (union-find).
struct Related(Vec<usize>);

impl Related {
    fn new(cluster: &Cluster<'_>) -> Related {
        let mut related = Related((0..cluster.resources.len()).collect());
        for colocation in &cluster.colocations {
            let ends = [colocation.dependent, colocation.primary];
            let [a, b] = ends.map(|r| related.root(cluster.outermost(r)));
            related.0[a] = b;
        }
        related
    }

    fn root(&mut self, r: ResourceId) -> usize {
        let mut at = r.index();
        while self.0[at] != at {
            self.0[at] = self.0[self.0[at]];
            at = self.0[at];
        }
        at
    }
}
