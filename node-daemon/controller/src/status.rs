//! CIB updates that record the state of cluster nodes.

use cib_model::{Document, Element};
use cluster_messages::{CibUpdate, NodeId, Scope, SharedDocument};

use crate::context::{Call, Context};

pub fn write_node_state(cx: &mut Context, node: NodeId) {
    let updates = node_state(cx, node);
    if !updates.is_empty() {
        cx.write(updates, Call::Write { what: "node_state" });
    }
}

/// Builds the CIB updates for a node's `node_state`. For a node that has left the membership they also remove its
/// shutdown request; `expected` then shows whether it left cleanly.
pub fn node_state(cx: &Context, node: NodeId) -> Vec<CibUpdate> {
    let mut updates: Vec<CibUpdate> =
        cx.peers.node_state(node).map(modify_status).into_iter().collect();
    let is_gone = cx.peers.get(node).is_some_and(|peer| !peer.member);
    if !updates.is_empty() && is_gone {
        updates.push(shutdown_removal(cx.peers.name(node)));
    }
    updates
}

/// Removes a node's request to shut down.
pub fn shutdown_removal(name: &str) -> CibUpdate {
    let request = "transient_attributes//nvpair[@name='shutdown']";
    delete_all(format!("/cib/status/node_state[@uname='{name}']/{request}"))
}

/// Removes the history of one resource on a node.
pub fn resource_removal(node: &str, resource: &str) -> CibUpdate {
    delete_all(format!("/cib/status/node_state[@uname='{node}']//lrm_resource[@id='{resource}']"))
}

/// A cluster node's `node_state` in a CIB.
pub fn state_of(cib: &Document, node: NodeId) -> Option<Element<'_>> {
    let id = node.to_string();
    cib.root().child("status")?.children_named("node_state").find(|it| it.xml_id() == Some(&id))
}

/// Removes a node's operation history, except for resources with a shutdown lock.
pub fn history_removal(cx: &Context, name: &str) -> Vec<CibUpdate> {
    let state = format!("/cib/status/node_state[@uname='{name}']");
    if !cx.options.shutdown_lock {
        return vec![delete_all(format!("{state}/lrm"))];
    }
    let unlocked = "lrm_resource[not(@shutdown-lock) or @shutdown-lock='0']";
    vec![delete_all(format!("{state}//{unlocked}")), delete_all(format!("{state}//lrm_rsc_op"))]
}

/// Builds the CIB updates that remove the entries of these nodes under earlier node ids. Such an entry would look like
/// a node that never appears, and fencing it by name would hit the live node.
pub fn former_entries(cx: &Context, nodes: &[NodeId]) -> [CibUpdate; 2] {
    let ids: String =
        nodes.iter().map(|node| format!("|{}={node}|", cx.peers.name(*node))).collect();
    let listed = |rest: &str| format!("contains('{ids}', concat('|', @uname, '='{rest}))");
    let former =
        format!("[not({}) and {} and not(@type='remote')]", listed(", @id, '|'"), listed(""));
    ["/cib/configuration/nodes/node", "/cib/status/node_state"]
        .map(|place| delete_all(format!("{place}{former}")))
}

/// Builds the CIB update that adds these nodes to the `nodes` section.
pub fn node_entries(cx: &Context, nodes: &[NodeId]) -> CibUpdate {
    let mut content = Document::new("nodes");
    for node in nodes {
        let entry = content.append_element(content.root_id(), "node");
        content.set_attribute(entry, "id", &node.to_string());
        content.set_attribute(entry, "uname", cx.peers.name(*node));
    }
    CibUpdate::Modify {
        scope: Scope::Section("nodes".to_owned()),
        content: SharedDocument::new(content),
        create: true,
        scores: false,
    }
}

/// Builds a CIB update that merges one element into the status section.
pub fn modify_status(content: Document) -> CibUpdate {
    CibUpdate::Modify {
        scope: Scope::Section("status".to_owned()),
        content: SharedDocument::new(content),
        create: true,
        scores: false,
    }
}

/// Builds a CIB update that deletes all elements that match an XPath expression.
pub fn delete_all(expression: String) -> CibUpdate {
    CibUpdate::Delete { scope: Scope::XPath { expression, multiple: true }, content: None }
}
