//! Failed stops. Fencing cannot cure a fault that all nodes share, such as unreachable storage. So within an
//! [`INCIDENT`], related resources get one node fenced. Their other failed stops block, and are repeated.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::Element;
use cib_model::records::{FailedStop, Names, Record, Records, StuckAgent};
use cib_model::self_healing::UNIT_LIMIT;
use cib_model::settings::MetaAttribute;
use cib_text::without_number;

use super::cleanup::{ban, remove};
use super::view::{Change, Verb, View};
use super::{Failure, INCIDENT, LONG_PAUSE, Review, Step};
use crate::cluster::dependencies::Primitives;
use crate::model::role::Role;
use crate::plan::{Options, plan};
use crate::transition::Transition;

/// For how many seconds a stuck agent counts as evidence that storage hangs. The next node may need a whole start to find out.
const FREEZE_MEMORY: u64 = UNIT_LIMIT.as_secs() + 300;
/// How often the time of that evidence is renewed, in seconds.
const FREEZE_RENEWAL: u64 = 30;

fn all_failed_stops<'v, 'c>(view: &'v View<'c>) -> impl Iterator<Item = &'v Failure<'c>> {
    view.failures.keys().flat_map(|id| failed_stops(view, id))
}

fn failed_stops<'v, 'c>(
    view: &'v View<'c>,
    id: &str,
) -> impl Iterator<Item = &'v Failure<'c>> + use<'v, 'c> {
    view.entries_of(id).filter(|failure| failure.operation == "stop")
}

/// Whether a later stop has succeeded.
fn is_resolved(view: &View<'_>, failure: &Failure<'_>) -> bool {
    let entry = view.cib.element(failure.element);
    let call = |entry: Element<'_>| entry.attribute("call-id")?.parse::<u32>().ok();
    let is_clean_stop = |entry: Element<'_>| {
        ["operation", "rc-code", "op-status"].map(|name| entry.attribute(name))
            == ["stop", "0", "0"].map(Some)
    };
    let mut others = entry.parent().into_iter().flat_map(Element::children);
    call(entry).is_some() && others.any(|other| is_clean_stop(other) && call(other) > call(entry))
}

/// What the scheduler would do after these steps, if no failed stop blocked anything or caused fencing.
fn unblocked(view: &View<'_>, steps: &[Step]) -> Transition {
    let mut cib = view.cib.clone();
    for failure in all_failed_stops(view) {
        cib.set_attribute(failure.element, "operation", "asyncmon");
    }
    super::apply(steps, &mut cib);
    plan(&cib, view.now.date, &Options::live()).transition
}

fn is_replica(view: &View<'_>, id: &str, node: &str) -> bool {
    view.instances_on(id, node)
        .all(|instance| instance.instance.is_some() && instance.current_role != Role::Promoted)
}

/// The changes that the cluster would make without the instances whose stops have failed, each with the primitives that
/// restart with its subject.
fn waiting_changes<'c>(view: &View<'c>) -> Vec<(Change, Primitives<'c>)> {
    let mut bans = Vec::new();
    for &Failure { primitive, node, .. } in all_failed_stops(view) {
        // Without a node to go to, it takes no neighbour along.
        let is_replica = is_replica(view, primitive, node);
        for other in view.cluster.nodes.iter().filter(|other| !is_replica || other.name == node) {
            bans.extend(
                view.instances_on(primitive, node)
                    .map(|part| ban(part.printable_id(), &other.name)),
            );
        }
    }
    let transition = unblocked(view, &bans);
    let changes = transition.synapses().iter().filter_map(|synapse| Change::of(&synapse.action));
    let with_followers = |change: Change| {
        let affected =
            view.primitive(&change.subject).map(|id| view.dependencies.restarted_with(id));
        (change, affected.unwrap_or_default())
    };
    changes.map(with_followers).collect()
}

