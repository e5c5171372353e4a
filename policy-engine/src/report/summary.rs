//! The transition summary: what changes for each node and resource.

use super::text::Entry;
use crate::actions::Graph;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::task::{Key, Task};
use crate::transition::FenceTask;

/// What a transition does to a node. It prints as `Fence (OP)` or `Shutdown`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeTask {
    /// The node is fenced or unfenced.
    Fence(FenceTask),
    /// The node shuts down.
    Shutdown,
}

impl std::fmt::Display for NodeTask {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            NodeTask::Fence(action) => write!(f, "Fence ({action})"),
            NodeTask::Shutdown => f.write_str("Shutdown"),
        }
    }
}

/// A node that is fenced or shut down.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct NodeLine {
    /// What happens to the node.
    #[serde(serialize_with = "super::step::as_text")]
    pub task: NodeTask,
    /// Name of the node; for guest nodes followed by the resource that launches them.
    pub node: String,
    /// The reason for fencing the node.
    pub reason: String,
}

/// What changes for one resource.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct ResourceLine {
    /// The kind of change: `Start`, `Stop`, `Move`, `Migrate`, `Restart`, `Recover`, `Reload`, `Promote`, `Demote` or
    /// `Re-promote`.
    pub verb: &'static str,
    /// The resource id, including any clone instance number.
    pub resource: String,
    /// The resource's current node, if the summary shows one.
    pub origin: Option<String>,
    /// The resource's node after the transition, if the summary shows one.
    pub destination: Option<String>,
    /// Role before the transition.
    pub role: &'static str,
    /// Role after the transition.
    pub next_role: &'static str,
    /// The reason for the change.
    pub reason: Option<String>,
    /// Whether the action is required but unrunnable.
    pub blocked: bool,
    need_role: bool,
}

/// The transition summary: the node and resource changes that a transition makes.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Summary {
    /// Fencing and shutdown of nodes.
    pub nodes: Vec<NodeLine>,
    /// Changes of resources.
    pub resources: Vec<ResourceLine>,
}

fn first_few(names: &[impl AsRef<str>]) -> String {
    const SHOWN: usize = 4;
    let shown = Vec::from_iter(names.iter().take(SHOWN).map(AsRef::as_ref)).join(", ");
    match names.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

impl Summary {
    /// The actions that Understudy's DC may run later than the scheduler asks, for reasons that `cib`, the scheduler's
    /// input, does not show. Each entry names the actions and what they may wait for.
    pub fn possible_delays(&self, cib: &cib_model::Document) -> Vec<String> {
        let is_fenced =
            |line: &&NodeLine| matches!(line.task, NodeTask::Fence(op) if op != FenceTask::On);
        let fenced = Vec::from_iter(self.nodes.iter().filter(is_fenced).map(|line| &*line.node));
        let status = cib.root().child("status").into_iter().flat_map(|status| status.descendants());
        let pending = status.filter(|entry| entry.attribute("op-status") == Some("-1"));
        let pending = Vec::from_iter(pending.filter_map(|entry| {
            Some(format!("{} of {}", entry.attribute("operation")?, entry.parent()?.xml_id()?))
        }));
        let runnable = || self.resources.iter().filter(|line| !line.blocked);
        let takes_over = |line: &&ResourceLine| matches!(line.verb, "Start" | "Move" | "Promote");
        let taken = Vec::from_iter(runnable().filter(takes_over).map(|line| &*line.resource));
        let mut delays = Vec::new();
        if !fenced.is_empty() {
            delays.push(format!(
                "the fencing of {}, up to dc-deadtime after the cluster has started or quorum has returned",
                first_few(&fenced)
            ));
        }
        if !pending.is_empty() && runnable().next().is_some() {
            delays.push(format!("actions that depend on the pending {}", first_few(&pending)));
        }
        if !taken.is_empty() {
            delays.push(format!(
                "the start or promotion of {}, until no other node can be running the same role",
                first_few(&taken)
            ));
        }
        delays
    }

    /// Builds the transition summary from an action graph to which all orderings have been applied.
    pub(crate) fn of(graph: &Graph<'_, '_>) -> Summary {
        let mut summary = Summary { nodes: node_lines(graph), resources: Vec::new() };
        for top in graph.order() {
            walk(graph, *top, &mut summary.resources);
        }
        summary
    }

    /// The summary as list items, with columns aligned over all of them.
    pub fn items(&self) -> Vec<Entry> {
        let mut out: Vec<Entry> = self
            .nodes
            .iter()
            .map(|n| Entry::item(format!("{} {} '{}'", n.task, n.node, n.reason)))
            .collect();
        let details: Vec<String> = self.resources.iter().map(ResourceLine::details).collect();
        let detail_width = details.iter().map(String::len).max().unwrap_or(0).max(5);
        let mut width = 5;
        for line in &self.resources {
            if line.resource.len() > width {
                width = line.resource.len() + 2;
            }
        }
        for (line, details) in self.resources.iter().zip(details) {
            out.push(Entry::item(format!(
                "{:<8}   {:<width$}   ( {details:>detail_width$} ){}",
                line.verb,
                line.resource,
                line.suffix()
            )));
        }
        out
    }
}

/// One line for a log, such as `Move web (alice -> bob)`.
impl std::fmt::Display for ResourceLine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {} ({})", self.verb, self.resource, self.details())?;
        if let Some(reason) = &self.reason {
            write!(f, " due to {reason}")?;
        }
        f.write_str(if self.blocked { " (blocked)" } else { "" })
    }
}

