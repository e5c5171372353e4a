//! Notifications: the agents of a clone with `notify=true` are called before and after each of its
//! operations.

use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::task::{Key, NotifyPhase, Task};
use cib_model::Score;
use cib_model::settings::MetaAttribute;

/// The pseudo-actions that begin and confirm the clone notifications before and after one operation, such as a start.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NotifySet {
    /// The pseudo-action that begins the pre-operation notifications. `None` for a stop implied by fencing, which has
    /// only post-operation notifications.
    pub pre: Option<ActionId>,
    /// The pseudo-action that marks the completion of all pre-operation notifications.
    pub confirmed_pre: Option<ActionId>,
    /// The pseudo-action that begins the post-operation notifications.
    pub post: ActionId,
    /// The pseudo-action that marks the completion of all post-operation notifications.
    pub confirmed_post: ActionId,
}

/// One round of notifications: the pseudo-action that begins it, and the one that confirms it.
#[derive(Debug, Clone, Copy)]
struct Telling {
    phase: NotifyPhase,
    pseudo: ActionId,
    confirmed: ActionId,
}

impl NotifySet {
    fn before(&self) -> Option<Telling> {
        let (pseudo, confirmed) = (self.pre?, self.confirmed_pre?);
        Some(Telling { phase: NotifyPhase::Pre, pseudo, confirmed })
    }

    fn afterwards(&self) -> Telling {
        Telling { phase: NotifyPhase::Post, pseudo: self.post, confirmed: self.confirmed_post }
    }
}

/// A clone's notification pseudo-actions for each operation: start, stop, promote and demote.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Notifications {
    start: NotifySet,
    stop: NotifySet,
    promote: Option<NotifySet>,
    demote: Option<NotifySet>,
}

impl Notifications {
    /// Creates a clone's notification record for start and stop. Notifications for promote and demote are added later
    /// if the clone is promotable.
    pub fn new(start: NotifySet, stop: NotifySet) -> Notifications {
        Notifications { start, stop, promote: None, demote: None }
    }

    fn of(&self, task: Task) -> Option<NotifySet> {
        match task {
            Task::Start => Some(self.start),
            Task::Stop => Some(self.stop),
            Task::Promote => self.promote,
            _ => self.demote,
        }
    }
}

/// Creates the pseudo-actions that begin and confirm the notifications before and after an operation. Without `action`
/// (a stop implied by fencing), only the two post-operation pseudo-actions are created.
pub fn pseudo_actions(
    graph: &mut Graph<'_, '_>,
    r: ResourceId,
    task: Task,
    action: Option<ActionId>,
    completion: ActionId,
) -> NotifySet {
    let mut before = None;
    if let Some(action) = action {
        let optional = graph.actions[action].optional();
        let key_task = task;
        let pre = pseudo(graph, r, NotifyPhase::Pre, key_task, task, optional);
        let confirmed = pseudo(graph, r, NotifyPhase::ConfirmedPre, key_task, task, optional);
        graph.actions.relate(pre, confirmed, Order::ORDER);
        graph.actions.relate(confirmed, action, Order::ORDER);
        before = Some((pre, confirmed));
    }
    let done = graph.actions[completion].task;
    let flags = graph.actions[completion].flags;
    let post = pseudo(graph, r, NotifyPhase::Post, done, task, flags.optional());
    let confirmed_post = pseudo(graph, r, NotifyPhase::ConfirmedPost, done, task, flags.optional());
    for id in [post, confirmed_post] {
        graph.update(id, Event::Concludes { possible: flags.runnable() });
        graph.actions[id].priority = Score::INFINITY;
    }
    graph.actions.relate(completion, post, Order::FIRST_REQ);
    graph.actions.relate(post, confirmed_post, Order::FIRST_REQ);
    if let Some((_, confirmed)) = before {
        graph.actions.relate(confirmed, post, Order::ORDER);
    }
    NotifySet { pre: before.map(|b| b.0), confirmed_pre: before.map(|b| b.1), post, confirmed_post }
}

fn pseudo(
    graph: &mut Graph<'_, '_>,
    r: ResourceId,
    phase: NotifyPhase,
    key_task: Task,
    operation: Task,
    optional: bool,
) -> ActionId {
    let confirmed = matches!(phase, NotifyPhase::ConfirmedPre | NotifyPhase::ConfirmedPost);
    let task = if confirmed { Task::Notified } else { Task::Notify };
    let id = graph.request_key(r, Key::Notify { phase, task: key_task }, task, None, optional);
    let before = matches!(phase, NotifyPhase::Pre | NotifyPhase::ConfirmedPre);
    let key_name = graph.names.task_name(key_task).to_owned();
    let operation = graph.names.task_name(operation).to_owned();
    graph.update(id, Event::Marker);
    let action = &mut graph.actions[id];
    action.definition_task = Task::Notify;
    action.set_meta("notify_key_type", phase.name());
    action.set_meta("notify_key_operation", key_name);
    action.set_meta("notify_type", if before { "pre" } else { "post" });
    action.set_meta("notify_operation", operation);
    id
}

