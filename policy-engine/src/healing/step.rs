//! The steps of self-healing, and their effect on a CIB.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::records::Records;
use cib_model::{Document, Element};
use serde::{Deserialize, Serialize};

use super::{failure_attributes, failures, per_node};
use crate::transition::{ActionResource, GraphAction};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Step {
    /// Replace all records of a type.
    Record(Records),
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
        value: Option<String>,
    },
    RepeatStop(GraphAction),
    /// Log the reason for the other steps.
    Report(Decision),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    Retry { resource: String, nodes: Vec<String>, attempt: u32 },
    Forget { resource: String, node: String },
    LeaveLink { resource: String, node: String, link: String },
}

/// Edits a copy of the CIB as the steps would, if probes find nothing new and a stop fails again.
pub fn apply(steps: &[Step], cib: &mut Document) {
    let (mut cleared, mut values) = (BTreeSet::new(), BTreeMap::new());
    for step in steps {
        match step {
            Step::Record(records) => records.write(cib),
            Step::Probe { resource: ActionResource { id: resource, .. }, node }
            | Step::RemoveFailure { resource, node } => _ = cleared.insert((&**resource, &**node)),
            Step::SetAttribute { node, name, value } => {
                _ = values.insert((&**node, &**name), value)
            }
            Step::RepeatStop(_) | Step::Report(_) => {}
        }
    }
    if cleared.is_empty() && values.is_empty() {
        return;
    }
    let entries = failures(cib).filter(|it| cleared.contains(&(it.resource, it.node)));
    let pairs = failure_attributes(cib).filter(|it| values.contains_key(&(it.node, it.name)));
    for old in Vec::from_iter(entries.map(|it| it.element).chain(pairs.map(|it| it.element))) {
        cib.remove(old);
    }
    let sets =
        per_node(cib, "instance_attributes").map(|(node, set)| (node.to_owned(), Element::id(set)));
    let sets = BTreeMap::from_iter(sets);
    for ((node, name), value) in values {
        if let Some((set, value)) = sets.get(node).zip(value.as_deref()) {
            let pair = cib.append_element(*set, "nvpair");
            for (key, text) in
                [("id", &*format!("{node}-{name}")), ("name", name), ("value", value)]
            {
                cib.set_attribute(pair, key, text);
            }
        }
    }
}
