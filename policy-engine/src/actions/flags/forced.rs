//! `forced`: the action is part of the transition even if it is optional.

use super::Link;
use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;

#[inline(always)]
pub(super) fn rule(graph: &Graph<'_, '_>, event: Event) -> Option<bool> {
    let forced = match event {
        Event::Announced => true,
        Event::DirectlyBefore { kinds, then_required, .. } => {
            kinds.contains(Order::THEN_GRAPHS_FIRST) && then_required
        }
        Event::DirectlyAfter(Link { other, kind, first }) => {
            kind.contains(Order::FIRST_GRAPHS_THEN)
                && !first.optional
                && graph.actions[other].runnable()
        }
        _ => false,
    };
    forced.then_some(true)
}
