//! Clears recorded failures: with backoff to start a resource again, and after a quiet time to forget them.
//!
//! Failures are cleared only if the scheduler would then stop, demote and fence nothing. They are cleared on one node at
//! a time, so an attempt that fails leads back to the state before it, and not to a move.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::self_healing::{Kind, Record, address_parameter};
use cib_model::{Document, Element};
use cluster_census::{failure_attributes, without_failures};
use policy_engine::status::{Instance, Role};

use super::view::{Change, Verb, View};
use super::{SOON, STABLE, STEP, backoff, history_action, invoke, publish};
use crate::context::Context;

/// The failures of a running resource are forgotten after this long without another.
const EXPIRY: Duration = Duration::from_secs(600);

/// Primitives with their nodes.
type Places = BTreeSet<(String, String)>;

#[derive(Default)]
pub(super) struct Retries(BTreeMap<String, Failing>);

/// A primitive that has failed.
#[derive(Default)]
struct Failing {
    /// By node: the recorded failures and fail counts, and when the last of them appeared.
    nodes: BTreeMap<String, (BTreeSet<String>, Duration)>,
    last_failure: Duration,
    attempts: u32,
    /// The next attempt, on the monotonic clock and in seconds since 1970.
    due: (Duration, i64),
    search: Search,
    /// What the last complete search has found in the way.
    obstacle: Option<String>,
    /// When a review last spent its step on this primitive.
    last_step: Duration,
}

/// The search for failures that can be cleared, which tries one choice in each review.
#[derive(Default)]
struct Search {
    rejected: BTreeSet<Places>,
    obstacle: Option<String>,
    /// The number of the last transition at its start.
    transition: i32,
    /// When it ran out of choices.
    ended: Option<Duration>,
}

impl Retries {
    /// Returns whether failures are being cleared.
    pub fn review(&mut self, cx: &mut Context, view: &View<'_>) -> bool {
        self.observe(view);
        let clearable: Places = self
            .0
            .iter()
            .flat_map(|(id, failing)| {
                let nodes = failing.nodes.keys().filter(|node| is_clearable(view, id, node));
                nodes.map(|node| (id.clone(), node.clone()))
            })
            .collect();
        let (mut records, mut due) = (BTreeSet::new(), Vec::new());
        for (id, failing) in &mut self.0 {
            let is_wanted = clearable.iter().any(|(of, _)| of == id).then(|| needs_start(view, id));
            let Some(needs_start) = is_wanted else { continue };
            let is_due = match needs_start {
                true => view.is_past(failing.due.0),
                false => failing.has_expired(view, id),
            };
            records.extend(match &failing.obstacle {
                Some(obstacle) => Some(Record::new(id, "", None, obstacle)),
                None => (needs_start && failing.search.ended.is_none())
                    .then(|| Record::new(id, "", Some(failing.due.1), "")),
            });
            let Search { ended, transition, .. } = failing.search;
            // Rules depend on the time. All other changes cause a transition.
            let is_open = || {
                ended.is_none_or(|ended| {
                    needs_start && transition != cx.last_transition || view.is_past(ended + STABLE)
                })
            };
            if is_due && is_open() && is_at_rest(view, id) {
                due.push((id, failing));
            }
        }
        publish(cx, view.cib, Kind::Retry, &records);
        let Some((id, failing)) = due.into_iter().min_by_key(|(_, failing)| failing.last_step)
        else {
            return false;
        };
        view.review_in(STEP);
        let Some(places) = failing.search(cx, view, id, &clearable) else { return false };
        for (id, node) in &places {
            clear(cx, view, id, node);
            // If they are still there at the next review, they count as new, and the backoff applies.
            self.0.entry(id.clone()).or_default().nodes.remove(node);
        }
        true
    }

    fn observe(&mut self, view: &View<'_>) {
        let counts = failure_attributes(view.cib)
            .map(|count| (count.primitive, count.node, format!("{}={}", count.name, count.value)));
        let entries = view
            .failures
            .iter()
            .map(|failure| (failure.primitive, failure.node, failure.id.clone()));
        let mut recorded = BTreeMap::<_, BTreeSet<String>>::new();
        for (id, node, mark) in counts.chain(entries) {
            recorded.entry((id, node)).or_default().insert(mark);
        }
        self.0.retain(|id, failing| {
            failing.nodes.retain(|node, _| recorded.contains_key(&(id, node)));
            !failing.nodes.is_empty() || view.now < failing.last_failure + STABLE
        });
        for ((id, node), marks) in recorded {
            let failing = self.0.entry(id.to_owned()).or_default();
            if failing.nodes.get(node).is_some_and(|(known, _)| marks.is_subset(known)) {
                continue;
            }
            if view.now >= failing.last_failure + STABLE {
                failing.attempts = 0;
            }
            // A fence device need not run in order to fence, and some lock an account after failed logins.
            let is_device = view.instances(id).any(Instance::is_fence_device);
            let pause = backoff(failing.attempts) * if is_device { 4 } else { 1 };
            failing.nodes.insert(node.to_owned(), (marks, view.now));
            (failing.last_failure, failing.due) =
                (view.now, (view.now + pause, view.epoch_in(pause)));
            (failing.search, failing.obstacle) = Default::default();
        }
    }
}

