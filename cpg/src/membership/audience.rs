//! Selects the recipients of Totem join messages while a large ring is forming.
//!
//! Only the candidate with the lowest node id, the coordinator, has to detect consensus. The other nodes send their
//! join messages to the coordinator, which sends its own to all nodes. A node that receives no matching join message
//! from a lower node id for half the consensus timeout contacts every node from which it has received nothing, so that
//! no node is excluded without being asked. Nodes with higher ids wait longer, so normally only the lowest live node
//! does this.

use super::Candidates;
use crate::identity::NodeId;
use crate::ring::Timing;
use crate::time::Time;
use std::collections::BTreeSet;
use std::time::Duration;

/// How often a node that does not answer is asked before the consensus timeout.
const ATTEMPTS: u32 = 8;
/// Consensus timeouts for which lower nodes are relied on. They cannot see a broken link between two others.
const RELIANCE: u32 = 2;

#[derive(Debug)]
pub(super) struct Audience {
    /// When those that have not agreed are asked next.
    ask_all: Time,
    /// Time from the last agreement of a lower node until all are asked.
    patience: Duration,
    relies_until: Time,
    /// Until the join is repeated next.
    pause: Duration,
    /// Whose next join is an answer.
    asked: BTreeSet<NodeId>,
    /// Who waits for an answer.
    asking: BTreeSet<NodeId>,
}

impl Audience {
    pub(super) fn new(me: NodeId, candidates: &Candidates, timing: &Timing, now: Time) -> Audience {
        let (members, half) = (candidates.members(), timing.consensus / 2);
        let lower = members.partition_point(|node| *node < me);
        let patience = half + half * lower as u32 / members.len() as u32;
        Audience {
            ask_all: now + patience,
            patience,
            relies_until: now + timing.consensus * RELIANCE,
            pause: timing.join,
            asked: BTreeSet::new(),
            asking: BTreeSet::new(),
        }
    }

    /// Leaves the asking to lower nodes for now. Gives the new end of the consensus timeout, if they are still relied on.
    pub(super) fn rely(&mut self, timing: &Timing, now: Time) -> Option<Time> {
        (now < self.relies_until).then(|| {
            self.ask_all = now + self.patience;
            self.ask_all + timing.consensus / 2
        })
    }

    /// When the join that was just sent is repeated. Pauses grow: at their first length the joins of a large ring can
    /// keep a slow network congested for good.
    pub(super) fn repeat_at(&mut self, timing: &Timing, now: Time) -> Time {
        let longest = (timing.consensus / 6).max(timing.join);
        let pause = self.pause;
        self.pause = (pause * 2).min(longest);
        // For the coordinator `ask_all` stays in the past.
        if now < self.ask_all { self.ask_all.min(now + pause) } else { now + pause }
    }

    pub(super) fn heard(&mut self, from: NodeId) {
        if !self.asked.remove(&from) {
            self.asking.insert(from);
        }
    }

    /// The receivers of the join that is due.
    pub(super) fn next(
        &mut self,
        me: NodeId,
        candidates: &Candidates,
        agreed: &BTreeSet<NodeId>,
        timing: &Timing,
        now: Time,
    ) -> BTreeSet<NodeId> {
        let mut to = std::mem::take(&mut self.asking);
        let members = candidates.members();
        if members.first() == Some(&me) {
            return candidates.consider.clone();
        }
        to.extend(members.first());
        if self.ask_all <= now {
            self.ask_all = now + timing.consensus / 2 / ATTEMPTS;
            self.asked = members.into_iter().filter(|node| !agreed.contains(node)).collect();
            to.extend(&self.asked);
        }
        to
    }
}
