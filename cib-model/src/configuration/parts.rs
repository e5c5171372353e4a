//! Parts of a CIB that both the policy format and the stored records refer to.

use crate::Element;

pub(super) const OPTION_SET: &str = "cluster_property_set";

pub(super) fn is_resource(element: Element<'_>) -> bool {
    matches!(element.name(), "primitive" | "group" | "clone" | "bundle")
}
