//! Coordinates one node through the replicated cluster state, whether in memory or on disk: the node joins, receives
//! its actions, and issues actions when it is the leader.

mod leaving;
mod quorum_loss;
mod self_fencing;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::time::Duration;

use cluster_member::durable::Pending;
use lrm::operation::CallId;
use policy_engine::transition::Transition;

use crate::isolation::Isolation;
use crate::ledger::{Basis, Change, Command, Ledger};
use crate::location::is_drained;
use crate::maintenance::is_detached;
use crate::removals::Removals;
use crate::report::{Ending, UNNUMBERED};
use crate::reprobe::Reprobe;
use crate::run::Run;
use crate::shutdown::{self, Leaving};
use crate::watchdog::OwnWatchdog;
use crate::{Error, Order, Report, claims, now};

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
    /// Whether most voters are in contact, with or without a leader.
    fn has_majority(&self) -> bool {
        self.is_current()
    }
    /// Completes when the ledger has all changes that were committed before the call.
    fn barrier(&mut self) -> Option<Pending<()>> {
        None
    }
    /// The change is applied once, after this node's earlier ones, however long that takes.
    fn propose(&mut self, command: &Command) -> Result<(), Error>;
}

pub(crate) struct Coordinator<L> {
    pub log: L,
    pub me: u32,
    /// `None` for a log in memory, which has no reconnect grace, `no-quorum-policy` or fencing tokens.
    failure_timeout: Option<Duration>,
    /// The time of the last turn, on a monotonic clock.
    now: Duration,
    /// Distinguishes this process from the node's earlier ones. A new value makes the leader probe the node again.
    start: u64,
    /// The version with which the last turn began to act.
    seen: u64,
    /// The number of the last order that was handed out.
    begun: u64,
    /// The highest call id so far; the scheduler sorts a resource's history by it.
    last_call: u32,
    has_proposed_join: bool,
    /// This node's attributes. They are reported after each join, which may have cleared them.
    attributes: BTreeMap<String, String>,
    /// Until then, absent nodes are waited for unless they have `reconnected` since this node lacked a majority.
    grace_until: Duration,
    reconnected: BTreeSet<u32>,
    last_reachable: BTreeMap<u32, Duration>,
    stalled_since: Option<Duration>,
    /// The version that the next two were derived from.
    derived_from: Option<u64>,
    /// The nodes that are up in the ledger, although their daemons have exited or are about to.
    detached: BTreeSet<u32>,
    removals: Removals,
    reprobe: Reprobe,
    isolation: Option<Isolation>,
    leaving: Option<Leaving>,
    pub watchdog: Option<OwnWatchdog>,
    /// The fence orders that are left to the target's watchdog, by key, and when each is complete.
    self_fencing: BTreeMap<String, Duration>,
    planned: Option<Planned>,
    run: Option<Run>,
}

struct Planned {
    version: u64,
    at: Duration,
    /// Seconds since 1970 at which rules or expired failures may change the plan.
    recheck_by: Option<i64>,
}