impl ResourceLine {
    /// The roles and nodes of this summary line as XML attributes, matching the line's text form.
    pub fn places(&self) -> Vec<(&'static str, &str)> {
        let (r0, r1) = (self.role, self.next_role);
        let same_role = r0 == r1;
        let role = |show: bool| show.then_some(("role", r0));
        let next = |show: bool| show.then_some(("next-role", r1));
        let mut out: Vec<(&'static str, &str)> = Vec::new();
        match (self.origin.as_deref(), self.destination.as_deref()) {
            (None, dest) => {
                out.extend(role(self.need_role));
                out.extend(next(self.need_role));
                let name = if self.need_role { "dest" } else { "node" };
                out.extend(dest.map(|d| (name, d)));
            }
            (Some(origin), None) => {
                out.extend(role(self.need_role));
                out.push(("node", origin));
            }
            (Some(origin), Some(dest)) if origin == dest => {
                out.extend(role(self.need_role || !same_role));
                out.extend(next(!same_role));
                out.push(("source", origin));
            }
            (Some(origin), Some(dest)) => {
                out.extend(role(self.need_role || !same_role));
                out.extend(next(!same_role));
                out.push(("source", origin));
                out.push(("dest", dest));
            }
        }
        out
    }

    fn details(&self) -> String {
        let (r0, r1) = (self.role, self.next_role);
        let same_role = r0 == r1;
        match (&self.origin, &self.destination) {
            (None, dest) => {
                let dest = dest.as_deref().unwrap_or_default();
                if self.need_role { format!("{r0} -> {r1} {dest}") } else { dest.to_owned() }
            }
            (Some(origin), None) => {
                if self.need_role {
                    format!("{r0} {origin}")
                } else {
                    origin.clone()
                }
            }
            (Some(origin), Some(dest)) => {
                let same_host = origin == dest;
                match (self.need_role, same_role, same_host) {
                    (true, true, true) => format!("{r0} {origin}"),
                    (false, true, true) => origin.clone(),
                    (true, true, false) => format!("{origin} -> {dest} {r0}"),
                    (false, true, false) => format!("{origin} -> {dest}"),
                    (_, false, true) => format!("{r0} -> {r1} {origin}"),
                    (_, false, false) => format!("{r0} {origin} -> {r1} {dest}"),
                }
            }
        }
    }

    fn suffix(&self) -> String {
        match (&self.reason, self.blocked) {
            (Some(reason), false) => format!("  due to {reason}"),
            (Some(reason), true) => format!("  due to {reason} (blocked)"),
            (None, true) => "  blocked".to_owned(),
            (None, false) => String::new(),
        }
    }
}

fn node_lines(graph: &Graph<'_, '_>) -> Vec<NodeLine> {
    let mut out = Vec::new();
    for id in graph.actions.ids().rev() {
        let a = &graph.actions[id];
        let (None, false, Some(node), Some(reason)) = (a.resource, a.optional(), a.node, &a.reason)
        else {
            continue;
        };
        let task = match (a.task, a.meta("stonith_action").and_then(FenceTask::parse)) {
            (Task::Stonith, Some(op)) => NodeTask::Fence(op),
            (Task::DoShutdown, _) => NodeTask::Shutdown,
            _ => continue,
        };
        let mut name = graph.node(node).name.to_string();
        if graph.cluster.is_guest(node)
            && let Some(l) = graph.cluster.launcher_of(node)
        {
            name.push_str(&format!(" (resource: {})", graph.resource(l).id));
        }
        out.push(NodeLine { task, node: name, reason: reason.to_string() });
    }
    out
}

fn walk(graph: &Graph<'_, '_>, r: ResourceId, out: &mut Vec<ResourceLine>) {
    match &graph.resource(r).variant {
        Variant::Primitive => primitive(graph, r, out),
        Variant::Bundle(bundle) => {
            for p in &bundle.replicas {
                for part in [p.ip, Some(p.container), p.connection, p.child].into_iter().flatten() {
                    walk(graph, part, out);
                }
            }
        }
        _ => {
            for child in graph.children(r) {
                walk(graph, *child, out);
            }
        }
    }
}

/// The actions of a resource that determine its line.
struct Candidates {
    start: Option<ActionId>,
    stop: Option<ActionId>,
    promote: Option<ActionId>,
    demote: Option<ActionId>,
}

impl Candidates {
    fn find(
        graph: &Graph<'_, '_>,
        r: ResourceId,
        current: Option<NodeId>,
        next: Option<NodeId>,
    ) -> Candidates {
        let find = |task: Task, node: Option<NodeId>| {
            graph.actions.besides_probes(r).iter().copied().find(|id| {
                let a = &graph.actions[*id];
                a.key == Key::op(task) && (node.is_none() || a.node.is_none() || a.node == node)
            })
        };
        let start = find(Task::Start, next);
        let runnable = start.is_some_and(|s| graph.actions[s].runnable());
        let mut stop = find(Task::Stop, if runnable { current } else { None });
        if stop.is_none() && graph.stops_unexpected(r) {
            stop = find(Task::Stop, None);
        }
        Candidates {
            start,
            stop,
            promote: find(Task::Promote, next),
            demote: find(Task::Demote, next),
        }
    }
}

struct Teller<'c, 'd> {
    graph: &'c Graph<'c, 'd>,
    resource: ResourceId,
    role: Role,
    next_role: Role,
}

impl Teller<'_, '_> {
    fn line(
        &self,
        verb: &'static str,
        origin: Option<NodeId>,
        destination: Option<NodeId>,
        action: Option<ActionId>,
        source: Option<ActionId>,
    ) -> ResourceLine {
        let c = self.graph;
        let name = |n: NodeId| c.node(n).name.to_string();
        let reason = source.or(action).and_then(|a| c.actions[a].reason.as_deref());
        ResourceLine {
            verb,
            resource: c.resource(self.resource).id.to_string(),
            origin: origin.map(name),
            destination: destination.map(name),
            role: self.role.name(),
            next_role: self.next_role.name(),
            reason: reason.map(str::to_owned),
            blocked: action.is_some_and(|a| !c.actions[a].runnable()),
            need_role: self.role > Role::Started || self.next_role == Role::Promoted,
        }
    }

