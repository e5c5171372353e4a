//! Failed stops. Fencing cannot cure a fault that all nodes share, such as unreachable storage. So within an
//! [`INCIDENT`], related resources get one node fenced. Their other failed stops block, and are repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::Element;
use cib_model::self_healing::{Kind, Record, UNIT_LIMIT};
use cib_model::settings::MetaAttribute;

use super::cleanup::{ban, remove};
use super::view::{Change, Verb, View};
use super::{Failure, INCIDENT, LONG_PAUSE, Review, Step};
use crate::cluster::history::matching::without_number;
use crate::model::role::Role;
use crate::plan::{Options, plan_live};
use crate::transition::Transition;

/// For how many seconds a stuck agent counts as evidence that storage hangs. The next node may need a whole start to find out.
const FREEZE_MEMORY: u64 = UNIT_LIMIT.as_secs() + 300;
/// How often the time of that evidence is renewed, in seconds.
const FREEZE_RENEWAL: u64 = 30;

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
    for failure in view.failures.keys().flat_map(|id| failed_stops(view, id)) {
        cib.set_attribute(failure.element, "operation", "asyncmon");
    }
    steps.iter().for_each(|step| step.apply(&mut cib));
    plan_live(&cib, view.now.date, &Options::default()).transition
}

/// Whether blocking the stop would hold up its node's shutdown, or a service that could run without this instance.
fn holds_others_up<'c>(view: &View<'c>, id: &'c str, node: &str) -> bool {
    let own = view.dependencies.dependents(id);
    let blocked = || view.instances_on(id, node);
    let is_replica = blocked()
        .all(|instance| instance.instance.is_some() && instance.current_role != Role::Promoted);
    // Without a node to go to, it takes no neighbour along.
    let nodes = view.cluster.nodes.iter().filter(|other| !is_replica || other.name == node);
    let bans =
        nodes.flat_map(|node| blocked().map(|instance| ban(instance.printable_id(), &node.name)));
    let transition = unblocked(view, &Vec::from_iter(bans));
    let is_bystander = |other: &&str| {
        view.dependencies.is_service(other)
            && !own.contains(other)
            && failed_stops(view, other).next().is_none()
    };
    transition.synapses().iter().filter_map(|synapse| Change::of(&synapse.action)).any(|change| {
        let Some(other) = view.primitive(&change.subject) else {
            return change.verb == Verb::ShutDown && change.node == node;
        };
        if own.contains(other) {
            return is_replica
                && change.activates()
                && (other != id || change.verb == Verb::Promote);
        }
        let affected = view.dependencies.restarted_with(other);
        affected.contains(id)
            && affected.iter().any(is_bystander)
            && (!change.activates() || !view.is_up(other))
    })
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
    let is_limited = |id: &str| {
        !has_tickets
            && view
                .settings
                .operation(id, "stop", Duration::ZERO)
                .text(MetaAttribute::OnFail)
                .is_none()
    };
    let epoch = view.now.date.epoch();
    // An earlier DC's clock may be ahead.
    let time_left = |record: &Record| {
        INCIDENT
            .checked_sub(Duration::from_secs(epoch.abs_diff(record.time?)))
            .filter(|left| !left.is_zero())
    };
    let stuck = Kind::StuckAgent.read(view.cib);
    // A failed stop has made its node unclean.
    let is_member =
        |name: &str| view.cluster.nodes.iter().any(|node| node.name == name && node.online);
    let stuck = Vec::from_iter(stuck.filter(|agent| is_member(&agent.node)));
    let was_stuck_within = |record: &Record, seconds: u64| {
        record.lead.is_some_and(|time| epoch.abs_diff(time) < seconds)
    };
    let awaits_fencing = |id: &str, record: &Record| {
        failed_stops(view, id).any(|failure| failure.node == record.node)
    };
    let known = Kind::FailedStop.read(view.cib).filter(|record| is_limited(&record.subject));
    let mut records = BTreeMap::from_iter(known.map(|record| (record.subject.clone(), record)));
    records.retain(|id, record| {
        if !was_stuck_within(record, FREEZE_MEMORY) {
            record.lead = None;
        }
        // If the freeze returns only on the node that was fenced for it, it is not shared.
        let may_be_local =
            record.lead.is_some() && stuck.iter().all(|agent| agent.node == record.node);
        if !may_be_local && !awaits_fencing(id, record) {
            record.node.clear();
        }
        time_left(record).is_some()
            || record.lead.is_some()
            || failed_stops(view, id).next().is_some()
    });
    let failed = view
        .failures
        .keys()
        .copied()
        .filter(|id| failed_stops(view, id).next().is_some() && is_limited(id));
    let mut failed = Vec::from_iter(failed);
    // One that fencing has not cured must not take every turn.
    failed.sort_by_key(|id| records.get(*id).and_then(|record| record.time));
    for id in failed {
        let mut record = records.get(id).cloned().unwrap_or_else(|| Record::new(id, "", None, ""));
        let nodes = failed_stops(view, id).filter(|failure| !is_resolved(view, failure));
        let nodes = BTreeSet::from_iter(nodes.map(|failure| failure.node));
        let retried = Vec::from_iter(nodes.iter().copied().filter(|node| {
            record.text.split(' ').any(|known| known == *node)
                || attempts.contains(&(id.to_owned(), (*node).to_owned()))
        }));
        record.text = retried.join(" ");
        let is_spared = |node: &str| {
            let mut recent =
                records.values().filter(|other| time_left(other).is_some() && other.node != node);
            retried.contains(&node) || recent.any(|other| view.are_related(id, &other.subject))
        };
        let is_stuck = |node: &str| {
            stuck.iter().any(|agent| agent.node == node && without_number(&agent.subject) == id)
        };
        // However long storage hangs for all nodes, and whichever resources use it, one reset is enough to learn that.
        let shares_freeze = |node: &str| match is_stuck(node) {
            true => {
                stuck.iter().any(|agent| agent.node != node)
                    || records.values().any(|other| other.lead.is_some() && other.node != node)
            }
            // The storage is back, and the stop has yet to be repeated.
            false => was_stuck_within(&record, INCIDENT.as_secs()),
        };
        let target = nodes.iter().find(|node| {
            !awaits_fencing(id, &record)
                && !shares_freeze(node)
                && (!is_spared(node) || holds_others_up(view, id, node))
        });
        if let Some(node) = target {
            (record.node, record.time) = ((*node).to_owned(), Some(epoch));
        }
        if nodes.iter().any(|node| is_stuck(node)) && !was_stuck_within(&record, FREEZE_RENEWAL) {
            record.lead = Some(epoch);
        }
        records.insert(id.to_owned(), record);
    }
    records
        .values()
        .filter_map(time_left)
        .for_each(|left| review.review_by(view.now.elapsed + left));
    if records.values().any(|record| record.lead.is_some()) {
        review.review_by(view.now.elapsed + Duration::from_secs(FREEZE_RENEWAL));
    }
    review.record(view.cib, Kind::FailedStop, records.into_values().collect());
}

/// Repeats the blocked stops of a primitive, whose last attempt was at `last`. A probe could miss a resource that is half
/// stopped.
pub(super) fn repeat(view: &View<'_>, id: &str, last: &mut Duration, review: &mut Review) {
    let mut blocked = BTreeSet::new();
    for failure @ &Failure { resource, node, .. } in failed_stops(view, id) {
        if view.online_node(node).is_none()
            || !matches!(failure.on_fail(&view.settings), "" | "fence")
        {
            continue;
        }
        if is_resolved(view, failure) {
            // The entry could get the node fenced later. The fail count stays, and prevents a failback.
            review.steps.push(remove(failure));
        } else if view
            .instances_on(id, node)
            .any(|instance| instance.flags.blocked && instance.pending.is_none())
        {
            blocked.insert((resource, node));
        }
    }
    if blocked.is_empty() {
        return;
    }
    if view.now.elapsed >= *last + LONG_PAUSE {
        *last = view.now.elapsed;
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
    review.review_by(*last + LONG_PAUSE);
}
