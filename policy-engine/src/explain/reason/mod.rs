//! The deciding reason for the node and role of a resource, in one sentence.

mod clauses;
mod collectives;
mod nodes;
pub(super) mod origin;
mod root_cause;

use super::chain::Chains;
use super::promotion::Roles;
use super::{ActionStory, Because, Kind, Standing, causes, deadlock};
use crate::actions::Graph;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::Task;
use crate::placement::trace::Choice;
use std::cell::Cell;
use std::collections::BTreeMap;

/// How many resources a sentence follows to the one that is at fault.
const DEPTH: u8 = 3;
/// Names in a list before the rest is counted.
const NAMES: usize = 4;

/// A resource's resulting state (such as running on a node) and the main reason for it.
#[derive(Debug, Clone)]
pub(crate) struct Decided {
    subject: String,
    /// A predicate, such as `runs on anna`.
    state: String,
    /// The reason for the resource's state, as a clause that can follow "because".
    pub cause: String,
}

impl Decided {
    pub fn sentence(&self) -> String {
        format!("{}.", self.clause())
    }

    fn clause(&self) -> String {
        format!("{} {} because {}", self.subject, self.state, self.cause)
    }
}

/// Finds the main reason for each resource's node and role in the traces of one scheduler run.
pub(crate) struct Decider<'t, 'd> {
    graph: &'t Graph<'t, 'd>,
    pub(super) chains: Chains<'t>,
    pub(super) roles: Roles<'t>,
    /// In the order of the graph's actions.
    pub(super) actions: Vec<ActionStory>,
    pub(super) deadlocks: BTreeMap<String, String>,
    depth: Cell<u8>,
}

impl<'t, 'd> Decider<'t, 'd> {
    pub fn of(graph: &'t Graph<'t, 'd>) -> Self {
        let chains = Chains::of(graph);
        let actions = causes::all(graph, &chains);
        let (roles, deadlocks) = (Roles::of(graph), deadlock::by_resource(&actions));
        Decider { graph, chains, roles, actions, deadlocks, depth: Cell::new(0) }
    }

    pub fn decide(&self, r: ResourceId) -> Decided {
        let resource = self.graph.resource(r);
        let (state, cause) = match &resource.variant {
            Variant::Primitive => self.primitive(r, false),
            Variant::Group(_) => self.group(r),
            Variant::Clone(_) | Variant::Bundle(_) => self.instances(r),
        };
        Decided { subject: resource.id.to_string(), state, cause }
    }

    /// Why a resource that keeps its node and role is restarted or reloaded.
    pub fn cause_of_restart(&self, r: ResourceId) -> Option<String> {
        let tasks = [Task::ReloadAgent, Task::Start, Task::Demote];
        let mut stories = tasks.iter().flat_map(|task| self.stories(r, *task));
        let story = stories.find(|story| story.in_transition())?;
        let root = root(&story.because)?;
        Some(match ordering(&story.because) {
            Some(id) => format!("{root}, and it is ordered by constraint {id}"),
            None => root,
        })
    }

    /// The end of a sentence that leads to another resource; empty if the sentence is long enough.
    fn and_then(&self, other: ResourceId) -> String {
        let depth = self.depth.get();
        if depth >= DEPTH {
            return String::new();
        }
        self.depth.set(depth + 1);
        let decided = self.decide(other);
        self.depth.set(depth);
        format!(", and {}", decided.clause())
    }

