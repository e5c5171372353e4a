//! The conditions for the ordering types that change more than one action flag.

use crate::actions::Graph;
use crate::actions::action::Action;
use crate::cluster::situation::Situation;
use crate::model::role::Role;
use crate::model::task::Task;

/// `RESTART`: the later action, of a primitive, is required, or is the resource's own start and
/// cannot run.
pub(super) fn restarts(graph: &Graph<'_, '_>, first: &Action<'_>, then: &Action<'_>) -> bool {
    let cannot_start = |r| !then.runnable() && graph.is_managed(r) && first.resource == Some(r);
    then.plain && then.resource.is_some_and(|r| then.required() || cannot_start(r))
}

/// `PROMOTED_THEN_REQ`.
pub(super) fn is_required_while_promoted(graph: &Graph<'_, '_>, then: &Action<'_>) -> bool {
    then.required() && then.resource.is_some_and(|r| graph.current_role_of(r) == Role::Promoted)
}

/// `ASYM`: the first action cannot run, and the later one's resource is not yet where that leads.
pub(super) fn waits_in_vain(graph: &Graph<'_, '_>, first: &Action<'_>, then: &Action<'_>) -> bool {
    let Some(r) = then.resource.filter(|_| !first.runnable()) else { return false };
    let role = graph.current_role_of(r);
    let is_there = match then.task {
        Task::Stop => role == Role::Stopped,
        Task::Start => {
            role >= Role::Started && then.node.is_some_and(|n| graph.resource(r).active_on == [n])
        }
        _ => false,
    };
    then.required() || !is_there
}
