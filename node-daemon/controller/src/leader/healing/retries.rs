//! Clears recorded failures: with backoff to start a resource again, and after a quiet time to forget them.
//!
//! Failures are cleared only if the scheduler would then stop, demote and fence nothing. They are cleared on one node at
//! a time, so an attempt that fails leads back to the state before it, and not to a move.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::self_healing::{Kind, Record, address_parameter};
use cib_model::{Document, Element};
use cluster_census::{failure_attributes, without_failures};
use cluster_mailbox::{ActionRequest, AgentName};
use policy_engine::status::{Instance, Role};

use super::view::{Change, Verb, View};
use super::{SOON, STABLE, STEP, backoff, failback, history_action, invoke, publish};
use crate::context::Context;

/// The failures of a running resource are forgotten after this long without another.
const EXPIRY: Duration = Duration::from_secs(600);
/// The same after it has failed everywhere, which shows no node to be worse than another. Each relapse quadruples it.
const SHARED_EXPIRY: Duration = Duration::from_secs(10);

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
    up_since: Option<Duration>,
    attempts: u32,
    /// Whether it was retried while it ran nowhere, and has not failed since.
    was_down: bool,
    /// How often it has failed again after its failures had expired.
    relapses: u32,
    has_recovered: bool,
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
        let (mut records, mut due) = (BTreeSet::new(), Vec::new());
        for (id, failing) in &mut self.0 {
            failing.up_since = is_up(view, id).then(|| failing.up_since.unwrap_or(view.now));
            if failing.nodes.is_empty() {
                continue;
            }
            let needs_start = needs_start(view, id);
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
                    transition != cx.last_transition || view.is_past(ended + STABLE)
                })
            };
            if is_due && is_open() && is_at_rest(view, id) {
                due.push((failing.last_step, id.clone()));
            }
        }
        publish(cx, view.cib, Kind::Retry, &records);
        let Some((_, id)) = due.iter().min() else { return false };
        view.review_in(STEP);
        let is_related =
            |other: &str| view.set_of(other) == view.set_of(id) && needs_start(view, other);
        let related = self.0.iter().filter(|(other, _)| *other == id || is_related(other));
        let clearable = Places::from_iter(related.flat_map(|(id, failing)| {
            let nodes = failing.nodes.keys().filter(|node| is_clearable(view, id, node));
            nodes.map(|node| (id.clone(), node.clone()))
        }));
        let found = self.0.get_mut(id).and_then(|failing| failing.search(cx, view, id, &clearable));
        let Some(places) = found else { return false };
        view.postpone(if due.len() > 1 { 3 * STEP } else { SOON });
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
            !failing.nodes.is_empty() || view.now < failing.last_failure + EXPIRY
        });
        for ((id, node), marks) in recorded {
            let failing = self.0.entry(id.to_owned()).or_default();
            if failing.nodes.get(node).is_some_and(|(known, _)| marks.is_subset(known)) {
                continue;
            }
            if view.now >= failing.last_failure + STABLE || failing.has_recovered {
                failing.attempts = 0;
            }
            failing.relapses += u32::from(std::mem::take(&mut failing.has_recovered));
            failing.was_down = false;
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
    /// What an administrator has stopped starts with no failures.
    fn has_expired(&self, view: &View<'_>, id: &str) -> bool {
        let mut instances = view.instances(id).peekable();
        if instances.peek().is_some()
            && instances.all(|instance| instance.is_disabled() && !instance.may_be_active())
        {
            return true;
        }
        let quiet = if self.was_down {
            EXPIRY.min(SHARED_EXPIRY * 4_u32.pow(self.relapses.min(3)))
        } else {
            EXPIRY
        };
        !has_failure_timeout(view, id)
            && self.up_since.is_some_and(|since| view.is_past(since.max(self.last_failure) + quiet))
    }

    /// Tries the next choice, and returns it if its failures are to be cleared.
    fn search(
        &mut self,
        cx: &mut Context,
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
        let (changes, holds) = try_clearing(view, id, &places, &nodes);
        let nodes = Vec::from_iter(nodes).join(", ");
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
            self.was_down |= !is_up(view, id);
            self.attempts = self.attempts.saturating_add(1);
            log::info!(resource = id; "controller: trying {id} on {nodes} again (attempt {})", self.attempts);
            (self.search, self.obstacle) = Default::default();
            publish(cx, view.cib, Kind::NoFailback, &holds);
            return Some(places);
        } else if !is_needed && places.iter().all(|(of, _)| of == id) && self.has_expired(view, id)
        {
            log::info!(resource = id; "controller: the failures of {id} on {nodes} have expired");
            self.has_recovered = true;
            (self.search, self.obstacle) = Default::default();
            publish(cx, view.cib, Kind::NoFailback, &holds);
            return Some(places);
        }
        self.search.rejected.insert(places);
        None
    }

    /// The node with the oldest failure comes first: for this primitive alone, and then with the related ones that are
    /// down too. All nodes together are the last resort, because a fatal error on one bans a resource from all.
    fn next_choice(&self, view: &View<'_>, id: &str, clearable: &Places) -> Option<Places> {
        let mut own = Vec::from_iter(clearable.iter().filter(|(of, _)| of == id));
        own.first()?;
        own.sort_by_key(|(_, node)| self.nodes.get(node).map(|(_, since)| *since));
        let on = |node: &str| clearable.iter().filter(|(_, on)| on == node).cloned().collect();
        let single = own.iter().flat_map(|&place| [Places::from([place.clone()]), on(&place.1)]);
        let all = self.search.obstacle.is_none().then(|| clearable.clone());
        let expired = (!needs_start(view, id)).then(|| own.iter().copied().cloned().collect());
        expired
            .into_iter()
            .chain(single)
            .chain(all)
            .find(|choice| !self.search.rejected.contains(choice))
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
pub(super) fn is_clearable(view: &View<'_>, id: &str, node: &str) -> bool {
    let mut failures = view.failures_of(id).iter();
    let is_kept = failures.any(|failure| match &*view.on_fail(failure) {
        "stop" => true,
        _ if failure.node != node => false,
        "block" | "standby" | "ignore" => true,
        _ => matches!(view.attribute(failure, "operation"), "stop" | "migrate_to" | "migrate_from"),
    });
    let is_held = view.instances(id).any(|instance| {
        let is_here = instance.nodes.iter().any(|on| on == node);
        is_here && (instance.failed || !instance.managed)
            || !instance.may_be_active() && !instance.managed
    });
    let reconnects = || {
        view.status().node(id).is_some()
            && view
                .settings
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

/// What the scheduler would do without these failures, and the holds that prevent a failback.
fn try_clearing(
    view: &View<'_>,
    id: &str,
    places: &Places,
    nodes: &BTreeSet<&str>,
) -> (BTreeSet<Change>, BTreeSet<Record>) {
    let mut cib = cleared(view, places);
    let changes = view.changes(&cib);
    let may_fail_back = changes.difference(view.scheduled()).any(|change| change.verb.disturbs())
        || view.instances(id).any(|instance| instance.role == Role::Promoted)
        || nodes.iter().any(|node| view.is_frozen(id, node));
    if !may_fail_back || needs_start(view, id) && !is_up(view, id) {
        return (changes, Kind::NoFailback.read(view.cib).collect());
    }
    let holds = failback::holds(view, id, nodes);
    Kind::NoFailback.write(&mut cib, &holds);
    (view.changes(&cib), holds)
}

/// The CIB without these failures. A replica that returns is assumed to get the primary's promotion score.
fn cleared(view: &View<'_>, places: &Places) -> Document {
    let is_selected = |id: &str, node: &str| places.contains(&(id.to_owned(), node.to_owned()));
    let mut cib = without_failures(view.cib, is_selected);
    for count in
        failure_attributes(view.cib).filter(|count| is_selected(count.primitive, count.node))
    {
        let name = format!("master-{}", count.primitive);
        let primary =
            view.instances(count.primitive).find(|instance| instance.role == Role::Promoted);
        if let Some(score) =
            primary.and_then(|primary| view.settings.node(primary.nodes.first()?).get(&name))
            && view.settings.node(count.node).get(&name).is_none()
            && let Some(set) = view.cib.element(count.element).parent().map(Element::id)
        {
            let pair = cib.append_element(set, "nvpair");
            for (key, value) in [("id", &*name), ("name", &name), ("value", score)] {
                cib.set_attribute(pair, key, value);
            }
        }
    }
    cib
}

pub(super) fn clear(cx: &mut Context, view: &View<'_>, id: &str, node: &str) {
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
        let get =
            |name| Some(view.cib.element(failure.element).parent()?.attribute(name)?.to_owned());
        let agent = get("class").zip(get("type")).map(|(class, kind)| AgentName {
            class,
            provider: get("provider"),
            kind,
        });
        invoke(cx, ActionRequest { agent, ..history_action("delete", failure.resource, node) });
    }
}
