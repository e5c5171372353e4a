//! Runs the configured alert agents for cluster events.

mod deliveries;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_messages::{
    AlertRun, Delivery, ExecutorPlace, ExecutorRequest, FencerNotice, NodeId, OperationEnd,
    Outputs, PACEMAKER, SubsystemId, ToController, WrittenValue,
};
use cluster_types::log;
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use lrm::outcome::{ExecStatus, alert_text};

pub(crate) use self::deliveries::{Deliveries, Receiver};
use crate::context::Context;
use crate::options::alerts::{Alert, Kind, TIMESTAMP_FORMAT};
use crate::task::Task;

/// The time in a format of `strftime` with fractions of seconds; none for an empty format. One that means
/// nothing is replaced by the usual one.
fn timestamp(format: &str, wall: Duration, utc_offset: i32) -> Option<String> {
    if format.is_empty() {
        return None;
    }
    let seconds = i64::try_from(wall.as_secs()).ok()?;
    let zone = TimeZone::fixed(Offset::from_seconds(utc_offset).ok()?);
    let time = Timestamp::new(seconds, i32::try_from(wall.subsec_nanos()).ok()?).ok()?;
    let time = time.to_zoned_datetime(zone);
    let written = |format: &str| jiff::fmt::strtime::format(format, &time);
    written(format).or_else(|_| written(TIMESTAMP_FORMAT)).ok()
}

/// The kind of a summary, which Pacemaker does not have.
const SERVICE: &str = "service";
/// Only this many failures in a row to fence a node are reported, as in Pacemaker, which then stops trying.
const FENCING_FAILURES: u32 = 10;
/// After this long without a failure, a resource's results are news again.
const FOLDED_FOR: Duration = Duration::from_secs(600);

/// For each resource and node with a recent failure: its time, and the actions and exit codes since the first.
#[derive(Default)]
pub(crate) struct Repeats(BTreeMap<(String, String), (Duration, Results)>);
type Results = BTreeSet<(String, i32)>;

impl Repeats {
    fn is_repeat(
        &mut self,
        now: Duration,
        node: String,
        end: &OperationEnd,
        has_failed: bool,
    ) -> bool {
        self.0.retain(|_, (last, _)| now < *last + FOLDED_FOR);
        let place = (end.resource.clone(), node);
        if has_failed {
            self.0.entry(place.clone()).or_default().0 = now;
        }
        self.0.get_mut(&place).is_some_and(|(_, seen)| !seen.insert((end.action.clone(), end.exit)))
    }
}

fn send_alerts(cx: &mut Context, kind: Kind, variables: &[(&str, String)]) {
    send_to(cx, |alert| alert.gets(kind), kind.name(), variables);
}

/// Only an alert with summaries has its failed deliveries repeated. An agent that was written for Pacemaker may do its
/// work and fail anyway.
fn send_to(
    cx: &mut Context,
    is_selected: impl Fn(&Alert) -> bool,
    kind: &str,
    variables: &[(&str, String)],
) {
    let resource = variables.iter().find(|(name, _)| *name == "rsc" && kind == SERVICE);
    let subject = resource.map(|(_, id)| id.as_str());
    for alert in cx.options.alerts.iter().filter(|alert| is_selected(alert)) {
        let run = request(cx, kind, alert, variables);
        if alert.has_summaries(cx.self_healing) {
            cx.deliveries.add(cx.now.elapsed, alert.receiver(), subject, run);
            deliver(&mut cx.deliveries, cx.now.elapsed, &mut cx.out);
        } else {
            cx.out.here(SubsystemId::Executor, ExecutorRequest::Alert(run));
        }
    }
}

/// Starts the deliveries that are due.
pub fn deliver(deliveries: &mut Deliveries, now: Duration, out: &mut Outputs) {
    for run in deliveries.due(now) {
        out.here(SubsystemId::Executor, ExecutorRequest::Alert(run));
    }
}

