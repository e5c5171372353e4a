//! Results of operations, as entries of a resource's history.

use std::cmp::Ordering;

use cib_model::digest::ParameterSet;
use cib_model::scalar::parse_integer;
use cib_model::{Element, ElementId};
use cib_text::without_number;

use super::Working;
use crate::cluster::history::entry::{Entry, rc, status};
use crate::cluster::history::sort;
use crate::transition::FEATURE_SET;

/// UUID part of simulated transition keys.
const SIMULATED_UUID: &str = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";

/// The result of an operation, for the history.
#[derive(Debug, Clone)]
pub(crate) struct Recorded<'t> {
    /// Name of the resource in keys and ids.
    pub resource: &'t str,
    /// Name of the task.
    pub task: &'t str,
    /// Milliseconds; 0 if it does not recur.
    pub interval_ms: u64,
    /// Exit code of the agent.
    pub rc: i32,
    /// Exit code that counts as success.
    pub target_rc: i32,
    /// The agent's explanation, for a failure.
    pub exit_reason: &'t str,
    /// Name of the node.
    pub node: &'t str,
    /// Parameters of the action, if they are known.
    pub parameters: Option<&'t [(&'t str, &'t str)]>,
}

impl Working {
    /// Records an operation result in the `lrm_resource` element `history`.
    pub fn record(&mut self, history: ElementId, result: &Recorded<'_>) {
        if self.live && result.task == "notify" {
            return;
        }
        let call_id = self
            .document
            .element(history)
            .children_named("lrm_rsc_op")
            .filter_map(|op| op.attribute("call-id").and_then(parse_integer))
            .max()
            .unwrap_or(0)
            .max(0)
            .saturating_add(1);
        let task = match result.task {
            "reload" | "reload-agent" => "start",
            other => other,
        };
        let (mut rc, mut reason) = (result.rc, result.exit_reason);
        let key = format!("{}_{task}_{}", result.resource, result.interval_ms);
        let meta = |name: &str| {
            let is_named = |key: &str| key.strip_prefix("CRM_meta_") == Some(name);
            result.parameters?.iter().find(|(key, _)| is_named(key)).map(|(_, value)| *value)
        };
        let failed = rc != result.target_rc;
        self.has_no_failed_stop &= !(failed && task == "stop");
        let mut ids = Vec::new();
        match task {
            "notify" => {
                rc = 0;
                ids.push(format!(
                    "{}_{}_notify_{}_0",
                    result.resource,
                    meta("notify_type").unwrap_or_default(),
                    meta("notify_operation").unwrap_or_default()
                ));
            }
            "migrate_to" | "migrate_from" => ids.push(key.clone()),
            _ if failed => {
                ids.push(format!("{}_last_failure_0", result.resource));
                if result.interval_ms == 0 {
                    ids.push(format!("{}_last_0", result.resource));
                }
            }
            _ if result.interval_ms > 0 => ids.push(key.clone()),
            _ => ids.push(format!("{}_last_0", result.resource)),
        }
        if !failed {
            reason = "";
        }
        let transition_key = format!("{call_id}:-1:{}:{SIMULATED_UUID}", result.target_rc);
        let mut values: Vec<(&str, String)> = vec![
            ("operation_key", key),
            ("operation", task.to_owned()),
            ("crm-debug-origin", "crm_simulate".to_owned()),
            ("crm_feature_set", FEATURE_SET.to_owned()),
            ("transition-key", transition_key.clone()),
            ("transition-magic", format!("0:{rc};{transition_key}")),
            ("exit-reason", reason.to_owned()),
            ("on_node", result.node.to_owned()),
            ("call-id", call_id.to_string()),
            ("rc-code", rc.to_string()),
            ("op-status", "0".to_owned()),
            ("interval", result.interval_ms.to_string()),
            ("last-rc-change", self.result_time().to_string()),
            ("exec-time", "0".to_owned()),
            ("queue-time", "0".to_owned()),
        ];
        if matches!(task, "migrate_to" | "migrate_from") {
            for (name, from) in
                [("migrate_source", "migrate_source"), ("migrate_target", "migrate_target")]
            {
                if let Some(value) = meta(from) {
                    values.push((name, value.to_owned()));
                }
            }
        }
        if let Some(parameters) = result.parameters {
            let set: ParameterSet<'_> = parameters.iter().copied().collect();
            values.push(("op-digest", set.all()));
            if self.live {
                let history = self.document.element(history);
                values.extend(partial_digests(history, &set, result.interval_ms));
            }
        }
        if self.live {
            self.remove_superseded(history, task, result.interval_ms, &ids);
        }
        for id in ids {
            self.write_entry(history, &id, &values);
        }
    }

