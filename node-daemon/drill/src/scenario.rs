//! Simulates the failure of each node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cib_model::{DateTime, Document};
use policy_engine::forecast::Assumptions;
use policy_engine::forecast::infrastructure::{
    Answer, Basis, Decision, Delay, FenceRequest, Infrastructure, Model, Partition,
};
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceStatus};
use policy_engine::simulate::{Bounds, Ending, Event, Places, Simulation, simulate_with};
use policy_engine::transition::{ActionKind, GraphAction, Synapse, Transition};
use policy_engine::{Options, plan};

const PROMOTED: &str = "Promoted";

/// A configured primitive. The instances of an anonymous clone are one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Primitive {
    /// Such as `ocf:heartbeat:nginx`.
    pub agent: String,
    /// The nodes on which it is active.
    pub nodes: BTreeSet<String>,
    /// For an instance of a clone or a part of a bundle, a name that it shares with those that do the same work.
    pub family: Option<String>,
}

impl Primitive {
    pub fn is_fence_device(&self) -> bool {
        self.agent.starts_with("stonith:")
    }

    /// The executor itself implements this agent.
    pub fn is_connection(&self) -> bool {
        self.agent == "ocf:pacemaker:remote"
    }
}

pub(crate) type Primitives = BTreeMap<String, Primitive>;

pub(crate) fn primitives(resources: &[ResourceStatus]) -> Primitives {
    type Family<'f> = &'f dyn Fn(&PrimitiveStatus) -> Option<String>;
    fn add(out: &mut Primitives, resource: &ResourceStatus, family: Family<'_>) {
        match resource {
            ResourceStatus::Primitive(status) => {
                let primitive = out.entry(status.shown_id.clone()).or_default();
                primitive.agent.clone_from(&status.resource_agent);
                primitive.nodes.extend(status.nodes.iter().map(|(name, ..)| name.clone()));
                primitive.family = family(status);
            }
            ResourceStatus::Group { members, .. } => {
                members.iter().for_each(|member| add(out, member, family));
            }
            ResourceStatus::Clone { instances, .. } => {
                let family = |it: &PrimitiveStatus| it.shown_id.split(':').next().map(Into::into);
                instances.iter().for_each(|instance| add(out, instance, &family));
            }
            ResourceStatus::Bundle { facts, replicas, .. } => {
                let family =
                    |it: &PrimitiveStatus| Some(format!("{} {}", facts.id, it.resource_agent));
                replicas.iter().flatten().for_each(|part| add(out, part, &family));
            }
        }
    }
    let mut out = Primitives::new();
    resources.iter().for_each(|resource| add(&mut out, resource, &|_| None));
    out
}

/// The start of a resource on a new node, or its promotion.
pub(crate) struct Move {
    pub resource: String,
    pub target: String,
    /// Whether an instance runs there already.
    pub is_promotion: bool,
    pub parameters: BTreeMap<String, String>,
    /// The timeout in milliseconds of each action that the move takes.
    pub timeouts: BTreeMap<String, u64>,
    /// The resources that are started or promoted before it.
    pub after: BTreeSet<String>,
    /// The node that would be tried if the start failed on `target`, with the parameters there.
    pub next: Option<(String, BTreeMap<String, String>)>,
}

/// The cluster's reaction to the failure of one node, if every action succeeds.
pub(crate) struct Scenario {
    pub node: String,
    pub is_remote: bool,
    pub transitions: Vec<Transition>,
    pub moves: Vec<Move>,
    /// The resources that do not come back, with the reason.
    pub lost: Vec<(String, String)>,
    /// Why the cluster does not become stable.
    pub unstable: Option<&'static str>,
    pub basis: Basis,
}

impl Scenario {
    /// The actions of all transitions.
    pub fn actions(&self) -> impl Iterator<Item = &GraphAction> {
        self.transitions.iter().flat_map(Transition::synapses).map(|synapse| &synapse.action)
    }
}

/// Lets all fencing succeed, so that the takeovers behind an unfenceable node are checked too.
#[derive(Debug, Clone)]
struct PerfectFencing(Arc<dyn Model>);

impl Infrastructure for PerfectFencing {
    fn model(&self, _: &Document, _: DateTime) -> Arc<dyn Model> {
        Arc::new(self.clone())
    }
}

