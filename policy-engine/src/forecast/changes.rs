//! Derives per-resource changes from the executed actions of a transition.

use crate::cluster::Switches;
use crate::cluster::situation::Situation;
use crate::explain::Decider;
use crate::report::summary::ResourceLine;
use crate::simulate::{Step, Turn};
use crate::transition::FenceTask;
use serde::Serialize;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt;

/// A predicted change to one instance of a primitive, such as a start, stop or move.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Change {
    /// The id of the primitive; with an instance number only in a globally unique clone.
    pub resource: String,
    /// The kind of change.
    pub kind: ChangeKind,
    /// The node on which the instance was active before the change; `None` for a start.
    pub from: Option<String>,
    /// The node on which the instance is active after the change; `None` for a stop.
    pub to: Option<String>,
    /// The reason for the change, as a clause that can follow "because".
    pub reason: Option<String>,
    /// The zero-based index of the transition within the forecast.
    pub transition: usize,
}

/// The kind of change to a resource instance. Restarting a promoted instance gives three changes: demote, restart and
/// promote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ChangeKind {
    /// The instance starts.
    Start,
    /// The instance stops.
    Stop,
    /// The instance stops and starts on the same node.
    Restart,
    /// The instance stops and starts on the same node after a failure.
    Recover,
    /// The instance reloads its parameters without stopping.
    Reload,
    /// The instance stops on one node and starts on another.
    Move,
    /// The instance is live-migrated to another node.
    Migrate,
    /// The instance is promoted.
    Promote,
    /// The instance is demoted.
    Demote,
}

/// One call of a resource agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Operation {
    /// The id of the primitive, as in [`Change::resource`].
    pub resource: String,
    /// The action, such as `start` or `monitor`.
    pub action: String,
    /// The node on which the operation runs.
    pub node: String,
    /// The operation's interval in milliseconds; 0 if it is not recurring.
    pub interval_ms: u64,
    /// The zero-based index of the transition within the forecast.
    pub transition: usize,
}

impl ChangeKind {
    /// Whether the change causes downtime for the resource or its promoted role.
    pub fn interrupts(self) -> bool {
        matches!(self, Self::Stop | Self::Restart | Self::Recover | Self::Move | Self::Demote)
    }

    /// The kind for a verb of the transition summary.
    fn of_verb(verb: &str) -> ChangeKind {
        match verb {
            "Start" => Self::Start,
            "Stop" => Self::Stop,
            "Recover" => Self::Recover,
            "Reload" => Self::Reload,
            "Move" => Self::Move,
            "Migrate" => Self::Migrate,
            "Promote" | "Re-promote" => Self::Promote,
            "Demote" => Self::Demote,
            _ => Self::Restart,
        }
    }
}

impl fmt::Display for ChangeKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Restart => "restart",
            Self::Recover => "recover",
            Self::Reload => "reload",
            Self::Move => "move",
            Self::Migrate => "migrate",
            Self::Promote => "promote",
            Self::Demote => "demote",
        })
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.resource)?;
        match (&self.from, &self.to) {
            (Some(from), Some(to)) if from != to => write!(f, " from {from} to {to}"),
            (Some(node), _) | (None, Some(node)) => write!(f, " on {node}"),
            (None, None) => Ok(()),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} on {}", self.action, self.resource, self.node)
    }
}

/// Collects the results of a simulation, turn by turn.
#[derive(Debug, Default)]
pub(super) struct Log {
    pub changes: Vec<Change>,
    pub operations: Vec<Operation>,
    /// The resource changes that the simulation's last scheduler run called for but that were not executed.
    pub waiting: Vec<Change>,
    transitions: usize,
}

