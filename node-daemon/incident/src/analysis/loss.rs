//! Finds the nodes that dropped out of a ring, and reads the cause from their own records.
//!
//! The survivors see only silence, which looks the same for a power loss, a stall and a network failure.

use std::collections::BTreeMap;

use super::timeline::Timeline;
use crate::event::{Event, Ring, RingId};
use crate::report::Cause;

pub(super) struct Loss {
    pub node: String,
    /// The entry in which a survivor installs a ring without the node.
    pub ring: usize,
    /// When the survivor last received the token.
    pub began_ms: i64,
    /// Whether the survivors had quorum, and so could take over.
    pub is_quorate: bool,
    pub cause: Cause,
    pub evidence: Vec<usize>,
}

/// One node's move from a ring to the next.
struct Move<'r> {
    index: usize,
    ring: &'r Ring,
    is_quorate: bool,
}

/// The losses, by the index at which the first member left the old ring behind.
pub(super) fn find(timeline: &Timeline<'_>) -> BTreeMap<usize, Vec<Loss>> {
    let mut installed = BTreeMap::new();
    let mut moves: BTreeMap<RingId, Vec<Move<'_>>> = BTreeMap::new();
    for (index, entry) in timeline.iter() {
        let Event::Ring(ring) = &entry.event else { continue };
        installed.insert((entry.node.as_str(), entry.position.ring), index);
        let quorum = timeline.next_of_node(index).find_map(|(_, next)| match next.event {
            Event::Quorum { quorate, .. } => Some(quorate),
            Event::Started { .. } => Some(false),
            _ => None,
        });
        moves.entry(ring.previous).or_default().push(Move {
            index,
            ring,
            is_quorate: quorum == Some(true),
        });
    }
    let mut losses: BTreeMap<usize, Vec<Loss>> = BTreeMap::new();
    for (old, moves) in &mut moves {
        let found = losses.entry(moves[0].index).or_default();
        let last_entries = |node: &str| {
            installed.get(&(node, *old)).map(|index| LastEntries::after(timeline, *index))
        };
        moves.sort_by_key(|step| !step.is_quorate);
        for survivor in moves.iter() {
            // To a node that stalled, or that is in the minority, everybody else seems lost.
            if last_entries(&timeline[survivor.index].node)
                .is_some_and(|own| own.stall(timeline).is_some())
            {
                continue;
            }
            let is_in_majority = |node: &String| {
                moves.iter().any(|other| other.is_quorate && other.ring.members.contains(node))
            };
            for node in &survivor.ring.left {
                let is_new = found.iter().all(|loss| loss.node != *node);
                if is_new && (survivor.is_quorate || !is_in_majority(node)) {
                    found.push(loss(timeline, survivor, node, last_entries(node)));
                }
            }
        }
    }
    losses
}

fn loss(
    timeline: &Timeline<'_>,
    survivor: &Move<'_>,
    node: &str,
    last: Option<LastEntries>,
) -> Loss {
    let known = last.as_ref().and_then(|last| last.cause(timeline, node, survivor.ring));
    let mut evidence = last.map_or_else(Vec::new, |last| last.disturbances);
    evidence.retain(|index| !matches!(timeline[*index].event, Event::Link { up: true, .. }));
    Loss {
        node: node.to_owned(),
        ring: survivor.index,
        began_ms: timeline.time(survivor.index).saturating_sub_unsigned(survivor.ring.silence_ms),
        is_quorate: survivor.is_quorate,
        cause: known.unwrap_or_else(|| Cause::Silent { node: node.to_owned() }),
        evidence,
    }
}

/// What a node recorded between the last time that a ring was steady and the end of its membership in that ring.
struct LastEntries {
    disturbances: Vec<usize>,
    /// Its next ring, clean exit or start.
    end: Option<usize>,
}

impl LastEntries {
    fn after(timeline: &Timeline<'_>, installed: usize) -> LastEntries {
        let mut disturbances = Vec::new();
        for (index, entry) in timeline.next_of_node(installed) {
            match entry.event {
                Event::Steady { .. } => disturbances.clear(),
                Event::Stalled { .. } | Event::TokenOverdue | Event::Link { .. } => {
                    disturbances.push(index)
                }
                Event::Ring(_) | Event::Stopped | Event::Started { .. } => {
                    return LastEntries { disturbances, end: Some(index) };
                }
                _ => {}
            }
        }
        LastEntries { disturbances, end: None }
    }

    /// The longest stall, and the token timeout.
    fn stall(&self, timeline: &Timeline<'_>) -> Option<(u64, u64)> {
        let stall = |index: &usize| match timeline[*index].event {
            Event::Stalled { duration_ms, token_ms } => Some((duration_ms, token_ms)),
            _ => None,
        };
        self.disturbances.iter().filter_map(stall).max()
    }

    fn cause(&self, timeline: &Timeline<'_>, node: &str, survivors: &Ring) -> Option<Cause> {
        let is_survivor = |peer: &String| peer != node && survivors.members.contains(peer);
        let node = node.to_owned();
        let end = self.end.map(|end| &timeline[end].event);
        if let Some(Event::Stopped) = end {
            return Some(Cause::Shutdown { node });
        }
        if let Some((duration_ms, token_ms)) = self.stall(timeline) {
            // A shorter stall does not explain the loss, but may have caused the other symptoms.
            return (duration_ms >= token_ms / 4 * 3).then_some(Cause::Stalled {
                node,
                duration_ms,
                token_ms,
            });
        }
        let events = || self.disturbances.iter().map(|index| &timeline[*index].event);
        let shows_partition = |event: &Event| match event {
            Event::Link { peer, up: false, working: 0, .. } => is_survivor(peer),
            Event::Ring(own) => own.left.iter().any(is_survivor),
            _ => false,
        };
        if events().chain(end).any(shows_partition) {
            return Some(Cause::Partition { node });
        }
        let noticed_nothing = events().all(|event| matches!(event, Event::Link { up: true, .. }));
        // A running node may be fenced before it notices that it is cut off, if the others react that quickly.
        let had_time = survivors.silence_ms >= survivors.token_ms / 2;
        match end? {
            Event::Started { same_boot: true } if noticed_nothing => {
                Some(Cause::DaemonExited { node })
            }
            Event::Started { .. } if noticed_nothing && had_time => Some(Cause::Halted { node }),
            _ => None,
        }
    }
}
