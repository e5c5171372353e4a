//! The DC's handling of resources whose agent has changed, or that the scheduler does not probe.

use std::collections::BTreeSet;

use cib_model::Document;
use cluster_messages::ToController;
use policy_engine::transition::{GraphAction, Transition};

use super::precautions::with_followers;
use crate::context::Context;
use crate::leader::histories::{History, histories};
use crate::leader::run::{base, is_probe, node, task};
use crate::resources::is_configured;
use crate::task::Task;

/// The node and id of each resource that may be active.
pub(in crate::leader) type Active = BTreeSet<(String, String)>;

pub(in crate::leader) fn active(cib: &Document) -> Active {
    histories(cib).filter(|history| history.may_be_active()).map(History::place).collect()
}

/// The node and id of an action's resource.
pub(in crate::leader) fn subject(action: &GraphAction) -> Option<(String, String)> {
    Some((node(&action.head)?.to_owned(), action.resource.as_ref()?.id.clone()))
}

/// The scheduler deletes the former agent's history and starts the new agent without a probe. Returns the transition
/// without such starts, if it has any; the next transition has them after the probes. `can_wait` must hold for each
/// resource whose start would be left out.
pub(super) fn without_unprobed_starts(
    transition: &Transition,
    active: &Active,
    can_wait: impl Fn(&str) -> bool,
) -> Option<Transition> {
    let actions = |wanted| {
        let all = transition.synapses().iter().map(|step| &step.action);
        all.filter(move |action| task(action) == wanted)
    };
    actions(Task::Delete).next()?;
    let stopped: BTreeSet<_> = actions(Task::Stop).filter_map(subject).collect();
    // A node keeps the history of a clone instance that stays active, so the others must not wait for that.
    let takes_effect = |delete: &&GraphAction| {
        subject(delete).is_some_and(|key| !active.contains(&key) || stopped.contains(&key))
    };
    let deleted: BTreeSet<_> = actions(Task::Delete).filter(takes_effect).map(base).collect();
    let omitted = with_followers(transition, |step| {
        task(&step.action) == Task::Start && deleted.contains(&base(&step.action))
    });
    let steps = transition.synapses().iter().filter(|it| !omitted.contains(&it.action.head.id));
    let delayed = actions(Task::Start).filter(|start| omitted.contains(&start.head.id));
    (!omitted.is_empty() && delayed.filter_map(base).all(can_wait))
        .then(|| Transition::new(transition.attributes.clone(), steps.cloned().collect()))
}

/// The node and id of each resource that is listed without operations. After a restart of its executor, a node lists so
/// the resources that it had started.
pub(super) fn forgotten(cib: &Document) -> impl Iterator<Item = (&str, &str)> {
    let empty = histories(cib).filter(|history| history.element.children().next().is_none());
    empty.map(|history| (history.node, history.id))
}

/// The forgotten resources that a node would shut down with, because `resource-discovery` prevents their probes.
pub(super) fn left_behind(transition: &Transition, forgotten: &Active) -> Active {
    if forgotten.is_empty() {
        return Active::new();
    }
    let actions = || transition.synapses().iter().map(|step| &step.action);
    let shutdowns = actions().filter(|action| task(action) == Task::ShutDown);
    let leaving: BTreeSet<_> = shutdowns.filter_map(|action| node(&action.head)).collect();
    let probed: Active = actions().filter(|action| is_probe(action)).filter_map(subject).collect();
    forgotten.difference(&probed).filter(|(node, _)| leaving.contains(&**node)).cloned().collect()
}

/// The scheduler probes only the forgotten resources that are still configured.
pub(in crate::leader) fn probe_deleted(cx: &mut Context, cib: &Document) {
    let section = cib.root().child("configuration").and_then(|it| it.child("resources"));
    for (node, id) in forgotten(cib) {
        if let Some(node) = cx.peers.by_name(node).filter(|_| !is_configured(section, id)) {
            cx.out.send_to(node, ToController::ProbeDeleted(id.to_owned()));
        }
    }
}
