//! Prevents double starts: the executor starts, promotes or migrates a resource only with a claim (permission to run a
//! resource on a node), and releases claims according to operation results.
//!
//! The check is enforced once the messaging subsystem has sent its first [`TenureEvent::Progress`], which precedes any
//! action.

use std::collections::{BTreeMap, VecDeque};

use cluster_mailbox::tenure::{GatedAction, TenureRequest, Terms};
use cluster_mailbox::{
    AgentName, ExecutorPlace, ExecutorRequest, Operation, OperationEnd, Outputs,
};
use cluster_tenure::{Role, Stamp};
use lrm::outcome::{ExecStatus, OcfExit};

/// A request of the controller.
#[derive(Debug)]
pub(super) struct Asked {
    pub place: ExecutorPlace,
    pub request: ExecutorRequest,
    pub terms: Terms,
}

/// A single operation that is queued or running.
#[derive(Debug)]
struct InFlight {
    began: Stamp,
    action: Option<GatedAction>,
    ignores_failure: bool,
}

#[derive(Debug, Default)]
pub(super) struct Gate {
    progress: Option<Stamp>,
    /// Operations that wait for their claim, by transition key.
    waiting: BTreeMap<String, (ExecutorPlace, Operation)>,
    /// Later requests that must not overtake them.
    deferred: VecDeque<Asked>,
    /// By place and resource, then by transition key.
    in_flight: BTreeMap<(ExecutorPlace, String), BTreeMap<String, InFlight>>,
}

impl Gate {
    pub fn progress(&mut self, stamp: Stamp) {
        self.progress = Some(stamp);
    }

    /// Returns an executor request if it may run now. Otherwise holds it back until the cluster has decided on a
    /// pending claim (permission to run a resource on a node).
    pub fn admit(&mut self, asked: Asked, out: &mut Outputs) -> Option<Asked> {
        if self.progress.is_none() {
            return Some(asked);
        }
        if self.must_wait(&asked) {
            self.deferred.push_back(asked);
            return None;
        }
        let ExecutorRequest::Execute(operation) = &asked.request else { return Some(asked) };
        if operation.agent.is_connection() && gated_action(operation).is_some() {
            let machine = operation.parameters.get("CRM_meta_container").cloned();
            TenureRequest::Machine { remote: operation.resource.clone(), machine }.send(out);
        }
        let Some(action) = gated_action(operation).filter(|_| needs_claims(&operation.agent))
        else {
            self.queued(&asked.place, operation);
            return Some(asked);
        };
        let (key, resource) = (operation.key.clone(), operation.resource.clone());
        self.waiting.insert(key.clone(), (asked.place.clone(), operation.clone()));
        TenureRequest::Claim { key, place: asked.place, resource, action, terms: asked.terms }
            .send(out);
        None
    }

    fn must_wait(&self, asked: &Asked) -> bool {
        match (&asked.request, resource_of(&asked.request)) {
            // Their answers account for all earlier requests.
            (ExecutorRequest::Echo(_) | ExecutorRequest::Recall, _) => !self.waiting.is_empty(),
            (_, resource) => self.waiting.values().any(|(place, operation)| {
                *place == asked.place && resource == Some(&operation.resource)
            }),
        }
    }

    /// Removes and returns the held-back operation with this transition key, after its claim (permission to run a
    /// resource on a node) was granted or refused.
    pub fn decided(&mut self, key: &str, is_granted: bool) -> Option<(ExecutorPlace, Operation)> {
        let (place, operation) = self.waiting.remove(key)?;
        if is_granted {
            self.queued(&place, &operation);
        }
        Some((place, operation))
    }

    /// Takes the executor requests that were queued behind a pending claim (permission to run a resource on a node), so
    /// that they can be resubmitted after the decision.
    pub fn take_deferred(&mut self) -> VecDeque<Asked> {
        std::mem::take(&mut self.deferred)
    }

    fn queued(&mut self, place: &ExecutorPlace, operation: &Operation) {
        if operation.interval_ms > 0 || !needs_claims(&operation.agent) {
            return;
        }
        let on_fail = operation.parameters.get("CRM_meta_on_fail");
        let queued = InFlight {
            began: self.progress.unwrap_or_default(),
            action: gated_action(operation),
            ignores_failure: on_fail.is_some_and(|policy| policy == "ignore"),
        };
        let id = (place.clone(), operation.resource.clone());
        self.in_flight.entry(id).or_default().insert(operation.key.clone(), queued);
    }