impl Model for PerfectFencing {
    fn quorum(&self, partition: &Partition<'_>) -> Answer {
        self.0.quorum(partition)
    }

    fn resets_without_quorum(&self, node: &str) -> bool {
        self.0.resets_without_quorum(node)
    }

    fn fence(&self, _: &FenceRequest<'_>) -> (Answer, Delay) {
        (Answer { decision: Decision::Yes, assumed: Vec::new() }, Delay::default())
    }
}

/// The stable state from which every scenario starts.
pub(crate) struct Baseline<'p> {
    pub stable: Simulation,
    now: DateTime,
    primitives: &'p Primitives,
    assumptions: Assumptions,
}

impl<'p> Baseline<'p> {
    pub fn new(
        cib: &Document,
        now: DateTime,
        primitives: &'p Primitives,
        infrastructure: &dyn Infrastructure,
    ) -> Baseline<'p> {
        let perfect = Arc::new(PerfectFencing(infrastructure.model(cib, now)));
        let assumptions = Assumptions::default().infrastructure(perfect);
        let (stable, _) = simulate_with(cib.clone(), &[], now, &Bounds::default(), &assumptions);
        Baseline { stable, now, primitives, assumptions }
    }

    pub fn simulate(&self, node: &str, is_remote: bool, events: &[Event]) -> Scenario {
        let (transitions, end, basis) = self.run(&self.stable.cib, events);
        let mut moves = self.moves(&transitions, &end.after);
        if let Some(banned) = self.with_bans(&moves) {
            let (transitions, end, _) = self.run(&banned, events);
            for other in self.moves(&transitions, &end.after) {
                let is_before = |it: &&mut Move| {
                    it.resource == other.resource && it.target != other.target && !it.is_promotion
                };
                if let Some(first) = moves.iter_mut().find(is_before) {
                    first.next = Some((other.target, other.parameters));
                }
            }
        }
        let unstable = match end.ending {
            Ending::Stable => None,
            Ending::Stuck => Some("the recovery is blocked"),
            Ending::Invalid(_) => Some("the failure cannot be simulated"),
            _ => Some("the cluster does not become stable"),
        };
        let lost = self.lost(node, &end);
        Scenario { node: node.to_owned(), is_remote, transitions, moves, lost, unstable, basis }
    }

    /// Bans each resource from its target, as a failed start would. Simulating the failures takes a transition for each.
    fn with_bans(&self, moves: &[Move]) -> Option<Document> {
        let mut single =
            moves.iter().filter(|it| self.primitives[&it.resource].family.is_none()).peekable();
        single.peek()?;
        let mut cib = Document::clone(&self.stable.cib);
        let constraints = cib.root().child("configuration")?.child("constraints")?.id();
        for step in single {
            let (ban, id) = (
                cib.append_element(constraints, "rsc_location"),
                format!("drill-ban-{}", step.resource),
            );
            for (name, value) in [
                ("id", &*id),
                ("rsc", &step.resource),
                ("node", &step.target),
                ("score", "-INFINITY"),
            ] {
                cib.set_attribute(ban, name, value);
            }
        }
        Some(cib)
    }

    /// A simulation does not keep its transitions, so each is scheduled again from the state before it.
    fn run(&self, start: &Document, events: &[Event]) -> (Vec<Transition>, Simulation, Basis) {
        let simulate = |cib: &Document, events, bounds| {
            simulate_with(cib.clone(), events, self.now, &bounds, &self.assumptions)
        };
        let (end, basis) = simulate(start, events, Bounds::default());
        let step = |cib: &Document, events, transitions| {
            simulate(cib, events, Bounds { transitions, ..Bounds::default() }).0.cib
        };
        let mut state: Option<Arc<Document>> = None;
        let transitions = end.rounds.iter().map(|_| {
            let cib = match &state {
                None => step(start, events, 0),
                Some(previous) => step(previous, &[], 1),
            };
            plan(state.insert(cib), self.now, &Options::default()).transition
        });
        (transitions.collect(), end, basis)
    }

    /// The starts and promotions that lead to the final placement. A restart in place is none.
    fn moves(&self, transitions: &[Transition], after: &Places) -> Vec<Move> {
        let mut moves: BTreeMap<(&str, &str), Move> = BTreeMap::new();
        for transition in transitions {
            let graph = transition.synapses().iter().map(|it| (it.action.head.id, it)).collect();
            for synapse in transition.synapses() {
                let Some((resource, node)) = activation(&synapse.action) else { continue };
                let (was, is) =
                    (role(&self.stable.after, resource, node), role(after, resource, node));
                let is_new = is.is_some() && (was.is_none() || is == Some(PROMOTED) && was != is);
                if !is_new || self.primitives.get(resource).is_none_or(Primitive::is_fence_device) {
                    continue;
                }
                let action = &synapse.action;
                let entry = moves.entry((resource, node)).or_insert_with(|| Move {
                    resource: resource.to_owned(),
                    target: node.to_owned(),
                    is_promotion: was.is_some(),
                    parameters: parameters(action),
                    timeouts: BTreeMap::new(),
                    after: BTreeSet::new(),
                    next: None,
                });
                let timeout = u64::try_from(action.timeout().as_millis()).unwrap_or(u64::MAX);
                entry.timeouts.insert(action.head.operation.to_string(), timeout);
                entry.after.extend(predecessors(&graph, synapse).filter(|id| id != resource));
            }
        }
        moves.into_values().collect()
    }

    fn lost(&self, node: &str, end: &Simulation) -> Vec<(String, String)> {
        let has = |places: &Places, id: &str, only: Option<&str>| {
            let mut instances = places.running.get(id).into_iter().flatten();
            instances.any(|place| only.is_none_or(|role| place.role == role))
        };
        let is_lost = |id: &str, primitive: &Primitive, role| {
            let is_kin =
                |other: &Primitive| other.family.is_some() && other.family == primitive.family;
            has(&self.stable.after, id, role)
                && !has(&end.after, id, role)
                && !self.primitives.iter().any(|(id, it)| is_kin(it) && has(&end.after, id, role))
        };
        // A fence device can be used while its resource is stopped.
        let watched =
            self.primitives.iter().filter(|(id, it)| *id != node && !it.is_fence_device());
        let lost: Vec<(&String, &str)> = watched
            .filter_map(|(id, primitive)| match () {
                () if is_lost(id, primitive, None) => Some((id, "it would not be recovered")),
                () if is_lost(id, primitive, Some(PROMOTED)) => {
                    Some((id, "no instance is promoted"))
                }
                () => None,
            })
            .collect();
        let explain = Options { explain: true, ..Options::default() };
        let record =
            (!lost.is_empty()).then(|| plan(&end.cib, self.now, &explain).record).flatten();
        let explained = lost.into_iter().map(|(id, effect)| {
            let reason = record.as_ref().and_then(|record| record.reason(id));
            (id.clone(), reason.map_or_else(|| effect.to_owned(), |it| format!("{effect}: {it}")))
        });
        explained.collect()
    }
}

