//! The result of the last `drill`, and its metrics.

use std::time::{SystemTime, UNIX_EPOCH};

use cluster_policy::drill::{Report, Verdict};
use cluster_policy::metrics::Family;

pub(crate) fn metrics(report: &Report) -> [Family; 5] {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let age = now.as_secs().cast_signed().saturating_sub(report.time).max(0);
    let mut verdicts = Family::new(
        "understudy_drill_verdict",
        "The last drill's verdict on the failure of a node; 1 means that it has that verdict",
    );
    let mut durations = Family::new(
        "understudy_drill_failover_seconds",
        "The predicted duration of the failover after the failure of a node",
    );
    let mut takeovers = Family::new(
        "understudy_drill_resource_alarm",
        "Whether the last drill found a fault in the recovery of a resource from a node's failure",
    );
    for failure in &report.failures {
        let node = ("node", failure.node.as_str());
        for verdict in Verdict::ALL {
            let holds = u8::from(verdict == failure.verdict);
            verdicts.add(&[node, ("verdict", verdict.name())], holds.into());
        }
        if let Some(duration) = &failure.duration {
            durations.add(&[node], duration.seconds);
        }
        for takeover in &failure.takeovers {
            let alarm = u8::from(takeover.verdict.is_alarm());
            takeovers.add(&[node, ("resource", &takeover.resource)], alarm.into());
        }
    }
    let alarm = u8::from(report.verdict.is_alarm()).into();
    [
        Family::one("understudy_drill_alarm", "Whether the last drill found a fault", alarm),
        Family::one("understudy_drill_age_seconds", "The time since the last drill", age as f64),
        verdicts,
        durations,
        takeovers,
    ]
}
