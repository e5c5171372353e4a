//! Settings that are easily forgotten, and errors in the configuration.

use std::borrow::Cow;

use cib_model::configuration::stage::{self, Stage};
use cib_model::configuration::trial;
use cib_model::settings::ClusterOption;
use policy_engine::Level;
use policy_engine::lint::{self, Agents, NoAgents, Suppression, Urgency, lint_all};
use policy_engine::report::moves::{self, Existing};
use serde_json::Value;

use super::{Cluster, ROLL_RECORD, ROLL_SUMMARY, counted, fencing, listed};
use crate::health::Severity::{Critical, Note, Unknown, Warning};
use crate::health::{Code, Finding, Fix, Probe, STANDALONE};

pub(super) fn check(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    let switch = |code, words: &[&str], title: &str, reason: &str| {
        Finding::new(Warning, code, "cluster", title, reason).fix("When the work is done", words)
    };
    if cluster.status.facts.maintenance_mode {
        let title = "The cluster is in maintenance mode";
        let reason = "No resource is monitored or recovered.";
        out.push(switch(
            Code::Maintenance,
            &[cluster.facts.program, "maintenance", "off"],
            title,
            reason,
        ));
    }
    if cluster.status.facts.stop_all_resources {
        let (title, reason) = ("All resources are disabled", "stop-all-resources is true.");
        let words = [cluster.facts.program, "cluster", "start"];
        out.push(switch(Code::StopAllResources, &words, title, reason));
    }
    if let Some(summary) = cluster.options.get(ROLL_SUMMARY) {
        let record = cluster.options.get(ROLL_RECORD).and_then(|json| json.parse().ok());
        let has_stopped = record.is_some_and(|it: Value| it.pointer("/state/Stopped").is_some());
        let title = if has_stopped { "A roll has stopped" } else { "A roll is unfinished" };
        let reason = format!("It is {summary}");
        let finding = Finding::new(Warning, Code::RollUnfinished, "cluster", title, reason);
        out.push(finding.fix("Show it", &[cluster.facts.program, "roll", "--status"]));
    }
    out.extend(
        cluster
            .stage
            .as_ref()
            .map(|stage| unfinished(cluster, stage))
            .or_else(|| on_trial(cluster)),
    );
    out.extend(cluster.facts.drill_alarm.map(|time| drill_alarm(cluster, time)));
    configuration(cluster, out);
}

fn on_trial(cluster: &Cluster<'_>) -> Option<Finding> {
    let deadline = trial::deadline(cluster.cib.root().child("configuration")?)?;
    let new =
        |title, reason| Finding::new(Warning, Code::ApplyUnfinished, "cluster", title, reason);
    if let Some(revert) = trial::Revert::read(cluster.cib) {
        let finding =
            new("A change on trial is being reverted", format!("The cause: {}.", revert.cause));
        return Some(Finding { remedy: "Wait for the DC.", ..finding });
    }
    let left = deadline.saturating_sub(cluster.facts.now.epoch()).max(0);
    let reason = format!(
        "The DC reverts it at the first failure, or in {left} s unless everything is running."
    );
    let words = [cluster.facts.program, "rollback", "--unfinished"];
    Some(new("A configuration change is on trial", reason).fix("To revert it now", &words))
}

fn unfinished(cluster: &Cluster<'_>, stage: &Stage) -> Finding {
    let (program, resources) = (cluster.facts.program, listed(&Vec::from_iter(&stage.resources)));
    let new =
        |title, reason| Finding::new(Warning, Code::ApplyUnfinished, "cluster", title, reason);
    if cluster.cib.root().child("configuration").and_then(trial::deadline).is_some() {
        let reason =
            format!("The DC stops {resources} first, and then restores the configuration.");
        return Finding {
            remedy: "Wait for the DC.",
            ..new("A change on trial is being reverted", reason)
        };
    }
    let title = "A configuration change is unfinished";
    let reason = format!("An `apply` is running or was interrupted. It keeps {resources} stopped.");
    if stage.command.is_empty() {
        return new(title, reason)
            .fix("If it was interrupted, undo it", &[program, "rollback", "--unfinished"]);
    }
    let on = if stage.node.is_empty() { String::new() } else { format!(" on {}", stage.node) };
    let fix = Fix {
        advice: format!("If it was interrupted, finish it{on}"),
        command: stage.command.clone(),
    };
    let undo =
        (program != STANDALONE).then(|| format!(" `{program} rollback --unfinished` undoes that."));
    Finding { fix: Some(fix), ..new(title, reason + &undo.unwrap_or_default()) }
}

