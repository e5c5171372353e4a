//! Passes actions from the DC and from clients to the executor.

use cluster_messages::tenure::TenureRequest;
use cluster_messages::tenure::Terms;
use cluster_messages::{
    ActionRequest, ControllerPeer, ExecutorPlace, ExecutorRequest, NodeId, Operation, ToExecutor,
};
use cluster_types::log;

use super::history::Known;
use super::{Resources, acknowledge, default_monitors, delete_record};
use crate::attributes;
use crate::context::Context;
use crate::state::State;
use crate::status::delete_all;
use crate::task::Task;

/// A transition does not wait for a repeated operation that is to begin later than this.
const LONG_DELAY_MS: u64 = 5 * 60 * 1000;
const DELETED_PROBE_TIMEOUT_MS: &str = "60000";

impl Resources {
    /// Handles an action from the DC, to be executed on this node or on a Pacemaker Remote node whose connection this
    /// node hosts.
    pub fn invoked(
        &mut self,
        cx: &mut Context,
        from: NodeId,
        action: ActionRequest,
        terms: Terms,
        state: State,
    ) {
        if cx.dc != Some(from) {
            return acknowledge::refuse(cx, from, &action, "Controller does not follow the sender");
        }
        cx.ordered_by = Some(from);
        let Some((resource, long_id)) = action.resource.clone() else {
            return log::warn!(
                "controller: ignoring a {} action that names no resource",
                action.operation
            );
        };
        log::debug!(
            "controller: {} of {resource} on {} requested by {} ({})",
            action.operation,
            action.on_node,
            cx.peers.name(from),
            action.transition_key
        );
        let place = cx.place_of(&action.on_node);
        // An instance of a clone that was globally unique keeps its numbered history. Results under the plain id would
        // never change that, and the scheduler would repeat the action.
        let resource = long_id
            .filter(|id| !self.is_registered(&place, &resource) && self.is_registered(&place, id))
            .unwrap_or(resource);
        let known = self.places.known(&place, &resource);
        let is_started = self.definitions.get(&place, &resource).is_some()
            && known
                .as_ref()
                .is_some_and(|it| it.was_active() || it.last.is_none() && it.attempt.is_some());
        let former =
            known.filter(|it| it.has_history() && Some(&it.agent) != action.agent.as_ref());
        match Task::named(&action.operation) {
            Task::Cancel => self.cancel_recurring(cx, from, &place, &action, &resource),
            // The deletion for one instance of an anonymous clone does not wait for the stops of the others, nor
            // that of a deleted resource for its probe.
            Task::Delete if is_started || former.as_ref().is_some_and(|it| it.was_active()) => {
                acknowledge::ok(cx, from, &action)
            }
            Task::Delete => {
                if cx.reaches(&place) {
                    self.delete_resource(cx, &place, &resource);
                } else {
                    delete_record(cx, &action.on_node, &resource);
                }
                acknowledge::ok(cx, from, &action);
            }
            Task::ClearFailures => self.clear_failures(cx, &place, &action, &resource),
            Task::Start if cx.shutting_down => {
                // Whoever planned this does not know, or no longer: nobody led when it was said, or the
                // attribute is lost.
                cx.tell_all(ControllerPeer::ShutdownRequest);
                acknowledge::refuse(
                    cx,
                    from,
                    &action,
                    "Not attempting start due to shutdown in progress",
                );
            }
            // An order of the last ring is still delivered, however long the next took to form.
            Task::Start | Task::Promote if !cx.is_ring_settled() => {
                acknowledge::refuse(cx, from, &action, "The ring is changing");
            }
            task if task != Task::Stop && !state.may_act() => {
                acknowledge::refuse(
                    cx,
                    from,
                    &action,
                    "Controller cannot attempt actions at this time",
                );
            }
            // The scheduler does not delete the history of a failed resource when its agent changes.
            Task::Start if former.is_some() => {
                self.delete_resource(cx, &place, &resource);
                acknowledge::refuse(cx, from, &action, "The new agent has to be probed first");
            }
            _ => {
                self.execute(cx, &place, &action, resource, terms);
                let recurs = action.meta("CRM_meta_interval").is_some_and(|text| text != "0");
                let delay = action.meta("CRM_meta_start_delay");
                let delay = delay.and_then(|text| text.parse().ok()).unwrap_or(0);
                if recurs && delay > LONG_DELAY_MS {
                    acknowledge::as_expected(cx, from, &action);
                }
            }
        }
    }

