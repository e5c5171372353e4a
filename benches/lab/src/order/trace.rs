//! The oracle's input: what happened in a cluster, as seen from outside it.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// Events in the order in which they happened, each with the time since the cluster's start.
pub type Trace = Vec<(Duration, Event)>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The `configuration` element that is in force from now on, as XML.
    Configured(String),
    Began(Call),
    /// The call with this id exited; without a status if it was killed. A power loss ends calls without this event.
    Ended {
        id: u64,
        status: Option<u8>,
    },
    /// A service died by itself.
    Crashed {
        node: String,
        resource: String,
    },
    /// The node has a fault that may get it fenced, such as a power loss, a partition or a killed subsystem.
    Faulted(String),
    /// The node or guest lost power, for whatever reason.
    PoweredOff(String),
    /// The node or guest boots. The faults for which it was fenced are over.
    PoweredOn(String),
    /// A fence agent succeeded against the node. `PoweredOff` follows if it had power.
    Fenced(String),
    /// The DC loses power, its controller or its peers, and with that its transition.
    DcLost,
    /// The network is cut between nodes.
    Partitioned,
}

impl fmt::Display for Event {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Configured(_) => out.write_str("Configured"),
            Event::Began(call @ Call { id, node, resource, action, .. }) => {
                write!(out, "Began {id}: {action} {resource}@{node}")?;
                let subjects = format!("notify_{}_uname", call.variable("notify_operation"));
                let details = ["migrate_target", "notify_type", "notify_operation", &subjects];
                details
                    .iter()
                    .filter_map(|name| call.meta.get(*name))
                    .try_for_each(|value| write!(out, " {value}"))
            }
            _ => write!(out, "{self:?}"),
        }
    }
}

/// A call of a resource agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// Unique in its trace.
    pub id: u64,
    pub node: String,
    /// Has an instance number only in a globally unique clone.
    pub resource: String,
    pub action: String,
    /// The `CRM_meta_` variables without that prefix. The oracle reads `interval`, `migrate_*` and `notify_*`.
    pub meta: BTreeMap<String, String>,
}

impl Call {
    pub(super) fn variable(&self, name: &str) -> &str {
        self.meta.get(name).map_or("", String::as_str)
    }

    /// The action and its node. A migration counts as a start on its target.
    pub(super) fn effect(&self) -> (&str, &str) {
        match self.action.as_str() {
            "migrate_to" => ("start", self.variable("migrate_target")),
            action => (action, &self.node),
        }
    }
}
