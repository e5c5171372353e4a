//! Runs the configured alert agents for cluster events.

use std::time::Duration;

use cluster_mailbox::{
    AlertRun, ExecutorPlace, ExecutorRequest, FencerNotice, NodeId, OperationEnd, PACEMAKER, Room,
    WrittenValue,
};
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use lrm::outcome::{ExecStatus, alert_text};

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
    let time = time.to_zoned(zone);
    let written = |format: &str| jiff::fmt::strtime::format(format, &time);
    written(format).or_else(|_| written(TIMESTAMP_FORMAT)).ok()
}

fn send_alerts(cx: &mut Context, kind: Kind, variables: &[(&str, String)]) {
    let alerts = cx.options.alerts.iter().filter(|alert| alert.kinds[kind as usize]);
    for alert in alerts {
        let run = request(cx, kind, alert, variables);
        cx.out.here(Room::Executor, run);
    }
}

fn request(
    cx: &Context,
    kind: Kind,
    alert: &Alert,
    variables: &[(&str, String)],
) -> ExecutorRequest {
    let mut environment = alert.environment.clone();
    let fixed = [
        ("kind", kind.name().to_owned()),
        ("version", PACEMAKER.to_owned()),
        ("recipient", alert.recipient.clone().unwrap_or_default()),
        ("timestamp_epoch", cx.now.epoch().to_string()),
        ("timestamp_usec", format!("{:06}", cx.now.wall.subsec_micros())),
    ];
    let time = timestamp(&alert.timestamp_format, cx.now.wall, cx.utc_offset);
    let time = time.map(|text| ("timestamp", text));
    let all = fixed.iter().chain(&time).chain(variables);
    environment.extend(all.map(|(name, value)| (format!("CRM_alert_{name}"), value.clone())));
    let run = AlertRun {
        id: alert.id.clone(),
        path: alert.path.clone(),
        timeout_ms: alert.timeout_ms,
        environment,
    };
    ExecutorRequest::Alert(run)
}

/// Sends alerts for the values that this node's attribute manager has written.
pub fn attributes(cx: &mut Context, values: &[WrittenValue]) {
    for WrittenValue { node, node_id, name, value } in values {
        let variables = [
            ("node", node.clone()),
            ("nodeid", node_id.clone()),
            ("attribute_name", name.clone()),
            ("attribute_value", value.clone().unwrap_or_default()),
        ];
        let told = |alert: &&Alert| {
            let names = &alert.attributes;
            alert.kinds[Kind::Attribute as usize] && (names.is_empty() || names.contains(name))
        };
        for alert in cx.options.alerts.iter().filter(told) {
            let run = request(cx, Kind::Attribute, alert, &variables);
            cx.out.here(Room::Executor, run);
        }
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
    send_alerts(cx, Kind::Resource, &variables);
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
