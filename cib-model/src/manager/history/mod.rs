//! Keeps resource operation histories compressed (packed) in memory. In a large cluster they make up most of the CIB,
//! because they grow with nodes times resources.
//!
//! This module unpacks only the histories that a query or change may need to search. Results, versions and patches are
//! the same as without compression, so replicas may compress different histories.

use std::borrow::Cow;

use super::message::{CibUpdate, Scope};
use crate::document::{Document, Element, ElementId, Name, Node};
use crate::patch::Change;
use crate::xpath::{Reach, XPath};

/// The names of all packed elements.
const PACKED: [&str; 2] = ["lrm_resource", "lrm_rsc_op"];
/// Their parent.
const LIST: &str = "lrm_resources";

/// The history in a `node_state`.
pub(super) fn of_node(state: Element<'_>) -> Option<Element<'_>> {
    state.child("lrm")?.child(LIST)
}

/// The histories in the data of a change.
pub(super) fn lists_in(data: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    data.children_named("lrm").flat_map(|lrm| lrm.children_named(LIST))
}

/// Whether a history has nothing but resources with ids, and their operations.
pub(super) fn is_regular(list: Element<'_>) -> bool {
    let is_operation = |node: Node<'_>| {
        node.as_element()
            .is_some_and(|operation| operation.is(Name::LRM_RSC_OP) && operation.is_empty())
    };
    list.child_nodes().all(|node| {
        node.as_element().is_some_and(|resource| {
            resource.is(Name::LRM_RESOURCE)
                && resource.xml_id().is_some()
                && resource.child_nodes().all(is_operation)
        })
    })
}

/// Whether the status has more than so many nodes. It also has records, such as one for each failed resource.
pub(super) fn has_more_nodes(cib: &Document, than: usize) -> bool {
    let status = cib.root().child("status");
    status.is_some_and(|status| status.children_named("node_state").nth(than).is_some())
}

/// Whether a history is one that can be packed.
pub(super) fn can_be_packed(list: Element<'_>) -> bool {
    // Patches tell elements apart by name and id: a later twin takes the place of the first when that is removed.
    let is_first = |element: Element<'_>| {
        let siblings = element.parent().into_iter().flat_map(Element::children);
        let mut earlier = siblings.take_while(|sibling| *sibling != element);
        !earlier.any(|other| other.tag() == element.tag() && other.xml_id() == element.xml_id())
    };
    !list.is_empty() && is_regular(list) && list.ancestors().all(is_first)
}

pub(super) fn pack_all(cib: &mut Document) {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    let lists = states.filter_map(of_node).filter(|list| can_be_packed(*list));
    let lists: Vec<_> = lists.map(Element::id).collect();
    if !lists.is_empty() {
        lists.into_iter().for_each(|list| cib.pack(list));
        cib.shrink();
    }
}

/// The CIB with all unpacked that a query may search.
pub(super) fn unpacked_for_query<'d>(cib: &'d Document, scope: &Scope) -> Cow<'d, Document> {
    let mut unpacked = Cow::Borrowed(cib);
    for list in searched_by_scope(cib, scope) {
        unpacked.to_mut().unpack(list);
    }
    unpacked
}

/// The CIB with all unpacked that may be like an element of the data.
pub(super) fn unpacked_for_data<'d>(cib: &'d Document, data: &Document) -> Cow<'d, Document> {
    if has_history(data) { cib.unpacked() } else { Cow::Borrowed(cib) }
}

fn has_history(data: &Document) -> bool {
    data.elements().any(|element| element.name() == LIST || PACKED.contains(&element.name()))
}

/// Unpacks all that a change may search.
pub(super) fn unpack_for_update(cib: &mut Document, update: &CibUpdate) {
    if cib.has_packed() {
        searched_by_update(cib, update).into_iter().for_each(|list| cib.unpack(list));
    }
}

fn searched_by_update(cib: &Document, update: &CibUpdate) -> Vec<ElementId> {
    let is_elsewhere = |change: &Change| match change {
        Change::Modify { path, .. } if path == "/cib" => true,
        _ => change.path().starts_with("/cib/configuration"),
    };
    match update {
        CibUpdate::Modify { scope: Scope::Section(_), content, .. }
            if content.root().name() == "node_state" && has_history(content) =>
        {
            below(cib, |above| above.xml_id() == content.root().xml_id())
        }
        CibUpdate::Create { content, .. }
        | CibUpdate::Modify { content, .. }
        | CibUpdate::Replace { content, .. }
        | CibUpdate::Delete { content: Some(content), .. }
            if has_history(content) =>
        {
            below(cib, |_| true)
        }
        CibUpdate::Create { scope, .. }
        | CibUpdate::Modify { scope, .. }
        | CibUpdate::Replace { scope, .. }
        | CibUpdate::Delete { scope, .. } => searched_by_scope(cib, scope),
        CibUpdate::Erase | CibUpdate::Bump => Vec::new(),
        CibUpdate::Patch(patch) if patch.changes.iter().all(is_elsewhere) => Vec::new(),
        CibUpdate::Patch(_) | CibUpdate::Upgrade => below(cib, |_| true),
    }
}

fn searched_by_scope(cib: &Document, scope: &Scope) -> Vec<ElementId> {
    let (Scope::XPath { expression, .. }, true) = (scope, cib.has_packed()) else {
        return Vec::new();
    };
    let tops = match XPath::parse(expression).map(|path| path.reach(&PACKED)) {
        Err(_) | Ok(Reach::Nowhere) => return Vec::new(),
        Ok(Reach::Below(path)) => path.elements(cib).ok(),
        Ok(Reach::Anywhere) => None,
    };
    below(cib, |above| tops.as_ref().is_none_or(|tops| tops.contains(&above)))
}

/// The packed histories at or below certain elements.
fn below<'d>(cib: &'d Document, is_top: impl Fn(Element<'d>) -> bool) -> Vec<ElementId> {
    cib.packed_elements().filter(|list| list.ancestors().any(&is_top)).map(Element::id).collect()
}

#[cfg(test)]
mod tests;
