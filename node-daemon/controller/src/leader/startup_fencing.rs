//! Delays the fencing of nodes that were never seen, for as long as it could only disturb a host that is still booting or
//! being installed. Such a node stays unclean, so all that needs its fencing waits too.

use cib_model::records::{Record, Records, StartupReason, StartupWait};
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{Document, Element};
use policy_engine::transition::{Synapse, Transition};

use super::passes::precautions::{add_inputs, with_followers};
use super::passes::without;
use super::projection::unseen_nodes;
use super::run::task;
use crate::context::Context;
use crate::status::{delete_all, modify_status};
use crate::task::Task;

/// Returns the nodes whose fencing waits, and records them for `status` and for the next DC.
pub(super) fn review(cx: &mut Context, cib: &Document) -> Vec<String> {
    let mut nodes = unseen_nodes(cx);
    let reason = if nodes.is_empty() || !cx.tenures.startup_fencing {
        None
    } else if is_new(cib) {
        Some(StartupReason::NewCluster)
    } else {
        Settings::at(cib, cx.date())
            .options()
            .flag(ClusterOption::StopAllResources)
            .then_some(StartupReason::AllStopped)
    };
    nodes.retain(|_| reason.is_some());
    let waits =
        nodes.iter().filter_map(|node| Some(StartupWait { node: node.clone(), reason: reason? }));
    let (removed, added) = Records::of(waits).changes(cib);
    removed.iter().for_each(|old| cx.change_history(delete_all(old.path())));
    added.iter().for_each(|new| cx.change_history(modify_status(new.element())));
    nodes
}

/// A cluster is new from a CIB without resources until the first activity of one that is no fence device or task.
fn is_new(cib: &Document) -> bool {
    let configured = cib.root().child("configuration").and_then(|it| it.child("resources"));
    let status = cib.root().child("status").into_iter().flat_map(Element::descendants);
    let histories = status.filter(|it| {
        it.name() == "lrm_resource"
            && it.attribute("class") != Some("stonith")
            && it.attribute("provider") != Some(cib_text::rust::TASK)
    });
    let is_activity = |entry: Element<'_>| {
        entry.attribute("operation") != Some("monitor")
            || matches!(entry.attribute("rc-code"), Some("0" | "8"))
    };
    let is_empty = configured.is_none_or(|section| section.children().next().is_none());
    (is_empty || StartupWait::read(cib).any(|wait| wait.reason == StartupReason::NewCluster))
        && !histories.flat_map(Element::children).any(is_activity)
}

/// Removes the fencing of these nodes, and all that waits for it. Another fencing and a shutdown only come after it in the
/// plan, and do not need it.
pub(super) fn postpone(mut transition: Transition, nodes: &[String]) -> Transition {
    let is_postponed = |step: &Synapse| {
        task(&step.action) == Task::Fence
            && step.action.head.node.as_deref().is_some_and(|(name, _)| nodes.contains(name))
    };
    if !transition.synapses().iter().any(is_postponed) {
        return transition;
    }
    let steps = transition.synapses_mut();
    for index in 0..steps.len() {
        if !is_postponed(&steps[index]) {
            continue;
        }
        let (id, earlier) = (steps[index].action.head.id, steps[index].inputs.clone());
        for step in
            steps.iter_mut().filter(|it| matches!(task(&it.action), Task::Fence | Task::ShutDown))
        {
            if let Some(at) = step.inputs.iter().position(|input| input.id == id) {
                step.inputs.remove(at);
                add_inputs(step, earlier.clone());
            }
        }
    }
    let waiting = with_followers(&transition, is_postponed);
    without(transition, |number| waiting.contains(&number))
}
