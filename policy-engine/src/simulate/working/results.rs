//! Results of operations, as entries of a resource's history.

use super::Working;
use crate::transition::FEATURE_SET;
use cib_model::digest::ParameterSet;
use cib_model::scalar::parse_integer;
use cib_model::{Element, ElementId};

/// UUID part of simulated transition keys.
const SIMULATED_UUID: &str = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";

/// The result of an operation, for the history.
#[derive(Debug, Clone)]
pub struct Recorded<'t> {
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
    /// Adds a result to a history.
    pub fn record(&mut self, history: ElementId, result: &Recorded<'_>) {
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
        for id in ids {
            self.write_entry(history, &id, &values);
        }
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
