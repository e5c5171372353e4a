//! The standby state that a node asks for when it starts (`PCMK_node_start_state`).

use cib_model::Document;
use cluster_messages::{CibUpdate, Scope, SharedDocument};

use crate::status::delete_all;

/// Builds the CIB updates that set a node's permanent attribute `standby`. `attributes` are additional XML attributes
/// for its `node` element.
pub fn updates(id: &str, attributes: &[(&str, &str)], standby: bool) -> [CibUpdate; 2] {
    let mut content = Document::new("node");
    let root = content.root_id();
    for (name, value) in [("id", id)].iter().chain(attributes) {
        content.set_attribute(root, name, value);
    }
    let set = content.append_element(root, "instance_attributes");
    content.set_attribute(set, "id", &format!("nodes-{id}"));
    let pair = content.append_element(set, "nvpair");
    let pair_id = format!("nodes-{id}-standby");
    let value = if standby { "on" } else { "off" };
    for (name, value) in [("id", pair_id.as_str()), ("name", "standby"), ("value", value)] {
        content.set_attribute(pair, name, value);
    }
    // Each tool has its own id for the attribute, and the first of two would count.
    let others = delete_all(format!(
        "/cib/configuration/nodes/node[@id='{id}']/instance_attributes/nvpair\
         [@name='standby' and not(@id='{pair_id}')]"
    ));
    let own = CibUpdate::Modify {
        scope: Scope::Section("nodes".to_owned()),
        content: SharedDocument::new(content),
        create: true,
        scores: false,
    };
    [others, own]
}