impl Log {
    pub fn add(&mut self, turn: &Turn<'_, '_>) {
        let reasons = Reasons::of(turn);
        let Some(steps) = turn.steps else {
            let lines = turn.summary.resources.iter();
            self.waiting = lines.map(|line| self.waiting(turn, line)).collect();
            self.waiting.iter_mut().for_each(|change| reasons.complete(change));
            return;
        };
        let first = self.operations.len();
        for step in steps {
            if let Step::Resource { resource, op, node, interval_ms } = step {
                self.operations.push(Operation {
                    resource: shown(turn, resource).to_owned(),
                    action: op.clone(),
                    node: node.clone(),
                    interval_ms: *interval_ms,
                    transition: self.transitions,
                });
            }
        }
        let mut changes = changes(turn, &self.operations[first..], self.transitions);
        changes.iter_mut().for_each(|change| reasons.complete(change));
        self.changes.extend(changes);
        self.transitions += 1;
    }

    fn waiting(&self, turn: &Turn<'_, '_>, line: &ResourceLine) -> Change {
        Change {
            resource: shown(turn, &line.resource).to_owned(),
            kind: ChangeKind::of_verb(line.verb),
            from: line.origin.clone(),
            to: line.destination.clone(),
            reason: None,
            transition: self.transitions,
        }
    }
}

/// The name under which places list a resource.
fn shown<'t>(turn: &'t Turn<'_, '_>, name: &'t str) -> &'t str {
    let found = turn.graph.cluster.find_resource(name);
    found.map_or(name, |r| turn.graph.resource(r).printable_id())
}

/// The changes of one transition, each at the position of its last operation.
fn changes(turn: &Turn<'_, '_>, operations: &[Operation], transition: usize) -> Vec<Change> {
    let mut calls: BTreeMap<&str, Calls<'_>> = BTreeMap::new();
    for (at, op) in operations.iter().enumerate().filter(|(_, op)| op.action != "monitor") {
        calls.entry(&op.resource).or_default().0.push((at + 1, &op.action, &op.node));
    }
    for (resource, node) in implied_stops(turn) {
        let calls = &mut calls.entry(resource).or_default().0;
        if !calls.iter().any(|(_, action, on)| (*action, *on) == ("stop", node)) {
            calls.push((0, "stop", node));
        }
    }
    let mut out = Vec::new();
    for (resource, calls) in calls {
        out.extend(calls.paired().into_iter().map(|(at, kind, from, to)| {
            let (from, to) = (from.map(str::to_owned), to.map(str::to_owned));
            (at, Change { resource: resource.to_owned(), kind, from, to, reason: None, transition })
        }));
    }
    out.sort_by_key(|(at, _)| *at);
    out.into_iter().map(|(_, change)| change).collect()
}

/// Resources and nodes for which fencing takes the place of a stop.
fn implied_stops<'t>(turn: &'t Turn<'_, '_>) -> Vec<(&'t str, &'t str)> {
    let fenced: Vec<&str> =
        Vec::from_iter(turn.steps.into_iter().flatten().filter_map(|step| match step {
            Step::Fencing { target, op } if *op != FenceTask::On => Some(target.as_str()),
            Step::Pseudo { task, node } if task.starts_with("stonith") => node.as_deref(),
            _ => None,
        }));
    let running = turn.places.running.iter();
    let running = running.flat_map(|(id, places)| places.iter().map(move |p| (id, &p.node)));
    let uncertain = turn.places.uncertain.iter();
    let uncertain = uncertain.flat_map(|(id, nodes)| nodes.iter().map(move |node| (id, node)));
    let active = running.chain(uncertain).map(|(id, node)| (id.as_str(), node.as_str()));
    active.filter(|(_, node)| fenced.contains(node)).collect()
}

/// The operations of one resource: position in the transition, action and node.
#[derive(Default)]
struct Calls<'o>(Vec<(usize, &'o str, &'o str)>);

/// Position, kind, and the nodes before and after.
type Paired<'o> = (usize, ChangeKind, Option<&'o str>, Option<&'o str>);

impl<'o> Calls<'o> {
    fn take(&mut self, action: &str, node: Option<&str>) -> Option<(usize, &'o str)> {
        let fits =
            |call: &(usize, &str, &str)| call.1 == action && node.is_none_or(|n| n == call.2);
        let (at, _, node) = self.0.remove(self.0.iter().position(fits)?);
        Some((at, node))
    }

