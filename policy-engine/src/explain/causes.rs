//! Explains why an action is scheduled or blocked: its chain of causes, and the actions that it waits for.

use super::chain::Chains;
use super::roots;
use crate::actions::Graph;
use crate::actions::order::Order;
use crate::actions::trace::{Became, By, Change};
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::task::Key;
use crate::ordering;
use crate::ordering::belongs;
use foldhash::{HashMap, HashMapExt};
use std::collections::{BTreeMap, BTreeSet};

/// The explanation of one action: whether it is scheduled, why, and which actions must complete before it.
#[doc(alias = "action explanation")]
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct ActionStory {
    /// The action's number in the transition graph.
    pub number: u32,
    /// Operation key, like `web_start_0`.
    pub key: String,
    /// The resource that the action operates on; `None` for node actions such as fencing.
    pub resource: Option<String>,
    /// The name of the node on which the action runs.
    pub node: Option<String>,
    /// Whether the action is scheduled, and if not, why.
    pub standing: Standing,
    /// The reason as the transition summary gives it.
    pub reason: Option<String>,
    /// Why the action is required, from the direct cause to the root cause (a configuration element or an event). Empty
    /// if the action is not required.
    pub because: Vec<Because>,
    /// Why the action is unrunnable, from the direct cause to the root cause. Empty if the action is runnable.
    pub blocked_by: Vec<Because>,
    /// The actions in the transition that must complete before this one.
    pub waits_for: Vec<Wait>,
}

impl ActionStory {
    /// Whether the action is part of the transition.
    pub fn in_transition(&self) -> bool {
        self.standing == Standing::InTransition
    }
}

/// Whether an action is scheduled, and if not, why.
#[doc(alias = "action status")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub enum Standing {
    /// The action is required and is part of the transition.
    InTransition,
    /// The action is optional: the cluster is already in the state that it would produce.
    NotNeeded,
    /// The action is required but unrunnable.
    Blocked,
    /// The action is required and runnable, but is left out because the resource is unmanaged or its node is down.
    Withheld,
}

/// One link in the chain of causes that explains an action.
#[doc(alias = "cause")]
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Because {
    /// The kind of this cause.
    pub kind: Kind,
    /// A human-readable description of the cause.
    pub text: String,
    /// The number of the causing action, if the cause is another action.
    pub action: Option<u32>,
    /// Id of the configuration or status element that is the cause, if there is a single one.
    pub element: Option<String>,
}

/// The category of a cause. `Ordering`, `Part` and `Colocation` lead to a further cause; all others are root causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub enum Kind {
    /// The cause is a configured or implicit ordering with another action.
    Ordering,
    /// An action of a member or instance, which causes this action of the whole group, clone or bundle.
    Part,
    /// A mandatory colocation with a resource that cannot start.
    Colocation,
    /// The resource is assigned to another node or role. Its [`Placement`](super::Placement) explains why.
    Placement,
    /// An operation has failed, according to the history.
    Failure,
    /// Membership, standby, maintenance, shutdown or health of a node.
    Node,
    /// A setting in the configuration.
    Configuration,
    /// The definition of the resource changed.
    DefinitionChange,
    /// The state of the resource on the node is not known.
    UnknownState,
    /// Resource history or fail counts that are obsolete and must be cleared.
    CleanUp,
    /// An action of an earlier transition that is still pending, or was interrupted.
    Interrupted,
    /// The partition has no quorum.
    Quorum,
    /// No cause is known.
    Unexplained,
}

impl Kind {
    /// Whether this is a root cause, which ends a chain of causes.
    pub fn is_root(self) -> bool {
        !matches!(self, Kind::Ordering | Kind::Part | Kind::Colocation)
    }
}

/// A prerequisite: an action that must complete before the explained action starts.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Wait {
    /// The prerequisite action's number in the transition graph.
    pub action: u32,
    /// Operation key, like `web_start_0`.
    pub key: String,
    /// The name of the node on which the action runs.
    pub node: Option<String>,
    /// The id of the ordering constraint; `None` if the ordering is implicit, as within a group.
    pub constraint: Option<String>,
    /// The scheduler's internal ordering flags, such as `FIRST_REQ`, for debugging.
    pub relation: Vec<&'static str>,
}

