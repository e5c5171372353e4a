//! What the answers to pings show of this node's membership, even while no token circulates.

use super::{Links, PeerState};
use crate::identity::NodeId;
use crate::link::LinkConfiguration;
use crate::time::Time;
use std::time::Duration;

/// The last byte of a ping or an answer: whether the receiver is in the sender's installed ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// Releases up to 0.3.0 send no such byte, or padding.
    Unstated = 0,
    Member = 1,
    Outsider = 2,
}

impl Standing {
    pub(super) fn decode(rest: &[u8]) -> Standing {
        match rest.first() {
            None | Some(0) => Standing::Unstated,
            Some(1) => Standing::Member,
            Some(_) => Standing::Outsider,
        }
    }
}

impl PeerState {
    pub(super) fn is_older_member(&self) -> bool {
        self.is_member && matches!(self.answer, Some((_, Standing::Unstated)))
    }

    pub(super) fn standing(&self) -> Standing {
        if self.is_member { Standing::Member } else { Standing::Outsider }
    }
}

/// The contact with another member of the last installed ring.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Contact {
    /// That member.
    pub node: NodeId,
    /// It answers pings, and is not known to have excluded this node.
    pub confirms: bool,
    /// It runs release 0.3.0 or earlier, which excludes a node on an ICMP error.
    pub excludes_early: bool,
}

impl Links {
    pub(crate) fn configuration(&self) -> &LinkConfiguration {
        &self.configuration
    }

    /// `members` are sorted.
    pub(crate) fn set_members(&mut self, members: &[NodeId]) {
        for peer in &mut self.peers {
            peer.is_member = members.binary_search(&peer.node).is_ok();
        }
        self.has_older_member = self.peers.iter().any(PeerState::is_older_member);
    }

    /// How long a peer may be silent at present.
    pub(crate) fn tolerance(&self) -> Duration {
        let limit = self.silence_beside_older.filter(|_| self.has_older_member);
        self.configuration.silence.min(limit.unwrap_or(Duration::MAX))
    }

    /// Nothing was received for so long: however the last sign of life fell, the peer was silent for the tolerance.
    pub(super) fn patience(&self) -> Duration {
        self.tolerance() + self.configuration.pulse()
    }

    /// An answer that is older than `validity` confirms nothing.
    pub(crate) fn contacts(&self, validity: Duration, now: Time) -> impl Iterator<Item = Contact> {
        let members = self.peers.iter().filter(|peer| peer.is_member);
        let confirms = move |peer: &PeerState| {
            peer.answer.is_some_and(|(at, standing)| {
                standing != Standing::Outsider && now.since(at) <= validity
            })
        };
        // In a large cluster the neighbours stand in for the peers that are not being pinged.
        let has_neighbour = members.clone().any(|peer| !peer.distant && confirms(peer));
        members.map(move |peer| Contact {
            node: peer.node,
            confirms: confirms(peer) || peer.rests() && has_neighbour,
            excludes_early: peer.is_older_member(),
        })
    }
}
