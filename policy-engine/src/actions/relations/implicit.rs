//! Implicit orderings that every resource has, such as stop before start. They depend only on the input CIB, not on
//! where resources are placed.

use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::resource::{Replica, Variant};
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::task::Task;

/// Creates the implicit orderings, such as stop before start, of every top-level resource in scheduling order.
pub fn create(graph: &mut Graph<'_, '_>) {
    // Room for the six to ten that a resource usually has.
    graph.deferred.reserve(10 * graph.cluster.resources.len());
    for &r in &graph.cluster.order {
        create_for(graph, r);
    }
}

fn create_for(graph: &mut Graph<'_, '_>, r: ResourceId) {
    match &graph.resource(r).variant {
        Variant::Primitive => primitive(graph, r),
        Variant::Group(_) => group(graph, r),
        Variant::Clone(_) => clone(graph, r),
        Variant::Bundle(_) => bundle(graph, r),
    }
}

/// Records `first` of `f` before `then` of `t`.
fn order(graph: &mut Graph<'_, '_>, f: (ResourceId, Task), t: (ResourceId, Task), flags: Order) {
    graph.defer(End::of(f.0, f.1), End::of(t.0, t.1), flags);
}

/// `flags` if `r` is promoted and stays so in a live cluster. When an ordering restarts such an instance, Pacemaker
/// demotes it but leaves out the promotion, so that its monitor fails.
fn for_repromotion(graph: &Graph<'_, '_>, r: ResourceId, flags: Order) -> Order {
    let stays = |leaf| [graph.current_role(leaf), graph.next_role(leaf)] == [Role::Promoted; 2];
    let applies = graph.cluster.switches.live && graph.leaves(r).into_iter().any(stays);
    if applies { flags } else { Order::empty() }
}

fn primitive(graph: &mut Graph<'_, '_>, r: ResourceId) {
    if !graph.resource(r).flags.managed {
        return;
    }
    let restart = Order::ORDER | Order::FIRST_REQ | Order::RESTART;
    order(graph, (r, Task::Stop), (r, Task::Start), restart);
    let top = graph.cluster.top(r);
    let res = graph.resource(r);
    if graph.resource(top).flags.promotable || res.current_role > Role::Unpromoted {
        order(graph, (r, Task::Demote), (r, Task::Stop), Order::PROMOTED_THEN_REQ);
        let flags = Order::FIRST_BLOCKS | for_repromotion(graph, r, Order::FIRST_REQ);
        order(graph, (r, Task::Start), (r, Task::Promote), flags);
    }
    let cancels = Order::SAME_NODE | Order::THEN_CANCELS_FIRST;
    order(graph, (r, Task::LrmDelete), (r, Task::Monitor), cancels);
    unfencing(graph, r);
    utilization(graph, r);

    if let Some(launcher) = graph.resource(r).launcher {
        launched(graph, r, launcher);
    }
}

fn table_nodes(graph: &Graph<'_, '_>, r: ResourceId) -> Vec<NodeId> {
    let table = &graph.resource(r).table;
    graph.cluster.node_order.iter().copied().filter(|n| table.contains(*n)).collect()
}

/// Orders a resource that requires unfencing around the unfencing of each node on which it may run:
/// stop before it, start after it.
fn unfencing(graph: &mut Graph<'_, '_>, r: ResourceId) {
    let res = graph.resource(r);
    if !res.requires.unfencing || res.flags.fence_device {
        return;
    }
    for node in table_nodes(graph, r) {
        let on_action = graph.unfencing_as(graph.cluster, node);
        let unfence = End::Action(on_action);
        graph.defer(End::of(r, Task::Stop), unfence, Order::ORDER | Order::SAME_NODE);
        let flags = Order::SAME_NODE_FIRST_REQ | Order::SAME_NODE;
        graph.defer(unfence, End::of(r, Task::Start), flags);
    }
}

