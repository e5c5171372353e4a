//! The DC's handling of resources whose agent has changed, or that were deleted before their probe.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cib_model::{Document, Element};
use cluster_mailbox::{AgentName, Extension, Room};
use policy_engine::transition::{GraphAction, Transition};

use super::precautions::with_followers;
use crate::context::Context;
use crate::leader::run::{base, node, task};
use crate::resources::is_configured;
use crate::task::Task;

/// The recorded agents of the resources that may be active, by node and resource.
pub(super) type ActiveAgents = BTreeMap<(String, String), AgentName>;

/// Each `lrm_resource`, with the name of its node and its id.
fn histories(cib: &Document) -> impl Iterator<Item = (&str, &str, Element<'_>)> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    states.flat_map(|state| {
        let lists = state.children_named("lrm").flat_map(Element::children);
        let node = state.attribute("uname");
        lists.flat_map(Element::children).filter_map(move |it| Some((node?, it.xml_id()?, it)))
    })
}

pub(super) fn active_agents(cib: &Document) -> ActiveAgents {
    let active = histories(cib).filter_map(|(node, resource, history)| {
        let once = history.children().filter(|entry| entry.attribute("interval") == Some("0"));
        // A pending operation has the call id -1.
        let last = once.max_by_key(|entry| {
            entry.attribute("call-id").and_then(|id| id.parse().ok()).unwrap_or(u32::MAX)
        })?;
        let result = (last.attribute("operation")?, last.attribute("rc-code")?);
        if matches!(result, ("stop", "0") | ("monitor", "5" | "7")) {
            return None;
        }
        let text = |name| history.attribute(name).map(str::to_owned);
        let agent =
            AgentName { class: text("class")?, provider: text("provider"), kind: text("type")? };
        Some(((node.to_owned(), resource.to_owned()), agent))
    });
    active.collect()
}

fn subject(action: &GraphAction) -> Option<(String, String)> {
    Some((node(&action.head)?.to_owned(), action.resource.as_ref()?.id.clone()))
}

/// For resources that a node of an older release has started: it has saved no definition.
pub(super) fn stop_with_recorded_agents(transition: &mut Transition, active: &ActiveAgents) {
    for action in transition.synapses_mut().iter_mut().map(|step| &mut step.action) {
        if task(action) == Task::Stop
            && let Some(agent) = subject(action).and_then(|key| active.get(&key)).cloned()
            && let Some(resource) = action.resource.as_mut().map(Arc::make_mut)
        {
            (resource.class, resource.provider, resource.agent) =
                (agent.class, agent.provider, agent.kind);
        }
    }
}

/// The scheduler deletes the former agent's history and starts the new agent without a probe. Returns the transition
/// without such starts, if it has any; the next transition has them after the probes.
pub(super) fn without_unprobed_starts(
    transition: &Transition,
    active: &ActiveAgents,
) -> Option<Transition> {
    let actions = |wanted| {
        let all = transition.synapses().iter().map(|step| &step.action);
        all.filter(move |action| task(action) == wanted)
    };
    actions(Task::Delete).next()?;
    let stopped: BTreeSet<_> = actions(Task::Stop).filter_map(subject).collect();
    // A node keeps the history of a clone instance that stays active, so the others must not wait for that.
    let takes_effect = |delete: &&GraphAction| {
        subject(delete).is_some_and(|key| !active.contains_key(&key) || stopped.contains(&key))
    };
    let deleted: BTreeSet<_> = actions(Task::Delete).filter(takes_effect).map(base).collect();
    let omitted = with_followers(transition, |step| {
        task(&step.action) == Task::Start && deleted.contains(&base(&step.action))
    });
    let steps = transition.synapses().iter().filter(|it| !omitted.contains(&it.action.head.id));
    (!omitted.is_empty())
        .then(|| Transition::new(transition.attributes.clone(), steps.cloned().collect()))
}

/// After a restart of its executor, a node lists the resources that it had started, without operations. The scheduler
/// probes only those that are still configured.
pub(in crate::leader) fn probe_deleted(cx: &mut Context, cib: &Document) {
    let section = cib.root().child("configuration").and_then(|it| it.child("resources"));
    for (node, id, _) in histories(cib).filter(|(.., it)| it.children().next().is_none()) {
        if let Some(node) = cx.peers.by_name(node).filter(|_| !is_configured(section, id)) {
            cx.out.node(node, Room::Controller, Extension::ProbeDeleted(id.to_owned()));
        }
    }
}
