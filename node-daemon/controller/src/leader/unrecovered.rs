//! Fenced nodes whose resources still wait for their recovery.
//!
//! Only a transition that fences a node has the stops and notifications that the fencing implies. So the scheduler sees
//! the node as it was before, with the history of the waiting resources, until the last of them is recovered. The CIB
//! shows the truth, and the fencing is not repeated.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::{Document, Element};
use cib_text::without_number;
use cluster_messages::SharedDocument;
use policy_engine::transition::Transition;

use super::independence::Waiting;
use super::passes::{redefined, without};
use super::run::{Run, fence_target, notified_of_stop};
use crate::context::{Context, Expected, Phase};
use crate::task::Task;

/// `node_state` elements by node name.
pub(super) type States = BTreeMap<String, SharedDocument>;

fn state_of<'d>(cib: &'d Document, name: &str) -> Option<Element<'d>> {
    let mut states = cib.root().child("status")?.children_named("node_state");
    states.find(|state| state.attribute("uname") == Some(name))
}

/// The number and target of each fence action.
fn fences(transition: &Transition) -> impl Iterator<Item = (u32, &str)> {
    let actions = transition.synapses().iter().map(|step| &step.action);
    actions.filter_map(|action| Some((action.head.id, fence_target(action)?)))
}

/// Removes the history of the resources that `is_recovered` selects by their id without an instance number.
fn prune(state: Element<'_>, is_recovered: impl Fn(&str) -> bool) -> Document {
    let mut state = Document::from_subtree(state);
    let obsolete = state.elements().filter(|element| match element.name() {
        "lrm_resource" => element.xml_id().map(without_number).is_some_and(&is_recovered),
        name => name == "transient_attributes",
    });
    Vec::from_iter(obsolete.map(Element::id)).into_iter().for_each(|id| state.remove(id));
    state
}

/// The resources that get a post-stop notification.
fn notified(transition: &Transition) -> BTreeSet<&str> {
    transition.synapses().iter().filter_map(|step| notified_of_stop(&step.action)).collect()
}

fn has_any(state: &Document, resources: &BTreeSet<&str>) -> bool {
    state.elements().filter_map(Element::xml_id).any(|id| resources.contains(without_number(id)))
}

/// The saved states to retain during a transition in which nothing waits: an abort may precede its notifications.
pub(super) fn until_notified(cx: &Context, transition: &Transition) -> States {
    let retained = |(name, state): (&String, &SharedDocument)| {
        let notified = notified(transition);
        let state = prune(state.root(), |id| !notified.contains(id));
        has_any(&state, &notified).then(|| (name.clone(), state.into()))
    };
    cx.handover.unrecovered().iter().filter_map(retained).collect()
}

/// The states to save of the nodes that a transition fences beside unfinished actions. Those actions may abort it, so
/// even a clone that does not wait keeps its history until it is notified.
pub(super) fn remaining(
    cx: &Context,
    cib: &Document,
    transition: &Transition,
    waiting: &Waiting<'_>,
) -> States {
    let notified = notified(transition);
    let waits = |id: &str| waiting.cause(id).is_some() || notified.contains(without_number(id));
    let active = redefined::active(cib);
    let remainder = |(_, target): (u32, &str)| {
        // An overtaken transition may have pruned the saved state since the scheduler got its input.
        let saved = cx.handover.unrecovered().get(target).map(|state| state.root());
        let mut state = prune(saved.or(state_of(cib, target))?, |id| !waits(id));
        let is_remote = state.root().attribute("remote_node") == Some("true");
        let has_waiting = active.iter().any(|(node, id)| node == target && waits(id));
        if !is_remote && !has_waiting {
            return None;
        }
        if !is_remote {
            for (name, value) in [("in_ccm", "0"), ("crmd", "0"), ("expected", "member")] {
                state.set_attribute(state.root_id(), name, value);
            }
        }
        Some((target.to_owned(), state.into()))
    };
    fences(transition).filter_map(remainder).collect()
}