    /// A controller overwrites an entry by its id. Recorded CIBs have other ids, from older releases or
    /// with instance numbers, and an entry that stayed would count as still pending or as redefined.
    fn remove_superseded(
        &mut self,
        history: ElementId,
        task: &str,
        interval_ms: u64,
        ids: &[String],
    ) {
        let is_last = |task: &str| !matches!(task, "migrate_to" | "migrate_from");
        let is_superseded = |entry: &Entry<'_>| {
            let same_slot =
                entry.task == task || interval_ms == 0 && is_last(task) && is_last(entry.task);
            same_slot && entry.interval_ms == interval_ms && !entry.is_last_failure()
        };
        let entries = self.document.element(history).children_named("lrm_rsc_op").map(Entry::read);
        let superseded = entries.filter(|e| is_superseded(e) && ids.iter().all(|id| id != e.id));
        for entry in Vec::from_iter(superseded.map(|entry| entry.element.id())) {
            self.edit().remove(entry);
        }
    }

    /// Removes pending history entries that a later result for the same resource has superseded. A live controller
    /// overwrites such entries, but those with ids from older releases would otherwise make the simulation repeat the
    /// operation forever.
    pub fn remove_overtaken(&mut self) {
        let Some(status) = self.document.root().child("status").map(Element::id) else { return };
        self.remove_below(status, |element| {
            let entry = Entry::read(element);
            let mut others =
                element.parent().into_iter().flat_map(Element::children).map(Entry::read);
            entry.status == Some(status::PENDING)
                && others.any(|other| sort::compare(&other, &entry) == Ordering::Greater)
        });
    }

    /// Chooses the `lrm_resource` element for an action's result when a node has several for one clone: that of an
    /// active instance, otherwise the first. If `anonymous` is set, instance numbers are ignored.
    pub fn ambiguous_history(
        &mut self,
        state: ElementId,
        id: &str,
        anonymous: bool,
    ) -> Option<ElementId> {
        if !self.live || !self.index().irregular.contains(&state) {
            return None;
        }
        let fits = |history: &Element<'_>| {
            let own = history.xml_id().unwrap_or_default();
            history.name() == "lrm_resource"
                && (own == id || anonymous && without_number(own) == id)
        };
        let is_inactive = |history: &Element<'_>| {
            let entries = Entry::all(*history);
            let last = entries.iter().filter(|e| e.task != "notify").max_by_key(|e| e.call_id());
            last.is_none_or(|e| e.task == "stop" || e.is_probe() && e.rc == Some(rc::NOT_RUNNING))
        };
        self.document
            .element(state)
            .descendants()
            .filter(fits)
            .min_by_key(is_inactive)
            .map(Element::id)
    }

    /// The scheduler orders results of different nodes by time, as when it follows a migration.
    fn result_time(&mut self) -> i64 {
        let now = self.now;
        if !self.live {
            return now;
        }
        let index = self.index();
        index.latest = now.max(index.latest.saturating_add(1));
        index.latest
    }

    fn write_entry(&mut self, history: ElementId, id: &str, values: &[(&str, String)]) {
        let existing = self
            .document
            .element(history)
            .children_named("lrm_rsc_op")
            .find(|op| op.xml_id() == Some(id))
            .map(Element::id);
        let entry = existing.unwrap_or_else(|| {
            let made = self.append(history, "lrm_rsc_op");
            self.set(made, "id", id);
            made
        });
        if self.live && existing.is_some() {
            self.edit().clear_attributes(entry);
            self.set(entry, "id", id);
        }
        for (name, value) in values {
            self.set(entry, name, value);
        }
    }
}

/// The digests over a part of the parameters. A controller takes the parts from the agent's metadata;
/// here earlier entries of the same history stand in for it.
fn partial_digests(
    history: Element<'_>,
    parameters: &ParameterSet<'_>,
    interval_ms: u64,
) -> Vec<(&'static str, String)> {
    let listed = |name| history.children().find_map(|entry| entry.attribute(name));
    let mut out = Vec::new();
    if let Some(names) = listed("op-force-restart").filter(|_| interval_ms == 0) {
        out.push(("op-force-restart", names.to_owned()));
        out.push(("op-restart-digest", parameters.restart(Some(names))));
    }
    if let Some(names) = listed("op-secure-params") {
        out.push(("op-secure-params", names.to_owned()));
        out.push(("op-secure-digest", parameters.secure(names)));
    }
    out
}
