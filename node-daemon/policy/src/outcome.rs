//! Waits for the outcome of a change.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use cib_model::configuration::stage;
use cib_model::configuration::trial::{self, Phase, Revert, RunningCounts};
use cib_model::{DateTime, Document};
use policy_engine::forecast::pending_dampening;
use policy_engine::status::Status;
use policy_engine::trial::{failing_new_checks, running_counts};

use crate::policy::for_scheduler;
use crate::progress::{Account, Pending, Unannounced, summary};
use crate::retry::{Failures, clearable};
use crate::store::{epoch, wall_clock};
use crate::wait::{Activity, follow, pending};
use crate::{Error, Store};

/// From the end of its dampening until an attribute is in the CIB.
const ATTRIBUTE_LAG: Duration = Duration::from_secs(2);
const STALLED: &str =
    "Pacemaker has actions left that are blocked or wait for its next recheck (`crm_simulate -LR`)";

/// A change that has been committed.
#[derive(Debug, Clone)]
pub struct Applied {
    pub(crate) required: RunningCounts,
    pub(crate) ran_before: RunningCounts,
    /// Seconds since 1970.
    pub(crate) deadline: Option<i64>,
    pub(crate) utc_offset: i32,
    /// How many transitions are predicted after the first.
    pub(crate) later_transitions: usize,
    /// The failures that end with this change.
    pub(crate) cleared: Failures,
    /// The primitives whose retries are not waited for.
    pub(crate) retried: BTreeSet<String>,
    pub(crate) account: Account,
    /// The CIB that was changed.
    pub(crate) before: Option<Document>,
}

/// An [`Outcome`], with the facts that a summary must not leave out.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Report {
    /// As from [`Applied::wait`].
    pub outcome: Outcome,
    /// What has happened besides the plan, unless the outcome names it.
    pub unannounced: Option<Unannounced>,
    /// The enabled primitives that run nowhere.
    pub down: BTreeSet<String>,
    /// Whether the cluster has nothing left to do.
    pub is_idle: bool,
}

/// Adds a version of the CIB to the account. Returns it in the current schema, with its status.
pub(crate) fn record(
    account: &mut Account,
    cib: &Document,
    now: DateTime,
) -> Result<(Document, Status), Error> {
    let cib = for_scheduler(cib)?;
    let status = Status::of_current(&cib, now);
    account.observe(&cib, &status);
    Ok((cib, status))
}

/// The outcome of an applied change.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "outcome", content = "cause", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Outcome {
    /// The change was kept, and all resources that were predicted to run are running.
    Running,
    /// The change was kept, but the resources named in the text are not running as predicted or do not pass a new
    /// health check, a node was fenced during one of its operations, or Pacemaker has unplanned actions left.
    Degraded(String),
    /// The DC has reverted the trial change; the text gives the reason, and says whether the resources that ran before
    /// run again.
    Reverted(String),
    /// The trial change failed and could not be reverted; the text gives the reasons.
    RevertFailed(String),
    /// The wait timed out: the operations named in the text are still pending, or the DC has not yet kept or reverted
    /// the trial change.
    TimedOut(String),
}

impl Applied {
    pub(crate) fn new(ran_before: RunningCounts, utc_offset: i32) -> Applied {
        Applied {
            required: RunningCounts::default(),
            ran_before,
            deadline: None,
            utc_offset,
            later_transitions: 0,
            cleared: Failures::new(),
            retried: BTreeSet::new(),
            account: Account::default(),
            before: None,
        }
    }

    pub(crate) fn now(&self) -> DateTime {
        wall_clock(self.utc_offset)
    }

    /// Waits until the DC has kept or reverted the change, if it was applied as a trial, and then up to `timeout` until
    /// the cluster is idle.
    ///
    /// # Errors
    /// When the CIB cannot be read. The change stays committed, and the DC still keeps or reverts a trial change.
    pub fn wait(&self, store: &mut dyn Store, timeout: Duration) -> Result<Outcome, Error> {
        Ok(self.report(store, timeout, &|| false)?.outcome)
    }

