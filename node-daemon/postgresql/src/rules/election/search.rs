//! Explores every history of a small cluster up to a budget of faults, with the real record and election.
//!
//! The oracle compares rows, and knows nothing of positions or quorums.

use std::collections::{HashSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use super::*;
use crate::rules::history::{History, Timeline};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mutation {
    UnnoticedRestore,
    UnnoticedPromotion,
    UnrecordedStandby,
    ForgottenQuorums,
    UnnoticedAbsence,
    UnnoticedService,
}

/// A row is identified by its index and the timeline that wrote it, or 0 if that was not the cluster's.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Disk {
    rows: Vec<Timeline>,
    history: History,
    integrity: Integrity,
    by_hand: bool,
}

impl Disk {
    fn wal(&self) -> Wal {
        Wal { history: self.history.clone(), end: self.rows.len() as Lsn }
    }

    fn vote(&self) -> Vote {
        let Disk { integrity, by_hand, .. } = *self;
        Vote { system: 1, wal: self.wal(), integrity, serves: true, by_hand, is_unknown: false }
    }

    fn prefix(&self, length: usize, integrity: Integrity) -> Disk {
        let history = self.history.up_to(self.rows[length - 1]).unwrap_or(self.history.clone());
        Disk { rows: self.rows[..length].to_vec(), history, integrity, by_hand: false }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct World {
    disks: Vec<Disk>,
    record: Record,
    primary: Option<usize>,
    /// The nodes with a slot, and how many must acknowledge.
    admitted: Vec<bool>,
    count: usize,
    acknowledged: Vec<Timeline>,
    /// A node that has left the cluster, with the record in its CIB.
    absent: Option<(usize, Record)>,
    /// The node that was run by hand during this outage, with all rows that any copy had.
    emergency: Option<usize>,
    /// Each write, promotion, restore, absence and change of the quorum takes one.
    budget: u8,
}

fn name(node: usize) -> Node {
    node.to_string()
}

fn quorum(primary: usize, admitted: &[bool], count: usize) -> Quorum {
    let of = (0..admitted.len()).filter(|node| admitted[*node]).map(name).collect();
    Quorum {
        primary: name(primary),
        standbys: if count == 0 { Standbys::None } else { Standbys::Named { count, of } },
    }
}

impl World {
    fn new(nodes: usize, count: usize, budget: u8) -> World {
        let (history, admitted) =
            (History::parse(1, ""), Vec::from_iter((0..nodes).map(|node| node > 0)));
        let mut disks = vec![
            Disk {
                rows: vec![1],
                history: history.clone(),
                integrity: Integrity::Intact,
                by_hand: false
            };
            nodes
        ];
        disks[0].rows.push(1);
        let record = Record::first(1, history, 0, quorum(0, &admitted, count));
        World {
            disks,
            record,
            primary: Some(0),
            admitted,
            count,
            acknowledged: vec![1],
            absent: None,
            emergency: None,
            budget,
        }
    }

    /// Commits are acknowledged as early as possible.
    fn then(&self, cost: u8, step: impl FnOnce(&mut World)) -> Option<World> {
        let mut next = World { budget: self.budget.checked_sub(cost)?, ..self.clone() };
        step(&mut next);
        let Some(primary) = next.primary else { return Some(next) };
        let rows = &next.disks[primary].rows;
        let streams = |(disk, is_admitted): &(&Disk, &bool)| {
            **is_admitted && disk.integrity == Integrity::Intact && rows.starts_with(&disk.rows)
        };
        let standbys = next.disks.iter().zip(&next.admitted).filter(streams);
        for length in next.acknowledged.len() + 1..=rows.len() {
            if standbys.clone().filter(|(disk, _)| disk.rows.len() >= length).count() >= next.count
            {
                next.acknowledged = rows[..length].to_vec();
            }
        }
        Some(next)
    }

    fn while_serving(&self, primary: usize, mutation: Option<Mutation>) -> Vec<Option<World>> {
        let source = &self.disks[primary];
        let record = |world: &mut World| {
            world.record.change(quorum(primary, &world.admitted, world.count), source.wal().end);
            world.record.reached.insert(name(primary), source.wal().end);
            if mutation == Some(Mutation::ForgottenQuorums) {
                world.record.earlier.clear();
            }
        };
        let mut next = vec![
            self.then(0, |world| world.primary = None),
            self.then(1, |world| {
                world.primary = None;
                world.record.close(source.wal().end, true);
            }),
            self.then(1, |world| world.disks[primary].rows.push(source.history.timeline())),
        ];
        for count in (0..3).filter(|count| *count != self.count) {
            next.push(self.then(1, |world| {
                world.count = count;
                record(world);
            }));
        }
        for (node, disk) in self.disks.iter().enumerate().filter(|(node, _)| *node != primary) {
            next.push(self.then(1, |world| {
                world.admitted[node] ^= true;
                if mutation != Some(Mutation::UnrecordedStandby) {
                    record(world);
                }
            }));
            if self.is_absent(node) {
                continue;
            }
            let streams =
                disk.integrity != Integrity::Foreign && disk.wal().is_prefix_of(&source.wal());
            let stepped = match streams {
                false => source.prefix(source.rows.len(), Integrity::Restored),
                true if disk.rows.len() == source.rows.len() => {
                    Disk { integrity: Integrity::Intact, by_hand: false, ..disk.clone() }
                }
                true => source.prefix(disk.rows.len() + 1, disk.integrity),
            };
            next.push(self.then(0, |world| world.disks[node] = stepped));
        }
        next
    }

    fn is_absent(&self, node: usize) -> bool {
        self.absent.as_ref().is_some_and(|(absent, _)| *absent == node)
    }

    /// One node at a time leaves the cluster, and gets the current CIB when it meets the others again.
    fn absences(&self) -> Vec<Option<World>> {
        if self.absent.is_some() {
            return vec![self.then(0, |world| world.absent = None)];
        }
        let leave = |node| {
            self.then(1, |world| {
                world.absent = Some((node, world.record.clone()));
                world.primary.take_if(|primary| *primary == node);
            })
        };
        (0..self.disks.len()).map(leave).collect()
    }

    /// During an outage, an administrator runs a copy that has every row. The last primary needs no promotion.
    fn emergency(&self, node: usize, mutation: Option<Mutation>) -> Option<World> {
        let disk = &self.disks[node];
        let is_complete = |other: &Disk| {
            other.integrity == Integrity::Intact && disk.rows.starts_with(&other.rows)
        };
        let is_current = disk.history == self.record.history && self.disks.iter().all(is_complete);
        if self.primary.is_some() || self.emergency.is_some() || !is_current {
            return None;
        }
        self.then(1, |world| {
            let served = &mut world.disks[node];
            if self.record.quorum.primary == name(node) {
                served.rows.push(disk.history.timeline());
            } else {
                served.rows.push(0);
                served.history = disk.wal().fork(disk.history.timeline() + 1);
                served.integrity = Integrity::Foreign;
            }
            served.by_hand = mutation != Some(Mutation::UnnoticedService);
            world.emergency = Some(node);
        })
    }

    /// The absent node boots first. An arbiter gives it quorum, or reinstalled nodes do.
    fn lone_election(&self, mutation: Option<Mutation>) -> Result<(), &'static str> {
        let Some((node, record)) = &self.absent else { return Ok(()) };
        let (copies, disk) = (self.disks.len(), &self.disks[*node]);
        let mut votes = Votes::from_iter((0..copies).map(|other| (name(other), None)));
        votes.insert(name(*node), Some(disk.vote()));
        let is_unnoticed = mutation == Some(Mutation::UnnoticedAbsence);
        let present = &Nodes::from_iter(is_unnoticed.then(|| name(*node)));
        let past = &Past::Recorded(record.clone());
        match (Election { past, votes: &votes, copies, present }).decide(&name(*node), false) {
            Decision::Promote { .. } if !disk.rows.starts_with(&self.acknowledged) => {
                Err("lost row")
            }
            _ => Ok(()),
        }
    }

    fn by_hand(&self, node: usize, mutation: Option<Mutation>) -> Vec<Option<World>> {
        let disk = &self.disks[node];
        let noticed =
            |integrity, unless| if mutation == Some(unless) { disk.integrity } else { integrity };
        let promoted = Disk {
            rows: [&disk.rows[..], &[0]].concat(),
            history: disk.wal().fork(disk.history.timeline() + 1),
            integrity: noticed(Integrity::Foreign, Mutation::UnnoticedPromotion),
            by_hand: false,
        };
        let restored = (1..disk.rows.len()).map(|length| {
            disk.prefix(length, noticed(Integrity::Restored, Mutation::UnnoticedRestore))
        });
        restored
            .chain([promoted])
            .map(|disk| self.then(1, |world| world.disks[node] = disk))
            .collect()
    }

    /// Every set of voters, and every candidate among them.
    fn elections(&self) -> Result<Vec<Option<World>>, &'static str> {
        let (copies, past, mut next) =
            (self.disks.len(), Past::Recorded(self.record.clone()), Vec::new());
        for set in 1..1 << copies {
            let voters = Vec::from_iter((0..copies).filter(|node| set & 1 << node != 0));
            if voters.iter().any(|node| self.is_absent(*node)) {
                continue;
            }
            let votes = Votes::from_iter(
                voters.iter().map(|node| (name(*node), Some(self.disks[*node].vote()))),
            );
            let present = &Nodes::from_iter(voters.iter().copied().map(name));
            let emergency = self.emergency.filter(|node| voters.contains(node));
            let needed = emergency.map_or(&self.acknowledged, |node| &self.disks[node].rows);
            let is_witness = |node: usize| {
                voters.contains(&node) && self.disks[node].integrity == Integrity::Intact
            };
            let mut is_decided = false;
            for &candidate in &voters {
                let disk = &self.disks[candidate];
                let election = Election { past: &past, votes: &votes, copies, present };
                let source = match election.decide(&name(candidate), false) {
                    Decision::Wait(obstacle) => {
                        is_decided |= matches!(
                            obstacle,
                            Obstacle::ManualFailover(_) | Obstacle::ServedByHand(_)
                        );
                        None
                    }
                    Decision::Fetch(source) => Some(source),
                    Decision::Promote { .. } if !disk.rows.starts_with(needed) => {
                        return Err("lost row");
                    }
                    Decision::Promote { acknowledged, ahead } => {
                        is_decided = true;
                        let admitted = Vec::from_iter(
                            (0..copies).map(|node| node != candidate && is_witness(node)),
                        );
                        let timeline = self.record.history.timeline().max(disk.history.timeline());
                        let quorum = quorum(candidate, &admitted, self.count);
                        let record =
                            election.record((1, &disk.wal()), acknowledged, timeline + 1, quorum);
                        next.extend(self.promotions(candidate, &record, &admitted, needed));
                        ahead
                    }
                };
                let source = source.map(|source| &self.disks[source.parse::<usize>().unwrap()]);
                if let Some(source) = source.filter(|source| source.rows.len() > disk.rows.len()) {
                    let fetched = source.prefix(disk.rows.len() + 1, disk.integrity);
                    next.push(self.then(0, |world| world.disks[candidate] = fetched));
                }
            }
            if !is_decided && self.must_elect(&voters, is_witness) {
                return Err("needless wait");
            }
        }
        Ok(next)
    }

