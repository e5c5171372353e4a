//! Upgrades schema 3.10 to 4.0 by replacing the remaining legacy constructs.
//!
//! Each step depends on the previous ones. The order is: name/value pairs, nodes and resources, constraints, and
//! finally resources with unsupported agents and the references to them. `id-ref` references are not expanded; a step
//! looks up the referenced element when it needs its content. If a referenced element is removed, its content moves to
//! the first element that refers to it.

mod agents;
mod locations;
mod options;
mod references;
mod resources;

use super::too_large::TooLarge;
use crate::document::{Document, Element, ElementId};
use crate::schema::notes::Notes;
use references::Targets;

/// Prefix of the ids this conversion makes.
const PREFIX: &str = "pcmk__3_10_upgrade-";

/// Converts a document that conforms to 3.10.
pub(super) fn convert(document: &mut Document, notes: &mut Notes) -> Result<(), TooLarge> {
    let targets = Targets::collect(document);
    options::rewrite_values(document, &targets, notes);
    options::sort_sets(document, &targets);
    resources::drop_high_fencing_levels(document, notes);
    resources::ping_nodes(document, notes);
    resources::promotable_clones(document, notes);
    locations::drop_lifetimes(document, notes);
    locations::split(document, notes)?;
    locations::fold_lifetimes(document);
    agents::remove(document, notes);
    references::drop_dangling(document);
    Ok(())
}

fn configuration(document: &Document) -> impl Iterator<Item = Element<'_>> {
    document.root().children_named("configuration").flat_map(Element::descendants)
}

fn ids_where(document: &Document, keep: impl Fn(Element<'_>) -> bool) -> Vec<ElementId> {
    configuration(document).filter(|&element| keep(element)).map(|element| element.id()).collect()
}

fn children_where(
    document: &Document,
    parent: ElementId,
    keep: impl Fn(Element<'_>) -> bool,
) -> Vec<ElementId> {
    let children = document.element(parent).children();
    children.filter(|&child| keep(child)).map(|child| child.id()).collect()
}

fn id_of(document: &Document, element: ElementId) -> String {
    document.element(element).xml_id().unwrap_or_default().to_owned()
}

fn is_set(element: Element<'_>) -> bool {
    matches!(
        element.name(),
        "cluster_property_set" | "instance_attributes" | "meta_attributes" | "utilization"
    )
}

#[cfg(test)]
mod tests;
