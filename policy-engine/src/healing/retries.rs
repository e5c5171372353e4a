//! The state of each primitive that has failed, and when its failures are cleared.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::CibVersion;
use cib_model::self_healing::{Kind, Record};
use cib_model::settings::MetaAttribute;

use super::attempt::Attempt;
use super::cleanup::{self, Places, is_clearable};
use super::view::{Change, Verb, View};
use super::{
    CONTINUATION, Decision, EXPIRY, INCIDENT, LONG_PAUSE, Review, SHORT_PAUSE, Step, backoff, stops,
};

#[derive(Debug, Default)]
pub(super) struct Retries(BTreeMap<String, Failed>);

#[derive(Debug, Default)]
struct Failed {
    state: State,
    /// Its failures and fail counts at the last review.
    seen: BTreeSet<String>,
    /// The time of its last failure or attempt.
    since: Duration,
    attempts: u32,
    /// How many of its [`choices`] were rejected, and what the first harmful one would have done.
    rejected: (usize, Option<String>),
    /// The version of the CIB on which the first of them was tried. Each takes a review, and the CIB may change between.
    tried_on: [i64; 3],
}

#[derive(Debug, Default)]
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
    /// At this time and version of the CIB, no failure could be cleared without harm.
    Kept { at: Duration, version: [i64; 3], condition: [bool; 2], obstacle: Option<String> },
}

