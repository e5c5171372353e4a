//! Selects the recurring monitor that may run early, and brings it forward.
//!
//! Polling misses a fault that is over before the regular run. Until then, an early run may therefore lead to a restart
//! in place, but results that would ban the resource or fence the node are withheld.
#![cfg_attr(not(feature = "driver"), allow(dead_code))]

use std::sync::Arc;
use std::time::Duration;

use cluster_types::log;

use super::Executor;
use super::output::Now;
use super::task::{Operation, Phase};
use super::timers::Owner;
use crate::agent::AgentSpec;
use crate::operation::{Parameters, Request, ResourceId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};

/// Keeps retries below systemd's default limit of five starts in 10 s.
const RETRY_PAUSE: Duration = Duration::from_secs(3);

/// The latest result of a recurring monitor since the resource last changed its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Health {
    Unchecked,
    Active,
    NotActive,
}

/// A resource whose recurring monitors found it active, or are checking it for the first time.
#[derive(Debug, Clone)]
pub(crate) struct Monitored {
    pub(crate) agent: Arc<AgentSpec>,
    pub(crate) parameters: Arc<Parameters>,
    /// Whether [`Executor::run_monitor_now`] would start a monitor.
    pub(crate) ready: bool,
}

impl Request {
    pub(crate) fn is_recurring_monitor(&self) -> bool {
        self.interval.recurs() && self.action.asks_status()
    }

    /// Whether "degraded" is a true answer where nothing is known: this is the monitor of a running resource.
    #[cfg(feature = "dbus")]
    pub(crate) fn expects_running(&self) -> bool {
        self.is_recurring_monitor() && crate::history::expected_exit(&self.user_data) == 0
    }

    /// Whether earlier monitor results may no longer describe the resource after this action.
    fn changes_state(&self) -> bool {
        let passive = ["monitor", "status", "notify", "validate-all", "meta-data"];
        !self.interval.recurs() && !passive.iter().any(|name| self.action.is(name))
    }
}

impl Executor {
    /// Starts recording the resources for which [`monitored`](Self::monitored) may have changed.
    pub(crate) fn track_monitors(&mut self) {
        self.monitor_changes.get_or_insert_default();
    }

    pub(crate) fn poll_monitor_change(&mut self) -> Option<ResourceId> {
        self.monitor_changes.as_mut()?.pop_first()
    }

    /// `None` if an early monitor would be wrong: the resource has no recurring monitor, one has found it stopped or
    /// failed, or its state is changing.
    pub(crate) fn monitored(&self, id: &ResourceId) -> Option<Monitored> {
        let (key, op) = self.current_monitor(id)?;
        Some(Monitored {
            agent: self.agent(key).clone(),
            parameters: self.operations[op].request.parameters.clone(),
            ready: self.is_ready(key, op),
        })
    }

    /// Starts the next run of the resource's recurring monitor, if [`Monitored::ready`].
    pub(crate) fn run_monitor_now(&mut self, now: Now, id: &ResourceId) {
        if let Some((key, op)) = self.current_monitor(id)
            && self.is_ready(key, op)
        {
            self.operations[op].regular_run = self.timers.get(Owner::Operation(op));
            self.repeat(now, op);
            self.examine(now, key);
        }
    }

    /// Schedules the operation again if this result must not be reported yet.
    pub(super) fn withhold(
        &mut self,
        now: Now,
        op: usize,
        outcome: &Outcome,
        regular_run: Option<Duration>,
    ) -> bool {
        // Exit codes 2 to 6 are the hard and fatal errors.
        let bans = (2..=6).contains(&outcome.exit.code());
        match outcome.status {
            ExecStatus::Cancelled => false,
            status if regular_run.is_some() && (bans || status == ExecStatus::Pending) => {
                self.operations[op].phase = Phase::Resting;
                self.timers.set(Owner::Operation(op), regular_run);
                true
            }
            ExecStatus::Pending => false,
            _ => !outcome.is_ok() && self.retry(now, op, outcome).is_some(),
        }
    }

