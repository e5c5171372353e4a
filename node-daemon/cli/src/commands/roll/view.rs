//! The facts on which a roll decides.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cib_model::settings::{Editor, Scope};
use cib_model::{DateTime, Document, Element};
use cluster_admin::calls::CallError;
use cluster_policy::health::Membership;
use serde::{Deserialize, Serialize};

use super::Refusal;
use super::record::Baseline;
use crate::fencing_events::FencingEvent;

pub const STANDBY: &str = "standby";
/// Seconds by which the clock of the node that dates a fencing may be behind the driver's.
const CLOCK_SKEW: i64 = 60;

/// An attempt to switch a node off or to reset it.
pub struct Fencing {
    pub target: String,
    /// Seconds since 1970; none while it is pending.
    pub completed: Option<i64>,
}

impl Fencing {
    pub fn of(event: FencingEvent) -> Option<Fencing> {
        (event.action != "on").then(|| Fencing { completed: event.epoch(), target: event.target })
    }
}

/// The cluster as one node sees it.
pub struct View {
    pub cib: Document,
    pub now: DateTime,
    pub membership: Membership,
    pub fencing: Vec<Fencing>,
    /// The reports of the nodes are older than the other facts.
    pub reports: BTreeMap<String, Result<Report, CallError>>,
}

/// The facts that only a node itself knows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub job: Job,
    /// Whether the node has booted since the job started.
    pub rebooted: bool,
    /// Why the node is about to go down, or is not up yet.
    pub unsettled: Option<String>,
    /// The findings of `status` on the node.
    pub concerns: Vec<Concern>,
}

/// One run of the command.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Job {
    #[default]
    NotStarted,
    Running,
    Exited(i32),
    Signaled(i32),
    /// A clean shutdown of the node ended it.
    EndedByShutdown,
    /// It left no result.
    Vanished,
}

/// A health finding that matters to a roll.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Concern {
    /// As in the output of `status --json`.
    pub code: String,
    pub subject: String,
    pub text: String,
    pub kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// No step is taken while it lasts.
    Fault,
    /// A resource is down. A fault, unless a node is drained.
    Outage,
    /// An operation has failed. It stops the roll if it is new.
    Failure,
}

impl Concern {
    /// A roll waits for it, and is not refused.
    pub(super) fn is_passing(&self) -> bool {
        self.code == policy_engine::lint::Code::AgentWaiting.to_string()
    }
}

impl fmt::Display for Concern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (--ignore {} overrides this)", self.text, self.code)
    }
}

impl Report {
    /// The concerns of these kinds, except for the ignored codes.
    pub fn concerns(
        &self,
        kinds: &[Kind],
        ignore: &BTreeSet<String>,
    ) -> impl Iterator<Item = &Concern> {
        self.concerns.iter().filter(|it| kinds.contains(&it.kind) && !ignore.contains(&it.code))
    }

    pub fn failures(&self) -> BTreeSet<String> {
        let failures = self.concerns.iter().filter(|concern| concern.kind == Kind::Failure);
        failures.map(|concern| concern.subject.clone()).collect()
    }
}

impl View {
    pub fn report(&self, node: &str) -> Result<&Report, Refusal> {
        let reason = match self.reports.get(node) {
            Some(Ok(report)) => return Ok(report),
            Some(Err(error)) => error.to_string(),
            None => "the node is offline".to_owned(),
        };
        Err(Refusal::NoAnswer { node: node.to_owned(), reason })
    }

    /// The members of this partition.
    pub fn members(&self) -> Vec<String> {
        let members = self.membership.nodes.iter().filter(|node| node.votes.is_some());
        members.map(|node| node.name.clone()).collect()
    }

    pub fn fencings(&self, node: &str) -> impl Iterator<Item = &Fencing> {
        self.fencing.iter().filter(move |fencing| fencing.target.eq_ignore_ascii_case(node))
    }

    /// The count alone is no proof, because a restarted node receives the history some seconds after it has joined.
    pub fn was_fenced_since(&self, node: &str, baseline: &Baseline) -> bool {
        let earliest = baseline.time.saturating_sub(CLOCK_SKEW);
        self.fencings(node).count() > baseline.fencings
            && self
                .fencings(node)
                .any(|fencing| fencing.completed.is_none_or(|time| time >= earliest))
    }
}

/// A node's entry in the configuration.
pub fn entry<'c>(cib: &'c Document, node: &str) -> Option<Element<'c>> {
    let mut nodes = cib.root().child("configuration")?.child("nodes")?.children();
    nodes.find(|entry| entry.attribute("uname").is_some_and(|name| name.eq_ignore_ascii_case(node)))
}

/// The administrator's permanent `standby` attribute of a node.
pub fn standby(cib: &Document, node: &str) -> Option<String> {
    Editor::unconditional(cib).own_value(Scope::Node(node), STANDBY).map(str::to_owned)
}