enum Choice<'c> {
    Retry(Vec<&'c str>),
    Forget(&'c str),
}

impl Retries {
    pub fn running(&self) -> impl Iterator<Item = &Attempt> {
        self.0.values().filter_map(|failed| match &failed.state {
            State::Retrying(attempt) => Some(attempt),
            _ => None,
        })
    }

    pub fn attempts(&self) -> impl Iterator<Item = &(String, String)> {
        self.running().flat_map(|attempt| &attempt.places)
    }

    pub fn observe(&mut self, view: &View<'_>, review: &mut Review) {
        // An earlier DC may have begun these.
        for record in Kind::Retry
            .read(view.cib)
            .filter(|record| record.time.is_some() && !record.text.is_empty())
        {
            self.0.entry(record.subject.clone()).or_insert_with(|| Failed {
                state: State::Retrying(Attempt::resume(view, &record)),
                since: view.now.elapsed,
                ..Failed::default()
            });
        }
        for id in view.failures.keys() {
            self.0.entry((*id).to_owned()).or_default();
        }
        self.0.retain(|id, failed| {
            let Some(id) = view.primitive(id) else { return false };
            failed.observe(view, id, review);
            !failed.seen.is_empty()
                || view.now.elapsed < failed.since + INCIDENT
                || matches!(failed.state, State::Retrying(_))
        });
    }

    /// Tries one choice for the primitive that has been due the longest.
    pub fn review(&mut self, view: &View<'_>, review: &mut Review) {
        let now = view.now.elapsed;
        let mut due = Vec::new();
        for (id, failed) in &mut self.0 {
            let Some(id) = view.primitive(id) else { continue };
            stops::repeat(view, id, &mut failed.since, review);
            let is_related = |other: &String| view.are_related(id, other);
            let expiry = failed.since + EXPIRY;
            // The first case saves a scheduler run.
            if matches!(failed.state, State::Recovered) && now < expiry && !is_missing(view, id) {
                review.review_by(expiry);
            } else if view.in_flight().any(is_related)
                || view.scheduled().iter().any(|change| is_related(&change.subject))
            {
                review.review_by(now + SHORT_PAUSE);
            } else if let Some(time) = failed.advance(view, id, review) {
                review.review_by(time.max(now + CONTINUATION));
                due.extend((time <= now).then_some((time, id)));
            }
        }
        if let Some((_, id)) = due.into_iter().min() {
            if self.other_work_waits(view) {
                review.deadline = Some(now + SHORT_PAUSE);
            } else if let Some(failed) = self.0.get_mut(id) {
                failed.try_next_choice(view, id, review);
            }
        }
        let records = self.0.iter().filter_map(|(id, failed)| match &failed.state {
            State::Waiting { .. } | State::Kept { .. } if failed.seen.is_empty() => None,
            State::Waiting { .. } | State::Retrying(_) if !is_missing(view, id) => None,
            State::Waiting { epoch, .. } => Some(Record::new(id, "", Some(*epoch), "")),
            State::Retrying(attempt) => Some(attempt.record(id)),
            State::Kept { obstacle, .. } => Some(Record::new(id, "", None, obstacle.as_ref()?)),
            State::Recovering | State::Recovered => None,
        });
        let records = records.map(|mut record| {
            let has_check =
                |id| view.instances(id).any(|part| part.meta(MetaAttribute::HealthCheck).is_some());
            let longest = || view.cluster.longest_failed_start(&record.subject);
            record.lead = has_check(&record.subject).then(longest);
            record
        });
        review.record(view.cib, Kind::Retry, records.collect());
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
            (self.state, self.rejected) = Default::default();
        }
        if has_failed {
            self.since = now;
        }
    }

    /// Moves on while no related resource has an action. Returns when the next choice is due.
    fn advance<'c>(
        &mut self,
        view: &View<'c>,
        id: &'c str,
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
            State::Kept { at, version, condition, .. } if *condition == condition_of(view, id) => {
                return Some(
                    *at + if *version == version_of(view) { INCIDENT } else { LONG_PAUSE },
                );
            }
            _ => {}
        }
        if !is_missing(view, id) {
            self.state = State::Recovered;
            return Some(self.since + EXPIRY);
        }
        // A fence device need not run in order to fence, and some lock an account after failed logins.
        let pause = match view.instances(id).any(|instance| instance.flags.fence_device) {
            true => (LONG_PAUSE * (1 << self.attempts.min(8))).min(INCIDENT),
            false => backoff(self.attempts),
        };
        let until = now.max(self.since + pause);
        let epoch = view.now.date.epoch().saturating_add_unsigned((until - now).as_secs());
        (self.state, self.rejected) = (State::Waiting { until, epoch }, (0, None));
        Some(until)
    }

    fn try_next_choice<'c>(&mut self, view: &View<'c>, id: &'c str, review: &mut Review) {
        let now = view.now.elapsed;
        let choices = choices(view, id, self.attempts, now >= self.since + EXPIRY);
        if self.rejected.0 == 0 {
            self.tried_on = version_of(view);
        }
        let Some(choice) = choices.get(self.rejected.0) else {
            let (_, obstacle) = std::mem::take(&mut self.rejected);
            self.state = State::Kept {
                at: now,
                version: self.tried_on,
                condition: condition_of(view, id),
                obstacle,
            };
            return;
        };
        let ((steps, places), nodes) = match choice {
            Choice::Retry(nodes) => (cleanup::retry(view, id, nodes), nodes.clone()),
            Choice::Forget(node) => ((cleanup::forget(view, id, node), Places::new()), vec![*node]),
        };
        let changes = view.changes_after(&steps);
        let mut caused = changes.difference(view.scheduled());
        let averts_fencing =
            view.scheduled().difference(&changes).any(|change| change.verb == Verb::Fence);
        let harm = caused.clone().find(|change| view.is_harm(change));
        let fits = match choice {
            Choice::Retry(_) => {
                caused.any(|change| change.activates() && view.are_related(id, &change.subject))
            }
            Choice::Forget(_) => caused
                .all(|change| view.instances(&change.subject).all(|part| part.flags.fence_device)),
        };
        if let Some(Change { verb, subject, .. }) = harm {
            let verb = if *verb == Verb::Fence { "fence" } else { "interrupt" };
            self.rejected.1.get_or_insert(format!(
                "allowing it on {} again would {verb} {subject}",
                nodes.join(", ")
            ));
        }
        if harm.is_some() || averts_fencing || !fits {
            self.rejected.0 += 1;
            return;
        }
        review.steps.extend(steps);
        if let Choice::Retry(_) = choice {
            (self.since, self.attempts, self.rejected) =
                (now, self.attempts.saturating_add(1), (0, None));
            self.state = State::Retrying(Attempt::new(view, id, &nodes, places));
            let nodes = nodes.into_iter().map(str::to_owned).collect();
            review.steps.push(Step::Report(Decision::Retry {
                resource: id.to_owned(),
                nodes,
                attempt: self.attempts,
            }));
        }
    }
}

