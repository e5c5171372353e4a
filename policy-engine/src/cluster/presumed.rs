//! Supplies a default status section, with all cluster nodes online, for a CIB that has no status.

use cib_model::settings::{ClusterOption, Editor, Scope, Settings};
use cib_model::{Document, Element};

/// The `node` elements of cluster nodes.
pub fn members(document: &Document) -> impl Iterator<Item = Element<'_>> {
    let section = document.root().child("configuration").and_then(|c| c.child("nodes"));
    let nodes = section.into_iter().flat_map(|section| section.children_named("node"));
    nodes.filter(|node| node.attribute("type").is_none_or(|kind| kind == "member"))
}

/// The name of a `node` element.
pub fn name(node: Element<'_>) -> Option<&str> {
    node.attribute("uname").or(node.xml_id())
}

/// Does the status record the state of any node?
pub fn has_status(document: &Document) -> bool {
    document.root().child("status").is_some_and(|status| status.child("node_state").is_some())
}

/// Returns a copy of the CIB. If the status section lists no nodes, the copy has quorum and all cluster nodes online.
pub fn running(document: &Document) -> Document {
    if has_status(document) { document.clone() } else { all_up(document) }
}

/// Returns a copy of the CIB with quorum and all cluster nodes online, keeping ticket states but no operation history.
pub fn all_up(document: &Document) -> Document {
    // A clone shares the text of a large document, but would copy a history only to remove it.
    let mut out = if has_status(document) { without_status(document) } else { document.clone() };
    let root = out.root_id();
    out.root().child("status").map(Element::id).into_iter().for_each(|status| out.remove(status));
    out.set_attribute(root, "have-quorum", "1");
    presume_watchdog(&mut out);
    let status = out.append_element(root, "status");
    for node in members(document) {
        let Some(id) = node.xml_id() else { continue };
        if out.root().attribute("dc-uuid").is_none() {
            out.set_attribute(root, "dc-uuid", id);
        }
        let state = out.append_element(status, "node_state");
        for (attribute, value) in [
            ("id", id),
            ("uname", node.attribute("uname").unwrap_or(id)),
            ("in_ccm", "true"),
            ("crmd", "online"),
            ("join", "member"),
            ("expected", "member"),
        ] {
            out.set_attribute(state, attribute, value);
        }
    }
    if let Some(tickets) = document.root().child("status").and_then(|s| s.child("tickets")) {
        out.copy_subtree(status, tickets);
    }
    out
}

fn without_status(document: &Document) -> Document {
    let mut out = Document::new("cib");
    let root = out.root_id();
    for (name, value) in document.root().attributes() {
        out.set_attribute(root, name, value);
    }
    if let Some(configuration) = document.root().child("configuration") {
        out.copy_subtree(root, configuration);
    }
    out
}

/// With watchdog fencing, a node starts only if it has a watchdog, and the DC then sets `have-watchdog`.
fn presume_watchdog(cib: &mut Document) -> Option<()> {
    let (_, timeout) = cib_model::configuration::watchdog::wait(cib)?;
    let is_off = cib_model::scalar::parse_interval_ms(timeout).is_ok_and(|ms| ms == 0);
    if is_off
        || Settings::unconditional(cib)
            .options()
            .configured(ClusterOption::HaveWatchdog.name())
            .is_some()
    {
        return None;
    }
    let mut editor = Editor::unconditional(cib);
    editor.set(Scope::Cluster, ClusterOption::HaveWatchdog.name(), "true").ok()?;
    *cib = editor.into_cib();
    Some(())
}
