//! Merges the records by ring order, and puts the nodes' monotonic clocks on one axis to measure durations.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Index;

use super::blackouts::{self, Blackout};
use crate::event::{Entry, Event, Failure, RingId};
use crate::exchange::Records;

/// A node and one start of its daemon.
pub(super) type Run<'r> = (&'r str, u32);

pub(super) fn run_of(entry: &Entry) -> Run<'_> {
    (&entry.node, entry.run)
}

/// All entries in order, each with its time. The rest of the analysis refers to them by index.
pub(super) struct Timeline<'r> {
    entries: Vec<(&'r Entry, i64)>,
    /// By the index of the last entry before each.
    pub blackouts: BTreeMap<usize, Blackout<'r>>,
}

impl<'r> Timeline<'r> {
    pub fn merge(records: &'r Records) -> Timeline<'r> {
        let offsets = clock_offsets(records);
        let all = records.records.iter().flat_map(|record| &record.entries);
        let timed =
            |entry| (entry, offsets[&run_of(entry)].saturating_add_unsigned(entry.uptime_ms));
        let mut entries: Vec<(&Entry, i64)> = all.map(timed).collect();
        // Time only breaks ties, between events that cannot have caused each other.
        entries.sort_by_key(|(entry, time)| (entry.position, *time, run_of(entry), entry.serial));
        // Earlier releases recorded a pending monitor as a failure.
        entries.retain(|(entry, _)| match &entry.event {
            Event::Operation(operation) => !operation.failure.is_some_and(Failure::is_pending),
            _ => true,
        });
        drop_copies(&mut entries);
        let found =
            blackouts::find(records, &Vec::from_iter(entries.iter().map(|(entry, _)| *entry)));
        // The node that went down first restarts with a lower ring number than the others had reached.
        let era =
            |entry: &Entry| found.iter().take_while(|it| !it.runs.contains(&run_of(entry))).count();
        entries.sort_by_cached_key(|(entry, _)| era(entry));
        let last = |number| entries.partition_point(|(entry, _)| era(entry) <= number) - 1;
        let indices: Vec<usize> = (0..found.len()).map(last).collect();
        Timeline { entries, blackouts: indices.into_iter().zip(found).collect() }
    }

    /// In milliseconds since 1970.
    pub fn time(&self, index: usize) -> i64 {
        self.entries[index].1
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (usize, &'r Entry)> + use<'_, 'r> {
        self.entries.iter().map(|(entry, _)| *entry).enumerate()
    }

    pub fn events(&self) -> impl Iterator<Item = &'r Event> {
        self.iter().map(|(_, entry)| &entry.event)
    }

    /// The entries before an index, the latest first.
    pub fn before(&self, index: usize) -> impl Iterator<Item = (usize, &'r Entry)> {
        self.entries[..index].iter().map(|(entry, _)| *entry).enumerate().rev()
    }

    /// If this entry is a boot, and the node's watchdog was not being fed before it: that entry, and its reason.
    pub fn suspension_before_boot(&self, index: usize) -> Option<(usize, &'r str)> {
        let boot = &self[index];
        if boot.event != (Event::Started { same_boot: false }) {
            return None;
        }
        let mut earlier = self.before(index).filter(|(_, entry)| entry.node == boot.node);
        earlier.find_map(|(index, entry)| match &entry.event {
            Event::Keepalives { suspended } => Some(suspended.as_deref().map(|why| (index, why))),
            Event::Started { same_boot: false } => Some(None),
            _ => None,
        })?
    }

    /// The later entries of the node that recorded this one.
    pub fn next_of_node(&self, index: usize) -> impl Iterator<Item = (usize, &'r Entry)> {
        let node = &self.entries[index].0.node;
        let later = (index + 1..).zip(&self.entries[index + 1..]);
        later
            .map(|(index, (entry, _))| (index, *entry))
            .filter(move |(_, entry)| entry.node == *node)
    }

    /// Ring order says nothing about a node while it is outside the ring, so time interleaves its entries.
    pub fn for_display(&self, steps: BTreeSet<usize>) -> Vec<usize> {
        let members: BTreeMap<RingId, &[String]> = self
            .iter()
            .filter_map(|(_, entry)| match &entry.event {
                Event::Ring(ring) => Some((entry.position.ring, &ring.members[..])),
                _ => None,
            })
            .collect();
        let excludes = |one: usize, other: usize| {
            members
                .get(&self[one].position.ring)
                .is_some_and(|ring| !ring.contains(&self[other].node))
        };
        let are_apart = |later, earlier| {
            self.blackouts.range(earlier..later).next().is_none()
                && (excludes(later, earlier) || excludes(earlier, later))
        };
        let mut ordered: Vec<usize> = Vec::new();
        for step in steps {
            let is_later =
                |other: &&usize| are_apart(step, **other) && self.time(**other) > self.time(step);
            ordered.insert(ordered.len() - ordered.iter().rev().take_while(is_later).count(), step);
        }
        ordered
    }
}

impl Index<usize> for Timeline<'_> {
    type Output = Entry;

