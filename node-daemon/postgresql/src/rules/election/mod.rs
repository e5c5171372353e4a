//! Decides whether a copy may be promoted.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::history::{Lsn, Wal};
use super::integrity::Integrity;
use super::record::{Past, Quorum, Record, Standbys};
use super::{Node, Nodes, System, listed};

/// What a copy holds, read after its last acknowledgement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    pub system: System,
    pub wal: Wal,
    pub integrity: Integrity,
    /// Its server runs, so others can stream from it.
    pub serves: bool,
}

/// `None` stands for an instance without a usable copy.
pub type Votes = BTreeMap<Node, Option<Vote>>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// The candidate has every acknowledged commit.
    Promote {
        /// None lies beyond this position of the record's history. `None` if the record was not used.
        acknowledged: Option<Lsn>,
        /// This copy has more WAL. Fetching it saves asynchronous commits and a rewind.
        ahead: Option<Node>,
    },
    /// The candidate must first stream from this copy.
    Fetch(Node),
    Wait(Obstacle),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("this copy is incomplete")]
    Incomplete,
    #[error("this copy has another database system than the cluster")]
    OtherSystem,
    #[error("this copy {0}")]
    NotIntact(Integrity),
    #[error(
        "the first promotion needs {needed} nodes with this database or an empty directory, and has {has}"
    )]
    First { needed: usize, has: usize },
    #[error("a promotion must compare {needed} copies, and has {has}")]
    TooFew { needed: usize, has: usize },
    #[error("acknowledged commits may be only on {}", if .0.is_empty() { "other nodes".to_owned() } else { listed(.0) })]
    Missing(Nodes),
    #[error("{0} has later commits, which this copy cannot fetch")]
    Behind(Node),
    #[error("{} have replicated a manual promotion; force the copy that you want to keep", listed(.0))]
    ManualFailover(Nodes),
}

pub struct Election<'e> {
    pub past: &'e Past,
    pub votes: &'e Votes,
    /// `clone-max`.
    pub copies: usize,
}

