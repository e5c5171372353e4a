//! The `optional` flag: the action does not have to be executed. An action that is not optional is called required.

use super::Link;
use super::conditions::{is_required_while_promoted, restarts, waits_in_vain};
use crate::actions::Graph;
use crate::actions::action::Action;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::cluster::situation::Situation;
use crate::model::task::Task;

#[inline(always)]
pub(super) fn rule(graph: &Graph<'_, '_>, action: &Action<'_>, event: Event) -> Option<bool> {
    let required_if = |condition: bool| condition.then_some(false);
    let optional_if = |condition: bool| condition.then_some(true);
    match event {
        Event::Requested { unmanaged: true, .. } if !action.pseudo() && !recurs(action) => {
            Some(true)
        }
        Event::Requested { optional, .. } => required_if(!optional),
        Event::Needed => Some(false),
        Event::Starts => required_if(action.runnable()),
        Event::FoundInactive => Some(true),
        Event::LeftWithoutNode => required_if(action.task == Task::Stop),
        Event::WatchesAfter(stop) => {
            optional_if(graph.actions[stop].required() && !graph.is_managed(action.resource?))
        }
        Event::Before(link) => {
            required_if(action.optional() && required_by_later(graph, action, link))
        }
        Event::After(link) => {
            required_if(action.optional() && required_by_earlier(graph, action, link))
        }
        Event::YieldsTo(then) => optional_if(graph.actions[then].required()),
        Event::Part { state, .. } => required_if(!state.optional),
        _ => None,
    }
}

fn recurs(action: &Action<'_>) -> bool {
    action.key.interval_ms() > 0 || action.meta("interval").is_some()
}

fn required_by_later(graph: &Graph<'_, '_>, first: &Action<'_>, link: Link) -> bool {
    let then = &graph.actions[link.other];
    match link.kind {
        Order::RESTART => restarts(graph, first, then) && (first.runnable() || then.required()),
        Order::THEN_REQ => first.resource.is_some() && then.required() && !link.first.optional,
        Order::PROMOTED_THEN_REQ => is_required_while_promoted(graph, then),
        Order::NEEDS_MIGRATABLE_THEN => then.required(),
        _ => false,
    }
}

fn required_by_earlier(graph: &Graph<'_, '_>, then: &Action<'_>, link: Link) -> bool {
    let first = &graph.actions[link.other];
    match link.kind {
        Order::FIRST_REQ => {
            !link.first.optional && (!first.migratable() || then.resource.is_none())
        }
        Order::ASYM => waits_in_vain(graph, first, then),
        _ => false,
    }
}
