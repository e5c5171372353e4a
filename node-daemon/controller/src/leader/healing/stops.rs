//! Failed stops. The first gets its node fenced. If a stop then fails on another node, the fault is probably one that all
//! nodes share, such as unreachable storage. That resource then blocks, and its stop is repeated.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::self_healing::{Kind, Record};
use cib_model::settings::Settings;
use cib_model::{DateTime, Document, Element};
use cluster_census::{Failure, failures};
use policy_engine::status::without_number;

use super::view::View;
use super::{LONGEST_PAUSE, STABLE, history_action, invoke, publish};
use crate::context::Context;
use crate::leader::run::{Run, node, task};
use crate::task::Task;

#[derive(Default)]
pub(super) struct Stops {
    /// When each failed stop was first seen, or last repeated.
    attempts: BTreeMap<String, Duration>,
    /// Since when each primitive has been neither failing nor changing its state.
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

/// Whether a node has stopped the primitive cleanly since then, which shows that not all share the fault. The stop
/// after a failed start had nothing to do, so it shows nothing.
fn has_stopped_since(cib: &Document, first: &Record) -> bool {
    let is_later = |entry: &Element<'_>| {
        entry.attribute("last-rc-change").and_then(|time| time.parse().ok()) >= first.time
    };
    let has_run = |entry: Element<'_>| {
        entry.attribute("interval") != Some("0") && entry.attribute("rc-code") == Some("0")
    };
    let mut histories = cib.elements().filter(|element| {
        element.name() == "lrm_resource"
            && element.xml_id().map(without_number) == Some(&first.subject)
    });
    histories.any(|history| {
        let later = || history.children().filter(is_later);
        later().any(has_run) && later().any(|entry| is_clean_stop(&entry))
    })
}

/// Decides, before the scheduler runs, which failed stops lead to fencing.
pub(super) fn limit_fencing(cx: &mut Context, cib: &mut Document) {
    let settings = Settings::at(cib, DateTime::from_epoch(cx.now.epoch(), cx.utc_offset));
    // After the loss of a ticket, another site starts the resource whether or not it has stopped here.
    let constraints = cib.root().child("configuration").and_then(|all| all.child("constraints"));
    let has_tickets = constraints.is_some_and(|all| all.child("rsc_ticket").is_some());
    let is_limited = |id: &str| {
        !has_tickets && settings.operation(id, "stop", Duration::ZERO).get("on-fail").is_none()
    };

    // By primitive and node: whether a later stop has succeeded.
    let mut failed = BTreeMap::<&str, BTreeMap<&str, bool>>::new();
    for failure in
        failures(cib).filter(|failure| is_stop(cib, failure) && is_limited(failure.primitive))
    {
        *failed.entry(failure.primitive).or_default().entry(failure.node).or_insert(true) &=
            is_resolved(cib, &failure);
    }
    let is_current = |first: &Record| {
        let is_shared = !first.text.is_empty() && failed.contains_key(&*first.subject);
        is_limited(&first.subject) && (is_shared || !has_stopped_since(cib, first))
    };
    let known = Kind::FailedStop.read(cib).filter(is_current);
    let mut records = BTreeMap::from_iter(known.map(|first| (first.subject.clone(), first)));
    for (id, nodes) in failed {
        let mut first =
            records.remove(id).unwrap_or_else(|| Record::new(id, "", Some(cx.now.epoch()), ""));
        if first.node.is_empty() && first.text.is_empty() {
            let may_fence = |node: &str| {
                records.values().all(|other| {
                    other.node == node || other.node.is_empty() && other.text.is_empty()
                })
            };
            let target = nodes.iter().find(|(node, is_resolved)| !**is_resolved && may_fence(node));
            first.node.extend(target.map(|(node, _)| *node));
        }
        if nodes.len() > 1 || !first.node.is_empty() && !nodes.contains_key(&*first.node) {
            "shared".clone_into(&mut first.text);
        }
        if !nodes.contains_key(&*first.node) {
            first.node.clear();
        }
        records.insert(id.to_owned(), first);
    }
    let records = records.into_values().collect();
    if publish(cx, cib, Kind::FailedStop, &records) {
        Kind::FailedStop.write(cib, &records);
    }
}

impl Stops {
    /// Returns whether a stop is being repeated.
    pub fn review(&mut self, cx: &mut Context, view: &View<'_>, run: Option<&Run>) -> bool {
        let failed =
            Vec::from_iter(view.failures.iter().filter(|failure| is_stop(view.cib, failure)));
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

    /// Returns whether a record was removed, which may allow the fencing of another node.
    pub fn forget_recovered(&mut self, cx: &mut Context, view: &View<'_>) -> bool {
        let earlier = std::mem::take(&mut self.recovered);
        let kept = Kind::FailedStop.read(view.cib).filter(|Record { subject: id, .. }| {
            let is_down = view.instances(id).all(|instance| !instance.is_running());
            let mut own = view.failures_of(id).iter();
            let has_failed = own.any(|failure| is_down || is_stop(view.cib, failure));
            if has_failed || view.instances(id).any(|instance| instance.pending.is_some()) {
                return true;
            }
            let since = earlier.get(id).copied().unwrap_or(view.now);
            self.recovered.insert(id.clone(), since);
            !view.is_past(since + STABLE)
        });
        let kept = kept.collect();
        publish(cx, view.cib, Kind::FailedStop, &kept)
    }
}

/// Sends the stop that the scheduler would schedule after a failure that does not block. There is none in maintenance.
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