impl Election<'_> {
    /// `is_forced` accepts the loss of all commits that the candidate cannot fetch.
    pub fn decide(&self, candidate: &str, is_forced: bool) -> Decision {
        let Some(Some(own)) = self.votes.get(candidate) else {
            return Decision::Wait(Obstacle::Incomplete);
        };
        if self.past.promotion().is_some_and(|last| last.system != own.system) {
            return Decision::Wait(Obstacle::OtherSystem);
        }
        match self.decide_safely(candidate, own).unwrap_or_else(Decision::Wait) {
            Decision::Fetch(_) | Decision::Wait(_) if is_forced => {
                let ahead = self.sources(own).max_by_key(|(_, vote)| rank(vote));
                Decision::Promote { acknowledged: None, ahead: ahead.map(|(node, _)| node.clone()) }
            }
            decision => decision,
        }
    }

    /// The copies to fetch from, each if those before it fail. A server may run and refuse connections, as with a full disk.
    pub fn sources_in_turn(&self, candidate: &str, first: &str) -> Vec<Node> {
        let (mut votes, mut sources) = (self.votes.clone(), Vec::new());
        let mut next = Some(first.to_owned());
        while let Some(source) = next.filter(|source| !sources.contains(source)) {
            if let Some(Some(vote)) = votes.get_mut(&source) {
                vote.serves = false;
            }
            sources.push(source);
            next = match (Election { votes: &votes, ..*self }).decide(candidate, false) {
                Decision::Fetch(node) => Some(node),
                Decision::Promote { ahead, .. } => ahead,
                Decision::Wait(_) => None,
            };
        }
        sources
    }

    fn decide_safely(&self, candidate: &str, own: &Vote) -> Result<Decision, Obstacle> {
        if let Some(nodes) = self.manual_failover(own.system) {
            return Err(Obstacle::ManualFailover(nodes));
        }
        if own.integrity != Integrity::Intact {
            return Err(Obstacle::NotIntact(own.integrity));
        }
        // An intact copy is ahead of the record if someone has restored an old CIB.
        let is_current = |record: &&Record| {
            self.intact(own.system)
                .all(|(_, vote)| vote.wal.timeline() <= record.history.timeline())
        };
        match self.past.record().filter(is_current) {
            Some(record) => self.by_record(record, own),
            None => self.by_count(candidate, own),
        }
    }

    fn by_record(&self, record: &Record, own: &Vote) -> Result<Decision, Obstacle> {
        let held = |vote: &Vote| vote.wal.shared_with(&record.history);
        let witnesses = self.witnesses(record);
        // Nothing would reveal that a lone primary's whole host was rolled back. Nor could it commit.
        let trusts_primary = self.votes.len() > 1 || self.copies <= 2;
        let earlier = record.earlier.iter().map(|(quorum, end)| (quorum, *end));
        let limits = earlier
            .chain([(&record.quorum, Lsn::MAX)])
            .map(|(quorum, end)| (limit(quorum, &witnesses, trusts_primary).min(end), quorum));
        let (limit, quorum) = limits.max_by_key(|(limit, _)| *limit).expect("the current quorum");
        let needed = Some(limit.max(record.floor));

        let source = self
            .sources(own)
            .filter(|(_, vote)| held(vote) > held(own) && held(vote) >= needed)
            .max_by_key(|(_, vote)| held(vote))
            .map(|(node, _)| node.clone());
        if held(own) >= needed {
            return Ok(Decision::Promote { acknowledged: needed, ahead: source });
        }
        source.map(Decision::Fetch).ok_or_else(|| {
            match witnesses.iter().find(|(_, held)| Some(**held) >= needed) {
                Some((node, _)) => Obstacle::Behind((*node).clone()),
                None => {
                    let mut missing = quorum.members();
                    missing.retain(|node| !witnesses.contains_key(node));
                    Obstacle::Missing(missing)
                }
            }
        })
    }

    /// The copies that still have all that they ever acknowledged, and how far each follows the record's history.
    fn witnesses(&self, record: &Record) -> BTreeMap<&Node, Lsn> {
        let held = self
            .intact(record.system)
            .filter_map(|(node, vote)| Some((node, vote.wal.shared_with(&record.history)?)));
        let mut held = BTreeMap::from_iter(held);
        // A primary sends only what it has flushed, so one that is behind a replica has gone back.
        let furthest = held.values().copied().max();
        held.retain(|node, position| {
            record.reached.get(*node).is_none_or(|reached| *position >= *reached)
                && (**node != record.quorum.primary || Some(*position) == furthest)
        });
        held
    }

    /// The rule of 0.3.0, for a cluster without a usable record.
    fn by_count(&self, candidate: &str, own: &Vote) -> Result<Decision, Obstacle> {
        let complete = self.intact(own.system).count();
        let all = complete + self.votes.values().filter(|vote| vote.is_none()).count();
        let needed = self.copies.saturating_sub(1);
        match self.past {
            Past::Nothing if all < self.copies => {
                return Err(Obstacle::First { needed: self.copies, has: all });
            }
            Past::Nothing => {}
            // Nothing was committed without the last primary.
            Past::Legacy(last) if last.primary == candidate && all >= needed => {}
            _ if complete < needed => return Err(Obstacle::TooFew { needed, has: complete }),
            _ => {}
        }
        let best = self.intact(own.system).max_by_key(|(_, vote)| rank(vote));
        Ok(match best.filter(|(_, vote)| rank(vote) > rank(own)) {
            Some((node, _)) => Decision::Fetch(node.clone()),
            None => Decision::Promote { acknowledged: None, ahead: None },
        })
    }

    /// Copies that share a timeline which the cluster did not begin. It may have acknowledged commits of its own.
    fn manual_failover(&self, system: System) -> Option<Nodes> {
        let is_unknown = |vote: &Vote| match self.past {
            Past::Recorded(record) => !record.history.includes(&vote.wal.history),
            _ => true,
        };
        let foreign = || {
            self.of(system)
                .filter(|(_, vote)| vote.integrity == Integrity::Foreign && is_unknown(vote))
        };
        let mut groups = foreign().map(|(_, one)| {
            let alike = foreign().filter(|(_, other)| other.wal.history.includes(&one.wal.history));
            Nodes::from_iter(alike.map(|(node, _)| node.clone()))
        });
        groups.find(|nodes| nodes.len() > 1)
    }

    fn of(&self, system: System) -> impl Iterator<Item = (&Node, &Vote)> {
        let copies = self.votes.iter().filter_map(|(node, vote)| Some((node, vote.as_ref()?)));
        copies.filter(move |(_, vote)| vote.system == system)
    }

    fn intact(&self, system: System) -> impl Iterator<Item = (&Node, &Vote)> {
        self.of(system).filter(|(_, vote)| vote.integrity == Integrity::Intact)
    }

    /// The copies from which `own` can stream more WAL.
    fn sources(&self, own: &Vote) -> impl Iterator<Item = (&Node, &Vote)> {
        self.of(own.system).filter(|(_, vote)| {
            vote.serves
                && vote.integrity != Integrity::Foreign
                && vote.wal.end > own.wal.end
                && own.wal.is_prefix_of(&vote.wal)
        })
    }
}

fn rank(vote: &Vote) -> impl Ord + use<> {
    (vote.wal.timeline(), vote.wal.end)
}

/// The furthest position that a quorum can have acknowledged. A copy that is no witness may have had any.
fn limit(quorum: &Quorum, witnesses: &BTreeMap<&Node, Lsn>, trusts_primary: bool) -> Lsn {
    let position = |node| witnesses.get(node).copied().unwrap_or(Lsn::MAX);
    let others = |number: usize| {
        let known = witnesses.iter().filter(|(node, _)| ***node != quorum.primary);
        let mut positions = Vec::from_iter(known.map(|(_, position)| *position));
        positions.resize(positions.len().max(number.min(u8::MAX.into())), Lsn::MAX);
        positions
    };
    let primary = if trusts_primary { position(&quorum.primary) } else { Lsn::MAX };
    let (count, mut positions) = match &quorum.standbys {
        Standbys::Named { count, of } => (*count, of.iter().map(position).collect()),
        Standbys::Any { count, of } => (*count, others(*of)),
        Standbys::Asynchronous { of } if primary == Lsn::MAX => (1, others(*of)),
        Standbys::Asynchronous { .. } | Standbys::None => return position(&quorum.primary),
    };
    positions.sort_unstable();
    positions.into_iter().nth_back(count.saturating_sub(1)).unwrap_or(0).min(primary)
}

#[cfg(test)]
mod search;
#[cfg(test)]
mod tests;
