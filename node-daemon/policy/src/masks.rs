//! Finds the secrets that a report has replaced with asterisks.

use std::collections::BTreeSet;

use cib_model::{Document, Element};
use cib_text::secret::{MASK, has_placeholder};

/// The ids of the resources and other objects with a masked value.
pub fn masked_objects(cib: &Document) -> Option<String> {
    let elements = cib.root().children_named("configuration").flat_map(Element::descendants);
    let masked = elements.filter(|element| {
        element.attributes().any(|(name, value)| {
            name != "description" && value.contains(MASK) && has_placeholder(value)
        })
    });
    let ids = BTreeSet::from_iter(masked.filter_map(|element| {
        let owner = element.ancestors().find(|element| {
            matches!(element.name(), "primitive" | "template" | "bundle" | "alert")
        });
        owner.and_then(Element::xml_id).or(element.xml_id()).map(str::to_owned)
    }));
    (!ids.is_empty()).then(|| Vec::from_iter(ids).join(", "))
}

/// The digests in the status are those of the real values.
pub fn mask_warning(cib: &Document) -> Option<String> {
    let ids = masked_objects(cib)?;
    Some(format!(
        "secrets of {ids} are masked; a predicted change, restart or reload may come from that alone"
    ))
}
