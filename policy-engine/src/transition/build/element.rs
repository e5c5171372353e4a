//! Builds the transition graph element for each action, including the list of nodes that the action fences or shuts
//! down.

use super::attributes::CommonAttributes;
use crate::actions::action::Action;
use crate::actions::{Graph, remote};
use crate::cluster::node::Node;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::notes::Notes;
use crate::model::task::{Key, NotifyPhase, Task};
use crate::transition::{ActionKind, ActionRef, ActionResource, GraphAction};
use std::sync::Arc;

/// A cache of the transition graph elements built so far, so that an element that several actions contain is built only
/// once.
pub(crate) struct Elements<'d> {
    /// By action.
    heads: Vec<Option<Arc<ActionRef>>>,
    /// By resource.
    resources: Vec<Option<Arc<ActionResource>>>,
    /// By resource, the key of the element created last. The probes of a resource have the same key
    /// on all nodes.
    keys: Vec<Option<(Key, Arc<str>)>>,
    /// Names and ids of the nodes.
    nodes: Vec<Arc<(String, String)>>,
    attributes: CommonAttributes<'d>,
}

impl<'d> Elements<'d> {
    pub fn new(graph: &Graph<'_, 'd>) -> Elements<'d> {
        let names = |n: &Node<'_>| Arc::new((n.name.to_string(), n.id.to_string()));
        Elements {
            heads: vec![None; graph.actions.list.len()],
            resources: vec![None; graph.cluster.resources.len()],
            keys: vec![None; graph.cluster.resources.len()],
            nodes: graph.cluster.nodes.iter().map(names).collect(),
            attributes: CommonAttributes::new(graph),
        }
    }

    /// The action's identifying fields, which also appear in the inputs of the actions that depend on it.
    pub fn head(&mut self, graph: &Graph<'_, '_>, id: ActionId) -> Arc<ActionRef> {
        if let Some(known) = &self.heads[id.index()] {
            return Arc::clone(known);
        }
        let made = Arc::new(self.new_head(graph, &graph.actions[id]));
        self.heads[id.index()] = Some(Arc::clone(&made));
        made
    }

    pub fn into_notes(self) -> Notes {
        self.attributes.notes
    }

    /// Builds an action's identifying fields like [`Elements::head`], without caching them.
    pub fn new_head(&mut self, graph: &Graph<'_, '_>, a: &Action<'_>) -> ActionRef {
        let (kind, with_node) = match a.task {
            Task::Stonith if a.pseudo() => (ActionKind::Pseudo, true),
            Task::Stonith | Task::DoShutdown | Task::ClearFailcount | Task::LrmDelete => {
                (ActionKind::Cluster, true)
            }
            _ if a.pseudo() => (ActionKind::Pseudo, false),
            _ => (ActionKind::Resource, true),
        };
        let key = self.key(graph, a);
        let history = a.resource.and_then(|r| graph.resource(r).history_id.as_deref());
        let (operation_key, internal_operation_key) = match history {
            Some(history) => (history_key(graph, a, history).into(), Some(key)),
            None => (key, None),
        };
        let node = a.node.filter(|_| with_node);
        let router = if node.is_some() { remote::router(graph, a) } else { None };
        ActionRef {
            kind,
            mode_cib: a.task == Task::LrmDelete,
            id: a.number,
            operation: graph.task_text(a),
            operation_key,
            internal_operation_key,
            node: node.map(|n| Arc::clone(&self.nodes[n.index()])),
            router_node: router.map(|n| graph.node(n).name.to_string()),
        }
    }

    fn key(&mut self, graph: &Graph<'_, '_>, a: &Action<'_>) -> Arc<str> {
        let Some(r) = a.resource else { return graph.names.key_text(a.key, "").into() };
        match &self.keys[r.index()] {
            Some((key, text)) if *key == a.key => Arc::clone(text),
            _ => {
                let text: Arc<str> = graph.names.key_text(a.key, &graph.resource(r).id).into();
                self.keys[r.index()] = Some((a.key, Arc::clone(&text)));
                text
            }
        }
    }

    /// Builds the complete transition graph representation of an action, including its resource and attributes.
    pub fn full(
        &mut self,
        graph: &Graph<'_, 'd>,
        a: &Action<'_>,
        head: Arc<ActionRef>,
    ) -> GraphAction {
        let resource = a.resource.filter(|_| !a.pseudo());
        let attributes = self.attributes.of(graph, a, head.node.is_some());
        GraphAction {
            shutdown_lock: resource.and_then(|r| lock(graph, a, r)),
            resource: resource.map(|r| self.resource(graph, r)),
            attributes: attributes.0,
            params: attributes.1,
            downed: if head.node.is_some() { downed(graph, a) } else { Vec::new() },
            maintenance: if a.task == Task::MaintenanceNodes {
                maintenance(graph)
            } else {
                Vec::new()
            },
            head,
        }
    }

    fn resource(&mut self, graph: &Graph<'_, '_>, r: ResourceId) -> Arc<ActionResource> {
        let slot = &mut self.resources[r.index()];
        Arc::clone(slot.get_or_insert_with(|| Arc::new(resource_of(graph, r))))
    }
}

