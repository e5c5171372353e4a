//! Runs the stop stage of a plan, and undoes it if the change cannot be committed.

#![allow(clippy::disallowed_methods, reason = "it implements the forecast of a plan")]

use std::collections::{BTreeMap, BTreeSet};

use cib_model::Document;
use cib_model::configuration::stage::{self, Stage};
use policy_engine::forecast::{Forecast, settle};
use policy_engine::status::Status;

use crate::assume::transient;
use crate::effects::{active, unplanned_harm};
use crate::outcome::record;
use crate::policy::for_scheduler;
use crate::progress::{Account, Pending, summary};
use crate::store::commit;
use crate::wait::{Activity, follow, pending};
use crate::{ApplyOptions, Error, Plan, StopStage, Store};

/// Undoes the stop stage of a change that was not finished, so that its resources start again. Returns their ids.
///
/// # Errors
/// When the CIB cannot be read or changed.
pub fn undo_stop_stage(store: &mut dyn Store) -> Result<BTreeSet<String>, Error> {
    undo(store, |_| true)
}

fn undo(
    store: &mut dyn Store,
    is_meant: impl Fn(&Stage) -> bool,
) -> Result<BTreeSet<String>, Error> {
    let mut resources = BTreeSet::new();
    commit(store, |current| {
        let mut cib = current.clone();
        if let Some(stage) = Stage::read(current).filter(&is_meant) {
            stage::remove(&mut cib);
            resources = stage.resources;
        }
        Ok(cib)
    })?;
    Ok(resources)
}

impl Plan {
    pub(crate) fn stop_then(
        &self,
        store: &mut dyn Store,
        stop: &StopStage,
        planned: &Forecast,
        options: &ApplyOptions<'_>,
        account: &mut Account,
        finish: &mut dyn FnMut(&mut dyn Store) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let (node, command) = options.resume.clone().unwrap_or_default();
        let stage = Stage { resources: stop.resources.clone(), node, command };
        let mut run = || {
            commit(store, |current| {
                self.render_again(current)?;
                let mut cib = current.clone();
                stage.write(&mut cib);
                Ok(cib)
            })?;
            let observe = |cib: &Document, activity| {
                if (options.is_cancelled)() {
                    return Err(Error::Cancelled);
                } else if Stage::read(cib).as_ref() != Some(&stage) {
                    return Err(Error::Outdated);
                }
                let (cib, _) = record(account, cib, self.proposal.now())?;
                let pending = self.outstanding(&cib, activity, stop, planned)?;
                let is_done = pending.is_empty();
                Ok((pending, is_done))
            };
            let pending =
                follow(store, options.stop_timeout, stop.transitions, options.utc_offset, observe)?;
            if !pending.is_empty() {
                return Err(Error::NotStopped(format!(
                    "timed out waiting for {}",
                    summary(&pending)
                )));
            }
            let stopped = self.with_planned_attributes(store.query()?);
            let facts = self.proposal.environment.clone().assumptions();
            let due = settle(&for_scheduler(&stopped)?, self.proposal.now(), &facts)?;
            match unplanned_harm(
                planned,
                &due,
                &self.replan(&stopped)?.forecast,
                &self.retried(&stopped),
            ) {
                harm if harm.is_empty() => finish(store),
                harm => Err(Error::OtherEffects(harm)),
            }
        };
        run().map_err(|error| match undo(store, |found| *found == stage) {
            Ok(_) => error,
            Err(cause) => Error::Unfinished(cause.to_string()),
        })
    }

    /// What the stage still waits for. Once its resources have stopped, unrelated ones do not count.
    fn outstanding(
        &self,
        cib: &Document,
        activity: Option<Activity>,
        stop: &StopStage,
        planned: &Forecast,
    ) -> Result<Vec<Pending>, Error> {
        let now = self.proposal.now();
        if !Status::of(cib, now).is_known() {
            return Ok(vec![Pending::Election]);
        }
        let mut pending = pending(cib, now, activity);
        let running = Vec::from_iter(active(cib, now, &stop.resources));
        if running.is_empty() {
            let changes = planned.changes.iter().filter(|it| it.transition < stop.transitions);
            let retried = self.retried(cib);
            let changed = changes.map(|it| &it.resource).filter(|id| !retried.contains(*id));
            let affected = Vec::from_iter(changed.chain(&stop.resources));
            pending.retain(|action| {
                let (Pending::Scheduled { key, .. } | Pending::InFlight { key, .. }) = action
                else {
                    return true;
                };
                affected.iter().any(|id| {
                    key.strip_prefix(*id).is_some_and(|rest| rest.starts_with(['_', ':']))
                })
            });
        } else if pending.is_empty() {
            return Err(Error::NotStopped(format!(
                "the cluster cannot stop {}",
                running.join(", ")
            )));
        }
        Ok(pending)
    }

    /// Agents withdraw their scores and attributes when they stop, and set them again when they start.
    fn with_planned_attributes(&self, mut cib: Document) -> Document {
        let is_agents = |name: &&str| {
            !["fail-count-", "last-failure-", "#"].iter().any(|start| name.starts_with(start))
                && !matches!(*name, "standby" | "maintenance" | "shutdown" | "terminate")
        };
        let sets = BTreeMap::from_iter(
            transient(&cib).filter_map(|(node, pair)| Some((node.to_owned(), pair.parent()?.id()))),
        );
        for (node, old) in transient(&self.current) {
            let (Some(name), Some(set)) = (old.attribute("name").filter(is_agents), sets.get(node))
            else {
                continue;
            };
            let new = cib.element(*set).children().find(|it| it.attribute("name") == Some(name));
            new.map(|it| it.id()).into_iter().for_each(|pair| cib.remove(pair));
            cib.copy_subtree(*set, old);
        }
        cib
    }
}
