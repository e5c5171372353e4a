//! The state of each primitive that has failed, and when its failures are cleared.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::CibVersion;
use cib_model::records::{Record, Records, Retry, RetryState};
use cib_model::settings::MetaAttribute;
use serde::{Deserialize, Serialize};

use super::attempt::Attempt;
use super::choices::{self, Choice, Proposal, is_missing};
use super::view::{Change, Verb, View};
use super::{
    CONTINUATION, Decision, EXPIRY, INCIDENT, LONG_PAUSE, Review, SHORT_PAUSE, Step,
    failed_to_start,
};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Retries(BTreeMap<String, Failed>);

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Failed {
    state: State,
    /// Its failures and fail counts at the last review.
    seen: BTreeSet<String>,
    /// The time of its last failure or attempt.
    since: Duration,
    attempts: u32,
    search: Option<Search>,
}

/// The progress through the [choices](choices::all) of a primitive. Each takes a review, and the CIB may change between.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Search {
    /// The version of the CIB on which the first was tried.
    version: [i64; 3],
    turn: usize,
    rejected: usize,
    /// What the first harmful one would have done.
    obstacle: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Condition {
    is_up: bool,
    is_missing: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
enum State {
    /// The scheduler is still reacting to a failure.
    #[default]
    Recovering,
    /// An instance or the primary is missing. It is retried at this time, which is also given in seconds since 1970.
    Waiting { until: Duration, epoch: i64 },
    /// It was cleaned up.
    Retrying(Attempt),
    /// Nothing is missing, and the failures expire.
    Recovered,
    /// At this time, no failure could be cleared without harm.
    Kept { at: Duration, condition: Condition, search: Search },
}

impl Retries {
    pub fn running(&self) -> impl Iterator<Item = &Attempt> {
        self.0.values().filter_map(|failed| match &failed.state {
            State::Retrying(attempt) => Some(attempt),
            _ => None,
        })
    }

    pub fn attempt_of(&self, id: &str) -> Option<&Attempt> {
        if let State::Retrying(attempt) = &self.0.get(id)?.state { Some(attempt) } else { None }
    }

    pub fn attempts(&self) -> impl Iterator<Item = &(String, String)> {
        self.running().flat_map(|attempt| &attempt.places)
    }

    pub fn observe(&mut self, view: &View<'_>, review: &mut Review) {
        // An earlier DC may have begun these.
        for Retry { primitive, state, .. } in Retry::read(view.cib) {
            let RetryState::Running { nodes, .. } = state else { continue };
            self.0.entry(primitive).or_insert_with_key(|id| Failed {
                state: State::Retrying(Attempt::resume(view, id, &nodes)),
                since: view.now.elapsed,
                ..Failed::default()
            });
        }
        for id in view.failures.keys() {
            self.0.entry((*id).to_owned()).or_default();
        }
        self.adopt(view, review);
        self.0.retain(|id, failed| {
            let Some(id) = view.primitive(id) else { return false };
            failed.observe(view, id, review);
            !failed.seen.is_empty()
                || view.now.elapsed < failed.since + INCIDENT
                || matches!(failed.state, State::Retrying(_))
        });
    }

    /// Leaves the copies that were started by hand where they are, unless others would have to follow them.
    fn adopt(&self, view: &View<'_>, review: &mut Review) {
        let found = self.0.iter().filter_map(|(id, failed)| match &failed.state {
            State::Retrying(attempt) => Some((view.primitive(id)?, attempt.adopt(view, id))),
            _ => None,
        });
        let found = Vec::from_iter(found.filter(|(_, bans)| !bans.is_empty()));
        if found.is_empty() {
            return;
        }
        let changes = view.changes_after(&Vec::from_iter(found.iter().flat_map(|it| it.1.clone())));
        for (id, bans) in found {
            let moved = view.dependencies.moved_with(id);
            if !changes.iter().any(|it| view.is_harm(it) && moved.contains(&*it.subject)) {
                review.steps.extend(bans);
            }
        }
    }

    /// Tries the next choice of every primitive that is due.
    pub fn review(&mut self, view: &View<'_>, review: &mut Review) {
        let now = view.now.elapsed;
        let mut retried = failed_to_start(view.cib);
        retried.extend(self.attempts().map(|(id, _)| id.clone()));
        retried.retain(|id| !view.serves(id));
        let (mut idle, longest_pause) = (Vec::new(), self.longest_pause(view));
        for (id, failed) in &mut self.0 {
            let Some(id) = view.primitive(id) else { continue };
            let expiry = failed.since + EXPIRY;
            // The first case saves a scheduler run.
            if matches!(failed.state, State::Recovered) && now < expiry && !is_missing(view, id) {
                review.review_by(expiry);
            } else if view.is_busy(id, &retried) {
                review.review_by(now + SHORT_PAUSE);
            } else if let Some(time) = failed.advance(view, id, longest_pause, review) {
                review.review_by(time.max(now + CONTINUATION));
                // Retries join each other after half of their pause, so that they stay together.
                let is_waiting = matches!(failed.state, State::Waiting { .. });
                if time <= now || is_waiting && failed.since + time <= 2 * now {
                    idle.push((time, id));
                }
            }
        }
        idle.sort_unstable();
        if idle.first().is_some_and(|(time, _)| *time <= now) {
            if self.other_work_waits(view) {
                review.deadline = Some(now + SHORT_PAUSE);
            } else {
                self.try_together(view, idle.into_iter().map(|(_, id)| id), review);
            }
        }
        let records = self.0.iter().filter_map(|(id, failed)| failed.record(view, id));
        review.record(view.cib, Records::of(records));
    }

    /// A retry probes on every node, and every node records each result. Many of them would keep a large cluster busy.
    fn longest_pause(&self, view: &View<'_>) -> Duration {
        let count = self.0.keys().filter(|id| !view.is_up(id) && !view.is_disabled(id)).count();
        let is_costly = count >= 10 && count * view.cluster.nodes.len().pow(2) > 1000;
        if is_costly { INCIDENT } else { LONG_PAUSE }
    }

    fn try_together<'c>(
        &mut self,
        view: &View<'c>,
        due: impl Iterator<Item = &'c str>,
        review: &mut Review,
    ) {
        let mut proposals = Vec::<Proposal<'_>>::new();
        for id in due {
            let failed = self.0.iter_mut().enumerate().find(|(_, (other, _))| *other == id);
            let choice = failed.and_then(|(position, (_, it))| it.next_choice(view, id, position));
            let proposal = choice.map(|choice| Proposal::new(view, id, choice));
            proposals.extend(proposal.filter(|new| proposals.iter().all(|old| old.goes_with(new))));
        }
        let selection = choices::select(view, proposals);
        for (id, harm) in selection.rejected {
            if let Some(search) = self.0.get_mut(id).and_then(|failed| failed.search.as_mut()) {
                search.rejected += 1;
                search.obstacle = search.obstacle.take().or(harm);
            }
        }
        review.steps.extend(selection.steps);
        for proposal in selection.accepted {
            if let Some(failed) = self.0.get_mut(proposal.id) {
                review.steps.push(Step::Report(failed.begin(view, proposal)));
            }
        }
    }

    /// Whether a node is about to shut down, or actions in flight hold up fencing or unrelated resources.
    fn other_work_waits(&self, view: &View<'_>) -> bool {
        view.scheduled().iter().any(|Change { verb, subject, .. }| {
            let mut own = view.in_flight().chain(self.attempts().map(|(id, _)| id));
            *verb == Verb::ShutDown
                || view.in_flight().next().is_some()
                    && !own.any(|other| view.are_related(subject, other))
        })
    }
}

