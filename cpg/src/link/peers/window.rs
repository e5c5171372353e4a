//! Limits the number of unanswered pings to peers that are not this node's neighbours in node id order. Each reply
//! allows another ping, which avoids a burst when all nodes ping each other, as at startup.

use crate::identity::NodeId;
use crate::time::Time;
use std::time::Duration;

const PLACES: usize = 4;
/// Least time for which a peer that does not answer keeps its place.
const KEPT: Duration = Duration::from_millis(30);

/// The peers that are being asked, and until when.
#[derive(Debug, Default)]
pub(super) struct Window(Vec<(NodeId, Time)>);

impl Window {
    /// Whether the peer has a place, or gets one.
    pub(super) fn admits(&mut self, peer: NodeId, grace: Duration, now: Time) -> bool {
        self.0.retain(|(_, until)| now < *until);
        let has_place = self.0.iter().any(|(node, _)| *node == peer);
        let gets_place = !has_place && self.0.len() < PLACES;
        if gets_place {
            self.0.push((peer, now + grace.max(KEPT)));
        }
        has_place || gets_place
    }

    pub(super) fn release(&mut self, peer: NodeId) {
        self.0.retain(|(node, _)| *node != peer);
    }

    /// When a place is free at the latest, if none is now.
    pub(super) fn full_until(&self) -> Option<Time> {
        self.0.iter().map(|(_, until)| *until).min().filter(|_| self.0.len() == PLACES)
    }
}