/// With a placement strategy that looks at capacity: resources start on a node, or migrate there,
/// only after those that leave it have freed their share.
fn utilization(graph: &mut Graph<'_, '_>, r: ResourceId) {
    use crate::cluster::options::PlacementStrategy;
    if graph.cluster.options.placement_strategy == PlacementStrategy::Default
        || graph.resource(r).utilization.is_empty()
    {
        return;
    }
    for node in graph.resource(r).active_on.clone() {
        let load = load_stopped(graph, node);
        graph.defer(End::of(r, Task::Stop), load, Order::LOAD);
    }
    for node in table_nodes(graph, r) {
        let load = load_stopped(graph, node);
        graph.defer(load, End::of(r, Task::Start), Order::LOAD);
        graph.defer(load, End::of(r, Task::MigrateTo), Order::LOAD);
    }
}

fn load_stopped(graph: &mut Graph<'_, '_>, node: NodeId) -> End {
    let name = format!("load_stopped_{}", graph.node(node).name);
    let (id, _) = graph.named_action(Task::LoadStopped, &name, Some(node));
    graph.update(id, Event::Marker);
    graph.update(id, Event::Needed);
    End::Action(id)
}

/// Orders a resource after its launcher's start and before its stop.
fn launched(graph: &mut Graph<'_, '_>, r: ResourceId, launcher: ResourceId) {
    let res = graph.resource(r);
    let connection = res.flags.remote_connection;

    if connection {
        order(graph, (launcher, Task::Monitor), (r, Task::Stop), Order::ORDER);
    } else if graph.cluster.enclosing_connection(r).is_some() {
        return;
    }
    let strong = Order::FIRST_REQ | Order::FIRST_BLOCKS;
    order(graph, (launcher, Task::Start), (r, Task::Start), strong);
    order(graph, (r, Task::Stop), (launcher, Task::Stop), Order::THEN_REQ);
}

/// Orderings of a group and its members.
fn group(graph: &mut Graph<'_, '_>, g: ResourceId) {
    let Some(params) = graph.resource(g).as_group() else {
        return;
    };
    order(graph, (g, Task::Stop), (g, Task::Stopped), Order::FIRST_BLOCKS);
    order(graph, (g, Task::Stopped), (g, Task::Start), Order::ORDER);
    order(graph, (g, Task::Start), (g, Task::Running), Order::FIRST_BLOCKS);
    let top = graph.cluster.top(g);
    let mut walk = GroupWalk {
        group: g,
        ordered: params.ordered,
        promotable: graph.resource(top).flags.promotable,
        previous: None,
        last_active: None,
    };
    for &member in &graph.cluster.resource(g).children {
        create_for(graph, member);

        walk.member(graph, member);
    }
}

struct GroupWalk {
    group: ResourceId,
    ordered: bool,
    promotable: bool,
    previous: Option<ResourceId>,
    last_active: Option<ResourceId>,
}

impl GroupWalk {
    fn member(&mut self, graph: &mut Graph<'_, '_>, m: ResourceId) {
        let g = self.group;
        let first_ordered = self.ordered && self.previous.is_none();
        let mut down = Order::THEN_GRAPHS_FIRST;
        let mut post_down = Order::FIRST_GRAPHS_THEN;
        if first_ordered {
            down |= Order::ORDER;
            post_down = Order::FIRST_REQ;
        }
        let post_up = Order::FIRST_BLOCKS | Order::FIRST_REQ | Order::FIRST_GRAPHS_THEN;
        if self.promotable {
            order(graph, (g, Task::Demote), (m, Task::Demote), down);
            order(graph, (m, Task::Demote), (g, Task::Demoted), post_down);
            order(graph, (m, Task::Promote), (g, Task::Promoted), post_up);
            order(graph, (g, Task::Promote), (m, Task::Promote), Order::THEN_GRAPHS_FIRST);
        }
        order(graph, (g, Task::Stop), (m, Task::Stop), down);
        order(graph, (m, Task::Stop), (g, Task::Stopped), post_down);
        order(graph, (g, Task::Start), (m, Task::Start), Order::THEN_GRAPHS_FIRST);
        order(graph, (m, Task::Start), (g, Task::Running), post_up);
        let strong = Order::FIRST_REQ | Order::FIRST_BLOCKS;
        if !self.ordered {
            let loose = strong | Order::THEN_GRAPHS_FIRST;
            order(graph, (g, Task::Start), (m, Task::Start), loose);
            if self.promotable {
                order(graph, (g, Task::Promote), (m, Task::Promote), loose);
            }
        } else if let Some(p) = self.previous {
            self.after_previous(graph, p, m, strong);
        }
        if !graph.resource(m).active_on.is_empty() {
            if self.ordered
                && let Some(p) = self.previous
                && graph.resource(p).active_on.is_empty()
                && let Some(last) = self.last_active
            {
                order(graph, (m, Task::Stop), (last, Task::Stop), Order::ORDER);
            }
            self.last_active = Some(m);
        }
        self.previous = Some(m);
    }

