//! A family of scenarios: a cluster, a prepared state, and how often each kind of step may occur.

use std::fmt;

use cluster_tenure::Role;
use cluster_tenure::terms::Policy;

use crate::step::Step;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quorum {
    Majority,
    /// Every view has quorum.
    TwoNode,
    /// Any one view has quorum. It passes to a view that one of its members forms, or to any view by a vote.
    Device,
    /// No view has quorum, and requests do not need it.
    Ignored,
}

#[derive(Debug, Clone, Copy)]
pub enum Cost {
    /// A request to start or promote, on any node.
    Start,
    /// A new view of any nodes.
    View,
    Fence,
    /// A fence operation whose ticket, power cut and result are separate steps.
    SlowFence,
    PowerLoss,
    Restart,
    /// A close; reopening is free.
    Close,
    Vote,
    /// A view whose messages become safe one at a time, or never.
    Hold,
    /// A member that processes safe messages and a gain of quorum late.
    Lag,
    /// A stop or a probe.
    Operation,
    /// An operation whose result is a separate step.
    LateResult,
    /// A request for `migrate_to` or `migrate_from`.
    Migration,
    /// A change of the remote node's host.
    Connect,
    /// A probe that fails.
    Failure,
    /// `stonith_admin --confirm`.
    Confirm,
    /// `crm_node --remove` or `claims release`.
    Command,
}

const COST_NAMES: [&str; 17] = [
    "start",
    "view",
    "fence",
    "slow fence",
    "power loss",
    "restart",
    "close",
    "vote",
    "hold",
    "lag",
    "stop/probe",
    "late result",
    "migration",
    "host change",
    "failed probe",
    "confirmation",
    "purge/release",
];

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Budget([u8; COST_NAMES.len()]);

impl Budget {
    pub fn left(self, cost: Cost) -> u8 {
        self.0[cost as usize]
    }

    pub fn has(self, cost: Cost) -> bool {
        self.left(cost) > 0
    }

    pub fn spend(mut self, costs: &[Cost]) -> Option<Budget> {
        for cost in costs {
            self.0[*cost as usize] = self.0[*cost as usize].checked_sub(1)?;
        }
        Some(self)
    }

    pub fn covers(self, other: Budget) -> bool {
        self.0.iter().zip(other.0).all(|(ours, theirs)| *ours >= theirs)
    }
}

impl fmt::Display for Budget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = COST_NAMES.iter().zip(self.0).filter(|(_, count)| *count > 0);
        let counts: Vec<String> = counts.map(|(name, count)| format!("{count} {name}")).collect();
        f.write_str(&counts.join(", "))
    }
}

#[derive(Clone, Copy)]
pub struct Family {
    pub name: &'static str,
    pub nodes: u8,
    pub quorum: Quorum,
    pub role: Role,
    pub has_remote: bool,
    pub policy: Policy,
    /// Whether replicas have a wall clock, which multiplies the states.
    pub has_clock: bool,
    /// The steps from a cold boot to the state where the search begins.
    pub prepare: &'static [Step],
    pub budget: Budget,
}

impl Family {
    pub const fn new(
        name: &'static str,
        nodes: u8,
        quorum: Quorum,
        prepare: &'static [Step],
        mut counts: &[(u8, Cost)],
    ) -> Family {
        let mut budget = Budget([0; COST_NAMES.len()]);
        while let [(count, cost), rest @ ..] = counts {
            budget.0[*cost as usize] = *count;
            counts = rest;
        }
        let mut policy = Policy::DEFAULT;
        policy.needs_quorum = !matches!(quorum, Quorum::Ignored);
        Family {
            name,
            nodes,
            quorum,
            role: Role::Active,
            has_remote: false,
            policy,
            has_clock: false,
            prepare,
            budget,
        }
    }

    pub const fn with_clock(self) -> Family {
        Family { has_clock: true, ..self }
    }

    /// `Promoted` for `no-quorum-policy=freeze`, `Active` for `demote`.
    pub const fn keeping(mut self, role: Role) -> Family {
        self.policy.kept_without_quorum = Some(role);
        self
    }

    /// Fencing is disabled, or `requires=quorum`; with `Quorum::Ignored`, `requires=nothing`.
    pub const fn without_fencing(mut self) -> Family {
        self.policy.needs_fencing = false;
        self
    }

    pub const fn without_startup_fencing(mut self) -> Family {
        self.policy.startup_fencing = false;
        self
    }

    pub const fn promoted(self) -> Family {
        Family { role: Role::Promoted, ..self }
    }

    pub const fn with_remote(self) -> Family {
        Family { has_remote: true, ..self }
    }
}
