//! Finds the times at which the whole cluster was down. No survivor records them: they show as a set of daemon runs
//! that have all ended, and that share no ring with a later run.

use std::collections::{BTreeMap, BTreeSet};

use super::timeline::{Run, run_of};
use crate::event::{Entry, Event, RingId};
use crate::exchange::Records;
use crate::report::NodeEnd;

pub(super) struct Blackout<'r> {
    /// The runs since the previous blackout.
    pub runs: BTreeSet<Run<'r>>,
    pub ends: BTreeMap<&'r str, NodeEnd>,
}

/// `entries` are in ring order. The result has the earliest first.
pub(super) fn find<'r>(records: &Records, entries: &[&'r Entry]) -> Vec<Blackout<'r>> {
    // Edges lead from a run to those that cannot have begun after a blackout that ended it.
    let mut edges: BTreeMap<Run<'_>, BTreeSet<Run<'_>>> = BTreeMap::new();
    let mut rings: BTreeMap<RingId, Run<'_>> = BTreeMap::new();
    let (mut latest, mut ends) = (BTreeMap::new(), BTreeMap::new());
    for entry in entries {
        let run = run_of(entry);
        let peer = *rings.entry(entry.position.ring).or_insert(run);
        let previous = latest.insert(run.0, run).filter(|previous| *previous != run);
        edges.entry(peer).or_default().insert(run);
        edges.entry(run).or_default().extend(previous.into_iter().chain([peer]));
        let (ended, end) = match (&entry.event, previous) {
            (Event::Stopped, _) => (run, NodeEnd::Shutdown),
            (Event::Started { same_boot: true }, Some(ended)) => (ended, NodeEnd::DaemonExited),
            (Event::Started { .. }, Some(ended)) => (ended, NodeEnd::Halted),
            (_, Some(ended)) => (ended, NodeEnd::Unknown),
            (_, None) => continue,
        };
        ends.entry(ended).or_insert(end);
    }
    let (mut found, mut past, mut runs) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for entry in entries {
        if !matches!(entry.event, Event::Quorum { quorate: true, .. })
            || past.contains(&run_of(entry))
        {
            continue;
        }
        let mut queue = vec![run_of(entry)];
        while let Some(run) = queue.pop() {
            if past.insert(run) {
                runs.insert(run);
                queue.extend(&edges[&run]);
            }
        }
        if !runs.iter().all(|run| ends.contains_key(run)) {
            break;
        }
        let ends =
            node_ends(entries.iter().copied().filter(|it| runs.contains(&run_of(it))), &ends);
        let is_unknown = |node: &str| ends.get(node) == Some(&NodeEnd::Unknown);
        let unknown = ends.keys().filter(|node| is_unknown(node)).count();
        // Half of the nodes may have carried on, unless the others came back and never met them.
        let mut later = entries.iter().filter(|it| !past.contains(&run_of(it))).peekable();
        let meets_unknown = |entry: &&Entry| match &entry.event {
            Event::Ring(ring) => ring.members.iter().any(|node| is_unknown(node)),
            _ => false,
        };
        if unknown * 2 < records.records.len() + records.missing.len()
            || later.peek().is_some() && !later.any(meets_unknown)
        {
            found.push(Blackout { runs: std::mem::take(&mut runs), ends });
        }
    }
    found
}

/// The end of each member's last run. Without its own record, only a shutdown or fencing is known.
fn node_ends<'r>(
    entries: impl Iterator<Item = &'r Entry>,
    ends: &BTreeMap<Run<'r>, NodeEnd>,
) -> BTreeMap<&'r str, NodeEnd> {
    let (mut seen, mut own) = (BTreeMap::new(), BTreeMap::new());
    for entry in entries {
        own.insert(&*entry.node, ends[&run_of(entry)]);
        match &entry.event {
            Event::Ring(ring) => {
                seen.extend(ring.members.iter().map(|node| (&**node, NodeEnd::Unknown)))
            }
            Event::ShutdownRequested { node } => seen.extend([(&**node, NodeEnd::Shutdown)]),
            Event::Fenced { target, ok: true, .. } => {
                seen.entry(target).and_modify(|end| *end = NodeEnd::Fenced);
            }
            _ => {}
        }
    }
    seen.extend(own);
    seen
}
