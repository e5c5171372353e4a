//! Actions that were executed in a simulation.

use crate::report::text::Entry;
use crate::transition::{ClusterTask, FenceTask};
use serde::{Serialize, Serializer};
use std::fmt::Display;

/// One action executed in a simulation, or a node attribute that was set as a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Step {
    /// A pseudo-action, which has no effect on its own.
    Pseudo {
        /// Operation key, like `web_running_0`.
        task: String,
        /// Name of the guest node if the action fences one.
        node: Option<String>,
    },
    /// An operation of a resource agent.
    Resource {
        /// The resource's id in the operation history.
        resource: String,
        /// The operation name, such as `start`.
        op: String,
        /// Name of the node.
        node: String,
        /// The operation's interval in milliseconds; 0 if it is not recurring.
        interval_ms: u64,
    },
    /// An action of the controller, such as the shutdown of a node.
    Cluster {
        /// The task, which is never fencing.
        #[serde(serialize_with = "as_text")]
        task: ClusterTask,
        /// Name of the node.
        node: String,
        /// The id of the affected resource, if any.
        resource: Option<String>,
    },
    /// A node was fenced or unfenced.
    Fencing {
        /// Name of the node.
        target: String,
        /// The fencing action.
        #[serde(serialize_with = "as_text")]
        op: FenceTask,
    },
    /// An action was made to fail at the user's request (`crm_simulate --op-fail`).
    Pretended {
        /// Number of the action in the graph.
        action: u32,
        /// The simulated exit code.
        rc: i32,
    },
    /// A transient node attribute was set.
    Attribute {
        /// Name of the attribute.
        name: String,
        /// New value.
        value: String,
        /// The id of the node in the CIB, such as `1`.
        node_id: String,
    },
}

pub(super) fn as_text<S: Serializer>(value: &impl Display, out: S) -> Result<S::Ok, S::Error> {
    out.collect_str(value)
}

impl Step {
    /// Formats the step as a line of the simulation report.
    pub fn entry(&self) -> Entry {
        Entry::item(match self {
            Step::Pseudo { task, node } => {
                let on = node.as_ref().map(|n| format!(" on {n}")).unwrap_or_default();
                format!("Pseudo action:   {task}{on}")
            }
            Step::Resource { resource, op, node, interval_ms: 0 } => {
                format!("Resource action: {resource:<15} {op} on {node}")
            }
            Step::Resource { resource, op, node, interval_ms } => {
                format!("Resource action: {resource:<15} {op}={interval_ms} on {node}")
            }
            Step::Cluster { task, node, resource: Some(r) } => {
                format!("Cluster action:  {task} for {r} on {node}")
            }
            Step::Cluster { task, node, resource: None } => {
                format!("Cluster action:  {task} on {node}")
            }
            Step::Fencing { target, op } => format!("Fencing {target} ({op})"),
            Step::Pretended { action, rc } => {
                return Entry::Info(format!("Pretending action {action} failed with rc={rc}"));
            }
            Step::Attribute { name, value, node_id } => {
                format!("Injecting attribute {name}={value} into /node_state '{node_id}'")
            }
        })
    }
}
