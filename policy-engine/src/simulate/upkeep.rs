//! What a live controller changes in the status section besides recording results. Without it, each
//! round of a simulation would plan the same clean-up, cancellation or shutdown again.

use super::working::Working;
use crate::cluster::history::entry::Entry;
use crate::cluster::history::fail_count::names;
use crate::transition::{ActionResource, GraphAction};
use cib_model::{Element, ElementId};

/// Records the effects of an action that has succeeded at `now`, in epoch seconds.
pub fn record(working: &mut Working, action: &GraphAction, now: i64) {
    let Some((node, id)) = action.head.node.as_deref() else { return };
    let Ok(state) = working.node_state(node, Some(id)) else { return };
    let attribute = |name| action.attributes.get(name);
    match (&*action.head.operation, &action.resource) {
        ("stonith", _) if attribute("CRM_meta_stonith_action") == Some("on") => {
            working.set_transient(state, "#node-unfenced", &now.to_string());
            for (name, from) in [
                ("#digests-all", "CRM_meta_digests_all"),
                ("#digests-secure", "CRM_meta_digests_secure"),
            ] {
                if let Some(digests) = attribute(from) {
                    working.set_transient(state, name, digests);
                }
            }
        }
        ("do_shutdown", _) => {
            working.set_membership(state, ["false", "offline", "down", "down"]);
            working.remove_below(state, |e| e.name() == "transient_attributes");
        }
        ("stop", Some(resource)) => {
            if let Some(since) = action.shutdown_lock
                && let Ok(history) = working.history(state, &resource.id, &resource.id, None)
            {
                working.set(history, "shutdown-lock", &since.to_string());
            }
        }
        ("delete" | "lrm_delete", Some(resource)) => {
            working.remove_below(state, |e| is_history(e, resource));
        }
        ("cancel", Some(resource)) => {
            let tasks = [attribute("CRM_meta_operation"), Some("cancel")];
            remove_entries(working, state, resource, |entry| {
                u128::from(entry.interval_ms) == action.interval().as_millis()
                    && tasks.contains(&Some(entry.task))
            });
        }
        ("clear_failcount", Some(resource)) => {
            working.remove_below(state, |e| counts_failures(e, resource));
            remove_entries(working, state, resource, |entry| entry.is_last_failure());
        }
        _ => {}
    }
}

fn is_history(element: Element<'_>, resource: &ActionResource) -> bool {
    let is_named = |id| id == resource.id || Some(id) == resource.long_id.as_deref();
    element.name() == "lrm_resource" && element.xml_id().is_some_and(is_named)
}

fn remove_entries(
    working: &mut Working,
    state: ElementId,
    resource: &ActionResource,
    matches: impl Fn(Entry<'_>) -> bool,
) {
    working.remove_below(state, |e| {
        e.parent().is_some_and(|parent| is_history(parent, resource)) && matches(Entry::read(e))
    });
}

fn counts_failures(pair: Element<'_>, resource: &ActionResource) -> bool {
    let name = pair.attribute("name").unwrap_or_default();
    let operation = name.strip_prefix("fail-count-").or(name.strip_prefix("last-failure-"));
    operation.is_some_and(|operation| names(operation, &resource.id, resource.long_id.is_none()))
}
