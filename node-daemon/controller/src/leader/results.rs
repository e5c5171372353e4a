//! The DC's handling of action results and CIB changes.

use std::time::Duration;

use cib_model::elements::TransitionKey;
use cib_model::patch::{Change, Content};
use cib_model::records::{DeadLink, ProbeRequest, Record};
use cib_model::{Document, Element};
use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::recent::WRITTEN_WITHIN;
use cluster_messages::{CibChanged, HistoryRecord};
use cluster_types::log;
use policy_engine::transition::GraphAction;
use policy_engine::transition::executor::CompletionAction;

use super::{Leader, Timer};
use crate::attributes;
use crate::context::{Call, Context};
use crate::resources::history::{CANCELLED, INVALID, RESENT, history_document};
use crate::status::modify_status;
use crate::task::Task;

/// Looks an attribute of a history entry up.
type Attributes<'e> = Box<dyn Fn(&str) -> Option<&'e str> + 'e>;

/// How long planning waits for a failure to be counted.
const COUNTED_WITHIN: Duration = Duration::from_millis(500);

/// Clients of the CIB that belong to the cluster itself.
const OWN: [&str; 4] = ["controller", "attributes", "fencer", "synchronisation"];
/// Tools that keep the status consistent. When another program has changed it, all nodes report
/// theirs again.
const CAREFUL: [&str; 5] =
    ["attrd_updater", "crm_attribute", "crm_node", "crm_resource", "crm_ticket"];

/// Whether a change is of something that only controllers know: which nodes there are, and what they run.
fn tells_of_nodes(change: &Change) -> bool {
    let path = change.path();
    let below = |section: &str| {
        path.strip_prefix(section).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    if below("/cib/status") {
        let others = ["tickets", "transient_attributes"];
        return !others.iter().any(|name| path.contains(name) || creates(change, name));
    }
    let removed = matches!(change, Change::Delete { .. });
    let node = path.rsplit('/').next().is_some_and(|last| last.starts_with("node["));
    removed && (path == "/cib/configuration/nodes" || below("/cib/configuration/nodes") && node)
}

/// Whether a change is of something that only attribute managers know.
fn tells_of_attributes(change: &Change) -> bool {
    change.path().contains("/transient_attributes") || creates(change, "transient_attributes")
}

/// Whether a deletion is of all attributes of another node than its sender, and that node is online. The sender has
/// then decided on it during a partition.
fn is_late_deletion(cx: &Context, changed: &CibChanged, path: &str) -> bool {
    let is_all =
        path.rsplit('/').next().is_some_and(|last| last.starts_with("transient_attributes"));
    let node = quoted(path, "node_state").and_then(|id| cx.peers.by_xml_id(id));
    is_all && node.is_some_and(|node| node != changed.origin.node && cx.peers.is_active(node))
}

/// One history entry that appeared or changed.
struct Appeared<'e> {
    node: String,
    resource: String,
    get: Attributes<'e>,
}

impl Appeared<'_> {
    /// A result that is not what the transition expected.
    fn is_unexpected(&self, key: &str) -> bool {
        let rc = (self.get)("rc-code").and_then(|value| value.parse::<i32>().ok()).unwrap_or(0);
        (self.get)("interval") != Some("0") && rc != lrm::history::expected_exit(key)
    }
}

impl Leader {
    pub fn scores_read(&mut self, cx: &mut Context, number: u64, cib: &Document) {
        if self.scores.finds_change(&mut self.timers, number, cib) {
            self.restart_transition(cx, "New promotion score");
        }
    }

