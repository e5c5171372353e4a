//! The result of the analysis. Serialised, it is the output of `why --json`; displayed, that of `why`.

#![allow(missing_docs, reason = "fields are documented where the name does not suffice")]

use std::collections::BTreeMap;

use serde::Serialize;

use crate::event::{ConfigurationChange, Event, Failure, Operation};
use crate::exchange::Missing;
use crate::refusal::RefusedAction;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The node or resource that was asked for; empty for the whole cluster.
    pub subject: String,
    /// Whether any record mentions it.
    pub is_known: bool,
    /// The latest first.
    pub incidents: Vec<Incident>,
    /// How many more the records hold.
    pub earlier_incidents: usize,
    /// The actions that the start gate still refuses.
    pub refusals: Vec<RefusedAction>,
    pub near_misses: Vec<NearMiss>,
    /// The nodes whose records were read.
    pub records: Vec<String>,
    pub missing: Vec<Missing>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Incident {
    /// Since 1970.
    pub began_ms: i64,
    pub cause: Cause,
    /// The cause as a sentence.
    pub summary: String,
    /// How many recorded incidents of the subject have the same cause, this one included.
    pub occurrences: usize,
    /// Why fencing failed or was delayed, as sentences.
    pub fencing: Vec<String>,
    pub timeline: Vec<Step>,
    pub outages: Vec<Outage>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Step {
    /// Since the incident began.
    pub offset_ms: i64,
    pub recorded_by: String,
    pub text: String,
    pub event: Event,
}

/// A time in which something was not available.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Outage {
    #[serde(flatten)]
    pub of: Unavailable,
    /// The node on which it began.
    pub node: String,
    /// Its start, since the incident began.
    pub offset_ms: i64,
    /// `None` if no recovery is recorded.
    pub duration_ms: Option<i64>,
    pub recovered_on: Option<String>,
    /// No node recorded its start, so it is counted from the last event before it.
    pub is_upper_bound: bool,
    /// By how much it may have begun earlier, between two monitors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unnoticed_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "of", rename_all = "snake_case")]
pub enum Unavailable {
    /// The node's membership.
    Node,
    Link {
        link: u8,
    },
    /// A resource, or one instance of a clone.
    Resource {
        resource: String,
    },
    PromotedRole {
        resource: String,
    },
    /// No outage that the cluster could see: the time is that of the live migration.
    Migration {
        resource: String,
    },
}

impl Unavailable {
    pub fn resource(&self) -> Option<&str> {
        match self {
            Unavailable::Resource { resource }
            | Unavailable::PromotedRole { resource }
            | Unavailable::Migration { resource } => Some(resource),
            Unavailable::Node | Unavailable::Link { .. } => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Cause {
    /// No node was left running, unless one whose end is unknown.
    ClusterDown {
        nodes: BTreeMap<NodeEnd, Vec<String>>,
    },
    /// The node recorded that it did not run.
    Stalled {
        node: String,
        duration_ms: u64,
        token_ms: u64,
    },
    /// The node recorded that it could not reach the others.
    Partition {
        node: String,
    },
    /// The node's record ends without a warning, and continues after a reboot: power loss, crash, or freeze.
    Halted {
        node: String,
    },
    /// The same without a reboot.
    DaemonExited {
        node: String,
    },
    /// Not known: the node stopped responding, and no record shows why.
    Silent {
        node: String,
    },
    Shutdown {
        node: String,
    },
    FenceRequest {
        node: String,
        client: String,
        origin: String,
    },
    SubsystemExited {
        node: String,
        subsystem: String,
    },
    /// One of several links failed between these pairs of nodes.
    LinkDown {
        link: u8,
        between: Vec<[String; 2]>,
    },
    OperationFailed {
        resource: String,
        node: String,
        action: String,
        failure: Failure,
        exit_reason: Option<String>,
    },
    Configuration(ConfigurationChange),
    Attribute {
        node: String,
        name: String,
    },
    Cleanup {
        node: String,
    },
    /// Records of older releases name no tickets.
    Ticket {
        tickets: Vec<String>,
    },
    Refused(RefusedAction),
    NodeJoined {
        node: String,
    },
    QuorumLost,
    /// Not known. The candidates, if any, happened at the same time.
    Unknown {
        candidates: Vec<Cause>,
    },
}

/// How a node went down when the whole cluster did.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeEnd {
    FencedEachOther,
    Halted,
    DaemonExited,
    Fenced,
    Shutdown,
    Unknown,
}

impl Cause {
    pub(crate) fn of_failure(operation: &Operation) -> Option<Cause> {
        let Operation { resource, node, action, failure, exit_reason, .. } = operation.clone();
        Some(Cause::OperationFailed { resource, node, action, failure: failure?, exit_reason })
    }

    pub fn is_known(&self) -> bool {
        !matches!(self, Cause::Silent { .. } | Cause::Unknown { .. })
    }
}

/// How often more than half of a timeout was used without consequences.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NearMiss {
    #[serde(flatten)]
    pub of: Timeout,
    pub node: String,
    pub count: usize,
    pub worst_ms: u64,
    /// The timeout that applied to the worst.
    pub timeout_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "of", rename_all = "snake_case")]
pub enum Timeout {
    Token,
    Operation { resource: String, action: String },
}
