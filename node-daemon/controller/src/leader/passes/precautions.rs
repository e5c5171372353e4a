//! Extra safety orderings between actions that the DC adds to a transition. They are not in the scheduler, because its
//! output must match that of Pacemaker, which lacks these orderings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cib_model::{Document, Element};
use cluster_messages::mutation::{Mutation, planted};
use policy_engine::transition::{ActionKind, ActionRef, GraphAction, Synapse, Transition};

use crate::leader::run::{base, connection, is_probe, node, task};
use crate::task::Task;

/// A node whose executor crashed does not know what it runs, and neither does the plan. So
///
/// - a node is let go only when all probes there have found what the plan was made for: it has no stops for what
///   they are yet to find;
/// - nothing is stopped or demoted there before they are over: what they find may have to be stopped first;
/// - a resource is promoted only when no other node can be found to have it promoted: one in maintenance is
///   probed and nothing else, so the plan itself would not wait.
pub(super) fn wait_for_probes(transition: &mut Transition) {
    let runnable = |synapse: &&Synapse| synapse.inputs.is_empty() && is_probe(&synapse.action);
    let probes: Vec<&GraphAction> = transition
        .synapses()
        .iter()
        .filter(|synapse| is_probe(&synapse.action))
        .map(|synapse| &synapse.action)
        .collect();
    // What waits for something itself, perhaps for this very promotion, cannot be waited for.
    let at_once: Vec<&GraphAction> =
        transition.synapses().iter().filter(runnable).map(|synapse| &synapse.action).collect();
    let mut at_once_on: BTreeMap<_, Vec<&GraphAction>> = BTreeMap::new();
    for probe in &at_once {
        at_once_on.entry(&probe.head.node).or_default().push(probe);
    }
    let mut awaited = Vec::new();
    for (position, synapse) in transition.synapses().iter().enumerate() {
        let head = &synapse.action.head;
        let of: Vec<_> = match (head.kind, task(&synapse.action)) {
            (ActionKind::Cluster, Task::ShutDown) => {
                probes.iter().filter(|probe| probe.head.node == head.node).collect()
            }
            (ActionKind::Resource, Task::Stop | Task::Demote) => {
                at_once_on.get(&head.node).into_iter().flatten().collect()
            }
            (ActionKind::Resource, Task::Promote) => {
                let same = |probe: &&&GraphAction| base(probe) == base(&synapse.action);
                at_once.iter().filter(same).collect()
            }
            _ => continue,
        };
        awaited.push((position, of.iter().map(|probe| probe.head.clone()).collect::<Vec<_>>()));
    }
    for (position, probes) in awaited {
        add_inputs(&mut transition.synapses_mut()[position], probes);
    }
}

/// A guest node is fenced by the stop of its machine. If the history of that machine is lost, the plan has no such stop,
/// and takes the guest for fenced at once. So that waits until the machine was looked for, or its possible hosts are
/// fenced. The plan does not always tell which resource the machine is.
pub(super) fn find_guests_before_fencing(transition: &mut Transition) {
    let fences_guest = |step: &Synapse| {
        step.action.head.kind == ActionKind::Pseudo && task(&step.action) == Task::Fence
    };
    if !planted(Mutation::GuestFencedUnseen) {
        let_wait(transition, fences_guest, |action| {
            is_probe(action) || task(action) == Task::Fence
        });
    }
}

/// Has some steps wait for some actions, except for those that wait for one of these steps.
pub(in crate::leader) fn let_wait(
    transition: &mut Transition,
    waits: impl Fn(&Synapse) -> bool,
    is_awaited: impl Fn(&GraphAction) -> bool,
) {
    if !transition.synapses().iter().any(&waits) {
        return;
    }
    let actions = transition.synapses().iter().map(|step| &step.action);
    let mut awaited: Vec<_> =
        actions.filter(|action| is_awaited(action)).map(|action| action.head.clone()).collect();
    if awaited.is_empty() {
        return;
    }
    let later = with_followers(transition, &waits);
    awaited.retain(|action| !later.contains(&action.id));
    for step in transition.synapses_mut().iter_mut().filter(|step| waits(step)) {
        add_inputs(step, awaited.clone());
    }
}

