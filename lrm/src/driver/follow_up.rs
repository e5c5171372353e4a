//! Completes the result of a run with steps that block: the health check, and the diagnosis of a unit. Each runs on a
//! thread of its own, while the executor still takes the run for pending.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use cluster_types::log;
use cluster_types::threads::inherit;

use super::Driver;
use super::health_check::{Health, HealthCheck, ServiceRun};
use crate::executor::{Input, Output, RunEnd, RunId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};

/// A follow-up completes this long before its operation would time out.
const MARGIN: Duration = Duration::from_millis(500);
/// The daemon locks its memory, so the default stack would be wasteful.
pub(super) const STACK: usize = 512 * 1024;

pub(super) type FollowUps = BTreeMap<RunId, FollowUp>;

/// What happens after a follow-up, unless that has an outcome of its own.
pub(super) enum Sequel {
    Report(RunEnd),
    #[cfg(feature = "dbus")]
    StartUnit(crate::executor::Invocation),
}

impl From<RunEnd> for Sequel {
    fn from(end: RunEnd) -> Sequel {
        Sequel::Report(end)
    }
}

pub(super) struct FollowUp {
    sequel: Sequel,
    began: Instant,
    /// The outcome that replaces the sequel, if any does.
    correction: Receiver<Option<Outcome>>,
    /// The thread stops waiting when this is dropped.
    _wanted: Arc<()>,
}

/// The limits of a follow-up.
pub(super) struct Allowance {
    began: Instant,
    time: Duration,
    /// The part of the time to come up that earlier starts have used.
    used: Duration,
    is_start: bool,
    wanted: Weak<()>,
}

impl Allowance {
    /// Zero once the run has ended.
    pub(super) fn left(&self) -> Duration {
        self.wanted
            .upgrade()
            .map_or(Duration::ZERO, |_| self.time.saturating_sub(self.began.elapsed()))
    }

    /// The outcome for a resource that runs in this role, if it is unhealthy. That is never "not running".
    pub(super) fn check(
        &self,
        check: &HealthCheck,
        role: OcfExit,
        service: impl Fn() -> ServiceRun,
    ) -> Option<Outcome> {
        let abandoned = || ServiceRun { error: Some(String::new()), age: None };
        let service = || self.wanted.upgrade().map_or_else(abandoned, |_| service());
        let (exit, reason) = match (check.run(self.left(), self.used, service), role) {
            (Health::Healthy, _) => return None,
            // Any other result of a start is a failure. The first monitor reports the cause.
            (Health::Degraded(_), _) if self.is_start => return None,
            (Health::Degraded(reason), OcfExit::Promoted) => (OcfExit::DegradedPromoted, reason),
            (Health::Degraded(reason), _) => (OcfExit::Degraded, reason),
            (Health::Failed(reason), OcfExit::Promoted) => (OcfExit::FailedPromoted, reason),
            (Health::Failed(reason), _) => (OcfExit::Error, reason),
        };
        Some(Outcome::new(exit, ExecStatus::Done, reason))
    }
}

impl Driver {
    pub(super) fn health_check(&mut self, run: RunId) -> Option<HealthCheck> {
        let (request, _) = self.executor.request_of(run)?;
        let history = || self.health.entry(request.resource.clone()).or_default().clone();
        HealthCheck::after(request, history)
    }

    /// Reports the end of a run, after its health check if it has one.
    pub(super) fn run_ended(&mut self, run: RunId, end: RunEnd) {
        let check = self.health_check(run).and_then(|check| {
            let (request, _) = self.executor.request_of(run)?;
            let outcome = match &end {
                RunEnd::Process { standard, end, .. } => {
                    Outcome::of_process(standard, request.action.as_str(), *end, &[])
                }
                RunEnd::Answered(outcome) => outcome.clone(),
                RunEnd::NotStarted(_) => return None,
            };
            let role = outcome.exit.healthy();
            (outcome.status == ExecStatus::Done && matches!(role, OcfExit::Ok | OcfExit::Promoted))
                .then_some((check, role))
        });
        match check {
            Some((check, role)) => self.follow_up(run, end, move |allowed| {
                allowed.check(&check, role, ServiceRun::default)
            }),
            None => self.tell_core(Input::Ended { run, end }),
        }
    }