/// Takes the result of an alert agent.
pub fn delivered(cx: &mut Context, result: Delivery) {
    let recipient = result.variables.get("CRM_alert_recipient").cloned().unwrap_or_default();
    let receiver = (result.alert.clone(), recipient);
    cx.deliveries.finished(cx.now.elapsed, &receiver, &result);
    crate::reports::delivered(cx, receiver, result);
}

/// Sends a summary. For a resource, `task` is `down`, `moved` or `back`. For the cluster, it is the health, and
/// `resource` is empty.
pub fn summary(cx: &mut Context, task: &str, resource: &str, node: &str, text: String) {
    match resource {
        "" => log::info!("controller: {text}"),
        _ => log::info!(resource; "controller: {text}"),
    }
    let self_healing = cx.self_healing;
    let variables = [
        ("task", task.to_owned()),
        ("rsc", resource.to_owned()),
        ("node", node.to_owned()),
        ("desc", text),
    ];
    send_to(cx, |alert| alert.has_summaries(self_healing), SERVICE, &variables);
}

/// Each alert gets the test as the most harmless kind of event that it has asked for.
pub fn test(cx: &mut Context) {
    const NAME: &str = cib_model::self_healing::ALERT_TEST;
    let text = format!("This is a test of the cluster's alerts, sent from {}", cx.name);
    for alert in &cx.options.alerts {
        let mut kinds = [Kind::Node, Kind::Resource, Kind::Attribute, Kind::Fencing].into_iter();
        let kind = kinds.find(|kind| alert.gets(*kind) && !alert.has_summaries(cx.self_healing));
        let details: &[(&str, &str)] = match kind {
            None => &[("rsc", "")],
            Some(Kind::Node) => &[],
            Some(Kind::Resource) => &[
                ("rsc", NAME),
                ("interval", "0"),
                ("target_rc", "0"),
                ("status", "0"),
                ("rc", "0"),
            ],
            Some(Kind::Attribute) => &[("attribute_name", NAME), ("attribute_value", &text)],
            Some(Kind::Fencing) => &[("rc", "0")],
        };
        let common = [("task", "test"), ("node", &*cx.name), ("desc", &*text)];
        let variables =
            common.iter().chain(details).map(|(name, value)| (*name, value.to_string()));
        let run = request(cx, kind.map_or(SERVICE, Kind::name), alert, &Vec::from_iter(variables));
        cx.out.here(SubsystemId::Executor, ExecutorRequest::Alert(run));
    }
}

fn request(cx: &Context, kind: &str, alert: &Alert, variables: &[(&str, String)]) -> AlertRun {
    let mut environment = alert.environment.clone();
    let fixed = [
        ("kind", kind.to_owned()),
        ("version", PACEMAKER.to_owned()),
        ("recipient", alert.recipient.clone().unwrap_or_default()),
        ("timestamp_epoch", cx.now.epoch().to_string()),
        ("timestamp_usec", format!("{:06}", cx.now.wall.subsec_micros())),
    ];
    let time = timestamp(&alert.timestamp_format, cx.now.wall, cx.date().offset());
    let time = time.map(|text| ("timestamp", text));
    let all = fixed.iter().chain(&time).chain(variables);
    environment.extend(all.map(|(name, value)| (format!("CRM_alert_{name}"), value.clone())));
    AlertRun {
        id: alert.id.clone(),
        path: alert.path.clone(),
        timeout_ms: alert.timeout_ms,
        environment,
    }
}

/// Sends alerts for the values that this node's attribute manager has written.
pub fn attributes(cx: &mut Context, values: &[WrittenValue]) {
    for WrittenValue { node, node_id, name, value } in values {
        if name == cib_model::self_healing::ALERT_TEST {
            value.iter().for_each(|id| cx.out.broadcast(ToController::TestAlerts(id.clone())));
            continue;
        }
        let variables = [
            ("node", node.clone()),
            ("nodeid", node_id.clone()),
            ("attribute_name", name.clone()),
            ("attribute_value", value.clone().unwrap_or_default()),
        ];
        let is_selected = |alert: &Alert| {
            alert.gets(Kind::Attribute)
                && (alert.attributes.is_empty() || alert.attributes.contains(name))
        };
        send_to(cx, is_selected, Kind::Attribute.name(), &variables);
    }
}

