//! Replaces objects, or the whole CIB.

use std::collections::BTreeSet;

use super::change::Place;
use super::error::OperationError;
use super::section::{append_copy, matches, section_element};
use crate::CibVersion;
use crate::document::{Document, Element, ElementId};

/// Replaces the object with the id that the data have, or the whole CIB.
pub(super) fn replace(
    document: &mut Document,
    place: Place<'_>,
    data: &Document,
) -> Result<(), OperationError> {
    let section = match place {
        Place::XPath { expression, multiple } => {
            return replace_matches(document, expression, multiple, data);
        }
        Place::Section(section) => section,
    };
    let root = place.narrow(data)?;
    if root.name() == "cib" {
        return replace_all(document, data);
    }
    let whole = matches!(section, None | Some("all")) || section == Some(root.name());
    let start = if whole { Some(document.root()) } else { section_element(document, section) };
    let old = start
        .ok_or(OperationError::NotFound)?
        .descendants()
        .skip(1)
        .find(|element| {
            element.name() == root.name()
                && (root.xml_id().is_none() || element.xml_id() == root.xml_id())
        })
        .map(|element| {
            (element.id(), element.parent().map(Element::id), element.as_node().position())
        });
    let Some((old, Some(parent), position)) = old else { return Err(OperationError::NotFound) };
    document.remove(old);
    let new = append_copy(document, parent, root);
    document.move_child(new, parent, position);
    Ok(())
}

fn replace_all(document: &mut Document, data: &Document) -> Result<(), OperationError> {
    if CibVersion::of(data.root(), -1) < CibVersion::of(document.root(), -1) {
        return Err(OperationError::OldData);
    }
    *document = data.clone();
    Ok(())
}

/// Deletes each match and adds the data as the last child of its parent.
fn replace_matches(
    document: &mut Document,
    expression: &str,
    multiple: bool,
    data: &Document,
) -> Result<(), OperationError> {
    let found = matches(document, expression, multiple)?;
    if found.is_empty() {
        return Err(OperationError::NotFound);
    }
    if found.contains(&document.root_id()) {
        return replace_all(document, data);
    }
    // Matches inside other matches are deleted with these.
    let all: BTreeSet<ElementId> = found.iter().copied().collect();
    let outermost: Vec<(ElementId, ElementId)> = found
        .iter()
        .filter_map(|&id| {
            let element = document.element(id);
            let within = element.ancestors().skip(1).any(|above| all.contains(&above.id()));
            (!within).then_some((id, element.parent()?.id()))
        })
        .collect();
    for (old, parent) in outermost {
        document.remove(old);
        append_copy(document, parent, data.root());
    }
    Ok(())
}
