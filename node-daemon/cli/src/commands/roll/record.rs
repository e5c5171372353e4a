//! The state of a roll. Every user who may read the CIB sees it, so it has neither the command nor its output.
//!
//! A roll may upgrade the nodes that read it, so these types may only gain fields that have defaults.

use std::collections::{BTreeMap, BTreeSet};

use cluster_policy::drill::Method;
use serde::{Deserialize, Serialize};

/// A roll as it is stored in the CIB, as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub(crate) id: u64,
    /// Counts the changes. A change is made only to the revision from which it was derived.
    pub revision: u32,
    pub(crate) state: State,
    pub(crate) options: Options,
    pub(crate) steps: Vec<Step>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Running(Driver),
    Stopped(String),
    Finished,
    Aborted,
}

/// The one process that may advance the roll.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Driver {
    pub node: String,
    /// The revision that appointed it.
    pub since: u32,
}

/// Timeouts are in seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    pub timeout: u64,
    pub command_timeout: u64,
    pub boot_timeout: u64,
    pub expect_reboot: bool,
    /// Resources that may be down while a node is drained.
    pub allow_stop: BTreeSet<String>,
    /// Codes of health findings.
    pub ignore: BTreeSet<String>,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            timeout: 600,
            command_timeout: 3600,
            boot_timeout: 1200,
            expect_reboot: false,
            allow_stop: BTreeSet::new(),
            ignore: BTreeSet::new(),
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    pub node: String,
    pub phase: Phase,
    /// The node runs the command at most once for each value.
    pub attempt: u32,
    /// The administrator has accepted the node as the command left it.
    pub accepted: bool,
    /// Set while the roll holds the node in standby.
    pub standby: Option<Standby>,
    pub baseline: Baseline,
    /// For `drill --fence`: the methods that are still to be tested, in place of the command.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tests: Vec<Method>,
    /// How long the devices of the first of them took.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fenced_in_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    #[default]
    Waiting,
    Draining,
    /// The command may have started.
    Running,
    /// The command has succeeded, and the node may reboot.
    Returning,
    /// The standby is undone.
    Recovering,
    Done,
    Skipped,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standby {
    /// The earlier value of the permanent node attribute, such as `off`.
    pub previous: Option<String>,
}

/// The cluster before a node was drained.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    pub instances: Instances,
    /// The resources that had failures.
    pub failures: BTreeSet<String>,
    /// How often the node had been fenced.
    pub fencings: usize,
    /// When those were counted, in seconds since 1970. The stored records of 0.3.0 lack it.
    #[serde(default)]
    pub(super) time: i64,
}

/// How many instances of each resource run, and how many of them are promoted.
pub type Instances = BTreeMap<String, (usize, usize)>;

impl Record {
    pub(crate) fn new(id: u64, options: Options, nodes: impl Iterator<Item = String>) -> Record {
        let steps = nodes.map(|node| Step { node, ..Step::default() }).collect();
        let state = State::Stopped("it has not been started".to_owned());
        Record { id, revision: 0, state, options, steps }
    }

    /// The first step that is not complete.
    pub fn current(&self) -> Option<&Step> {
        self.steps.iter().find(|step| step.phase < Phase::Done)
    }

    /// The next revision, with a change to the current step.
    pub fn with_step(&self, change: impl FnOnce(&mut Step)) -> Record {
        let mut next = self.with_state(self.state.clone());
        if let Some(step) = next.steps.iter_mut().find(|step| step.phase < Phase::Done) {
            change(step);
            if step.phase == Phase::Waiting || step.phase >= Phase::Done {
                step.baseline = Baseline::default();
            }
        }
        next
    }

    /// The next revision, in another state.
    pub fn with_state(&self, state: State) -> Record {
        Record { revision: self.revision.wrapping_add(1), state, ..self.clone() }
    }

    /// The nodes that can drive the current step, those first that the roll will need last.
    pub fn drivers(&self, online: &[String]) -> Vec<String> {
        let to_come = self.steps.iter().filter(|step| step.phase < Phase::Done);
        let to_come: Vec<&String> = to_come.map(|step| &step.node).collect();
        let others = online.iter().filter(|node| !to_come.contains(node));
        let later = to_come.iter().skip(1).rev().copied().filter(|node| online.contains(node));
        others.chain(later).cloned().collect()
    }

    /// Such as `stopped at n2 after 1 of 3 nodes: REASON`.
    pub fn summary(&self) -> String {
        let done = self.steps.iter().filter(|step| step.phase == Phase::Done).count();
        let at = self.current().map(|step| format!(" at {}", step.node)).unwrap_or_default();
        let progress = format!("{at} after {done} of {} nodes", self.steps.len());
        match &self.state {
            State::Running(_) => format!("in progress{progress}"),
            State::Stopped(reason) => format!("stopped{progress}: {reason}"),
            State::Finished => format!("finished{progress}"),
            State::Aborted => format!("aborted{progress}"),
        }
    }
}
