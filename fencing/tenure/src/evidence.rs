//! What the result of an operation proves about a resource.

use std::collections::BTreeMap;

use crate::claim::Role;
use crate::rule::Rule;
use crate::table::Stamp;
use crate::terms::GatedAction;

/// The result of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Outcome {
    /// For a monitor: the resource runs, and is not promoted.
    Succeeded,
    /// The resource is promoted, healthy or not.
    Promoted,
    /// The resource is stopped.
    NotRunning,
    /// Includes "not installed" and "invalid parameter": the scheduler takes such a probe for "stopped", but a package
    /// upgrade causes it while the resource runs.
    Failed,
    /// The agent did not run, or was interrupted.
    Cancelled,
}

impl Outcome {
    /// From `rc-code` and `op-status`, as in the CIB.
    pub fn from_codes(exit: i32, status: i32) -> Outcome {
        const DONE: i32 = 0;
        const CANCELLED: i32 = 1;
        const ERROR: i32 = 4;
        const HARD_ERROR: i32 = 5;
        match (status, exit) {
            (CANCELLED, _) => Outcome::Cancelled,
            (DONE | ERROR | HARD_ERROR, 0 | 190) => Outcome::Succeeded,
            (DONE | ERROR | HARD_ERROR, 8 | 9 | 191) => Outcome::Promoted,
            (DONE | ERROR | HARD_ERROR, 7) => Outcome::NotRunning,
            _ => Outcome::Failed,
        }
    }
}

/// The effect of a result on the claims of its node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Evidence {
    /// The roles that the resource has.
    pub observed: &'static [Role],
    /// The roles that it does not have.
    pub released: &'static [Role],
    /// When the operation was queued.
    pub began: Stamp,
    /// The target of a migration that has succeeded.
    pub arrived_on: Option<String>,
}

/// A single operation that is queued or running.
#[derive(Debug, Clone)]
pub struct Operation {
    began: Stamp,
    gated: Option<GatedAction>,
    ignores_failure: bool,
}

impl Operation {
    /// `parameter` looks up the operation's parameters.
    pub fn new<'p>(
        action: &str,
        parameter: impl Fn(&str) -> Option<&'p str>,
        began: Stamp,
    ) -> Operation {
        let ignores_failure = parameter("CRM_meta_on_fail") == Some("ignore");
        Operation { began, gated: GatedAction::of(action, parameter), ignores_failure }
    }

    /// What the operation proves, if no other one of its resource is in flight.
    pub fn evidence(self, action: &str, outcome: Outcome) -> Evidence {
        use Outcome::{Cancelled, Failed, NotRunning, Succeeded};
        const ALL: &[Role] = &[Role::Migrating, Role::Promoted, Role::Active];
        let is_done = matches!(outcome, Succeeded | NotRunning) || self.ignores_failure;
        let released: &[Role] = match (action, outcome) {
            ("migrate_to", _) => &[Role::Migrating],
            (_, Cancelled) => &[],
            ("stop", _) if is_done => ALL,
            ("demote", _) if is_done => &[Role::Promoted],
            ("monitor", NotRunning) => ALL,
            ("monitor", Failed) if !Rule::FailureProvesNothing.applies() => ALL,
            ("monitor", Succeeded) => &[Role::Migrating, Role::Promoted],
            // Operations of one resource run one at a time, so a migration has exited.
            ("monitor" | "stop", _) => &[Role::Migrating],
            _ => &[],
        };
        let arrived_on = match self.gated {
            Some(GatedAction::MigrateTo(target)) if outcome == Succeeded => Some(target),
            _ => None,
        };
        Evidence { observed: observed(action, outcome), released, began: self.began, arrived_on }
    }
}

fn observed(action: &str, outcome: Outcome) -> &'static [Role] {
    match (action, outcome) {
        ("monitor", Outcome::Succeeded) => &[Role::Active],
        ("monitor", Outcome::Promoted) => &[Role::Active, Role::Promoted],
        _ => &[],
    }
}

/// The single operations in flight on one node, by resource and key.
#[derive(Debug, Default)]
pub struct Operations(BTreeMap<String, BTreeMap<String, Operation>>);

impl Operations {
    /// Records an operation before it runs.
    pub fn queued(&mut self, resource: &str, key: &str, operation: Operation) {
        self.0.entry(resource.to_owned()).or_default().insert(key.to_owned(), operation);
    }

    /// Takes any result. One that was not [queued](Self::queued) here, such as that of a recurring monitor, may be
    /// older than any claim and releases nothing. Nor does one that a start is queued behind.
    pub fn completed(
        &mut self,
        resource: &str,
        key: &str,
        action: &str,
        outcome: Outcome,
    ) -> Evidence {
        let mut others = self.0.remove(resource).unwrap_or_default();
        let mut evidence = match others.remove(key) {
            Some(operation) => operation.evidence(action, outcome),
            None => Evidence { observed: observed(action, outcome), ..Evidence::default() },
        };
        if others.values().any(|other| other.gated.is_some()) {
            evidence.released = &[];
        }
        if !others.is_empty() {
            self.0.insert(resource.to_owned(), others);
        }
        evidence
    }
}