    /// Reports to the messaging subsystem which resource roles an operation's result confirms or rules out. Call it
    /// before sending the result itself, because the result may trigger a start that needs the released claim
    /// (permission to run the resource).
    pub fn ended(&mut self, place: &ExecutorPlace, end: &OperationEnd, out: &mut Outputs) {
        if self.progress.is_none() || !needs_claims(&end.agent) {
            return;
        }
        let id = (place.clone(), end.resource.clone());
        let mut others = self.in_flight.remove(&id).unwrap_or_default();
        // An operation that another node queued on a remote node may be older than any claim.
        let own = others.remove(&end.key);
        if let Some(GatedAction::MigrateTo(target)) =
            own.as_ref().and_then(|own| own.action.clone())
            && exit(end) == Some(OcfExit::Ok)
        {
            TenureRequest::Arrived { target, resource: end.resource.clone() }.send(out);
        }
        let own = own.filter(|_| others.values().all(|other| other.action.is_none()));
        if !others.is_empty() {
            self.in_flight.insert(id, others);
        }
        let observed = observed(end).to_vec();
        let released = own.as_ref().map_or(&[][..], |own| released(end, own.ignores_failure));
        if !observed.is_empty() || !released.is_empty() {
            let (place, resource) = (place.clone(), end.resource.clone());
            let (released, began) =
                (released.to_vec(), own.map(|own| own.began).unwrap_or_default());
            TenureRequest::Result { place, resource, observed, released, began }.send(out);
        }
    }

    /// Drops the operations queued on a disconnected remote node, whose results will never arrive.
    pub fn disconnected(&mut self, node: &str) {
        self.in_flight.retain(|(at, _), _| !matches!(at, ExecutorPlace::Remote(at) if at == node));
    }
}

/// A fence device does no harm on two nodes, and a remote node keeps only its latest connection.
fn needs_claims(agent: &AgentName) -> bool {
    !agent.is_fence_device() && !agent.is_connection()
}

fn gated_action(operation: &Operation) -> Option<GatedAction> {
    let node = |name: &str| operation.parameters.get(name).cloned().unwrap_or_default();
    match operation.action.as_str() {
        "start" => Some(GatedAction::Start),
        "promote" => Some(GatedAction::Promote),
        "migrate_to" => Some(GatedAction::MigrateTo(node("CRM_meta_migrate_target"))),
        "migrate_from" => Some(GatedAction::MigrateFrom(node("CRM_meta_migrate_source"))),
        _ => None,
    }
}

fn resource_of(request: &ExecutorRequest) -> Option<&String> {
    match request {
        ExecutorRequest::Execute(Operation { resource, .. })
        | ExecutorRequest::Cancel { resource, .. }
        | ExecutorRequest::Unregister { resource } => Some(resource),
        _ => None,
    }
}

/// The exit status, if the agent ran to its end.
fn exit(end: &OperationEnd) -> Option<OcfExit> {
    match ExecStatus::from_code(end.status)? {
        ExecStatus::Done | ExecStatus::Error | ExecStatus::ErrorHard => {
            OcfExit::from_code(end.exit)
        }
        ExecStatus::NotInstalled => Some(OcfExit::NotInstalled),
        _ => None,
    }
}

fn observed(end: &OperationEnd) -> &'static [Role] {
    use OcfExit::{Degraded, DegradedPromoted, FailedPromoted, Ok, Promoted};
    match exit(end).filter(|_| end.action == "monitor") {
        Some(Ok | Degraded) => &[Role::Active],
        Some(Promoted | DegradedPromoted | FailedPromoted) => &[Role::Active, Role::Promoted],
        _ => &[],
    }
}

/// Follows the scheduler: a claim that outlasted the results which it takes for stopped would be an outage.
fn released(end: &OperationEnd, ignores_failure: bool) -> &'static [Role] {
    use OcfExit::{Degraded, InvalidParameter, NotInstalled, NotRunning, Ok};
    const ALL: &[Role] = &[Role::Migrating, Role::Promoted, Role::Active];
    let was_cancelled = end.status == ExecStatus::Cancelled.code();
    let is_done = matches!(exit(end), Some(Ok | NotRunning)) || ignores_failure && !was_cancelled;
    match (end.action.as_str(), exit(end)) {
        ("stop", _) if is_done => ALL,
        ("demote", _) if is_done => &[Role::Promoted],
        ("monitor", Some(NotRunning | NotInstalled | InvalidParameter)) => ALL,
        ("monitor", Some(Ok | Degraded)) => &[Role::Migrating, Role::Promoted],
        ("migrate_to", _) => &[Role::Migrating],
        ("monitor" | "stop", _) if !was_cancelled => &[Role::Migrating],
        _ => &[],
    }
}

#[cfg(test)]
mod tests;
