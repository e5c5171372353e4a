//! What-if simulations: applies changes to a copy of the cluster, and predicts the outcome of node failures.

use crate::board::Seen;
use crate::change::{Change, ChangeError};
use crate::checks::{self, Check};
use crate::picture::Picture;
use cib_model::{DateTime, Document, schema, validate};
use policy_engine::report::summary::Summary;

use cluster_infrastructure::Environment;
use cluster_policy::target::Target;
use cluster_policy::{Conclusion, Event, Prediction, Simulation, Verdict};
use policy_engine::forecast::{Basis, Condition, Forecast};
use policy_engine::simulate::{Bounds, Ending, Place};
use policy_engine::survey::{Depth, Outcome, Survey, Surveyor};
use serde::Serialize;
use std::num::NonZero;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// The maximum number of changes in one request.
pub const MOST_CHANGES: usize = 64;

/// A simulation ends there: what has not come to rest by then is told as such.
const BOUNDS: Bounds = Bounds { transitions: 16, actions: 200_000 };

/// The maximum number of failure scenarios that one simulation of all single and double node failures may have.
pub const MOST_FAILURES: usize = 5_000;

/// The simulated outcome of a set of changes.
#[derive(Debug, Clone, Serialize)]
pub struct Answer {
    /// The verdict and its reason, as a survey gives them.
    pub conclusion: Conclusion,
    /// What `verify` says about the changed configuration.
    checks: Vec<Check>,
    /// A readable description of how the simulation ended, for example whether the cluster became stable.
    pub ending: String,
    /// Whether the cluster reaches a stable state.
    pub stable: bool,
    /// Whether the node failures cause a loss of quorum.
    pub quorum_lost: bool,
    /// The actions that the cluster would execute, grouped by transition.
    pub plan: Vec<Summary>,
    /// The total number of resource operations.
    pub actions: usize,
    /// The resources that end up on another node or in another role after the simulation.
    pub moved: Vec<Moved>,
    /// The events that could not be simulated, each with the reason.
    pub skipped: Vec<String>,
    /// The commands that make these changes to the running cluster.
    pub commands: Vec<String>,
    /// The cluster state at the end of the simulation.
    pub after: Picture,
}

/// A resource whose location or role changes in the simulation.
#[derive(Debug, Clone, Serialize)]
pub struct Moved {
    /// The resource id, without the instance number for instances of an anonymous clone.
    pub resource: String,
    /// Where the resource runs before the simulated changes.
    pub before: Vec<Place>,
    /// Where the resource runs after the simulation.
    pub after: Vec<Place>,
}

/// Why a simulation could not run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum WhatIfError {
    /// A change cannot be made.
    #[error("{0}")]
    Change(#[from] ChangeError),
    /// The request has more than [`MOST_CHANGES`] changes.
    #[error("too many changes in one request: {0} (limit {MOST_CHANGES})")]
    TooMany(usize),
    /// The changed configuration would be refused by a cluster.
    #[error("a cluster would refuse this: {0}")]
    Invalid(String),
    /// The number of node failure scenarios to simulate exceeds [`MOST_FAILURES`].
    #[error(
        "too many failures to simulate: {0} (the web UI's limit is {MOST_FAILURES}); use the survey command"
    )]
    TooManyFailures(usize),
    /// The cluster cannot be simulated.
    #[error("{0}")]
    Simulation(String),
}

impl From<cluster_policy::Error> for WhatIfError {
    fn from(error: cluster_policy::Error) -> WhatIfError {
        WhatIfError::Simulation(error.to_string())
    }
}

pub(crate) fn changed_from(
    seen: &Seen,
    changes: &[Change],
) -> Result<(Document, Vec<Event>), WhatIfError> {
    changed_with(seen, changes, &mut Vec::new())
}

