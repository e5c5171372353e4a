//! Applies a planned configuration change to a cluster's CIB.

use std::time::Duration;

use cib_model::Document;
use cib_model::configuration::stage::Stage;
use cib_model::configuration::{Configuration, OnConflict, Rendered, trial};
use policy_engine::lint::Code;
use policy_engine::unmanaged::Unmanaged;

use crate::assume::Assumed;
use crate::effects::{Effects, departures};
use crate::outcome::record;
use crate::plan::absence;
use crate::retry::Retry;
use crate::store::{commit, epoch};
use crate::{Applied, Error, Plan, Store};

/// Options for [`Plan::apply_with`].
#[non_exhaustive]
pub struct ApplyOptions<'o> {
    /// The time after which the DC reverts the change, unless all required resources have been running.
    pub trial: Option<Duration>,
    /// The local time zone's offset for date-based rules, in seconds.
    pub utc_offset: i32,
    /// How long the [stop stage](Plan::stop_stage) may take before it is undone; 10 minutes by default.
    pub stop_timeout: Duration,
    /// Polled during the stop stage, which is undone if this returns true.
    pub is_cancelled: &'o dyn Fn() -> bool,
    /// The node and the shell command that `status` names if the caller dies between the stages.
    pub resume: Option<(String, String)>,
}

impl std::fmt::Debug for ApplyOptions<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ApplyOptions")
            .field("trial", &self.trial)
            .field("utc_offset", &self.utc_offset)
            .field("stop_timeout", &self.stop_timeout)
            .finish_non_exhaustive()
    }
}

impl Default for ApplyOptions<'_> {
    fn default() -> Self {
        ApplyOptions {
            trial: None,
            utc_offset: 0,
            stop_timeout: Duration::from_secs(600),
            is_cancelled: &|| false,
            resume: None,
        }
    }
}

impl Plan {
    /// Runs the checks that [`Plan::apply`] makes before it changes anything. `is_trial` is whether the change is to be
    /// reverted automatically if resources fail to run.
    ///
    /// # Errors
    /// When the policy is for another cluster or contradicts an agent, a secret is missing, an earlier trial change is
    /// pending, or the cluster would be unable to revert a trial change.
    pub fn check_applicable(&self, is_trial: bool) -> Result<(), Error> {
        if self.has_pending_trial() {
            return Err(Error::TrialPending);
        }
        self.check_cib()?;
        if is_trial && self.has_changes() {
            self.trial(&self.current, &self.rendered.cib, 0)?;
        }
        Ok(())
    }

    /// Checks that [`Plan::cib`] may replace the cluster's configuration.
    ///
    /// # Errors
    /// When the policy is for another cluster or contradicts an agent, a secret is missing, or the cluster's version
    /// cannot load the result.
    pub fn check_cib(&self) -> Result<(), Error> {
        let mut findings = self.verification.findings.iter().map(|it| &it.lint);
        match findings.find(|it| it.code == Code::OtherCluster) {
            Some(finding) => Err(Error::OtherCluster(finding.message.clone())),
            None => self.check_rendered(&self.rendered),
        }
    }

    fn check_rendered(&self, rendered: &Rendered) -> Result<(), Error> {
        self.proposal.target.check(&rendered.cib)?;
        if let Some(secret) = rendered.unresolved.iter().find(|secret| !secret.is_kept) {
            let message =
                format!("{}, and the cluster has no value for it", absence(&secret.source));
            return Err(secret.path.error(message).into());
        }
        if let Some(path) = rendered.placeholders.first() {
            let message =
                "this has a placeholder for a secret; give the real value, or a reference to it";
            return Err(path.error(message).into());
        }
        if self.proposal.on_conflict == OnConflict::Refuse && !rendered.conflicts.is_empty() {
            return Err(Error::Conflict(rendered.conflicts.clone()));
        }
        Ok(())
    }

    /// [`Plan::apply_with`] with these two options.
    ///
    /// # Errors
    /// As for that function.
    pub fn apply(
        &self,
        store: &mut dyn Store,
        trial: Option<Duration>,
        utc_offset: i32,
    ) -> Result<Applied, Error> {
        self.apply_with(store, &ApplyOptions { trial, utc_offset, ..ApplyOptions::default() })
    }

