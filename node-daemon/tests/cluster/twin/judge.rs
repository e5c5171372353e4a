//! Compares the twins. It reads only the history and the agents' state, never the cluster's own records.

use std::collections::BTreeSet;
use std::time::Duration;

use super::history::{Event, History, SERVICES};
use super::player::{Episode, Outcome, START_TIMEOUT, Span};

/// The twins' agents, elections and fence devices draw different random delays.
const JITTER: Duration = Duration::from_secs(2);
/// Two minutes from the failed stop, which follows its event by up to a monitor interval.
const FENCING_LIMIT: Duration = Duration::from_secs(135);

#[derive(Debug, Default)]
pub struct Verdict {
    pub harms: Vec<String>,
    /// Why a difference does not count.
    pub exceptions: BTreeSet<&'static str>,
}

fn is_slower(on: &[Span], off: &[Span]) -> bool {
    let beyond_allowance =
        on.iter().map(|span| span.length.saturating_sub(span.allowance + JITTER));
    beyond_allowance.sum::<Duration>() > off.iter().map(|span| span.length).sum::<Duration>()
}

/// Counts outages that follow each other at once as one. Whether a service starts in between is a race.
fn bursts(outages: &[Span]) -> usize {
    outages.chunk_by(|one, next| next.began < one.began + one.length + JITTER / 4).count()
}

/// Whether these outages form periods that each fit into an outage of the twin, which is down for longer in all.
/// One slow start may delay such a period.
fn are_within(on: &[Span], off: &[Span]) -> bool {
    let mut rest = on;
    for outer in off {
        let begins =
            outer.began.saturating_sub(JITTER)..outer.began + outer.length.max(START_TIMEOUT);
        let Some(first) = rest.first().filter(|first| begins.contains(&first.began)) else {
            continue;
        };
        let end = first.began + first.allowance + outer.length + 2 * JITTER;
        rest = &rest[rest.partition_point(|inner| inner.began + inner.length < end)..];
    }
    let total = |spans: &[Span]| spans.iter().map(|span| span.length).sum::<Duration>();
    rest.is_empty() && total(on) + JITTER < total(off)
}

fn outages(episodes: &[Episode], service: &str) -> Vec<Span> {
    episodes.iter().filter_map(|episode| episode.outages.get(service)).flatten().copied().collect()
}

/// Why the twins' outages and fencing cannot be compared from this event on.
fn exception(history: &History, index: usize, on: &Outcome, off: &Outcome) -> Option<&'static str> {
    let Event::Hang(service) = history[index].0 else { return None };
    let root = |service| {
        SERVICES
            .iter()
            .find(|(id, _)| *id == service)
            .and_then(|(_, needs)| needs.first().copied())
            .unwrap_or(service)
    };
    let is_limited = history.iter().zip(&on.episodes[..index]).any(|((event, _), earlier)| {
        matches!(event, Event::Hang(other) if root(*other) == root(service))
            && on.episodes[index].began < earlier.began + FENCING_LIMIT
    });
    // Nothing monitors a copy that was started by hand until it is probed.
    let is_unmonitored = history[..index]
        .iter()
        .any(|(event, _)| matches!(event, Event::StartByHand(started, _) if *started == service))
        && !off.episodes[index].outages.contains_key(service);
    if is_unmonitored || on.episodes[index].before[service] != off.episodes[index].before[service] {
        Some("a hang hits a service that the twin runs on another node, or not at all")
    } else {
        is_limited.then_some("related stops fail within the limit on fencing")
    }
}

pub fn judge(history: &History, on: &Outcome, off: &Outcome) -> Verdict {
    let mut verdict = Verdict::default();
    if on.violations.len() > off.violations.len() {
        verdict.harms.push(format!("unsafe: {:?}", on.violations));
    }
    verdict.harms.extend(on.missing.iter().map(|service| format!("{service} does not return")));

    let end =
        (0..history.len()).find_map(|index| Some((index, exception(history, index, on, off)?)));
    let comparable = end.map_or(history.len(), |(index, _)| index);
    verdict.exceptions.extend(end.map(|(_, reason)| reason));
    let (on, off) = (&on.episodes[..comparable], &off.episodes[..comparable]);
    let [fenced_on, fenced_off] =
        [on, off].map(|all| all.iter().map(|episode| episode.fenced).sum::<usize>());
    if fenced_on > fenced_off {
        verdict.harms.push(format!("more fencing: {fenced_on}, not {fenced_off}"));
    }
    for ((event, _), (on, off)) in history.iter().zip(on.iter().zip(off)) {
        if is_slower(&[on.command], &[off.command]) {
            verdict
                .harms
                .push(format!("{event:?} takes longer: {:?}, not {:?}", on.command, off.command));
        }
    }
    let has_unplugged = history.iter().any(|(event, _)| matches!(event, Event::Unplug(..)));
    for (service, needs) in SERVICES {
        let is_own_fault = |(event, _): &(Event, u64)| matches!(event, Event::Break(broken, ..) if *broken == service || needs.contains(broken));
        if history.iter().any(is_own_fault) {
            continue;
        }
        let (on, off) = (outages(on, service), outages(off, service));
        let is_more_often = on.len() > off.len() && bursts(&on) > bursts(&off);
        if is_more_often && are_within(&on, &off) {
            verdict.exceptions.insert("a service runs for a part of one outage of the twin");
        } else if is_more_often && service == "app" && has_unplugged && !is_slower(&on, &off) {
            verdict
                .exceptions
                .insert("a service leaves a dead link, and returns to the node that it prefers");
        } else if is_more_often {
            verdict
                .harms
                .push(format!("{service} is interrupted more often: {on:.1?}, not {off:.1?}"));
        } else if is_slower(&on, &off) {
            verdict.harms.push(format!("{service} recovers later: {on:.1?}, not {off:.1?}"));
        }
    }
    verdict
}
