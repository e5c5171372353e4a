//! What a node records. No event holds a parameter value or an attribute value, because either may be a secret. Text
//! written by an agent passes through [`agent_text`].
//!
//! These types are the stored format: add variants, or fields with `#[serde(default)]`, and rename nothing.

#![allow(missing_docs, reason = "fields are documented where the name does not suffice")]

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::refusal::RefusedAction;

/// An agent's message as it may be recorded: masked, on one line, and bounded. `None` if it is empty.
pub fn agent_text(text: &str) -> Option<String> {
    const MAX_CHARS: usize = 256;
    let masked = crate::secrets::mask(text.trim()).replace(char::is_control, " ");
    (!masked.is_empty()).then(|| masked.chars().take(MAX_CHARS).collect())
}

/// The number of the [`Event::Link`] that stands for the quorum device's vote. The ring's links are 0 to 7.
pub const DEVICE_LINK: u8 = u8::MAX;

/// An event with its origin and position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The node that recorded it.
    pub node: String,
    /// Distinguishes the starts of that node's daemon.
    pub run: u32,
    /// Counts the entries of a run.
    pub serial: u64,
    pub position: Position,
    /// On the run's monotonic clock.
    pub uptime_ms: u64,
    /// Since 1970. Never used for ordering.
    pub wall_ms: u64,
    pub event: Event,
}

/// A point in the cluster's total order. If a message leads from one event to another, the second has the greater one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    pub ring: RingId,
    /// The last packet of that ring that the node had delivered.
    pub packet: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RingId {
    pub sequence: u64,
    pub representative: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Event {
    /// Messaging started. `same_boot`: it has run before since the host booted.
    Started {
        same_boot: bool,
    },
    /// Messaging left the ring cleanly.
    Stopped,
    /// A subsystem's process exited or was killed.
    SubsystemExited {
        subsystem: String,
    },
    /// A new ring is installed.
    Ring(Ring),
    /// Quorum was calculated for a new ring, or has changed.
    Quorum {
        quorate: bool,
        members: Vec<String>,
    },
    /// Messaging did not run for this long.
    Stalled {
        duration_ms: u64,
        token_ms: u64,
    },
    /// Half the token timeout has passed without a token, while messaging was running.
    TokenOverdue,
    /// After a disturbance, the token has circulated normally for one token timeout.
    Steady {
        longest_gap_ms: u64,
        token_ms: u64,
    },
    /// A link to a peer changed state; `working` links to that peer are up now.
    Link {
        peer: String,
        link: u8,
        up: bool,
        working: usize,
    },
    /// A node asked the DC to move its resources away.
    ShutdownRequested {
        node: String,
    },
    /// The DC is about to execute a transition.
    Decision(Decision),
    Operation(Operation),
    /// The DC has learnt of a refusal. Its retries are not recorded.
    Refused(RefusedAction),
    /// The action has run or is no longer scheduled, or its obstacle has changed.
    RefusalEnded(RefusedAction),
    /// An operation used more than half of its timeout and did not time out, or a notification timed out.
    SlowOperation(SlowOperation),
    /// A client asked this node's fencer. `client` is `None` for the DC.
    FenceRequested {
        target: String,
        client: Option<String>,
    },
    /// This node ran the agent of a fence device.
    FenceAgentStarted {
        target: String,
        device: String,
    },
    /// That agent failed. The operation may go on with another attempt or device.
    FenceAgentFailed {
        target: String,
        device: String,
        reason: String,
    },
    FenceDelayed {
        target: String,
        reason: String,
    },
    /// A fence operation completed. `executor` is the node that ran the agent.
    Fenced {
        target: String,
        operation: String,
        action: String,
        executor: Option<String>,
        ok: bool,
        /// Why it failed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    Collective(Collective),
    ConfigurationChanged(ConfigurationChange),
    /// The DC delays the start or promotion of resources until an action, such as `stop of web on anna`, has completed.
    Delayed {
        resources: BTreeSet<String>,
        action: String,
    },
    /// The DC is about to be fenced because of its node attribute `terminate`.
    TerminateRequested {
        node: String,
    },
    /// The node has stopped feeding its watchdog for this reason, or has resumed it.
    Keepalives {
        suspended: Option<String>,
    },
    /// An event of a later release.
    #[serde(other)]
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ring {
    pub previous: RingId,
    pub members: Vec<String>,
    /// Members of the previous ring that did not move to this one together with the recording node.
    pub left: Vec<String>,
    /// From the last token of the previous ring until now.
    pub silence_ms: u64,
    pub token_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// `NUMBER:UUID`, as in the transition keys of its actions.
    pub transition: String,
    /// The file with the scheduler's input.
    pub input: Option<String>,
    /// Everything that the DC has reacted to since it was last idle.
    pub triggers: Vec<Trigger>,
    pub fencing: Vec<PlannedFencing>,
}

/// A group, clone or bundle. The DC records it when it changes, and with each transition that acts on it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Collective {
    pub id: String,
    pub primitives: Vec<String>,
    pub is_bundle: bool,
}

/// A node that a transition fences, and the resources that it loses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedFencing {
    pub node: String,
    pub active: Vec<String>,
    pub promoted: Vec<String>,
}

/// A reason for the DC to schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Trigger {
    /// The node's controller has left.
    NodeLeft {
        node: String,
    },
    NodeJoined {
        node: String,
    },
    Shutdown {
        node: String,
    },
    /// Fenced on the request of a client other than the DC.
    Fenced {
        node: String,
    },
    QuorumLost,
    Failure {
        resource: String,
        node: String,
        action: String,
    },
    /// All configuration changes from this `admin_epoch` and `epoch` on.
    Configuration {
        version: [i64; 2],
    },
    /// A transient node attribute changed.
    Attribute {
        node: String,
        name: String,
    },
    /// A fail count was cleared.
    Cleanup {
        node: String,
    },
    Ticket {
        #[serde(default)]
        tickets: BTreeSet<String>,
    },
    /// More triggers than fit into the list, or one of a later release.
    #[serde(other)]
    Other,
}

