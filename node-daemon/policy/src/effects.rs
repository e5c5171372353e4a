//! Predicts a change stage by stage, and after the end of maintenance.

#![allow(clippy::disallowed_methods, reason = "it implements the forecast of a plan")]

use std::collections::{BTreeMap, BTreeSet};

use cib_model::configuration::stage::{self, Stage};
use cib_model::scalar::parse_boolean;
use cib_model::settings::Settings;
use cib_model::{DateTime, Document, Element};
use cib_text::without_number;
use policy_engine::forecast::{Change, ChangeKind, Forecast, predict, settle};
use policy_engine::status::{Instance, Status};
use serde::Serialize;

use crate::Error;
use crate::assume::Assumed;
use crate::retry::{self, Failures};

/// The first stage of a change that deletes or replaces running resources. They stop under their old definitions, and
/// only then is the new configuration committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct StopStage {
    /// The ids of the primitives and bundles that are deleted or replaced, or are promoted and restart for new parameters.
    pub resources: BTreeSet<String>,
    /// How many of the forecast's transitions belong to this stage.
    pub transitions: usize,
}

pub(crate) struct Effects {
    /// Across all stages.
    pub forecast: Forecast,
    pub stop_stage: Option<StopStage>,
    /// The deleted or replaced resources that the stage cannot stop.
    pub unstoppable: BTreeSet<String>,
    /// The failures that are cleared after the commit.
    pub cleared: Failures,
}

/// Those of `resources` that may be running.
pub(crate) fn active(
    cib: &Document,
    now: DateTime,
    resources: &BTreeSet<String>,
) -> BTreeSet<String> {
    if resources.is_empty() {
        return BTreeSet::new();
    }
    let status = Status::of_current(cib, now);

    let is_active = |id: &&String| {
        status.resource(id).is_some_and(|it| it.instances().any(Instance::may_be_active))
    };
    resources.iter().filter(is_active).cloned().collect()
}

/// The promoted resources that restart for new parameters. The result of a demotion hides those from the scheduler, as in
/// Pacemaker, so the restart would be lost if the transition were then aborted, for example by a new promotion score.
fn restarted_primaries(before: &Document, after: &Document, direct: &Forecast) -> BTreeSet<String> {
    let [demoted, restarted] = [ChangeKind::Demote, ChangeKind::Restart].map(|kind| {
        let changes = direct.changes.iter().filter(|it| it.kind == kind);
        BTreeSet::from_iter(changes.map(|it| without_number(&it.resource).to_owned()))
    });
    let unfinished = Stage::read(before).map(|it| it.resources).unwrap_or_default();
    &(&(&demoted & &restarted) | &unfinished) & &stage::reconfigured(before, after)
}

impl Effects {
    /// Both CIBs have the current schema.
    pub fn of(
        before: &Document,
        after: &Document,
        renames: &BTreeMap<String, String>,
        assumed: &Assumed,
    ) -> Result<Effects, Error> {
        let mut effects = Effects::of_stages(before, after, renames, assumed)?;
        effects.cleared = assumed.retry.select(before, effects.forecast.cib(), assumed.now);
        if !effects.cleared.is_empty() {
            let cib = retry::cleared(effects.forecast.cib(), &effects.cleared);
            effects.forecast = effects.forecast.followed_by(assumed.predict(&cib, &cib)?);
        }
        Ok(effects)
    }

    fn of_stages(
        before: &Document,
        after: &Document,
        renames: &BTreeMap<String, String>,
        assumed: &Assumed,
    ) -> Result<Effects, Error> {
        let direct = assumed.predict(before, after)?;
        let (now, replaced) =
            (assumed.now, stage::retired_by(before, &Settings::at(after, assumed.now)));
        let retired = &replaced | &restarted_primaries(before, after, &direct);
        let mut running = active(before, now, &retired);
        if running.is_empty() && !retired.is_empty() {
            running = active(settle(before, now, &assumed.facts())?.cib(), now, &retired);
        }
        let one_commit = |unstoppable| {
            Ok(Effects {
                forecast: direct,
                stop_stage: None,
                unstoppable,
                cleared: Failures::new(),
            })
        };
        if running.is_empty() {
            return one_commit(running);
        }
        let mut stopped = before.clone();
        Stage { resources: retired.clone(), node: String::new(), command: String::new() }
            .write(&mut stopped);
        let mut first = predict(before, &stopped, now, &assumed.facts())?;
        let unstoppable = active(first.cib(), now, &retired);
        if unstoppable == running {
            return one_commit(unstoppable);
        }
        let configured =
            after.root().child("configuration").into_iter().flat_map(Element::descendants);
        let configured = BTreeSet::from_iter(configured.filter_map(Element::xml_id));
        let sets = policy_engine::related_resources(before, now);
        let is_related = |id: &str| retired.iter().any(|other| sets.get(other) == sets.get(id));
        for change in &mut first.changes {
            let id = without_number(&change.resource);
            if retired.contains(id) {
                change.reason = Some(match (renames.get(id), configured.get(id)) {
                    (Some(new), _) => format!("it is renamed to {new}"),
                    _ if !replaced.contains(id) => "its parameters change".to_owned(),
                    (None, Some(_)) => "it is replaced".to_owned(),
                    (None, None) => "it is no longer configured".to_owned(),
                });
            } else if change.kind != ChangeKind::Start && is_related(id) {
                change.reason = Some("it depends on a resource that stops first".to_owned());
            }
        }
        let stage =
            StopStage { resources: &retired - &unstoppable, transitions: first.transitions() };
        let second = assumed.predict(first.cib(), after)?;
        Ok(Effects {
            forecast: first.followed_by(second),
            stop_stage: Some(stage),
            unstoppable,
            cleared: Failures::new(),
        })
    }
}

