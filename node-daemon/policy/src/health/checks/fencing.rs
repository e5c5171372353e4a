//! Whether a failed node can be fenced.

use std::collections::BTreeSet;

use cib_model::configuration::watchdog;
use cib_model::scalar::parse_interval_ms;
use cib_model::settings::{ClusterOption, Settings};
use policy_engine::report::snapshot::{PrimitiveStatus, leaves};

use super::{Cluster, counted};
use crate::health::Severity::{Critical, Note, Warning};
use crate::health::{Code, FenceState, Finding, Severity, Watchdog};

pub(super) fn check(cluster: &Cluster<'_>, out: &mut Vec<Finding>) {
    out.extend(failed_operations(cluster));
    out.extend(cluster.facts.dlm_problem.iter().map(|problem| {
        let title = "DLM cannot recover from a node failure";
        Finding::new(Critical, Code::DlmCannotFence, "dlm", title, format!("{problem}."))
            .fix("Check the other nodes too", &[cluster.facts.program, "check"])
    }));
    out.extend(watchdog(cluster).filter(|_| cluster.status.facts.fencing_enabled));
    out.extend(unarmed_peers(cluster));
    out.extend(cluster.facts.needed_watchdog_timeout.map(|least| {
        let title = "This node's watchdog timeout is too short";
        let reason = "It may reset a node for which the others or the arbiter would still wait.";
        let (program, least) = (cluster.facts.program, format!("{}s", least.as_secs()));
        Finding::new(Warning, Code::Watchdog, "watchdog", title, reason)
            .fix("Raise it", &[program, "watchdog", "on", "--watchdog-timeout", &least])
    }));
}

/// [`watchdog`] reports the local node.
fn unarmed_peers(cluster: &Cluster<'_>) -> Vec<Finding> {
    let settings = Settings::at(cluster.cib, cluster.facts.now);
    let local = cluster.facts.membership.known().map(|ring| &ring.local);
    let online = cluster.status.snapshot.nodes.iter().filter(|node| node.online);
    let unarmed = online.filter(|node| {
        Some(&node.name) != local
            && cib_model::scalar::is_true(settings.node(&node.name).get(watchdog::UNARMED))
    });
    let findings = unarmed.filter(|_| watchdog_timeout(cluster).is_some()).map(|node| {
        let title = format!("The watchdog of {} is not armed", node.name);
        let reason = "If that node is lost, only a fence device can fence it.";
        Finding::new(unarmed_severity(cluster), Code::Watchdog, &node.name, title, reason)
            .fix("Arm it, or see the obstacle", &[cluster.facts.program, "watchdog", "on"])
    });
    findings.collect()
}

fn unarmed_severity(cluster: &Cluster<'_>) -> Severity {
    if devices(cluster).is_empty() { Critical } else { Warning }
}

/// Fencing is enabled without a device or a watchdog.
pub(super) fn has_no_means(cluster: &Cluster<'_>) -> bool {
    let by_watchdog =
        watchdog_timeout(cluster).is_some() && cluster.options.flag(ClusterOption::HaveWatchdog);
    cluster.status.facts.fencing_enabled && devices(cluster).is_empty() && !by_watchdog
}

pub(super) fn is_device(primitive: &PrimitiveStatus) -> bool {
    primitive.resource_agent.starts_with("stonith:")
}

fn devices<'c>(cluster: &'c Cluster<'_>) -> BTreeSet<&'c str> {
    let all = cluster.status.snapshot.resources.iter().flat_map(leaves);
    all.filter(|one| is_device(one) && !one.removed).map(|one| one.shown_id.as_str()).collect()
}

pub(super) fn disabled(cluster: &Cluster<'_>) -> Finding {
    let severity = if cluster.status.facts.nodes > 1 { Warning } else { Note };
    let reason = "After a split brain or a hang, a resource can run twice and corrupt its data.";
    let name = cluster
        .options
        .configured(ClusterOption::FencingEnabled.name())
        .map_or("fencing-enabled", |(name, _)| name);
    Finding::new(severity, Code::FencingDisabled, "fencing", "Fencing is disabled", reason).fix(
        "Configure a fence device, then",
        &["crm_attribute", "--name", name, "--update", "true"],
    )
}

/// The timeout for watchdog fencing, if that is switched on.
fn watchdog_timeout<'c>(cluster: &Cluster<'c>) -> Option<&'c str> {
    let (_, timeout) = watchdog::wait(cluster.cib)?;
    parse_interval_ms(timeout.trim_start_matches('-')).is_ok_and(|ms| ms > 0).then_some(timeout)
}