    fn index(&self, index: usize) -> &Entry {
        self.entries[index].0
    }
}

/// What to add to each run's `uptime_ms`. A present run's clock was read with its record. An earlier run's is aligned
/// by the last ring that it shared with an aligned run; only if there is none, by its own wall clock.
fn clock_offsets(records: &Records) -> BTreeMap<Run<'_>, i64> {
    let read = records.records.iter().filter_map(|record| {
        let (run, offset) = record.clock?;
        Some((run_of(record.entries.iter().find(|entry| entry.run == run)?), offset))
    });
    let mut offsets: BTreeMap<Run<'_>, i64> = read.collect();
    let mut rings: BTreeMap<RingId, Vec<&Entry>> = BTreeMap::new();
    let mut latest: BTreeMap<Run<'_>, &Entry> = BTreeMap::new();
    for entry in records.records.iter().flat_map(|record| &record.entries) {
        latest.insert(run_of(entry), entry);
        if let Event::Ring(_) = entry.event {
            rings.entry(entry.position.ring).or_default().push(entry);
        }
    }
    refine(&rings, &mut offsets);
    let mut runs: Vec<&Entry> = latest.into_values().collect();
    runs.sort_by_key(|entry| entry.position);
    loop {
        while align(&rings, &mut offsets) {}
        let Some(entry) = runs.iter().rfind(|entry| !offsets.contains_key(&run_of(entry))) else {
            return offsets;
        };
        offsets.insert(run_of(entry), entry.wall_ms.wrapping_sub(entry.uptime_ms).cast_signed());
    }
}

/// A clock that is read over an idle ring is late by up to a token rotation, differently each time. The installation
/// of a shared ring gives a repeatable offset, which is used unless the clocks have drifted further since.
fn refine<'r>(rings: &BTreeMap<RingId, Vec<&'r Entry>>, offsets: &mut BTreeMap<Run<'r>, i64>) {
    const MAX_DELAY_MS: u64 = 2000;
    let anchor = offsets.iter().next().map(|(run, offset)| (*run, *offset));
    let mut aligned: BTreeMap<Run<'_>, i64> = anchor.into_iter().collect();
    while align(rings, &mut aligned) {}
    for (run, offset) in offsets {
        let is_near = |by_ring: &&i64| by_ring.abs_diff(*offset) <= MAX_DELAY_MS;
        *offset = aligned.get(run).filter(is_near).copied().unwrap_or(*offset);
    }
}

/// Returns whether another run was aligned.
fn align<'r>(
    rings: &BTreeMap<RingId, Vec<&'r Entry>>,
    offsets: &mut BTreeMap<Run<'r>, i64>,
) -> bool {
    let before = offsets.len();
    for entries in rings.values().rev() {
        let time = |entry: &&'r Entry| {
            Some(offsets.get(&run_of(entry))?.saturating_add_unsigned(entry.uptime_ms))
        };
        let Some(installed) = entries.iter().filter_map(time).min() else { continue };
        for entry in entries {
            offsets
                .entry(run_of(entry))
                .or_insert(installed.saturating_sub_unsigned(entry.uptime_ms));
        }
    }
    offsets.len() > before
}

/// Keeps one entry for each result that several nodes recorded: the executing node's, or else the first.
fn drop_copies(entries: &mut Vec<(&Entry, i64)>) {
    let identity = |entry: &Entry| match &entry.event {
        Event::Operation(operation) => {
            Some((operation.key.clone(), operation.call, operation.failure.is_some()))
        }
        Event::Fenced { operation, ok, .. } => Some((operation.clone(), 0, *ok)),
        _ => None,
    };
    let is_original =
        |entry: &Entry| matches!(&entry.event, Event::Operation(own) if own.duration_ms.is_some());
    let originals = entries.iter().filter(|(entry, _)| is_original(entry));
    let mut seen: BTreeSet<_> = originals.filter_map(|(entry, _)| identity(entry)).collect();
    entries.retain(|(entry, _)| {
        is_original(entry) || identity(entry).is_none_or(|id| seen.insert(id))
    });
}
