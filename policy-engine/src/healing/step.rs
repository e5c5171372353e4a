//! The steps of self-healing, and their effect on a CIB.

use std::collections::BTreeSet;

use cib_model::self_healing::{Kind, Record};
use cib_model::{Document, Element};

use super::{failure_attributes, failures, per_node};
use crate::transition::{ActionResource, GraphAction};

#[derive(Debug, Clone)]
pub enum Step {
    /// Replace all records of a kind.
    Record(Kind, BTreeSet<Record>),
    /// Erase a resource's history on a node, so that the scheduler probes it there.
    Probe {
        resource: ActionResource,
        node: String,
    },
    /// Remove a resource's last failure from its history on a node.
    RemoveFailure {
        resource: String,
        node: String,
    },
    /// Set or delete a fail count or the time of a failure.
    SetAttribute {
        node: String,
        name: String,
        value: Option<&'static str>,
    },
    RepeatStop(GraphAction),
    /// Log the reason for the other steps.
    Report(Decision),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    Retry { resource: String, nodes: Vec<String>, attempt: u32 },
    Forget { resource: String, node: String },
    LeaveLink { resource: String, node: String, link: String },
}

impl Step {
    /// Edits a copy of the CIB as the step would, if probes find nothing new and a stop fails again.
    pub fn apply(&self, cib: &mut Document) {
        match self {
            Step::Record(kind, records) => kind.write(cib, records),
            Step::Probe { resource: ActionResource { id: resource, .. }, node }
            | Step::RemoveFailure { resource, node } => {
                let own = failures(cib)
                    .filter(|failure| failure.resource == resource && failure.node == node);
                for entry in Vec::from_iter(own.map(|failure| failure.element)) {
                    cib.remove(entry);
                }
            }
            Step::SetAttribute { node, name, value } => {
                let old = failure_attributes(cib).find(|old| old.node == node && old.name == name);
                if let Some(pair) = old.map(|old| old.element) {
                    cib.remove(pair);
                }
                let set = per_node(cib, "instance_attributes").find(|(on, _)| on == node);
                if let Some((set, value)) = set.map(|(_, set)| Element::id(set)).zip(*value) {
                    let pair = cib.append_element(set, "nvpair");
                    for (key, text) in
                        [("id", &*format!("{node}-{name}")), ("name", name), ("value", value)]
                    {
                        cib.set_attribute(pair, key, text);
                    }
                }
            }
            Step::RepeatStop(_) | Step::Report(_) => {}
        }
    }
}
