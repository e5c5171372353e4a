//! From the records of all nodes to the incidents of one node or resource. No I/O and no clock.
//!
//! A cause is named only if a record supports it; otherwise the report says that it is not known.

mod cases;
mod links;
mod loss;
mod near_misses;
mod nodes;
mod refusals;
mod resources;
mod timeline;
mod triggers;

use std::collections::BTreeSet;

use self::cases::{Case, Cases};
use self::timeline::Timeline;
use crate::event::Event;
use crate::exchange::Records;
use crate::report::{Cause, Incident, Outage, Report, Step};

/// The last `count` incidents of a node or resource.
pub fn explain(records: &Records, subject: &str, count: usize) -> Report {
    let timeline = Timeline::merge(records);
    let cases = Cases::find(&timeline);
    let mut concerning: Vec<&Case> =
        cases.all.iter().filter(|case| concerns(&cases, case, subject)).collect();
    concerning.sort_by_key(|case| case.opened);
    let is_node = timeline.events().any(|event| names_node(event, subject))
        || records.missing.iter().any(|missing| missing.node == subject);
    let is_resource = timeline.events().any(|event| names_resource(event, subject));
    let only = Some(subject).filter(|_| !is_node);
    let latest = concerning.iter().rev().take(count);
    Report {
        subject: subject.to_owned(),
        is_known: is_node || is_resource || !concerning.is_empty(),
        incidents: latest.map(|case| incident(&timeline, &cases, case, only)).collect(),
        earlier_incidents: concerning.len().saturating_sub(count),
        refusals: refusals::current(&timeline, subject),
        near_misses: near_misses::count(&timeline, subject, is_node),
        records: records.records.iter().map(|record| record.node.clone()).collect(),
        missing: records.missing.clone(),
    }
}

/// The last `count` incidents of the whole cluster, the latest first, and the number of earlier ones.
pub fn latest(records: &Records, count: usize) -> (Vec<Incident>, usize) {
    let timeline = Timeline::merge(records);
    let cases = Cases::find(&timeline);
    let has_subject = |case: &&Case| !case.nodes.is_empty() || !case.outages.is_empty();
    let mut all: Vec<&Case> = cases.all.iter().filter(has_subject).collect();
    all.sort_by_key(|case| case.opened);
    let latest = all.iter().rev().take(count).map(|case| incident(&timeline, &cases, case, None));
    (latest.collect(), all.len().saturating_sub(count))
}

/// Instances of a globally unique clone are `NAME:NUMBER`.
fn is_instance_of(resource: &str, subject: &str) -> bool {
    resource == subject || resource.split_once(':').is_some_and(|(name, _)| name == subject)
}

fn names_node(event: &Event, subject: &str) -> bool {
    match event {
        Event::Quorum { members, .. } => members.iter().any(|member| member == subject),
        Event::Operation(operation) => operation.node == subject,
        _ => false,
    }
}

fn names_resource(event: &Event, subject: &str) -> bool {
    matches!(event, Event::Operation(operation) if is_instance_of(&operation.resource, subject))
}

fn concerns(cases: &Cases, case: &Case, subject: &str) -> bool {
    let mut outages = case.outages.iter().map(|outage| &cases.outages[*outage]);
    case.nodes.iter().any(|node| node == subject)
        || matches!(&case.cause, Cause::Refused(it) if is_instance_of(&it.resource, subject))
        || outages.any(|outage| {
            outage.node == subject
                || outage.of.resource().is_some_and(|id| is_instance_of(id, subject))
        })
}

/// With `only`, other resources' successful operations and outages are left out.
fn incident(timeline: &Timeline<'_>, cases: &Cases, case: &Case, only: Option<&str>) -> Incident {
    let is_wanted = |resource: &str| only.is_none_or(|subject| is_instance_of(resource, subject));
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
        recovered_on: outage.end.and_then(|end| match &timeline[end].event {
            Event::Operation(operation) if outage.of.resource().is_some() => {
                Some(operation.node.clone())
            }
            _ => None,
        }),
    };
    Incident {
        began_ms,
        summary: case.cause.to_string(),
        cause: case.cause.clone(),
        timeline: timeline.for_display(steps).into_iter().map(step).collect(),
        outages: outages.into_iter().map(outage).collect(),
    }
}
