//! The `migratable` flag: the action is part of a live migration, or does not prevent one.

use super::Link;
use super::conditions::{is_required_while_promoted, restarts};
use crate::actions::Graph;
use crate::actions::action::Action;
use crate::actions::flags::Event;
use crate::actions::order::Order;

#[inline(always)]
pub(super) fn rule(graph: &Graph<'_, '_>, action: &Action<'_>, event: Event) -> Option<bool> {
    let lost_if = |condition: bool| condition.then_some(false);
    match event {
        Event::Migrates | Event::NothingRestarts => Some(true),
        _ if !action.migratable() => None,
        Event::Before(link) => lost_if(lost_to_later(graph, action, link)),
        Event::After(Link { kind: Order::FIRST_BLOCKS, first, .. }) => lost_if(!first.runnable),
        Event::After(Link { kind: Order::FALLBACK, other, .. }) => {
            lost_if(!graph.actions[other].runnable())
        }
        _ => None,
    }
}

fn lost_to_later(graph: &Graph<'_, '_>, first: &Action<'_>, link: Link) -> bool {
    let then = &graph.actions[link.other];
    let bound = match link.kind {
        Order::RESTART => restarts(graph, first, then),
        Order::THEN_REQ => then.required() && link.first.migratable,
        Order::PROMOTED_THEN_REQ => is_required_while_promoted(graph, then),
        _ => false,
    };
    bound && !then.migratable()
}