/// Orders a clone's promote and demote notifications relative to its start and stop notifications, and records their
/// pseudo-actions.
pub fn order_role_changes(
    graph: &mut Graph<'_, '_>,
    r: ResourceId,
    promote: NotifySet,
    demote: NotifySet,
) {
    let Some(mut known) = graph.notifications.get(&r).copied() else {
        return;
    };
    let mut relate = |first: ActionId, then: Option<ActionId>| {
        if let Some(then) = then {
            graph.actions.relate(first, then, Order::ORDER);
        }
    };
    for first in [known.stop, known.start, demote] {
        relate(first.confirmed_post, promote.pre);
    }
    relate(demote.confirmed_post, known.start.pre);
    relate(demote.confirmed_post, known.stop.pre);
    known.promote = Some(promote);
    known.demote = Some(demote);
    graph.notifications.insert(r, known);
}

/// A resource and its node, as the variables of notifications list them.
#[derive(Debug, Clone, Copy)]
struct Item {
    resource: ResourceId,
    node: Option<NodeId>,
}

/// Current roles and planned actions of a clone's primitives, of which notifications tell the
/// agents.
#[derive(Debug, Default)]
struct Picture {
    inactive: Vec<Item>,
    active: Vec<Item>,
    unpromoted: Vec<Item>,
    promoted: Vec<Item>,
    start: Vec<Item>,
    stop: Vec<Item>,
    promote: Vec<Item>,
    demote: Vec<Item>,
}

impl Picture {
    fn take(graph: &Graph<'_, '_>, leaves: &[ResourceId]) -> Picture {
        let mut p = Picture::default();
        for leaf in leaves {
            let res = graph.resource(*leaf);
            let item = Item { resource: *leaf, node: res.active_on.first().copied() };
            match graph.current_role(*leaf) {
                Role::Stopped => p.inactive.push(item),
                Role::Started => p.active.push(item),
                Role::Unpromoted => {
                    p.active.push(item);
                    p.unpromoted.push(item);
                }
                Role::Promoted => {
                    p.active.push(item);
                    p.promoted.push(item);
                }
                Role::Unknown => {}
            }
            for id in graph.actions.of(*leaf) {
                p.add_action(graph, *leaf, *id);
            }
        }
        p
    }

    fn add_action(&mut self, graph: &Graph<'_, '_>, leaf: ResourceId, id: ActionId) {
        let a = &graph.actions[id];
        let Some(node) = a.node.filter(|_| a.required()) else {
            return;
        };
        let stop_of_lost = a.task == Task::Stop && graph.presence(node).unclean;
        if !a.runnable() && !stop_of_lost {
            return;
        }
        let item = Item { resource: leaf, node: Some(node) };
        match a.task {
            Task::Start => self.start.push(item),
            Task::Stop => self.stop.push(item),
            Task::Promote => self.promote.push(item),
            Task::Demote => self.demote.push(item),
            _ => {}
        }
    }

    fn list(&self, task: Task) -> &[Item] {
        match task {
            Task::Start => &self.start,
            Task::Stop => &self.stop,
            Task::Promote => &self.promote,
            _ => &self.demote,
        }
    }

    /// The variables for agents, as names and values of meta-attributes.
    fn variables(&self, graph: &Graph<'_, '_>, clone: ResourceId) -> Vec<(&'static str, String)> {
        let mut out = Vec::new();
        let mut both = |names: &[(&'static str, &'static str)], items: &[Item]| {
            let (resources, nodes) = texts(graph, items, true);
            for (resource, uname) in names {
                out.push((*resource, resources.clone()));
                out.push((*uname, nodes.clone()));
            }
        };
        both(&[("notify_stop_resource", "notify_stop_uname")], &self.stop);
        both(&[("notify_start_resource", "notify_start_uname")], &self.start);
        both(&[("notify_demote_resource", "notify_demote_uname")], &self.demote);
        both(&[("notify_promote_resource", "notify_promote_uname")], &self.promote);
        both(&[("notify_active_resource", "notify_active_uname")], &self.active);
        both(
            &[
                ("notify_unpromoted_resource", "notify_unpromoted_uname"),
                ("notify_slave_resource", "notify_slave_uname"),
            ],
            &self.unpromoted,
        );
        both(
            &[
                ("notify_promoted_resource", "notify_promoted_uname"),
                ("notify_master_resource", "notify_master_uname"),
            ],
            &self.promoted,
        );
        out.push(("notify_inactive_resource", texts(graph, &self.inactive, false).0));
        out.extend(node_variables(graph, clone));
        out
    }
}

