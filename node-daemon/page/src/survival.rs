//! The survival matrix: a survey of node failures that cannot hog a cluster node.
//!
//! It advances only while a client asks for it, in slices, on one thread of low priority, and within a budget.

use cib_text::without_number;
use cluster_policy::Conclusion;
use policy_engine::forecast::{Affected, Basis, Impact};
use policy_engine::survey::{Depth, Move, Outcome, Surveyor};

use crate::board::Seen;
use crate::change::Change;
use crate::picture::Picture;
use crate::whatif::{self, WhatIfError};
#[cfg(target_os = "linux")]
use rustix::time::{ClockId, clock_gettime};
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use serde::Serialize;

/// The time that one request may start scenarios in.
const SLICE: Duration = Duration::from_millis(500);
/// The CPU time for all slices of one survey.
const BUDGET: Duration = Duration::from_secs(60);
/// With more nodes, only single failures are simulated.
const MAX_NODES_FOR_PAIRS: usize = 32;
/// Surveys that stay cached, for different changes or scheduler inputs.
const CACHED: usize = 4;
/// Rules and failure timeouts depend on the time, so a survey of an unchanged CIB expires too.
const LIFE_SECONDS: u64 = 600;
/// Resource ids in one list.
const MAX_NAMES: usize = 8;
#[cfg(target_os = "linux")]
const NICENESS: i32 = 10;

#[derive(Debug, Default)]
pub(crate) struct Surveys(Mutex<VecDeque<Survey>>);

#[derive(Debug)]
struct Survey {
    seen: Arc<Seen>,
    changes: Vec<Change>,
    /// `None` once the survey is complete or its budget is spent.
    surveyor: Option<Surveyor>,
    /// CPU time.
    spent: Duration,
    result: Survival,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Survival {
    /// The state that is surveyed. A client sends it back to continue this survey even if the cluster changes.
    number: u64,
    /// Whether the cluster is still in that state.
    current: bool,
    /// Whether another request will add failures.
    running: bool,
    /// The number of failures in the complete survey.
    total: usize,
    /// The nodes that can fail.
    nodes: Vec<String>,
    /// The services that run before the failures.
    services: Vec<String>,
    /// Resources that do not run even without a failure.
    idle: Names,
    /// Single failures first.
    failures: Vec<Failure>,
    /// What their outcomes assume.
    assumed: BTreeSet<String>,
}

#[derive(Debug, Clone, Serialize)]
struct Failure {
    nodes: Vec<String>,
    conclusion: Conclusion,
    quorum_lost: bool,
    moved: usize,
    lost: Names,
    unpromoted: Names,
    /// Resources that stop with the only node that their constraints allow.
    pinned: Names,
    /// Services that are down, unless the user has accepted that.
    down: Names,
    /// Services that are interrupted although their own node has not failed.
    collateral: Names,
    /// The result of each service that is not simply untouched. Pairs have none, because there are too many of them.
    affected: Vec<Affected>,
    /// Resources that may still be active on a node that was not fenced.
    uncertain: Names,
    /// Nodes over their capacity.
    overloaded: Names,
    /// Why the cluster does not become stable, or what could not be simulated.
    unsettled: Option<String>,
}

/// The start of a list, and its length.
#[derive(Debug, Clone, Serialize)]
struct Names {
    count: usize,
    first: Vec<String>,
}

impl Names {
    fn of(all: impl ExactSizeIterator<Item = String>) -> Names {
        Names { count: all.len(), first: all.take(MAX_NAMES).collect() }
    }
}

impl Surveys {
    /// Runs one more slice of the survey for this state, or of the one that was begun at state number `begun_at`.
    pub fn advance(
        &self,
        seen: Arc<Seen>,
        changes: Vec<Change>,
        begun_at: Option<u64>,
    ) -> Result<Survival, WhatIfError> {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let found = cached.iter().position(|survey| {
            let is_continued = Some(survey.seen.number) == begun_at && !survey.is_cheap();
            survey.changes == changes && (is_continued || survey.is_of(&seen))
        });
        let survey = found.and_then(|at| cached.remove(at));
        let survey = with_low_priority(|| {
            let survey = survey.map_or_else(|| Survey::prepare(&seen, changes), Ok);
            survey.map(Survey::with_another_slice)
        })?;
        let result = Survival { current: survey.is_of(&seen), ..survey.result.clone() };
        cached.push_front(survey);
        cached.truncate(CACHED);
        Ok(result)
    }
}

/// On Linux the priority belongs to the thread, and cannot be raised again. Elsewhere it would affect the whole process.
fn with_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let lowered = || {
        #[cfg(target_os = "linux")]
        if let Err(error) = rustix::process::nice(NICENESS) {
            log::debug!("web UI: failed to lower the priority of a survey: {error}");
        }
        work()
    };
    let result = thread::scope(|scope| scope.spawn(lowered).join());
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

impl Survey {
    fn prepare(seen: &Arc<Seen>, changes: Vec<Change>) -> Result<Survey, WhatIfError> {
        let members = seen.picture.nodes.iter().filter(|node| node.kind == "member").count();
        let depth = if members > MAX_NODES_FOR_PAIRS { Depth::Single } else { Depth::Pairs };
        let surveyor = whatif::surveyor(
            whatif::changed_from(seen, &changes)?,
            seen.now,
            depth,
            &seen.environment,
        )?;
        let singles = surveyor.scenarios().iter().filter(|scenario| scenario.faults.len() == 1);
        let result = Survival {
            number: seen.number,
            current: true,
            running: true,
            total: surveyor.scenarios().len(),
            nodes: singles.flat_map(|scenario| scenario.nodes()).map(str::to_owned).collect(),
            services: surveyor.services().into_iter().map(str::to_owned).collect(),
            idle: Names::of(surveyor.idle().iter().map(ToString::to_string)),
            failures: Vec::new(),
            assumed: BTreeSet::new(),
        };
        let (seen, surveyor) = (Arc::clone(seen), Some(surveyor));
        Ok(Survey { seen, changes, surveyor, spent: Duration::ZERO, result })
    }