    /// Plans again, runs the [stop stage](Plan::stop_stage) if there is one, and commits the configuration. Broken
    /// expectations, lint findings and [unstoppable](Plan::unstoppable) resources do not prevent that, unless the
    /// plan was made without [`Context::cluster`](crate::Context::cluster) and only the cluster's facts reveal them.
    ///
    /// # Errors
    /// [`Error::Outdated`] when an administrator has changed the configuration since the plan was made, and
    /// [`Error::OtherEffects`] when the plan no longer holds; see also [`Plan::check_applicable`]. A stop stage has been
    /// undone after any error but [`Error::Unfinished`].
    pub fn apply_with(
        &self,
        store: &mut dyn Store,
        options: &ApplyOptions<'_>,
    ) -> Result<Applied, Error> {
        self.check_applicable(options.trial.is_some())?;
        // Only a plan for a cluster retries anything.
        if self.proposal.retry == Retry::Never && self.has_changes() && store.ring().is_some() {
            return self.for_cluster(store)?.apply_with(store, options);
        }
        let mut applied = Applied {
            required: self.expected.clone(),
            cleared: self.cleared.clone(),
            ..Applied::new(self.running()?, options.utc_offset)
        };
        applied.required.resources.retain(|resource| resource.active > 0);
        let Some(planned) = &self.forecast else { return Ok(applied) };
        applied.later_transitions = planned.transitions().saturating_sub(1);
        let [before, after] =
            [&self.current, self.cib()].map(|cib| Unmanaged::at(cib, self.proposal.now()));
        if store.is_live()
            && !before.without(&after).is_empty()
            && let Some(reason) = store.objection_to_managing(self.cib(), options.stop_timeout)
        {
            return Err(Error::Unsupported(reason));
        }
        let current = store.query()?;
        applied.retried = self.retried(&current);
        applied.required.resources.retain(|resource| !applied.retried.contains(&resource.resource));
        applied.account.announce(planned);
        applied.before = Some(current.clone());
        record(&mut applied.account, &current, self.proposal.now())?;
        self.check_effects(&current)?;
        let stop_stage = self.stop_stage.as_ref().filter(|_| store.is_live());
        let mut finish = |store: &mut dyn Store| {
            commit(store, |current| {
                if stop_stage.is_some() && Stage::read(current).is_none() {
                    return Err(Error::Outdated);
                }
                let mut proposed = self.render_again(current)?.recorded();
                if let Some(time) = options.trial {
                    let deadline = epoch(time.saturating_add(Duration::from_millis(999)));
                    self.trial(current, &proposed, deadline)?.write(&mut proposed);
                    self.baseline(current, &proposed)?.write(&mut proposed);
                    applied.deadline = Some(deadline);
                }
                if (options.is_cancelled)() { Err(Error::Cancelled) } else { Ok(proposed) }
            })
        };
        match stop_stage {
            Some(stage) => {
                self.stop_then(store, stage, planned, options, &mut applied.account, &mut finish)?
            }
            None => finish(store)?,
        }
        Ok(applied)
    }

    /// The same change, planned with the facts of a running cluster.
    fn for_cluster(&self, store: &mut dyn Store) -> Result<Plan, Error> {
        self.check_effects(&store.query()?)?;
        let context = self.proposal.context().cluster(store);
        let plan = crate::plan(&self.proposal.policy, &self.current, &context)?;
        let known = Vec::from_iter(self.verification.errors());
        let new = Vec::from_iter(plan.verification.errors().filter(|error| !known.contains(error)));
        if new.is_empty() { Ok(plan) } else { Err(Error::Unsupported(new.join("; "))) }
    }

    fn check_effects(&self, current: &Document) -> Result<(), Error> {
        let Some(planned) = &self.forecast else { return Ok(()) };
        let unsteady = [&self.current, current]
            .map(|cib| policy_engine::healing::retried(cib, self.proposal.now()));
        let departures =
            departures(planned, &self.replan(current)?.forecast, &(&unsteady[0] | &unsteady[1]));
        if departures.is_empty() { Ok(()) } else { Err(Error::OtherEffects(departures)) }
    }

    /// The new configuration with the latest state of agents.
    pub(crate) fn render_again(&self, current: &Document) -> Result<Rendered, Error> {
        let rendered = self.proposal.render(current)?;
        let basis = |cib| {
            Configuration::from_cib(
                &rendered.without_agent_state(&self.rendered.without_agent_state(cib)),
            )
        };
        self.check_rendered(&rendered)?;
        let is_on_trial = current.root().child("configuration").and_then(trial::deadline).is_some();
        if is_on_trial || basis(current)? != basis(&self.current)? {
            return Err(Error::Outdated);
        }
        Ok(rendered)
    }

    pub(crate) fn replan(&self, current: &Document) -> Result<Effects, Error> {
        let Rendered { cib, renames, .. } = self.render_again(current)?;
        let before = self.proposal.target.for_scheduler(current)?;
        let assumed = Assumed::new(&self.proposal, &before, &renames, self.proposal.now());
        Effects::of(&before, &self.proposal.target.for_scheduler(&cib)?, &renames, &assumed)
    }
}
