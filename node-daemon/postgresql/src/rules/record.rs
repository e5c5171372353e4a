//! The promotion record: the cluster's WAL history, and which copies may hold its acknowledged commits.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::history::{History, Lsn, Timeline, Wal};
use super::{Node, Nodes, System};

pub const FORMAT: u32 = 1;
/// Older quorums are folded into the floor, which can only make an election wait for more.
const EARLIER_QUORUMS: usize = if cfg!(test) { 2 } else { 6 };

/// Who has a commit, apart from the primary, when it is acknowledged.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standbys {
    /// `count` of these nodes.
    Named { count: usize, of: Nodes },
    /// `count` of the other copies, which are `of` in number.
    Any { count: usize, of: usize },
    /// Nobody.
    None,
    /// Nobody, and the administrator accepts the loss. Any copy that was `streaming` may take over, or else the best
    /// of all other copies, which are `of` in number.
    Asynchronous {
        of: usize,
        #[serde(default)]
        streaming: Nodes,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Quorum {
    pub primary: Node,
    pub standbys: Standbys,
}

impl Quorum {
    /// The nodes that it names.
    pub fn members(&self) -> Nodes {
        let mut members = match &self.standbys {
            Standbys::Named { of, .. } | Standbys::Asynchronous { streaming: of, .. } => of.clone(),
            _ => Nodes::new(),
        };
        members.insert(self.primary.clone());
        members
    }

    fn is_closed(&self) -> bool {
        matches!(&self.standbys, Standbys::Named { of, .. } if of.is_empty())
    }
}

/// Each acknowledged commit lies in `history`. It is below `floor`, or one of the quorums has acknowledged it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record {
    pub format: u32,
    pub system: System,
    pub history: History,
    pub floor: Lsn,
    /// Each with the position beyond which it has acknowledged nothing.
    pub earlier: Vec<(Quorum, Lsn)>,
    pub quorum: Quorum,
    /// Positions that copies are known to have had.
    pub reached: BTreeMap<Node, Lsn>,
    /// The names in the primary's `synchronous_standby_names`.
    pub listed: Vec<String>,
    /// Synchronous standbys that have connected without a slot of ours, so the primary cannot lock them out.
    pub unmanaged: Nodes,
    /// Not all copies are known to use slots, so the quorum includes all of them.
    pub mixed: bool,
    /// An administrator has forced the last promotion, and so has given up the commits of other copies.
    #[serde(default)]
    pub forced: bool,
    /// The nodes that have missed a forced promotion, and have not followed a primary since. They may have had a
    /// promotion of their own, with the same timeline and position.
    #[serde(default, skip_serializing_if = "Nodes::is_empty")]
    pub unverified: Nodes,
}

impl Record {
    /// A record that knows no earlier quorum. Its primary has the WAL up to `floor`.
    pub fn first(system: System, history: History, floor: Lsn, quorum: Quorum) -> Record {
        Record {
            format: FORMAT,
            system,
            floor,
            earlier: Vec::new(),
            reached: [(quorum.primary.clone(), floor)].into(),
            history,
            quorum,
            listed: Vec::new(),
            unmanaged: Nodes::new(),
            mixed: false,
            forced: false,
            unverified: Nodes::new(),
        }
    }

    /// The furthest position that the WAL is known to have reached.
    pub fn latest(&self) -> Lsn {
        let ends = self.earlier.iter().map(|(_, end)| end);
        self.reached.values().chain(ends).copied().fold(self.floor, Lsn::max)
    }

    /// The nodes that are known to have had a copy.
    pub fn copies(&self) -> Nodes {
        let quorums = self.earlier.iter().map(|(quorum, _)| quorum).chain([&self.quorum]);
        quorums.flat_map(Quorum::members).chain(self.reached.keys().cloned()).collect()
    }

    /// Whether the primary can acknowledge no commit, as after its stop.
    pub fn is_closed(&self) -> bool {
        self.quorum.is_closed()
    }

