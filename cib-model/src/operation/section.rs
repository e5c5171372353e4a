//! Finds CIB sections by name or XPath expression.

use cluster_types::log;

use super::error::OperationError;
use crate::document::{Document, Element, ElementId};
use crate::xpath::{Match, XPath, XPathError};

/// The sections below `configuration`.
pub const SECTIONS: [&str; 10] = [
    "crm_config",
    "nodes",
    "resources",
    "constraints",
    "op_defaults",
    "rsc_defaults",
    "acls",
    "fencing-topology",
    "tags",
    "alerts",
];

/// Finds a section's element; `None` if the name is unknown or the section is absent. A `name` of `None`, `cib` or
/// `all` selects the root.
pub fn section_element<'d>(document: &'d Document, name: Option<&str>) -> Option<Element<'d>> {
    let root = document.root();
    match name {
        None | Some("cib" | "all") => Some(root),
        Some(name @ ("status" | "configuration")) => root.child(name),
        Some(name) if SECTIONS.contains(&name) => root.child("configuration")?.child(name),
        Some(_) => None,
    }
}

/// The element of a section, made where it is missing.
///
/// # Errors
/// When there is no such section.
pub(super) fn section_or_create(
    document: &mut Document,
    name: Option<&str>,
) -> Result<ElementId, OperationError> {
    if let Some(element) = section_element(document, name) {
        return Ok(element.id());
    }
    let name = name.unwrap_or_default();
    let root = document.root_id();
    if matches!(name, "status" | "configuration") {
        return Ok(document.append_element(root, name));
    }
    if !SECTIONS.contains(&name) {
        return Err(OperationError::Invalid);
    }
    let configuration = match document.root().child("configuration").map(Element::id) {
        Some(configuration) => configuration,
        None => document.append_element(root, "configuration"),
    };
    Ok(document.append_element(configuration, name))
}

/// The elements an XPath expression selects, the root for `/`, or the first of them; none when it is no expression.
///
/// # Errors
/// When the search is given up, since that is no answer.
pub(crate) fn matches(
    document: &Document,
    expression: &str,
    all: bool,
) -> Result<Vec<ElementId>, OperationError> {
    let path = match XPath::parse(expression) {
        Ok(path) => path,
        Err(error) => {
            log::warn!("{expression:?} matches nothing: {error}");
            return Ok(Vec::new());
        }
    };
    let found = path.select(document).map_err(|error| {
        log::warn!("XPath query {expression:?} failed: {error}");
        if error == XPathError::TooExpensive {
            OperationError::TooExpensive
        } else {
            OperationError::Invalid
        }
    })?;
    let elements = found.into_iter().filter_map(|one| match one {
        Match::Root => Some(document.root_id()),
        Match::Element(element) => Some(element.id()),
        Match::Attribute { .. } | Match::Comment(_) => None,
    });
    Ok(elements.take(if all { usize::MAX } else { 1 }).collect())
}

/// The first element at or below `start`, in document order, with this name and id; no id means one
/// without.
pub(super) fn find<'d>(start: Element<'d>, name: &str, id: Option<&str>) -> Option<Element<'d>> {
    let is_it = |element: &Element<'_>| element.name() == name && element.xml_id() == id;
    // The state of a node is not looked for in the histories of all others first.
    let state = if name == "node_state" { start.children().find(is_it) } else { None };
    state.or_else(|| start.descendants().find(is_it))
}

/// Copies an element of another document as the last child, without the legacy attribute `replace`.
pub(super) fn append_copy(
    document: &mut Document,
    parent: ElementId,
    source: Element<'_>,
) -> ElementId {
    let copy = document.copy_subtree(parent, source);
    let marked: Vec<ElementId> = document
        .element(copy)
        .descendants()
        .filter(|element| element.attribute("replace").is_some())
        .map(|element| element.id())
        .collect();
    for element in marked {
        document.remove_attribute(element, "replace");
    }
    copy
}
