//! Reconstructs a cluster's past from its scheduler inputs: what changed in each, what was decided and why, and what
//! really ran.

mod changes;
mod order;
mod outcome;

use std::collections::BTreeSet;
use std::sync::Arc;

use cib_model::configuration::Secrets;
use cib_model::{DateTime, Document};
use cib_text::without_number;
use cluster_incident::secrets::{MASK, mask_sentence};
use policy_engine::forecast::{Change, Operation, replay};
use policy_engine::report::monitor::{Monitored, monitor_with_status};
use policy_engine::report::summary::{NodeLine, NodeTask};
use policy_engine::status::Status;
use policy_engine::transition::FenceTask;
use serde::Serialize;

pub use changes::{changes, node_state};
pub use order::{Gaps, Head, order};

/// The cluster in one scheduler input.
pub struct State {
    pub cib: Arc<Document>,
    now: DateTime,
    monitored: Monitored,
    status: Status,
    secrets: Secrets,
}

impl State {
    /// `cib` must use the current schema.
    pub fn new(cib: Document, now: DateTime) -> State {
        let (monitored, status) = monitor_with_status(&cib, now);
        State { secrets: Secrets::of(&cib), cib: Arc::new(cib), now, monitored, status }
    }

    pub fn dc(&self) -> Option<&str> {
        self.status.dc()
    }

    pub fn node_names(&self) -> impl Iterator<Item = &str> {
        self.status.nodes().iter().map(|node| node.name.as_str())
    }

    /// The ids of the resources at all levels, with repetitions.
    pub fn resource_names(&self) -> impl Iterator<Item = &str> {
        self.lineages().flatten()
    }

    fn lineages(&self) -> impl Iterator<Item = impl Iterator<Item = &str> + Clone> {
        self.monitored.lines.iter().map(|line| line.within.iter().map(|id| without_number(id)))
    }
}

/// Masks the secret values of these inputs where they follow `prefix` in a text.
fn redactor<'s>(
    states: impl IntoIterator<Item = &'s State>,
    prefix: &str,
) -> impl Fn(&str) -> String {
    let secrets = states.into_iter().flat_map(|state| {
        let settings =
            state.cib.elements().filter(|it| matches!(it.name(), "nvpair" | "recipient"));
        settings.flat_map(|it| state.secrets.attributes(it))
    });
    let mut values = Vec::from_iter(secrets.map(|(_, value)| format!("{prefix}{value}")));
    // One secret may contain another.
    values.sort_by_key(|value| std::cmp::Reverse(value.len()));
    // Shorter ones would match by chance.
    values.retain(|value| value.len() >= 3 && !value.ends_with("***"));
    let mask = format!("{prefix}{MASK}");
    move |text| {
        mask_sentence(&values.iter().fold(text.to_owned(), |text, it| text.replace(it, &mask)))
    }
}

/// A change in the input, a decision, or a deviation from the decisions.
#[derive(Debug, Clone, Default, Serialize)]
#[non_exhaustive]
pub struct Item {
    pub kind: String,
    pub text: String,
    pub resources: Vec<String>,
    /// For a move, the source and then the destination.
    pub nodes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

impl Item {
    fn new(kind: &str, text: impl Into<String>) -> Item {
        Item { kind: kind.to_owned(), text: text.into(), ..Item::default() }
    }

    fn of(mut self, resource: &str) -> Item {
        self.resources.push(without_number(resource).to_owned());
        self
    }

    fn on(mut self, node: &str) -> Item {
        if self.nodes.iter().all(|it| it != node) {
            self.nodes.push(node.to_owned());
        }
        self
    }

    fn of_node(line: NodeLine) -> Item {
        // The name of a guest is followed by its resource.
        let node = line.node.split(' ').next().unwrap_or_default();
        let item = match line.task {
            NodeTask::Fence(FenceTask::On) => Item::new("unfence", format!("unfence {node}")),
            NodeTask::Fence(action) => Item::new("fence", format!("fence {node} ({action})")),
            NodeTask::Shutdown => Item::new("shutdown", format!("shut down {node}")),
        };
        Item { reason: Some(line.reason), ..item.on(node) }
    }