    /// Whether the cluster may have been down since a copy left its history. `followed` is the last history that the copy
    /// has followed. A clean restart begins no timeline, but leaves a closed quorum or raises the floor.
    pub fn has_had_outage(&self, followed: &History, wal: &Wal) -> bool {
        let stops = self.earlier.iter().filter(|(quorum, _)| quorum.is_closed());
        let last_stop = stops.map(|(_, end)| *end).fold(self.floor, Lsn::max);
        !followed.includes(&self.history) || wal.shared_with(&self.history) <= Some(last_stop)
    }

    /// For how many standbys a commit waits, if this node can be one of them; otherwise 0.
    pub fn acknowledgements_with(&self, node: &str) -> usize {
        match &self.quorum.standbys {
            Standbys::Named { count, of } if of.contains(node) => *count,
            Standbys::Any { count, .. }
                if self.listed.iter().any(|name| name.eq_ignore_ascii_case(node)) =>
            {
                *count
            }
            _ => 0,
        }
    }

    /// The position beyond which this node has had no part in any acknowledgement.
    pub fn acknowledged_by(&self, node: &str) -> Lsn {
        let includes = |quorum: &Quorum| {
            matches!(quorum.standbys, Standbys::Any { .. }) || quorum.members().contains(node)
        };
        let earlier = self.earlier.iter().map(|(quorum, end)| (quorum, *end));
        let all = earlier.chain([(&self.quorum, Lsn::MAX)]);
        all.filter(|(quorum, _)| includes(quorum)).map(|(_, end)| end).fold(self.floor, Lsn::max)
    }

    /// Whether an administrator has given up the commits that only this node has.
    pub fn has_given_up(&self, node: &str) -> bool {
        self.forced || self.unverified.contains(node)
    }

    /// Whether a copy was current when it left the history: the cluster is not known to have continued without it.
    pub fn is_continued_by(&self, node: &str, wal: &Wal) -> bool {
        let serving =
            self.earlier.last().filter(|_| self.is_closed()).map_or(&self.quorum, |last| &last.0);
        wal.history.includes(&self.history)
            && (serving.members().contains(node)
                || wal.shared_with(&self.history) >= Some(self.latest()))
    }

    /// The record for promoting `wal`. The election has shown that no commit beyond `acknowledged` was acknowledged.
    pub fn promoted(
        &self,
        wal: &Wal,
        timeline: Timeline,
        acknowledged: Lsn,
        quorum: Quorum,
    ) -> Record {
        let mut next = self.clone();
        next.earlier.iter_mut().for_each(|(_, end)| *end = acknowledged.min(*end));
        next.history = wal.fork(timeline);
        next.reached.values_mut().for_each(|position| *position = acknowledged.min(*position));
        next.reached.insert(quorum.primary.clone(), wal.end);
        next.change(quorum, acknowledged);
        next
    }

    /// Adds standbys that have admitted themselves.
    pub fn widen(&mut self, standbys: &Nodes) {
        if let Standbys::Named { of, .. } = &mut self.quorum.standbys {
            of.extend(standbys.iter().cloned());
        }
    }

    /// The primary has stopped at `end`, so an election no longer needs its vote. Asynchronous commits may be lost in
    /// a crash, but not in a planned stop.
    pub fn close(&mut self, end: Lsn, is_planned: bool) {
        match self.quorum.standbys {
            Standbys::Asynchronous { .. } if is_planned => self.floor = self.floor.max(end),
            Standbys::Asynchronous { .. } => {}
            _ => {
                let standbys = Standbys::Named { count: 1, of: Nodes::new() };
                self.change(Quorum { standbys, ..self.quorum.clone() }, end);
            }
        }
    }

    /// Replaces the quorum, which must be unable to acknowledge anything beyond `end` that the new one could not.
    pub fn change(&mut self, quorum: Quorum, end: Lsn) {
        let former = std::mem::replace(&mut self.quorum, quorum);
        self.earlier.push((former, end));
        self.earlier.retain(|(earlier, _)| *earlier != self.quorum);
        if self.earlier.len() > EARLIER_QUORUMS {
            self.floor = self.floor.max(self.earlier.remove(0).1);
        }
    }
}

