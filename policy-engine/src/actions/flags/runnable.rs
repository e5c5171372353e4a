//! `runnable`: nothing keeps the action from being executed.

use super::Link;
use super::conditions::{restarts, waits_in_vain};
use crate::actions::Graph;
use crate::actions::action::{Action, Needs};
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::cluster::demand::{Reach, Site};
use crate::cluster::history::entry::rc;
use crate::cluster::options::NoQuorumPolicy;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::role::Role;
use crate::model::task::Task;

#[inline(always)]
pub(super) fn rule(graph: &Graph<'_, '_>, action: &Action<'_>, event: Event) -> Option<bool> {
    let blocked_if = |condition: bool| condition.then_some(false);
    let is_blocked = |other: ActionId| !graph.actions[other].runnable();
    match event {
        Event::Requested { admission, .. } => match admission {
            Admission::AsBefore => None,
            Admission::Unconditional { possible } => Some(possible),
            Admission::Granted | Admission::OnlyUnpromoted => Some(true),
            Admission::NoNode | Admission::NoQuorum(_) => Some(false),
        },
        Event::Stops => blocked_if(!graph.is_managed(action.resource?)),
        Event::LeftWithoutNode => blocked_if(needs_active_resource(action)),
        Event::Watches(start) => {
            blocked_if(start.is_some_and(is_blocked) || !graph.presence(action.node?).is_sound())
        }
        Event::WatchesAfter(stop) => blocked_if(is_blocked(stop)),
        Event::Marker | Event::ImpliedByFencing => Some(true),
        Event::Concludes { possible } => Some(possible),
        Event::Before(link) => blocked_if(blocked_by_later(graph, action, link)),
        Event::After(link) => blocked_if(blocked_by_earlier(graph, action, link)),
        Event::DirectlyAfter(link) => blocked_if(follows_blocked_stop(graph, link)),
        Event::Counted(_, count) => (count >= action.min_inputs).then_some(true),
        Event::Part { state, awaited, .. } => blocked_if(awaited && !state.runnable),
        Event::NotStartable | Event::Recount | Event::NoPartRuns(_) | Event::PrimaryBlocked(_) => {
            Some(false)
        }
        _ => None,
    }
}

/// Starts, and recurring operations other than monitors with `role=Stopped`.
fn needs_active_resource(action: &Action<'_>) -> bool {
    match action.task {
        Task::Start => true,
        Task::Stop => false,
        _ => action.key.interval_ms() > 0 && action.target_rc != Some(rc::NOT_RUNNING),
    }
}

fn blocked_by_later(graph: &Graph<'_, '_>, first: &Action<'_>, link: Link) -> bool {
    let then = &graph.actions[link.other];
    match link.kind {
        Order::THEN_REQ => first.resource.is_none() && first.required() && then.required(),
        Order::NEEDS_MIGRATABLE_THEN => !(then.migratable() && then.runnable()),
        _ => false,
    }
}

fn blocked_by_earlier(graph: &Graph<'_, '_>, then: &Action<'_>, link: Link) -> bool {
    let first = &graph.actions[link.other];
    match link.kind {
        Order::FIRST_BLOCKS => !link.first.runnable,
        Order::RESTART => first.required() && !first.runnable() && restarts(graph, first, then),
        Order::ASYM => waits_in_vain(graph, first, then),
        _ => false,
    }
}

/// Is the action bound to the stop of a resource that waits for a person?
fn follows_blocked_stop(graph: &Graph<'_, '_>, link: Link) -> bool {
    let first = &graph.actions[link.other];
    link.kind.intersects(Order::FIRST_REQ | Order::THEN_REQ | Order::RESTART)
        && first.task == Task::Stop
        && !first.runnable()
        && first.resource.is_some_and(|r| !graph.is_managed(r) && graph.resource(r).flags.blocked)
}

/// Whether node state and quorum allow an action. Re-evaluated on every request.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Admission {
    AsBefore,
    /// The action has no node, or its node is down or still joining the cluster.
    NoNode,
    /// The action is allowed, because it requires neither quorum nor fencing.
    Unconditional {
        possible: bool,
    },
    Granted,
    /// `no-quorum-policy=demote`: the resource may run, but not be promoted.
    OnlyUnpromoted,
    /// The action is not allowed without quorum. Holds the reason shown in the transition summary.
    NoQuorum(&'static str),
}

impl Admission {
    pub fn of(graph: &Graph<'_, '_>, action: &Action<'_>, site: Option<Site>) -> Admission {
        let Some(r) = action.resource.filter(|_| !action.pseudo()) else {
            return Admission::AsBefore;
        };
        match site.map(|site| site.reach) {
            None => Admission::NoNode,
            Some(Reach::Down | Reach::Joining) if !action.on_dc() => Admission::NoNode,
            Some(reach) if action.needs == Needs::Nothing => {
                Admission::Unconditional { possible: reach != Reach::Stranded }
            }
            Some(_) if graph.cluster.quorate => Admission::Granted,
            Some(_) => without_quorum(graph, r),
        }
    }
}

/// May a resource be started or promoted in a partition without quorum?
fn without_quorum(graph: &Graph<'_, '_>, r: ResourceId) -> Admission {
    let role = graph.current_role(r);
    let active = graph.leaves(r).iter().all(|leaf| !graph.resource(*leaf).active_on.is_empty());
    match graph.cluster.options.no_quorum_policy {
        NoQuorumPolicy::Ignore | NoQuorumPolicy::Fence => Admission::Granted,
        NoQuorumPolicy::Freeze if active && graph.next_role(r) <= role => Admission::AsBefore,
        NoQuorumPolicy::Freeze => Admission::NoQuorum("quorum freeze"),
        NoQuorumPolicy::Demote if role >= Role::Unpromoted => Admission::OnlyUnpromoted,
        NoQuorumPolicy::Demote | NoQuorumPolicy::Stop => Admission::NoQuorum("no quorum"),
    }
}