/// Explanations of all actions, by number.
pub(super) fn all(graph: &Graph<'_, '_>, chains: &Chains<'_>) -> Vec<ActionStory> {
    let mut changes: HashMap<ActionId, Vec<&Change>> = HashMap::new();
    for change in &graph.trace.changes {
        changes.entry(change.action).or_default().push(change);
    }
    let teller = Teller { graph, chains, changes, orderings: orderings(graph) };
    graph.actions.ids().map(|id| teller.story(id)).collect()
}

/// An action as text: key, and node if it has one.
pub(super) fn name(graph: &Graph<'_, '_>, id: ActionId) -> String {
    let key = graph.key_text(id);
    match graph.actions[id].node {
        Some(node) => format!("{key} on {}", graph.node(node).name),
        None => key,
    }
}

/// The configured orderings by the outermost resources between which they made relations, first and then.
fn orderings<'t>(graph: &'t Graph<'_, '_>) -> BTreeMap<(ResourceId, ResourceId), &'t str> {
    let mut out = BTreeMap::new();
    let top = |id: ActionId| Some(graph.cluster.top(graph.actions[id].resource?));
    for ((first, then), made_from) in &graph.trace.relations {
        if let (Some(id), Some(first), Some(then)) =
            (ordering(graph, *made_from), top(*first), top(*then))
        {
            let known = out.entry((first, then)).or_insert(id);
            // The map of relations has no order: the answer must not depend on it.
            *known = id.min(known);
        }
    }
    out
}

/// The id of the configured ordering that made a deferred relation.
fn ordering<'t>(graph: &'t Graph<'_, '_>, made_from: usize) -> Option<&'t str> {
    let orderings = &graph.trace.orderings;
    let after = orderings.partition_point(|(range, _)| range.start <= made_from);
    let (range, id) = orderings.get(after.checked_sub(1)?)?;
    range.contains(&made_from).then_some(id.as_str())
}

struct Teller<'t, 'd> {
    graph: &'t Graph<'t, 'd>,
    chains: &'t Chains<'t>,
    changes: HashMap<ActionId, Vec<&'t Change>>,
    orderings: BTreeMap<(ResourceId, ResourceId), &'t str>,
}

impl Teller<'_, '_> {
    fn story(&self, id: ActionId) -> ActionStory {
        let c = self.graph;
        let a = &c.actions[id];
        let needed = self.needed(id);
        let standing = match () {
            _ if a.in_graph => Standing::InTransition,
            _ if !needed => Standing::NotNeeded,
            _ if !a.runnable() => Standing::Blocked,
            _ if belongs(c, a) => Standing::NotNeeded,
            _ => Standing::Withheld,
        };
        let blocked = needed && !a.runnable();
        ActionStory {
            number: a.number,
            key: c.key_text(id),
            resource: a.resource.map(|r| c.resource(r).id.to_string()),
            node: a.node.map(|n| c.node(n).name.to_string()),
            standing,
            reason: a.reason.as_deref().map(str::to_owned),
            because: if needed { self.chain(id, Became::Required) } else { Vec::new() },
            blocked_by: if blocked { self.chain(id, Became::Unrunnable) } else { Vec::new() },
            waits_for: self.waits(id),
        }
    }

