//! Counts the times that more than half of a timeout was used.

use std::collections::{BTreeMap, BTreeSet};

use super::subject::Subject;
use super::timeline::Timeline;
use crate::event::{Entry, Event};
use crate::report::{NearMiss, Timeout};

const DAY_MS: u64 = 24 * 3600 * 1000;

/// For a node, its token and its operations; for a resource, its operations and the token of every node.
pub(super) fn count(
    timeline: &Timeline<'_>,
    subject: &Subject<'_>,
    is_node: bool,
) -> Vec<NearMiss> {
    let entries = timeline.iter().map(|(_, entry)| entry);
    totals(entries.filter(|entry| match &entry.event {
        _ if is_node => subject.has_node(&entry.node),
        Event::SlowOperation(slow) => subject.has_resource(&slow.resource),
        _ => true,
    }))
}

/// The last 24 hours' near misses in one node's record that call for a longer token timeout than `timeout_ms`.
pub fn late_tokens(record: &[Entry], now_ms: u64, timeout_ms: u64) -> Option<NearMiss> {
    let (mut failed_links, mut is_alone) = (BTreeSet::new(), false);
    let mut was_silent = false;
    let relevant = record.iter().filter(|entry| {
        match &entry.event {
            Event::Ring(ring) => is_alone = ring.members.len() == 1,
            Event::Link { peer, link, up: false, .. } => _ = failed_links.insert((peer, link)),
            Event::Link { peer, link, up: true, .. } => {
                was_silent |= failed_links.remove(&(peer, link))
            }
            Event::Stalled { .. } => was_silent = true,
            Event::Steady { longest_gap_ms, token_ms } => {
                let was_silent = std::mem::take(&mut was_silent);
                // The switch to another link and the consensus timeout both grow with the token timeout.
                return std::mem::take(&mut failed_links).is_empty()
                    && (was_silent || longest_gap_ms / 6 < token_ms / 5)
                    && !is_alone
                    && *token_ms >= timeout_ms
                    && now_ms.abs_diff(entry.wall_ms) < DAY_MS;
            }
            _ => {}
        }
        false
    });
    totals(relevant).pop()
}

fn totals<'e>(entries: impl Iterator<Item = &'e Entry>) -> Vec<NearMiss> {
    let mut counted: BTreeMap<(Timeout, &str), NearMiss> = BTreeMap::new();
    for entry in entries {
        let (of, worst_ms, timeout_ms) = match &entry.event {
            Event::Steady { longest_gap_ms, token_ms } if *longest_gap_ms > token_ms / 2 => {
                (Timeout::Token, *longest_gap_ms, *token_ms)
            }
            Event::SlowOperation(slow) => {
                let of = Timeout::Operation {
                    resource: slow.resource.clone(),
                    action: slow.action.clone(),
                };
                (of, slow.duration_ms, slow.timeout_ms)
            }
            _ => continue,
        };
        let first =
            NearMiss { of: of.clone(), node: entry.node.clone(), count: 0, worst_ms, timeout_ms };
        let total = counted.entry((of, &entry.node)).or_insert(first);
        total.count += 1;
        if worst_ms > total.worst_ms {
            (total.worst_ms, total.timeout_ms) = (worst_ms, timeout_ms);
        }
    }
    counted.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{Position, Ring, RingId};

    #[test]
    fn only_recent_gaps_that_a_longer_timeout_would_cover_are_late_tokens() {
        let gap = |longest_gap_ms| Event::Steady { longest_gap_ms, token_ms: 2000 };
        let link = |up| Event::Link { peer: "b".into(), link: 0, up, working: 1 };
        let (previous, members) = (RingId::default(), vec!["a".into()]);
        let alone = Ring { previous, members, left: vec![], silence_ms: 0, token_ms: 2000 };
        for (case, events, now_ms, timeout_ms, expected) in [
            ("late", vec![gap(2100), gap(0), gap(1001)], DAY_MS - 1, 2000, Some((2, 2100))),
            ("expired", vec![gap(1500)], DAY_MS, 2000, None),
            ("raised", vec![gap(1500)], 0, 2001, None),
            ("stall", vec![link(false), link(true), gap(1500)], 0, 2000, Some((1, 1500))),
            ("failed link", vec![link(false), gap(1500), gap(1200)], 0, 2000, Some((1, 1200))),
            ("long stall", vec![link(false), link(true), gap(4000)], 0, 2000, Some((1, 4000))),
            ("consensus", vec![gap(2400)], 0, 2000, None),
            ("alone", vec![Event::Ring(alone), gap(1500)], 0, 2000, None),
        ] {
            let record = Vec::from_iter(events.into_iter().map(|event| {
                let (node, position) = ("a".into(), Position::default());
                Entry { node, run: 0, serial: 0, position, uptime_ms: 0, wall_ms: 0, event }
            }));
            let late = late_tokens(&record, now_ms, timeout_ms);
            assert_eq!(late.map(|late| (late.count, late.worst_ms)), expected, "{case}");
        }
    }
}
