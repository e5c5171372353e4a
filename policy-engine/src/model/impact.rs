//! What a scenario does to a service.

use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The result of a scenario for one service, from best to worst. The clients of a promotable clone use its promoted
/// instances.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Impact {
    /// An instance serves throughout. A live migration is no interruption.
    Untouched,
    /// It stops serving, and serves again at the end.
    Interrupted,
    /// It does not serve at the end, or not safely.
    Down,
}

impl fmt::Display for Impact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Impact::Untouched => "untouched",
            Impact::Interrupted => "interrupted",
            Impact::Down => "down",
        })
    }
}

/// A service that a scenario interrupts, takes down, or leaves with reduced redundancy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Affected {
    /// The id of a primitive, or of a bundle that has none. The instances of a clone are one service, unless they are
    /// addresses in a unique clone.
    pub resource: String,
    /// Its result.
    pub impact: Impact,
    /// Whether it loses a replica, for good or for a time, while others run.
    pub reduced_redundancy: bool,
    /// Whether it is interrupted or down although neither it nor its node has failed.
    pub collateral: bool,
    /// Whether it is down, and a suppression of `service-down` accepts that.
    pub accepted: bool,
    /// One sentence, which names the service.
    pub reason: String,
}

/// The name of a resource in a placement, and a node.
pub(crate) type Instance = (String, String);

/// The failures that a placement does not show.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Damage {
    /// The nodes that have failed in this step.
    pub nodes: BTreeSet<String>,
    /// The instances that have died in this step.
    pub killed: BTreeSet<Instance>,
    /// Those that have died in this step or an earlier one, and were not started again.
    pub dead: BTreeSet<Instance>,
    /// Those that the final status shows as active and failed.
    pub failed: BTreeSet<Instance>,
    /// Whether fencing has left a node running.
    pub has_isolated: bool,
    /// The resources that keep running on a fenced node.
    pub left_running: BTreeMap<String, LeftRunning>,
    /// Whether these are all that the harm of the result concerns.
    pub is_harm_limited: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LeftRunning {
    /// The fenced node.
    pub node: String,
    /// A clause that can follow "because".
    pub cause: String,
    /// The nodes on which other instances of an anonymous clone had the same role.
    pub peers: BTreeSet<String>,
}

impl LeftRunning {
    pub fn harm(&self, resource: &str) -> String {
        format!("{resource} is active twice: {} keeps running, because {}", self.node, self.cause)
    }
}

impl Damage {
    pub fn is_broken(&self, resource: &str, node: &str) -> bool {
        let mut broken = self.dead.iter().chain(&self.failed);
        broken.any(|(id, on)| id == resource && on == node)
    }
}
