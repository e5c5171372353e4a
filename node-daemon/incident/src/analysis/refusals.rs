//! Finds the refusals that still apply.

use super::subject::Subject;
use super::timeline::Timeline;
use crate::event::Event;
use crate::refusal::{Obstacle, RefusedAction};

pub(super) fn current(timeline: &Timeline<'_>, subject: &Subject<'_>) -> Vec<RefusedAction> {
    let mut open: Vec<(&String, &RefusedAction)> = Vec::new();
    for (_, entry) in timeline.iter() {
        match &entry.event {
            Event::Refused(refused) if concerns(refused, subject) => {
                open.push((&entry.node, refused))
            }
            Event::RefusalEnded(ended) => open.retain(|(_, refused)| *refused != ended),
            // A DC that is stopped or replaced records no end.
            Event::Started { .. } | Event::Stopped => open.retain(|(dc, _)| **dc != entry.node),
            Event::Decision(_) => open.retain(|(dc, _)| **dc == entry.node),
            _ => {}
        }
    }
    open.into_iter().map(|(_, refused)| refused.clone()).collect()
}

fn concerns(refused: &RefusedAction, subject: &Subject<'_>) -> bool {
    let is_holder = match &refused.obstacle {
        Obstacle::OnlineHolder { holder, .. }
        | Obstacle::OfflineHolder { holder, .. }
        | Obstacle::Unfenced { holder } => subject.has_node(holder),
        Obstacle::NoQuorum | Obstacle::Other => false,
    };
    is_holder || subject.has_node(&refused.node) || subject.has_resource(&refused.resource)
}
