//! Waits for the outcome of a change.

use std::time::Duration;

use cib_model::configuration::stage;
use cib_model::configuration::trial::{self, Census, Phase, Revert};
use cib_model::{DateTime, Document};
use cluster_census::{census, summary};

use crate::policy::for_scheduler;
use crate::store::{epoch, wall_clock};
use crate::wait::{Activity, follow, pending};
use crate::{Error, Store};

/// A change that has been committed.
#[derive(Debug, Clone)]
pub struct Applied {
    pub(crate) required: Census,
    pub(crate) ran_before: Census,
    /// Seconds since 1970.
    pub(crate) deadline: Option<i64>,
    pub(crate) utc_offset: i32,
    /// How many transitions are predicted after the first.
    pub(crate) later_transitions: usize,
}

/// The outcome of an applied change.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "outcome", content = "cause", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Outcome {
    /// The change was kept, and all resources that were predicted to run are running.
    Running,
    /// The change was kept, but the resources named in the text are not running as predicted, or Pacemaker has
    /// unplanned actions left.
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
    pub(crate) fn now(&self) -> DateTime {
        wall_clock(self.utc_offset)
    }

    /// Waits until the DC has kept or reverted the change, if it was applied as a trial, and then up to `timeout` until
    /// the cluster is idle.
    ///
    /// # Errors
    /// When the CIB cannot be read. The change stays committed, and the DC still keeps or reverts a trial change.
    pub fn wait(&self, store: &mut dyn Store, timeout: Duration) -> Result<Outcome, Error> {
        let trial_left =
            self.deadline.and_then(|deadline| u64::try_from(deadline - epoch(Duration::ZERO)).ok());
        let limit = timeout.saturating_add(Duration::from_secs(trial_left.unwrap_or(0)));
        follow(store, limit, self.later_transitions, self.utc_offset, |cib, activity| {
            self.observe(cib, activity)
        })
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
        let pending = pending(&upgraded, self.now(), activity);
        let outcome = match self.deadline.and_then(|deadline| trial::Outcome::read(cib, deadline)) {
            Some(trial::Outcome::Reverted(cause)) => {
                // A resource that an incomplete revert keeps stopped is missing, not disabled.
                stage::remove(&mut upgraded);
                let missing = self.ran_before.shortfall(&census(&upgraded, self.now()));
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
            _ => match self.required.shortfall(&census(&upgraded, self.now())).as_slice() {
                [] if activity == Some(Activity::Stalled) => Outcome::Degraded(
"Pacemaker has actions left that are blocked or wait for its next recheck (`crm_simulate -LR`)".to_owned()),
[] => Outcome::Running,
                missing => Outcome::Degraded(missing.join(", ")),
            },
        };
        Ok((outcome, pending.is_empty()))
    }
}

#[cfg(test)]
mod tests {
    use crate::StoreError;
    use cib_model::patch::Patch;
    use policy_engine::forecast::{Assumptions, settle};

    use super::*;
    use crate::{Context, Policy, plan};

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
            ran_before: Census::default(),
            deadline: None,
            utc_offset: 0,
            later_transitions: 1,
        };
        let outcome = applied.wait(&mut Idle(plan.cib().clone()), Duration::from_secs(60));
        assert_eq!(outcome.unwrap(), Outcome::Running);
    }
}