/// The findings of `verify`.
pub(super) fn configuration(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    // A reference to something that ACLs hide is no mistake.
    if cluster.options.flag(ClusterOption::EnableAcl)
        && cluster.cib.root().attribute("validate-with") == Some("none")
    {
        let (title, reason) =
            ("The configuration is not checked", "ACLs hide part of it, or it has no schema.");
        let finding = Finding::new(Note, Code::CheckFailed, "configuration", title, reason);
        return out
            .push(finding.fix("Check it as root", &["crm_verify", "--live-check", "--advice"]));
    }
    let mut cib = Cow::Borrowed(cluster.cib);
    if cluster.stage.is_some() {
        stage::remove(cib.to_mut());
    }
    let (facts, cib) = (cluster.facts, &*cib);
    let agents = facts.agents.known().map_or(&NoAgents as &dyn Agents, |known| known);
    let assumptions = facts.environment.clone().assumptions();
    let mut all = lint_all(cib, facts.now, &assumptions, agents, &facts.ring_addresses);
    // The lint counts a watchdog that the DC has not reported, or that has no timeout.
    if fencing::has_no_means(cluster) && all.iter().all(|it| it.code != lint::Code::NoFencing) {
        all.push(lint::Finding::no_fencing());
    }
    let (open, mut silenced) = Suppression::split(all, cib, &facts.suppressions);
    let moves = moves::select(cib, None, None);
    out.extend(open.iter().map(|finding| adapt(cluster, finding, &moves)));
    silenced.extend(open.into_iter().filter(|it| it.code == lint::Code::NoFencing));
    out.extend(errors(cluster, &silenced));
    if let Probe::Failed(_) = facts.agents {
        let (title, reason) =
            ("Parameters are not checked", "The agents did not return their metadata in time.");
        let finding = Finding::new(Note, Code::CheckFailed, "agents", title, reason);
        out.push(finding.fix("Check them", &["crm_verify", "--live-check", "--advice"]));
    }
}

fn adapt(cluster: &Cluster<'_>, finding: &lint::Finding, moves: &[Existing<'_>]) -> Finding {
    let lint::Finding { code, subject, message, remedy, .. } = finding;
    let remedy =
        if cluster.facts.program == STANDALONE { code.remedy_without_daemon() } else { remedy };
    let severity = match finding.urgency {
        Urgency::Note if finding.severity < lint::Severity::Error => Note,
        Urgency::Note | Urgency::Warning => Warning,
        Urgency::Unknown => Unknown,
        Urgency::Critical => Critical,
    };
    let new =
        |title: &str, reason: &str| Finding::new(severity, Code::of(*code), subject, title, reason);
    match (Code::of(*code), moves.iter().find(|it| it.id == subject)) {
        (Code::LeftoverConstraint, Some(constraint)) => leftover(cluster, constraint),
        (Code::LeftoverConstraint, None) if subject.ends_with(".temporary") => {
            temporary(cluster, subject)
        }
        (Code::FencingDisabled, _) => fencing::disabled(cluster),
        (Code::NoFencing, _) => new("No fence device is configured", message)
            .fix("Add one. List the agents", &[cluster.facts.program, "agent", "list", "stonith:"]),
        (Code::UnfenceableNode, _) if has_failed_device(cluster) => {
            new(&format!("Node {subject} cannot be fenced"), &format!("{message}."))
                .fix("Test the devices", &[cluster.facts.program, "drill"])
        }
        (Code::UnfenceableNode, _) => new(&format!("Node {subject} cannot be fenced"), message)
            .fix("Enable or correct a device, then verify", &["stonith_admin", "--list", subject]),
        _ => new(message, &format!("{remedy} If this is intended, suppress `{code}:{subject}`.")),
    }
}

fn has_failed_device(cluster: &Cluster<'_>) -> bool {
    let mut stopped =
        cluster.typed.instances().filter(|it| it.is_fence_device() && !it.is_running());
    stopped.any(|device| super::resources::last_failure(cluster, &device.primitive).is_some())
}

/// The constraint of a `resource restart` or `resource move`.
fn temporary(cluster: &Cluster<'_>, id: &str) -> Finding {
    let attribute =
        |name| cluster.cib.get_by_id(id)?.descendants().find_map(|it| it.attribute(name));
    let [resource, end] = ["rsc", "end"].map(|name| attribute(name).unwrap_or_default());
    let title = format!("A restart or move of {resource} is running, or was killed");
    Finding::new(
        Warning,
        Code::LeftoverConstraint,
        id,
        title,
        format!("Its constraint has effect until {end}."),
    )
    .fix("If it was killed", &[cluster.facts.program, "resource", "clear", resource])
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
    clear(cluster, Finding::new(severity, Code::LeftoverConstraint, id, title, reason), constraint)
}

/// Adds the command that removes a move or a ban.
pub(super) fn clear(cluster: &Cluster<'_>, finding: Finding, constraint: &Existing<'_>) -> Finding {
    let mut words = vec![cluster.facts.program, "resource", "clear", constraint.resource];
    words.extend(constraint.node.into_iter().flat_map(|node| ["--node", node]));
    finding.fix("Remove the constraint", &words)
}

/// Unlike the lint, this sees errors that depend on the status.
fn errors(cluster: &Cluster<'_>, silenced: &[lint::Finding]) -> Option<Finding> {
    let errors = cluster.status.messages.iter().filter(|message| message.level == Level::Error);
    let mut errors = errors.filter(|error| !silenced.iter().any(|it| it.explains(&error.text)));
    let first = errors.next()?;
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