    pub(super) fn follow_up(
        &mut self,
        run: RunId,
        sequel: impl Into<Sequel>,
        correct: impl FnOnce(Allowance) -> Option<Outcome> + Send + 'static,
    ) {
        let deadline = self.executor.request_of(run).and_then(|(_, deadline)| deadline);
        let left = deadline.unwrap_or(Duration::MAX).saturating_sub(self.began.elapsed());
        let (wanted, waker, (sender, correction)) = (Arc::new(()), self.waker.clone(), channel());
        let request = self.executor.request_of(run).map(|(request, _)| request);
        let used = request.and_then(|request| self.cancelled_waits.get(request.resource.as_str()));
        let allowance = Allowance {
            began: Instant::now(),
            time: left - MARGIN.min(left / 2),
            used: used.copied().unwrap_or_default(),
            is_start: request.is_some_and(|request| request.action.is("start")),
            wanted: Arc::downgrade(&wanted),
        };
        let thread = std::thread::Builder::new().name("follow-up".into()).stack_size(STACK).spawn(
            inherit(move || {
                let _ = sender.send(correct(allowance));
                let _ = waker.wake();
            }),
        );
        match thread {
            Ok(_) => drop(self.follow_ups.insert(
                run,
                FollowUp {
                    sequel: sequel.into(),
                    began: Instant::now(),
                    correction,
                    _wanted: wanted,
                },
            )),
            Err(error) => {
                log::warn!(
                    "failed to start a thread: {error}; reporting the agent's result unchecked"
                );
                self.resume(run, sequel.into());
            }
        }
    }

    fn resume(&mut self, run: RunId, sequel: Sequel) {
        match sequel {
            Sequel::Report(end) => self.tell_core(Input::Ended { run, end }),
            #[cfg(feature = "dbus")]
            Sequel::StartUnit(invocation) => self.call_systemd(&invocation),
        }
    }

    pub(super) fn collect_follow_ups(&mut self) {
        let completed = self.follow_ups.iter().filter_map(|(run, pending)| {
            match pending.correction.try_recv() {
                Err(TryRecvError::Empty) => None,
                received => Some((*run, received.ok().flatten())),
            }
        });
        for (run, correction) in Vec::from_iter(completed) {
            if let Some(FollowUp { sequel, .. }) = self.follow_ups.remove(&run) {
                self.resume(run, correction.map_or(sequel, |it| RunEnd::Answered(it).into()));
            }
        }
    }

    /// Cancels the start of a resource, if it only waits for a health check or for systemd. The service is not touched.
    pub fn cancel_wait(&mut self, resource: &str) {
        let has_failed = |it: &Sequel| matches!(it, Sequel::Report(RunEnd::Answered(outcome)) if !outcome.is_ok());
        let waiting = self
            .follow_ups
            .iter()
            .filter(|(_, pending)| !has_failed(&pending.sequel))
            .map(|(run, _)| run);
        #[cfg(feature = "dbus")]
        let waiting = waiting.chain(self.units.keys());
        let start = waiting.copied().find(|run| {
            self.executor.request_of(*run).is_some_and(|(request, _)| {
                request.resource.as_str() == resource && request.action.is("start")
            })
        });
        if let Some(run) = start {
            if let Some(pending) = self.follow_ups.get(&run) {
                *self.cancelled_waits.entry(resource.to_owned()).or_default() +=
                    pending.began.elapsed();
            }
            self.perform(Output::Abandon(run));
            self.tell_core(Input::Ended {
                run,
                end: RunEnd::Answered(Outcome::cancelled(OcfExit::Ok)),
            });
            self.drain();
        }
    }

    /// Completes the run, if all that is left of it is a follow-up. Its process has exited, so there is nothing to signal.
    pub(super) fn interrupt_follow_up(&mut self, run: RunId) {
        if self.follow_ups.remove(&run).is_some() {
            let outcome = Outcome::new(
                OcfExit::Error,
                ExecStatus::Timeout,
                "the health check did not complete in time",
            );
            self.tell_core(Input::Ended { run, end: RunEnd::Answered(outcome) });
        }
    }
}
