//! Writes the controller's entries in the node's event log: operation results, and the DC's decisions with their
//! triggers.

pub(crate) mod refusals;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::Document;
use cib_model::patch::{Change, Content};
use cib_text::without_number;
use cluster_incident::event::{
    Collective, Decision, Event, Failure, Onset, Operation, PlannedFencing, SlowOperation, Trigger,
    agent_text,
};
use cluster_messages::{
    Body, CibChanged, ControllerPeer, Envelope, ExecutorEvent, NodeId, OperationEnd, RemoteEvent,
    RemoteNews, ToController,
};
use cluster_types::log;
use policy_engine::transition::{ActionKind, GraphAction, Transition};

use crate::context::Context;
use crate::leader::{fence_target, node_name, quoted};
use crate::resources::history::{CANCELLED, DONE, INVALID, TIMED_OUT};

/// With more, the cause is not known anyway.
const MAX_TRIGGERS: usize = 16;
/// The most resources that a decision lists as lost with one node.
const MAX_LOST: usize = 1000;
/// The actions that change where a resource is available.
const CHANGES: [&str; 6] = ["start", "stop", "promote", "demote", "migrate_to", "migrate_from"];

#[derive(Default)]
pub(crate) struct Recorder {
    /// Since this controller was last idle. A follower collects them too, because it may be the next DC.
    triggers: Vec<Trigger>,
    /// Controllers that have come and not yet joined this DC.
    newcomers: BTreeSet<NodeId>,
    /// Resources, with their node, whose last recorded result is a failure.
    failing: BTreeSet<(String, String)>,
    /// Resources, with their node, whose monitor's failures are being tolerated, and when the first of those began.
    tolerated: BTreeMap<(String, String), Duration>,
    /// By id, as of the last configuration that this node scheduled.
    collectives: BTreeMap<String, Collective>,
    delayed: BTreeMap<String, BTreeSet<String>>,
    refusals: refusals::Refusals,
    /// The nodes that were fenced, and have not asked to shut down since.
    pub fenced: BTreeSet<String>,
}

impl Recorder {
    fn add(&mut self, trigger: Trigger) {
        let trigger = if self.triggers.len() < MAX_TRIGGERS { trigger } else { Trigger::Other };
        if !self.triggers.contains(&trigger) {
            self.triggers.push(trigger);
        }
    }

    /// All tickets share one trigger, so that they count as one cause.
    fn add_tickets(&mut self, changed: BTreeSet<String>) {
        match self.triggers.iter_mut().find(|known| matches!(known, Trigger::Ticket { .. })) {
            Some(Trigger::Ticket { tickets }) => tickets.extend(changed),
            _ => self.add(Trigger::Ticket { tickets: changed }),
        }
    }

    /// Discards the collected transition triggers when the controller becomes idle, so that they are not attributed to
    /// a later decision.
    pub fn idle(&mut self, is_dc: bool) {
        self.triggers.clear();
        self.delayed.clear();
        if !is_dc {
            self.newcomers.clear();
            self.refusals = refusals::Refusals::default();
        }
    }
}

/// Sees each envelope before the controller does.
pub(crate) fn observe(cx: &mut Context, envelope: &Envelope) {
    let name = |cx: &Context, node| cx.peers.name(node).to_owned();
    let from = envelope.from.node;
    match &envelope.body {
        Body::ExecutorEvent(ExecutorEvent::Ended(end)) => executed(cx, cx.name.clone(), end),
        Body::RemoteEvent(RemoteEvent {
            node,
            news: RemoteNews::Executor(ExecutorEvent::Ended(end)),
        }) => {
            executed(cx, node.clone(), end);
        }
        Body::CibChanged(changed) => cib_changed(cx, changed),
        Body::GroupView(view) => {
            cx.recorder.newcomers.extend(&view.joined);
            for node in &view.left {
                cx.recorder.add(Trigger::NodeLeft { node: name(cx, *node) });
            }
        }
        Body::Membership(membership)
            if membership.settled && !membership.quorate && cx.first_quorum.is_some() =>
        {
            cx.recorder.add(Trigger::QuorumLost);
        }
        Body::FencerNotice(notice) if notice.result.ok && notice.action != "on" => {
            cx.recorder.fenced.insert(notice.target.clone());
            cx.recorder.add(Trigger::Fenced { node: notice.target.clone() });
        }
        Body::ControllerPeer(message) => match **message {
            ControllerPeer::ShutdownRequest => {
                cx.recorder.fenced.remove(cx.peers.name(from));
                cx.out.record(Event::ShutdownRequested { node: name(cx, from) });
            }
            ControllerPeer::JoinConfirm { .. } if cx.recorder.newcomers.remove(&from) => {
                cx.recorder.add(Trigger::NodeJoined { node: name(cx, from) });
            }
            _ => {}
        },
        _ => {}
    }
}