impl Failed {
    fn observe<'c>(&mut self, view: &View<'c>, id: &'c str, review: &mut Review) {
        let now = view.now.elapsed;
        let counts = view.failures_of(id).flat_map(|(_, failures)| &failures.attributes);
        let counts = counts.map(|count| format!("{}={}", count.id(), count.value));
        let all = counts.chain(view.entries_of(id).map(|failure| failure.id.clone())).collect();
        let earlier = std::mem::replace(&mut self.seen, all);
        let has_failed = !self.seen.is_subset(&earlier);
        if let State::Retrying(attempt) = &mut self.state {
            review.steps.extend(attempt.observe(view, id));
        } else if has_failed {
            self.attempts = if now < self.since + INCIDENT { self.attempts } else { 0 };
            (self.state, self.search) = Default::default();
        }
        if has_failed {
            self.since = now;
        }
    }

    /// Moves on while the primitive is not [busy](View::is_busy). Returns when the next choice is due.
    fn advance<'c>(
        &mut self,
        view: &View<'c>,
        id: &'c str,
        longest_pause: Duration,
        review: &mut Review,
    ) -> Option<Duration> {
        let now = view.now.elapsed;
        if let State::Retrying(attempt) = &mut self.state
            && let Some(time) = attempt.finish(view, id, &mut review.steps)
        {
            return Some(time);
        }
        match &self.state {
            _ if self.seen.is_empty() => {
                self.state = State::Recovered;
                return None;
            }
            State::Waiting { until, .. } if is_missing(view, id) => return Some(*until),
            // Rules depend on the time. All other changes raise the version.
            State::Kept { at, condition, search } if *condition == condition_of(view, id) => {
                return Some(
                    *at + if search.version == version_of(view) { INCIDENT } else { LONG_PAUSE },
                );
            }
            _ => {}
        }
        if !is_missing(view, id) {
            self.state = State::Recovered;
            return Some(self.since + EXPIRY);
        }
        // A fence device need not run in order to fence, and some lock an account after failed logins.
        let (first, longest) = match view.instances(id).any(|instance| instance.flags.fence_device)
        {
            true => (LONG_PAUSE, INCIDENT),
            false => (SHORT_PAUSE, longest_pause),
        };
        let pause = (first * (1 << self.attempts.min(8))).min(longest);
        let until = now.max(self.since + pause);
        let epoch = view.now.date.epoch().saturating_add_unsigned((until - now).as_secs());
        (self.state, self.search) = (State::Waiting { until, epoch }, None);
        Some(until)
    }

    /// `position` spreads the primitives of one step over the nodes.
    fn next_choice<'c>(
        &mut self,
        view: &View<'c>,
        id: &'c str,
        position: usize,
    ) -> Option<Choice<'c>> {
        let (now, turn) = (view.now.elapsed, self.attempts as usize + position);
        let first = || Search { version: version_of(view), turn, rejected: 0, obstacle: None };
        let search = self.search.take().unwrap_or_else(first);
        let choices = choices::all(view, id, search.turn, now >= self.since + EXPIRY);
        let choice = choices.into_iter().nth(search.rejected);
        match choice {
            Some(_) => self.search = Some(search),
            None => self.state = State::Kept { at: now, condition: condition_of(view, id), search },
        }
        choice
    }

    fn begin(
        &mut self,
        view: &View<'_>,
        Proposal { id, choice, cleanup, .. }: Proposal<'_>,
    ) -> Decision {
        let resource = id.to_owned();
        if let Choice::Forget(node) = choice {
            return Decision::Forget { resource, node: node.to_owned() };
        }
        self.state = State::Retrying(Attempt::new(view, id, choice.nodes(), cleanup.probed));
        (self.since, self.attempts, self.search) =
            (view.now.elapsed, self.attempts.saturating_add(1), None);
        let nodes = choice.nodes().iter().copied().map(str::to_owned).collect();
        Decision::Retry { resource, nodes, attempt: self.attempts }
    }

    fn record(&self, view: &View<'_>, id: &str) -> Option<Retry> {
        let state = match &self.state {
            State::Waiting { .. } | State::Kept { .. } if self.seen.is_empty() => return None,
            State::Waiting { .. } | State::Retrying(_) if !is_missing(view, id) => return None,
            State::Waiting { epoch, .. } => RetryState::Waiting { until: *epoch },
            State::Retrying(attempt) => attempt.state(id),
            State::Kept { search, .. } => {
                RetryState::Prevented { obstacle: search.obstacle.clone()? }
            }
            State::Recovering | State::Recovered => return None,
        };
        let has_check =
            view.instances(id).any(|part| part.meta(MetaAttribute::HealthCheck).is_some());
        let longest_start = has_check.then(|| view.cluster.longest_failed_start(id));
        Some(Retry { primitive: id.to_owned(), state, longest_start })
    }
}

fn condition_of(view: &View<'_>, id: &str) -> Condition {
    Condition { is_up: view.is_up(id), is_missing: is_missing(view, id) }
}

fn version_of(view: &View<'_>) -> [i64; 3] {
    CibVersion::of(view.cib.root(), 0).fields()
}