    /// [`Applied::wait`], which also ends as by its timeout once `is_cancelled` returns true.
    pub fn report(
        &self,
        store: &mut dyn Store,
        timeout: Duration,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Report, Error> {
        let trial_left =
            self.deadline.and_then(|deadline| u64::try_from(deadline - epoch(Duration::ZERO)).ok());
        let limit = timeout.saturating_add(Duration::from_secs(trial_left.unwrap_or(0)));
        let (started, mut account) = (Instant::now(), self.account.clone());
        let uncleared = self.clear_failures(store, limit, &mut account, is_cancelled)?;
        let limit = limit.saturating_sub(started.elapsed());
        let (mut idle_since, store_is_live) = (None, store.is_live());
        let observe = |cib: &Document, activity| {
            let (upgraded, _) = record(&mut account, cib, self.now())?;
            let (outcome, is_idle) = self.observe(cib, activity)?;
            idle_since = is_idle.then(|| idle_since.unwrap_or_else(Instant::now));
            // The rest of the plan may wait for an attribute that is not written yet.
            let is_final = idle_since.is_some_and(|since| {
                let dampening = pending_dampening(&upgraded, self.now()).filter(|_| {
                    store_is_live && (self.later_transitions > 0 || outcome != Outcome::Running)
                });
                dampening.is_none_or(|delay| since.elapsed() > delay + ATTRIBUTE_LAG)
            });
            Ok::<_, Error>(((outcome, is_idle, upgraded), is_final || is_cancelled()))
        };
        let (mut outcome, is_idle, mut cib) =
            follow(store, limit, self.later_transitions, self.utc_offset, observe)?;
        // A revert stops and restarts resources by design.
        let is_reverted = matches!(outcome, Outcome::Reverted(_));
        let mut unannounced =
            account.unannounced().filter(|events| events.has_cost_a_node || !is_reverted);
        if let Some(events) =
            unannounced.take_if(|events| events.has_cost_a_node && outcome == Outcome::Running)
        {
            outcome = Outcome::Degraded(format!("not as planned: {events}"));
        }
        let checks =
            self.before.iter().flat_map(|before| failing_new_checks(before, &cib, self.now()));
        let problems = Vec::from_iter(checks.chain(uncleared));
        outcome = match (outcome, (!problems.is_empty()).then(|| problems.join("; "))) {
            (Outcome::Running, Some(failure)) => Outcome::Degraded(failure),
            (Outcome::Degraded(cause), Some(failure)) => {
                Outcome::Degraded(format!("{cause}; {failure}"))
            }
            (outcome, _) => outcome,
        };
        stage::remove(&mut cib);
        let down = running_counts(&cib, self.now())
            .resources
            .into_iter()
            .filter(|found| found.active == 0);
        Ok(Report {
            outcome,
            unannounced,
            down: down.map(|found| found.resource).collect(),
            is_idle,
        })
    }

    /// Waits until the resources have their new definitions, which an earlier cleanup would hide from the scheduler. Failures
    /// that have recurred meanwhile stay. Returns the description of a cleanup that has failed.
    fn clear_failures(
        &self,
        store: &mut dyn Store,
        limit: Duration,
        account: &mut Account,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<String>, Error> {
        let ids = BTreeSet::from_iter(self.cleared.keys().map(|(id, _)| id.as_str()));
        if ids.is_empty() {
            return Ok(None);
        }
        let left =
            follow(store, limit, self.later_transitions, self.utc_offset, |cib, activity| {
                let (cib, status) = record(account, cib, self.now())?;
                let pending = pending(&cib, self.now(), activity);
                let is_ready = pending
                    .iter()
                    .map(Pending::primitive)
                    .all(|id| id.is_some_and(|id| !ids.contains(id)));
                let left = if is_ready { clearable(&cib, &status) } else { Failures::new() };
                Ok::<_, Error>((left, is_ready || is_cancelled()))
            })?;
        let failed = ids.into_iter().find_map(|id| {
            let own = left.iter().filter(|((resource, _), _)| resource == id);
            let (old, new): (Vec<_>, Vec<_>) =
                own.partition(|(place, counts)| self.cleared.get(place) == Some(counts));
            // With one request, the resource starts on its best node.
            let result = match new.is_empty() && !old.is_empty() {
                true => store.clean_up(id, None),
                false => old.iter().try_for_each(|((_, node), _)| store.clean_up(id, Some(node))),
            };
            result.err().map(|cause| format!("the cleanup of {id} failed: {cause}"))
        });
        Ok(failed)
    }

    /// The outcome so far, and whether there is nothing left to wait for.
    fn observe(
        &self,
        cib: &Document,
        activity: Option<Activity>,
    ) -> Result<(Outcome, bool), Error> {
        if self.deadline.is_some()
            && cib.root().child("configuration").and_then(trial::deadline) == self.deadline
        {
            let is_paused = |id: &String| {
                let status = Status::of(cib, self.now());
                status.resource(id).is_some_and(|whole| {
                    whole.instances().any(|part| part.maintenance && part.may_be_active())
                })
            };
            if let Some(id) = stage::Stage::read(cib)
                .and_then(|stage| stage.resources.into_iter().find(is_paused))
            {
                return Ok((
                    Outcome::RevertFailed(format!(
                        "{id} is in maintenance; the DC goes on when that ends"
                    )),
                    true,
                ));
            }
            let outcome = match Revert::read(cib) {
                None => Outcome::TimedOut("the DC has not ended the trial".to_owned()),
                Some(Revert { cause, phase: Phase::Stopping, .. }) => Outcome::TimedOut(format!(
                    "{cause}; the DC is stopping resources for the revert"
                )),
                Some(Revert { cause, .. }) => {
                    Outcome::Reverted(format!("{cause}; the recovery has not finished"))
                }
            };
            return Ok((outcome, false));
        }
        let mut upgraded = for_scheduler(cib)?;
        let mut pending = pending(&upgraded, self.now(), activity);
        pending.retain(|action| action.primitive().is_none_or(|id| !self.retried.contains(id)));
        let outcome = match self.deadline.and_then(|deadline| trial::Outcome::read(cib, deadline)) {
            Some(trial::Outcome::Reverted(cause)) => {
                // A resource that an incomplete revert keeps stopped is missing, not disabled.
                stage::remove(&mut upgraded);
                let actual = running_counts(&upgraded, self.now());
                let mut missing = self.ran_before.shortfall(&actual);
                let exempt =
                    self.ran_before.resources.iter().filter(|old| {
                        actual.resources.iter().all(|new| new.resource != old.resource)
                    });
                missing.extend(
                    exempt.map(|old| format!("{} is disabled, unmanaged or deleted", old.resource)),
                );
                Outcome::Reverted(match (missing.is_empty(), pending.is_empty()) {
                    (true, true) => format!("{cause}; everything that ran before is running again"),
                    (true, false) => format!("{cause}; still pending: {}", summary(&pending)),
                    (false, _) => format!("{cause}; after the revert, {}", missing.join(", ")),
                })
            }
            Some(trial::Outcome::RevertFailed(cause)) => Outcome::RevertFailed(cause),
            _ if !pending.is_empty() => {
                Outcome::TimedOut(format!("still pending: {}", summary(&pending)))
            }
            _ => match self.required.shortfall(&running_counts(&upgraded, self.now())).as_slice() {
                [] if activity == Some(Activity::Stalled) => Outcome::Degraded(STALLED.to_owned()),
                [] => Outcome::Running,
                missing => Outcome::Degraded(missing.join(", ")),
            },
        };
        Ok((outcome, pending.is_empty()))
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the fixtures come from policy-engine alone")]
mod tests {
    use cib_model::patch::Patch;
    use policy_engine::forecast::{Assumptions, settle};

    use super::*;
    use crate::{Context, Policy, StoreError, plan};

    /// A cluster whose DC runs the scheduler only when the configuration changes.
    struct Idle(Document);

    impl Store for Idle {
        fn query(&mut self) -> Result<Document, StoreError> {
            Ok(self.0.clone())
        }

        fn patch(&mut self, patch: Document) -> Result<(), StoreError> {
            let cib = Patch::read(patch.root()).unwrap().applied(&self.0).unwrap();
            self.0 = settle(&cib, DateTime::from_epoch(0, 0), &Assumptions::default())
                .unwrap()
                .cib()
                .clone();
            Ok(())
        }
    }

    #[test]
    #[ignore = "slow"]
    fn a_predicted_transition_does_not_wait_for_the_recheck_interval() {
        let context = Context::at(DateTime::from_epoch(0, 0));
        let policy = |more| {
            Policy::parse(
                format!("nodes = ['a']\noptions.stonith-enabled = false\n{more}").as_bytes(),
            )
            .unwrap()
        };
        let empty = policy("").at_rest(&context).unwrap();
        let plan = plan(&policy("resource.web.agent = 'lsb:web'"), &empty, &context).unwrap();
        let applied = Applied {
            required: plan.expected.clone(),
            later_transitions: 1,
            ..Applied::new(RunningCounts::default(), 0)
        };
        let outcome = applied.wait(&mut Idle(plan.cib().clone()), Duration::from_secs(60));
        assert_eq!(outcome.unwrap(), Outcome::Running);
    }
}