fn executed(cx: &mut Context, node: String, end: &OperationEnd) {
    near_miss(cx, node != cx.name, end);
    let onset = onset(cx, &node, end);
    let operation = Operation {
        resource: end.resource.clone(),
        node,
        action: end.action.clone(),
        key: end.key.clone(),
        call: end.call.into(),
        failure: None,
        exit_reason: None,
        duration_ms: Some(end.exec_ms),
        onset,
    };
    let outcome = Failure { exit: end.exit, status: end.status };
    result(cx, operation, end.interval_ms > 0, outcome, end.reason.as_deref());
}

fn onset(cx: &mut Context, node: &str, end: &OperationEnd) -> Option<Onset> {
    if end.action == "notify" {
        return None;
    }
    let place = (end.resource.clone(), node.to_owned());
    let first = cx.recorder.tolerated.remove(&place);
    let began = first.unwrap_or(cx.now.elapsed.saturating_sub(Duration::from_millis(end.exec_ms)));
    if end.reason.as_deref().is_some_and(lrm::executor::is_tolerated_failure) {
        cx.recorder.tolerated.insert(place, began);
        return None;
    }
    let at_least_ms = u64::try_from(cx.now.elapsed.saturating_sub(began).as_millis()).ok()?;
    let at_most_ms = at_least_ms + u64::from(end.interval_ms);
    (end.interval_ms > 0 && (first.is_some() || end.status == TIMED_OUT))
        .then_some(Onset { at_least_ms, at_most_ms })
}

/// The executor reports the slow operations of this node. A notification that times out is no failure, so it would
/// otherwise leave no record.
fn near_miss(cx: &mut Context, is_remote: bool, end: &OperationEnd) {
    let OperationEnd { exec_ms: duration_ms, timeout_ms, .. } = *end;
    let is_slow = end.status == DONE && timeout_ms > 0 && duration_ms > timeout_ms / 2;
    if is_remote && is_slow || end.action == "notify" && end.status == TIMED_OUT {
        let (resource, action) = (end.resource.clone(), end.action.clone());
        cx.out.record(Event::SlowOperation(SlowOperation {
            resource,
            action,
            duration_ms,
            timeout_ms,
        }));
    }
}

/// The DC has seen a history entry. Its copy stands in for the record of a node that is down.
pub(crate) fn result_seen<'e>(
    cx: &mut Context,
    node: &str,
    resource: &str,
    get: &dyn Fn(&str) -> Option<&'e str>,
) {
    let text = |name| get(name).unwrap_or_default().to_owned();
    let number = |name| get(name).and_then(|text| text.parse::<i32>().ok()).unwrap_or(0);
    let operation = Operation {
        resource: resource.to_owned(),
        node: node.to_owned(),
        action: text("operation"),
        key: text("transition-key"),
        call: number("call-id").into(),
        failure: None,
        exit_reason: None,
        duration_ms: None,
        onset: None,
    };
    result(
        cx,
        operation,
        number("interval") > 0,
        Failure { exit: number("rc-code"), status: number("op-status") },
        get("exit-reason"),
    );
}

fn result(
    cx: &mut Context,
    mut operation: Operation,
    recurs: bool,
    outcome: Failure,
    reason: Option<&str>,
) {
    if matches!(outcome.status, CANCELLED | INVALID)
        || outcome.is_pending()
        || operation.action == "notify"
    {
        return;
    }
    refusals::completed(cx, &operation.key);
    let exit = match outcome.exit {
        190 => 0,
        191 => 8,
        exit => exit,
    };
    let is_probe = operation.action == "monitor" && !recurs;
    // A probe that finds the agent not installed only rules the node out.
    let is_fine = match (is_probe, outcome.status) {
        (true, DONE) => matches!(exit, 0 | 2 | 5 | 7 | 8),
        (true, _) => exit == 5,
        (false, status) => status == DONE && exit == lrm::history::expected_exit(&operation.key),
    };
    let (is_own, is_change) =
        (operation.duration_ms.is_some(), CHANGES.contains(&operation.action.as_str()));
    let place = (operation.resource.clone(), operation.node.clone());
    if is_fine {
        operation.onset = None;
        let recovered = cx.recorder.failing.remove(&place) && recurs;
        if !(recovered || is_change && (is_own || operation.node != cx.name)) {
            return;
        }
    } else {
        operation.failure = Some(outcome);
        operation.exit_reason = reason.and_then(agent_text);
        cx.recorder.failing.insert(place.clone());
        if !is_own {
            cx.recorder.add(Trigger::Failure {
                resource: place.0,
                node: place.1,
                action: operation.action.clone(),
            });
        }
    }
    cx.out.record(Event::Operation(operation));
}

