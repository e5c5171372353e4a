//! Finds user-supplied operation specifications that match no operation the cluster could execute.

use super::opspec::OperationSpec;
use super::rounds::read;
use crate::cluster::Cluster;
use crate::cluster::input::generate;
use crate::model::nearest::{did_you_mean, nearest};
use crate::options::OPERATIONS;
use cib_model::{DateTime, Document};

/// Checks texts of the form `RESOURCE_TASK_INTERVALMS@NODE=RC` against a CIB. Returns one message for
/// each that is malformed or names a resource, node, task or interval that does not exist.
pub fn unmatched_operations(document: &Document, now: DateTime, specs: &[String]) -> Vec<String> {
    if specs.is_empty() {
        return Vec::new();
    }
    let generated = generate(document);
    let cluster = read(document, &generated, now);
    let message = |text: &String| Some(format!("{text}: {}", mistake(&cluster, text)?));
    specs.iter().filter_map(message).collect()
}

fn mistake(cluster: &Cluster<'_>, text: &str) -> Option<String> {
    let Ok(spec) = OperationSpec::parse(text) else {
        return Some("expected RESOURCE_TASK_INTERVALMS@NODE=RC".to_owned());
    };
    let Some(r) = cluster.resource_named(&spec.resource) else {
        return Some(cluster.no_such_resource(&spec.resource));
    };
    if cluster.find_node(None, Some(&spec.node)).is_none() {
        return Some(cluster.no_such_node(&spec.node));
    }
    if !cluster.resource(r).is_primitive() {
        return Some(format!("{} has no operations of its own; name a primitive", spec.resource));
    }
    let configured = &cluster.definition(r).operations;
    let tasks = || OPERATIONS.iter().copied().chain(configured.iter().map(|op| op.name));
    if !tasks().any(|task| task == spec.task) && !spec.task.contains("_notify_") {
        let hint = did_you_mean(nearest(&spec.task, tasks()));
        return Some(format!("there is no operation {}{hint}", spec.task));
    }
    let recurs =
        configured.iter().any(|o| o.name == spec.task && o.interval_ms == spec.interval_ms);
    (spec.interval_ms > 0 && !recurs).then(|| {
        format!(
            "{} has no {} with an interval of {} ms",
            spec.resource, spec.task, spec.interval_ms
        )
    })
}