/// The start of a device queries it. If it has died with its host, its fencing action would queue behind that query, and the
/// watchdog could count only after both. A device fences without being started.
pub(super) fn start_devices_after_fencing(transition: &mut Transition) {
    let is_fencing = |action: &GraphAction| {
        task(action) == Task::Fence
            && action.attributes.get("CRM_meta_stonith_action") != Some("on")
    };
    let is_device_start = |step: &Synapse| {
        task(&step.action) == Task::Start
            && step.action.resource.as_ref().is_some_and(|it| it.class == "stonith")
    };
    let_wait(transition, is_device_start, is_fencing);
}

/// A plan has its fencing last. Under a limit of steps it would wait for every stop, and all starts wait for it.
pub(in crate::leader) fn fence_first(transition: &mut Transition) {
    let steps = transition.synapses_mut();
    steps.sort_by_key(|step| {
        step.action.head.kind != ActionKind::Cluster || task(&step.action) != Task::Fence
    });
    for (step, id) in steps.iter_mut().zip(0..) {
        step.id = id;
    }
}

/// The numbers of the chosen actions, and of all that wait for them, directly or not.
pub(in crate::leader) fn with_followers(
    transition: &Transition,
    is_chosen: impl Fn(&Synapse) -> bool,
) -> BTreeSet<u32> {
    let mut followers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for step in transition.synapses() {
        for input in &step.inputs {
            followers.entry(input.id).or_default().push(step.action.head.id);
        }
    }
    let chosen = transition.synapses().iter().filter(|step| is_chosen(step));
    let mut open: Vec<u32> = chosen.map(|step| step.action.head.id).collect();
    let mut found = BTreeSet::new();
    while let Some(number) = open.pop() {
        found.insert(number);
        open.extend(followers.remove(&number).unwrap_or_default());
    }
    found
}

pub(in crate::leader) fn add_inputs(step: &mut Synapse, inputs: Vec<Arc<ActionRef>>) {
    step.inputs.extend(inputs);
    step.inputs.sort_by_key(|input| input.id);
    step.inputs.dedup_by_key(|input| input.id);
}

/// The targets of pending migrations whose source is online.
pub(super) fn migration_targets(cib: &Document) -> Vec<String> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    let online = states.filter(|state| state.attribute("in_ccm").is_some_and(|since| since != "0"));
    let pending = online.flat_map(Element::descendants).filter(|entry| {
        entry.attribute("operation") == Some("migrate_to")
            && entry.attribute("op-status") == Some("-1")
    });
    pending.filter_map(|entry| entry.attribute("migrate_target")).map(str::to_owned).collect()
}

/// The scheduler ignores the target of a pending migration, and would shut it down with the resource on it. The result
/// of the migration causes a new transition.
pub(super) fn without_shutdown_of(transition: Transition, targets: &[String]) -> Transition {
    let is_early = |Synapse { action, .. }: &Synapse| {
        task(action) == Task::ShutDown
            && action.head.node.as_deref().is_some_and(|(node, _)| targets.contains(node))
    };
    if targets.is_empty() || !transition.synapses().iter().any(is_early) {
        return transition;
    }
    let steps = transition.synapses().iter().filter(|step| !is_early(step)).cloned().collect();
    Transition::new(transition.attributes, steps)
}

/// When the start of a connection has failed and is tried elsewhere, its stop may wait for the second half of a migration
/// to that node, which would fail every time or is not even in the transition. So that is left out with what depends on
/// it, except for the recovery of the connection; a new transition follows once that is up.
pub(super) fn without_unreachable_arrivals(
    mut transition: Transition,
    is_connected: impl Fn(&str) -> bool,
) -> Transition {
    let is_unreachable = |action: &ActionRef| {
        Task::named(&action.operation) == Task::MigrateFrom
            && node(action).is_some_and(|node| !is_connected(node))
    };
    for Synapse { action, inputs, .. } in transition.synapses_mut() {
        if let Some(remote) = connection(action) {
            inputs.retain(|input| node(input) != Some(remote) || !is_unreachable(input));
        }
    }
    let is_omitted = |Synapse { action, inputs, .. }: &Synapse| {
        inputs.is_empty() && action.head.router_node.is_some() && is_unreachable(&action.head)
    };
    if !transition.synapses().iter().any(is_omitted) {
        return transition;
    }
    let steps = transition.synapses().iter().filter(|step| !is_omitted(step)).cloned().collect();
    Transition::new(transition.attributes, steps)
}
