//! Self-healing: [`review`] decides what an administrator would do about the failures in a CIB. The DC and the
//! forecasts execute its steps. Only the scheduler starts or moves a resource.

#![allow(missing_docs, reason = "items are documented where the name does not suffice")]

mod attempt;
mod cleanup;
mod failures;
mod holds;
mod links;
mod retries;
mod step;
mod stops;
mod view;

pub use failures::{Failure, FailureAttribute, failure_attributes, failures, per_node};
pub use step::{Decision, Step};

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::self_healing::{Kind, Record};
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document};

use view::View;

/// The pause before the first retry, and how long a link must be down.
const SHORT_PAUSE: Duration = Duration::from_millis(1500);
/// The longest pause between attempts, and how long a link must be up again.
const LONG_PAUSE: Duration = Duration::from_secs(15);
/// Failures within this time may have the same cause.
pub(crate) const INCIDENT: Duration = Duration::from_secs(120);
/// Failures are forgotten after this long without another.
const EXPIRY: Duration = Duration::from_secs(600);
/// A review runs the scheduler only a few times, or the controller would stall. It continues after this long.
pub const CONTINUATION: Duration = Duration::from_millis(200);

/// The pause after this many failed attempts.
pub fn backoff(attempts: u32) -> Duration {
    (SHORT_PAUSE * (1 << attempts.min(8))).min(LONG_PAUSE)
}

/// What earlier reviews have seen. A new DC begins with an empty one.
#[derive(Debug, Default)]
pub struct Memory {
    retries: retries::Retries,
    links: links::Links,
}

impl Memory {
    /// The primitives that a retry may be acting on, each with a node on which it does not serve yet.
    pub fn attempts(&self) -> impl Iterator<Item = &(String, String)> {
        self.retries.attempts()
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

#[derive(Debug, Default)]
pub struct Review {
    pub steps: Vec<Step>,
    /// When to review again even if nothing changes, on the clock of [`Moment::elapsed`].
    pub deadline: Option<Duration>,
}

impl Review {
    fn review_by(&mut self, time: Duration) {
        self.deadline = Some(self.deadline.map_or(time, |deadline| deadline.min(time)));
    }

    fn record(&mut self, cib: &Document, kind: Kind, records: BTreeSet<Record>) {
        if BTreeSet::from_iter(kind.read(cib)) != records {
            self.steps.push(Step::Record(kind, records));
        }
    }
}

/// A pure function of its arguments. Without the option, it only removes its records.
pub fn review(cib: &Document, now: Moment<'_>, memory: &mut Memory) -> Review {
    const OWN: [Kind; 4] = [Kind::Retry, Kind::FailedStop, Kind::NoFailback, Kind::LinkBan];
    let mut review = Review::default();
    if !Settings::at(cib, now.date).options().flag(ClusterOption::SelfHealing) {
        *memory = Memory::default();
        OWN.into_iter().for_each(|kind| review.record(cib, kind, BTreeSet::new()));
        return review;
    }
    let has_work = memory.attempts().next().is_some()
        || match now.occasion {
            Occasion::BeforeScheduling => {
                Kind::Retry.read(cib).any(|retry| retry.time.is_some() && !retry.text.is_empty())
                    || failures(cib).any(|failure| failure.operation == "stop")
            }
            Occasion::Routine { .. } => {
                OWN.iter().chain([&Kind::DeadLink]).any(|kind| kind.read(cib).next().is_some())
                    || !memory.links.is_empty()
                    || failure_attributes(cib).next().is_some()
                    || failures(cib).next().is_some()
            }
        };
    if has_work {
        View::with(cib, now, |view| decide(view, memory, &mut review));
    }
    review
}

fn decide(view: &View<'_>, Memory { retries, links }: &mut Memory, review: &mut Review) {
    retries.observe(view, review);
    stops::limit_fencing(view, &retries.attempts().collect(), review);
    if matches!(view.now.occasion, Occasion::BeforeScheduling) {
        return;
    }
    links.review(view, review);
    review.record(view.cib, Kind::NoFailback, holds::current(view));
    if !review.steps.is_empty() {
        // A retry is tried on a copy of the CIB, which lacks these steps.
        review.review_by(view.now.elapsed + CONTINUATION);
    } else if !view.is_on_trial() {
        retries.review(view, review);
    }
}

/// The primitives that are down and being retried, and those that start or move only with them. Their actions never
/// end, so a command that does not concern them must not wait for them.
pub fn retried(cib: &Document, date: DateTime) -> BTreeSet<String> {
    let retries = Vec::from_iter(Kind::Retry.read(cib).filter(|retry| retry.time.is_some()));
    let mut found = BTreeSet::new();
    if !retries.is_empty() {
        let now = Moment { date, elapsed: Duration::ZERO, occasion: Occasion::BeforeScheduling };
        View::with(cib, now, |view| {
            // The record outlasts a cleanup or a stop by a moment.
            let current = retries.iter().filter(|retry| {
                !retry.text.is_empty() || view.failures.contains_key(&*retry.subject)
            });
            let subjects = current
                .filter_map(|retry| view.primitive(&retry.subject))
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
