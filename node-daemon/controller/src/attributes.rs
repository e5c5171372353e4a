//! The controller's requests to the attribute manager.

use cib_model::Document;
use cluster_messages::{ActionRequest, AttributesRequest, SubsystemId};

use crate::context::Context;

/// Sets an attribute of a cluster node.
pub fn set(cx: &mut Context, node: &str, name: &str, value: &str) {
    tell(cx, &update(node, name, value));
}

/// Sets an attribute of a Pacemaker Remote node.
pub fn set_remote(cx: &mut Context, node: &str, name: &str, value: &str) {
    tell(cx, &[&update(node, name, value)[..], &[IS_REMOTE]].concat());
}

/// Sets several attributes of a cluster node or remote node, so that they reach the CIB in one update.
pub fn set_together(cx: &mut Context, node: &str, values: &[(&str, &str)]) {
    let mut message = message(&[("task", "update")]);
    let kind = cx.remotes.is_up(node).map(|_| IS_REMOTE);
    for (name, value) in values {
        let op = message.append_element(message.root_id(), "op");
        for (key, text) in update(node, name, value).into_iter().chain(kind) {
            message.set_attribute(op, key, text);
        }
    }
    send(cx, message);
}

/// Sets or deletes an attribute of a cluster node or remote node.
pub fn restore(cx: &mut Context, node: &str, name: &str, former: Option<&str>) {
    let mut pairs = vec![("task", "update"), ("attr_name", name), ("attr_host", node)];
    pairs.extend(former.map(|value| ("attr_value", value)));
    pairs.extend(cx.remotes.is_up(node).map(|_| IS_REMOTE));
    tell(cx, &pairs);
}

/// Asks the attribute managers to delete all attributes of a node.
pub fn drop_all(cx: &mut Context, node: &str) {
    tell(cx, &[("task", "peer-remove"), ("attr_host", node), ("reap", "0")]);
}

/// Marks a node as a remote node for the attribute managers, which need this to derive its id in the CIB.
pub fn mark_remote(cx: &mut Context, node: &str) {
    let nothing = ("attr_name", "probe_complete");
    tell(cx, &[("task", "update"), nothing, ("attr_host", node), IS_REMOTE]);
}

/// Asks the attribute manager to rewrite all transient attributes to the CIB.
pub fn write_anew(cx: &mut Context) {
    tell(cx, &[("task", "refresh")]);
}

/// Clears the fail counts that an action specifies.
pub fn clear_failures(cx: &mut Context, action: &ActionRequest, resource: &str) {
    let mut pairs = vec![
        ("task", "clear-failure"),
        ("attr_resource", resource),
        ("attr_host", &action.on_node),
    ];
    let interval = format!("{}ms", action.meta("CRM_meta_clear_failure_interval").unwrap_or("0"));
    if let Some(operation) = action.meta("CRM_meta_clear_failure_op") {
        pairs.extend([("attr_clear_operation", operation), ("attr_clear_interval", &interval)]);
    }
    tell(cx, &pairs);
}

const IS_REMOTE: (&str, &str) = ("attr_is_remote", "1");

fn update<'t>(node: &'t str, name: &'t str, value: &'t str) -> [(&'t str, &'t str); 4] {
    [("task", "update"), ("attr_name", name), ("attr_value", value), ("attr_host", node)]
}

fn message(pairs: &[(&str, &str)]) -> Document {
    let mut message = Document::new("attrd");
    for (name, value) in pairs {
        message.set_attribute(message.root_id(), name, value);
    }
    message
}

fn tell(cx: &mut Context, pairs: &[(&str, &str)]) {
    send(cx, message(pairs));
}

fn send(cx: &mut Context, message: Document) {
    cx.out.here(SubsystemId::Attributes, AttributesRequest { token: 0, message: message.into() });
}