/// The key under which history records the action. For a notification it has the plain operation
/// (`start` for `running`).
fn history_key(graph: &Graph<'_, '_>, a: &Action<'_>, history: &str) -> String {
    let key = match a.key {
        Key::Notify { .. } if a.task == Task::Notified => Key::op(Task::Notified),
        Key::Notify { phase, task } => {
            let phase = match phase {
                NotifyPhase::Pre | NotifyPhase::ConfirmedPre => NotifyPhase::Pre,
                _ => NotifyPhase::Post,
            };
            let task = a.meta("notify_operation").and_then(Task::from_known_name).unwrap_or(task);
            Key::Notify { phase, task }
        }
        other => other,
    };
    graph.names.key_text(key, history)
}

fn lock(graph: &Graph<'_, '_>, a: &Action<'_>, r: ResourceId) -> Option<i64> {
    let (node, time) = graph.resource(r).lock?;
    let applies = a.node == Some(node) && (!graph.presence(node).shutdown || a.task == Task::Stop);
    applies.then_some(time)
}

fn resource_of(graph: &Graph<'_, '_>, r: ResourceId) -> ActionResource {
    let res = graph.resource(r);
    let own = res.id.to_string();
    let (id, long_id) = match &res.history_id {
        Some(history) if res.flags.removed && res.flags.unique => (history.to_string(), Some(own)),
        Some(history) if res.flags.removed => (history.to_string(), Some(own)),
        history if !res.flags.unique => {
            let base = res.base_id.to_string();
            let long = match history {
                Some(history) if *history != base => history.to_string(),
                _ => own,
            };
            (base, Some(long))
        }
        _ => (own, None),
    };
    ActionResource {
        id,
        long_id,
        class: res.class.to_owned(),
        provider: res.provider.map(str::to_owned),
        agent: res.agent.to_owned(),
    }
}

/// Ids of the nodes that are down once the action is done.
fn downed(graph: &Graph<'_, '_>, a: &Action<'_>) -> Vec<String> {
    let Some(node) = a.node else {
        return Vec::new();
    };
    let node_id = |n: NodeId| graph.node(n).id.to_string();
    match a.task {
        Task::DoShutdown => vec![node_id(node)],
        Task::Stonith if a.meta("stonith_action") != Some("on") => {
            let mut out = vec![node_id(node)];
            out.extend(guests_on(graph, node).into_iter().map(node_id));
            out
        }
        Task::Stop if !a.pseudo() => {
            let Some(r) = a.resource.filter(|r| graph.resource(*r).flags.remote_connection) else {
                return Vec::new();
            };
            let migrating = a.before.iter().any(|input| {
                let f = &graph.actions[input.other];
                f.resource == Some(r) && f.task == Task::MigrateFrom
            });
            if migrating { Vec::new() } else { vec![graph.resource(r).id.to_string()] }
        }
        _ => Vec::new(),
    }
}

/// Guest nodes whose connection is active on a node, in the order in which status showed them. One that the
/// `nodes` section lists as a cluster node counts if there are guests or remote nodes besides.
fn guests_on(graph: &Graph<'_, '_>, node: NodeId) -> Vec<NodeId> {
    let mut out = Vec::new();
    if !graph.cluster.has_remote_nodes() {
        return out;
    }
    for r in &graph.node(node).active {
        let res = graph.resource(*r);
        if !res.flags.remote_connection || res.launcher.is_none() {
            continue;
        }
        out.extend(
            graph
                .cluster
                .node_order
                .iter()
                .copied()
                .filter(|n| graph.node(*n).connection == Some(*r)),
        );
    }
    out
}

fn maintenance(graph: &Graph<'_, '_>) -> Vec<(String, bool)> {
    graph
        .cluster
        .node_order
        .iter()
        .map(|n| graph.node(*n))
        .filter(|n| n.is_pacemaker_remote() && n.maintenance != n.was_in_maintenance)
        .map(|n| (n.id.to_string(), n.maintenance))
        .collect()
}