/// The changed CIB, and the events. It adds the commands for each change to `commands`.
pub(crate) fn changed_with(
    seen: &Seen,
    changes: &[Change],
    commands: &mut Vec<Vec<String>>,
) -> Result<(Document, Vec<Event>), WhatIfError> {
    let (cib, now) = (&seen.cib, Some(seen.now));
    if changes.len() > MOST_CHANGES {
        return Err(WhatIfError::TooMany(changes.len()));
    }
    let mut changed = cib.clone();
    let mut events = Vec::new();
    for change in changes {
        if let Some(lines) = change.edit(&mut changed, now)? {
            commands.push(lines);
        } else {
            change.check_names(&changed)?;
            events.extend(change.event());
            commands.push(Vec::from_iter(change.command(&changed)));
        }
    }
    if events.len() < changes.len()
        && let Ok(claimed) = schema::claimed(&changed)
        && !validate::conforms(&changed, claimed)
        && let Some(finding) = validate::validate(&changed, claimed).first()
        && validate::conforms(cib, claimed)
    {
        return Err(WhatIfError::Invalid(finding.to_string()));
    }
    if events.len() < changes.len() {
        checks::refuse_ineffective(seen, &changed)?;
    }
    Ok((changed, events))
}

/// Applies changes to a copy of the cluster, and simulates transitions until it is stable.
///
/// # Errors
/// When a change names an object that is not configured, or the resulting configuration is invalid.
pub fn what_if(seen: &Seen, changes: &[Change]) -> Result<Answer, WhatIfError> {
    let mut commands = Vec::new();
    let changed = changed_with(seen, changes, &mut commands)?;
    let mut checks = checks::of(seen, (changed.1.len() < changes.len()).then_some(&changed.0));
    let prediction = predict(changed, seen.now, &seen.environment)?;
    checks
        .splice(..0, changes.iter().filter_map(|change| checks::failed_move(change, &prediction)));
    let (forecast @ Forecast { before, after, .. }, basis) =
        (prediction.forecast(), prediction.basis());
    let (old, new) = (&before.running, &after.running);
    let stable = *prediction.ending() == Ending::Stable;
    let after = match stable {
        true => Picture::before(forecast.cib(), seen.now, Summary::default()),
        false => Picture::of(forecast.cib(), seen.now),
    };
    let open = basis
        .conditions
        .iter()
        .map(|condition| format!("whether {}", Condition::with_sources([condition])));
    let all: std::collections::BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let place = |places: &std::collections::BTreeMap<String, Vec<Place>>, resource| {
        places.get(resource).cloned().unwrap_or_default()
    };
    let moved = all.into_iter().filter_map(|resource| {
        let (before, after) = (place(old, resource), place(new, resource));
        (before != after).then(|| Moved { resource: resource.clone(), before, after })
    });
    Ok(Answer {
        conclusion: prediction.conclusion(),
        checks,
        ending: caveat(prediction.ending(), basis, prediction.verdict() == Verdict::Conditional)
            .unwrap_or_else(|| ending(prediction.ending())),
        stable,
        quorum_lost: basis.quorum_lost.is_some(),
        actions: prediction.transitions().iter().map(|round| round.actions).sum(),
        moved: moved.collect(),
        plan: prediction.transitions().iter().map(|round| round.summary.clone()).collect(),
        skipped: prediction.skipped().iter().chain(&basis.unknown).cloned().chain(open).collect(),
        commands: commands.concat(),
        after,
    })
}

/// The simulated cluster state after the changes, for further queries.
///
/// # Errors
/// When a change names an object that is not configured, or the resulting configuration is invalid.
pub fn after(seen: &Seen, changes: &[Change]) -> Result<Seen, WhatIfError> {
    let prediction = predict(changed_from(seen, changes)?, seen.now, &seen.environment)?;
    Ok(Seen::new(
        seen.number,
        prediction.forecast().cib().clone(),
        seen.now,
        seen.environment.clone(),
    ))
}

pub(crate) fn predict(
    (mut cib, events): (Document, Vec<Event>),
    now: DateTime,
    environment: &Environment,
) -> Result<Prediction, cluster_policy::Error> {
    Target::of(&cib).restrict(&mut cib);
    let cluster = Simulation::new(cib, now, environment.clone())
        .with_bounds(BOUNDS)
        .without_reasons()
        .with_graphs();
    cluster.settle_with(&events).or_else(|_| {
        // A resource may fail on the node that the other changes move it to.
        let is_failure = |event: &Event| matches!(event, Event::ResourceFails { .. });
        let (failures, others): (Vec<_>, Vec<_>) = events.into_iter().partition(is_failure);
        let moved = cluster.settle_with(&others)?;
        let failed = moved.then().inject(&failures)?;
        Ok(moved.followed_by(failed))
    })
}