    /// After a remote node's connection has moved, only the definition shows this.
    fn is_registered(&mut self, place: &ExecutorPlace, resource: &str) -> bool {
        self.places.known(place, resource).is_some()
            || self.definitions.get(place, resource).is_some_and(|it| !it.is_cleaned_up)
    }

    /// Probes a resource that this node has started, but that has no history and that the scheduler does not probe.
    pub fn probe_deleted(
        &mut self,
        cx: &mut Context,
        from: NodeId,
        resource: String,
        state: State,
    ) {
        let known = self.places.known(&ExecutorPlace::Here, &resource);
        let is_due = known.is_some_and(|it| !it.has_history() && it.attempt.is_none());
        let started = self.definitions.get(&ExecutorPlace::Here, &resource);
        let Some(started) = started.filter(|_| is_due) else { return };
        let mut attributes = (*started.parameters).clone();
        let meta = [("CRM_meta_interval", "0"), ("CRM_meta_timeout", DELETED_PROBE_TIMEOUT_MS)];
        attributes.extend(meta.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let probe = ActionRequest {
            operation: "monitor".to_owned(),
            on_node: cx.name.clone(),
            resource: Some((resource, None)),
            agent: Some(started.agent.clone()),
            attributes,
            // No action of a transition has the number -1; 7 is "not running". The token makes the key unique.
            transition_key: format!("-1:{}:7:{}", cx.token() % (1 << 31), cx.uuid),
            shutdown_lock: None,
        };
        self.invoked(cx, from, probe, Terms::STRICTEST, state);
    }

    fn execute(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        action: &ActionRequest,
        resource: String,
        terms: Terms,
    ) {
        let Some(agent) = action.agent.clone() else { return };
        let millis =
            |name: &str| action.meta(name).and_then(|text| text.parse::<u64>().ok()).unwrap_or(0);
        let interval = u32::try_from(millis("CRM_meta_interval")).unwrap_or(u32::MAX);
        let (name, task) = (action.operation.as_str(), Task::named(&action.operation));
        let interval = if matches!(task, Task::Start | Task::Stop) { 0 } else { interval };
        let mut parameters = action.attributes.clone();
        parameters.remove("CRM_meta_op_target_rc");
        let timeout = millis("CRM_meta_timeout");
        let mut operation = Operation {
            resource: resource.clone(),
            agent,
            action: name.to_owned(),
            interval_ms: interval,
            timeout_ms: if timeout == 0 { interval.into() } else { timeout },
            start_delay_ms: millis("CRM_meta_start_delay"),
            parameters: parameters.into(),
            key: action.transition_key.clone(),
        };
        let attempt = self.definitions.apply(cx, place, &mut operation);
        cx.reports.health_checks.begun(&operation);
        let agent = &operation.agent;
        let known = self.places.of(place).entry(resource.clone());
        let known = known.or_insert_with(|| Known::new(agent.clone()));
        known.agent.clone_from(agent);
        known.is_erased = false;
        known.lock = action.shutdown_lock;
        if attempt.is_some() {
            known.attempt = attempt;
        }
        let queued_ms = if known.pending.is_empty() { 0 } else { known.timeout_ms };
        known.timeout_ms =
            queued_ms.saturating_add(timeout).saturating_add(operation.start_delay_ms);
        let once = interval == 0;
        if once && task != Task::Notify {
            known.last_parameters = (task != Task::Stop).then(|| operation.parameters.clone());
        }
        let mut cancels = Vec::new();
        let hands_over = task == Task::MigrateTo && agent.is_connection();
        if once && !matches!(task, Task::Monitor | Task::Notify) && !hands_over {
            cancels.extend(known.active.iter().cloned());
            cancels.extend(known.default_monitor.take().map(|_| default_monitors::key()));
            known.active.clear();
        } else if !once && known.active.contains(&(name.to_owned(), interval)) {
            cancels.push((name.to_owned(), interval));
        }
        for (action, interval_ms) in cancels {
            let resource = resource.clone();
            let request = ExecutorRequest::Cancel { resource, action, interval_ms };
            cx.ask_executor(place, request);
        }
        cx.out.send(ToExecutor::Execute {
            place: place.clone(),
            operation: Box::new(operation),
            terms,
        });
    }

    fn cancel_recurring(
        &mut self,
        cx: &mut Context,
        from: NodeId,
        place: &ExecutorPlace,
        action: &ActionRequest,
        resource: &str,
    ) {
        let task = action.meta("CRM_meta_operation").unwrap_or("monitor").to_owned();
        let interval_ms =
            action.meta("CRM_meta_interval").and_then(|text| text.parse().ok()).unwrap_or(0);
        if let (ExecutorPlace::Remote(_), Some(agent)) = (place, &action.agent) {
            // Another node may have begun it, when it had the connection.
            let known = self.places.of(place).entry(resource.to_owned());
            let agent = self.definitions.get(place, resource).map_or(agent, |it| &it.agent);
            known.or_insert_with(|| Known::new(agent.clone()));
        }
        let Some(known) = self.places.known(place, resource) else {
            return acknowledge::ok(cx, from, action);
        };
        let key = (task.clone(), interval_ms);
        known.removing.insert(key, Some(action.transition_key.clone()));
        let resource = resource.to_owned();
        let request = ExecutorRequest::Cancel { resource, action: task, interval_ms };
        cx.ask_executor(place, request);
    }

    /// Deletes a resource's operation history on the local or remote node `place`, and unregisters the resource.
    pub fn delete_resource(&mut self, cx: &mut Context, place: &ExecutorPlace, resource: &str) {
        self.forget(cx, place, resource.to_owned());
        let node = cx.name_at(place).to_owned();
        delete_record(cx, &node, resource);
    }

    /// Deletes the operation history of all resources on the local or remote node `place`, except connections to
    /// Pacemaker Remote nodes.
    pub fn delete_all_resources(&mut self, cx: &mut Context, place: &ExecutorPlace) {
        for (resource, _) in self.definitions.at(place) {
            self.definitions.cleaned_up(cx, place, &resource);
        }
        let known = self.places.of(place).iter();
        let all: Vec<String> = known
            .filter(|(_, known)| !known.agent.is_connection())
            .map(|(resource, _)| resource.clone())
            .collect();
        for resource in all {
            self.forget(cx, place, resource);
        }
        let kept: Vec<String> = self
            .places
            .of(place)
            .iter()
            .filter(|(_, known)| !known.is_erased)
            .map(|(resource, _)| format!("@id='{resource}'"))
            .collect();
        let state = format!("/cib/status/node_state[@uname='{}']", cx.name_at(place));
        let expression = match kept.as_slice() {
            [] => format!("{state}/lrm"),
            kept => format!("{state}//lrm_resource[not({})]", kept.join(" or ")),
        };
        cx.change_history(delete_all(expression));
        self.list_unstopped(cx);
    }

    /// The process is about to end. That ends its tasks and its fence devices, so unless the node runs anything else,
    /// it closes its tenure and is not fenced.
    pub fn leave_tasks_behind(&mut self, cx: &mut Context) {
        cx.ask_tenures(TenureRequest::Close { only_if_idle: true });
        let devices = self
            .places
            .of(&ExecutorPlace::Here)
            .iter()
            .filter(|(_, known)| known.agent.is_fence_device());
        for device in Vec::from_iter(devices.map(|(id, _)| id.clone())) {
            delete_record(cx, &cx.name.clone(), &device);
        }
    }

    /// After a cleanup, lists the resources whose stop has failed without operations. The DC then probes one that is no
    /// longer configured, instead of taking it for stopped.
    pub fn list_unstopped(&mut self, cx: &mut Context) {
        for (resource, started) in self.definitions.at(&ExecutorPlace::Here) {
            if started.has_failed_stop
                && self.places.known(&ExecutorPlace::Here, &resource).is_none()
            {
                super::results::record(
                    cx,
                    &ExecutorPlace::Here,
                    &resource,
                    &started.agent,
                    &[],
                    None,
                );
                self.places.of(&ExecutorPlace::Here).insert(resource, Known::new(started.agent));
            }
        }
    }

    fn forget(&mut self, cx: &mut Context, place: &ExecutorPlace, resource: String) {
        let erased = self.places.of(place).remove(&resource).and_then(Known::erased);
        self.places.of(place).extend(erased.map(|known| (resource.clone(), known)));
        cx.ask_executor(place, ExecutorRequest::Unregister { resource });
    }

    fn clear_failures(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        action: &ActionRequest,
        resource: &str,
    ) {
        attributes::clear_failures(cx, action, resource);
        if let Some(known) = self.places.known(place, resource) {
            known.last_failure = None;
        }
        let expression = format!(
            "/cib/status/node_state[@uname='{}']//lrm_resource[@id='{resource}']/lrm_rsc_op[@id='{resource}_last_failure_0']",
            cx.name_at(place)
        );
        cx.change_history(delete_all(expression));
    }
}