    fn after_previous(
        &self,
        graph: &mut Graph<'_, '_>,
        p: ResourceId,
        m: ResourceId,
        strong: Order,
    ) {
        order(graph, (p, Task::Start), (m, Task::Start), strong);
        order(graph, (m, Task::Stop), (p, Task::Stop), Order::ORDER | Order::RESTART);
        let active = |r: ResourceId| !graph.resource(r).active_on.is_empty();
        if active(m) && !active(p) {
            let flags = Order::THEN_REQ | Order::FIRST_BLOCKS;
            order(graph, (m, Task::Stop), (p, Task::Start), flags);
        }
        if self.promotable {
            order(graph, (p, Task::Promote), (m, Task::Promote), strong);
            order(graph, (m, Task::Demote), (p, Task::Demote), Order::ORDER);
        }
    }
}

/// Orderings of a clone and its instances.
fn clone(graph: &mut Graph<'_, '_>, c: ResourceId) {
    let ordered = graph.resource(c).as_clone().is_some_and(|p| p.ordered);
    let promotable = graph.resource(c).flags.promotable;
    order(graph, (c, Task::Stopped), (c, Task::Start), Order::ORDER);
    order(graph, (c, Task::Start), (c, Task::Running), Order::FIRST_BLOCKS);
    order(graph, (c, Task::Stop), (c, Task::Stopped), Order::FIRST_BLOCKS);
    if promotable {
        order(graph, (c, Task::Demoted), (c, Task::Stop), Order::ORDER);
        order(graph, (c, Task::Running), (c, Task::Promote), Order::FIRST_BLOCKS);
    }

    let instances = graph.resource(c).children.clone();
    for (k, i) in instances.iter().copied().enumerate() {
        create_for(graph, i);
        let up = Order::FIRST_BLOCKS | Order::THEN_GRAPHS_FIRST;
        order(graph, (c, Task::Start), (i, Task::Start), up);
        order(graph, (i, Task::Start), (c, Task::Running), Order::FIRST_GRAPHS_THEN);
        order(graph, (c, Task::Stop), (i, Task::Stop), Order::THEN_GRAPHS_FIRST);
        order(graph, (i, Task::Stop), (c, Task::Stopped), Order::FIRST_GRAPHS_THEN);
        if ordered {
            for j in instances[k + 1..].iter().copied() {
                order(graph, (i, Task::Start), (j, Task::Start), Order::ORDER);
                order(graph, (j, Task::Stop), (i, Task::Stop), Order::ORDER);
            }
        }
    }
    if promotable {
        role_cycle(graph, c);
        promotable_instances(graph, c, &instances, ordered);
    }
}

/// Orderings between the role changes of a promotable clone or bundle: demote, stop, start,
/// promote.
fn role_cycle(graph: &mut Graph<'_, '_>, c: ResourceId) {
    for (first, then) in [
        (Task::Stopped, Task::Start),
        (Task::Stopped, Task::Promote),
        (Task::Demoted, Task::Stop),
        (Task::Demoted, Task::Start),
        (Task::Demoted, Task::Promote),
        (Task::Running, Task::Promote),
        (Task::Demote, Task::Demoted),
    ] {
        order(graph, (c, first), (c, then), Order::ORDER);
    }
}

