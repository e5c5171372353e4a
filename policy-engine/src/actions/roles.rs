//! Actions that bring a primitive from its current role to the next: stop, start, promote, demote.

use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::cluster::resource::{Migration, MultipleActive};
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Level;
use crate::model::role::Role;
use crate::model::task::{Key, Task};

/// Creates all actions of a primitive.
pub fn create(graph: &mut Graph<'_, '_>, r: ResourceId) {
    let plan = Plan::make(graph, r);
    restart_walk(graph, r, plan.need_stop, plan.need_promote);
    role_walk(graph, r);
    super::recurring::create(graph, r);
    if plan.migrate {
        super::migration::create(graph, r, plan.current);
    }
}

/// How a primitive gets to its next state: by migration, by a restart, or by a change of role
/// alone.
struct Plan {
    need_stop: bool,
    need_promote: bool,
    migrate: bool,
    current: Option<NodeId>,
}

impl Plan {
    fn make(graph: &mut Graph<'_, '_>, r: ResourceId) -> Plan {
        stop_dangling_sources(graph, r);
        let (current, all, clean) = graph.current_node_and_counts(r);
        let assigned = graph.assigned(r);
        let started = graph.next_role(r) >= Role::Started;
        let moving = matches!((current, assigned), (Some(c), Some(a)) if c != a) && started;
        let mut plan = Plan { need_stop: false, need_promote: false, migrate: false, current };
        if moving {
            plan.migrate = super::migration::allowed(graph, r, current);
            plan.need_stop = true;
        }
        plan.check_partial_migration(graph, r, all, clean, assigned);
        if graph.resource(r).flags.start_pending
            && let Some(node) = assigned
        {
            let start = graph.request(r, Task::Start, 0, Some(node), true);
            graph.update(start, Event::Announced);
        }
        if !moving {
            plan.judge_staying(graph, r, assigned);
        }
        plan
    }

    fn check_partial_migration(
        &mut self,
        graph: &mut Graph<'_, '_>,
        r: ResourceId,
        all: usize,
        clean: usize,
        assigned: Option<NodeId>,
    ) {
        let res = graph.resource(r);
        let partial = graph.partial_migration(r);
        let going_on = self.migrate
            && all == 2
            && partial
                .is_some_and(|m| self.current == Some(m.source) && assigned == Some(m.target));
        let mut multiply_active = false;
        if going_on {
            // The migration was interrupted and continues.
        } else if partial.is_some() {
            self.need_stop = true;
            self.migrate = false;
            graph.abandon_migration(r);
        } else {
            multiply_active = if res.requires.fencing { all > 1 } else { clean > 1 };
        }
        let policy = graph.resource(r).multiple_active;
        graph.set_stops_unexpected(r, multiply_active && policy == MultipleActive::StopUnexpected);
        if !multiply_active {
            return;
        }
        let text = format!("Resource {} is active on {all} nodes", graph.resource(r).id);
        graph.notes.message(Level::Warning, text);
        self.need_stop |=
            matches!(policy, MultipleActive::StopStart | MultipleActive::StopUnexpected);
    }

    fn judge_staying(
        &mut self,
        graph: &mut Graph<'_, '_>,
        r: ResourceId,
        assigned: Option<NodeId>,
    ) {
        let res = graph.resource(r);
        if graph.has_failed(r) {
            if graph.must_stop(r) {
                self.need_stop = true;
            } else if graph.next_role(r) == Role::Promoted {
                self.need_promote = true;
            }
        } else if res.flags.blocked {
            self.need_stop = true;
        } else if graph.current_role(r) > Role::Started
            && self.current.is_some()
            && assigned.is_some()
        {
            let start = graph.request(r, Task::Start, 0, assigned, true);
            if graph.actions[start].required() {
                self.need_stop = true;
            }
        }
    }
}

