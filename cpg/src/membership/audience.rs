//! To whom a node states its sets while a large ring is formed.
//!
//! Only the lowest candidate, the coordinator, has to know that all agree. So the others send their joins to it, and it
//! sends its own to all. If that brings no ring within half the consensus time-out, every node asks all that it has not
//! heard, so that none is excluded unasked.

use super::Candidates;
use crate::identity::NodeId;
use crate::ring::Timing;
use crate::time::Time;
use std::collections::BTreeSet;

/// How often a node that does not answer is asked before the consensus time-out.
const ATTEMPTS: u32 = 8;

#[derive(Debug)]
pub(super) struct Audience {
    /// When those that have not agreed are asked next.
    ask_all: Time,
    /// Whose next join is an answer.
    asked: BTreeSet<NodeId>,
    /// Who waits for an answer. Nodes of release 0.1.0 always ask everybody.
    asking: BTreeSet<NodeId>,
}

impl Audience {
    pub(super) fn new(timing: &Timing, now: Time) -> Audience {
        let ask_all = now + timing.consensus / 2;
        Audience { ask_all, asked: BTreeSet::new(), asking: BTreeSet::new() }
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
