//! This node: whether its daemons run, whether they answered, and whether a restart is due.

use cluster_incident::report::NearMiss;

use super::{JOURNAL, counted, listed};
use crate::health::Severity::{Critical, Note, Unknown, Warning};
use crate::health::{Code, Drift, Facts, Finding, Host, Probe};

pub(super) fn check(facts: &Facts) -> Vec<Finding> {
    let mut out: Vec<Finding> = no_node(facts).or_else(|| not_running(facts)).into_iter().collect();
    out.extend(failed("CIB", &facts.cib));
    out.extend(failed("membership", &facts.membership));
    if facts.cib.known().is_some() {
        let history = failed("fencing history", &facts.fencing);
        out.extend(history.map(|finding| finding.fix("Read the log", &JOURNAL)));
        out.extend(failed("watchdog", &facts.watchdog));
    }
    out.extend(failed("binary", &facts.replaced_binary));
    out.extend(failed("corosync.conf", &facts.drift));
    if let Some(Some(path)) = facts.replaced_binary.known() {
        let reason = format!("{path} was replaced or removed after this node started.");
        let title = "This node runs an outdated binary";
        out.push(restart(Finding::new(Warning, Code::RestartDue, "binary", title, reason)));
    }
    out.extend(facts.drift.known().into_iter().flat_map(drift));
    out.extend(facts.late_tokens.as_ref().map(|late| late_token(late, facts.program)));
    out.extend(facts.disabled_nodes.iter().map(|node| {
        let title = format!("Node {node} does not start at boot");
        let reason = "After a reboot or fencing it stays out of the cluster until you start it.";
        Finding::new(Note, Code::NotEnabled, node, title, reason)
            .fix(format!("On {node}"), &["systemctl", "enable", "understudy"])
    }));
    out
}

fn no_node(facts: &Facts) -> Option<Finding> {
    let program = facts.program;
    Some(match &facts.host {
        Host::Node | Host::RejectsPeers | Host::LacksAddresses(_) => return None,
        Host::Unconfigured => {
            let reason = format!(
                "Create a cluster with `{program} init`, or run the `{program} join` command that `{program} token` \
                 prints on a node of one. On a remote node, start understudy-remote."
            );
            Finding::new(
                Critical,
                Code::NotRunning,
                "node",
                "This host is not a cluster node",
                reason,
            )
            .fix("Show how to create a cluster", &[program, "init", "--help"])
        }
        Host::Arbiter(Probe::Known(())) => {
            let (title, reason) =
                ("This host is a running arbiter", "Check its clusters on their nodes.");
            Finding::new(Note, Code::NotRunning, "node", title, reason)
                .fix("Show which nodes have its vote", &[program, "arbiter", "status"])
        }
        Host::Arbiter(Probe::Failed(reason)) => unknown("arbiter", reason),
        Host::Arbiter(_) => {
            let (title, reason) = ("The arbiter is not running", "Its clusters lack its vote.");
            Finding::new(Critical, Code::NotRunning, "arbiter", title, reason)
                .fix("Start it", &["systemctl", "start", "understudy-arbiter"])
        }
    })
}

fn not_running(facts: &Facts) -> Option<Finding> {
    let stopped = |title, reason| {
        Finding::new(Critical, Code::NotRunning, "node", title, reason)
            .fix("Start it", &["systemctl", "start", "understudy"])
    };
    Some(match (&facts.cib, &facts.membership) {
        (Probe::NotRunning | Probe::Skipped, Probe::NotRunning) => stopped(
            "Understudy is not running on this node",
            "Nothing is known here about the other nodes, which may be running.",
        ),
        (Probe::NotRunning, _) => stopped(
            "The resource manager is not running on this node",
            "This node runs no resources. If it is meant to run messaging only, use --messaging-only.",
        ),
        (Probe::Known(_), Probe::NotRunning) => unknown(
            "membership",
            "Messaging does not run in this state directory. This is a remote node, or --state is wrong.",
        ),
        (Probe::Skipped, Probe::Skipped) => unknown("cluster", "No facts were collected."),
        _ => return None,
    })
}

fn failed<T>(subject: &str, probe: &Probe<T>) -> Option<Finding> {
    match probe {
        Probe::Failed(reason) => Some(unknown(subject, reason)),
        Probe::NotRunning if !matches!(subject, "CIB" | "membership") => {
            Some(unknown(subject, "Its daemon is not running."))
        }
        _ => None,
    }
}

fn unknown(subject: &str, reason: &str) -> Finding {
    let article = if subject == "corosync.conf" { "" } else { "the " };
    Finding::new(
        Unknown,
        Code::CheckFailed,
        subject,
        format!("Cannot check {article}{subject}"),
        reason,
    )
}

fn restart(finding: Finding) -> Finding {
    let advice = "Restart one node at a time; its resources move away";
    finding.fix(advice, &["systemctl", "try-restart", "understudy-messaging", "understudy"])
}

fn drift(drift: &Drift) -> impl Iterator<Item = Finding> {
    let finding = |code, step: &str, keys: &[String]| {
        let reason = format!("The file differs from the settings in effect: {}.", listed(keys));
        let title = format!("A change in corosync.conf needs a {step}");
        (!keys.is_empty()).then(|| Finding::new(Warning, code, "corosync.conf", title, reason))
    };
    let reload = finding(Code::ReloadDue, "reload", &drift.reload).map(|finding| {
        finding.fix("Copy the file to all nodes, then reload", &["understudy", "ring", "reload"])
    });
    finding(Code::RestartDue, "restart", &drift.restart).map(restart).into_iter().chain(reload)
}

fn late_token(late: &NearMiss, program: &str) -> Finding {
    let NearMiss { count, worst_ms, timeout_ms, .. } = *late;
    // The margin exists for an occasional short stall.
    let severity = if count >= 3 || worst_ms > timeout_ms / 4 * 3 { Warning } else { Note };
    let reason = format!(
        "It was late {} in the last 24 hours, and took up to {worst_ms} of {timeout_ms} ms. A stall \
         of the whole timeout interrupts the ring, and one beyond the tolerance gets the node fenced.",
        counted(count, "time")
    );
    let raised = format!("{}s", worst_ms.saturating_mul(3).div_ceil(1000));
    Finding::new(severity, Code::LateToken, "ring", "The token came close to its timeout", reason)
        .fix(
            "Unless the cause is gone, raise the timeout",
            &[program, "ring", "set-token", &raised],
        )
}
