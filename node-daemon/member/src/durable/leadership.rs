//! A node's leadership as other threads see it. It ends by the clock, whatever the node's own thread does. No I/O.

use std::time::Duration;

use super::FencingToken;
use super::core::Lease;

/// An uninterrupted time as the leader. A lease that lapses and is renewed has the same token in a new period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Period {
    number: u64,
    pub token: FencingToken,
}

#[derive(Default)]
pub(super) struct Leadership {
    /// The lease that the node's thread has published last.
    pub lease: Option<Lease>,
    current: Option<Period>,
    periods: u64,
}

impl Leadership {
    /// As of the last call to [`Leadership::end_if_over`].
    pub fn current(&self) -> Option<Period> {
        self.current
    }

    /// Ends the period unless the lease covers it, and returns whether it did.
    pub fn end_if_over(&mut self, now: Duration) -> bool {
        let token = self.lease.and_then(|lease| lease.token_at(now));
        self.current.take_if(|period| Some(period.token) != token).is_some()
    }

    /// Begins a period if there is a lease and no period, and returns its token.
    pub fn begin_if_due(&mut self, now: Duration) -> Option<FencingToken> {
        let token = self.lease.filter(|_| self.current.is_none())?.token_at(now)?;
        self.periods += 1;
        self.current = Some(Period { number: self.periods, token });
        Some(token)
    }
}
