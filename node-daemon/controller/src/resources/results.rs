//! Caches the executor's results for the next join, and records them in the CIB.

use cluster_messages::{
    Acceptance, AgentName, ControllerPeer, ExecutorEvent, ExecutorPlace, OperationEnd,
};
use cluster_types::log;
use lrm::outcome::{ExecStatus, OcfExit, exit_status_text};

use super::acknowledge::acknowledgement;
use super::history::{
    CANCELLED, DONE, Entry, INVALID, Known, TIMEOUT, get, history_document, id_of,
};
use super::{Resources, acknowledge, default_monitors, delete_record};
use crate::alerts;
use crate::context::Context;
use crate::status::{delete_all, modify_status};
use crate::task::Task;

impl Resources {
    pub fn executor_event(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        event: ExecutorEvent,
    ) {
        if self.take_unrecorded(cx, place, &event) {
            return;
        }
        if matches!(&event, ExecutorEvent::Ended(end) if cx.reports.health_checks.ended(end)) {
            crate::reports::write(cx);
        }
        match event {
            ExecutorEvent::Accepted(accepted) if default_monitors::is_accepted(&accepted) => {}
            ExecutorEvent::Ended(end) if default_monitors::is_result(&end) => {
                if self.has_default_monitor_failed(place, &end) {
                    // The scheduler would clear the failure of a monitor that is not configured.
                    let detail =
                        end.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
                    let reason = format!("default monitor: {}{detail}", result_text(&end));
                    self.fail_resource(cx, place, &end.resource, end.agent, &reason);
                }
            }
            ExecutorEvent::Accepted(accepted) => {
                let Acceptance { resource, agent, entry, is_recorded } = &accepted;
                if *is_recorded {
                    record(cx, place, resource, agent, &[entry], None);
                }
                self.places.begun(place, accepted);
            }
            ExecutorEvent::Ended(end) => {
                let resource = end.resource.clone();
                self.operation_ended(cx, place, *end);
                self.review_default_monitor(cx, place, &resource);
            }
            ExecutorEvent::NotCancelled { resource, action, interval_ms } => {
                self.forget_recurring(cx, place, &resource, &action, interval_ms);
            }
            ExecutorEvent::Recalled { ended, in_flight } => {
                self.recalled(&ended, in_flight);
            }
            // A step of the join, which says nothing of resources.
            ExecutorEvent::Echo(_) => {}
            ExecutorEvent::Unregistered { resource } => self.unregistered(cx, place, &resource),
        }
    }

    /// The executor has forgotten a resource. What it took on before, yet after the history was removed, has brought
    /// a record of its own, and its end will be recorded nowhere. A controller that began after the order was given
    /// has been told earlier results, too.
    fn unregistered(&mut self, cx: &mut Context, place: &ExecutorPlace, resource: &str) {
        let Some(known) = self.places.known(place, resource) else { return };
        if known.forget_results() || !known.pending.is_empty() {
            let node = cx.name_at(place).to_owned();
            delete_record(cx, &node, resource);
        }
    }

    /// What an earlier controller of this node had executed.
    fn recalled(&mut self, ends: &[OperationEnd], in_flight: Vec<(ExecutorPlace, Acceptance)>) {
        for end in ends {
            let key = key_of(end);
            let known = self.places.of(&ExecutorPlace::Here).entry(end.resource.clone());
            let known = known.or_insert_with(|| Known::new(end.agent.clone()));
            if default_monitors::is_result(end) {
                known.default_monitor = OcfExit::from_code(lrm::history::expected_exit(&end.key));
                known.last_failure = end
                    .entries
                    .iter()
                    .find(|it| is_failure(it))
                    .cloned()
                    .or(known.last_failure.take());
                continue;
            }
            if end.interval_ms > 0 {
                known.active.insert(key.clone());
            }
            self.remember(&ExecutorPlace::Here, end, &key);
        }
        for (place, accepted) in in_flight {
            if !default_monitors::is_accepted(&accepted) {
                self.places.begun(&place, accepted);
            } else if let Some(known) = self.places.known(&place, &accepted.resource) {
                let key = get(&accepted.entry, "transition-key").unwrap_or_default();
                known.default_monitor = OcfExit::from_code(lrm::history::expected_exit(key));
            }
        }
        // Listed without operations, so that the DC notices those that are no longer configured.
        for (resource, started) in self.definitions.at(&ExecutorPlace::Here) {
            let known = Known::new(started.agent);
            if known.is_service() && !started.is_cleaned_up {
                self.places.of(&ExecutorPlace::Here).entry(resource).or_insert(known);
            }
        }
    }