impl Failing {
    fn has_expired(&self, view: &View<'_>, id: &str) -> bool {
        is_up(view, id)
            && !has_failure_timeout(view, id)
            && view.is_past(self.last_failure + EXPIRY)
    }

    /// Tries the next choice, and returns it if its failures are to be cleared.
    fn search(
        &mut self,
        cx: &Context,
        view: &View<'_>,
        id: &str,
        clearable: &Places,
    ) -> Option<Places> {
        self.last_step = view.now;
        if self.search.ended.is_some() || self.search.rejected.is_empty() {
            self.search = Search { transition: cx.last_transition, ..Search::default() };
        }
        let Some(places) = self.next_choice(view, id, clearable) else {
            (self.search.ended, self.obstacle) = (Some(view.now), self.search.obstacle.clone());
            return None;
        };
        let nodes = BTreeSet::from_iter(places.iter().map(|(_, node)| &**node));
        let is_overdue = nodes
            .iter()
            .filter_map(|node| self.nodes.get(*node))
            .all(|(_, since)| view.now >= *since + STABLE);
        let (nodes, changes) =
            (Vec::from_iter(nodes).join(", "), view.changes(&cleared(view, &places)));
        let mut caused = changes.difference(view.scheduled());
        let is_harm = |change: &&Change| {
            change.verb.disturbs() && !(is_overdue && is_idle_address(view, change, id))
        };
        // A failure for which a node is to be fenced must stay.
        let is_needed =
            view.scheduled().difference(&changes).any(|change| change.verb == Verb::Fence);
        if let Some(Change { verb, subject, .. }) = caused.clone().find(is_harm) {
            let verb = if *verb == Verb::Fence { "fence" } else { "interrupt" };
            self.search
                .obstacle
                .get_or_insert(format!("allowing it on {nodes} again would {verb} {subject}"));
        } else if !is_needed && caused.any(|change| view.set_of(&change.subject) == view.set_of(id))
        {
            self.attempts = self.attempts.saturating_add(1);
            log::info!(resource = id; "controller: trying {id} on {nodes} again (attempt {})", self.attempts);
            (self.search, self.obstacle) = Default::default();
            return Some(places);
        } else if !is_needed && places.iter().all(|(of, _)| of == id) && self.has_expired(view, id)
        {
            log::info!(resource = id; "controller: the failures of {id} on {nodes} have expired");
            (self.search, self.obstacle) = Default::default();
            return Some(places);
        }
        self.search.rejected.insert(places);
        None
    }

    /// The node with the oldest failure comes first: for this primitive alone, and then with the related ones that are
    /// down too. All nodes together are the last resort, because a fatal error on one bans a resource from all.
    fn next_choice(&self, view: &View<'_>, id: &str, clearable: &Places) -> Option<Places> {
        let is_related =
            |other: &str| view.set_of(other) == view.set_of(id) && needs_start(view, other);
        let related = Vec::from_iter(clearable.iter().filter(|(of, _)| of == id || is_related(of)));
        let mut own = Vec::from_iter(related.iter().copied().filter(|(of, _)| of == id));
        own.sort_by_key(|(_, node)| self.nodes.get(node).map(|(_, since)| *since));
        let on =
            |node: &str| related.iter().copied().filter(|(_, on)| on == node).cloned().collect();
        let single = own.iter().flat_map(|&place| [Places::from([place.clone()]), on(&place.1)]);
        let all =
            self.search.obstacle.is_none().then(|| related.iter().copied().cloned().collect());
        single.chain(all).find(|choice| !self.search.rejected.contains(choice))
    }
}

fn has_failure_timeout(view: &View<'_>, id: &str) -> bool {
    view.settings.meta(id).duration("failure-timeout").is_some_and(|time| !time.is_zero())
}