/// Whether blocking the stop would hold up its node's shutdown, or a service that could run without this instance.
fn holds_others_up<'c>(
    view: &View<'c>,
    waiting: &[(Change, Primitives<'c>)],
    id: &'c str,
    node: &str,
) -> bool {
    let (own, is_replica) = (view.dependencies.dependents(id), is_replica(view, id, node));
    let is_bystander = |other: &&str| {
        view.dependencies.is_service(other)
            && !own.contains(other)
            && failed_stops(view, other).next().is_none()
    };
    waiting.iter().any(|(change, affected)| {
        let Some(other) = view.primitive(&change.subject) else {
            return change.verb == Verb::ShutDown && change.node == node;
        };
        if own.contains(other) {
            return is_replica
                && change.activates()
                && (other != id || change.verb == Verb::Promote)
                && !view.scheduled().contains(change);
        }
        affected.contains(id)
            && affected.iter().any(is_bystander)
            && (!change.activates() || !view.is_up(other))
    })
}

/// The records of failed stops during one review.
struct Limit<'v, 'c> {
    view: &'v View<'c>,
    epoch: i64,
    records: BTreeMap<String, FailedStop>,
    stuck: Vec<StuckAgent>,
}

impl<'v, 'c> Limit<'v, 'c> {
    /// Reads the records of the primitives that the limit applies to, without what has expired.
    fn read(view: &'v View<'c>, applies: impl Fn(&str) -> bool) -> Self {
        // A failed stop has made its node unclean.
        let is_member =
            |name: &str| view.cluster.nodes.iter().any(|node| node.name == name && node.online);
        let stuck = StuckAgent::read(view.cib).filter(|agent| is_member(&agent.node)).collect();
        let mut limit =
            Limit { view, epoch: view.now.date.epoch(), records: BTreeMap::new(), stuck };
        for mut record in FailedStop::read(view.cib).filter(|record| applies(&record.primitive)) {
            if !limit.was_stuck_within(&record, FREEZE_MEMORY) {
                record.stuck_at = None;
            }
            // If the freeze returns only on the node that was fenced for it, it is not shared.
            let may_be_local = record.stuck_at.is_some()
                && limit.stuck.iter().all(|agent| Some(&agent.node) == record.target.as_ref());
            if !may_be_local && !limit.awaits_fencing(&record) {
                record.target = None;
            }
            if limit.time_left(&record).is_some()
                || record.stuck_at.is_some()
                || failed_stops(view, &record.primitive).next().is_some()
            {
                limit.records.insert(record.primitive.clone(), record);
            }
        }
        limit
    }

    /// Of the incident that began with its fencing. An earlier DC's clock may be ahead.
    fn time_left(&self, record: &FailedStop) -> Option<Duration> {
        let age = Duration::from_secs(self.epoch.abs_diff(record.fenced_at?));
        INCIDENT.checked_sub(age).filter(|left| !left.is_zero())
    }

    fn was_stuck_within(&self, record: &FailedStop, seconds: u64) -> bool {
        record.stuck_at.is_some_and(|time| self.epoch.abs_diff(time) < seconds)
    }

    fn awaits_fencing(&self, record: &FailedStop) -> bool {
        failed_stops(self.view, &record.primitive)
            .any(|it| Some(it.node) == record.target.as_deref())
    }

    fn is_stuck(&self, id: &str, node: &str) -> bool {
        self.stuck.iter().any(|agent| agent.node == node && without_number(&agent.resource) == id)
    }

    /// The records that have not made this node their target.
    fn records_beside(&self, node: &str) -> impl Iterator<Item = &FailedStop> {
        self.records.values().filter(move |other| other.target.as_deref() != Some(node))
    }

    /// However long storage hangs for all nodes, and whichever resources use it, one reset is enough to learn that.
    fn shares_freeze(&self, record: &FailedStop, node: &str) -> bool {
        if !self.is_stuck(&record.primitive, node) {
            // The storage is back, and the stop has yet to be repeated.
            return self.was_stuck_within(record, INCIDENT.as_secs());
        }
        self.stuck.iter().any(|agent| agent.node != node)
            || self.records_beside(node).any(|other| other.stuck_at.is_some())
    }

    fn is_spared(&self, record: &FailedStop, node: &str) -> bool {
        record.retried_on.contains(node)
            || self.records_beside(node).any(|other| {
                self.time_left(other).is_some()
                    && self.view.are_related(&record.primitive, &other.primitive)
            })
    }

    /// Decides whether the failed stops of a primitive get a node fenced.
    fn decide(
        &mut self,
        id: &'c str,
        was_retried: impl Fn(&str) -> bool,
        holds_others_up: impl Fn(&str) -> bool,
    ) {
        let mut record = self.records.get(id).cloned().unwrap_or_else(|| FailedStop {
            primitive: id.to_owned(),
            target: None,
            fenced_at: None,
            retried_on: Names::new(),
            stuck_at: None,
        });
        let unresolved =
            failed_stops(self.view, id).filter(|failure| !is_resolved(self.view, failure));
        let nodes = Names::from_iter(unresolved.map(|failure| failure.node.to_owned()));
        record.retried_on = nodes
            .iter()
            .filter(|it| record.retried_on.contains(*it) || was_retried(it))
            .cloned()
            .collect();
        let target = nodes.iter().find(|node| {
            !self.awaits_fencing(&record)
                && !self.shares_freeze(&record, node)
                && (!self.is_spared(&record, node) || holds_others_up(node))
        });
        if let Some(node) = target {
            (record.target, record.fenced_at) = (Some(node.clone()), Some(self.epoch));
        }
        if nodes.iter().any(|node| self.is_stuck(id, node))
            && !self.was_stuck_within(&record, FREEZE_RENEWAL)
        {
            record.stuck_at = Some(self.epoch);
        }
        self.records.insert(id.to_owned(), record);
    }
}

/// Decides which failed stops lead to fencing. Those of the `attempts` of a retry do not, because without self-healing
/// they would not have run.
pub(super) fn limit_fencing(
    view: &View<'_>,
    attempts: &BTreeSet<&(String, String)>,
    review: &mut Review,
) {
    // After the loss of a ticket, another site starts the resource whether or not it has stopped here.
    let constraints =
        view.cib.root().child("configuration").and_then(|all| all.child("constraints"));
    let has_tickets = constraints.is_some_and(|all| all.child("rsc_ticket").is_some());
    let applies = |id: &str| {
        let stop = view.settings.operation(id, "stop", Duration::ZERO);
        !has_tickets && stop.text(MetaAttribute::OnFail).is_none()
    };
    let mut limit = Limit::read(view, applies);
    let failed = BTreeSet::from_iter(all_failed_stops(view).map(|failure| failure.primitive));
    let mut failed = Vec::from_iter(failed.into_iter().filter(|id| applies(id)));
    // One that fencing has not cured must not take every turn.
    failed.sort_by_key(|id| limit.records.get(*id).and_then(|record| record.fenced_at));
    let waiting = LazyCell::new(|| waiting_changes(view));
    for id in failed {
        let was_retried = |node: &str| attempts.contains(&(id.to_owned(), node.to_owned()));
        limit.decide(id, was_retried, |node| holds_others_up(view, &waiting, id, node));
    }
    for record in limit.records.values() {
        let renewal = record.stuck_at.map(|_| Duration::from_secs(FREEZE_RENEWAL));
        for pause in limit.time_left(record).into_iter().chain(renewal) {
            review.review_by(view.now.elapsed + pause);
        }
    }
    review.record(view.cib, Records::of(limit.records.into_values()));
}

/// Repeats all blocked stops when they are `due`. A probe could miss a resource that is half stopped.
pub(super) fn repeat(view: &View<'_>, due: &mut Option<Duration>, review: &mut Review) {
    let (now, mut blocked) = (view.now.elapsed, BTreeSet::new());
    for failure @ &Failure { primitive, resource, node, .. } in all_failed_stops(view) {
        if view.online_node(node).is_none()
            || !matches!(failure.on_fail(&view.settings), "" | "fence")
        {
            continue;
        }
        if is_resolved(view, failure) {
            // The entry could get the node fenced later. The fail count stays, and prevents a failback.
            review.steps.push(remove(failure));
        } else if view
            .instances_on(primitive, node)
            .any(|it| it.flags.blocked && it.pending.is_none())
        {
            blocked.insert((resource, node));
        }
    }
    if blocked.is_empty() {
        *due = None;
        return;
    }
    if due.take_if(|time| now >= *time).is_some() {
        // In maintenance, it has no stop.
        let transition = unblocked(view, &[]);
        let stops = transition.synapses().iter().map(|synapse| &synapse.action).filter(|action| {
            let place = action.resource.as_ref().zip(action.head.node.as_deref());
            action.head.operation == "stop"
                && place
                    .is_some_and(|(resource, (node, _))| blocked.contains(&(&resource.id, node)))
        });
        review.steps.extend(stops.cloned().map(Step::RepeatStop));
    }
    review.review_by(*due.get_or_insert(now + LONG_PAUSE));
}