fn watchdog(cluster: &Cluster<'_>) -> Option<Finding> {
    let timeout = watchdog_timeout(cluster)?;
    let (severity, title, reason) = match cluster.facts.watchdog.known() {
        Some(Watchdog::Unused) if covers_local_node(cluster) => (
            unarmed_severity(cluster),
            "This node's watchdog is not armed",
            format!(
                "fencing-watchdog-timeout is {timeout}, but neither Understudy nor sbd has a watchdog device open. \
                 If this node is lost, only a fence device can fence it."
            ),
        ),
        _ if !cluster.options.flag(ClusterOption::HaveWatchdog) => (
            Warning,
            "Watchdog fencing is configured, but the DC has no watchdog",
            format!("fencing-watchdog-timeout is {timeout}, and have-watchdog is false."),
        ),
        _ => return short_watchdog_wait(cluster, timeout),
    };
    let finding = Finding::new(severity, Code::Watchdog, "watchdog", title, reason);
    let (name, _) = watchdog::wait(cluster.cib)?;
    let advice =
        "Run `watchdog on`, which arms it or names the obstacle. Or turn watchdog fencing off";
    Some(if watchdog::is_on(cluster.cib) {
        finding.fix(advice, &[cluster.facts.program, "watchdog", "off"])
    } else {
        finding.fix(advice, &["crm_attribute", "--name", name, "--update", "0"])
    })
}

fn short_watchdog_wait(cluster: &Cluster<'_>, timeout: &str) -> Option<Finding> {
    let least = cluster.facts.least_watchdog_wait?;
    // A negative value stands for the shortest safe one.
    if timeout.starts_with('-') || u128::from(parse_interval_ms(timeout).ok()?) >= least.as_millis()
    {
        return None;
    }
    let (name, _) = watchdog::wait(cluster.cib)?;
    let least = format!("{}s", least.as_secs());
    let title = format!("{name} is too short for this node's watchdog");
    let reason = format!(
        "It is {timeout}, but a reset can take {least}. This node waits that long, and will not start again after a reboot."
    );
    let finding = Finding::new(Warning, Code::Watchdog, "watchdog", title, reason);
    Some(finding.fix("Raise it", &["crm_attribute", "--name", name, "--update", &least]))
}

/// A `fence_watchdog` device can limit watchdog fencing to some nodes.
fn covers_local_node(cluster: &Cluster<'_>) -> bool {
    let mut all = cluster.configured("resources");
    let device = all.find(|element| element.attribute("type") == Some("fence_watchdog"));
    let settings = Settings::at(cluster.cib, cluster.facts.now);
    let hosts =
        device.and_then(|device| settings.parameters(device.xml_id()?, None).get("pcmk_host_list"));
    let (Some(hosts), Some(membership)) = (hosts, cluster.facts.membership.known()) else {
        return true;
    };
    hosts.split([' ', ',', ';']).any(|host| host.eq_ignore_ascii_case(&membership.local))
}

/// The nodes whose latest operation failed. For an unclean node, that finding has the reason.
fn failed_operations(cluster: &Cluster<'_>) -> Vec<Finding> {
    let unclean = cluster.status.snapshot.nodes.iter().filter(|node| node.unclean);
    let mut seen: BTreeSet<&str> = unclean.map(|node| node.name.as_str()).collect();
    // A node that is back has ended the wait for its watchdog, and there is no device to repair.
    if devices(cluster).is_empty() && watchdog_timeout(cluster).is_some() {
        seen.extend(
            cluster
                .status
                .snapshot
                .nodes
                .iter()
                .filter(|node| node.online)
                .map(|node| node.name.as_str()),
        );
    }
    let history = cluster.facts.fencing.known().into_iter().flatten();
    let latest = history.filter(|operation| seen.insert(&operation.target));
    let failed = latest.filter_map(|operation| {
        let FenceState::Failed(reason) = &operation.state else { return None };
        let (node, action) = (operation.target.as_str(), &operation.action);
        let title = format!("The last attempt to fence {node} ({action}) failed");
        let reason = reason.as_deref().unwrap_or("`why` shows the fence agent's error.");
        let finding = Finding::new(Warning, Code::FencingFailed, node, title, reason);
        Some(
            finding
                .fix("Once the device works", &["stonith_admin", "--history", node, "--cleanup"]),
        )
    });
    failed.collect()
}

pub(super) fn summary(cluster: &Cluster<'_>) -> String {
    let state = match (cluster.status.facts.fencing_enabled, cluster.status.facts.only_tasks) {
        (true, _) => "enabled",
        (false, true) => "not needed for tasks",
        (false, false) => "disabled",
    };
    let mut text = format!("{state}, {}", counted(devices(cluster).len(), "device"));
    if let Some(timeout) = watchdog_timeout(cluster) {
        let membership = cluster.facts.membership.known();
        text += &match membership.is_some_and(|it| it.nodes.len() < 3 && it.device.is_none()) {
            true => ", not by watchdog without a third node or an arbiter".to_owned(),
            false => format!(", by watchdog after {timeout}"),
        };
    }
    match cluster.facts.watchdog.known() {
        Some(Watchdog::Own(device)) => text += &format!("; {device} armed"),
        Some(Watchdog::Sbd(device)) => text += &format!("; {device} armed by sbd"),
        Some(Watchdog::Unused) => text += "; no watchdog",
        None => {}
    }
    text
}
