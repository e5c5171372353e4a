//! Actions that were executed in a simulation.

use crate::report::text::Entry;
use serde::Serialize;

/// One executed action, or an attribute that was set because of it.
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
        /// Name of the resource as history has it.
        resource: String,
        /// Name of the task.
        op: String,
        /// Name of the node.
        node: String,
        /// Milliseconds; 0 if it does not recur.
        interval_ms: u64,
    },
    /// An action of the controller, such as the shutdown of a node.
    Cluster {
        /// Name of the task.
        task: String,
        /// Name of the node.
        node: String,
        /// Id of the resource, if it concerns one.
        resource: Option<String>,
    },
    /// A node was fenced or unfenced.
    Fencing {
        /// Name of the node.
        target: String,
        /// `reboot`, `off` or `on`.
        op: String,
    },
    /// An action failed because the user asked for it.
    Pretended {
        /// Number of the action in the graph.
        action: u32,
        /// Exit code that it returned.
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

impl Step {
    /// The line of the report.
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