/// A sentence on why a simulation does not become stable, or why its result is not certain.
pub(crate) fn caveat(end: &Ending, basis: &Basis, survives: bool) -> Option<String> {
    let unfenced =
        basis.unfenced.as_ref().map(|sentence| sentence.trim_end_matches('.').to_owned());
    let unstable = (*end != Ending::Stable).then(|| ending(end));
    let unknown = basis.unknown.as_ref().map(|reason| format!("not checked: {reason}"));
    let conditional = (survives && !basis.conditions.is_empty())
        .then(|| format!("survives, if {}", Condition::with_sources(&basis.conditions)));
    unfenced.or(unstable).or(unknown).or(conditional)
}

/// How a simulation ended, in words.
pub(crate) fn ending(ending: &Ending) -> String {
    match ending {
        Ending::Stable => "the cluster reaches a stable state".to_owned(),
        Ending::Loop { length, .. } => {
            format!("transition loop: the same {length} transitions repeat forever")
        }
        Ending::TransitionBound(number) => {
            format!("not stable after {number} transitions; simulation aborted")
        }
        Ending::ActionBound(number) => {
            format!("not stable after {number} actions; simulation aborted")
        }
        Ending::Stuck => "the cluster is stuck: pending actions cannot run".to_owned(),
        Ending::Invalid(reason) => format!("invalid scenario: {reason}"),
    }
}

/// The simulated outcome of one failure, or of several simultaneous ones.
#[derive(Debug, Clone, Serialize)]
pub struct Failure {
    /// A description of the failure.
    pub failure: String,
    /// A readable description of how the simulation ended, for example whether the cluster became stable.
    pub ending: String,
    /// Whether it is certain that no service is lost, and that none on a healthy node is interrupted.
    pub harmless: bool,
    /// Whether the failure causes a loss of quorum.
    pub quorum_lost: bool,
    /// The resources that no longer run on any node after the failure.
    pub lost: Vec<String>,
    /// The resources that run with fewer instances after the failure.
    pub fewer: Vec<String>,
    /// The number of resources that move.
    pub moved: usize,
}

impl Failure {
    fn of((outcome, basis): &(Outcome, Basis)) -> Failure {
        let conclusion = Conclusion::of(outcome, basis);
        Failure {
            failure: outcome.scenario.to_string(),
            ending: caveat(&outcome.ending, basis, outcome.is_harmless())
                .unwrap_or_else(|| ending(&outcome.ending)),
            harmless: conclusion.verdict == Verdict::Survives && conclusion.collateral == 0,
            quorum_lost: outcome.scenario.quorum_lost,
            lost: outcome.lost.clone(),
            fewer: outcome.fewer.iter().map(|fewer| fewer.resource.clone()).collect(),
            moved: outcome.moved.len(),
        }
    }
}

/// Prepares a survey of node failures that starts where the events leave the cluster.
pub(crate) fn surveyor(
    changed: (Document, Vec<Event>),
    now: DateTime,
    nodes: Depth,
    environment: &Environment,
) -> Result<Surveyor, cluster_policy::Error> {
    predict(changed, now, environment)?.then().survey(&Survey {
        nodes,
        bounds: BOUNDS,
        ..Survey::default()
    })
}

pub(crate) fn survey(seen: &Seen, changes: &[Change]) -> Result<Vec<Failure>, WhatIfError> {
    let surveyor =
        surveyor(changed_from(seen, changes)?, seen.now, Depth::Pairs, &seen.environment)?;
    let scenarios = surveyor.scenarios();
    if scenarios.len() > MOST_FAILURES {
        return Err(WhatIfError::TooManyFailures(scenarios.len()));
    }
    let (next, found) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    let work = || {
        while let Some((at, scenario)) = {
            let at = next.fetch_add(1, Ordering::Relaxed);
            scenarios.get(at).map(|scenario| (at, scenario))
        } {
            let failure = Failure::of(&surveyor.run(scenario));
            if let Ok(mut found) = found.lock() {
                found.push((at, failure));
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, NonZero::get) {
            scope.spawn(work);
        }
    });
    let mut found = found.into_inner().unwrap_or_default();
    found.sort_by_key(|(at, _)| *at);
    Ok(found.into_iter().map(|(_, failure)| failure).collect())
}