    /// The promotion, and a crash between its record and its first row.
    fn promotions(
        &self,
        node: usize,
        record: &Record,
        admitted: &[bool],
        needed: &[Timeline],
    ) -> [Option<World>; 2] {
        [false, true].map(|succeeds| {
            self.then(1, |world| {
                (world.record, world.admitted) = (record.clone(), admitted.to_vec());
                (world.emergency, world.disks[node].by_hand) = (None, false);
                world.acknowledged = needed.to_vec();
                if succeeds {
                    world.disks[node].history = record.history.clone();
                    world.disks[node].rows.push(record.history.timeline());
                    world.primary = Some(node);
                }
            })
        })
    }

    /// Progress: the last primary and another copy suffice, if that is its standby or all its standbys vote. So do standbys that overlap every set which could have
    /// acknowledged a commit, if one of them has all WAL from before the current quorum.
    fn must_elect(&self, voters: &[usize], is_witness: impl Fn(usize) -> bool) -> bool {
        let nodes = || 0..self.disks.len();
        let witnesses = || nodes().filter(|node| is_witness(*node));
        let has_primary = witnesses().any(|node| name(node) == self.record.quorum.primary);
        let absent = nodes().filter(|node| self.admitted[*node] && !is_witness(*node)).count();
        let began = self.record.reached.values().copied().max();
        let is_current = witnesses()
            .any(|node| self.disks[node].wal().shared_with(&self.record.history) >= began);
        let is_confirmed = witnesses().any(|node| self.admitted[node])
            || nodes().all(|node| !self.admitted[node] || voters.contains(&node));
        has_primary && is_confirmed && witnesses().count() > 1 || absent < self.count && is_current
    }
}

