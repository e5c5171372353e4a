//! Prepares the record from which the DC decides a trial change.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::configuration::Secrets;
use cib_model::configuration::trial::{Baseline, Revert, RunningCounts, Trial};
use cib_model::{Document, Element};
use policy_engine::forecast::ChangeKind;
use policy_engine::healing;
use policy_engine::healing::{failure_attributes, failures};
use policy_engine::status::{InstanceKind, Resource, Status};
use policy_engine::trial::running_counts;

use crate::policy::for_scheduler;
use crate::store::{commit, epoch};
use crate::{Applied, Error, Plan, Store};

/// Makes the DC revert the change that is on trial. `None` if there is none.
///
/// # Errors
/// When the CIB cannot be read or changed.
pub fn abort_trial(store: &mut dyn Store, utc_offset: i32) -> Result<Option<Applied>, Error> {
    let mut applied = None;
    commit(store, |current| {
        applied = None;
        let Some(trial) = Trial::read(current) else { return Ok(current.clone()) };
        applied = Some(Applied {
            deadline: Some(trial.deadline),
            ..Applied::new(RunningCounts::default(), utc_offset)
        });
        Ok(match Revert::read(current) {
            Some(_) => current.clone(),
            None => {
                trial.aborted(current, "an administrator ended the trial", epoch(Duration::ZERO))
            }
        })
    })?;
    Ok(applied)
}

impl Plan {
    pub(crate) fn trial(
        &self,
        current: &Document,
        proposed: &Document,
        deadline: i64,
    ) -> Result<Trial, Error> {
        if !policy_engine::is_native(current) {
            return Err(Error::NoTrial("only a DC that runs Understudy reverts it"));
        }
        if !cib_model::scalar::is_true(current.root().attribute("have-quorum")) {
            return Err(Error::NoTrial("the cluster has no quorum"));
        }
        let edited = self.edited(proposed);
        if self
            .after_maintenance
            .iter()
            .any(|change| edited.contains(&cib_text::without_number(&change.resource)))
        {
            return Err(Error::NoTrial("part of it takes effect only after maintenance"));
        }
        let (mut required, retried) = (self.expected.clone(), self.retried(current));
        required.resources.retain(|resource| !retried.contains(&resource.resource));
        for resource in &mut required.resources {
            resource.active += usize::from(
                self.stranded.iter().any(|stranded| stranded.resource == resource.resource),
            );
        }
        required.resources.retain(|resource| resource.active > 0);
        if required.resources.is_empty() {
            return Err(Error::NoTrial(
                "no managed resource is to run, so there is nothing to check",
            ));
        }
        let trial = Trial::new(current, proposed, deadline, required);
        // ACLs and report sanitising would not find it there.
        let secrets = Secrets { names: self.rendered.secret_names.clone() };
        if trial.undo.elements().any(|element| secrets.is_in(element)) {
            return Err(Error::NoTrial("its revert would store a password in the cluster options"));
        }
        Ok(trial)
    }

    /// The primitives that self-healing is retrying, and that this change does not concern. Their starts and failures go
    /// on with or without it.
    pub(crate) fn retried(&self, current: &Document) -> BTreeSet<String> {
        let now = self.proposal.now();
        let mut retried = &healing::retried(&self.current, now) | &healing::retried(current, now);
        if !retried.is_empty() {
            let edited = self.edited(current);
            retried.retain(|id| {
                !edited.contains(&&**id) && self.cleared.keys().all(|(cleared, _)| cleared != id)
            });
        }
        retried
    }

    /// The resources that ran when the plan was made, and so before any stop stage.
    pub(crate) fn running(&self) -> Result<RunningCounts, Error> {
        let mut running = running_counts(&for_scheduler(&self.current)?, self.proposal.now());
        running.resources.retain(|resource| resource.active > 0);
        Ok(running)
    }

    pub(crate) fn baseline(
        &self,
        current: &Document,
        proposed: &Document,
    ) -> Result<Baseline, Error> {
        let mut baseline = Baseline::new(current, self.rendered.renames.clone());
        let retried = self.retried(current);
        let mut failing = BTreeSet::from_iter(retried.iter().map(String::as_str));
        for failure in failures(current) {
            failing.extend(failure.counts.then_some(failure.primitive));
            baseline.failures.insert(failure.id);
        }
        for attribute in failure_attributes(current) {
            failing.insert(attribute.primitive);
            baseline.attributes.insert(attribute.id(), attribute.value.to_owned());
        }
        let status = Status::of_current(&for_scheduler(proposed)?, self.proposal.now());
        // A failing resource is recovered and started with or without the change.
        let moved = self.forecast.iter().flat_map(|it| &it.changes).filter(|it| {
            !(matches!(it.kind, ChangeKind::Recover | ChangeKind::Start)
                && failing.contains(&*it.resource))
        });
        let ids =
            moved.map(|it| &*it.resource).chain(self.edited(current)).chain(self.edited(proposed));
        let touched = ids.filter_map(|id| status.resource(id)).flat_map(Resource::instances);
        baseline.touched = touched.map(|it| it.primitive.clone()).collect();
        // Connections and fence devices fail when their node is lost.
        let unreliable = status.instances().filter(|it| {
            failing.contains(&*it.primitive)
                || !it.managed
                || matches!(it.kind, InstanceKind::Connection | InstanceKind::FenceDevice)
        });
        baseline.exempt =
            &BTreeSet::from_iter(unreliable.map(|it| it.primitive.clone())) - &baseline.touched;
        Ok(baseline)
    }

    /// The ids of the resources whose definition, template, defaults or constraints differ, among other ids.
    fn edited<'c>(&self, cib: &'c Document) -> Vec<&'c str> {
        let (mut ids, mut has_defaults) = (BTreeSet::new(), false);
        for difference in &self.differences {
            let (table, rest) = difference.key.split_once('.').unwrap_or((&difference.key, ""));
            has_defaults |= table.ends_with("defaults");
            ids.extend(match rest.strip_prefix('"') {
                Some(quoted) => quoted.split('"').next(),
                None => rest.split(['.', '[']).next(),
            });
        }
        let all = cib.root().child("configuration").into_iter().flat_map(Element::descendants);
        let edited = all.filter(|it| {
            let is_listed = |name| it.attribute(name).is_some_and(|id| ids.contains(id));
            has_defaults && it.name() == "resources" || is_listed("id") || is_listed("template")
        });
        let names = ["id", "rsc", "with-rsc", "first", "then"];
        edited
            .flat_map(Element::descendants)
            .flat_map(|it| names.map(|name| it.attribute(name)))
            .flatten()
            .collect()
    }
}
