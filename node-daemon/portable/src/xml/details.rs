//! The elements that `crm_mon` and `simulate` share.

use cib_model::{DateTime, Document, ElementId};
use cluster_policy::time::now;
use policy_engine::report::monitor::{Details, NodeAttribute, PastOperation};
use policy_engine::report::tables::{date, execution_text, result_text};
use policy_engine::report::xml;

/// Adds `node_attributes`, if any node has some.
pub fn node_attributes(details: &Details, out: &mut Document, root: ElementId) {
    if details.node_attributes.is_empty() {
        return;
    }
    let list = xml::element(out, root, "node_attributes", &[]);
    for (node, attributes) in &details.node_attributes {
        let node = xml::element(out, list, "node", &[("name", node)]);
        for NodeAttribute { name, value, expected, .. } in attributes {
            let expected = expected.map(|expected| expected.to_string());
            let mut attributes = vec![("name", name.as_str()), ("value", value)];
            attributes.extend(expected.as_deref().map(|expected| ("expected", expected)));
            xml::element(out, node, "attribute", &attributes);
        }
    }
}

/// Adds the history of nodes: fail counts, and `operations` where they are wanted.
pub fn histories(details: &Details, operations: bool, out: &mut Document, list: ElementId) {
    let now = now();
    for history in &details.histories {
        let node = xml::element(out, list, "node", &[("name", &history.node)]);
        let shown = history.resources.iter();
        for resource in shown.filter(|resource| operations || resource.fail_count.is_some()) {
            let threshold = resource.migration_threshold.to_string();
            let failed = resource.last_failure.map(|at| date(at, now));
            let removed = &resource.removed.to_string();
            let mut attributes = vec![
                ("id", resource.id.as_str()),
                ("orphan", removed),
                ("removed", removed),
                ("migration-threshold", &threshold),
            ];
            attributes.extend(resource.fail_count.as_deref().map(|count| ("fail-count", count)));
            attributes.extend(failed.as_deref().map(|failed| ("last-failure", failed)));
            let made = xml::element(out, node, "resource_history", &attributes);
            if operations {
                resource
                    .operations
                    .iter()
                    .for_each(|operation| past_operation(operation, now, out, made));
            }
        }
    }
}

fn past_operation(operation: &PastOperation, now: DateTime, out: &mut Document, parent: ElementId) {
    let code = operation.exit_code.to_string();
    let milliseconds = |ms: Option<&str>| ms.map(|ms| format!("{ms}ms"));
    let changed = operation.last_rc_change.map(|at| date(at, now));
    let interval = milliseconds(operation.interval_ms.map(|ms| ms.to_string()).as_deref());
    let (exec, queue) =
        (milliseconds(operation.exec_ms.as_deref()), milliseconds(operation.queue_ms.as_deref()));
    let mut attributes = vec![
        ("call", operation.call.as_str()),
        ("task", &operation.task),
        ("rc", &code),
        ("rc_text", result_text(operation.exit_code)),
    ];
    for (name, value) in [
        ("interval", &interval),
        ("last-rc-change", &changed),
        ("exec-time", &exec),
        ("queue-time", &queue),
    ] {
        attributes.extend(value.as_deref().map(|value| (name, value)));
    }
    xml::element(out, parent, "operation_history", &attributes);
}

/// Adds `failures`, if there are any.
pub fn failures(details: &Details, out: &mut Document, root: ElementId) {
    if details.failures.is_empty() {
        return;
    }
    let list = xml::element(out, root, "failures", &[]);
    for failure in &details.failures {
        let changed = failure.last_rc_change.map(timestamp);
        let (code, interval) = (failure.exit_code.to_string(), &failure.interval);
        let mut attributes = vec![
            ("op_key", failure.op_key.as_str()),
            ("node", &failure.node),
            ("exitstatus", result_text(failure.exit_code)),
            ("exitreason", failure.exit_reason.as_deref().unwrap_or("none")),
            ("exitcode", &code),
            ("call", &failure.call),
            ("status", execution_text(failure.status)),
        ];
        if let Some(changed) = &changed {
            attributes.extend([
                ("last-rc-change", changed.as_str()),
                ("queued", failure.queued.as_deref().unwrap_or("0")),
                ("exec", failure.exec.as_deref().unwrap_or("0")),
                ("interval", interval),
                ("task", &failure.task),
            ]);
        }
        xml::element(out, list, "failure", &attributes);
    }
}

/// `YYYY-MM-DD hh:mm:ss ±hh:mm` in local time; `Z` stands for no difference from UTC.
fn timestamp(epoch: i64) -> String {
    let Ok(at) = jiff::Timestamp::from_second(epoch) else { return epoch.to_string() };
    let at = at.to_zoned_datetime(jiff::tz::TimeZone::system());
    let format =
        if at.offset().seconds() == 0 { "%Y-%m-%d %H:%M:%SZ" } else { "%Y-%m-%d %H:%M:%S %:z" };
    at.strftime(format).to_string()
}
