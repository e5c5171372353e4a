//! Decides which actions belong in the transition graph, and which earlier actions become their inputs (triggers).

use crate::actions::Graph;
use crate::actions::action::Action;
use crate::actions::order::Order;
use crate::cluster::situation::Situation;
use crate::model::task::Task;

/// Returns true if the action belongs in the graph.
pub fn belongs(graph: &Graph<'_, '_>, a: &Action<'_>) -> bool {
    if !a.runnable() || (a.optional() && !a.forced()) {
        return false;
    }
    if let Some(r) = a.resource {
        let recurring =
            a.key.interval_ms() > 0 || a.meta("interval").is_some_and(|interval| interval != "0");
        if !graph.is_managed(r) && a.task != Task::Monitor && !recurring {
            return false;
        }
    }
    if a.pseudo() || matches!(a.task, Task::Stonith | Task::DoShutdown) {
        return true;
    }
    let Some(node) = a.node else {
        return false;
    };
    a.on_dc()
        || (graph.cluster.is_guest(node) && !graph.presence(node).remote_reset)
        || (graph.presence(node).is_sound())
}

/// Whether an earlier action becomes an input (trigger) of a later action in the transition graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Trigger,
    Ignored,
    /// The earlier action is not an input, and the ordering is permanently disabled.
    Disabled,
}

/// Returns true if `then` waits for the earlier action.
pub fn is_trigger(
    graph: &Graph<'_, '_>,
    first: &Action<'_>,
    flags: Order,
    then: &Action<'_>,
) -> bool {
    judge(graph, first, flags, then) == Verdict::Trigger
}

/// Decides whether an earlier action becomes an input (trigger) of a later action in the transition graph. The first
/// matching condition determines the result.
pub fn judge(
    graph: &Graph<'_, '_>,
    first: &Action<'_>,
    flags: Order,
    then: &Action<'_>,
) -> Verdict {
    use Verdict::{Disabled, Ignored, Trigger};

    if flags.is_empty() {
        return Ignored;
    }
    let weak = Order::ORDER | Order::FIRST_GRAPHS_THEN | Order::THEN_GRAPHS_FIRST;
    if !first.runnable()
        && (weak.contains(flags) || flags.intersects(Order::MIN | Order::NEEDS_MIGRATABLE_THEN))
    {
        return Ignored;
    }
    if flags.contains(Order::IF_FIRST_UNMIGRATABLE) && first.migratable() {
        return Ignored;
    }
    let f_is_stop = first.key.is_op(Task::Stop);
    if flags == Order::ORDER && first.migratable() && f_is_stop {
        return Ignored;
    }
    if flags == Order::LOAD {
        let in_graph = match then.resource {
            Some(r) if then.task == Task::MigrateTo => first.node == graph.assigned(r),
            _ => first.node == then.node && first.required(),
        };
        if !in_graph {
            return Disabled;
        }
        if then.resource.is_some() && then.task == Task::MigrateTo {
            return Trigger;
        }
    }
    if flags == Order::REQ_SAME_NODE {
        let differ = first.node.is_some() && then.node.is_some() && first.node != then.node;
        return if differ || first.optional() { Disabled } else { Trigger };
    }
    if f_is_stop
        && first.resource.is_some()
        && first.resource != then.resource
        && first.resource.is_some_and(|r| graph.has_failed(r) && !graph.is_managed(r))
        && then.resource.is_some_and(|r| graph.resource(r).is_clone())
    {
        return Ignored;
    }
    if first.optional() && !first.forced() && !first.in_graph && !belongs(graph, first) {
        return Ignored;
    }
    Trigger
}
