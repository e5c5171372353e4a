//! The patch of a change that is made in place, at a cost that does not grow with the document.

use std::collections::BTreeMap;

use super::difference::{attributes, create, modify};
use super::{AttributeOrder, Change, Patch, complete, path};
use crate::document::{Document, Element, ElementId};

/// Elements as they were before attributes were set on them and children appended. Nothing else may happen to the
/// document.
#[derive(Default)]
pub(crate) struct Growth {
    /// A copy of each without children, and how many it had.
    before: BTreeMap<ElementId, (Document, usize)>,
}

impl Growth {
    /// To be called before an element is changed.
    pub fn note(&mut self, element: Element<'_>) {
        for element in element.ancestors() {
            if self.before.contains_key(&element.id()) {
                return;
            }
            self.before.insert(
                element.id(),
                (Document::without_children(element), element.child_nodes().count()),
            );
        }
    }

    /// As [`record`](super::record): the patch, with the document's version raised. None if there is no change.
    pub fn record(self, document: &mut Document) -> Option<Patch> {
        let mut patch = Patch::default();
        self.walk(document.root(), &mut patch.changes);
        let (root, _) =
            self.before.get(&document.root_id()).filter(|_| !patch.changes.is_empty())?;
        complete(patch, root, document)
    }

    fn walk(&self, element: Element<'_>, changes: &mut Vec<Change>) {
        let Some((old, children)) = self.before.get(&element.id()) else { return };
        let list = attributes(old.root(), element, AttributeOrder::Significant);
        if !list.is_empty() {
            changes.push(modify(path::of(element), element, list));
        }
        for (position, node) in element.child_nodes().enumerate() {
            if position >= *children {
                changes.push(create(path::of(element), position, node));
            } else if let Some(child) = node.as_element() {
                self.walk(child, changes);
            }
        }
    }
}