/// How `actual` departs from the plan. Progress with changes that were already due is no departure.
/// The `retried` primitives change their nodes all the time, so they do not count.
pub(crate) fn departures(
    planned: &Forecast,
    actual: &Forecast,
    retried: &BTreeSet<String>,
) -> Vec<String> {
    let [old, new] = [planned, actual].map(|forecast| {
        let fenced = forecast.fenced.iter().map(|node| (format!("fence {node}"), true));
        let changes = forecast.changes.iter().filter(|change| !retried.contains(&change.resource));
        let changes = changes.map(|change| (change.to_string(), change.kind.interrupts()));
        BTreeSet::from_iter(fenced.chain(changes))
    });
    let [planned_places, actual_places] = [planned, actual].map(|forecast| {
        let mut places = forecast.after.clone();
        places.running.retain(|id, _| !retried.contains(id));
        places
    });
    if planned_places == actual_places && new.difference(&old).all(|(_, interrupts)| !interrupts) {
        return Vec::new();
    }
    let added = new.difference(&old).map(|(step, _)| format!("now {step}"));
    added.chain(old.difference(&new).map(|(step, _)| format!("no longer {step}"))).collect()
}

/// The harm in `actual` that is neither planned nor `due` without the change. Another choice of nodes is none, and
/// neither is what becomes of the `retried` primitives.
pub(crate) fn unplanned_harm(
    planned: &Forecast,
    due: &Forecast,
    actual: &Forecast,
    retried: &BTreeSet<String>,
) -> Vec<String> {
    let interrupted = planned.changes.iter().chain(&due.changes).filter(|it| it.kind.interrupts());
    let interrupted = BTreeSet::from_iter(interrupted.map(|it| &it.resource).chain(retried));
    let further = actual
        .changes
        .iter()
        .filter(|it| it.kind.interrupts() && !interrupted.contains(&it.resource));
    let changed = BTreeSet::from_iter(planned.changes.iter().map(|it| &it.resource));
    let runs = |forecast: &Forecast, id: &str| !forecast.after.nodes_of(id).is_empty();
    let stranded = changed
        .into_iter()
        .filter(|id| !retried.contains(*id) && runs(planned, id) && !runs(actual, id));
    further
        .map(|it| format!("now {it}"))
        .chain(stranded.map(|id| format!("{id} would not run")))
        .collect()
}

/// The changes that follow when maintenance ends everywhere and all resources are managed.
pub(crate) fn after_maintenance(cib: &Document, assumed: &Assumed) -> Result<Vec<Change>, Error> {
    let suspends = |pair: &Element<'_>| {
        let is_parameter = pair.parent().is_some_and(|set| set.name() == "instance_attributes")
            && pair.ancestors().any(|owner| owner.name() == "resources");
        !is_parameter
            && matches!(
                (pair.attribute("name"), pair.attribute("value").and_then(parse_boolean)),
                (Some("maintenance-mode" | "maintenance"), Some(true))
                    | (Some("is-managed"), Some(false))
            )
    };
    let pairs = Vec::from_iter(cib.elements().filter(suspends).map(Element::id));
    let is_paused = |status: Status| {
        status.instances().any(|instance| !instance.managed)
            || status.nodes().iter().any(|node| node.maintenance)
            || status.in_maintenance()
    };
    if pairs.is_empty() || !is_paused(Status::of_current(cib, assumed.now)) {
        return Ok(Vec::new());
    }
    let mut managed = cib.clone();
    pairs.into_iter().for_each(|pair| managed.remove(pair));
    Ok(assumed.predict(&managed, &managed)?.changes)
}