    /// Follows what made an action required (or unrunnable) until a cause is reached that is not an
    /// action.
    fn chain(&self, id: ActionId, became: Became) -> Vec<Because> {
        let mut out = Vec::new();
        let impossible = |became| became == Became::Unrunnable;
        let mut seen = BTreeSet::from([(id, impossible(became))]);
        let (mut at, mut became) = (id, became);
        // The first step at which an instance waits for a whole clone, and the clone it is in.
        let mut wide = None;
        loop {
            match self.cause(at, became).and_then(|(other, by)| {
                let next =
                    self.lead_on(other, became, |b| !seen.contains(&(other, impossible(b))))?;
                Some((other, by, next))
            }) {
                Some((other, by, next)) => {
                    seen.insert((other, impossible(next)));
                    out.push(self.because(at, other, by, next));
                    wide = wide.or_else(|| Some((out.len() - 1, self.waits_for_whole(at, other)?)));
                    (at, became) = (other, next);
                }
                _ => {
                    let (here, there) = (self.graph.actions[id].node, self.graph.actions[at].node);
                    if let (Some((step, clone)), true) =
                        (wide, here.is_some() && there.is_some() && here != there)
                    {
                        let clone = &self.graph.resource(clone).id;
                        let hint = format!(
                            "; with interleave=true, {clone} would depend only on the instance on the same node"
                        );
                        out[step].text.push_str(&hint);
                    }
                    out.extend(match became {
                        Became::Unrunnable => roots::of_unrunnable(self.graph, self.chains, at),
                        _ => roots::of_required(self.graph, self.chains, at),
                    });
                    if let Some(last) = out.last_mut().filter(|last| last.kind == Kind::Unexplained)
                        && let Some((back, _)) = self.cause(at, became)
                        && seen.contains(&(back, false))
                    {
                        last.kind = Kind::Configuration;
                        last.text =
                            format!("an ordering cycle leads back to {}", name(self.graph, back));
                    }
                    return out;
                }
            }
        }
    }

    /// The clone of an action that waits for all instances of another clone instead of for that on its node.
    fn waits_for_whole(&self, id: ActionId, other: ActionId) -> Option<ResourceId> {
        let c = self.graph;
        let clone = |id: ActionId| {
            Some(c.cluster.top(c.actions[id].resource?)).filter(|r| c.resource(*r).is_clone())
        };
        let (own, others) = (clone(id)?, clone(other)?);
        (own != others && !ordering::is_interleaved(c, own)).then_some(own)
    }

    fn needed(&self, id: ActionId) -> bool {
        let a = &self.graph.actions[id];
        a.required() || a.forced()
    }

    /// Which question to ask about an action that is a cause: why it is required, or, if it is not
    /// or if that leads back, why it cannot run.
    fn lead_on(
        &self,
        other: ActionId,
        became: Became,
        open: impl Fn(Became) -> bool,
    ) -> Option<Became> {
        let possible = self.graph.actions[other].runnable();
        let asks = match became {
            Became::Unrunnable => [None, Some(Became::Unrunnable)],
            _ => [
                self.needed(other).then_some(Became::Required),
                (!possible).then_some(Became::Unrunnable),
            ],
        };
        asks.into_iter().flatten().find(|b| open(*b))
    }

    /// The action that made another one required or unrunnable, if any.
    fn cause(&self, id: ActionId, became: Became) -> Option<(ActionId, By)> {
        let c = self.graph;
        let recorded = self.decisive(id, became).map(|change| change.by);
        let by = recorded.or_else(|| roots::stands_for(c, id, became).map(By::Part))?;
        let other = match by {
            By::Relation(other, _) | By::Part(other) => other,
            By::Colocation(r) => {
                let blocked = |a: &ActionId| !c.actions[*a].runnable();
                let same = |a: &ActionId| c.actions[*a].task == c.actions[id].task;
                let own = c.actions.of(r).iter().rev().copied();
                own.clone().find(|a| blocked(a) && same(a)).or_else(|| own.clone().find(blocked))?
            }
        };
        (other != id).then_some((other, by))
    }

    /// One step of a chain: `id` because of `other`, for which the question is then repeated.
    fn because(&self, id: ActionId, other: ActionId, by: By, asked: Became) -> Because {
        let c = self.graph;
        let (kind, text, element) = match by {
            By::Relation(_, flags) => {
                let constraint = self.constraint(id, other);
                let text = self.relation_text(id, other, flags, asked, constraint.as_deref());
                (Kind::Ordering, text, constraint)
            }
            By::Part(_) if matches!(c.actions[id].key, Key::Notify { .. }) => {
                (Kind::Part, format!("it is the notification for {}", name(c, other)), None)
            }
            By::Part(_) => (Kind::Part, format!("it includes {}", name(c, other)), None),
            By::Colocation(r) => {
                let text = format!("it is colocated with {}, which cannot start", c.resource(r).id);
                (Kind::Colocation, text, None)
            }
        };
        Because { kind, text, action: Some(c.actions[other].number), element }
    }

