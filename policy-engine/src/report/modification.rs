//! The CIB changes made by events injected into a simulation, as listed in the simulator's report.

use super::step::Step;
use serde::{Serialize, Serializer};
use std::fmt;

/// An injected event, or an attribute that was written because of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Modification {
    /// `have-quorum` was set to this value.
    Quorum(String),
    /// The cluster option `have-watchdog` was set to this value.
    Watchdog(String),
    /// A node joined or left.
    Node {
        /// Name of the node.
        node: String,
        /// Whether the node joined, shut down cleanly or failed.
        change: NodeChange,
    },
    /// The state of a ticket changed.
    Ticket {
        /// Id of the ticket.
        ticket: String,
        /// What happened to the ticket.
        change: TicketChange,
    },
    /// An operation result was injected. Holds the specification as the user gave it.
    Operation(String),
    /// A `fail-count-*` or `last-failure-*` node attribute was set as the result of an injected failure.
    Wrote(Step),
}

/// A change of a node's membership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeChange {
    /// The node joins the cluster.
    Online,
    /// The node shuts down cleanly.
    Offline,
    /// The node fails and becomes unclean.
    Failing,
}

impl NodeChange {
    /// The keyword for this change in XML output.
    pub fn name(self) -> &'static str {
        match self {
            NodeChange::Online => "Online",
            NodeChange::Offline => "Offline",
            NodeChange::Failing => "Failing",
        }
    }
}

/// A change of a ticket's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub enum TicketChange {
    /// The ticket is granted to this site.
    Grant,
    /// The ticket is revoked from this site.
    Revoke,
    /// The ticket is put in standby.
    Standby,
    /// The ticket is taken out of standby.
    Activate,
}

impl TicketChange {
    /// The keyword for this change in XML output.
    pub fn name(self) -> &'static str {
        match self {
            TicketChange::Grant => "Granting",
            TicketChange::Revoke => "Revoking",
            TicketChange::Standby => "Standby",
            TicketChange::Activate => "Activating",
        }
    }
}

impl fmt::Display for Modification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Modification::Quorum(value) => write!(f, "Setting quorum: {value}"),
            Modification::Watchdog(value) => write!(f, "Setting watchdog: {value}"),
            Modification::Node { node, change } => match change {
                NodeChange::Online => write!(f, "Bringing node {node} online"),
                NodeChange::Offline => write!(f, "Taking node {node} offline"),
                NodeChange::Failing => write!(f, "Failing node {node}"),
            },
            Modification::Ticket { ticket, change: TicketChange::Standby } => {
                write!(f, "Making ticket {ticket} standby")
            }
            Modification::Ticket { ticket, change } => {
                write!(f, "{} ticket {ticket}", change.name())
            }
            Modification::Operation(spec) => write!(f, "Injecting {spec} into the configuration"),
            Modification::Wrote(step) => f.write_str(&step.entry().text()),
        }
    }
}

/// Written as the line that the report has.
impl Serialize for Modification {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