    /// Pairs stops with starts: first on the same node, then in order.
    fn paired(mut self) -> Vec<Paired<'o>> {
        let mut out = Vec::new();
        while let Some((at, to)) = self.take("migrate_from", None) {
            let elsewhere = self.0.iter().find(|call| call.1 == "stop" && call.2 != to);
            let elsewhere = elsewhere.map(|call| call.2);
            let from = self.take("migrate_to", None).map(|(_, node)| node).or(elsewhere);
            from.and_then(|from| self.take("stop", Some(from)));
            out.push((at, ChangeKind::Migrate, from, Some(to)));
        }
        let mut starts = Vec::new();
        while let Some((at, node)) = self.take("start", None) {
            match self.take("stop", Some(node)) {
                Some(_) => out.push((at, ChangeKind::Restart, Some(node), Some(node))),
                None => starts.push((at, node)),
            }
        }
        for (at, to) in starts {
            let from = self.take("stop", None).map(|(_, node)| node);
            out.push((at, from.map_or(ChangeKind::Start, |_| ChangeKind::Move), from, Some(to)));
        }
        out.extend(self.0.into_iter().filter_map(|(at, action, node)| {
            let (kind, to) = match action {
                "stop" => (ChangeKind::Stop, None),
                "promote" => (ChangeKind::Promote, Some(node)),
                "demote" => (ChangeKind::Demote, Some(node)),
                "reload" | "reload-agent" => (ChangeKind::Reload, Some(node)),
                _ => return None,
            };
            Some((at, kind, Some(node), to))
        }));
        out
    }
}

/// Finds the summary's line for a change, and through it the instance and its reason.
struct Reasons<'r, 't, 'd> {
    turn: &'r Turn<'t, 'd>,
    lines: BTreeMap<&'r str, Vec<&'r ResourceLine>>,
    decider: OnceCell<Decider<'t, 'd>>,
}

impl<'r, 't, 'd> Reasons<'r, 't, 'd> {
    fn of(turn: &'r Turn<'t, 'd>) -> Self {
        let mut lines: BTreeMap<&str, Vec<&ResourceLine>> = BTreeMap::new();
        for line in &turn.summary.resources {
            lines.entry(shown(turn, &line.resource)).or_default().push(line);
        }
        Reasons { turn, lines, decider: OnceCell::new() }
    }

    fn complete(&self, change: &mut Change) {
        let graph = self.turn.graph;
        let Switches { trace, replay, .. } = graph.cluster.switches;
        let node = change.from.as_ref().or(change.to.as_ref());
        let fits = |line: &&&ResourceLine| {
            [&line.origin, &line.destination].iter().any(|end| end.as_ref() == node)
        };
        let lines = self.lines.get(change.resource.as_str());
        let Some(line) = lines.and_then(|lines| lines.iter().find(fits)) else {
            if let Some(node) = node.filter(|_| replay) {
                let decider = self.decider.get_or_init(|| Decider::of(graph));
                change.reason = decider.cause_on_node(&change.resource, node);
            }
            return;
        };
        if change.kind == ChangeKind::Restart && line.verb == "Recover" {
            change.kind = ChangeKind::Recover;
        }
        if !trace || (line.verb == "Start" && !line.blocked && !replay) {
            return;
        }
        let Some(r) = graph.cluster.find_resource(&line.resource) else { return };
        let decider = self.decider.get_or_init(|| Decider::of(graph));
        change.reason = match line.verb {
            _ if replay => Some(match change.kind {
                ChangeKind::Promote | ChangeKind::Demote => decider.cause_of_role(r),
                _ => decider.cause_of_placement(r),
            }),
            "Restart" | "Recover" | "Reload" | "Re-promote" => decider.cause_of_restart(r),
            _ => Some(decider.decide(r).cause),
        };
    }
}
