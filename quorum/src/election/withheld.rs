//! Delays no-votes (concessions) in an election with many members, to reduce traffic.
//!
//! If all members vote at once and each answers every vote, the number of ballots grows quadratically. A vote that
//! ranks below one received just before will probably be overridden by the higher-ranking node, and then needs no
//! answer. Otherwise the no-vote is sent after a delay.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::time::Duration;

use super::{Ballot, Kind};
use crate::id::NodeId;

/// How long an agreement is held back, and how long the best vote is remembered.
const DELAY: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Withheld {
    /// The best vote that this node has agreed with, and until when it counts.
    best: Option<(Ballot, Duration)>,
    /// The votes that wait for an answer, by their senders.
    votes: BTreeMap<NodeId, Ballot>,
}

/// Whether one vote wins against another: by version, then age, then name.
pub(super) fn beats(one: &Ballot, other: &Ballot) -> bool {
    let (Kind::Vote { age }, Kind::Vote { age: other_age }) = (&one.kind, &other.kind) else {
        return false;
    };
    let names = || one.name.to_ascii_lowercase().cmp(&other.name.to_ascii_lowercase());
    one.version.compare(&other.version).then(other_age.cmp(age)).then_with(names)
        != Ordering::Greater
}

impl Withheld {
    /// This node agrees with a vote. True if it does not say so yet.
    pub(super) fn holds(&mut self, now: Duration, from: NodeId, vote: &Ballot) -> bool {
        self.votes.retain(|sender, earlier| *sender != from && !beats(vote, earlier));
        let is_better = |(best, until): &(Ballot, Duration)| {
            now < *until && best.owner != vote.owner && beats(best, vote)
        };
        let held = self.best.as_ref().is_some_and(is_better);
        if held {
            self.votes.insert(from, vote.clone());
        } else {
            self.best = Some((vote.clone(), now + DELAY));
        }
        held
    }

    /// A node has left, and contests nothing any more.
    pub(super) fn left(&mut self, now: Duration, node: NodeId) {
        self.votes.remove(&node);
        if let Some((_, until)) = self.best.as_mut().filter(|(best, _)| best.owner == node) {
            *until = now;
        }
    }

    pub(super) fn timeout(&self) -> Option<Duration> {
        self.best.as_ref().filter(|_| !self.votes.is_empty()).map(|(_, until)| *until)
    }

    /// The votes that are to be answered now.
    pub(super) fn take_due(&mut self, now: Duration) -> BTreeMap<NodeId, Ballot> {
        let due = self.timeout().is_some_and(|at| at <= now);
        if due { std::mem::take(&mut self.votes) } else { BTreeMap::new() }
    }
}