pub fn node(cx: &mut Context, node: NodeId, is_member: bool) {
    let name = cx.peers.name(node).to_owned();
    member(cx, &name, &node.to_string(), is_member);
}

/// Sends alerts for a cluster node or Pacemaker Remote node that joined or left the cluster.
pub fn member(cx: &mut Context, node: &str, id: &str, member: bool) {
    let state = if member { "member" } else { "lost" };
    let variables =
        [("node", node.to_owned()), ("nodeid", id.to_owned()), ("desc", state.to_owned())];
    send_alerts(cx, Kind::Node, &variables);
}

pub fn fencing(cx: &mut Context, notice: &FencerNotice) {
    let FencerNotice { action, target, client, origin, operation, result, .. } = notice;
    if !result.ok
        && cx.fencing_limit == u32::MAX
        && cx.fence_failures.get(target).is_some_and(|count| *count > FENCING_FAILURES)
    {
        return;
    }
    let by = notice.delegate.as_deref().unwrap_or("the cluster");
    let how = if result.ok { "OK" } else { "Error" };
    let desc = format!(
        "Operation {action} of {target} by {by} for {client}@{origin}: {how} (ref={operation})"
    );
    let variables = [
        ("node", target.clone()),
        ("task", "st_notify_fence".to_owned()),
        ("desc", desc),
        ("rc", result.error_number().to_string()),
    ];
    send_alerts(cx, Kind::Fencing, &variables);
}

pub fn resource(cx: &mut Context, place: &ExecutorPlace, end: &OperationEnd, expected: i32) {
    let probe = Task::named(&end.action) == Task::Monitor && end.interval_ms == 0;
    if cx.options.alerts.is_empty() || (probe && end.exit == expected) {
        return;
    }
    let status = ExecStatus::from_code(end.status);
    let never_ran = status == Some(ExecStatus::Timeout) && end.exec_ms == 0;
    let exec_ms = if never_ran { end.timeout_ms } else { end.exec_ms };
    let variables = [
        ("node", cx.name_at(place).to_owned()),
        ("rsc", end.resource.clone()),
        ("task", end.action.clone()),
        ("interval", end.interval_ms.to_string()),
        ("target_rc", expected.to_string()),
        ("status", end.status.to_string()),
        ("rc", end.exit.to_string()),
        ("exec_time", exec_ms.to_string()),
        ("desc", alert_text(status, end.exit).to_owned()),
    ];
    let (node, self_healing) = (cx.name_at(place).to_owned(), cx.self_healing);
    let is_repeat = cx.repeats.is_repeat(
        cx.now.elapsed,
        node,
        end,
        end.exit != expected && !(probe && matches!(end.exit, 0 | 8)),
    );
    let is_selected = |alert: &Alert| {
        alert.gets(Kind::Resource) && !(is_repeat && alert.folds_repeats(self_healing))
    };
    send_to(cx, is_selected, Kind::Resource.name(), &variables);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_as_asked_for() {
        let wall = Duration::new(1_700_000_000, 12_345_678);
        for (format, text) in [
            (TIMESTAMP_FORMAT, Some("22:13:20.012345")),
            ("%Y-%m-%dT%H:%M:%S.%03N%z", Some("2023-11-14T22:13:20.012+0000")),
            ("%s", Some("1700000000")),
            ("%!", Some("22:13:20.012345")),
            ("", None),
        ] {
            assert_eq!(timestamp(format, wall, 0).as_deref(), text, "{format}");
        }
        assert_eq!(timestamp("%H:%M", wall, 5400).as_deref(), Some("23:43"));
    }
}