    /// The change that gave the action its final state.
    fn decisive(&self, id: ActionId, became: Became) -> Option<&Change> {
        let a = &self.graph.actions[id];
        let (wanted, opposite) = match became {
            Became::Unrunnable => (Became::Unrunnable, Became::Runnable),
            _ if a.required() => (Became::Required, Became::Optional),
            _ => (Became::Forced, Became::Optional),
        };
        let mut found = None;
        for change in self.changes.get(&id)? {
            if change.became == wanted {
                found = found.or(Some(*change));
            } else if change.became == opposite {
                found = None;
            }
        }
        found
    }

    /// The configured ordering behind a relation between two actions, in either direction.
    fn constraint(&self, a: ActionId, b: ActionId) -> Option<String> {
        self.configured(a, b).or_else(|| self.configured(b, a)).or_else(|| self.between(a, b))
    }

    fn configured(&self, first: ActionId, then: ActionId) -> Option<String> {
        let c = self.graph;
        let trace = &c.trace;
        let made_from = trace.relations.get(&(first, then)).copied().or_else(|| {
            // An action that waits for a collective waits for its completion instead.
            let r = c.actions[first].resource.filter(|r| !c.resource(*r).is_primitive())?;
            c.actions.of(r).iter().find_map(|f| trace.relations.get(&(*f, then)).copied())
        })?;
        ordering(c, made_from).map(str::to_owned)
    }

    /// The configured ordering between the outermost resources of two actions.
    fn between(&self, a: ActionId, b: ActionId) -> Option<String> {
        let top = |id: ActionId| Some(self.graph.cluster.top(self.graph.actions[id].resource?));
        let (a, b) = (top(a)?, top(b)?);
        let found = self.orderings.get(&(a, b)).or_else(|| self.orderings.get(&(b, a)));
        found.filter(|_| a != b).map(|id| (*id).to_owned())
    }

    fn relation_text(
        &self,
        id: ActionId,
        other: ActionId,
        flags: Order,
        became: Became,
        constraint: Option<&str>,
    ) -> String {
        let c = self.graph;
        let (a, o) = (&c.actions[id], &c.actions[other]);
        let other_name = name(c, other);
        let how = match (constraint, a.resource, o.resource) {
            (Some(constraint), _, _) => format!("ordering {constraint}"),
            (None, Some(x), Some(y)) if x == y => {
                "implicit ordering of the resource's own actions".to_owned()
            }
            (None, Some(x), Some(y))
                if c.cluster.is_ancestor(y, x) || c.cluster.is_ancestor(x, y) =>
            {
                "implicit ordering between a resource and its parent".to_owned()
            }
            (None, Some(x), Some(y)) if c.cluster.top(x) == c.cluster.top(y) => {
                format!("both are in {}", c.resource(c.cluster.top(x)).id)
            }
            (None, _, None) | (None, None, _) => "implicit ordering with a node action".to_owned(),
            _ => format!("relation {}", flags.names().join("+")),
        };
        match became {
            Became::Unrunnable => format!("{other_name} is unrunnable ({how})"),
            _ if a.optional() => format!("{other_name} forces it ({how})"),
            _ => format!("{other_name} is required ({how})"),
        }
    }

    fn waits(&self, id: ActionId) -> Vec<Wait> {
        let c = self.graph;
        let a = &c.actions[id];
        if !a.in_graph {
            return Vec::new();
        }
        let inputs = a.before.iter().filter(|input| input.in_graph);
        inputs
            .map(|input| Wait {
                action: c.actions[input.other].number,
                key: c.key_text(input.other),
                node: c.actions[input.other].node.map(|n| c.node(n).name.to_string()),
                constraint: self.configured(input.other, id),
                relation: input.flags.names(),
            })
            .collect()
    }
}