/// The DC moves an address away from a dead link. Its outage begins here, as with a failed monitor.
pub(crate) fn link_lost(cx: &mut Context, resource: &str, node: &str, link: &str) {
    let operation = Operation {
        resource: resource.to_owned(),
        node: node.to_owned(),
        action: "link check".to_owned(),
        key: String::new(),
        call: cx.now.epoch(),
        failure: None,
        exit_reason: None,
        duration_ms: None,
        onset: None,
    };
    let failure = Failure { exit: 1, status: lrm::outcome::ExecStatus::Error.code() };
    result(cx, operation, true, failure, Some(&format!("{link} is down")));
}

pub(crate) fn dc_terminates(cx: &mut Context, dc: NodeId) {
    cx.out.record(Event::TerminateRequested { node: cx.peers.name(dc).to_owned() });
}

fn cib_changed(cx: &mut Context, CibChanged { origin, patch }: &CibChanged) {
    if origin.client == "controller" {
        return;
    }
    let has_earlier =
        cx.recorder.triggers.iter().any(|known| matches!(known, Trigger::Configuration { .. }));
    if !has_earlier && patch.touches_configuration() {
        let version =
            patch.versions.and_then(|versions| versions.target).map(|version| version.fields());
        let trigger = version.map(|[admin_epoch, epoch, _]| Trigger::Configuration {
            version: [admin_epoch, epoch],
        });
        cx.recorder.add(trigger.unwrap_or(Trigger::Other));
    }
    if patch.touches("/cib/status/tickets") {
        cx.recorder.add_tickets(patch.changes.iter().flat_map(changed_tickets).collect());
    }
    for change in &patch.changes {
        let Some(id) = quoted(change.path(), "node_state") else { continue };
        for (name, is_deleted) in changed_attributes(change, id) {
            let node = node_name(cx, id);
            cx.recorder.add(match name {
                "shutdown" if !is_deleted => Trigger::Shutdown { node },
                _ if name.starts_with("fail-count-") && is_deleted => Trigger::Cleanup { node },
                _ if ["fail-count-", "last-failure-", "#", "shutdown"]
                    .iter()
                    .any(|own| name.starts_with(own)) =>
                {
                    continue;
                }
                _ => Trigger::Attribute { node, name: name.to_owned() },
            });
        }
    }
}

fn changed_tickets(change: &Change) -> Vec<String> {
    let mut ids = Vec::from_iter(quoted(change.path(), "ticket_state"));
    if let Change::Create { content: Content::Element(content), .. } = change {
        let states = content.elements().filter(|element| element.name() == "ticket_state");
        ids.extend(states.filter_map(|state| state.xml_id()));
    }
    ids.into_iter().map(str::to_owned).collect()
}

/// The names of the transient attributes that a change sets or deletes, and whether it deletes them.
fn changed_attributes<'c>(change: &'c Change, node_id: &str) -> Vec<(&'c str, bool)> {
    match change {
        Change::Create { content: Content::Element(content), .. } => {
            let pairs = content.root().descendants().filter(|element| element.name() == "nvpair");
            pairs.filter_map(|pair| Some((pair.attribute("name")?, false))).collect()
        }
        Change::Modify { name, result, .. } if name == "nvpair" => result
            .iter()
            .filter(|(key, _)| key == "name")
            .map(|(_, name)| (name.as_str(), false))
            .collect(),
        Change::Delete { path, .. } => {
            let prefix = format!("status-{node_id}-");
            let id = quoted(path, "nvpair");
            id.map(|id| (id.strip_prefix(&prefix).unwrap_or(id), true)).into_iter().collect()
        }
        _ => Vec::new(),
    }
}

