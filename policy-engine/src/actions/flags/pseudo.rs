//! `pseudo`: the action is not executed. It completes as soon as all its inputs have completed.

use super::Link;
use crate::actions::Graph;
use crate::actions::action::Action;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::model::task::Task;

#[inline(always)]
pub(super) fn rule(graph: &Graph<'_, '_>, action: &Action<'_>, event: Event) -> Option<bool> {
    match event {
        Event::Marker | Event::ImpliedByFencing | Event::AlreadyDone => Some(true),
        // A migration stands for the start on its target, unless it turns out to be impossible.
        Event::Migrates => (action.task == Task::Start).then_some(true),
        Event::After(Link { kind: Order::FALLBACK, other, .. }) => {
            (!graph.actions[other].runnable()).then_some(false)
        }
        _ => None,
    }
}
