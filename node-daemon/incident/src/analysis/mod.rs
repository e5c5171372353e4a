//! From the records of all nodes to the incidents of one node or resource. No I/O and no clock.
//!
//! A cause is named only if a record supports it; otherwise the report says that it is not known.

mod blackouts;
mod cases;
mod links;
mod loss;
mod near_misses;
mod nodes;
mod refusals;
mod resources;
mod subject;
mod timeline;
mod triggers;

use std::collections::BTreeSet;

use self::cases::{Case, Cases};
pub use self::near_misses::late_tokens;
use self::subject::Subject;
use self::timeline::Timeline;
use crate::event::Event;
use crate::exchange::Records;
use crate::report::{Cause, Incident, Outage, Report, Step};
use crate::wording::summary;

/// The last `count` incidents of a node or resource, or of the whole cluster if `name` is empty.
pub fn explain(records: &Records, name: &str, count: usize) -> Report {
    let timeline = Timeline::merge(records);
    let subject = &Subject::new(&timeline, name);
    let cases = Cases::find(&timeline);
    let mut concerning: Vec<&Case> =
        cases.all.iter().filter(|case| concerns(&cases, case, subject)).collect();
    concerning.sort_by_key(|case| case.opened);
    let is_node = timeline.events().any(|event| names_node(event, name))
        || records.missing.iter().any(|missing| missing.node == name);
    let is_resource = subject.collective.is_some()
        || timeline.events().any(|event| names_resource(event, subject));
    let only = (!is_node).then_some(subject);
    let latest = concerning.iter().rev().take(count);
    let occurrences = |case: &Case| concerning.iter().filter(|it| it.cause == case.cause).count();
    Report {
        subject: name.to_owned(),
        is_known: name.is_empty() || is_node || is_resource || !concerning.is_empty(),
        incidents: latest
            .map(|case| incident(&timeline, &cases, case, only, occurrences(case)))
            .collect(),
        earlier_incidents: concerning.len().saturating_sub(count),
        refusals: refusals::current(&timeline, subject),
        near_misses: near_misses::count(&timeline, subject, is_node),
        records: records.records.iter().map(|record| record.node.clone()).collect(),
        missing: records.missing.clone(),
    }
}

fn names_node(event: &Event, subject: &str) -> bool {
    match event {
        Event::Quorum { members, .. } => members.iter().any(|member| member == subject),
        Event::Operation(operation) => operation.node == subject,
        _ => false,
    }
}

fn names_resource(event: &Event, subject: &Subject<'_>) -> bool {
    matches!(event, Event::Operation(operation) if subject.has_resource(&operation.resource))
}

fn concerns(cases: &Cases, case: &Case, subject: &Subject<'_>) -> bool {
    let mut outages = case.outages.iter().map(|outage| &cases.outages[*outage]);
    case.nodes.iter().any(|node| subject.has_node(node))
        || case.resources.iter().any(|id| subject.has_resource(id))
        || outages.any(|outage| {
            subject.has_node(&outage.node)
                || outage.of.resource().is_some_and(|id| subject.has_resource(id))
        })
}

/// Why fencing failed or was delayed, each reason once.
fn fencing_notes(timeline: &Timeline<'_>, case: &Case) -> Vec<String> {
    let entries = || case.steps.iter().map(|step| &timeline[*step]);
    let request = entries().find(|entry| matches!(entry.event, Event::FenceRequested { .. }));
    let survivor = entries().find(|entry| matches!(entry.event, Event::Ring(_)));
    let needs_fencing = !matches!(case.cause, Cause::Shutdown { .. } | Cause::ClusterDown { .. });
    let mut notes: Vec<(String, usize)> = Vec::new();
    let mut booted = BTreeSet::new();
    for entry in entries() {
        if entry.event == (Event::Started { same_boot: false }) {
            booted.insert(&entry.node);
        }
        let note = match &entry.event {
            Event::Fenced { target, ok: false, .. } if booted.contains(target) => {
                format!("{target} had rebooted before its fencing was confirmed")
            }
            Event::FenceDelayed { .. }
            | Event::FenceAgentFailed { .. }
            | Event::Fenced { ok: false, .. } => entry.to_string(),
            Event::Quorum { quorate: false, members }
                if needs_fencing
                    && survivor.is_some_and(|it| members.contains(&it.node))
                    && request.is_none_or(|it| it.position.ring > entry.position.ring) =>
            {
                let (lost, members) = (case.nodes.join(", "), members.join(", "));
                format!("{lost} could not be fenced while {members} had no quorum")
            }
            _ => continue,
        };
        match notes.iter_mut().find(|(known, _)| *known == note) {
            Some((_, count)) => *count += 1,
            None => notes.push((note, 1)),
        }
    }
    let counted = |(note, count)| if count > 1 { format!("{note} ({count} times)") } else { note };
    notes.into_iter().map(counted).collect()
}

/// With `only`, other resources' successful operations and outages are left out.
fn incident(
    timeline: &Timeline<'_>,
    cases: &Cases,
    case: &Case,
    only: Option<&Subject<'_>>,
    occurrences: usize,
) -> Incident {
    let is_wanted = |resource: &str| only.is_none_or(|subject| subject.has_resource(resource));
    let outages = case.outages.iter().map(|outage| &cases.outages[*outage]);
    let outages: Vec<_> =
        outages.filter(|outage| outage.of.resource().is_none_or(is_wanted)).collect();
    let steps = case.steps.iter().chain(outages.iter().flat_map(|outage| &outage.steps));
    let steps: BTreeSet<usize> = steps.copied().collect();
    let times = steps.iter().map(|step| timeline.time(*step));
    let began_ms = times.chain(outages.iter().map(|outage| outage.began_ms)).min().unwrap_or(0);
    let step = |index: usize| Step {
        offset_ms: timeline.time(index).saturating_sub(began_ms),
        recorded_by: timeline[index].node.clone(),
        text: timeline[index].to_string(),
        event: timeline[index].event.clone(),
    };
    let outage = |outage: &cases::Downtime| Outage {
        of: outage.of.clone(),
        node: outage.node.clone(),
        offset_ms: outage.began_ms.saturating_sub(began_ms),
        duration_ms: outage
            .end
            .map(|end| timeline.time(end).saturating_sub(outage.began_ms).max(0)),
        is_upper_bound: outage.is_upper_bound,
        unnoticed_ms: outage.unnoticed_ms,
        recovered_on: outage.end.and_then(|end| match &timeline[end].event {
            Event::Operation(operation) if outage.of.resource().is_some() => {
                Some(operation.node.clone())
            }
            _ => None,
        }),
    };
    Incident {
        began_ms,
        summary: summary(&case.cause, &case.resets),
        occurrences,
        fencing: fencing_notes(timeline, case),
        cause: case.cause.clone(),
        timeline: timeline.for_display(steps).into_iter().map(step).collect(),
        outages: outages.into_iter().map(outage).collect(),
    }
}