fn stop_dangling_sources(graph: &mut Graph<'_, '_>, r: ResourceId) {
    for &node in &graph.cluster.resource(r).dangling_sources {
        let stop = graph.request(r, Task::Stop, 0, Some(node), false);
        graph.actions[stop].migration_abort = true;
    }
}

/// Creates the actions of a restart, down to Stopped and up again, for every active resource. They
/// are optional unless it has to restart; orderings may make them required later.
fn restart_walk(graph: &mut Graph<'_, '_>, r: ResourceId, need_stop: bool, need_promote: bool) {
    let sparing = graph.stops_unexpected(r);
    let current = graph.current_role(r);
    let assigned = graph.assigned(r);
    let mut role = current;
    while role > Role::Stopped {
        let next = next_step(role, Role::Stopped);
        step(graph, r, role, next, assigned, Manner { optional: !need_stop, sparing });
        role = next;
    }
    while current <= graph.next_role(r) && role != current && !graph.resource(r).flags.blocked {
        let next = next_step(role, current);
        let required = need_stop || (next == Role::Promoted && need_promote);
        if !step(graph, r, role, next, assigned, Manner { optional: !required, sparing }) {
            break;
        }
        role = next;
    }
}

/// Creates the actions from the current role to the next one.
fn role_walk(graph: &mut Graph<'_, '_>, r: ResourceId) {
    let assigned = graph.assigned(r);
    let mut role = graph.current_role(r);
    loop {
        let target = graph.next_role(r);
        if role == target {
            break;
        }
        let next = next_step(role, target);
        if !step(graph, r, role, next, assigned, Manner { optional: false, sparing: false }) {
            break;
        }
        role = next;
    }
}

/// The role to be reached next on the way from one role to another. A pair that has none stays
/// where it is.
fn next_step(from: Role, target: Role) -> Role {
    use Role::{Promoted, Started, Stopped, Unknown, Unpromoted};
    let target = if target == Unknown { Stopped } else { target };
    match (from, target) {
        (Unknown, _) => Stopped,
        (Stopped, Started) => Started,
        (Stopped, Unpromoted | Promoted) => Unpromoted,
        (Started, Stopped) => Stopped,
        (Started, Unpromoted) => Unpromoted,
        (Started, Promoted) => Promoted,
        (Unpromoted, Stopped | Started) => Stopped,
        (Unpromoted, Promoted) => Promoted,
        (Promoted, Stopped | Started | Unpromoted) => Unpromoted,
        (same, _) => same,
    }
}

/// Creates the action for one change of role. Returns false if there is none, which ends the walk.
fn step(
    graph: &mut Graph<'_, '_>,
    r: ResourceId,
    from: Role,
    to: Role,
    node: Option<NodeId>,
    manner: Manner,
) -> bool {
    use Role::{Promoted, Started, Stopped, Unknown, Unpromoted};
    match (from, to) {
        (Unknown, Stopped) | (Started, Stopped) | (Unpromoted, Stopped | Started) => {
            stop(graph, r, manner);
        }
        (Stopped, Started | Unpromoted) => start(graph, r, node, manner),
        (Started | Unpromoted, Promoted) => promote(graph, r, node, manner),
        (Promoted, _) if to < Promoted => demote(graph, r, manner),
        _ => return false,
    }
    true
}

/// How the actions of a change of role are requested.
#[derive(Clone, Copy)]
struct Manner {
    optional: bool,
    /// A restart that leaves the assigned node out (`multiple-active=stop_unexpected`).
    sparing: bool,
}

impl Manner {
    fn spares(self, graph: &Graph<'_, '_>, r: ResourceId, node: NodeId) -> bool {
        self.sparing && graph.next_role(r) > Role::Stopped && graph.assigned(r) == Some(node)
    }
}

