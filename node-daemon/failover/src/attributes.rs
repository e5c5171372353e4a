//! Transient node attributes in the status section.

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