    /// Checks whether a CIB change requires a new transition.
    pub fn cib_changed(&mut self, cx: &mut Context, changed: &CibChanged) {
        let patch = &changed.patch;
        let client = changed.origin.client.as_str();
        let internal = OWN.contains(&client);
        let is_history = |change: &Change| {
            change.path().starts_with("/cib/status/node_state") || creates(change, "node_state")
        };
        let is_of_peer = client == "controller" && changed.origin.node != cx.me;
        if is_of_peer && patch.changes.iter().any(is_history) {
            self.recorded(changed.origin.node);
        }
        if !internal && !CAREFUL.contains(&client) {
            if patch.changes.iter().any(tells_of_nodes) {
                log::warn!(
                    "controller: {client} modified the CIB status; forcing all nodes to rejoin"
                );
                return self.tell_anew(cx);
            }
            if patch.changes.iter().any(tells_of_attributes) {
                log::warn!(
                    "controller: {client} modified transient attributes directly in the CIB; restoring them"
                );
                attributes::write_anew(cx);
            }
        }
        let link = DeadLink::TAG;
        if patch.changes.iter().any(|change| change.path().contains(link) || creates(change, link))
        {
            self.review_in(cx, Duration::ZERO);
        }
        for change in &patch.changes {
            let path = change.path();
            if matches!(change, Change::Modify { path, .. } if path == "/cib") {
                continue;
            }
            let moved = matches!(change, Change::Move { .. });
            if moved && !path.starts_with("/cib/configuration/resources") {
                continue;
            }
            if is_configuration(change) {
                if self.only_own_options(change, &changed.origin.client) {
                    continue;
                }
                if self.run.as_ref().is_some_and(|run| !run.is_over()) {
                    // A maintenance may begin and end before the actions in flight let the scheduler run.
                    cx.ask_options();
                }
                let by = format!("by {client} on {}", changed.origin.node_name);
                let reason = format!("Configuration change {by}: {}", describe(change));
                return self.restart_transition(cx, &reason);
            }
            if creates(change, ProbeRequest::TAG) {
                return self.restart_transition(cx, "Probes requested");
            }
            if path.contains("/tickets") || creates(change, "tickets") {
                return self.restart_transition(cx, "Ticket attribute change");
            }
            if tells_of_attributes(change) {
                let removed = matches!(change, Change::Delete { .. });
                self.failures_counted(change);
                self.timers.cancel(&Timer::Written);
                if removed && client == "attributes" && is_late_deletion(cx, changed, path) {
                    self.timers.arm(Timer::Rewritten, cx.now.elapsed + WRITTEN_WITHIN);
                }
                if !(removed && self.is_expected_down(path)) {
                    let reason = format!("Transient attribute change: {}", describe(change));
                    self.restart_transition(cx, &reason);
                } else if is_of_remote_node(cx, path) {
                    // A cluster node rejoins by itself. A remote node needs another transition, which starts its
                    // connection now that `shutdown` is gone. Priority 0 lets this one complete first.
                    self.abort(cx, 0, CompletionAction::Restart, "Remote node is down");
                }
                continue;
            }
            self.status_changed(cx, change, internal);
        }
    }

    /// Has every node join again, with its history, and all attributes written again.
    fn tell_anew(&mut self, cx: &mut Context) {
        attributes::write_anew(cx);
        self.offer_to_all(cx);
    }

    /// Options that a DC writes when it takes over are no reason to plan: the join is.
    fn only_own_options(&self, change: &Change, client: &str) -> bool {
        client == "controller"
            && change.path().starts_with("/cib/configuration/crm_config")
            && !self.stage.is_joined()
    }

    fn is_expected_down(&self, path: &str) -> bool {
        let run = self.run.as_ref();
        match (run, quoted(path, "node_state")) {
            (Some(run), Some(id)) => run.takes_down(id).is_some(),
            _ => false,
        }
    }

