//! Recognises the resources that need the protocol and the key of Pacemaker Remote.

use cib_model::Element;
use cib_model::settings::MetaAttribute;

/// Whether this element of a configuration makes a remote node, a guest node or a bundle's node.
pub fn makes_remote_node(element: Element<'_>) -> bool {
    let has = |name, value| element.attribute(name) == Some(value);
    match element.name() {
        "primitive" | "template" => has("provider", "pacemaker") && has("type", "remote"),
        "bundle" => element.child("primitive").is_some(),
        "nvpair" => has("name", MetaAttribute::RemoteNode.name()),
        _ => false,
    }
}
