//! The reason recorded for the summary and for explanations when an ordering changes a flag.

use super::Flags;
use crate::actions::Graph;
use crate::actions::action::Action;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::trace::By;
use crate::cluster::situation::Situation;
use crate::model::ids::ActionId;

/// Records why an action no longer has the flags `before`. For the summary the first reason stays.
pub(super) fn record(graph: &mut Graph<'_, '_>, id: ActionId, event: Event, before: Flags) {
    let Some(by) = cause(event) else { return };
    let action = &graph.actions[id];
    graph.trace.acted(id, before, action.flags, by);
    if action.reason.is_none()
        && let Some(text) = text(graph, action, event, before)
    {
        graph.set_reason(id, text, false);
    }
}

fn cause(event: Event) -> Option<By> {
    Some(match event {
        Event::Before(link) | Event::After(link) | Event::DirectlyAfter(link) => {
            By::Relation(link.other, link.kind)
        }
        Event::DirectlyBefore { then, kinds, .. } => By::Relation(then, kinds),
        Event::YieldsTo(then) => By::Relation(then, Order::THEN_CANCELS_FIRST),
        Event::Counted(first, _) => By::Relation(first, Order::MIN),
        Event::Part { part, .. } | Event::NoPartRuns(part) => By::Part(part),
        Event::PrimaryBlocked(primary) => By::Colocation(primary),
        _ => return None,
    })
}

/// A reason such as "required web start". Actions of one resource do not name each other.
fn text(graph: &Graph<'_, '_>, action: &Action<'_>, event: Event, before: Flags) -> Option<String> {
    let own = action.resource?;
    let blocked = before.runnable && !action.runnable();
    let required = before.optional && action.required();
    let (word, link) = match event {
        Event::PrimaryBlocked(primary) => {
            return Some(format!("colocation with {}", graph.resource(primary).id));
        }
        Event::Before(link) if required && !blocked => ("required", link),
        Event::Before(link) => ("unmigrateable", link),
        Event::After(link) if blocked || link.kind == Order::ASYM => ("unrunnable", link),
        Event::After(link) if required => ("required", link),
        _ => return None,
    };
    let other = &graph.actions[link.other];
    let task = graph.task_text(other);
    match other.resource {
        Some(r) if r == own => None,
        Some(r) => Some(format!("{word} {} {task}", graph.resource(r).id)),
        None => Some(format!("{word} {task}")),
    }
}