    /// Queues a failed start or stop again. All attempts share one timeout, because the caller waits no longer.
    fn retry(&mut self, now: Now, op: usize, outcome: &Outcome) -> Option<()> {
        let Operation { request, registration, clock, phase, .. } = &self.operations[op];
        let registration = &self.registrations[*registration];
        let Phase::Running(attempt) = phase else { return None };
        let pause = registration.retry_until?.saturating_sub(now.monotonic).min(RETRY_PAUSE);
        let left =
            request.timeout.saturating_sub((now.monotonic + pause).saturating_sub(clock.started?));
        let has_time =
            !pause.is_zero() && left > RETRY_PAUSE.max(now.monotonic.saturating_sub(attempt.since));
        let recovers = request.action.is("start") || request.action.is("stop");
        // The retry would run after the operations that are queued, and could undo them.
        if !recovers || !has_time || !registration.pending.is_empty() {
            return None;
        }
        log::warn!(
            resource = request.resource.as_str(), operation = request.action.as_str();
            "{} of {} failed after an early monitor: {}; retrying, because the regular monitor is not due yet",
            request.action,
            request.resource,
            cib_text::secret::mask(outcome.reason.as_deref().unwrap_or(outcome.exit.text()))
        );
        self.follow_up(now, op, pause, left);
        Some(())
    }

    fn is_ready(&self, key: usize, op: usize) -> bool {
        self.registrations[key].active.is_none()
            && matches!(self.operations[op].phase, Phase::Resting)
    }

    /// The registration and the most frequent monitor of the current role.
    fn current_monitor(&self, id: &ResourceId) -> Option<(usize, usize)> {
        let key = *self.by_id.get(id)?;
        let registration = &self.registrations[key];
        let mut outstanding = registration.pending.iter().chain(&registration.active);
        if outstanding.any(|op| self.operations[*op].request.changes_state()) {
            return None;
        }
        let all = registration.recurring.iter().map(|op| (*op, &self.operations[*op]));
        let monitors =
            all.filter(|(_, it)| it.request.is_recurring_monitor() && !it.is_cancelled());
        if monitors.clone().any(|(_, monitor)| monitor.health == Health::NotActive) {
            return None;
        }
        let is_current = |monitor: &Operation| {
            monitor.health == Health::Active || matches!(monitor.phase, Phase::Running(_))
        };
        let current = monitors.filter(|(_, monitor)| is_current(monitor));
        current.min_by_key(|(_, monitor)| monitor.request.interval).map(|(op, _)| (key, op))
    }

    pub(super) fn note_start(&mut self, op: usize) {
        let key = self.operations[op].registration;
        if self.operations[op].request.changes_state() {
            for monitor in &self.registrations[key].recurring {
                self.operations[*monitor].health = Health::Unchecked;
            }
        }
        self.note_monitor_change(key);
    }

    pub(super) fn note_result(
        &mut self,
        op: usize,
        outcome: &Outcome,
        regular_run: Option<Duration>,
    ) {
        use OcfExit::{Degraded, DegradedPromoted, Ok, Promoted};
        let operation = &mut self.operations[op];
        operation.health = match (outcome.status, outcome.exit) {
            (ExecStatus::Pending, _) => operation.health,
            (ExecStatus::Done, Ok | Promoted | Degraded | DegradedPromoted) => Health::Active,
            _ => Health::NotActive,
        };
        let key = operation.registration;
        match operation.health {
            Health::NotActive if regular_run.is_some() => {
                self.registrations[key].retry_until = regular_run
            }
            Health::Active if operation.request.action.is("start") => {
                self.registrations[key].retry_until = None
            }
            _ => {}
        }
        self.note_monitor_change(key);
    }

    pub(super) fn note_monitor_change(&mut self, key: usize) {
        let registration = &self.registrations[key];
        if let Some(changes) = &mut self.monitor_changes
            && !registration.recurring.is_empty()
        {
            changes.insert(registration.resource.id.clone());
        }
    }
}
