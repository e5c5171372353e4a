//! Temporary configuration under which only fence devices and remote connections can start.
//!
//! They end with the old stack, and maintenance mode keeps the new one from starting them. Without its connection the
//! resources of a remote node cannot be probed. So each other resource is put into maintenance on its own, and
//! maintenance mode is turned off until the connections are up.

use cib_model::settings::MetaAttribute;
use cib_model::settings::hold::Holder;
use cib_model::{Document, Element, ElementId};

use super::snapshot::Snapshot;

/// The start of every id that is added.
const PREFIX: &str = Holder::Migration.prefix();

/// An XPath expression for everything that [`add`] adds.
pub fn xpath() -> String {
    format!(
        "//meta_attributes[starts-with(@id,'{PREFIX}')] | //rsc_location[starts-with(@id,'{PREFIX}')]"
    )
}

/// Whether a CIB has holds.
pub fn are_in(cib: &Document) -> bool {
    cib.elements().any(|element| element.xml_id().is_some_and(|id| id.starts_with(PREFIX)))
}

const HELD: &[(&str, &str)] = &[("maintenance", "true")];
/// A connection to a guest or bundle node starts only if its container is managed.
const MANAGED: &[(&str, &str)] =
    &[("maintenance", "false"), ("is-managed", "true"), ("resource-stickiness", "INFINITY")];

/// Adds the holds to a CIB. Returns the added elements alone, for `cibadmin --modify`.
pub fn add(cib: &mut Document, before: &Snapshot) -> Document {
    let built_in = before.built_in_ids();
    let is_needed = |element: Element<'_>| {
        let id = element.xml_id().unwrap_or_default();
        match element.name() {
            "primitive" => built_in.contains(id) || is_guest(element, before),
            "bundle" => before.remote.iter().any(|node| is_replica(node, id)),
            _ => false,
        }
    };
    let resources = cib.root().child("configuration").and_then(|all| all.child("resources"));
    let mut sets = Vec::new();
    for resource in resources.into_iter().flat_map(Element::descendants) {
        if is_needed(resource) {
            sets.push((resource.id(), MANAGED));
        } else if matches!(resource.name(), "primitive" | "group" | "clone" | "master" | "bundle")
            && !resource.descendants().any(is_needed)
        {
            sets.push((resource.id(), HELD));
        }
    }
    let mut added: Vec<ElementId> =
        sets.into_iter().map(|(resource, values)| add_set(cib, resource, values)).collect();
    added.extend(before.built_in.iter().filter_map(|(id, node)| pin(cib, id, node)));
    fragment(cib, &added)
}

fn is_guest(primitive: Element<'_>, before: &Snapshot) -> bool {
    primitive.children().flat_map(Element::children).any(|pair| {
        pair.attribute("name") == Some(MetaAttribute::RemoteNode.name())
            && pair.attribute("value").is_some_and(|node| before.remote.contains(node))
    })
}

/// The nodes of a bundle are named `BUNDLE-NUMBER`.
fn is_replica(node: &str, bundle: &str) -> bool {
    node.rsplit_once('-').is_some_and(|(name, n)| name == bundle && n.parse::<u32>().is_ok())
}

fn add_set(cib: &mut Document, resource: ElementId, values: &[(&str, &str)]) -> ElementId {
    let id = format!("{PREFIX}meta-{}", cib.element(resource).xml_id().unwrap_or_default());
    let set = append(cib, resource, "meta_attributes", &[("id", &id), ("score", "INFINITY")]);
    for (name, value) in values {
        let id = id.replacen("meta", name, 1);
        append(cib, set, "nvpair", &[("id", &id), ("name", name), ("value", value)]);
    }
    set
}

/// Makes a fence device or connection start on the node where it ran.
fn pin(cib: &mut Document, id: &str, node: &str) -> Option<ElementId> {
    let configuration = cib.root().child("configuration")?;
    let mut resources = configuration.child("resources")?.descendants();
    let primitive = resources.find(|one| one.name() == "primitive" && one.xml_id() == Some(id))?;
    if primitive.ancestors().any(|above| above.name() == "clone") {
        return None;
    }
    let (constraints, own) =
        (configuration.child("constraints")?.id(), format!("{PREFIX}pin-{id}"));
    let attributes = [("id", own.as_str()), ("rsc", id), ("node", node), ("score", "INFINITY")];
    Some(append(cib, constraints, "rsc_location", &attributes))
}

pub fn append(
    document: &mut Document,
    parent: ElementId,
    name: &str,
    attributes: &[(&str, &str)],
) -> ElementId {
    let element = document.append_element(parent, name);
    attributes.iter().for_each(|(name, value)| document.set_attribute(element, name, value));
    element
}

/// Copies elements, with only the names and ids of their ancestors below `configuration`.
pub fn fragment(cib: &Document, elements: &[ElementId]) -> Document {
    let mut fragment = Document::new("configuration");
    for element in elements.iter().map(|id| cib.element(*id)) {
        let above = element.ancestors().skip(1).take_while(|one| one.name() != "configuration");
        let mut parent = fragment.root_id();
        for ancestor in above.collect::<Vec<_>>().into_iter().rev() {
            let mut siblings = fragment.element(parent).children_named(ancestor.name());
            let known = siblings.find(|one| one.xml_id() == ancestor.xml_id()).map(Element::id);
            drop(siblings);
            let id = ancestor.xml_id().map(|id| ("id", id));
            parent = known
                .unwrap_or_else(|| append(&mut fragment, parent, ancestor.name(), id.as_slice()));
        }
        fragment.copy_subtree(parent, element);
    }
    fragment
}