    fn status_changed(&mut self, cx: &mut Context, change: &Change, internal: bool) {
        match change {
            Change::Delete { path, .. } => self.removed(cx, path, internal),
            Change::Create { parent, content: Content::Element(content), .. } => {
                self.created(cx, parent, content);
            }
            Change::Modify { path, name, result, .. } if name == "lrm_rsc_op" => {
                let node = quoted(path, "node_state").unwrap_or_default();
                let resource = quoted(path, "lrm_resource").unwrap_or_default().to_owned();
                let get = |name: &str| {
                    result.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
                };
                let node = node_name(cx, node);
                self.result(cx, &Appeared { node, resource, get: Box::new(get) });
            }
            _ => {}
        }
    }

    fn created(&mut self, cx: &mut Context, parent: &str, content: &Document) {
        let outer_node = quoted(parent, "node_state").map(|id| node_name(cx, id));
        let outer_resource = quoted(parent, "lrm_resource").map(str::to_owned);
        let entries: Vec<Element<'_>> =
            content.root().descendants().filter(|element| element.name() == "lrm_rsc_op").collect();
        for entry in entries {
            let above = |name: &str| entry.ancestors().find(|element| element.name() == name);
            let node =
                above("node_state").and_then(|state| state.attribute("uname")).map(str::to_owned);
            let resource = above("lrm_resource").and_then(Element::xml_id).map(str::to_owned);
            let appeared = Appeared {
                node: node.or_else(|| outer_node.clone()).unwrap_or_default(),
                resource: resource.or_else(|| outer_resource.clone()).unwrap_or_default(),
                get: Box::new(move |name| entry.attribute(name)),
            };
            self.result(cx, &appeared);
        }
    }

    fn removed(&mut self, cx: &mut Context, path: &str, internal: bool) {
        if internal && self.deleted_history.extract_if(.., |stale| stale == path).count() > 0 {
            return;
        }
        let last = path.rsplit('/').next().unwrap_or_default();
        if last.starts_with("lrm_rsc_op") {
            let node = node_name(cx, quoted(path, "node_state").unwrap_or_default());
            let id = quoted(path, "lrm_rsc_op").unwrap_or_default().to_owned();
            let key = (id, node);
            let cancelled = self.runs().find_map(|run| Some((run.cancels.remove(&key)?, run)));
            match cancelled {
                Some((number, run)) => _ = run.confirm(number, false),
                // The transition that clears a failure has planned without it. An abort between the demotion and the stop
                // of a resource would lose its restart for new parameters.
                None if internal && key.0.ends_with("_last_failure_0") => {
                    self.abort(cx, 0, CompletionAction::Restart, "Resource operation removal")
                }
                None => self.restart_transition(cx, "Resource operation removal"),
            }
        } else if last.starts_with("lrm_resource[") {
            // The resource needs a probe. Priority 0 lets this transition complete first.
            self.abort(cx, 0, CompletionAction::Restart, "Resource history removal");
        } else if last.starts_with("lrm[") || last == "lrm" || last.starts_with("node_state") {
            // What this controller removes itself, at a join or after fencing, it has planned for. Not so
            // the history of a Pacemaker Remote node that is connected again: it has to be probed first.
            if (!internal || is_of_remote_node(cx, path)) && !self.is_expected_down(path) {
                self.restart_transition(cx, "Resource state removal");
            }
        }
    }

