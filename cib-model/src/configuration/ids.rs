//! Generates ids for elements that the configuration leaves without one. Ids from the current CIB are reused where
//! possible, to keep the diff small.

use std::collections::{BTreeMap, BTreeSet};

use super::run_time::RunTimeState;
use crate::document::IdIndex;
use crate::nvpair::BOOTSTRAP_OPTIONS;
use crate::scalar::parse_interval_ms;
use crate::{Document, Element, ElementId};

/// What distinguishes an element from its siblings, and the end of its generated id. `None` if it has no id.
fn label(element: Element<'_>) -> Option<String> {
    let text = |name| element.attribute(name).unwrap_or_default();
    let subject = |name| {
        let member = || element.descendants().find(|part| part.name() == "resource_ref")?.xml_id();
        element.attribute(name).or_else(member).unwrap_or("pattern")
    };
    let other = |name| element.attribute(name).unwrap_or("set");
    Some(match element.name() {
        _ if element.attribute("id-ref").is_some() => return None,
        "nvpair" | "attribute" => text("name").to_owned(),
        "op" => match parse_interval_ms(text("interval")) {
            Ok(0) | Err(_) => text("name").to_owned(),
            Ok(_) => format!("{}-{}", text("name"), text("interval")),
        },
        "rsc_location" => match element.attribute("node") {
            Some(node) => format!("{}-on-{node}", subject("rsc")),
            None => format!("{}-by-rule", subject("rsc")),
        },
        "rsc_colocation" => format!("{}-with-{}", subject("rsc"), other("with-rsc")),
        "rsc_order" => format!("{}-before-{}", subject("first"), other("then")),
        "rsc_ticket" => format!("{}-needs-{}", subject("rsc"), text("ticket")),
        "fencing-level" => {
            format!("level-{}{}-{}", text("target"), text("target-value"), text("index"))
        }
        "instance_attributes" => "params".to_owned(),
        "meta_attributes" => "meta".to_owned(),
        "cluster_property_set" => "options".to_owned(),
        "resource_set" => "set".to_owned(),
        tag @ ("utilization" | "rule" | "expression" | "date_expression" | "rsc_expression"
        | "op_expression" | "date_spec" | "duration" | "port-mapping"
        | "storage-mapping" | "recipient" | "acl_permission") => tag.to_owned(),
        _ => return None,
    })
}

/// Sets the id as the first attribute, where readers of the XML expect it.
fn set_id(cib: &mut Document, element: ElementId, id: &str) {
    let others: Vec<_> = cib
        .element(element)
        .attributes()
        .map(|(name, text)| (name.to_owned(), text.to_owned()))
        .collect();
    cib.clear_attributes(element);
    cib.set_attribute(element, "id", id);
    others.iter().for_each(|(name, text)| cib.set_attribute(element, name, text));
}

fn ids_in(cib: &Document) -> BTreeSet<String> {
    cib.elements().filter_map(Element::xml_id).map(str::to_owned).collect()
}

fn pair_names<'d>(set: Element<'d>) -> impl Iterator<Item = &'d str> {
    set.children_named("nvpair").filter_map(|pair| pair.attribute("name"))
}

/// Gives elements without an id that of their counterpart in `current`. Returns the counterparts.
pub(super) fn adopt<'c>(
    new: &mut Document,
    current: &'c Document,
    state: &RunTimeState<'_>,
) -> BTreeMap<ElementId, Element<'c>> {
    let index = IdIndex::build(current);
    let mut taken = ids_in(new);
    // This id gives a set precedence over all others.
    taken.insert(BOOTSTRAP_OPTIONS.to_owned());
    let mut counterparts = BTreeMap::from([(new.root_id(), current.root())]);
    let mut adopted = Vec::new();
    for parent in new.root().descendants() {
        let mut candidates: BTreeMap<_, Vec<Element<'c>>> = BTreeMap::new();
        let old_parent = counterparts.get(&parent.id()).copied();
        // Several sets of the current CIB may have become one.
        let old_owner = parent.parent().and_then(|owner| counterparts.get(&owner.id()).copied());
        let old_sets = old_owner.filter(|_| parent.child("nvpair").is_some()).into_iter();
        let old_sets = old_sets.flat_map(|owner| owner.children_named(parent.name()));
        let old_pairs = old_sets.flat_map(|set| set.children_named("nvpair"));
        for old in old_parent.into_iter().flat_map(Element::children).chain(old_pairs) {
            if (old.name() == "nvpair" || !state.includes(old))
                && !super::run_time::is_temporary(old)
            {
                candidates.entry((old.name(), label(old))).or_default().push(old);
            }
        }
        for child in parent.children() {
            let similar =
                candidates.get(&(child.name(), label(child))).into_iter().flatten().copied();
            let found = match (child.xml_id(), label(child)) {
                (Some(id), _) => index.all(id).find(|old| old.name() == child.name()),
                (None, None) => similar.into_iter().next(),
                (None, Some(_)) => {
                    let free =
                        similar.filter(|old| old.xml_id().is_some_and(|id| !taken.contains(id)));
                    let best = free.min_by_key(|old| distance(*old, child));
                    let id = best.and_then(Element::xml_id);
                    taken.extend(id.map(str::to_owned));
                    adopted.extend(id.map(|id| (child.id(), id)));
                    best
                }
            };
            counterparts.extend(found.map(|old| (child.id(), old)));
        }
    }
    for (element, id) in adopted {
        set_id(new, element, id);
    }
    counterparts
}

/// How unlike an element is a candidate. Values do not count for a pair, whose own set comes first.
fn distance(old: Element<'_>, new: Element<'_>) -> usize {
    let old_names: BTreeSet<&str> = pair_names(old).collect();
    let names = pair_names(new).filter(|name| !old_names.contains(name)).count();
    let attributes = new
        .attributes()
        .filter(|(name, value)| *name != "value" && old.attribute(name) != Some(value));
    names + attributes.count() + usize::from(conditions(old) != conditions(new))
}

/// The attributes of the tests in an element's rule. They distinguish sets that hold one password for each node.
fn conditions<'d>(element: Element<'d>) -> BTreeSet<(&'d str, &'d str)> {
    let tests = element
        .child("rule")
        .into_iter()
        .flat_map(Element::descendants)
        .filter(|part| part.name() != "rule");
    tests.flat_map(Element::attributes).filter(|(name, _)| *name != "id").collect()
}

/// Gives every element that still needs an id a new one.
pub(super) fn generate(cib: &mut Document) {
    let mut taken = ids_in(cib);
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    let unnamed = cib.root().descendants().filter(|element| element.xml_id().is_none());
    let unnamed: Vec<_> =
        unnamed.filter_map(|element| Some((element.id(), label(element)?))).collect();
    for (element, label) in unnamed {
        let prefix = cib.element(element).ancestors().find_map(|owner| match owner.name() {
            "node" => Some(format!("nodes-{}-", owner.xml_id()?)),
            tag @ ("rsc_defaults" | "op_defaults") => Some(format!("{tag}-")),
            _ => Some(format!("{}-", owner.xml_id()?)),
        });
        let stem = format!("{}{label}", prefix.unwrap_or_default());
        let stem = stem.replace(|c: char| !c.is_ascii_alphanumeric() && !"_-.".contains(c), "_");
        let count = counts.entry(stem.clone()).or_default();
        let id = loop {
            *count += 1;
            let id = if *count == 1 { stem.clone() } else { format!("{stem}-{count}") };
            if taken.insert(id.clone()) {
                break id;
            }
        };
        set_id(cib, element, &id);
    }
}
