//! Incidents of one link among several. The loss of all links is the loss of a node.

use std::collections::{BTreeMap, BTreeSet};

use super::cases::Cases;
use super::timeline::Timeline;
use crate::event::{DEVICE_LINK, Event};
use crate::report::{Cause, Unavailable};

/// The links that are down, by number.
pub(super) type Links = BTreeMap<u8, DownLink>;

pub(super) struct DownLink {
    case: usize,
    outage: usize,
    between: BTreeSet<[String; 2]>,
}

/// Whether the ring became steady again before the last link to the peer failed, too.
fn peer_stays_reachable(timeline: &Timeline<'_>, index: usize, peer: &str, link: u8) -> bool {
    let outcome = timeline.next_of_node(index).find_map(|(_, entry)| match &entry.event {
        Event::Steady { .. } => Some(true),
        Event::Link { peer: other, working: 0, .. } if other == peer => Some(false),
        Event::Started { .. } => Some(false),
        Event::Quorum { quorate: false, .. } | Event::Stopped if link == DEVICE_LINK => Some(false),
        _ => None,
    });
    outcome == Some(true)
}

impl Cases {
    pub(super) fn link(&mut self, timeline: &Timeline<'_>, index: usize) {
        let entry = &timeline[index];
        let Event::Link { peer, link, up, working } = &entry.event else { return };
        let mut pair = [entry.node.clone(), peer.clone()];
        pair.sort();
        if *up {
            self.link_up(index, *link, &pair);
        } else if *working > 0 && peer_stays_reachable(timeline, index, peer, *link) {
            self.link_down(timeline, index, *link, pair);
        }
    }

    fn link_down(&mut self, timeline: &Timeline<'_>, index: usize, link: u8, pair: [String; 2]) {
        let mut down = self.links.remove(&link).unwrap_or_else(|| {
            let case = self.open(Cause::LinkDown { link, between: Vec::new() }, index);
            let node = &timeline[index].node;
            let outage =
                self.begin_outage(case, Unavailable::Link { link }, node, timeline.time(index));
            DownLink { case, outage, between: BTreeSet::new() }
        });
        let case = &mut self.all[down.case];
        if down.between.insert(pair.clone()) {
            case.steps.insert(index);
        }
        if let Cause::LinkDown { between, .. } = &mut case.cause
            && let Err(position) = between.binary_search(&pair)
        {
            case.nodes.extend(pair.clone());
            between.insert(position, pair);
        }
        self.links.insert(link, down);
    }

    fn link_up(&mut self, index: usize, link: u8, pair: &[String; 2]) {
        let Some(down) = self.links.get_mut(&link) else { return };
        if down.between.remove(pair) {
            self.all[down.case].steps.insert(index);
        }
        if down.between.is_empty() {
            self.outages[down.outage].end = Some(index);
            self.links.remove(&link);
        }
    }
}