    fn of_change(change: Change) -> Item {
        let item = Item::new(&change.kind.to_string(), change.to_string()).of(&change.resource);
        let item = change.from.iter().chain(&change.to).fold(item, |item, node| item.on(node));
        Item { reason: change.reason, ..item }
    }
}

#[derive(Debug, Default, Serialize)]
pub struct Transition {
    pub changes: Vec<Item>,
    pub decisions: Vec<Item>,
    /// `None` unless the next input has been compared.
    pub deviations: Option<Vec<Item>>,
    /// What Understudy's DC may have delayed, unless all decisions are known to have been carried out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub possible_delays: Vec<String>,
    #[serde(skip)]
    operations: Vec<Operation>,
}

impl Transition {
    /// `is_native`: Understudy wrote the input.
    pub fn new(previous: Option<&State>, state: &State, is_native: bool) -> Transition {
        let replay = replay(&state.cib, state.now, is_native);
        let mut decisions = Vec::from_iter(replay.nodes.into_iter().map(Item::of_node));
        decisions.extend(replay.changes.into_iter().map(Item::of_change));
        decisions.extend(replay.blocked.into_iter().map(Item::of_change).map(|item| Item {
            kind: "blocked".to_owned(),
            text: format!("{} (blocked)", item.text),
            ..item
        }));
        // A reason quotes the node attributes that a rule has read.
        let redact = redactor([state], " is ");
        decisions.iter_mut().for_each(|it| it.reason = it.reason.as_deref().map(&redact));
        let changes = changes(previous, state);
        Transition {
            changes,
            decisions,
            deviations: None,
            possible_delays: Vec::new(),
            operations: replay.operations,
        }
    }

    /// For an input of Understudy, after the comparison with the next one.
    pub fn add_possible_delays(&mut self, state: &State) {
        let is_open =
            self.deviations.as_ref().is_none_or(|all| all.iter().any(|it| it.kind == "not_run"));
        if is_open && !self.decisions.is_empty() {
            let options = policy_engine::Options {
                sanitized: true,
                ..policy_engine::Options::of(&state.cib)
            };
            let plan = policy_engine::plan(&state.cib, state.now, &options);
            self.possible_delays = plan.summary.possible_delays(&state.cib);
        }
    }

    /// Whether nothing was decided, and nothing but node attributes changed.
    pub fn is_quiet(&self) -> bool {
        self.items().all(|item| item.kind == "attribute")
    }

    fn items(&self) -> impl Iterator<Item = &Item> {
        self.changes.iter().chain(&self.decisions).chain(self.deviations.iter().flatten())
    }

    /// Keeps the items about one of `resources` and one of `nodes`, and their possible causes. An empty list selects
    /// all. Returns whether anything is left.
    pub fn select(&mut self, state: &State, resources: &[String], nodes: &[String]) -> bool {
        if resources.is_empty() && nodes.is_empty() {
            return true;
        }
        let is_named = |id: &str| resources.iter().any(|it| it == id);
        let related =
            BTreeSet::from_iter(state.lineages().filter(|it| it.clone().any(is_named)).flatten());
        let fits = |item: &Item| {
            let is_related = |id: &String| is_named(id) || related.contains(id.as_str());
            (resources.is_empty() || item.resources.iter().any(is_related))
                && (nodes.is_empty() || item.nodes.iter().any(|it| nodes.contains(it)))
        };
        let acts = self.decisions.iter().chain(self.deviations.iter().flatten()).any(fits);
        let is_edited = self.changes.iter().any(|it| it.kind == "configuration" && fits(it));
        self.changes.retain(|it| acts || fits(it) || is_edited && it.kind == "author");
        for items in self.deviations.iter_mut().chain([&mut self.decisions]) {
            items.retain(|it| fits(it) || acts && (it.resources.is_empty() || it.kind == "failed"));
        }
        self.items().next().is_some()
    }
}