impl<L: Log> Coordinator<L> {
    pub fn new(log: L, me: u32, failure_timeout: Option<Duration>) -> Coordinator<L> {
        Coordinator {
            log,
            me,
            failure_timeout,
            now: Duration::ZERO,
            start: fastrand::u64(..),
            seen: 0,
            begun: 0,
            last_call: 0,
            has_proposed_join: false,
            attributes: BTreeMap::new(),
            grace_until: Duration::ZERO,
            reconnected: BTreeSet::new(),
            last_reachable: BTreeMap::new(),
            stalled_since: None,
            derived_from: None,
            detached: BTreeSet::new(),
            removals: Removals::default(),
            reprobe: Reprobe::default(),
            isolation: None,
            leaving: None,
            watchdog: None,
            self_fencing: BTreeMap::new(),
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
    pub fn turn(&mut self, now: Duration) -> Result<(), Error> {
        (self.now, self.seen) = (now, self.log.ledger().version);
        if !self.log.leads() {
            (self.run, self.planned) = (None, None);
        }
        self.follow_ledger();
        self.check_shutdown()?;
        if self.has_left() || !self.log.ledger().names.contains_key(&self.me) {
            return Ok(());
        }
        self.track_quorum()?;
        self.run_watchdog()?;
        if !self.is_settled() {
            return Ok(());
        }
        if !self.has_joined() {
            return self.join();
        }
        match self.own_change().or_else(|| self.departure()) {
            Some(change) => self.propose(change),
            None => self.advance(),
        }
    }

    fn follow_ledger(&mut self) {
        let ledger = self.log.ledger();
        // The join ends the maintenance that a transient attribute of this node had begun.
        self.reprobe.update(&ledger);
        // Before the join, the ledger may be old, or hold the CIB that was given at the start.
        if !self.has_joined() || self.derived_from.replace(ledger.version) == Some(ledger.version) {
            return;
        }
        self.detached = ledger.up().filter(|node| is_detached(&ledger, *node)).collect();
        self.removals.update(&ledger);
    }

    fn join(&mut self) -> Result<(), Error> {
        self.propose(Change::Join { start: self.start })?;
        self.has_proposed_join = true;
        self.attributes.clone().into_iter().try_for_each(|(name, value)| {
            self.propose(Change::Report(Ending::Attribute { name, value: Some(value) }))
        })
    }

    /// The leader's record of a node that has become unreachable.
    fn departure(&self) -> Option<Change> {
        let (members, ledger) = (self.members(), self.log.ledger());
        let mut absent = ledger.up().filter(|node| !members.contains(node) && self.log.leads());
        let node = absent.find(|node| {
            !self.detached.contains(node) && !self.is_awaited(*node) && !self.may_be_stopping(*node)
        })?;
        Some(if is_drained(&ledger, node) {
            shutdown::exit(&ledger, self.me, node)
        } else {
            Change::Lose { node }
        })
    }

    /// Completes a fence order that needs no agent, or begins this node's exit.
    fn own_change(&mut self) -> Option<Change> {
        let ledger = self.log.ledger();
        self.self_fencing.retain(|key, _| ledger.orders_of(self.me).any(|it| it.key == *key));
        let is_done = |key: &str| {
            shutdown::is_exit(key) || self.self_fencing.get(key).is_some_and(|at| *at <= self.now)
        };
        if let Some(order) = ledger.orders_of(self.me).find(|order| is_done(&order.key)) {
            return Some(Change::Report(Ending::Done { key: order.key.clone() }));
        }
        drop(ledger);
        self.own_exit()
    }

    fn set_flag(&mut self, name: &str, is_set: bool) -> Result<(), Error> {
        let value = is_set.then_some("on");
        if self.attributes.get(name).map(String::as_str) == value {
            return Ok(());
        }
        self.report(Report::attribute(name, value))
    }

    pub fn next_order(&mut self) -> Option<Order> {
        if self.has_left() {
            return None;
        }
        if let Some(isolation) = &mut self.isolation {
            return isolation.ready.pop_front();
        }
        if !self.is_informed() {
            return None;
        }
        let ledger = self.log.ledger();
        let mut later = ledger.orders.range(self.begun + 1..);
        let (number, pending) =
            later.find(|(_, it)| it.order.node == self.me && !shutdown::is_exit(&it.order.key))?;
        self.begun = *number;
        let mut order = pending.order.clone();
        if self.failure_timeout.is_some() {
            order.set_fencing_token(*number);
        }
        Some(order)
    }

    pub fn report(&mut self, Report(mut ending): Report) -> Result<(), Error> {
        if let Ending::Ran(result) = &mut ending {
            if result.call == UNNUMBERED {
                result.call = CallId(self.last_call.saturating_add(1));
            }
            self.last_call = self.last_call.max(result.call.0);
        }
        self.isolation.iter_mut().for_each(|isolation| isolation.report(&ending));
        match &ending {
            Ending::Attribute { name, value } => {
                let old = match value {
                    Some(value) => self.attributes.insert(name.clone(), value.clone()),
                    None => self.attributes.remove(name),
                };
                let is_news = if self.log.is_idle() {
                    self.log.ledger().is_news(self.me, &ending)
                } else {
                    // A monitor that repeats its promotion score must not fill the queue during an outage.
                    old != *value || self.log.is_current()
                };
                if !(self.has_proposed_join && is_news) {
                    return Ok(());
                }
            }
            _ if self.isolation.is_some() => return Ok(()),
            Ending::Ran(result) if claims::is_inconclusive(&self.log.ledger(), self.me, result) => {
                // The result of an order that is already closed enters the history, but releases no claim.
                self.propose(Change::Report(Ending::Done { key: result.user_data.to_string() }))?;
            }
            Ending::NotFenced { key, .. } => {
                if let Some(wait) = self.watchdog_wait(key) {
                    log::warn!(
                        "failover: no fence device succeeded; waiting {wait:?} for the watchdog"
                    );
                    self.self_fencing.insert(key.clone(), self.now.saturating_add(wait));
                    return Ok(());
                }
            }
            _ => {}
        }
        self.propose(Change::Report(ending))
    }

    pub fn wants_plan(&self) -> bool {
        let ledger = self.log.ledger();
        let is_due = |last: &Planned| {
            let is_old = last.version != ledger.version
                || last.recheck_by.is_some_and(|by| by <= now().epoch());
            let is_retry = ledger.failed_fencings > 0 || !ledger.refused.is_empty();
            is_old && (!is_retry || self.now >= last.at + RETRY_DELAY)
        };
        self.log.leads()
            && self.is_settled()
            && self.run.is_none()
            && !ledger.is_busy()
            && self.is_membership_recorded()
            && !ledger.names.keys().any(|node| self.is_awaited(*node) && !ledger.is_down(*node))
            && self.planned.as_ref().is_none_or(is_due)
    }

    pub fn carry_out(&mut self, transition: Transition) -> Result<(), Error> {
        if !self.wants_plan() {
            return Ok(());
        }
        let version = self.log.ledger().version;
        let recheck_by = transition.attribute("recheck-by").and_then(|at| at.parse().ok());
        self.planned = Some(Planned { version, at: self.now, recheck_by });
        self.follow_ledger();
        let basis = Basis { leader: self.me, version };
        let probes = self.reprobe.due(&self.log.ledger(), &self.detached);
        if !probes.is_empty() {
            let mut orders = probes.into_iter().map(|it| Change::Order(basis, Box::new(it), None));
            return orders.try_for_each(|order| self.propose(order));
        }
        self.run = Some(Run::new(basis, transition));
        self.advance()
    }

    fn advance(&mut self) -> Result<(), Error> {
        let ledger = self.log.ledger();
        let Some(mut run) = self.run.take().filter(|run| ledger.accepts(run.basis)) else {
            return Ok(());
        };
        let orders = run.advance(&ledger, &self.detached, &self.removals, now());
        drop(ledger);
        self.run = (!run.is_complete()).then_some(run);
        orders.into_iter().try_for_each(|order| self.propose(order))
    }

    /// The reachable nodes that the CIB names.
    pub fn members(&self) -> Vec<u32> {
        let ledger = self.log.ledger();
        self.log.reachable().filter(|node| ledger.names.contains_key(node)).collect()
    }

    /// Whether the nodes that are up in the ledger are the reachable ones.
    fn is_membership_recorded(&self) -> bool {
        let is_attached = |node: &u32| !self.detached.contains(node);
        self.log
            .ledger()
            .up()
            .filter(is_attached)
            .eq(self.members().into_iter().filter(is_attached))
    }

    pub fn has_joined(&self) -> bool {
        self.log.ledger().has_joined(self.me, self.start)
    }

    /// Whether this node has caught up with the log since it started, and has quorum.
    pub fn is_informed(&self) -> bool {
        self.log.is_current() && self.has_joined()
    }

    fn is_settled(&self) -> bool {
        self.log.is_current() && self.log.is_idle()
    }

    pub fn propose(&mut self, change: Change) -> Result<(), Error> {
        self.log.propose(&Command::new(self.me, change))
    }
}

#[cfg(test)]
mod tests;
