//! Fast paths for recording and erasing operation results and node attributes, which are most of a cluster's CIB changes.
//!
//! These updates are merged into an existing `node_state` element, or remove one element. That cannot fail, so no copy of
//! the CIB is needed for rollback.

use std::sync::Arc;

use super::history;
use super::message::{CibUpdate, Scope};
use crate::document::{Document, Element, ElementId, Node};
use crate::operation::{Merge, matches};
use crate::patch::{Change, Growth, Patch, bump, complete, path_of};

pub(super) struct StatusMerges<'u> {
    /// What is merged, how, and into which `node_state`.
    merges: Vec<(Element<'u>, Merge, ElementId)>,
    packs: bool,
}

impl<'u> StatusMerges<'u> {
    /// Prepares `updates` for the fast path. Returns `None` unless every update is a merge into an existing
    /// `node_state` element.
    pub fn of(
        cib: &Document,
        updates: &'u [CibUpdate],
        pack_above: usize,
    ) -> Option<StatusMerges<'u>> {
        let status = cib.root().child("status")?;
        let merge = |update: &'u CibUpdate| match update {
            CibUpdate::Modify { scope: Scope::Section(section), content, create, scores }
                if section == "status" && content.root().name() == "node_state" =>
            {
                let data = content.root();
                if cib.has_packed() && !history::lists_in(data).all(history::is_regular) {
                    return None;
                }
                let state = status
                    .children_named("node_state")
                    .find(|state| state.xml_id() == data.xml_id())?;
                Some((data, Merge { create: *create, compute: *scores }, state.id()))
            }
            _ => None,
        };
        let merges = updates.iter().map(merge).collect::<Option<_>>()?;
        Some(StatusMerges { merges, packs: history::has_more_nodes(cib, pack_above) })
    }

    /// Applies the `node_state` updates to `cib`, increments its version and returns the patch; `None` if nothing
    /// changed.
    pub fn make(self, cib: &mut Document) -> Option<Patch> {
        let patch = self.merge(cib).record(cib);
        self.pack(cib);
        patch
    }

    /// Applies the `node_state` updates to `cib` without creating a patch, which would cost more than the change
    /// itself. Returns `false` if nothing changed.
    pub fn make_unrecorded(self, cib: &mut Document) -> bool {
        let has_changed = self.merge(cib).has_changed(cib);
        if has_changed {
            bump(cib, false);
        }
        self.pack(cib);
        has_changed
    }

    fn merge(&self, cib: &mut Document) -> Growth {
        if cib.has_packed() {
            self.open(cib);
        }
        let mut growth = Growth::default();
        for (data, merge, state) in &self.merges {
            merge.onto_noting(cib, *state, *data, &mut |element| growth.note(element));
        }
        growth
    }

    /// Unpacks the resources that are merged into.
    fn open(&self, cib: &mut Document) {
        for (data, _, state) in &self.merges {
            let Some(list) = history::of_node(cib.element(*state)).map(Element::id) else {
                continue;
            };
            for resource in history::lists_in(*data).flat_map(Element::children) {
                cib.open_packed(list, resource);
            }
        }
    }

    fn pack(&self, cib: &mut Document) {
        for (_, _, state) in &self.merges {
            let Some(list) = history::of_node(cib.element(*state)) else { continue };
            let is_open = cib.is_packed(list.id()) && !list.is_empty();
            if is_open || self.packs && history::can_be_packed(list) {
                cib.pack(list.id());
            }
        }
    }
}

/// The removal of one element of the status, or of none.
pub(super) struct StatusRemoval(Option<ElementId>);

impl StatusRemoval {
    /// Returns `None` for other updates, and if histories are packed.
    pub fn of(cib: &Document, updates: &[CibUpdate], pack_above: usize) -> Option<StatusRemoval> {
        let [CibUpdate::Delete { scope: Scope::XPath { expression, multiple: true }, .. }] =
            updates
        else {
            return None;
        };
        if cib.has_packed() || history::has_more_nodes(cib, pack_above) {
            return None;
        }
        let element = match matches(cib, expression, true).ok()?[..] {
            [] => return Some(StatusRemoval(None)),
            [id] => cib.element(id),
            _ => return None,
        };
        let (status, parent) = (cib.root().child("status")?, element.parent()?);
        // A patch cannot name one of two twins, and lists the comments whose position changes.
        let is_special = |node: &Node<'_>| {
            node.as_element()
                .is_none_or(|it| it.tag() == element.tag() && it.xml_id() == element.xml_id())
        };
        let is_plain = parent.child_nodes().filter(is_special).count() == 1;
        (is_plain && parent.ancestors().any(|it| it == status))
            .then_some(StatusRemoval(Some(element.id())))
    }

    /// Removes the element, increments the version and returns the patch; `None` if there is no element.
    pub fn make(self, cib: &mut Arc<Document>) -> Option<Patch> {
        let (element, cib) = (self.0?, Arc::make_mut(cib));
        let change = Change::Delete { path: path_of(cib.element(element)), position: None };
        cib.remove(element);
        let patch = Patch { changes: vec![change], ..Patch::default() };
        complete(patch, &Document::without_children(cib.root()), cib)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manager::update;

    #[test]
    fn document_and_patch_are_those_of_a_change_of_a_copy() {
        let cib = "<cib admin_epoch='0' epoch='1' num_updates='7'><configuration/><status>\
            <node_state id='1' a='1'><!--c--><lrm><r id='x' v='1'/><r id='y'><op id='o'/></r></lrm></node_state>\
            <node_state id='2'/></status></cib>";
        let cib = Document::parse(cib).unwrap();
        let updates = [
            "<node_state id='1' a='1'/>",
            "<node_state id='1' a='2'/>",
            "<node_state b='2' id='1' a='2'><!--c--><!--d--></node_state>",
            "<node_state id='1'><lrm><r id='z'/><r id='y'><op id='p'/></r><r id='x' v='v++'/></lrm></node_state>",
            "<node_state id='1'><lrm><r id='z' v='1'><op id='o'/></r><r v='1'/></lrm></node_state>",
            "<node_state id='2'><lrm><r id='x'/><r id='x' v='2'/></lrm></node_state>",
        ]
        .map(|xml| CibUpdate::Modify {
            scope: Scope::Section("status".into()),
            content: Document::parse(xml).unwrap().into(),
            create: true,
            scores: true,
        });
        let text = |patch: Option<Patch>| patch.map(|patch| patch.to_document().to_xml());
        for first in &updates {
            for second in &updates {
                let both = [first.clone(), second.clone()];
                let (mut copy, mut in_place) = (cib.clone(), cib.clone());
                for change in &both {
                    update::apply(&mut copy, change).unwrap();
                }
                let patch = StatusMerges::of(&cib, &both, 16).unwrap().make(&mut in_place);
                assert_eq!(text(patch), text(crate::patch::record(&cib, &mut copy)));
                assert_eq!(in_place, copy);
                let mut unrecorded = cib.clone();
                StatusMerges::of(&cib, &both, 16).unwrap().make_unrecorded(&mut unrecorded);
                assert_eq!(unrecorded, copy);
            }
        }
    }
}
