//! Follows the cluster until a goal holds, or cannot be reached any more.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use cib_model::Document;
use cib_model::settings::Settings;
use cib_text::without_number;
use cluster_client::{Change, Pending, Status, in_flight, now, scheduled, summary};
use policy_engine::forecast::{Forecast, pending_dampening};
use policy_engine::status::{Instance, NodeState};

use super::goal::{Goal, final_status, instances, is_promotable};
use super::{Error, Event, Pipeline, upgraded};

/// After this long without a change, the outstanding work is reported.
const QUIET: Duration = Duration::from_secs(3);
/// Rules depend on the time, so an unchanged CIB is evaluated again after this long.
const RECHECK: Duration = Duration::from_secs(1);
/// Attributes, such as fail counts, reach the CIB later than the results of operations.
const ATTRIBUTE_LAG: Duration = Duration::from_secs(2);
/// An agent may take this many monitors to set its promotion score.
const SCORING_MONITORS: u32 = 5;
/// How often one wait may make an idle DC run the scheduler.
const PROMPTS: usize = 3;

impl Pipeline<'_> {
    /// Reports the cluster's changes for as long as `outstanding` names something to wait for.
    pub fn until(
        &mut self,
        mut outstanding: impl FnMut(&Self) -> Result<Option<String>, Error>,
    ) -> Result<(), Error> {
        let (mut cib, limit) = (self.connect()?, self.time_left());
        let prompts = if self.has_changed { PROMPTS } else { 0 };
        let (mut changed, mut checked) = (Instant::now(), Instant::now());
        let (mut left, mut reported) = (None, None);
        let observe = |cib: &Document| {
            if (self.options.is_cancelled)() {
                return Err(Error::Interrupted);
            }
            let is_new = !cib.root().attributes().eq(self.status.cib().root().attributes());
            if is_new || left.is_none() || checked.elapsed() >= RECHECK {
                if self.advance(Status::from_cib(cib.clone())?) {
                    changed = Instant::now();
                }
                (left, checked) = (outstanding(self)?, Instant::now());
            }
            if let Some(text) =
                left.as_ref().filter(|_| changed.elapsed() >= QUIET && left != reported)
            {
                (self.events)(Event::Waiting(text));
                reported.clone_from(&left);
            }
            Ok((left.clone(), left.is_none()))
        };
        let left = cluster_policy::poll(&mut cib, limit, prompts, now().offset(), observe)?;
        left.map_or(Ok(()), |left| Err(Error::TimedOut(left)))
    }

    /// Returns whether a change was reported.
    pub(super) fn advance(&mut self, status: Status) -> bool {
        let mut changes = status.changes_since(&self.status);
        changes
            .retain(|change| !matches!(change, Change::Configuration | Change::Attribute { .. }));
        for change in &changes {
            (self.events)(Event::Observed(change));
            if let Change::Failure(failure) = change
                && self.affected.contains(without_number(&failure.resource))
            {
                self.failures
                    .retain(|it| (&it.resource, &it.node) != (&failure.resource, &failure.node));
                self.failures.push(failure.clone());
            }
        }
        if let Some(account) = &mut self.account {
            account.observe(status.cib(), status.typed());
        }
        self.status = status;
        !changes.is_empty()
    }

    /// Until the DC has joined, the status is incomplete.
    pub(super) fn election(&self) -> Option<String> {
        let status = self.status.typed();
        let dc = status.dc().and_then(|dc| status.node(dc));
        let has_joined =
            dc.is_some_and(|dc| matches!(dc.state, NodeState::Online | NodeState::Unclean));
        (!has_joined).then(|| summary(&[Pending::Election]))
    }

    pub(super) fn wait_for_dc(&mut self) -> Result<(), Error> {
        self.election().map_or(Ok(()), |_| self.until(|now| Ok(now.election())))
    }

    pub(super) fn pending(&self) -> Result<Vec<Pending>, Error> {
        let cib = upgraded(self.status.cib().clone())?;
        let (all, mut seen) = (in_flight(&cib).chain(scheduled(&cib, now())), BTreeSet::new());
        // A monitor stays scheduled while its first run is in flight.
        Ok(all.filter(|it| seen.insert(summary(std::slice::from_ref(it)))).collect())
    }

    /// How long agents may take to set the attributes on which the affected resources depend.
    pub fn attribute_delay(&self) -> Duration {
        let settings = Settings::at(self.status.cib(), now());
        let scoring = self.status.typed().instances().filter(|it| {
            self.failures.is_empty() && is_promotable(it) && self.affected.contains(&it.primitive)
        });
        let intervals = scoring
            .flat_map(|instance| settings.operations(&instance.primitive))
            .map(|(_, interval)| interval);
        let dampening = pending_dampening(self.status.cib(), now()).unwrap_or_default();
        ATTRIBUTE_LAG + dampening + intervals.max().unwrap_or_default() * SCORING_MONITORS
    }

    /// Waits until the goal holds, and the actions that the operation may have caused are complete.
    pub fn reach(&mut self, goal: &Goal) -> Result<(), Error> {
        let (mut stuck, mut is_reached) = (None, false);
        let result = self.until(|now| {
            let since = stuck.take();
            is_reached = false;
            if let Some(election) = now.election() {
                return Ok(Some(election));
            }
            let all = now.pending()?;
            let primitives = || all.iter().filter_map(Pending::primitive);
            let is_active = primitives().any(|id| now.affected.contains(id));
            let Some(unmet) = goal.unmet(now.status.typed()) else {
                is_reached = !is_active;
                // The attributes that agents set cause actions that no forecast has.
                let may_be_caused = primitives().any(|id| !now.busy.contains(id));
                return Ok((is_active || may_be_caused).then(|| summary(&all)));
            };
            if !is_active {
                let forecast = now.forecast(&[])?;
                if let Some(unmet) = goal.unmet(&final_status(&forecast))
                    && stuck.insert(since.unwrap_or_else(Instant::now)).elapsed()
                        >= now.attribute_delay()
                {
                    let reason = match now.failures.as_slice() {
                        [] => unmet.reason(&forecast),
                        failures => {
                            Vec::from_iter(failures.iter().map(ToString::to_string)).join("; ")
                        }
                    };
                    return Err(Error::Failed {
                        subject: unmet.subject,
                        wanted: unmet.wanted,
                        reason,
                    });
                }
            }
            Ok(Some(if all.is_empty() {
                format!("{} to be {}", unmet.subject, unmet.wanted)
            } else {
                summary(&all)
            }))
        });
        match result {
            Err(Error::TimedOut(_)) if is_reached => Ok(()),
            result => result,
        }
    }

    /// As [`Pipeline::reach`], and the affected resources must run as predicted, though on any node.
    pub fn finish(&mut self, goal: &Goal, forecast: &Forecast) -> Result<(), Error> {
        let predicted = final_status(forecast);
        // A fence device fails with the host that it belongs to, and need not run in order to fence.
        let (devices, services): (Vec<String>, _) = self
            .affected
            .iter()
            .cloned()
            .partition(|id| instances(&predicted, id).any(Instance::is_fence_device));
        let goal = Goal::All(vec![goal.clone(), Goal::as_in(&predicted, &services)]);
        self.reach(&goal)?;
        // The later transitions may wait for an attribute that is not written yet.
        let dampening = |pipeline: &Self| pending_dampening(pipeline.status.cib(), now());
        if let Some(delay) = dampening(self).filter(|delay| {
            forecast.transitions() > 1 && *delay + 2 * ATTRIBUTE_LAG < self.time_left()
        }) {
            let deadline = Instant::now() + delay + ATTRIBUTE_LAG;
            self.until(|pipeline| {
                Ok(dampening(pipeline)
                    .filter(|_| Instant::now() < deadline)
                    .map(|_| "a dampened node attribute".to_owned()))
            })?;
            self.reach(&goal)?;
        }
        if let Some(unmet) = Goal::as_in(&predicted, &devices).unmet(self.status.typed()) {
            self.note(format!("the fence device {} is not {}", unmet.subject, unmet.wanted));
        }
        Ok(())
    }
}