    fn operation_ended(&mut self, cx: &mut Context, place: &ExecutorPlace, mut end: OperationEnd) {
        let key = key_of(&end);
        if let Some(known) = self.places.known(place, &end.resource)
            && known.is_erased
            && known.pending.remove(&key).is_some()
        {
            if known.pending.is_empty() {
                self.places.of(place).remove(&end.resource);
            }
            // A join may have recorded it again.
            delete_pending(cx, place, &end);
        }
        if end.status == CANCELLED {
            if end.interval_ms > 0 {
                let known = self.places.known(place, &end.resource);
                if known.is_none_or(|known| known.pending.contains_key(&key)) {
                    // It may never have had a result, and a transition may wait for the first.
                    acknowledge::cancelled(cx, place, &end);
                }
                let (resource, action) = (&end.resource, &end.action);
                self.forget_recurring(cx, place, resource, action, end.interval_ms);
            } else {
                if let Some(known) = self.places.known(place, &end.resource)
                    && let Some(mut entry) = known.pending.remove(&key)
                    && end.action == "start"
                    && !end.deleted
                {
                    // The resource may be active. The scheduler repeats a pending start, or stops the resource.
                    log::info!(resource = &*end.resource; "controller: no longer waiting for {} to come up, because other actions are due", end.resource);
                    // No result will follow. Commands, and the DCs of all releases, wait only for an entry with a key.
                    entry.retain(|(name, _)| name != TIMEOUT && name != "operation_key");
                    let update =
                        [&entry[..], &[("operation_key".to_owned(), String::new())]].concat();
                    record(cx, place, &end.resource, &known.agent, &[&update], None);
                    known.last = Some(entry);
                }
                // Also after a cleanup: otherwise a queued stop times out, and the node is fenced.
                acknowledge::end(cx, place, &end);
            }
            return;
        }
        if end.agent.is_connection() {
            self.connection_acted(cx, &end);
        }
        let expected = lrm::history::expected_exit(&end.key);
        log_result(cx.name_at(place), &end, expected);
        alerts::resource(cx, place, &end, expected);
        if let Some(known) = self.places.known(place, &end.resource)
            && let Some(attempt) = known.attempt.take_if(|it| it.key == end.key)
        {
            // The executor normalises the name, which the scheduler would take for another agent.
            end.agent.clone_from(&attempt.used.agent);
            if self.definitions.completed(cx, place, attempt, &mut known.last_working, &end) {
                self.delete_resource(cx, place, &end.resource);
                let void = OperationEnd { status: INVALID, exit: 1, entries: Vec::new(), ..end };
                return acknowledge::end(cx, place, &void);
            }
        }
        let recordable =
            lrm::history::is_recordable(&end.action) && !end.deleted && !end.entries.is_empty();
        if recordable && matches!(place, ExecutorPlace::Remote(_)) {
            // It may have been begun by the node that had the connection before.
            let known = self.places.of(place).entry(end.resource.clone());
            known.or_insert_with(|| Known::new(end.agent.clone()));
        }
        if !recordable || self.places.known(place, &end.resource).is_none() {
            let known = self.places.known(place, &end.resource);
            // A controller that started after the cleanup has recorded the operation as pending again.
            if known.is_some_and(|known| known.pending.remove(&key).is_some()) && end.deleted {
                delete_pending(cx, place, &end);
            }
            return acknowledge::end(cx, place, &end);
        }
        let known = self.places.known(place, &end.resource);
        let was_pending = known.is_some_and(|known| known.pending.contains_key(&key));
        self.remember(place, &end, &key);
        let entries: Vec<&Entry> = end.entries.iter().collect();
        let lock = self.places.known(place, &end.resource).and_then(|known| known.lock.take());
        // Stopped, or not found, the resource goes on waiting for this node; otherwise it does no longer.
        let waits = matches!((end.action.as_str(), end.exit), ("stop", 0) | ("monitor", 7));
        let lock = lock.map(|since| if waits && cx.options.shutdown_lock { since } else { 0 });
        record(cx, place, &end.resource, &end.agent, &entries, lock);
        // A recurring operation's failure has an entry of its own, which does not replace the pending one.
        if was_pending && end.entries.iter().all(is_failure) {
            delete_pending(cx, place, &end);
        }
    }

    /// Keeps what a confirmation of a join will tell.
    fn remember(&mut self, place: &ExecutorPlace, end: &OperationEnd, key: &(String, u32)) {
        let Some(known) = self.places.known(place, &end.resource) else { return };
        known.pending.remove(key);
        let once = end.interval_ms == 0;
        if once && end.action != "monitor" {
            known.recurring.clear();
        }
        for entry in &end.entries {
            if is_failure(entry) {
                known.last_failure = Some(entry.clone());
            } else if once {
                known.last = Some(entry.clone());
            } else {
                known.recurring.insert(key.clone(), entry.clone());
            }
        }
    }

    /// Forgets a recurring operation that is over: in the CIB if that was wanted, and told the DC, or if it never had
    /// a result.
    fn forget_recurring(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        resource: &str,
        task: &str,
        interval: u32,
    ) {
        let Some(known) = self.places.known(place, resource) else { return };
        let key = (task.to_owned(), interval);
        known.active.remove(&key);
        let was_pending = known.pending.remove(&key).is_some();
        known.recurring.remove(&key);
        let cancellation = known.removing.remove(&key);
        if cancellation.is_none() && !was_pending {
            return;
        }
        let agent = known.agent.clone();
        let expression = format!(
            "/cib/status/node_state[@uname='{}']//lrm_resource[@id='{resource}']/lrm_rsc_op[@id='{resource}_{task}_{interval}']",
            cx.name_at(place)
        );
        cx.change_history(delete_all(expression));
        if let (Some(Some(transition_key)), Some(dc)) = (cancellation, cx.dc.or(cx.ordered_by)) {
            let (node, key) = (cx.name_at(place), &transition_key);
            let record = acknowledgement(node, resource, agent, "cancel", key, 0, 0, None);
            cx.tell_node(dc, ControllerPeer::Acknowledge(record));
        }
    }

