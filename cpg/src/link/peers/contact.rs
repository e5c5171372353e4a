//! What the answers to pings show of this node's membership, even while no token circulates.

use super::{Links, PeerState};
use crate::identity::NodeId;
use crate::link::LinkConfiguration;
use crate::time::Time;
use std::time::Duration;

/// The last byte of a ping or an answer: whether the receiver is in the sender's installed ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    Member = 1,
    Outsider = 2,
}

impl Standing {
    pub(super) fn decode(rest: &[u8]) -> Standing {
        if rest.first() == Some(&(Standing::Member as u8)) {
            Standing::Member
        } else {
            Standing::Outsider
        }
    }
}

impl PeerState {
    pub(super) fn standing(&self) -> Standing {
        if self.is_member { Standing::Member } else { Standing::Outsider }
    }
}

/// The contact with another member of the last installed ring.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Contact {
    /// That member.
    pub node: NodeId,
    /// It answers pings, and is not known to have excluded this node.
    pub confirms: bool,
    /// When this node sent the latest ping that it answered with this node in its ring.
    pub confirmed: Time,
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
    }

    /// When the last ping arrived that one of these nodes sent as a member. `None` if one is no longer a peer.
    pub(crate) fn last_ping_of(&self, nodes: &[NodeId]) -> Option<Time> {
        let pinged = |node: &NodeId| Some(self.peers[self.peer(*node)?].pinged);
        nodes.iter().try_fold(Time::ZERO, |last, node| Some(last.max(pinged(node)?)))
    }

    /// Nothing was received for so long: however the last sign of life fell, the peer was silent for the tolerance.
    pub(super) fn patience(&self) -> Duration {
        self.configuration.silence + self.configuration.pulse()
    }

    /// An answer that is older than `validity` confirms nothing.
    pub(crate) fn contacts(&self, validity: Duration, now: Time) -> impl Iterator<Item = Contact> {
        let members = self.peers.iter().filter(|peer| peer.is_member);
        let confirms = move |peer: &PeerState| {
            peer.answer.is_some_and(|(at, standing)| {
                standing == Standing::Member && now.since(at) <= validity
            })
        };
        // In a large cluster the neighbours stand in for the peers that are not being pinged.
        let has_neighbour = members.clone().any(|peer| !peer.distant && confirms(peer));
        members.map(move |peer| Contact {
            node: peer.node,
            confirmed: peer.confirmed,
            confirms: confirms(peer) || peer.rests() && has_neighbour,
        })
    }
}
