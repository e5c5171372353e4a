//! Prevents double starts: the executor starts, promotes or migrates a resource only with a claim, and releases claims
//! according to operation results.

use std::collections::{BTreeMap, VecDeque};

use cib_text::rust;
use cluster_messages::tenure::{GatedAction, TenureRequest, Terms};
use cluster_messages::{
    AgentName, ExecutorPlace, ExecutorRequest, Operation, OperationEnd, Outputs,
};
use cluster_tenure::evidence::{self, Evidence, Operations, Outcome};
use cluster_tenure::{Claim, Stamp};
use lrm::in_process::FENCING_TOKEN;

/// A request of the controller.
#[derive(Debug)]
pub(super) struct Asked {
    pub place: ExecutorPlace,
    pub request: ExecutorRequest,
    pub terms: Terms,
}

#[derive(Debug, Default)]
pub(super) struct Gate {
    progress: Stamp,
    /// Operations that wait for their claim, by transition key.
    waiting: BTreeMap<String, (ExecutorPlace, Operation)>,
    /// Later requests that must not overtake them.
    deferred: VecDeque<Asked>,
    in_flight: BTreeMap<ExecutorPlace, Operations>,
}

impl Gate {
    pub fn progress(&mut self, stamp: Stamp) {
        self.progress = stamp;
    }

    /// Returns an executor request if it may run now. Otherwise holds it back until the cluster has decided on a
    /// pending claim.
    pub fn admit(&mut self, asked: Asked, out: &mut Outputs) -> Option<Asked> {
        if self.must_wait(&asked) {
            self.deferred.push_back(asked);
            return None;
        }
        let ExecutorRequest::Execute(operation) = &asked.request else { return Some(asked) };
        if operation.agent.is_connection() && matches!(&*operation.action, "start" | "migrate_from")
        {
            let machine = operation.parameters.get("CRM_meta_container").cloned();
            TenureRequest::Machine { remote: operation.resource.clone(), machine }.send(out);
        }
        let Some(action) = gated_action(operation).filter(|_| needs_claims(&operation.agent))
        else {
            self.queued(&asked.place, operation);
            return Some(asked);
        };
        let (key, resource) =
            (operation.key.clone(), claimed(&operation.agent, &operation.resource));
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

    /// Removes and returns the held-back operation with this transition key, after its claim was granted or refused.
    pub fn decided(&mut self, key: &str, is_granted: bool) -> Option<(ExecutorPlace, Operation)> {
        let (place, mut operation) = self.waiting.remove(key)?;
        if is_granted {
            self.queued(&place, &operation);
            // The last progress is that of this grant, and all nodes agree on the order of grants.
            if operation.agent.provider.as_deref().is_some_and(rust::is_provider)
                && let Some(token) = self.progress.number()
            {
                let token = (FENCING_TOKEN.to_owned(), token.to_string());
                operation.parameters = operation.parameters.into_iter().chain([token]).collect();
            }
        }
        Some((place, operation))
    }

    /// Takes the executor requests that were queued behind a pending claim, so that they can be resubmitted after the
    /// decision.
    pub fn take_deferred(&mut self) -> VecDeque<Asked> {
        std::mem::take(&mut self.deferred)
    }

    fn queued(&mut self, place: &ExecutorPlace, operation: &Operation) {
        if operation.interval_ms > 0 || !needs_claims(&operation.agent) {
            return;
        }
        let parameter = |name: &str| operation.parameters.get(name).map(String::as_str);
        let queued = evidence::Operation::new(&operation.action, parameter, self.progress);
        self.in_flight.entry(place.clone()).or_default().queued(
            &operation.resource,
            &operation.key,
            queued,
        );
    }

    /// Reports to the messaging subsystem which resource roles an operation's result confirms or rules out. Call it
    /// before sending the result itself, because the result may trigger a start that needs the released claim.
    pub fn ended(&mut self, place: &ExecutorPlace, end: &OperationEnd, out: &mut Outputs) {
        if !needs_claims(&end.agent) {
            return;
        }
        let (operations, outcome) = (
            self.in_flight.entry(place.clone()).or_default(),
            Outcome::from_codes(end.exit, end.status),
        );
        let Evidence { observed, released, began, arrived_on, .. } =
            operations.completed(&end.resource, &end.key, &end.action, outcome);
        if let Some(target) = arrived_on {
            TenureRequest::Arrived { target, resource: end.resource.clone() }.send(out);
        }
        if !observed.is_empty() || !released.is_empty() {
            let (place, resource) = (place.clone(), claimed(&end.agent, &end.resource));
            let (observed, released) = (observed.to_vec(), released.to_vec());
            TenureRequest::Result { place, resource, observed, released, began }.send(out);
        }
    }

    /// Drops the operations queued on a disconnected remote node, whose results will never arrive.
    pub fn disconnected(&mut self, node: &str) {
        self.in_flight.remove(&ExecutorPlace::Remote(node.to_owned()));
    }
}

/// A fence device does no harm on two nodes, and a remote node keeps only its latest connection.
fn needs_claims(agent: &AgentName) -> bool {
    !agent.is_fence_device() && !agent.is_connection()
}

/// The name in the resource's claims.
fn claimed(agent: &AgentName, resource: &str) -> String {
    let is_task = agent.provider.as_deref() == Some(rust::TASK);
    if is_task { Claim::task(resource).resource } else { resource.to_owned() }
}

fn gated_action(operation: &Operation) -> Option<GatedAction> {
    GatedAction::of(&operation.action, |name| operation.parameters.get(name).map(String::as_str))
}

fn resource_of(request: &ExecutorRequest) -> Option<&String> {
    match request {
        ExecutorRequest::Execute(Operation { resource, .. })
        | ExecutorRequest::Cancel { resource, .. }
        | ExecutorRequest::Unregister { resource } => Some(resource),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