    /// The action whose reason is shown: the stop if it has a reason, else the start.
    fn stop_reason(&self, stop: Option<ActionId>, start: Option<ActionId>) -> Option<ActionId> {
        stop.filter(|s| self.graph.actions[*s].reason.is_some()).or(start)
    }
}

fn primitive(graph: &Graph<'_, '_>, r: ResourceId, out: &mut Vec<ResourceLine>) {
    let res = graph.resource(r);
    let current = graph.current_node(r);
    let next = graph.assigned(r);
    if (current.is_none() && res.flags.removed)
        || !graph.is_managed(r)
        || (current.is_none() && next.is_none())
    {
        return;
    }
    let role = if graph.current_role(r) == Role::Stopped && !res.active_on.is_empty() {
        Role::Started
    } else {
        graph.current_role(r)
    };
    let teller = Teller { graph, resource: r, role, next_role: graph.next_role(r) };
    let found = Candidates::find(graph, r, current, next);
    if role == graph.next_role(r) {
        out.extend(staying(&teller, &found, current, next));
    } else {
        changing(&teller, &found, current, next, out);
    }
}

fn staying(
    t: &Teller<'_, '_>,
    found: &Candidates,
    current: Option<NodeId>,
    next: Option<NodeId>,
) -> Option<ResourceLine> {
    let c = t.graph;
    next?;
    let moving = current.is_some() && current != next;
    let required = |a: Option<ActionId>| a.is_some_and(|a| c.actions[a].required());
    let migrate_from = c.actions.besides_probes(t.resource).iter().copied().find(|id| {
        let a = &c.actions[*id];
        a.key == Key::op(Task::MigrateFrom) && (a.node.is_none() || a.node == next)
    });
    if current.is_some() && migrate_from.is_some_and(|m| c.actions[m].runnable()) {
        return Some(t.line("Migrate", current, next, found.start, None));
    }
    if c.is_reloading(t.resource) {
        return Some(t.line("Reload", current, next, found.start, None));
    }
    if !required(found.start) {
        if required(found.demote) && required(found.promote) {
            let line = t.line("Re-promote", current, next, found.promote, found.demote);
            return Some(line);
        }
        return None;
    }
    let start_runnable = found.start.is_some_and(|s| c.actions[s].runnable());
    if !start_runnable {
        let source = t.stop_reason(found.stop, found.start);
        return Some(t.line("Stop", current, None, found.stop, source));
    }
    let verb = match (moving, c.has_failed(t.resource)) {
        (_, true) => "Recover",
        (true, false) => "Move",
        (false, false) => return Some(t.line("Restart", current, next, found.start, None)),
    };
    let destination = if moving { next } else { None };
    Some(t.line(verb, current, destination, found.stop, None))
}

fn changing(
    t: &Teller<'_, '_>,
    found: &Candidates,
    current: Option<NodeId>,
    next: Option<NodeId>,
    out: &mut Vec<ResourceLine>,
) {
    let c = t.graph;
    let res = c.resource(t.resource);
    let moving = current.is_some() && next.is_some() && current != next;
    let start_blocked = found.start.is_some_and(|s| !c.actions[s].runnable());
    if found.stop.is_some() && (t.next_role == Role::Stopped || start_blocked) {
        for node in &res.active_on {
            let stop = c.actions.besides_probes(t.resource).iter().copied().find(|id| {
                let a = &c.actions[*id];
                a.key == Key::op(Task::Stop) && (a.node.is_none() || a.node == Some(*node))
            });
            let source = t.stop_reason(stop, found.start);
            out.push(t.line("Stop", Some(*node), None, stop, source));
        }
        return;
    }
    let stop_required = found.stop.is_some_and(|s| c.actions[s].required());
    let line = if found.stop.is_some() && c.has_failed(t.resource) && c.must_stop(t.resource) {
        t.line("Recover", current, next, found.stop, found.start)
    } else if moving {
        t.line("Move", current, next, found.stop, None)
    } else if c.is_reloading(t.resource) {
        t.line("Reload", current, next, found.start, None)
    } else if stop_required {
        t.line("Restart", current, next, found.start, None)
    } else if t.role == Role::Promoted {
        t.line("Demote", current, next, found.demote, None)
    } else if t.next_role == Role::Promoted {
        t.line("Promote", current, next, found.promote, None)
    } else if t.role == Role::Stopped && t.next_role > Role::Stopped {
        t.line("Start", current, next, found.start, None)
    } else {
        return;
    };
    out.push(line);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_promoted_instance_has_a_destination_and_a_started_one_a_node() {
        let line = ResourceLine {
            verb: "Promote",
            resource: "db:0".into(),
            origin: None,
            destination: Some("alpha".into()),
            role: "Stopped",
            next_role: "Promoted",
            reason: None,
            blocked: false,
            need_role: true,
        };
        let expected = [("role", "Stopped"), ("next-role", "Promoted"), ("dest", "alpha")];
        assert_eq!(line.places(), expected);
        let started =
            ResourceLine { verb: "Start", next_role: "Started", need_role: false, ..line };
        assert_eq!(started.places(), [("node", "alpha")]);
    }
}