fn role(places: &Places, resource: &str, node: &str) -> Option<&'static str> {
    Some(places.running.get(resource)?.iter().find(|place| place.node == node)?.role)
}

/// The resource and node of an agent's action.
pub(crate) fn subject(action: &GraphAction) -> Option<(&str, &str)> {
    let resource = action.resource.as_ref().filter(|_| action.head.kind == ActionKind::Resource)?;
    Some((&resource.id, &action.head.node.as_ref()?.0))
}

/// The resource and node of an action that brings a service up.
pub(crate) fn activation(action: &GraphAction) -> Option<(&str, &str)> {
    subject(action)
        .filter(|_| matches!(&*action.head.operation, "start" | "promote" | "migrate_from"))
}

/// The lists of a notification grow with the cluster, and no validation reads them.
fn parameters(action: &GraphAction) -> BTreeMap<String, String> {
    let all = action.attributes.iter().chain(action.params.iter().map(|(n, v)| (&**n, &**v)));
    let kept = all.filter(|(name, _)| !name.starts_with("CRM_meta_notify_"));
    kept.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn predecessors(
    graph: &BTreeMap<u32, &Synapse>,
    last: &Synapse,
) -> impl Iterator<Item = String> + use<> {
    let (mut open, mut seen, mut found) = (vec![last], BTreeSet::new(), Vec::new());
    while let Some(synapse) = open.pop() {
        found.extend(activation(&synapse.action).map(|(resource, _)| resource.to_owned()));
        let inputs = synapse.inputs.iter().filter(|input| seen.insert(input.id));
        open.extend(inputs.filter_map(|input| graph.get(&input.id)));
    }
    found.into_iter()
}
