//! The history of quorate memberships, used for the tie-breaker and to carry quorum across membership changes.

use crate::id::{NodeId, RingId};

/// The maximum number of unconfirmed quorate memberships that a node remembers.
pub const MAX_ATTEMPTS: usize = 16;

/// A past membership that had enough votes for quorum without a tie-breaker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LastQuorate {
    /// The ring id; `None` for a single node before its first ring.
    pub ring: Option<RingId>,
    /// The members with their votes, by ascending id.
    pub members: Vec<(NodeId, u32)>,
}

/// A node's history of quorate memberships, used for the tie-breaker and to carry quorum across membership changes.
///
/// A membership that will be quorate is first an *attempt*: every member records it before any member announces quorum.
/// A member that announces quorum marks it *confirmed* and discards older entries. A member that is cut off in between
/// cannot know the outcome, so it must satisfy the last confirmed membership and every later attempt (after Lotem,
/// Keidar and Dolev, *Dynamic voting for consistent primary components*, PODC 1997).
#[doc(alias = "quorum history")]
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Memory {
    /// The last membership that is known to have been quorate.
    pub confirmed: Option<LastQuorate>,
    /// Later memberships that may have been quorate, by ascending ring id.
    pub attempts: Vec<LastQuorate>,
}

impl Memory {
    /// The confirmed membership and all later attempts. A new partition is checked against each of them.
    pub fn views(&self) -> impl Iterator<Item = &LastQuorate> {
        self.confirmed.iter().chain(&self.attempts)
    }

    /// The most recently recorded membership, whether or not its quorum was confirmed; `None` if none is recorded.
    #[must_use]
    pub fn latest(&self) -> Option<&LastQuorate> {
        self.attempts.last().or(self.confirmed.as_ref())
    }

    /// Whether [`MAX_ATTEMPTS`] unconfirmed memberships are recorded. Others may then have been dropped, so the history
    /// is unreliable.
    #[must_use]
    pub fn overflows(&self) -> bool {
        self.attempts.len() >= MAX_ATTEMPTS
    }

    /// Merges the quorum histories of several nodes.
    #[must_use]
    pub fn merged<'a>(memories: impl Iterator<Item = &'a Memory> + Clone) -> Memory {
        let confirmed = memories.clone().filter_map(|m| m.confirmed.as_ref());
        let confirmed = confirmed.max_by_key(|view| view.ring).cloned();
        let known = confirmed.as_ref().map(|view| view.ring);
        let mut later: Vec<_> = memories
            .flat_map(|m| &m.attempts)
            .filter(|view| known.is_none_or(|known| view.ring > known))
            .cloned()
            .collect();
        later.sort_by(|a, b| (a.ring, &a.members).cmp(&(b.ring, &b.members)));
        let mut memory = Memory { confirmed, attempts: Vec::new() };
        for view in later {
            memory.attempt(view);
        }
        memory
    }

    /// Adds an attempt, the latest of all. Attempts with the same members demand the same, so one
    /// is enough.
    pub(crate) fn attempt(&mut self, view: LastQuorate) {
        let same = |known: &LastQuorate| known.ring == view.ring || known.members == view.members;
        self.attempts.retain(|known| !same(known));
        if !self.overflows() {
            self.attempts.push(view);
        }
    }

    /// This view had quorum; nothing before it matters any more.
    pub(crate) fn confirm(&mut self, view: LastQuorate) {
        self.confirmed = Some(view);
        self.attempts.clear();
    }
}
