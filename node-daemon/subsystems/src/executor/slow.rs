//! Writes agent executions that came close to their timeout to the node's event log.

use cluster_incident::event::{Event, SlowOperation};
use cluster_incident::millis;
use cluster_messages::Outputs;
use lrm::executor::SlowRun;

pub(super) fn record(run: &SlowRun, out: &mut Outputs) {
    let (resource, action) = (run.resource.to_string(), run.action.to_string());
    let (duration_ms, timeout_ms) = (millis(run.duration), millis(run.timeout));
    out.record(Event::SlowOperation(SlowOperation { resource, action, duration_ms, timeout_ms }));
}
