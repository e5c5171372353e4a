//! Self-healing: [`review`] decides what an administrator would do about the failures in a CIB. The DC and the
//! forecasts execute its steps. Only the scheduler starts or moves a resource.

#![allow(missing_docs, reason = "items are documented where the name does not suffice")]

mod attempt;
mod choices;
mod cleanup;
mod failures;
mod holds;
mod links;
mod retries;
mod step;
mod stops;
mod view;

pub use cleanup::ban;
pub use failures::{
    Failure, FailureAttribute, failed_to_start, failure_attributes, failures, per_node,
};
pub use step::{Decision, Step, apply};

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::records::{
    DeadLink, FailedStop, LinkBan, NoFailback, Record, Records, Retry, RetryState,
};
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document};

use serde::{Deserialize, Serialize};

use crate::cluster::situation::Situation;
use view::View;

/// The pause before the first retry, and how long a link must be down.
const SHORT_PAUSE: Duration = Duration::from_millis(1500);
/// The longest pause between attempts, and how long a link must be up again.
const LONG_PAUSE: Duration = Duration::from_secs(15);
/// Failures within this time may have the same cause.
pub(crate) const INCIDENT: Duration = Duration::from_secs(120);
/// Failures are forgotten after this long without another.
const EXPIRY: Duration = Duration::from_secs(600);
/// A review runs the scheduler only a few times, since transitions wait for it. It continues after this long.
pub const CONTINUATION: Duration = Duration::from_millis(200);

/// The pause after this many failed attempts.
pub fn backoff(attempts: u32) -> Duration {
    (SHORT_PAUSE * (1 << attempts.min(8))).min(LONG_PAUSE)
}

/// What earlier reviews have seen. A new DC begins with an empty one.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Memory {
    retries: retries::Retries,
    links: links::Links,
    /// When the blocked stops are repeated.
    next_stops: Option<Duration>,
}

impl Memory {
    /// The primitives that a retry may be acting on, each with a node on which it does not serve yet.
    pub fn attempts(&self) -> impl Iterator<Item = &(String, String)> {
        self.retries.attempts()
    }

    /// Whether a retry only adds an instance of this primitive to a clone that is up.
    pub fn adds_instance(&self, primitive: &str) -> bool {
        self.retries.attempt_of(primitive).is_some_and(|attempt| attempt.is_optional)
    }

    /// Whether a start or stop of this primitive that completes now must be reviewed before the next action begins.
    pub fn needs_review_after(&self, primitive: &str, elapsed: Duration) -> bool {
        self.retries.running().any(|attempt| {
            attempt.has_old_probes(elapsed) && attempt.places.iter().any(|(id, _)| id == primitive)
        })
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Moment<'m> {
    pub date: DateTime,
    /// On a monotonic clock.
    pub elapsed: Duration,
    pub occasion: Occasion<'m>,
}

#[derive(Debug, Clone, Copy)]
pub enum Occasion<'m> {
    /// The CIB is the scheduler's next input. Only the steps that must precede its run are returned.
    BeforeScheduling,
    /// A transition has begun or ended, or the deadline has come.
    Routine {
        /// The primitives that have an action in flight, and the nodes that are being fenced.
        in_flight: &'m BTreeSet<String>,
    },
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Review {
    pub steps: Vec<Step>,
    /// When to review again even if nothing changes, on the clock of [`Moment::elapsed`].
    pub deadline: Option<Duration>,
}

impl Review {
    fn review_by(&mut self, time: Duration) {
        self.deadline = Some(self.deadline.map_or(time, |deadline| deadline.min(time)));
    }