fn node_variables(graph: &Graph<'_, '_>, clone: ResourceId) -> Vec<(&'static str, String)> {
    let table = graph.table(clone);
    let names = |keep: &dyn Fn(NodeId) -> bool, host: bool| -> String {
        let mut words = Vec::new();
        for node in graph.cluster.node_order.iter().copied().filter(|n| keep(*n)) {
            let shown = if host { current_host(graph, node).unwrap_or(node) } else { node };
            words.push(&*graph.node(shown).name);
        }
        join(&words)
    };
    let mut out = vec![
        (
            "notify_available_uname",
            names(&|n| table.contains(n) && !graph.is_undiscovered(clone, n), false),
        ),
        ("notify_all_uname", names(&|_| true, false)),
    ];
    let target = graph.resource(clone).meta(MetaAttribute::ContainerAttributeTarget);
    if target.is_some_and(|t| t.eq_ignore_ascii_case("host")) {
        out.push(("notify_all_hosts", names(&|_| true, true)));
    }
    out
}

/// The host on which a guest node is running now.
fn current_host(graph: &Graph<'_, '_>, node: NodeId) -> Option<NodeId> {
    if !graph.cluster.is_guest(node) {
        return None;
    }
    let launcher = graph.cluster.launcher_of(node)?;
    graph.current_node(launcher)
}

fn join(words: &[&str]) -> String {
    if words.is_empty() { " ".to_owned() } else { words.join(" ") }
}

/// The names of resources and nodes in a list, sorted and separated by blanks. An empty list is
/// written as a single blank.
fn texts(graph: &Graph<'_, '_>, items: &[Item], with_nodes: bool) -> (String, String) {
    let mut sorted: Vec<Item> =
        items.iter().copied().filter(|i| !with_nodes || i.node.is_some()).collect();
    let node_id = |i: &Item| i.node.map(|n| &*graph.node(n).id);
    sorted.sort_by(|a, b| {
        let by_resource = graph.resource(a.resource).id.cmp(&graph.resource(b.resource).id);
        by_resource.then_with(|| node_id(a).cmp(&node_id(b)))
    });
    sorted.dedup_by_key(|i| i.resource);
    let resources: Vec<&str> = sorted.iter().map(|i| &*graph.resource(i.resource).id).collect();
    let nodes: Vec<&str> =
        sorted.iter().filter_map(|i| i.node).map(|n| &*graph.node(n).name).collect();
    (join(&resources), join(&nodes))
}

/// Creates the notify actions of a clone's instances. Call it after all orderings have been applied, because the
/// notification variables list the actions that will actually be executed.
pub fn create_for_graph(graph: &mut Graph<'_, '_>, clone: ResourceId) {
    let Some(known) = graph.notifications.get(&clone).copied() else {
        return;
    };
    let leaves = graph.leaves(clone);
    for task in [Task::Start, Task::Stop, Task::Promote, Task::Demote] {
        let Some(set) = known.of(task) else {
            continue;
        };
        let picture = Picture::take(graph, &leaves);
        let variables = picture.variables(graph, clone);
        if !picture.list(task).is_empty() {
            let ids = [set.pre, set.confirmed_pre, Some(set.post), Some(set.confirmed_post)];
            for id in ids.into_iter().flatten() {
                graph.update(id, Event::Needed);
            }
        }
        let empty = picture.list(task).is_empty();
        for leaf in &leaves {
            notify_leaf(graph, *leaf, task, &set, &variables, empty);
        }
    }
}

