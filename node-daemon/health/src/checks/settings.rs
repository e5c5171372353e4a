//! Settings that are easily forgotten, and errors in the configuration.

use cluster_client::edit::location::{self, Existing};
use policy_engine::Level;

use super::{Cluster, ROLL_SUMMARY, counted, fencing};
use crate::Severity::{Note, Warning};
use crate::{Code, Finding};

pub(super) fn check(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    let switch = |code, name: &str, title: &str, reason: &str| {
        let words = ["crm_attribute", "--name", name, "--update", "false"];
        Finding::new(Warning, code, "cluster", title, reason).fix("When the work is done", &words)
    };
    if cluster.status.facts.maintenance_mode {
        let title = "The cluster is in maintenance mode";
        let reason = "No resource is monitored or recovered.";
        out.push(switch(Code::Maintenance, "maintenance-mode", title, reason));
    }
    if cluster.status.facts.stop_all_resources {
        let (title, reason) = ("All resources are disabled", "stop-all-resources is true.");
        out.push(switch(Code::StopAllResources, "stop-all-resources", title, reason));
    }
    if let Some(summary) = cluster.option(ROLL_SUMMARY) {
        let (title, reason) = ("A roll is unfinished", format!("It is {summary}"));
        let finding = Finding::new(Warning, Code::RollUnfinished, "cluster", title, reason);
        out.push(finding.fix("Show it", &[cluster.facts.program, "roll", "--status"]));
    }
    out.extend(cluster.facts.drill_alarm.map(|time| drill_alarm(cluster, time)));
    let constraints = location::select(cluster.cib, None, None);
    out.extend(constraints.iter().map(|constraint| leftover(cluster, constraint)));
    out.extend(errors(cluster));
}

fn leftover(cluster: &Cluster<'_>, constraint: &Existing<'_>) -> Finding {
    let Existing { id, resource, node, is_ban, .. } = *constraint;
    let node = node.unwrap_or("a node");
    let (severity, reason) = match (constraint.has_expired(cluster.facts.now), is_ban) {
        (true, _) => (Note, "It has expired, and has no effect.".to_owned()),
        (false, true) => {
            (Warning, format!("It bans {resource} from {node}, even as the last node."))
        }
        (false, false) => {
            (Warning, format!("It moves {resource} back to {node} whenever possible."))
        }
    };
    let title =
        format!("Constraint {id} is left from a manual {}", if is_ban { "ban" } else { "move" });
    clear(Finding::new(severity, Code::LeftoverConstraint, id, title, reason), constraint)
}

/// Adds the command that removes a move or a ban.
pub(super) fn clear(finding: Finding, constraint: &Existing<'_>) -> Finding {
    let mut words = vec!["crm_resource", "--clear", "--resource", constraint.resource];
    words.extend(constraint.node.into_iter().flat_map(|node| ["--node", node]));
    finding.fix("Remove the constraint", &words)
}

/// The lack of fence devices is logged as errors too, and has a finding of its own.
fn errors(cluster: &Cluster<'_>) -> Option<Finding> {
    let mut errors = cluster.status.messages.iter().filter(|message| message.level == Level::Error);
    let first = errors.next().filter(|_| !fencing::has_no_means(cluster))?;
    let title = format!("The scheduler reports {}", counted(1 + errors.count(), "error"));
    let finding = Finding::new(Warning, Code::ConfigurationError, "cluster", title, &first.text);
    Some(finding.fix("Show all", &["crm_verify", "--live-check", "--verbose"]))
}

fn drill_alarm(cluster: &Cluster<'_>, time: i64) -> Finding {
    let age = match usize::try_from(cluster.facts.now.epoch().saturating_sub(time) / 3600) {
        Ok(hours @ 1..) => counted(hours, "hour"),
        _ => "less than an hour".to_owned(),
    };
    let reason = format!("The last drill, {age} ago, found a fault.");
    Finding::new(Warning, Code::DrillAlarm, "cluster", "Failover may not work", reason)
        .fix("Show the fault, or confirm that it is fixed", &[cluster.facts.program, "drill"])
}
