//! Probes that failed because the agent, or something that it needs, is missing. They count as "not
//! running", but the status line has the reason.

use crate::cluster::Cluster;
use crate::model::ids::{NodeId, ResourceId};

/// Whether the history entry is a probe that failed because the agent or one of its dependencies is missing.
pub fn is_masked(element: cib_model::Element<'_>) -> bool {
    let number = |name: &str| element.attribute(name).and_then(|v| v.parse::<i64>().ok());
    element.attribute("operation") == Some("monitor")
        && number("interval").unwrap_or(0) == 0
        && (matches!(number("rc-code"), Some(5 | 2)) || number("op-status") == Some(7))
}

/// The exit code of the resource's probe that failed because the agent or a dependency is missing. Searches only `node`
/// if one is given.
pub fn masked_failure(cluster: &Cluster<'_>, r: ResourceId, node: Option<NodeId>) -> Option<i32> {
    let top = cluster.top(r);
    let id: &str = if cluster.resource(top).is_clone() {
        let child = cluster.resource(top).children.first()?;
        &cluster.resource(*child).base_id
    } else {
        &cluster.resource(r).id
    };
    masked_failure_of(cluster, id, node)
}

/// Like [`masked_failure`], but takes the resource's id in the operation history.
pub fn masked_failure_of(cluster: &Cluster<'_>, id: &str, node: Option<NodeId>) -> Option<i32> {
    let found = cluster.failed_operations.iter().find(|f| {
        if !is_masked(f.element) {
            return false;
        }
        let on = f.element.attribute("on_node");
        let there = node
            .is_none_or(|n| on.is_some_and(|on| on.eq_ignore_ascii_case(&cluster.node(n).name)));
        let key = f.element.attribute("operation_key").or_else(|| f.element.attribute("id"));
        there && key.and_then(|k| k.strip_suffix("_monitor_0")) == Some(id)
    })?;
    found.element.attribute("rc-code").and_then(|rc| rc.parse().ok())
}