/// Whether an instance runs, and is promoted if it can be.
fn is_up(view: &View<'_>, id: &str) -> bool {
    view.instances(id).any(|instance| instance.is_running() && instance.role != Role::Unpromoted)
}

/// While a clone is up, an administrator's `failure-timeout` decides when its other instances return.
fn needs_start(view: &View<'_>, id: &str) -> bool {
    let is_incomplete = || {
        view.instances(id).any(|instance| !instance.is_running()) && !has_failure_timeout(view, id)
    };
    !view.instances(id).any(Instance::is_disabled) && (!is_up(view, id) || is_incomplete())
}

fn is_at_rest(view: &View<'_>, id: &str) -> bool {
    let pending = view.status().instances().filter(|instance| instance.pending.is_some());
    let scheduled = view.scheduled().iter().map(|change| &change.subject);
    let mut busy = pending.map(|instance| &instance.primitive).chain(scheduled);
    let is_busy = busy.any(|other| view.set_of(other) == view.set_of(id));
    if is_busy {
        view.review_in(SOON);
    }
    !is_busy
}

/// Failures stay until their recovery is complete, and where an administrator has chosen another reaction.
fn is_clearable(view: &View<'_>, id: &str, node: &str) -> bool {
    let mut failures = view.failures.iter().filter(|failure| failure.primitive == id);
    let is_kept = failures.any(|failure| match &*view.on_fail(failure) {
        "stop" => true,
        _ if failure.node != node => false,
        "block" | "standby" | "ignore" => true,
        _ => match view.attribute(failure, "operation") {
            "stop" | "migrate_to" | "migrate_from" => true,
            // An agent may be missing from some nodes on purpose.
            _ => {
                !failure.counts
                    && is_up(view, id)
                    && view.attribute(failure, "id").ends_with("_last_0")
            }
        },
    });
    let is_held = view.instances(id).any(|instance| {
        let is_here = instance.nodes.iter().any(|on| on == node);
        is_here && (instance.failed || !instance.managed)
            || !instance.may_be_active() && !instance.managed
    });
    let reconnects = || {
        view.settings
            .parameters(id, None)
            .duration("reconnect_interval")
            .is_some_and(|time| !time.is_zero())
    };
    view.is_online(node) && view.set_of(id).is_some() && !is_kept && !is_held && !reconnects()
}

/// An address serves nothing while the rest of its group is down, so it need not hold the group on a broken node.
fn is_idle_address(view: &View<'_>, change: &Change, failed: &str) -> bool {
    let group = |id| view.settings.resource(id)?.parent().filter(|parent| parent.name() == "group");
    view.settings
        .agent(&change.subject)
        .is_some_and(|agent| address_parameter(agent.agent).is_some())
        && group(failed).is_some_and(|own| group(&change.subject) == Some(own))
        && !is_up(view, failed)
}

/// The CIB without these failures. A replica that returns gets a promotion score, which may cause a failback.
fn cleared(view: &View<'_>, places: &Places) -> Document {
    let is_selected = |id: &str, node: &str| places.contains(&(id.to_owned(), node.to_owned()));
    let mut cib = without_failures(view.cib, is_selected);
    for count in
        failure_attributes(view.cib).filter(|count| is_selected(count.primitive, count.node))
    {
        let score = format!("master-{}", count.primitive);
        if view.instances(count.primitive).any(|instance| instance.role == Role::Promoted)
            && view.settings.node(count.node).get(&score).is_none()
            && let Some(set) = view.cib.element(count.element).parent().map(Element::id)
        {
            let pair = cib.append_element(set, "nvpair");
            for (name, value) in [("id", &*score), ("name", &score), ("value", "1")] {
                cib.set_attribute(pair, name, value);
            }
        }
    }
    cib
}

fn clear(cx: &mut Context, view: &View<'_>, id: &str, node: &str) {
    let entries =
        view.failures.iter().filter(|failure| (failure.primitive, failure.node) == (id, node));
    // The instances of a globally unique clone have a history each.
    let unique = view.instances(id).map(Instance::name);
    for resource in BTreeSet::from_iter(
        entries.clone().map(|failure| failure.resource).chain(unique).chain([id]),
    ) {
        invoke(cx, history_action("clear_failcount", resource, node));
    }
    // No stop follows a probe that has not found the agent, so that result is still the latest.
    for failure in entries.filter(|failure| view.attribute(failure, "id").ends_with("_last_0")) {
        invoke(cx, history_action("delete", failure.resource, node));
    }
}
