//! Path MTU discovery without ICMP, following RFC 8899: a datagram size is used only after a ping padded to that size
//! has been answered.
//!
//! Each round of pings verifies the largest size sent since the previous round; an idle path is verified rarely. If
//! padded pings are lost while small pings are answered, the path falls back to the minimum size and probes upwards
//! again.

use super::{ASSUMED_DATAGRAM as ETHERNET, SMALLEST_DATAGRAM};
use crate::time::Time;

/// UDP payloads that are probed: slow links, tunnels, Ethernet over IPv6 and IPv4, jumbo frames, loopback.
const SIZES: [usize; 7] = [972, 1200, 1372, ETHERNET, 1472, 8952, 65_000];
/// Probes of one size that must be lost before it counts as too large.
const ATTEMPTS: u32 = 4;
/// Rounds between two checks of an idle path. Larger sizes are tried half as often.
const RARELY: u32 = 32;

#[derive(Debug)]
pub(super) struct PathMtu {
    /// The configured maximum.
    limit: usize,
    proven: usize,
    /// The size of a full check: Ethernet's on a new path, then the proven one.
    expected: usize,
    /// The largest datagram that was sent since the last round.
    used: usize,
    /// The oldest unanswered check: when it was sent, and its size.
    checking: Option<(Time, usize)>,
    /// Pings sent after that check and answered before it.
    misses: u32,
    /// Rounds left in which larger sizes are probed.
    search: u32,
    rounds: u32,
    logged: usize,
}

impl PathMtu {
    pub(super) fn new() -> PathMtu {
        PathMtu {
            limit: SIZES[SIZES.len() - 1],
            proven: SMALLEST_DATAGRAM,
            expected: ETHERNET,
            used: 0,
            checking: None,
            misses: 0,
            search: 0,
            rounds: 0,
            logged: ETHERNET,
        }
    }

    /// Largest datagram to send.
    pub(super) fn datagram(&self) -> usize {
        self.proven
    }

    pub(super) fn set_limit(&mut self, limit: usize) {
        self.limit = limit.clamp(SMALLEST_DATAGRAM, SIZES[SIZES.len() - 1]);
        self.proven = self.proven.min(self.limit);
        self.expected = self.expected.min(self.limit);
        self.checking.take_if(|(_, size)| *size > self.limit);
    }

    /// Has the next round check that the path still carries a datagram of this size.
    pub(super) fn check_soon(&mut self, size: usize) {
        self.used = self.used.max(size);
    }

    pub(super) fn is_checking(&self) -> bool {
        self.checking.is_some()
    }

    /// False while the size of ordinary ring packets is neither proven nor ruled out.
    fn is_settled(&self) -> bool {
        let searching = self.search > 0 && self.proven < ETHERNET.min(self.limit);
        !self.is_checking() && !searching && self.proven == self.expected
    }

    /// The sizes to probe in this round, ascending. A path that is `seldom` pinged is checked in every round, and is
    /// not probed beyond Ethernet's size.
    pub(super) fn probes(&mut self, seldom: bool, now: Time) -> Vec<usize> {
        self.rounds = self.rounds.wrapping_add(1);
        let used = std::mem::take(&mut self.used);
        let check = match self.checking {
            Some((_, size)) => size,
            None if seldom || self.proven < self.expected => self.expected,
            None if self.rounds.is_multiple_of(RARELY) => self.expected,
            None => used,
        };
        let check = check.min(self.expected);
        let mut sizes = Vec::new();
        if check > SMALLEST_DATAGRAM {
            self.checking.get_or_insert((now, check));
            sizes.push(check);
        }
        if seldom || self.rounds.is_multiple_of(2 * RARELY) {
            self.search = self.search.max(1);
        }
        if self.search > 0 && self.proven == self.expected {
            self.search -= 1;
            let all = SIZES.into_iter().filter(|size| *size < self.limit).chain([self.limit]);
            let larger = all.filter(|size| *size > self.proven);
            match self.proven < ETHERNET {
                true => sizes.extend(larger.filter(|size| *size <= ETHERNET)),
                false => sizes.extend(larger.take(usize::from(!seldom))),
            }
        }
        sizes
    }

    pub(super) fn probe_answered(&mut self, size: usize) {
        let size = size.min(self.limit);
        if self.checking.take_if(|(_, checked)| size >= *checked).is_some() {
            self.misses = 0;
        }
        if size > self.proven {
            (self.proven, self.search) = (size, ATTEMPTS);
            self.expected = self.expected.max(size);
        }
    }

    /// A small ping that was `sent` then has been answered. True if it overtook a check: the next round should not wait.
    pub(super) fn ping_answered(&mut self, sent: Time) -> bool {
        if self.checking.is_none_or(|(since, _)| sent <= since) {
            return false;
        }
        self.misses += 1;
        if self.misses == ATTEMPTS {
            (self.proven, self.expected) = (SMALLEST_DATAGRAM, SMALLEST_DATAGRAM);
            (self.checking, self.misses, self.search) = (None, 0, ATTEMPTS);
        }
        true
    }

    /// The size before and now, when it has settled on another since the last call.
    pub(super) fn poll_change(&mut self) -> Option<(usize, usize)> {
        let changed = self.is_settled() && self.logged != self.proven;
        changed.then(|| (std::mem::replace(&mut self.logged, self.proven), self.proven))
    }
}
