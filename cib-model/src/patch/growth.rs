//! Builds the patch for an in-place change of a CIB, at a cost independent of the CIB's size.

use std::collections::{BTreeMap, BTreeSet};

use super::difference::{attributes, create, modify};
use super::{AttributeOrder, Change, Patch, complete, path};
use crate::document::{Document, Element, ElementId};

/// Elements as they were before attributes were set on them and children appended. Nothing else may happen to the
/// document, and nothing to its root.
#[derive(Default)]
pub(crate) struct Growth {
    /// A copy of each without children, and how many it had.
    before: BTreeMap<ElementId, (Document, usize)>,
}

impl Growth {
    /// Saves an element's current state for the patch. Call it before modifying the element.
    pub fn note(&mut self, element: Element<'_>) {
        let copy = || (Document::without_children(element), element.child_nodes().count());
        self.before.entry(element.id()).or_insert_with(copy);
    }

    /// Whether any tracked element has changed, so that [`Growth::record`] would return a patch.
    pub fn has_changed(&self, document: &Document) -> bool {
        self.before.iter().any(|(id, (old, children))| {
            let element = document.element(*id);
            !old.root().attributes().eq(element.attributes())
                || element.child_nodes().count() != *children
        })
    }

    /// Creates the patch for the tracked in-place changes and increments the CIB's version, like
    /// [`record`](super::record). Returns `None` if nothing changed.
    pub fn record(self, document: &mut Document) -> Option<Patch> {
        let mut patch = Patch::default();
        let noted = self.before.keys().map(|id| document.element(*id));
        let ways = noted.flat_map(Element::ancestors).map(Element::id).collect();
        self.walk(document.root(), &ways, &mut patch.changes);
        if patch.changes.is_empty() {
            return None;
        }
        complete(patch, &Document::without_children(document.root()), document)
    }

    /// `ways` has the noted elements and their ancestors.
    fn walk(&self, element: Element<'_>, ways: &BTreeSet<ElementId>, changes: &mut Vec<Change>) {
        let before = self.before.get(&element.id());
        let list =
            before.map(|(old, _)| attributes(old.root(), element, AttributeOrder::Significant));
        if let Some(list) = list.filter(|list| !list.is_empty()) {
            changes.push(modify(path::of(element), element, list));
        }
        for (position, node) in element.child_nodes().enumerate() {
            if before.is_some_and(|(_, children)| position >= *children) {
                changes.push(create(path::of(element), position + element.packed_children(), node));
            } else if let Some(child) = node.as_element().filter(|child| ways.contains(&child.id()))
            {
                self.walk(child, ways, changes);
            }
        }
    }
}
