//! Decides when to delay reading data packets briefly, so that they are read in one batch.
//!
//! When all members of a large ring send, as they do after each membership change, every node would otherwise wake once
//! per sender. The token has its own socket, so it still wakes the node immediately, and queued data is read before it.

use crate::scale::is_large;
use crate::time::Time;
use std::time::Duration;

/// Longest delay of a delivery, and less than a peer waits for the answer to a challenge.
const LONGEST: Duration = Duration::from_millis(20);

/// What one turn of the driver has read.
#[derive(Debug, Clone, Copy)]
pub(super) enum Arrival {
    Nothing,
    /// From a member that is so many hops of the token away.
    Data(u32),
    Token {
        on_own_socket: bool,
    },
}

#[derive(Debug, Default)]
pub(super) struct Batching {
    /// False where a firewall sends the token through the data's socket.
    token_wakes: bool,
    /// Data has come since the token's last visit.
    has_data: bool,
    until: Option<Time>,
}

impl Batching {
    /// Until when data does not wake the node.
    pub(super) fn until(&self) -> Option<Time> {
        self.until
    }

    /// Takes the outcome of a turn in a ring of so many members, 0 while there is none.
    pub(super) fn turned(&mut self, arrival: Arrival, members: usize, token: Duration, now: Time) {
        self.until.take_if(|until| *until <= now);
        match arrival {
            _ if !is_large(members) => *self = Batching::default(),
            Arrival::Token { on_own_socket } => {
                *self = Batching { token_wakes: on_own_socket, ..Batching::default() };
            }
            Arrival::Data(hops) if self.has_data && self.token_wakes => {
                // A token that had to wait at every member would still be back in time.
                self.until = Some(now + LONGEST.min(token * hops / (4 * members as u32)));
            }
            Arrival::Data(_) => self.has_data = true,
            Arrival::Nothing => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Arrival::{Data, Nothing, Token};
    use super::*;

    #[test]
    fn only_a_stream_of_data_in_a_large_ring_waits_and_never_the_token() {
        let (own, common) = (Token { on_own_socket: true }, Token { on_own_socket: false });
        let (near, far) = (Data(2), Data(15));
        for (members, arrivals, wait) in [
            (100, &[own, far, near][..], Some(5)),
            (100, &[own, far, far], Some(20)),
            (16, &[own, far, near], None),
            (100, &[own, far], None),
            (100, &[own, far, far, own], None),
            (100, &[own, far, near, Nothing], None),
            (100, &[own, common, far, near], None),
        ] {
            let (mut batching, mut now) = (Batching::default(), Time::ZERO);
            for arrival in arrivals {
                now = now + Duration::from_millis(5);
                batching.turned(*arrival, members, Duration::from_secs(1), now);
            }
            let waits = batching.until().map(|until| until.since(now).as_millis());
            assert_eq!(waits, wait, "{members} members, {arrivals:?}");
        }
    }
}