    fn record(&mut self, cib: &Document, records: Records) {
        if !records.are_in(cib) {
            self.steps.push(Step::Record(records));
        }
    }
}

fn is_on(cib: &Document, date: DateTime) -> bool {
    Settings::at(cib, date).options().flag(ClusterOption::SelfHealing)
}

fn no_records() -> [Records; 4] {
    [
        Records::none::<Retry>(),
        Records::none::<FailedStop>(),
        Records::none::<NoFailback>(),
        Records::none::<LinkBan>(),
    ]
}

pub(crate) fn has_failed_stop(cib: &Document) -> bool {
    failures(cib).any(|failure| failure.operation == "stop")
}

/// Whether [`review`] may have something to do. This does not run the scheduler.
pub fn needs_review(cib: &Document, now: Moment<'_>, memory: &Memory) -> bool {
    let has_records = || no_records().iter().any(|none| !none.are_in(cib));
    memory.attempts().next().is_some()
        || match now.occasion {
            _ if !is_on(cib, now.date) => has_records(),
            Occasion::BeforeScheduling => {
                Retry::read(cib).any(|retry| matches!(retry.state, RetryState::Running { .. }))
                    || has_failed_stop(cib)
            }
            Occasion::Routine { .. } => {
                has_records()
                    || DeadLink::read(cib).next().is_some()
                    || !memory.links.is_empty()
                    || failure_attributes(cib).next().is_some()
                    || failures(cib).next().is_some()
            }
        }
}

/// A pure function of its arguments. It runs the scheduler a few times, however many resources have failed. Without the
/// option, it only removes its records.
pub fn review(cib: &Document, now: Moment<'_>, memory: &mut Memory) -> Review {
    let mut review = Review::default();
    if is_on(cib, now.date) {
        View::with(cib, now, |view| decide(view, memory, &mut review));
    } else {
        *memory = Memory::default();
        no_records().into_iter().for_each(|none| review.record(cib, none));
    }
    review
}

fn decide(view: &View<'_>, memory: &mut Memory, review: &mut Review) {
    let Memory { retries, links, next_stops } = memory;
    retries.observe(view, review);
    stops::limit_fencing(view, &retries.attempts().collect(), review);
    if matches!(view.now.occasion, Occasion::BeforeScheduling) {
        return;
    }
    links.review(view, review);
    review.record(view.cib, Records::of(holds::current(view)));
    if !review.steps.is_empty() {
        // A retry is tried on a copy of the CIB, which lacks these steps.
        review.review_by(view.now.elapsed + CONTINUATION);
    } else if !view.is_on_trial() {
        stops::repeat(view, next_stops, review);
        review.steps.extend(cleanup::outdated_bans(view));
        retries.review(view, review);
    }
}

fn outside_review(date: DateTime) -> Moment<'static> {
    Moment { date, elapsed: Duration::ZERO, occasion: Occasion::BeforeScheduling }
}

/// The primitives whose old failures on a node are in the way of a move of this resource, each with the steps that
/// clear them.
pub fn obstacles(
    cib: &Document,
    date: DateTime,
    resource: &str,
    node: &str,
) -> Vec<(String, Vec<Step>)> {
    let has_failures = failure_attributes(cib).any(|it| it.node == node)
        || failures(cib).any(|it| it.node == node);
    let mut found = Vec::new();
    if is_on(cib, date) && has_failures {
        View::with(cib, outside_review(date), |view| {
            let leaves = view
                .cluster
                .find_resource(resource)
                .into_iter()
                .flat_map(|top| view.cluster.leaves(top));
            let own = BTreeSet::from_iter(leaves.map(|leaf| &*view.cluster.resource(leaf).base_id));
            // A clone that it runs with does not move, and neither does all else that runs with that clone.
            let hosts = own.iter().flat_map(|id| view.dependencies.hosts(id));
            let moved = hosts.filter(|id| own.contains(id) || view.is_exclusive(id));
            let moved = BTreeSet::from_iter(moved.flat_map(|id| view.dependencies.companions(id)));
            let stopped = moved.into_iter().filter(|id| {
                view.instances_on(id, node).next().is_none()
                    && cleanup::is_clearable(view, id, node)
            });
            let steps = stopped.map(|id| (id.to_owned(), cleanup::clear(view, id, node)));
            found.extend(steps.filter(|(_, steps)| !steps.is_empty()));
        });
    }
    found
}

/// The primitives that are down and being retried, and those that start or move only with them. Their actions never
/// end, so a command that does not concern them must not wait for them.
pub fn retried(cib: &Document, date: DateTime) -> BTreeSet<String> {
    let retries = Vec::from_iter(Retry::read(cib).filter(Retry::is_active));
    let mut found = BTreeSet::new();
    if !retries.is_empty() {
        View::with(cib, outside_review(date), |view| {
            // The record outlasts a cleanup or a stop by a moment.
            let current = retries.iter().filter(|retry| {
                matches!(retry.state, RetryState::Running { .. })
                    || view.failures.contains_key(&*retry.primitive)
            });
            let subjects = current
                .filter_map(|retry| view.primitive(&retry.primitive))
                .filter(|id| !view.is_disabled(id) && !view.serves(id));
            let affected = subjects.flat_map(|id| {
                let moved = view.dependencies.moved_with(id).into_iter();
                moved
                    .filter(|other| !view.dependencies.is_service(other))
                    .chain(view.dependencies.dependents(id))
            });
            found.extend(affected.filter(|id| !view.serves(id)).map(str::to_owned));
        });
    }
    found
}