fn stop(graph: &mut Graph<'_, '_>, r: ResourceId, manner: Manner) {
    for &node in &graph.cluster.resource(r).active_on {
        if manner.spares(graph, r, node) {
            continue;
        }
        let assigned = graph.assigned(r);
        let mut optional = manner.optional;
        if let Some(Migration { target, .. }) = graph.partial_migration(r) {
            if target == node && assigned == Some(node) {
                continue;
            }
            optional = false;
        }
        let stop = graph.request(r, Task::Stop, 0, Some(node), optional);
        if assigned.is_none() {
            graph.set_reason(stop, "node availability", true);
        } else if manner.sparing {
            graph.set_reason(stop, "being multiply active", true);
        }
        graph.update(stop, Event::Stops);
        if graph.resource(r).requires.unfencing {
            let on = graph.fencing_action(node, Some("on"));
            graph.actions.relate(stop, on, Order::THEN_REQ);
        }
    }
}

fn start(graph: &mut Graph<'_, '_>, r: ResourceId, node: Option<NodeId>, manner: Manner) {
    let start = graph.request(r, Task::Start, 0, node, true);
    if let Some(node) = node {
        graph.order_after_unfencing(r, node, start, Order::FIRST_REQ);
    }
    if !manner.optional {
        graph.update(start, Event::Starts);
    }
    if node.is_some_and(|n| manner.spares(graph, r, n)) {
        graph.update(start, Event::AlreadyDone);
    }
}

fn promote(graph: &mut Graph<'_, '_>, r: ResourceId, node: Option<NodeId>, manner: Manner) {
    let on_node = |c: &Graph<'_, '_>, task| -> Vec<_> {
        let ids = c.actions.besides_probes(r).iter().copied();
        ids.filter(|a| c.actions[*a].task == task && c.actions[*a].node == node).collect()
    };
    let startable = on_node(graph, Task::Start).iter().all(|a| graph.actions[*a].runnable());
    if startable {
        let promote = graph.request(r, Task::Promote, 0, node, manner.optional);
        if node.is_some_and(|n| manner.spares(graph, r, n)) {
            graph.update(promote, Event::AlreadyDone);
        }
        return;
    }
    for promote in on_node(graph, Task::Promote) {
        graph.update(promote, Event::NotStartable);
    }
}

fn demote(graph: &mut Graph<'_, '_>, r: ResourceId, manner: Manner) {
    for &node in &graph.cluster.resource(r).active_on {
        if !manner.spares(graph, r, node) {
            graph.request(r, Task::Demote, 0, Some(node), manner.optional);
        }
    }
}

/// Assigns each action that has no node to the node shown for it in the transition summary. The transition graph and
/// clone notifications depend on these assignments, so this runs even if no summary is printed.
pub fn adopt_for_summary(graph: &mut Graph<'_, '_>) {
    for &top in graph.placement.order() {
        for leaf in super::probes::parts_in_probe_order(graph, top) {
            adopt_primitive(graph, leaf);
        }
    }
}

fn adopt_primitive(graph: &mut Graph<'_, '_>, r: ResourceId) {
    let res = graph.resource(r);
    if !res.active_on.is_empty() && graph.current_role(r) == Role::Stopped {
        graph.count_as_started(r);
    }
    let res = graph.resource(r);
    let current = graph.current_node(r);
    let assigned = graph.assigned(r);
    if (res.flags.removed && res.active_on.is_empty())
        || !graph.is_managed(r)
        || (current.is_none() && assigned.is_none())
    {
        return;
    }
    let key = Key::op;
    let start = graph.find_adopting(r, key(Task::Start), assigned);
    let runnable = start.is_some_and(|s| graph.actions[s].runnable());
    let stop_node = if runnable { current } else { None };
    graph.find_adopting(r, key(Task::Stop), stop_node);
    graph.find_adopting(r, key(Task::Promote), assigned);
    graph.find_adopting(r, key(Task::Demote), assigned);
    if graph.current_role(r) == graph.next_role(r) {
        graph.find_adopting(r, key(Task::MigrateFrom), assigned);
    } else if graph.next_role(r) == Role::Stopped {
        for &node in &graph.cluster.resource(r).active_on {
            graph.find_adopting(r, key(Task::Stop), Some(node));
        }
    }
}