    /// Takes a result that was recorded in the CIB or acknowledged directly.
    fn result(&mut self, cx: &mut Context, entry: &Appeared<'_>) {
        let Some(text) = (entry.get)("transition-key") else { return };
        if planted(Mutation::IgnoreFailures) && entry.is_unexpected(text) {
            return;
        }
        let number = |name: &str| (entry.get)(name).and_then(|value| value.parse::<i32>().ok());
        let status = number("op-status").unwrap_or(0);
        if status == -1 {
            return;
        }
        let rc = match number("rc-code").unwrap_or(0) {
            190 => 0,
            191 => 8,
            rc => rc,
        };
        let key = TransitionKey::parse(text);
        if (entry.get)("crm-debug-origin") == Some(RESENT) {
            // A join does not wait for overtaken actions, so this may be the only report of a result.
            if let Some(key) = key {
                self.confirm_overtaken(cx, &key, rc != key.target_rc);
            }
            return;
        }
        let Some(key) = key else {
            return self.restart_transition(cx, "Bad event");
        };
        crate::recorder::result_seen(cx, &entry.node, &entry.resource, &entry.get);
        let recurring = number("interval").is_some_and(|interval| interval > 0);
        let ours = key.uuid == cx.uuid;
        let run = self.run.as_ref();
        let is_of = |id| key.transition == id || planted(Mutation::ConfirmByOldResult);
        let current = run.is_some_and(|run| ours && is_of(run.id) && !run.is_over());
        let action = run.filter(|_| current && key.action >= 0);
        let action = action.and_then(|run| run.action(key.action as u32)).cloned();
        let overtaken =
            self.failover.find(&cx.uuid, &key).and_then(|(run, number)| run.action(number));
        let ignore = action.as_ref().or(overtaken).is_some_and(|action| {
            action.attributes.get("CRM_meta_on_fail").is_some_and(|value| value == "ignore")
        });
        let is_overtaken = overtaken.is_some();
        let completed = action.as_ref().or(overtaken);
        if completed.is_some_and(|action| self.healing.needs_review_after(action, cx.now.elapsed)) {
            self.restart_transition(cx, "Slow action of a retry");
        }
        // A cleanup cancels queued actions. What follows them in the transition must not run.
        let never_ran = status == CANCELLED && !recurring;
        if is_overtaken {
            let is_first =
                self.confirm_overtaken(cx, &key, never_ran || rc != key.target_rc && !ignore);
            if never_ran {
                self.failover.abort("Action cancelled");
            }
            if rc == key.target_rc && (is_first || !recurring) {
                return;
            }
        }
        if status == CANCELLED && rc == key.target_rc {
            // No result: it matters to a transition that waits for one, and to nobody else.
            if let Some(action) = action {
                self.action_ended(cx, &action, never_ran);
            }
            return;
        }
        if status != INVALID && rc != key.target_rc {
            let is_fenced = self.run.as_ref().and_then(|run| run.takes_down(&entry.resource))
                == Some(Task::Fence);
            if recurring
                && !current
                && is_fenced
                && self.failover.failed_connections.contains(&entry.resource)
            {
                // Fencing closes the connection, so its monitor fails again. A new transition would try to reconnect
                // before it recovers the node's resources; priority 0 lets this one complete first.
                return self.abort(cx, 0, CompletionAction::Restart, "Remote node is down");
            }
            self.count_failure(cx, entry, &key, ignore);
            // The connection to a remote node that has lost power stays open.
            let host = cx.remotes.host(&entry.resource);
            if recurring && host.is_some_and(|host| cx.peers.name(host) == entry.node) {
                self.remote_lost(cx, &entry.resource);
                if !is_fenced {
                    self.failover.failed_connections.insert(entry.resource.clone());
                }
            }
        }
        // The result of an earlier notification changes no history, and an abort would cut a recovery short.
        if !current && (entry.get)("operation") == Some("notify") && status != INVALID {
            return;
        }
        if key.transition == -1 {
            self.restart_transition(cx, "Unexpected event");
        } else if !ours || key.action < 0 {
            self.restart_transition(cx, "Foreign event");
        } else if !current {
            let reason = if recurring { "Change in recurring result" } else { "Old event" };
            let operation = (entry.get)("operation_key").unwrap_or(&entry.resource);
            self.restart_transition(cx, &format!("{reason}: {operation} on {}", entry.node));
        } else if let Some(action) = action {
            self.action_ended(cx, &action, rc != key.target_rc && !ignore);
        } else {
            self.restart_transition(cx, "Unknown event");
        }
    }

