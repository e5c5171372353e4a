//! Simulates the status updates that a live controller makes besides recording operation results. Without these
//! updates, every transition of a simulation would schedule the same clean-up, cancellation or shutdown again.

use cib_model::{Element, ElementId};
use cib_text::without_number;

use super::working::Working;
use crate::cluster::Cluster;
use crate::cluster::history::entry::Entry;
use crate::cluster::history::fail_count::names;
use crate::transition::{ActionResource, GraphAction};

/// Records the effects of an action that has succeeded.
pub fn record(working: &mut Working, cluster: &Cluster<'_>, action: &GraphAction) {
    let now = cluster.now_epoch();
    for (node, on) in &action.maintenance {
        if let Ok(state) = working.node_state(node, Some(node)) {
            working.set(state, "node_in_maintenance", if *on { "1" } else { "0" });
        }
    }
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
        ("stonith", _)
            if cluster
                .find_node(Some(id), None)
                .is_some_and(|n| cluster.node(n).is_pacemaker_remote()) =>
        {
            working.set(state, "node_fenced", &now.max(1).to_string());
            // Attributes stay: the agents that would set them again are not simulated.
            working.remove_below(state, |e| e.name() == "lrm_resource");
        }
        ("start", Some(resource)) if is_connection(cluster, resource) => {
            if let Ok(remote) = working.node_state(&resource.id, Some(&resource.id)) {
                working.set(remote, "node_fenced", "0");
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

fn is_connection(cluster: &Cluster<'_>, resource: &ActionResource) -> bool {
    cluster.find_resource(&resource.id).is_some_and(|r| cluster.resource(r).flags.remote_connection)
}

fn is_history(element: Element<'_>, resource: &ActionResource) -> bool {
    // Only an instance of an anonymous clone has a long id, and its number means nothing.
    let is_named =
        |id| id == resource.id || resource.long_id.is_some() && without_number(id) == resource.id;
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
