//! Decides whether a copy may be promoted.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::history::{Lsn, Timeline, Wal};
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
    /// It has been a primary outside the cluster.
    #[serde(default)]
    pub by_hand: bool,
    /// See [`CopyState::is_unknown`](super::integrity::CopyState::is_unknown).
    #[serde(default)]
    pub is_unknown: bool,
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
    #[error("this copy has missed a forced promotion")]
    Unverified,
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
    #[error("{0} has been a primary outside the cluster; force the copy that you want to keep")]
    ServedByHand(Node),
    #[error("{0} and {1} have different histories; force the copy that you want to keep")]
    Diverged(Node, Node),
    #[error(
        "an absent copy may have taken over meanwhile: ruling that out needs {needed} intact copies, not {has}"
    )]
    Outdated { needed: usize, has: usize },
}

pub struct Election<'e> {
    pub past: &'e Past,
    pub votes: &'e Votes,
    /// `clone-max`.
    pub copies: usize,
    /// The nodes that have stayed in the cluster since the last primary served, and so have missed no change of `past`.
    pub present: &'e Nodes,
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
        let decision = self.decide_safely(candidate, own).unwrap_or_else(|obstacle| {
            self.after_reinstallation(own).unwrap_or(Decision::Wait(obstacle))
        });
        match decision {
            Decision::Fetch(_) | Decision::Wait(_) if is_forced => {
                let ahead = self.sources(own).max_by_key(|(_, vote)| rank(vote));
                Decision::Promote { acknowledged: None, ahead: ahead.map(|(node, _)| node.clone()) }
            }
            decision => decision,
        }
    }

    /// The record for promoting this WAL, with `acknowledged` from its [`Decision::Promote`].
    pub fn record(
        &self,
        (system, wal): (System, &Wal),
        acknowledged: Option<Lsn>,
        timeline: Timeline,
        quorum: Quorum,
    ) -> Record {
        let Some((record, acknowledged)) = self.past.record().zip(acknowledged) else {
            return Record::first(system, wal.fork(timeline), wal.end, quorum);
        };
        let mut record = record.promoted(wal, timeline, acknowledged, quorum);
        // No quorum covers the commits that were made by hand.
        record.floor = record.floor.max(self.served_by_hand(system).unwrap_or(0));
        record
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
        let by_hand = self.served_by_hand(own.system)?;
        if own.integrity != Integrity::Intact {
            return Err(Obstacle::NotIntact(own.integrity));
        }
        if self.is_unverified(candidate) {
            return Err(Obstacle::Unverified);
        }
        // An intact copy is ahead of the record if someone has restored an old CIB.
        let is_current = |record: &&Record| {
            self.intact(own.system)
                .all(|(_, vote)| vote.wal.timeline() <= record.history.timeline())
        };
        let decision = match self.past.record().filter(is_current) {
            Some(record) => self.by_record(record, own, by_hand),
            None => self.by_count(candidate, own),
        }?;
        // An arbiter or a reinstalled node can give quorum to a node whose CIB has missed a failover.
        let (needed, has) = (self.copies / 2 + 1, self.survivors(own.system));
        if has < needed && self.present.is_empty() && *self.past != Past::Nothing {
            return Err(Obstacle::Outdated { needed, has });
        }
        Ok(decision)
    }

    /// The hosts have lost what they knew about their copies. If all copies are here, and one includes all that the
    /// cluster has recorded, and all of the others that the record has not abandoned, no commit is anywhere else.
    fn after_reinstallation(&self, own: &Vote) -> Option<Decision> {
        let (record, all) = (self.past.record()?, || self.of(own.system));
        let is_usable = |(node, vote): &(&Node, &Vote)| {
            vote.is_unknown || vote.integrity == Integrity::Intact && self.past.has_primary(node)
        };
        let (node, best) = all().max_by_key(|(_, vote)| (rank(vote), vote.by_hand))?;
        let is_recorded = |vote: &Vote| record.history.includes(&vote.wal.history);
        let is_complete = all().filter(is_usable).count() >= self.copies
            && all().all(|(_, vote)| {
                vote.wal.is_prefix_of(&best.wal) || is_recorded(vote) && is_recorded(best)
            })
            && best.wal.shared_with(&record.history) >= Some(record.latest());
        // The others would not follow another copy than one that has served outside the record.
        let is_best = own.wal == best.wal && own.by_hand == best.by_hand;
        is_complete.then(|| match is_best {
            true => Decision::Promote { acknowledged: None, ahead: None },
            false => Decision::Fetch(node.clone()),
        })
    }

    /// The end of the commits that the last primary has made by hand. If another copy has continued the latest known
    /// WAL that way, only an administrator can choose.
    fn served_by_hand(&self, system: System) -> Result<Lsn, Obstacle> {
        let is_current = |(node, vote): &(&Node, &Vote)| {
            self.past.record().is_none_or(|record| record.is_continued_by(node, &vote.wal))
        };
        let mut end = 0;
        for (node, vote) in self.of(system).filter(|(_, vote)| vote.by_hand).filter(is_current) {
            if vote.integrity != Integrity::Intact || !self.past.has_primary(node) {
                return Err(Obstacle::ServedByHand(node.clone()));
            }
            end = vote.wal.end;
        }
        Ok(end)
    }

    /// The candidate needs at least the WAL up to `floor`.
    fn by_record(&self, record: &Record, own: &Vote, floor: Lsn) -> Result<Decision, Obstacle> {
        let held = |vote: &Vote| vote.wal.shared_with(&record.history);
        let witnesses = self.witnesses(record);
        // Only a standby that has streamed until the end would reveal that the primary's whole host was rolled back.
        let is_confirmed = match &record.quorum.standbys {
            Standbys::Named { of, .. } => {
                of.iter().any(|node| witnesses.contains_key(node))
                    || of.iter().all(|node| self.votes.contains_key(node))
            }
            _ => true,
        };
        let trusts_primary = is_confirmed && self.survivors(own.system) >= self.copies.min(2)
            || self.present.contains(&record.quorum.primary);
        let earlier = record.earlier.iter().map(|(quorum, end)| (quorum, *end));
        let limits = earlier
            .chain([(&record.quorum, Lsn::MAX)])
            .map(|(quorum, end)| (limit(quorum, &witnesses, trusts_primary).min(end), quorum));
        let (limit, quorum) = limits.max_by_key(|(limit, _)| *limit).expect("the current quorum");
        let needed = Some(limit.max(record.floor).max(floor));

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

    /// The rule for a cluster without a usable record.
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
        // A vote without a history has 0 for the beginning of its timeline.
        if let Some((leader, best)) = best
            && let Some((rival, _)) = self.intact(own.system).find(|(_, vote)| {
                vote.wal.timeline() == best.wal.timeline()
                    && vote.wal.history.begin().min(best.wal.history.begin()) > 0
                    && !vote.wal.history.includes(&best.wal.history)
            })
        {
            return Err(Obstacle::Diverged(leader.clone(), rival.clone()));
        }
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
        copies.filter(move |(node, vote)| vote.system == system && !self.is_unverified(node))
    }

    /// The number of nodes that have kept their disks, including those whose WAL does not count.
    fn survivors(&self, system: System) -> usize {
        let copies = self.votes.values().flatten();
        copies.filter(|vote| vote.system == system && vote.integrity == Integrity::Intact).count()
    }

    pub fn is_unverified(&self, node: &str) -> bool {
        self.past.record().is_some_and(|record| record.unverified.contains(node))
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
        Standbys::Asynchronous { of, streaming } if primary == Lsn::MAX => {
            let best = streaming.iter().filter_map(|node| witnesses.get(node)).max();
            (1, best.map_or_else(|| others(*of), |best| vec![*best]))
        }
        Standbys::Asynchronous { .. } | Standbys::None => return position(&quorum.primary),
    };
    positions.sort_unstable();
    positions.into_iter().nth_back(count.saturating_sub(1)).unwrap_or(0).min(primary)
}

#[cfg(test)]
mod search;
#[cfg(test)]
mod tests;