fn promotable_instances(
    graph: &mut Graph<'_, '_>,
    c: ResourceId,
    instances: &[ResourceId],
    ordered: bool,
) {
    let mut previous: Option<ResourceId> = None;
    for i in instances.iter().copied() {
        order(graph, (i, Task::Demote), (i, Task::Promote), Order::ORDER);
        let [before, after] = [Order::THEN_GRAPHS_FIRST, Order::FIRST_REQ]
            .map(|flags| Order::ORDER | for_repromotion(graph, i, flags));
        order(graph, (c, Task::Promote), (i, Task::Promote), before);
        order(graph, (i, Task::Promote), (c, Task::Promoted), after);
        if let Some(p) = previous.filter(|_| ordered) {
            order(graph, (p, Task::Promote), (i, Task::Promote), Order::ORDER);
        }
        order(graph, (c, Task::Demote), (i, Task::Demote), Order::THEN_GRAPHS_FIRST);
        order(graph, (i, Task::Demote), (c, Task::Demoted), Order::FIRST_GRAPHS_THEN);
        if let Some(p) = previous.filter(|_| ordered) {
            order(graph, (i, Task::Demote), (p, Task::Demote), Order::ORDER);
        }
        previous = Some(i);
    }
}

/// Orderings of a bundle, its containers with their addresses, and the inner clone.
fn bundle(graph: &mut Graph<'_, '_>, b: ResourceId) {
    let Some(params) = graph.cluster.resource(b).as_bundle() else {
        return;
    };
    for replica in &params.replicas {
        bundle_replica(graph, b, replica);
    }
    let Some(k) = params.inner else {
        return;
    };
    order(graph, (b, Task::Start), (k, Task::Start), Order::THEN_GRAPHS_FIRST);
    order(graph, (k, Task::Running), (b, Task::Running), Order::FIRST_GRAPHS_THEN);
    order(graph, (b, Task::Stop), (k, Task::Stop), Order::THEN_GRAPHS_FIRST);
    order(graph, (k, Task::Stopped), (b, Task::Stopped), Order::FIRST_GRAPHS_THEN);
    create_for(graph, k);
    if graph.resource(k).flags.promotable {
        role_cycle(graph, b);
        order(graph, (b, Task::Demote), (k, Task::Demote), Order::THEN_GRAPHS_FIRST);
        order(graph, (k, Task::Demoted), (b, Task::Demoted), Order::FIRST_GRAPHS_THEN);
        order(graph, (b, Task::Promote), (k, Task::Promote), Order::THEN_GRAPHS_FIRST);
        order(graph, (k, Task::Promoted), (b, Task::Promoted), Order::FIRST_GRAPHS_THEN);
    }
}

fn bundle_replica(graph: &mut Graph<'_, '_>, b: ResourceId, replica: &Replica) {
    let container = replica.container;
    create_for(graph, container);
    let up = Order::FIRST_BLOCKS | Order::THEN_GRAPHS_FIRST;
    order(graph, (b, Task::Start), (container, Task::Start), up);
    if let Some(child) = replica.child {
        order(graph, (b, Task::Stop), (child, Task::Stop), Order::THEN_GRAPHS_FIRST);
    }
    order(graph, (b, Task::Stop), (container, Task::Stop), Order::THEN_GRAPHS_FIRST);
    order(graph, (container, Task::Start), (b, Task::Running), Order::FIRST_GRAPHS_THEN);
    order(graph, (container, Task::Stop), (b, Task::Stopped), Order::FIRST_GRAPHS_THEN);
    if let Some(ip) = replica.ip {
        create_for(graph, ip);
        let before = Order::FIRST_BLOCKS | Order::GUEST_OK;
        order(graph, (ip, Task::Start), (container, Task::Start), before);
        let after = Order::THEN_REQ | Order::GUEST_OK;
        order(graph, (container, Task::Stop), (ip, Task::Stop), after);
    }
    if let Some(connection) = replica.connection {
        create_for(graph, connection);
    }
}
