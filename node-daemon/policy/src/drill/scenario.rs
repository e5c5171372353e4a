//! Simulates the failure of each node.

use std::collections::{BTreeMap, BTreeSet};

use policy_engine::forecast::Basis;
use policy_engine::report::snapshot::ResourceStatus;
use policy_engine::simulate::{Ending, Places};
use policy_engine::status::Role;
use policy_engine::transition::{ActionKind, GraphAction, Synapse, Transition};

use crate::{Affected, Edit, Error, Event, Impact, Prediction, Simulation};

/// A configured primitive. The instances of an anonymous clone are one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Primitive {
    /// Such as `ocf:heartbeat:nginx`.
    pub agent: String,
    /// The nodes on which it is active.
    pub nodes: BTreeSet<String>,
    /// Whether it is an instance of a clone or a part of a bundle.
    pub is_replicated: bool,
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
    fn add(out: &mut Primitives, resource: &ResourceStatus, is_replicated: bool) {
        match resource {
            ResourceStatus::Primitive(status) => {
                let primitive = out.entry(status.shown_id.clone()).or_default();
                primitive.agent.clone_from(&status.resource_agent);
                primitive.nodes.extend(status.nodes.iter().map(|(name, ..)| name.clone()));
                primitive.is_replicated = is_replicated;
            }
            ResourceStatus::Group { members, .. } => {
                members.iter().for_each(|member| add(out, member, is_replicated));
            }
            ResourceStatus::Clone { instances, .. } => {
                instances.iter().for_each(|instance| add(out, instance, true));
            }
            ResourceStatus::Bundle { replicas, .. } => {
                replicas.iter().flatten().for_each(|part| add(out, part, true));
            }
        }
    }
    let mut out = Primitives::new();
    resources.iter().for_each(|resource| add(&mut out, resource, false));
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

/// The stable state from which every scenario starts.
pub(crate) struct Baseline<'p> {
    pub stable: Prediction,
    primitives: &'p Primitives,
}

impl<'p> Baseline<'p> {
    /// All fencing succeeds, so that the takeovers behind an unfenceable node are checked too.
    pub fn new(cluster: Simulation, primitives: &'p Primitives) -> Result<Baseline<'p>, Error> {
        let stable = cluster.with_perfect_fencing().without_reasons().with_graphs().settle()?;
        Ok(Baseline { stable, primitives })
    }

    pub fn simulate(&self, node: &str, is_remote: bool) -> Result<Scenario, Error> {
        let failure = [Event::NodeFails(node.to_owned())];
        let end = self.stable.then().inject(&failure)?;
        let mut moves = self.moves(&end);
        // A failed start bans a resource from its target. Simulating the failures would take a transition for each.
        let single = moves.iter().filter(|step| {
            let primitive = &self.primitives[&step.resource];
            // The connection to a guest is not configured, and follows its VM.
            !primitive.is_replicated && !primitive.is_connection()
        });
        let bans = Vec::from_iter(single.map(|step| Edit::ban(&step.resource, &step.target)));
        let banned = (!bans.is_empty()).then(|| self.stable.then().edit(bans).ok()).flatten();
        if let Some(banned) = banned {
            for other in self.moves(&banned.then().inject(&failure)?) {
                let is_before = |step: &&mut Move| {
                    step.resource == other.resource
                        && step.target != other.target
                        && !step.is_promotion
                };
                if let Some(first) = moves.iter_mut().find(is_before) {
                    first.next = Some((other.target, other.parameters));
                }
            }
        }
        let unstable = match end.ending() {
            Ending::Stable => None,
            Ending::Stuck => Some("the recovery is blocked"),
            _ => Some("the cluster does not become stable"),
        };
        let (transitions, lost, basis) = (end.graphs().to_vec(), lost(&end), end.basis().clone());
        Ok(Scenario { node: node.to_owned(), is_remote, transitions, moves, lost, unstable, basis })
    }

    /// The starts and promotions that lead to the final placement. A restart in place is none.
    fn moves(&self, end: &Prediction) -> Vec<Move> {
        let (before, after) = (&self.stable.forecast().after, &end.forecast().after);
        let mut moves: BTreeMap<(&str, &str), Move> = BTreeMap::new();
        for transition in end.graphs() {
            let graph = transition.synapses().iter().map(|it| (it.action.head.id, it)).collect();
            for synapse in transition.synapses() {
                let Some((resource, node)) = activation(&synapse.action) else { continue };
                let (was, is) = (role(before, resource, node), role(after, resource, node));
                let is_new =
                    is.is_some() && (was.is_none() || is == Some(Role::Promoted) && was != is);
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
}

fn lost(end: &Prediction) -> Vec<(String, String)> {
    let down =
        end.affected().iter().filter(|service| service.impact == Impact::Down && !service.accepted);
    let explained = down.map(|Affected { resource, reason, .. }| {
        let runs = !end.nodes_of(resource).is_empty() && end.unpromoted().contains(resource);
        let effect = if runs { "no instance is promoted" } else { "it would not be recovered" };
        (resource.clone(), format!("{effect}: {reason}"))
    });
    explained.collect()
}

fn role(places: &Places, resource: &str, node: &str) -> Option<Role> {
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