/// Returns the number of states, or the first violation.
fn search(start: World, mutation: Option<Mutation>) -> Result<usize, (&'static str, Box<World>)> {
    let (mut seen, mut queue) = (HashSet::new(), VecDeque::from([start]));
    while let Some(world) = queue.pop_front() {
        let mut next = match world
            .primary
            .map_or_else(|| world.elections(), |primary| Ok(world.while_serving(primary, mutation)))
        {
            Err("needless wait") if mutation.is_some() => continue,
            result => result.map_err(|violation| (violation, Box::new(world.clone())))?,
        };
        for (node, disk) in world.disks.iter().enumerate() {
            if Some(node) != world.primary
                && !disk.rows.contains(&0)
                && world.emergency != Some(node)
            {
                next.extend(world.by_hand(node, mutation));
            }
            next.push(world.emergency(node, mutation));
        }
        world.lone_election(mutation).map_err(|violation| (violation, Box::new(world.clone())))?;
        next.extend(world.absences());
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        queue
            .extend(next.into_iter().flatten().filter(|world| seen.insert(hasher.hash_one(world))));
    }
    Ok(seen.len())
}

/// `ELECTION_DEPTH` adds to the budgets.
#[test]
fn no_history_loses_a_row_or_waits_needlessly() {
    let more: u8 = std::env::var("ELECTION_DEPTH").map_or(0, |depth| depth.parse().unwrap());
    for (nodes, count, budget) in [(2, 1, 3), (3, 1, 2), (5, 2, 0)] {
        let states = search(World::new(nodes, count, budget + more), None).unwrap();
        println!("{nodes} nodes, budget {}: {states} states", budget + more);
    }
}

#[test]
fn the_search_finds_the_loss_after_each_mutation() {
    use Mutation::*;
    for (mutation, nodes, budget) in [
        (UnnoticedRestore, 3, 2),
        (UnnoticedPromotion, 3, 2),
        (UnrecordedStandby, 3, 2),
        (ForgottenQuorums, 3, 2),
        (UnnoticedAbsence, 2, 3),
        (UnnoticedService, 3, 1),
    ] {
        let found = search(World::new(nodes, 1, budget), Some(mutation))
            .map_err(|(violation, _)| violation);
        assert_eq!(found, Err("lost row"), "{mutation:?}");
    }
}