    /// Marks a resource as failed, as if a monitor had failed.
    pub fn fail_resource(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        resource: &str,
        agent: AgentName,
        reason: &str,
    ) {
        let key = format!("999999999:-1:0:{}", "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx");
        // It comes after what was executed so far, and before what will be. It shares the number of the last call,
        // so the scheduler orders the two by their times, which must differ.
        let call = self.places.last_call(place, resource);
        let last = self.places.known(place, resource).and_then(|known| {
            super::history::get(known.last.as_ref()?, "last-rc-change")?.parse().ok()
        });
        let time = cx.now.epoch().max(last.map_or(0, |last: i64| last + 1));
        let call_text = call.to_string();
        let id = format!("{resource}_last_failure_0");
        let operation_key = format!("{resource}_asyncmon_0");
        let entry = [
            ("id", id.as_str()),
            ("operation_key", operation_key.as_str()),
            ("operation", "asyncmon"),
            ("crm-debug-origin", "controller"),
            ("crm_feature_set", policy_engine::transition::FEATURE_SET),
            ("transition-key", key.as_str()),
            ("transition-magic", &format!("0:1;{key}")),
            ("exit-reason", reason),
            ("on_node", cx.name_at(place)),
            ("call-id", call_text.as_str()),
            ("rc-code", "1"),
            ("op-status", "0"),
            ("interval", "0"),
            ("last-rc-change", &time.to_string()),
        ];
        let entry = entry.into_iter().map(|(n, v)| (n.to_owned(), v.to_owned())).collect();
        let end = OperationEnd {
            resource: resource.to_owned(),
            agent,
            action: "asyncmon".to_owned(),
            interval_ms: 0,
            key,
            call,
            exit: 1,
            status: 0,
            reason: Some(reason.to_owned()),
            deleted: false,
            exec_ms: 0,
            timeout_ms: 0,
            entries: vec![entry],
        };
        self.executor_event(cx, place, ExecutorEvent::Ended(Box::new(end)));
    }
}

fn result_text(end: &OperationEnd) -> &'static str {
    match ExecStatus::from_code(end.status) {
        Some(ExecStatus::Done) | None => exit_status_text(end.exit),
        Some(status) => status.text(),
    }
}

/// Logs a result that is not the expected one, on the node that ran the operation.
fn log_result(node: &str, end: &OperationEnd, expected: i32) {
    let exit = OcfExit::from_code(end.exit).map(OcfExit::healthy);
    if end.status == DONE && exit.map(OcfExit::code) == Some(expected) {
        return;
    }
    let is_probe = end.action == "monitor" && end.interval_ms == 0;
    let is_finding = matches!(
        exit,
        Some(OcfExit::Ok | OcfExit::Promoted | OcfExit::NotRunning | OcfExit::NotInstalled)
    );
    let level = if is_probe && is_finding { log::Level::Info } else { log::Level::Error };
    let result = result_text(end);
    log::log!(
        level,
        resource = &*end.resource, node, operation = &*end.action;
        "controller: Result of {} operation for {} on {node}: {result}{} (rc={}, took {} ms, timeout {} ms)",
        if is_probe { "probe" } else { &end.action },
        end.resource,
        end.reason.as_ref().map(|reason| format!(": {}", cluster_incident::secrets::mask_sentence(reason))).unwrap_or_default(),
        end.exit,
        end.exec_ms,
        end.timeout_ms
    );
}

pub(super) fn record(
    cx: &mut Context,
    place: &ExecutorPlace,
    resource: &str,
    agent: &AgentName,
    entries: &[&Entry],
    lock: Option<i64>,
) {
    let name = cx.name_at(place);
    let id = match place {
        ExecutorPlace::Here => &cx.me.to_string(),
        ExecutorPlace::Remote(_) => name,
    };
    let document = history_document(id, name, resource, agent, entries, lock);
    cx.change_history(modify_status(document));
}

fn is_failure(entry: &Entry) -> bool {
    id_of(entry).is_some_and(|id| id.ends_with("_last_failure_0"))
}

fn delete_pending(cx: &mut Context, place: &ExecutorPlace, end: &OperationEnd) {
    cx.change_history(delete_all(format!(
        "/cib/status/node_state[@uname='{}']//lrm_rsc_op[@transition-key='{}' and @op-status='-1']",
        cx.name_at(place),
        end.key
    )));
}

/// Under which key an operation is pending: a reload is recorded as a monitor until it is done.
fn key_of(end: &OperationEnd) -> (String, u32) {
    let reloads = Task::named(&end.action) == Task::Reload;
    (if reloads { "monitor".to_owned() } else { end.action.clone() }, end.interval_ms)
}
