//! Coordinates one node through the replicated cluster state, whether in memory or on disk: the node joins, receives
//! its actions, and issues actions when it is the leader.

use std::ops::Deref;
use std::time::{Duration, Instant};

use lrm::operation::CallId;
use policy_engine::transition::Transition;

use crate::ledger::{Basis, Change, Command, Ledger};
use crate::report::{Ending, UNNUMBERED};
use crate::run::Run;
use crate::{Error, Order, Report, now};

/// Least time between two plans while fencing fails or orders are refused.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Replicates the ledger.
pub(crate) trait Log {
    fn ledger(&self) -> impl Deref<Target = Ledger>;
    fn leads(&self) -> bool;
    /// Whether this node is part of a quorum.
    fn is_current(&self) -> bool;
    /// Whether the ledger has all of this node's changes.
    fn is_idle(&self) -> bool;
    /// The nodes that are in contact, ascending.
    fn reachable(&self) -> impl Iterator<Item = u32>;
    /// The change is applied once, after this node's earlier ones, however long that takes.
    fn propose(&mut self, command: &Command) -> Result<(), Error>;
}

pub(crate) struct Coordinator<L> {
    pub log: L,
    pub me: u32,
    /// Distinguishes this process from the node's earlier ones.
    start: u64,
    /// The version with which the last turn began to act.
    seen: u64,
    /// The number of the last order that was handed out.
    begun: u64,
    /// The highest call id so far; the scheduler sorts a resource's history by it.
    last_call: u32,
    has_proposed_join: bool,
    /// Reports from before the first join, which would be dropped or cleared by it.
    early: Vec<Report>,
    planned: Option<Planned>,
    run: Option<Run>,
}

struct Planned {
    version: u64,
    at: Instant,
    /// Seconds since 1970 at which rules or expired failures may change the plan.
    recheck_by: Option<i64>,
}

impl<L: Log> Coordinator<L> {
    pub fn new(log: L, me: u32) -> Coordinator<L> {
        Coordinator {
            log,
            me,
            start: fastrand::u64(..),
            seen: 0,
            begun: 0,
            last_call: 0,
            has_proposed_join: false,
            early: Vec::new(),
            planned: None,
            run: None,
        }
    }

    pub fn timeout(&self) -> Duration {
        // An own change can take effect at once, and the descriptor does not show that.
        if self.seen == self.log.ledger().version { RETRY_DELAY } else { Duration::ZERO }
    }

    /// Reacts to changes in the replicated cluster state. Call it each time the underlying replicated log has processed
    /// its input.
    pub fn turn(&mut self) -> Result<(), Error> {
        self.seen = self.log.ledger().version;
        if !self.log.leads() {
            (self.run, self.planned) = (None, None);
        }
        if !self.is_settled() || !self.log.ledger().names.contains_key(&self.me) {
            return Ok(());
        }
        if !self.has_joined() {
            self.propose(Change::Join { start: self.start })?;
            self.has_proposed_join = true;
            return std::mem::take(&mut self.early)
                .into_iter()
                .try_for_each(|one| self.report(one));
        }
        let members = self.members();
        let lost = self.log.ledger().up().find(|node| !members.contains(node));
        match lost {
            Some(node) if self.log.leads() => self.propose(Change::Lose { node }),
            _ => self.advance(),
        }
    }

    pub fn next_order(&mut self) -> Option<Order> {
        if !self.log.is_current() || !self.has_joined() {
            return None;
        }
        let ledger = self.log.ledger();
        let mut later = ledger.orders.range(self.begun + 1..);
        let (number, pending) = later.find(|(_, pending)| pending.order.node == self.me)?;
        self.begun = *number;
        Some(pending.order.clone())
    }

    pub fn report(&mut self, mut report: Report) -> Result<(), Error> {
        if let Ending::Attribute { name, .. } = &report.0
            && !self.has_proposed_join
        {
            self.early
                .retain(|old| !matches!(&old.0, Ending::Attribute { name: n, .. } if n == name));
            self.early.push(report);
            return Ok(());
        }
        if let Ending::Ran(result) = &mut report.0 {
            if result.call == UNNUMBERED {
                result.call = CallId(self.last_call.saturating_add(1));
            }
            self.last_call = self.last_call.max(result.call.0);
        }
        if self.log.is_idle() && !self.log.ledger().is_news(self.me, &report.0) {
            return Ok(());
        }
        self.propose(Change::Report(report.0))
    }

    pub fn wants_plan(&self) -> bool {
        let members = self.members();
        let ledger = self.log.ledger();
        let is_due = |last: &Planned| {
            let is_old = last.version != ledger.version
                || last.recheck_by.is_some_and(|by| by <= now().epoch());
            let is_retry = ledger.failed_fencings > 0 || !ledger.refused.is_empty();
            is_old && (!is_retry || last.at.elapsed() >= RETRY_DELAY)
        };
        self.log.leads()
            && self.is_settled()
            && self.run.is_none()
            && !ledger.is_busy()
            && ledger.up().eq(members)
            && self.planned.as_ref().is_none_or(is_due)
    }

    pub fn carry_out(&mut self, transition: Transition) -> Result<(), Error> {
        if !self.wants_plan() {
            return Ok(());
        }
        let version = self.log.ledger().version;
        let recheck_by = transition.attribute("recheck-by").and_then(|at| at.parse().ok());
        self.planned = Some(Planned { version, at: Instant::now(), recheck_by });
        self.run = Some(Run::new(Basis { leader: self.me, version }, transition));
        self.advance()
    }

    fn advance(&mut self) -> Result<(), Error> {
        let ledger = self.log.ledger();
        let Some(mut run) = self.run.take().filter(|run| ledger.accepts(run.basis)) else {
            return Ok(());
        };
        let orders = run.advance(&ledger, now());
        drop(ledger);
        self.run = (!run.is_complete()).then_some(run);
        orders.into_iter().try_for_each(|order| self.propose(order))
    }

    /// The reachable nodes that the CIB names.
    fn members(&self) -> Vec<u32> {
        let ledger = self.log.ledger();
        self.log.reachable().filter(|node| ledger.names.contains_key(node)).collect()
    }

    pub fn has_joined(&self) -> bool {
        self.log.ledger().has_joined(self.me, self.start)
    }

    fn is_settled(&self) -> bool {
        self.log.is_current() && self.log.is_idle()
    }

    pub fn propose(&mut self, change: Change) -> Result<(), Error> {
        self.log.propose(&Command::new(self.me, change))
    }
}