    fn with_another_slice(mut self) -> Survey {
        let Some(surveyor) = self.surveyor.take() else { return self };
        let began = Instant::now();
        for scenario in surveyor.scenarios().iter().skip(self.result.failures.len()) {
            let (mut outcome, basis) = surveyor.run(scenario);
            fold_bundles(&mut outcome.lost, &self.seen.picture);
            self.result.failures.push(Failure::of(outcome, &basis));
            self.result.assumed.extend(basis.assumed.iter().map(ToString::to_string));
            if began.elapsed() >= SLICE {
                break;
            }
        }
        // Each slice has a new thread, which has also prepared the survey if this is the first.
        #[cfg(target_os = "linux")]
        let spent = clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or(SLICE);
        #[cfg(not(target_os = "linux"))]
        let spent = began.elapsed();
        self.spent += spent;
        self.result.running = self.result.failures.len() < self.result.total && self.spent < BUDGET;
        self.surveyor = self.result.running.then_some(surveyor);
        self
    }

    fn is_of(&self, seen: &Arc<Seen>) -> bool {
        let is_recent = self.seen.now.epoch().abs_diff(seen.now.epoch()) < LIFE_SECONDS;
        Arc::ptr_eq(&self.seen, seen)
            || is_recent && self.seen.cib == seen.cib && self.seen.environment == seen.environment
    }

    /// Such a survey is repeated after each change of the cluster; others only on request.
    fn is_cheap(&self) -> bool {
        !self.result.running && self.spent < SLICE
    }
}

/// Names a lost bundle instead of all its parts.
fn fold_bundles(lost: &mut Vec<String>, picture: &Picture) {
    // The instances of an anonymous clone are listed without their number.
    let names = |part: &String, id: &String| part == id || without_number(part) == id;
    for (bundle, replicas) in &picture.replicas {
        let before = lost.len();
        lost.retain(|id| !replicas.iter().flatten().any(|part| names(part, id)));
        if lost.len() < before {
            lost.push(bundle.clone());
        }
    }
}

impl Failure {
    fn of(outcome: Outcome, basis: &Basis) -> Failure {
        let conclusion = Conclusion::of(&outcome, basis);
        let skipped = outcome.skipped.into_iter().next();
        let named = |wanted: fn(&&Affected) -> bool| {
            let ids = basis.affected.iter().filter(wanted).map(|service| service.resource.clone());
            Names::of(Vec::from_iter(ids).into_iter())
        };
        let ending = whatif::caveat(
            &outcome.ending,
            basis,
            outcome.lost.is_empty() && outcome.unpromoted.is_empty(),
        );
        let has_moved = |to: &&Move| to.after.iter().any(|place| !to.before.contains(place));
        Failure {
            nodes: outcome.scenario.nodes().into_iter().map(str::to_owned).collect(),
            conclusion,
            quorum_lost: outcome.scenario.quorum_lost,
            moved: outcome.moved.iter().filter(has_moved).count(),
            lost: Names::of(outcome.lost.into_iter()),
            pinned: Names::of(basis.pinned.keys().cloned()),
            down: named(|service| service.impact == Impact::Down && !service.accepted),
            collateral: named(|service| {
                service.impact == Impact::Interrupted && service.collateral
            }),
            affected: if outcome.scenario.faults.len() == 1 {
                basis.affected.clone()
            } else {
                Vec::new()
            },
            unpromoted: Names::of(outcome.unpromoted.into_iter()),
            uncertain: Names::of(outcome.uncertain.into_iter()),
            overloaded: Names::of(outcome.overloaded.into_iter().map(|overload| overload.node)),
            unsettled: ending.or(skipped),
        }
    }
}