    fn action_ended(&mut self, cx: &mut Context, action: &GraphAction, failed: bool) {
        let number = action.head.id;
        if !self.confirm_action(number, failed) {
            return;
        }
        let run = self.run.as_ref();
        if failed {
            let priority = run.map_or(0, |run| run.executor.failure_priority(number));
            let node = action.head.node.as_deref().map_or("the cluster", |(name, _)| name);
            let reason = format!("Event failed: {} on {node}", action.head.operation_key);
            self.abort(cx, priority, CompletionAction::Restart, &reason);
        } else if run.is_some_and(|run| run.precedes_promotion(action)) {
            self.scores.begin(cx, &mut self.timers);
        }
    }

    /// Counts a failure, once, in the node's transient attributes.
    fn count_failure(
        &mut self,
        cx: &mut Context,
        entry: &Appeared<'_>,
        key: &TransitionKey,
        ignore: bool,
    ) {
        let get = |name: &str| (entry.get)(name).unwrap_or_default();
        let task = match get("operation") {
            "" => return,
            task => task,
        };
        // A failed single run is recorded under two ids; the one that stays counts.
        if !get("id").ends_with("_last_failure_0") && !get("id").is_empty() {
            return;
        }
        let interval = get("interval");
        let run = self.run.as_ref();
        let offset = match Task::named(task) {
            Task::Start => {
                run.and_then(|run| run.failed_start_offset.clone()).unwrap_or("INFINITY".into())
            }
            Task::Stop => {
                run.and_then(|run| run.failed_stop_offset.clone()).unwrap_or("INFINITY".into())
            }
            Task::Promote | Task::Demote => "1".to_owned(),
            _ if interval.parse::<u64>().is_ok_and(|interval| interval > 0) => "1".to_owned(),
            _ if key.transition == -1 => "1".to_owned(),
            _ => return,
        };
        let infinite = matches!(offset.as_str(), "INFINITY" | "+INFINITY" | "1000000");
        let value = if infinite { "INFINITY" } else { "value++" };
        let name = format!("{}#{task}_{interval}", entry.resource);
        let exit = lrm::outcome::exit_status_text(get("rc-code").parse().unwrap_or(1));
        let consequence = match (ignore, infinite) {
            (true, _) => "ignored because of on-fail=ignore",
            (false, true) => "setting its fail count to INFINITY",
            (false, false) => "incrementing its fail count",
        };
        log::warn!(
            resource = &*entry.resource, node = &*entry.node, operation = task;
            "controller: {task} of {} failed on {} ({exit}); {consequence}",
            entry.resource,
            entry.node
        );
        let epoch = cx.now.epoch().to_string();
        let (last, count) = (format!("last-failure-{name}"), format!("fail-count-{name}"));
        let mut values = vec![(last.as_str(), epoch.as_str())];
        if !ignore {
            values.push((&count, value));
        }
        attributes::set_together(cx, &entry.node, &values);
        if !ignore {
            // Units and health checks can take minutes, for which this recovery must not wait.
            self.failover.is_active |= cx.self_healing;
            self.review_soon(cx);
            // Planned with the count, what follows need not be planned twice.
            self.timers.arm(Timer::Count, cx.now.elapsed + COUNTED_WITHIN);
        }
    }

    /// Planning waits for a count of failures no longer once one is written.
    fn failures_counted(&mut self, change: &Change) {
        let name = "fail-count-";
        let told = match change {
            Change::Create { content: Content::Element(content), .. } => {
                let mut below = content.root().descendants();
                below.any(|pair| pair.attribute("name").is_some_and(|text| text.starts_with(name)))
            }
            _ => change.path().contains(name),
        };
        if told {
            self.timers.cancel(&Timer::Count);
        }
    }

    /// Handles an action result that a node sent directly to the DC instead of recording it in the CIB.
    pub fn acknowledged(&mut self, cx: &mut Context, record: &HistoryRecord) {
        let node = record.get("on_node").unwrap_or_default().to_owned();
        let get = |name: &str| record.get(name);
        let entry = Appeared { node, resource: record.resource.clone(), get: Box::new(get) };
        self.result(cx, &entry);
    }
}