fn notify_leaf(
    graph: &mut Graph<'_, '_>,
    leaf: ResourceId,
    task: Task,
    set: &NotifySet,
    variables: &[(&'static str, String)],
    empty: bool,
) {
    for i in 0..graph.actions.of(leaf).len() {
        let id = graph.actions.of(leaf)[i];
        let a = &mut graph.actions[id];
        let tells = matches!(a.task, Task::Start | Task::Stop | Task::Promote | Task::Demote);
        if tells && a.required() && a.node.is_some() {
            for (name, value) in variables {
                a.set_meta(*name, value.clone());
            }
        }
    }
    if empty && task != Task::Stop {
        return;
    }
    match task {
        Task::Stop | Task::Demote => notify_leaving(graph, leaf, task, set, variables),
        _ => notify_coming(graph, leaf, task, set, variables),
    }
}

/// Notifies an instance on its current nodes about stops and demotions, unless fencing stops it
/// there.
fn notify_leaving(
    graph: &mut Graph<'_, '_>,
    leaf: ResourceId,
    task: Task,
    set: &NotifySet,
    variables: &[(&'static str, String)],
) {
    if graph.current_role(leaf) == Role::Stopped {
        return;
    }
    let stop = graph.actions.newest(leaf, Task::Stop, None);
    let stop_flags = stop.map(|s| graph.actions[s].flags);
    for &node in &graph.cluster.resource(leaf).active_on {
        if stop_flags.is_some_and(|f| f.pseudo())
            && (graph.presence(node).unclean || graph.presence(node).remote_reset)
        {
            continue;
        }
        if let Some(telling) = set.before() {
            real(graph, leaf, node, task, telling, variables);
        }
        if task == Task::Demote || stop_flags.is_none_or(|f| f.optional()) {
            real(graph, leaf, node, task, set.afterwards(), variables);
        }
    }
}

/// Notifies an instance on its assigned node about starts and promotions.
fn notify_coming(
    graph: &mut Graph<'_, '_>,
    leaf: ResourceId,
    task: Task,
    set: &NotifySet,
    variables: &[(&'static str, String)],
) {
    if graph.next_role(leaf) == Role::Stopped {
        return;
    }
    let start = graph.actions.newest(leaf, Task::Start, None);
    if let Some(start) = start
        && let Some(node) = graph.actions[start].node
        && let Some(connection) = graph.node(node).connection
        && let Some(up) = graph.actions.newest(connection, Task::Start, None)
        && !graph.actions[up].runnable()
    {
        return;
    }
    let Some(node) = graph.assigned(leaf) else {
        return;
    };
    let told = task == Task::Promote || start.is_none_or(|s| graph.actions[s].optional());
    if let Some(telling) = set.before().filter(|_| told) {
        real(graph, leaf, node, task, telling, variables);
    }
    real(graph, leaf, node, task, set.afterwards(), variables);
}

/// Creates the notify action of one instance, ordered between the pseudo-actions that begin and
/// confirm the round.
fn real(
    graph: &mut Graph<'_, '_>,
    leaf: ResourceId,
    node: NodeId,
    task: Task,
    telling: Telling,
    variables: &[(&'static str, String)],
) {
    let Telling { phase, pseudo, confirmed } = telling;
    if !graph.presence(node).online || !graph.actions[pseudo].runnable() {
        return;
    }
    let optional = graph.actions[pseudo].optional();
    let key = Key::Notify { phase, task };
    let id = graph.request_key(leaf, key, Task::Notify, Some(node), optional);
    let copied = graph.actions[pseudo].meta.clone();
    let action = &mut graph.actions[id];
    action.definition_task = Task::Notify;
    for (name, value) in copied {
        if action.meta(&name).is_none() {
            action.set_meta(name, value);
        }
    }
    for (name, value) in variables {
        action.set_meta(*name, value.clone());
    }
    if phase == NotifyPhase::Post {
        action.priority = Score::INFINITY;
    }
    graph.actions.relate(pseudo, id, Order::ORDER);
    graph.actions.relate(id, confirmed, Order::ORDER);
    if phase == NotifyPhase::Post {
        for i in 0..graph.actions.of(leaf).len() {
            let other = graph.actions.of(leaf)[i];
            let a = &graph.actions[other];
            if a.key.interval_ms() > 0 && a.task != Task::Cancel {
                graph.actions.relate(confirmed, other, Order::ORDER);
            }
        }
    }
}

/// Schedules notifications to a clone's remaining instances that fencing has stopped instance `r`.
pub fn after_fencing(graph: &mut Graph<'_, '_>, r: ResourceId, stop: ActionId, fencing: ActionId) {
    let set = pseudo_actions(graph, r, Task::Stop, None, fencing);
    let item = Item { resource: r, node: graph.actions[stop].node };
    let (resources, nodes) = texts(graph, &[item], true);
    let variables = [("notify_stop_resource", resources), ("notify_stop_uname", nodes)];
    let top = graph.cluster.top(r);
    for leaf in graph.leaves(top) {
        notify_leaf(graph, leaf, Task::Stop, &set, &variables, false);
    }
}
