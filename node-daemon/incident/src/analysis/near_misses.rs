//! Counts the times that more than half of a timeout was used.

use std::collections::BTreeMap;

use super::subject::Subject;
use super::timeline::Timeline;
use crate::event::Event;
use crate::report::{NearMiss, Timeout};

/// For a node, its token and its operations; for a resource, its operations and the token of every node.
pub(super) fn count(
    timeline: &Timeline<'_>,
    subject: &Subject<'_>,
    is_node: bool,
) -> Vec<NearMiss> {
    let mut counted: BTreeMap<(Timeout, &str), NearMiss> = BTreeMap::new();
    for (_, entry) in timeline.iter().filter(|(_, entry)| !is_node || subject.has_node(&entry.node))
    {
        let (of, worst_ms, timeout_ms) = match &entry.event {
            Event::Steady { longest_gap_ms, token_ms } if *longest_gap_ms > token_ms / 2 => {
                (Timeout::Token, *longest_gap_ms, *token_ms)
            }
            Event::SlowOperation(slow) if is_node || subject.has_resource(&slow.resource) => {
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