/// Whether the primitive is up, and whether it lacks an instance.
fn condition_of(view: &View<'_>, id: &str) -> [bool; 2] {
    [view.is_up(id), is_missing(view, id)]
}

fn version_of(view: &View<'_>) -> [i64; 3] {
    CibVersion::of(view.cib.root(), 0).fields()
}

fn has_failure_timeout(view: &View<'_>, id: &str) -> bool {
    view.instances(id).any(|instance| instance.failure_timeout_ms > 0)
}

/// While a clone is up, an administrator's `failure-timeout` decides when its other instances return.
fn is_missing(view: &View<'_>, id: &str) -> bool {
    let lacks_instance = || {
        view.instances(id).any(|instance| !view.runs(instance)) && !has_failure_timeout(view, id)
    };
    !view.is_disabled(id) && (!view.is_up(id) || lacks_instance())
}

/// Whether the scheduler may take the primitive from node to node as its starts fail. Only the first start is tried on a
/// copy of the CIB, and only that one waits for other work. So nothing that serves may be related to it. Otherwise it is
/// allowed on one node at a time.
fn may_roam<'c>(view: &View<'c>, id: &'c str) -> bool {
    let may_disturb = view.related(id).any(|other| view.serves(other));
    // These would only repeat their login to the same host.
    let logs_in = view
        .instances(id)
        .any(|instance| instance.flags.fence_device || instance.flags.remote_connection);
    let is_cloned = view.instances(id).any(|instance| instance.instance.is_some());
    is_cloned || !(logs_in || may_disturb)
}

/// The ways to clear failures, best first. Each attempt begins with another node.
fn choices<'c>(view: &View<'c>, id: &'c str, attempts: u32, has_expired: bool) -> Vec<Choice<'c>> {
    // Maintenance or standby would hide a move until it ends.
    let is_usable =
        |node| view.online_node(node).is_some_and(|node| !node.standby && !node.maintenance);
    let failed =
        || view.failures_of(id).filter(|(node, _)| is_usable(node) && is_clearable(view, id, node));
    let is_free = |node: &&str| {
        !view.is_up(id) || view.instances_on(id, node).all(|instance| instance.flags.unique)
    };
    let mut nodes = Vec::from_iter(failed().map(|(node, _)| node).filter(is_free));
    let mut choices = Vec::new();
    if is_missing(view, id) && !nodes.is_empty() {
        // The other members of its group may have failed on other nodes.
        let all = view.cluster.nodes.iter().map(|node| &*node.name);
        let all = all.filter(|node| nodes.contains(node) || !view.is_up(id) && is_usable(node));
        choices.extend(may_roam(view, id).then(|| Choice::Retry(all.collect())));
        let first = attempts as usize % nodes.len();
        nodes.rotate_left(first);
        choices.extend(nodes.into_iter().map(|node| Choice::Retry(vec![node])));
    }
    let is_managed =
        || view.related(id).flat_map(|other| view.instances(other)).all(|part| part.flags.managed);
    if has_expired && view.is_up(id) && !has_failure_timeout(view, id) && is_managed() {
        let expired = failed().filter(|(_, failures)| {
            // Without this ban, its next failed start would take its neighbours to that node.
            let protects = view.is_tied(id)
                && failures.attributes.iter().any(|count| count.name.ends_with("#start_0"));
            !protects
                && (!failures.attributes.is_empty()
                    || failures.entries.iter().any(|entry| entry.counts && !entry.is_hard))
        });
        choices.extend(expired.map(|(node, _)| Choice::Forget(node)));
    }
    choices
}
