//! Relays short packets from member to member ahead of the token, instead of broadcasting each from its sender.
//!
//! After a membership change, in an election and before fencing, every member sends a few bytes. Broadcasting them
//! takes members² datagrams; bundles take far fewer, and wake a member only when the token does. Each member still has
//! all packets when the token arrives, and lost packets are retransmitted as usual.

use crate::environment::Environment;
use crate::identity::NodeId;
use crate::scale::is_large;
use crate::wire::{Bundle, Data, Token};

/// Most packets of one visit that are relayed. A member that has more sends them to all, behind the token.
const MOST: u32 = 16;
/// Bytes of a bundle. The links cut it into equal datagrams, which the kernel takes in one call.
const LONGEST: usize = 32 << 10;
/// Bytes of a packet that is relayed.
const SHORT: usize = 1500;
/// Visits without relaying after a loss: a lost bundle is missed by all later members.
const WARY: u32 = 1000;

#[derive(Debug, Default)]
pub(super) struct Relay {
    /// For the successor.
    waiting: Vec<Data>,
    wary: u32,
}

impl Relay {
    pub(super) fn visited(&mut self, token: &Token) {
        self.wary = if token.requests.is_empty() { self.wary.saturating_sub(1) } else { WARY };
    }

    /// Whether the short ones of so many packets are to go this way in this visit.
    pub(super) fn takes(&self, packets: u32, members: usize) -> bool {
        is_large(members) && self.wary == 0 && packets <= MOST
    }

    pub(super) fn is_short(data: &Data) -> bool {
        data.encoded().len() <= SHORT
    }

    pub(super) fn carry(&mut self, data: Data) {
        self.waiting.push(data);
    }

    pub(super) fn pass(&mut self, env: &mut Environment, successor: NodeId) {
        let (mut bundle, mut length) = (Bundle::default(), 0);
        for data in self.waiting.drain(..).filter(|data| data.originator != successor) {
            let more = Bundle::OVERHEAD + data.encoded().len();
            if length > 0 && length + more > LONGEST {
                env.send_encoded(successor, std::mem::take(&mut bundle).encode());
                length = 0;
            }
            length += more;
            bundle.0.push(data);
        }
        if length > 0 {
            env.send_encoded(successor, bundle.encode());
        }
    }
}