/// Puts the saved states into the scheduler's input.
pub(super) fn restore(cx: &mut Context, cib: &mut Document) {
    for (name, saved) in cx.handover.unrecovered().clone() {
        let is_in_use = |state: &Element<'_>| match cx.peers.by_name(&name) {
            Some(node) => node == cx.me || state.descendants().any(|op| op.name() == "lrm_rsc_op"),
            None => cx.remotes.host(&name).is_some(),
        };
        let state = state_of(cib, &name).filter(|state| !is_in_use(state));
        match state.and_then(|state| Some((state.id(), state.parent()?.id()))) {
            Some((state, status)) => {
                cib.remove(state);
                cib.copy_subtree(status, saved.root());
            }
            None => cx.handover.set_unrecovered(&name, None),
        }
    }
}

fn has_rejoined(cx: &Context, name: &str) -> bool {
    let peer = cx.peers.by_name(name).and_then(|node| cx.peers.get(node));
    peer.is_some_and(|peer| peer.phase == Phase::Confirmed)
}

/// Whether the scheduler sees a rejoined node as lost.
pub(super) fn hides_member(cx: &Context) -> bool {
    cx.handover.unrecovered().keys().any(|name| has_rejoined(cx, name))
}

/// Drops the saved states that do more harm than good. Returns true if there were any, which makes the transition
/// invalid.
///
/// A node that the scheduler does not fence, as without quorum, would block its resources. A rejoined node is hidden
/// only for the sake of notifications, and not while it might spare a remote node by hosting the connection.
pub(super) fn drop_harmful(cx: &mut Context, transition: &Transition) -> bool {
    let saved = cx.handover.unrecovered();
    let targets = || fences(transition).map(|(_, target)| target);
    let is_new_remote = |name| cx.peers.by_name(name).is_none() && !saved.contains_key(name);
    let names = saved.keys().filter(|name| {
        !targets().any(|target| target == *name)
            || has_rejoined(cx, name)
                && (!has_any(&saved[*name], &notified(transition)) || targets().any(is_new_remote))
    });
    let names: Vec<String> = names.cloned().collect();
    names.iter().for_each(|name| cx.handover.set_unrecovered(name, None));
    !names.is_empty()
}

/// Removes the fence actions that have succeeded earlier, and returns their targets. A node that has rejoined and was
/// lost again is fenced again.
pub(super) fn without_repeated_fencing(
    cx: &Context,
    transition: Transition,
) -> (Transition, Vec<String>) {
    let is_done = |(_, target): &(u32, &str)| {
        let peer = cx.peers.by_name(target).and_then(|node| cx.peers.get(node));
        cx.handover.unrecovered().contains_key(*target)
            && peer.is_none_or(|peer| peer.is_active() || peer.expected == Some(Expected::Down))
    };
    let done = fences(&transition).filter(is_done);
    let (numbers, targets): (Vec<u32>, _) = done.map(|(id, name)| (id, name.to_owned())).unzip();
    (without(transition, |number| numbers.contains(&number)), targets)
}

impl Run {
    /// A clone is about to get its post-stop notification, which completes the implied stops.
    pub fn stops_notified(&mut self, cx: &mut Context, resource: &str) {
        let pruned = |state: &SharedDocument| prune(state.root(), |id| id == resource).into();
        self.unrecovered.values_mut().for_each(|state| *state = pruned(state));
        for name in &self.recovers {
            let state = cx.handover.unrecovered().get(name).map(pruned);
            cx.handover.set_unrecovered(name, state);
        }
        cx.share_dc_state();
    }

    /// Takes the place of the result of a fence action that is not repeated.
    pub fn skip_fencing(&mut self, cx: &mut Context, target: &str) {
        let remaining = self.unrecovered.remove(target);
        if has_rejoined(cx, target) {
            // The next transition probes the node. Starting its agents any earlier could abort this recovery.
            self.is_followed |= remaining.is_none();
        } else {
            let node = cx.peers.by_name(target);
            let xml_id = node.map_or_else(|| target.to_owned(), |id| id.to_string());
            self.downed.push((Task::Fence, xml_id));
        }
        cx.handover.set_unrecovered(target, remaining);
    }
}