/// The result of a resource operation, from the node that ran it or as the DC saw it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    pub resource: String,
    pub node: String,
    pub action: String,
    /// The transition key.
    pub key: String,
    /// The executor's call id.
    pub call: i64,
    pub failure: Option<Failure>,
    /// Recorded only for a failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_reason: Option<String>,
    /// Known only to the node that ran it.
    pub duration_ms: Option<u64>,
    /// Recorded only for a monitor that timed out, or whose earlier failures were tolerated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub onset: Option<Onset>,
}

/// How long before a failed monitor's result the resource broke: between its last good check and its first failed one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Onset {
    pub at_least_ms: u64,
    pub at_most_ms: u64,
}

impl Operation {
    /// Its transition, as [`Decision::transition`] names it.
    pub fn transition(&self) -> Option<String> {
        let mut parts = self.key.split(':');
        let (number, uuid) = (parts.nth(1)?, parts.nth(1)?);
        Some(format!("{number}:{uuid}"))
    }
}

/// The OCF exit code and execution status, numbered as in the CIB.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub exit: i32,
    pub status: i32,
}

impl Failure {
    /// No result yet, as when a monitor finds a systemd unit between two states.
    pub fn is_pending(self) -> bool {
        self.status == -1
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlowOperation {
    pub resource: String,
    pub action: String,
    pub duration_ms: u64,
    pub timeout_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigurationChange {
    /// `admin_epoch` and `epoch` after the change.
    pub version: [i64; 2],
    /// `None` for root and the cluster user, which the CIB manager does not distinguish.
    pub user: Option<String>,
    pub client: String,
    /// The node on which the client ran.
    pub origin: String,
    /// The first few edits.
    pub edits: Vec<Edit>,
    /// How many more there were.
    pub more: usize,
}

impl ConfigurationChange {
    /// If `roll` made the change, its edits other than those of its own record.
    pub(crate) fn edits_of_roll(&self) -> Option<Vec<Edit>> {
        let is_record =
            |edit: &Edit| edit.id.as_ref().is_some_and(|id| id.starts_with("understudy-roll"));
        (self.client == "roll")
            .then(|| self.edits.iter().filter(|edit| !is_record(edit)).cloned().collect())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    pub kind: EditKind,
    /// The XML element's name.
    pub element: String,
    pub id: Option<String>,
    /// Settings that cannot be secret, such as `node=anna score=-INFINITY`.
    pub detail: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EditKind {
    Created,
    Modified,
    Deleted,
    Moved,
}