/// The property `RESOURCE-promotion`: `SYSTEM:TIMELINE:NODE`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Promotion {
    pub system: System,
    pub timeline: Timeline,
    pub primary: Node,
}

impl Promotion {
    pub fn parse(text: &str) -> Option<Promotion> {
        let mut fields = text.splitn(3, ':');
        let (system, timeline) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        Some(Promotion { system, timeline, primary: fields.next()?.to_owned() })
    }

    pub fn of(record: &Record) -> Promotion {
        let primary = record.quorum.primary.clone();
        Promotion { system: record.system, timeline: record.history.timeline(), primary }
    }
}

impl std::fmt::Display for Promotion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}:{}", self.system, self.timeline, self.primary)
    }
}

/// What the cluster knows about the last promotion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Past {
    Nothing,
    /// It has no record, as in what 0.3.0 has stored.
    Legacy(Promotion),
    Recorded(Record),
}

impl Past {
    /// The record is written first, so it can be one promotion ahead.
    pub fn new(promotion: Promotion, record: Option<Record>) -> Past {
        let is_current = |record: &Record| {
            let own = Promotion::of(record);
            own == promotion || own.system == promotion.system && own.timeline > promotion.timeline
        };
        record.filter(is_current).map_or(Past::Legacy(promotion), Past::Recorded)
    }

    pub fn promotion(&self) -> Option<Promotion> {
        match self {
            Past::Nothing => None,
            Past::Legacy(promotion) => Some(promotion.clone()),
            Past::Recorded(record) => Some(Promotion::of(record)),
        }
    }

    pub fn record(&self) -> Option<&Record> {
        if let Past::Recorded(record) = self { Some(record) } else { None }
    }

    pub fn has_primary(&self, node: &str) -> bool {
        self.promotion().is_some_and(|last| last.primary == node)
    }

    pub fn may_be_mixed(&self) -> bool {
        self.record().is_none_or(|record| record.mixed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clean_restart_is_an_outage_for_a_copy_that_has_left_before_it() {
        let history = History::parse(2, "1 0/8");
        let wal = |forks| Wal { history: History::parse(3, forks), end: 99 };
        let (before, after) = (wal("1 0/8\n2 0/20"), wal("1 0/8\n2 0/30"));
        let asynchronous = Standbys::Asynchronous { of: 2, streaming: Nodes::new() };
        for standbys in [Standbys::Any { count: 1, of: 2 }, asynchronous] {
            let quorum = Quorum { primary: "a".into(), standbys };
            let mut record = Record::first(1, history.clone(), 8, quorum.clone());
            assert!(!record.has_had_outage(&history, &before));
            record.close(0x20, true);
            record.change(quorum, 0x20);
            assert!(record.has_had_outage(&history, &before));
            assert!(!record.has_had_outage(&history, &after));
        }
    }

    #[test]
    fn format_1_is_read_unless_an_older_agent_has_promoted_since() {
        let text = r#"{"format":1,"system":7,"history":[[1,0],[3,80]],"floor":8,
            "earlier":[[{"primary":"a","standbys":{"asynchronous":{"of":2}}},8],
                [{"primary":"a","standbys":"none"},16],[{"primary":"a","standbys":{"any":{"count":1,"of":2}}},80]],
            "quorum":{"primary":"b","standbys":{"named":{"count":1,"of":["c"]}}},
            "reached":{"b":80},"listed":["c"],"unmanaged":[],"mixed":false}"#;
        let record: Record = serde_json::from_str(text).unwrap();
        for (promotion, holds) in
            [("7:3:b", true), ("7:2:a", true), ("7:3:c", false), ("7:4:b", false), ("8:2:b", false)]
        {
            let past = Past::new(Promotion::parse(promotion).unwrap(), Some(record.clone()));
            assert_eq!(past.record().is_some(), holds, "{promotion}");
        }
        assert_eq!(["a", "c", "d"].map(|node| record.acknowledged_by(node)), [80, Lsn::MAX, 80]);
    }
}
