//! The operation history and the fail counts in the CIB's status section.

use cib_model::{Document, Element, ElementId};
use policy_engine::transition::FEATURE_SET;

use crate::controller::{Controller, Request};
use crate::fencer::element;
use crate::{Error, ErrorKind, Result};

/// The recorded operations of one resource on one node.
#[derive(Clone, Copy)]
pub(crate) struct History<'d> {
    pub node: &'d str,
    pub resource: &'d str,
    element: Element<'d>,
}

/// An attribute `fail-count-RESOURCE#OPERATION_INTERVAL`, or its `last-failure-` twin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FailureAttribute<'d> {
    pub node: &'d str,
    pub resource: &'d str,
    /// The operation's name and interval in the form `OPERATION_INTERVAL`, such as `monitor_10000`.
    pub operation: &'d str,
    name: &'d str,
    value: &'d str,
}

/// Identifies one run of an operation: the entry's id, call id and transition key.
pub(crate) type Run<'d> = [&'d str; 3];

fn text<'d>(element: Element<'d>, name: &str) -> &'d str {
    element.attribute(name).unwrap_or_default()
}

/// The grandchildren of a section of each `node_state`, with the node's name.
fn per_node<'d>(
    cib: &'d Document,
    section: &'d str,
) -> impl Iterator<Item = (&'d str, Element<'d>)> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    states.flat_map(move |state| {
        let sets = state.children_named(section).flat_map(Element::children);
        sets.flat_map(Element::children).map(move |entry| (text(state, "uname"), entry))
    })
}

pub(crate) fn histories(cib: &Document) -> impl Iterator<Item = History<'_>> {
    per_node(cib, "lrm").map(|(node, element)| History {
        node,
        resource: text(element, "id"),
        element,
    })
}

pub(crate) fn failure_attributes(cib: &Document) -> impl Iterator<Item = FailureAttribute<'_>> {
    failure_pairs(cib).map(|(attribute, _)| attribute)
}

pub(crate) fn failure_pairs(
    cib: &Document,
) -> impl Iterator<Item = (FailureAttribute<'_>, ElementId)> {
    per_node(cib, "transient_attributes").filter_map(|(node, pair)| {
        let name = pair.attribute("name")?;
        let rest =
            name.strip_prefix("fail-count-").or_else(|| name.strip_prefix("last-failure-"))?;
        let (resource, operation) = rest.split_once('#')?;
        Some((
            FailureAttribute { node, resource, operation, name, value: text(pair, "value") },
            pair.id(),
        ))
    })
}

impl<'d> History<'d> {
    pub fn runs(self) -> impl Iterator<Item = Run<'d>> {
        self.element.children_named("lrm_rsc_op").map(run)
    }

    pub fn failed_runs(self) -> impl Iterator<Item = Run<'d>> {
        self.failed_entries().map(run)
    }

    pub fn failed_entries(self) -> impl Iterator<Item = Element<'d>> {
        self.element.children_named("lrm_rsc_op").filter(|entry| has_failed(*entry))
    }

    /// Whether the resource is the connection to a Pacemaker Remote node.
    pub fn is_connection(self) -> bool {
        text(self.element, "provider") == "pacemaker" && text(self.element, "type") == "remote"
    }

    pub fn has_shutdown_lock(self) -> bool {
        !matches!(text(self.element, "shutdown-lock"), "" | "0")
    }

    /// Sends `lrm_delete` or `lrm_fail` for the resource to the node's controller.
    pub fn request(self, controller: &mut Controller, task: &str) -> Result<()> {
        let payload = self.payload();
        let request = Request {
            system: "crmd",
            host: Some(self.node),
            payload: Some(&payload),
            attributes: &[],
        };
        let answer = controller.ask(task, &request)?;
        let entry = answer.root().descendants().find(|entry| entry.name() == "lrm_rsc_op");
        let Some(refusal) = entry.filter(|entry| text(*entry, "op-status") == "4") else {
            return Ok(());
        };
        let reason = refusal.attribute("exit-reason").unwrap_or("no reason given");
        let kind = match reason {
            "Permission denied" => ErrorKind::PermissionDenied,
            _ => ErrorKind::Rejected,
        };
        let History { resource, node, .. } = self;
        Err(Error::new(kind, format!("the controller refused for {resource} on {node}: {reason}")))
    }

    fn payload(self) -> Document {
        let key = format!("{}:0:0:xxxxxxxx-xrsc-opxx-xcrm-resourcexxxx", std::process::id());
        let mut payload = element("rsc_op", &[("transition-key", &key), ("on_node", self.node)]);
        let root = payload.root_id();
        let primitive = payload.append_element(root, "primitive");
        for name in ["id", "class", "provider", "type"] {
            if let Some(value) = self.element.attribute(name) {
                payload.set_attribute(primitive, name, value);
            }
        }
        let attributes = [("crm_feature_set", FEATURE_SET), ("CRM_meta_timeout", "60000")];
        payload.copy_subtree(root, element("attributes", &attributes).root());
        payload
    }
}

fn run(entry: Element<'_>) -> Run<'_> {
    ["id", "call-id", "transition-key"].map(|name| text(entry, name))
}

fn has_failed(entry: Element<'_>) -> bool {
    let number = |name| text(entry, name).parse::<i32>().unwrap_or(0);
    let expected = text(entry, "transition-key").split(':').nth(2).and_then(|rc| rc.parse().ok());
    let code = number("rc-code");
    let is_probe = text(entry, "operation") == "monitor" && number("interval") == 0;
    let is_fine = Some(code) == expected || code == 0 || is_probe && matches!(code, 7 | 8);
    number("op-status") > 1 || number("op-status") == 0 && !is_fine
}
