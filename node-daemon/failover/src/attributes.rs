//! Node attributes and operation history in the CIB.

use cib_model::{Document, Element, ElementId};

fn state(cib: &Document, node: u32) -> Option<Element<'_>> {
    let id = node.to_string();
    cib.root().child("status")?.children().find(|state| state.xml_id() == Some(&id))
}

fn pair<'d>(cib: &'d Document, node: u32, name: &str) -> Option<Element<'d>> {
    let mut pairs = state(cib, node)?.child("transient_attributes")?.descendants();
    pairs.find(|pair| pair.attribute("name") == Some(name))
}

pub(crate) fn get<'d>(cib: &'d Document, node: u32, name: &str) -> Option<&'d str> {
    pair(cib, node, name)?.attribute("value")
}

/// A permanent attribute, regardless of rules.
pub(crate) fn configured<'d>(cib: &'d Document, node: u32, name: &str) -> Option<&'d str> {
    let (id, nodes) = (node.to_string(), cib.root().child("configuration")?.child("nodes")?);
    let sets =
        nodes.children().find(|it| it.xml_id() == Some(&id))?.children_named("instance_attributes");
    sets.flat_map(Element::children)
        .find(|pair| pair.attribute("name") == Some(name))?
        .attribute("value")
}

/// The `lrm_resource` elements of a node.
pub(crate) fn histories(cib: &Document, node: u32) -> impl Iterator<Item = Element<'_>> {
    let all = state(cib, node).into_iter().flat_map(Element::descendants);
    all.filter(|element| element.name() == "lrm_resource")
}

/// Does nothing for a node that has never joined.
pub(crate) fn set(cib: &mut Document, node: u32, name: &str, value: Option<&str>) {
    if let Some(old) = pair(cib, node, name).map(Element::id) {
        cib.remove(old);
    }
    let (Some(state), Some(value)) = (state(cib, node).map(Element::id), value) else { return };
    let transient = child(cib, state, "transient_attributes", &node.to_string());
    let set = child(cib, transient, "instance_attributes", &format!("status-{node}"));
    let pair = cib.append_element(set, "nvpair");
    for (key, text) in [("id", &*format!("status-{node}-{name}")), ("name", name), ("value", value)]
    {
        cib.set_attribute(pair, key, text);
    }
}

fn child(cib: &mut Document, parent: ElementId, name: &str, id: &str) -> ElementId {
    cib.element(parent).child(name).map(Element::id).unwrap_or_else(|| {
        let made = cib.append_element(parent, name);
        cib.set_attribute(made, "id", id);
        made
    })
}