/// The DC is about to schedule a new version of the configuration.
pub(crate) fn configured(cx: &mut Context, cib: &Document) {
    let known = std::mem::take(&mut cx.recorder.collectives);
    let resources = cib.root().child("configuration").and_then(|all| all.child("resources"));
    for element in resources.iter().flat_map(|all| all.descendants()) {
        let ("group" | "clone" | "master" | "bundle", Some(id)) =
            (element.name(), element.xml_id())
        else {
            continue;
        };
        let primitives = element.descendants().filter(|it| it.name() == "primitive");
        let collective = Collective {
            id: id.to_owned(),
            primitives: primitives.filter_map(|it| it.xml_id()).map(str::to_owned).collect(),
            is_bundle: element.name() == "bundle",
        };
        if known.get(id) != Some(&collective) {
            cx.out.record(Event::Collective(collective.clone()));
        }
        cx.recorder.collectives.insert(id.to_owned(), collective);
    }
}

/// The nodes that the scheduler wants to fence, with all resources that they lose.
pub(crate) fn planned_fencings(transition: &Transition) -> Vec<PlannedFencing> {
    let actions = transition.synapses().iter().map(|step| &step.action);
    actions.filter_map(|action| planned_fencing(transition, action)).collect()
}

/// Records the resources that wait, by the action that they wait for, unless the last transition had the same.
pub(crate) fn delayed(cx: &mut Context, delayed: BTreeMap<String, BTreeSet<String>>) {
    for (action, resources) in &delayed {
        if cx.recorder.delayed.get(action) != Some(resources) {
            let resources: Vec<String> = resources.iter().take(MAX_LOST).cloned().collect();
            log::info!("controller: recovery of {} waits for the {action}", resources.join(", "));
            let resources = resources.into_iter().collect();
            cx.out.record(Event::Delayed { resources, action: action.clone() });
        }
    }
    cx.recorder.delayed = delayed;
}

/// The DC is about to execute a transition. `fencing` may include nodes that it has decided not to fence now.
pub(crate) fn decided(
    cx: &mut Context,
    transition: &Transition,
    mut fencing: Vec<PlannedFencing>,
    input: Option<&str>,
) {
    refusals::scheduled(cx, transition);
    let actions = || transition.synapses().iter().map(|step| &step.action);
    fencing.retain(|planned| actions().any(|action| fence_target(action) == Some(&planned.node)));
    if fencing.is_empty() && !actions().any(|action| CHANGES.contains(&&*action.head.operation)) {
        return;
    }
    // This node's record cannot be read once it is fenced.
    let request = Trigger::Attribute { node: cx.name.clone(), name: "terminate".to_owned() };
    if fencing.iter().any(|planned| planned.node == cx.name)
        && cx.recorder.triggers.contains(&request)
    {
        cx.out.broadcast(ToController::DcTerminates);
    }
    let decision = Decision {
        transition: format!("{}:{}", transition.attribute("transition_id").unwrap_or("0"), cx.uuid),
        input: input.map(str::to_owned),
        triggers: cx.recorder.triggers.clone(),
        fencing,
    };
    cx.out.record(Event::Decision(decision));
    // The record is bounded, so the earlier definition may be gone. A cloned group's id ends in `:NUMBER`.
    let keys = actions()
        .filter(|action| action.head.kind == ActionKind::Pseudo)
        .map(|action| &action.head.operation_key);
    let ids: BTreeSet<&str> =
        keys.filter_map(|key| key.rsplitn(3, '_').nth(2).map(without_number)).collect();
    for collective in ids.into_iter().filter_map(|id| cx.recorder.collectives.get(id)) {
        cx.out.record(Event::Collective(collective.clone()));
    }
}

/// The stops and demotions that a fence action implies are pseudo-actions that wait for it. They name their resource
/// only in their key. Those of groups and clones are told apart by the `stopped` or `demoted` that follows them.
fn planned_fencing(transition: &Transition, fence: &GraphAction) -> Option<PlannedFencing> {
    let pseudo =
        || transition.synapses().iter().filter(|step| step.action.head.kind == ActionKind::Pseudo);
    let implied = |suffix: &str, suffix_of_collective: &str| {
        let collectives: BTreeSet<&str> = pseudo()
            .filter_map(|step| step.action.head.operation_key.strip_suffix(suffix_of_collective))
            .collect();
        pseudo()
            .filter(|step| CHANGES.contains(&&*step.action.head.operation))
            .filter(|step| step.inputs.iter().any(|input| input.id == fence.head.id))
            .filter_map(|step| step.action.head.operation_key.strip_suffix(suffix))
            .filter(|name| !collectives.contains(name))
            .take(MAX_LOST)
            .map(str::to_owned)
            .collect()
    };
    Some(PlannedFencing {
        node: fence_target(fence)?.to_owned(),
        active: implied("_stop_0", "_stopped_0"),
        promoted: implied("_demote_0", "_demoted_0"),
    })
}
