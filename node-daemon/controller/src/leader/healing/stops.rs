//! Failed stops. The first gets its node fenced. If the same resource then fails to stop again, the fault is probably
//! one that all nodes share, such as unreachable storage. The resource then blocks, and its stop is repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::self_healing::{Kind, Record};
use cib_model::{Document, Element};
use cluster_census::{Failure, failures};
use policy_engine::status::{Instance, without_number};

use super::view::View;
use super::{LONGEST_PAUSE, STABLE, history_action, invoke, publish};
use crate::context::Context;
use crate::leader::run::{Run, node, task};
use crate::task::Task;

#[derive(Default)]
pub(super) struct Stops {
    /// When each failed stop was first seen, or last repeated.
    attempts: BTreeMap<String, Duration>,
    /// Since when the primitives that have cost a node have been running.
    recovered: BTreeMap<String, Duration>,
}

fn is_stop(cib: &Document, failure: &Failure<'_>) -> bool {
    cib.element(failure.element).attribute("operation") == Some("stop")
}

fn is_clean_stop(entry: &Element<'_>) -> bool {
    ["operation", "rc-code", "op-status"].map(|name| entry.attribute(name))
        == ["stop", "0", "0"].map(Some)
}

/// Whether a later stop has succeeded.
fn is_resolved(cib: &Document, failure: &Failure<'_>) -> bool {
    let entry = cib.element(failure.element);
    let call = |entry: Element<'_>| entry.attribute("call-id")?.parse::<u32>().ok();
    let mut others = entry.parent().into_iter().flat_map(Element::children);
    call(entry).is_some() && others.any(|other| is_clean_stop(&other) && call(other) > call(entry))
}

/// Whether a node has stopped the primitive cleanly since then, which shows that not all share the fault.
fn has_stopped_since(cib: &Document, first: &Record) -> bool {
    cib.elements().filter(is_clean_stop).any(|entry| {
        entry.parent().and_then(Element::xml_id).map(without_number) == Some(&first.subject)
            && entry.attribute("last-rc-change").and_then(|time| time.parse().ok()) > first.time
    })
}

/// Decides, before the scheduler runs, which failed stops lead to fencing.
pub(super) fn limit_fencing(cx: &mut Context, cib: &mut Document) {
    let mut keys = BTreeMap::<&str, BTreeSet<&str>>::new();
    for failure in failures(cib).filter(|failure| is_stop(cib, failure)) {
        keys.entry(failure.primitive)
            .or_default()
            .extend(cib.element(failure.element).attribute("transition-key"));
    }
    let mut records = BTreeSet::from_iter(Kind::FailedStop.read(cib));
    records.retain(|first| keys.contains_key(&*first.subject) || !has_stopped_since(cib, first));
    for (id, keys) in keys {
        let only = keys.first().copied().filter(|_| keys.len() == 1);
        let known = records.iter().find(|first| first.subject == id).cloned();
        let is_local = |first: &Record| {
            only.is_some_and(|key| key != first.text)
                && has_stopped_since(cib, first)
                && !failures(cib).any(|failure| {
                    failure.primitive == id && is_stop(cib, &failure) && is_resolved(cib, &failure)
                })
        };
        // Once a stop has blocked, the slowest node to recover is not taken for the only faulty one.
        if known.as_ref().is_none_or(|first| !first.text.is_empty() && is_local(first)) {
            records.retain(|first| first.subject != id);
            records.insert(Record::new(id, "", Some(cx.now.epoch()), only.unwrap_or_default()));
        } else if let Some(first) = known.filter(|first| !keys.contains(&*first.text)) {
            records.remove(&first);
            records.insert(Record::new(id, "", first.time, ""));
        }
    }
    if publish(cx, cib, Kind::FailedStop, &records) {
        Kind::FailedStop.write(cib, &records);
    }
}

impl Stops {
    /// Returns whether a stop is being repeated.
    pub fn review(&mut self, cx: &mut Context, view: &View<'_>, run: Option<&Run>) -> bool {
        let failed =
            Vec::from_iter(view.failures.iter().filter(|failure| is_stop(view.cib, failure)));
        self.forget_recovered(cx, view, &failed);
        self.attempts.retain(|id, _| failed.iter().any(|failure| failure.id == *id));
        for failure in failed {
            if !view.is_online(failure.node) || !matches!(&*view.on_fail(failure), "" | "fence") {
                continue;
            }
            if is_resolved(view.cib, failure) {
                // Only the entry goes, which could get the node fenced later. The fail count prevents a failback.
                let mut action = history_action("clear_failcount", failure.resource, failure.node);
                action.attributes.insert("CRM_meta_clear_failure_op".to_owned(), "none".to_owned());
                invoke(cx, action);
                continue;
            }
            let last = self.attempts.entry(failure.id.clone()).or_insert(view.now);
            let is_blocked = view.instances(failure.primitive).any(|instance| {
                instance.blocked && instance.nodes.iter().any(|node| node == failure.node)
            });
            let mut history =
                view.cib.element(failure.element).parent().into_iter().flat_map(Element::children);
            let is_pending = history.any(|entry| entry.attribute("op-status") == Some("-1"));
            if is_blocked && !is_pending && view.is_past(*last + LONGEST_PAUSE) {
                *last = view.now;
                view.review_in(LONGEST_PAUSE);
                if run.and_then(|run| repeat(cx, view, run, failure)).is_some() {
                    return true;
                }
            }
        }
        false
    }

    fn forget_recovered(&mut self, cx: &mut Context, view: &View<'_>, failed: &[&Failure<'_>]) {
        let earlier = std::mem::take(&mut self.recovered);
        let kept = Kind::FailedStop.read(view.cib).filter(|Record { subject: id, .. }| {
            let is_well = view.instances(id).any(Instance::is_running)
                || view.instances(id).all(Instance::is_disabled);
            if !is_well || failed.iter().any(|failure| failure.primitive == id) {
                return true;
            }
            let since = earlier.get(id).copied().unwrap_or(view.now);
            self.recovered.insert(id.clone(), since);
            !view.is_past(since + STABLE)
        });
        let kept = kept.collect();
        publish(cx, view.cib, Kind::FailedStop, &kept);
    }
}

/// Sends the stop that the scheduler would order after a failure that does not block. It orders none in maintenance.
fn repeat(cx: &mut Context, view: &View<'_>, run: &Run, failure: &Failure<'_>) -> Option<()> {
    let mut cib = view.cib.clone();
    for entry in view.failures.iter().filter(|entry| is_stop(view.cib, entry)) {
        cib.set_attribute(entry.element, "operation", "asyncmon");
    }
    let transition = view.transition(&cib);
    let stop = transition.synapses().iter().map(|step| &step.action).find(|action| {
        let is_own =
            action.resource.as_ref().is_some_and(|resource| resource.id == failure.resource);
        is_own && task(action) == Task::Stop && node(&action.head) == Some(failure.node)
    })?;
    log::info!("controller: trying the stop of {} on {} again", failure.resource, failure.node);
    let action = run.request(cx, stop);
    invoke(cx, action);
    Some(())
}