fn is_of_remote_node(cx: &Context, path: &str) -> bool {
    quoted(path, "node_state").is_some_and(|id| cx.peers.by_xml_id(id).is_none())
}

pub(crate) fn node_name(cx: &Context, xml_id: &str) -> String {
    let node = cx.peers.by_xml_id(xml_id);
    node.map_or_else(|| xml_id.to_owned(), |node| cx.peers.name(node).to_owned())
}

/// Records a result in place of the one that did not come.
pub(super) fn record_lost(cx: &mut Context, action: &GraphAction, key: &str) {
    let (Some(resource), Some((node, id))) = (&action.resource, action.head.node.as_deref()) else {
        return;
    };
    if !lrm::history::is_recordable(&action.head.operation) {
        return;
    }
    let interval = action.attributes.get("CRM_meta_interval").unwrap_or("0");
    let name = if interval == "0" { "last_failure" } else { &*action.head.operation };
    let entry_id = match name {
        "last_failure" => format!("{}_last_failure_0", resource.id),
        _ => format!("{}_{name}_{interval}", resource.id),
    };
    let entry: Vec<(String, String)> = [
        ("id", entry_id.as_str()),
        ("operation_key", &*action.head.operation_key),
        ("operation", &*action.head.operation),
        ("crm-debug-origin", "controller"),
        ("crm_feature_set", policy_engine::transition::FEATURE_SET),
        ("transition-key", key),
        ("transition-magic", &format!("2:1;{key}")),
        ("exit-reason", "Local executor did not return result in time"),
        ("on_node", node),
        ("call-id", "-1"),
        ("rc-code", "1"),
        ("op-status", "2"),
        ("interval", interval),
        ("last-rc-change", &cx.now.epoch().to_string()),
    ]
    .into_iter()
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .collect();
    let agent = cluster_messages::AgentName {
        class: resource.class.clone(),
        provider: resource.provider.clone(),
        kind: resource.agent.clone(),
    };
    let state = history_document(id, node, &resource.id, &agent, &[&entry], None);
    cx.write(vec![modify_status(state)], Call::Write { what: "lost action" });
}

/// The kind of a change and the element's id, without values: those can be secrets.
fn describe(change: &Change) -> String {
    let last = change.path().rsplit_once('/').map_or("", |(_, last)| last);
    let last = last.replace("[@id='", " ").replace("']", "");
    match change {
        Change::Create { content: Content::Element(content), .. } => {
            let root = content.root();
            format!("created {} {}", root.name(), root.xml_id().unwrap_or_default())
        }
        Change::Delete { .. } => format!("deleted {last}"),
        _ => format!("modified {last}"),
    }
}

fn is_configuration(change: &Change) -> bool {
    change.path().starts_with("/cib/configuration") || creates(change, "configuration")
}

fn creates(change: &Change, name: &str) -> bool {
    matches!(change, Change::Create { content: Content::Element(content), .. } if content.root().name() == name)
}

/// The id that a step of a path names: `…/NAME[@id='ID']/…`.
pub(crate) fn quoted<'p>(path: &'p str, name: &str) -> Option<&'p str> {
    let start = path.find(&format!("/{name}[@id='"))? + name.len() + 7;
    let end = path[start..].find("']")? + start;
    Some(&path[start..end])
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn ids_are_read_from_paths() {
        let path =
            "/cib/status/node_state[@id='2']/lrm[@id='2']/lrm_resources/lrm_resource[@id='r:0']";
        assert_eq!(quoted(path, "node_state"), Some("2"));
        assert_eq!(quoted(path, "lrm_resource"), Some("r:0"));
        assert_eq!(quoted(path, "lrm_rsc_op"), None);
        assert_eq!(quoted("/cib/status/node_state[@id='2", "node_state"), None);
    }
}
