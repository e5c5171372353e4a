//! The questions that a simulation asks about quorum and fencing. Other crates have the code that decides them.

pub use super::basis::{Basis, Condition, Topic};
use cib_model::{DateTime, Document};
use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

/// What is known of a cluster beyond its CIB, such as its votes.
pub trait Infrastructure: Debug + Send + Sync + RefUnwindSafe {
    /// Quorum and fencing under the configuration of `cib`.
    fn model(&self, cib: &Document, now: DateTime) -> Arc<dyn Model>;
}

/// Quorum and fencing under one configuration.
pub trait Model: Debug + Send + Sync + RefUnwindSafe {
    /// Whether a partition has quorum.
    fn quorum(&self, partition: &Partition<'_>) -> Answer;
    /// Whether a node's watchdog resets it when it loses quorum.
    fn resets_without_quorum(&self, node: &str) -> bool;
    /// Whether a node is fenced, and after which configured delay.
    fn fence(&self, request: &FenceRequest<'_>) -> (Answer, Delay);
    /// Whether a node that can be fenced cannot be once it has lost power.
    fn needs_power(&self, _request: &FenceRequest<'_>) -> bool {
        false
    }

    /// Whether the device lets only one node succeed if two fence each other, as a disk reservation or a watchdog does.
    fn decides_race(&self, _request: &FenceRequest<'_>) -> bool {
        false
    }

    /// What the fencing takes from a target that it leaves running. `None` if it stops the target.
    fn isolation(&self, _request: &FenceRequest<'_>) -> Option<Isolation> {
        None
    }

    /// Whether the status of a later state may change the answers.
    fn is_outdated_by(&self, _cib: &Document) -> bool {
        false
    }
}

/// The effect of fence devices that leave their target running.
#[derive(Debug, Clone)]
pub struct Isolation {
    /// The target loses its shared disks.
    pub storage: bool,
    /// The target loses its network.
    pub network: bool,
    /// A clause that names the devices and what they do.
    pub cause: String,
}

/// A new membership of cluster nodes.
#[derive(Debug, Clone, Copy)]
pub struct Partition<'p> {
    /// The previous members.
    pub before: &'p [String],
    /// Whether they had quorum.
    pub had_quorum: bool,
    /// The new members.
    pub members: &'p [String],
    /// The nodes that keep running on the other side of a network split.
    pub rivals: &'p [String],
}

/// A request of the DC to fence a node.
#[derive(Debug, Clone, Copy)]
pub struct FenceRequest<'r> {
    /// A cluster node or remote node.
    pub target: &'r str,
    /// `reboot` or `off`.
    pub action: &'r str,
    /// The members of the DC's partition, which may include the target.
    pub members: &'r [String],
    /// Whether they have quorum.
    pub has_quorum: bool,
}

/// The range of a delay, in seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Delay {
    /// Without the random part.
    pub min: u64,
    /// With all of the random part.
    pub max: u64,
}

/// A decision, and what it assumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// Whether there is quorum, or whether the node is fenced.
    pub decision: Decision,
    /// Clauses, such as `the fence devices work`.
    pub assumed: Vec<String>,
}

/// Each reason is a clause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Yes.
    Yes,
    /// Yes, if these facts are true. The input does not have them.
    If(Vec<Condition>),
    /// It depends on timing, or on a test that gave no result. The simulation continues as for yes.
    Unknown(String),
    /// No.
    No(String),
    /// No, and the attempt may take down a healthy node.
    Harmful(String),
}

impl Decision {
    /// Whether the simulation continues as for yes.
    pub fn is_possible(&self) -> bool {
        matches!(self, Decision::Yes | Decision::If(_) | Decision::Unknown(_))
    }
}