    fn name(&self, node: NodeId) -> &'t str {
        &self.graph.node(node).name
    }

    fn stories(&self, r: ResourceId, task: Task) -> impl Iterator<Item = &ActionStory> {
        let own = self.graph.actions.of(r).iter();
        let wanted = own.filter(move |id| self.graph.actions[**id].task == task);
        wanted.filter_map(|id| self.actions.get(id.index()))
    }

    /// State and cause; with `as_group`, for a sentence whose subject is its group.
    fn primitive(&self, r: ResourceId, as_group: bool) -> (String, String) {
        let graph = self.graph;
        let nowhere = |cause: &str| (self.nowhere(r), cause.to_owned());
        if let Some(obstacle) =
            self.obstacle(r, Task::Start).or_else(|| self.obstacle(r, Task::Promote))
        {
            return obstacle;
        }
        match self.chains.choice(r).map(|placed| &placed.choice) {
            _ if graph.resource(r).flags.removed && graph.assigned(r).is_none() => {
                nowhere(match graph.resource(r).parent {
                    Some(_) => "its clone has more instances than clone-max allows",
                    None => "it is no longer configured",
                })
            }
            Some(Choice::ByScore { chosen: Some(node), .. }) => {
                self.role(r).unwrap_or_else(|| self.on_node(r, *node, as_group))
            }
            Some(Choice::ByScore { .. }) => (self.nowhere(r), self.on_no_node(r)),
            Some(Choice::Unmanaged(node)) => {
                let state = node.map_or("stays stopped".to_owned(), |node| {
                    format!("stays unmanaged on {}", self.name(node))
                });
                (state, origin::of_unmanaged(graph.cluster, r))
            }
            Some(Choice::StopAll) => nowhere("the cluster option stop-all-resources is true"),
            Some(Choice::NoPartner(c)) => nowhere(&self.follows(r, *c, "it")),
            Some(Choice::TooManyInstances) => {
                nowhere("its clone has reached its maximum number of instances")
            }
            Some(Choice::Given) => {
                nowhere("the clone that it is interleaved with is not on its node")
            }
            None => nowhere("no node is left for this instance"),
        }
    }

    fn nowhere(&self, r: ResourceId) -> String {
        match self.graph.current_node(r) {
            Some(node) => format!("stops on {} and runs nowhere", self.name(node)),
            None => "runs nowhere".to_owned(),
        }
    }

    /// State and cause of a primitive that has a node, and whose start or promotion there cannot run.
    fn obstacle(&self, r: ResourceId, task: Task) -> Option<(String, String)> {
        let node = self.name(self.graph.assigned(r).filter(|_| self.graph.is_managed(r))?);
        if let Some(cycle) = self.deadlocks.get(&*self.graph.resource(r).id) {
            return Some(("cannot change its state".to_owned(), cycle.clone()));
        }
        let is_blocked = |story: &&ActionStory| {
            story.standing == Standing::Blocked && story.node.as_deref() == Some(node)
        };
        let story = self.stories(r, task).find(is_blocked)?;
        let verb = if task == Task::Promote { "be promoted" } else { "run" };
        Some((format!("cannot {verb} on {node}"), self.blocked_by(r, &story.blocked_by)))
    }

    fn blocked_by(&self, r: ResourceId, chain: &[Because]) -> String {
        let root = root(chain).unwrap_or_default();
        let last = chain.iter().rev().find_map(|because| because.action);
        let culprit = last.and_then(|number| self.actions.iter().position(|a| a.number == number));
        let culprit = culprit.and_then(|index| self.graph.actions[ActionId::from(index)].resource);
        let is_state = chain.last().is_some_and(|because| because.kind == Kind::Quorum)
            || chain.iter().find(|b| b.kind.is_root()).is_some_and(|b| b.kind == Kind::Node);
        match culprit.filter(|other| *other != r && !is_state) {
            None => root,
            Some(other) => {
                let by =
                    ordering(chain).map(|id| format!(", by constraint {id}")).unwrap_or_default();
                let whole = self.graph.cluster.top(other);
                let other = if whole == self.graph.cluster.top(r) { other } else { whole };
                let rest = match chain.last() {
                    Some(last)
                        if last.element.as_deref() == Some(&self.graph.resource(other).id) =>
                    {
                        format!(", and {root}")
                    }
                    _ => self.and_then(other),
                };
                format!("it waits for {}{by}{rest}", self.graph.resource(other).id)
            }
        }
    }
}

/// The sentence for an action.
pub(super) fn of_action(action: &ActionStory) -> String {
    let (state, chain) = match action.standing {
        Standing::InTransition => ("runs", &action.because),
        Standing::Blocked => ("cannot run", &action.blocked_by),
        Standing::Withheld => ("is held back", &Vec::new()),
        Standing::NotNeeded => ("is not needed", &Vec::new()),
    };
    let cause = root(chain).unwrap_or_else(|| match action.standing {
        Standing::Withheld => "the resource is unmanaged, or its node is unavailable".to_owned(),
        _ => "nothing requires it".to_owned(),
    });
    let node = action.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
    let by = ordering(chain).map(|id| format!(", through constraint {id}")).unwrap_or_default();
    format!("{}{node} {state} because {cause}{by}.", action.key)
}

/// The end of a chain of causes.
fn root(chain: &[Because]) -> Option<String> {
    let text = |because: &Because| match because.kind {
        Kind::Quorum => "the partition has no quorum".to_owned(),
        _ => because.text.clone(),
    };
    let mut roots = chain.iter().filter(|because| because.kind.is_root()).map(text);
    let first = roots.next()?;
    Some(roots.next().map_or(first.clone(), |detail| format!("{first} ({detail})")))
}

/// The first configured ordering in a chain of causes.
fn ordering(chain: &[Because]) -> Option<&str> {
    chain.iter().filter(|b| b.kind == Kind::Ordering).find_map(|b| b.element.as_deref())
}

/// Such as `a, b and c`.
fn listed(names: &[&str]) -> String {
    match names {
        [] => String::new(),
        [only] => (*only).to_owned(),
        _ if names.len() > NAMES + 1 => {
            format!("{} and {} more", names[..NAMES].join(", "), names.len() - NAMES)
        }
        [most @ .., last] => format!("{} and {last}", most.join(", ")),
    }
}
