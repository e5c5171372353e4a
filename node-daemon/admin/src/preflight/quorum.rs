//! Votes and the quorum device.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use cluster_configuration::candidate::Credentials;
use cluster_configuration::{NodeSettings, SettingsError};
use quorum::device::net::{NetAlgorithm, NetSettings, TlsMode};
use quorum::notice::Notice;
use quorum::options::{NodeVotes, Section, Settings, TieBreaker};
use quorum::votes::majority;

use super::{Environment, Findings};

/// Where the unit of corosync-qdevice takes its options from.
const DAEMON_OPTIONS: [&str; 2] =
    ["/etc/sysconfig/corosync-qdevice", "/etc/default/corosync-qdevice"];

/// This is slow, so a node that starts leaves it to messaging.
pub(super) fn check_nss_key(node: &NodeSettings, findings: &mut Findings) {
    let device = node.votes().ok().and_then(|(_, device)| device);
    let key = device.filter(Credentials::need_conversion).map(|device| node.credentials(&device));
    if let Some(Err(error)) = key {
        findings.unusable(&error);
    }
}

pub(super) fn check(node: &NodeSettings, findings: &mut Findings) {
    let device = match check_settings(node, findings) {
        Ok(Some(device)) => device,
        Ok(None) => return,
        Err(error) => return findings.unusable(&error),
    };
    if !Credentials::need_conversion(&device)
        && let Err(error) = node.credentials(&device)
    {
        findings.unusable(&error);
    }
    let options = Environment::of_files(&DAEMON_OPTIONS);
    if options.get("COROSYNC_QDEVICE_OPTIONS").is_some_and(|options| options.contains("-S")) {
        findings.warning(
            "-S in COROSYNC_QDEVICE_OPTIONS has no effect: the node itself is the quorum device's \
             client. Name another certificate database with quorum.device.net.tls_file",
        );
    }
}

/// The warnings about the `quorum` section, for the log of a reload.
pub fn quorum_warnings(node: &NodeSettings) -> Vec<String> {
    let mut findings = Findings::default();
    // A reload has validated the section already.
    let _ = check_settings(node, &mut findings);
    findings.warnings().to_vec()
}

fn check_settings(
    node: &NodeSettings,
    findings: &mut Findings,
) -> Result<Option<NetSettings>, SettingsError> {
    let (section, nodes) = node.quorum_section()?;
    let (settings, device) = node.votes()?;
    let notices =
        Settings::start(settings.me, &section, &nodes).map_or(Vec::new(), |found| found.1);
    // Unknown keys are reported with those of all sections.
    for notice in notices.iter().filter(|notice| !matches!(notice, Notice::UnknownKey { .. })) {
        findings.warning(format!("quorum: {}", notice.to_string().replace('\n', " ")));
    }
    let mut ignored = |key: &str, reason: &str| {
        let key = format!("quorum.{key}");
        if node.map().get(&key).is_some() {
            findings.warning(format!("{}: {key} has no effect: {reason}", node.map().place(&key)));
        }
    };
    check_ignored_keys(&section, &settings, &nodes, &mut ignored);
    match &device {
        Some(device) => check_ignored_device_keys(&section, device, &mut ignored),
        None => {
            for key in node.map().iter().filter_map(|(key, _)| key.strip_prefix("quorum.")) {
                if key.starts_with("device.") {
                    ignored(key, "quorum.device.model is not set, so there is no quorum device");
                }
            }
        }
    }
    check_votes(&settings, &nodes, findings);
    if let Some(device) = &device {
        check_device(node, device, findings);
    }
    Ok(device)
}

fn check_ignored_keys(
    section: &Section,
    settings: &Settings,
    nodes: &[NodeVotes],
    ignored: &mut impl FnMut(&str, &str),
) {
    for key in ["votes", "quorum_votes"] {
        ignored(key, "set quorum_votes in the nodelist");
    }
    ignored("cancel_wait_for_all", "set it on a running node, with corosync-cmapctl");
    if !section.last_man_standing {
        ignored("last_man_standing_window", "last_man_standing is off");
    } else if nodes.iter().any(|node| node.votes > 1) {
        ignored("last_man_standing", "a node has more than one vote");
    }
    if let Some(TieBreaker::List(ids)) = &settings.tie_breaker
        && !nodes.iter().any(|node| ids.contains(&node.id))
    {
        ignored("auto_tie_breaker_node", "it names no node of the nodelist");
    }
}

fn check_ignored_device_keys(
    section: &Section,
    device: &NetSettings,
    ignored: &mut impl FnMut(&str, &str),
) {
    for key in &device.unknown {
        ignored(&format!("device.{key}"), "the key is unknown");
    }
    if device.tls == TlsMode::Off {
        ignored("device.net.tls_file", "tls is off");
    }
    if device.algorithm == NetAlgorithm::LastManStanding {
        ignored("device.net.keep_active_partition_tie_breaker", "it applies only to ffsplit");
    }
    if matches!(&device.tie_breaker, TieBreaker::List(ids) if !device.nodes.contains(&ids[0])) {
        ignored("device.net.tie_breaker", "it names no node of the nodelist");
    }
    match &device.checks {
        Some(checks) if checks.interval.is_some() => {}
        Some(_) => {
            for key in ["device.heuristics.interval", "device.heuristics.timeout"] {
                ignored(key, "with mode: sync there are no regular runs");
            }
        }
        None => {
            let is_off = |value: &str| ["off", "no", "0"].contains(&&*value.to_ascii_lowercase());
            for (key, value) in &section.device_extra {
                let is_explicitly_off = key == "heuristics.mode" && is_off(value);
                if key.starts_with("heuristics.")
                    && !device.unknown.contains(key)
                    && !is_explicitly_off
                {
                    let reason = "heuristics need mode: on or sync, and 1 to 32 exec_NAME commands";
                    ignored(&format!("device.{key}"), reason);
                }
            }
        }
    }
}

/// Warns if two partitions can both have quorum, or if one failure costs it.
fn check_votes(settings: &Settings, nodes: &[NodeVotes], findings: &mut Findings) {
    let nodes: Vec<&NodeVotes> = nodes.iter().filter(|node| node.votes > 0).collect();
    let all =
        nodes.iter().fold(settings.device_votes(), |sum, node| sum.saturating_add(node.votes));
    let expected = settings.expected_votes;
    let needed = majority(expected.max(all));
    let most = nodes.iter().map(|node| node.votes).max().unwrap_or(0);
    if settings.two_node && nodes.len() > 2 {
        findings.warning(format!(
            "quorum.two_node is set, but there are {} nodes: any one or two of them can have quorum \
             beside the others. Remove two_node",
            nodes.len()
        ));
    } else if settings.two_node {
        // Fencing decides between the two.
    } else if majority(expected) <= all / 2 && !settings.allow_downscale {
        findings.warning(format!(
            "quorum.expected_votes is {expected}, but {all} votes are configured: after a restart, \
             two partitions can both have quorum. Remove expected_votes"
        ));
    } else if all < needed {
        findings.warning(format!(
            "quorum needs {needed} votes, but only {all} are configured: the cluster will never have it"
        ));
    } else if settings.wait_for_all && all < expected {
        findings.warning(format!(
            "quorum.wait_for_all waits for {expected} votes, but only {all} are configured"
        ));
    } else if nodes.len() > 1 && all - most < needed && settings.tie_breaker.is_none() {
        let advice = match nodes.len() {
            2 if settings.device.is_none() => "Set two_node: 1, or add a quorum device",
            _ => "Correct the votes",
        };
        findings.warning(format!(
            "quorum needs {needed} of {all} votes: the cluster stops when one node fails. {advice}"
        ));
    }
}

fn check_device(node: &NodeSettings, device: &NetSettings, findings: &mut Findings) {
    let is_member = node.cluster().nodes.iter().any(|member| {
        let mut names = member.written.values().chain(&member.name);
        names.any(|name| name.eq_ignore_ascii_case(&device.host))
    });
    if is_member {
        findings.warning(format!(
            "the quorum device's host {} is a cluster node: both votes are lost when it fails",
            device.host
        ));
    }
    let is_executable = |path: &str| {
        Path::new(path)
            .metadata()
            .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
    };
    for command in device.checks.iter().flat_map(|checks| &checks.commands) {
        if !is_executable(&command.program) {
            findings.warning(format!(
                "quorum.device.heuristics.exec_{} always fails: {} is not an executable file (PATH is \
                 not searched)",
                command.name, command.program
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster_configuration::settings::{LogSettings, Places};

    use super::*;

    /// `quorum` has `;` between its lines.
    fn findings(nodes: u32, quorum: &str) -> Findings {
        let directory = tempfile::tempdir().unwrap();
        let node = |n| format!("node {{;nodeid: {n};name: n{n};ring0_addr: 127.0.0.{n};}};");
        let text = format!(
            "totem {{;version: 2;cluster_name: lab;crypto_cipher: none;}};nodelist {{;{}}};quorum {{;{quorum};}};",
            (1..=nodes).map(node).collect::<String>()
        );
        std::fs::write(directory.path().join("corosync.conf"), text.replace(';', "\n")).unwrap();
        let node = NodeSettings::read(&Places {
            config: directory.path().to_owned(),
            name: Some("n1".to_owned()),
            state: directory.path().to_owned(),
            ocf_root: Default::default(),
            fence_agents: Default::default(),
            ipc_directory: None,
            schema: String::new(),
            watchdog: None,
            log: LogSettings::default(),
        });
        let mut findings = Findings::default();
        check(&node.unwrap(), &mut findings);
        findings
    }

    fn device(net: &str, heuristics: &str) -> String {
        format!(
            "device {{;model: net;net {{;host: q;tls: off;{net};}};heuristics {{;{heuristics};}};}}"
        )
    }

    #[test]
    fn usual_configurations_draw_no_finding() {
        let (plain, checked) = (device("", "mode: off"), device("", "mode: yes;exec_a: /bin/sh"));
        for (nodes, quorum) in [
            (1, ""),
            (3, ""),
            (4, "last_man_standing: 1;last_man_standing_window: 5000"),
            (2, "two_node: 1"),
            (2, "auto_tie_breaker: 1"),
            (2, &plain),
            (2, &checked),
        ] {
            assert_eq!(findings(nodes, quorum), Findings::default(), "{quorum}");
        }
    }

    #[test]
    fn weak_votes_and_keys_without_effect_are_named() {
        for (nodes, quorum, expected) in [
            (2, "", "the cluster stops when one node fails. Set two_node"),
            (3, "expected_votes: 5", "the cluster stops when one node fails"),
            (3, "expected_votes: 7", "will never have it"),
            (3, "expected_votes: 1", "two partitions can both have quorum"),
            (3, "two_node: 1", "but there are 3 nodes"),
            (3, "votes: 2", "quorum.votes has no effect"),
            (3, "auto_tie_breaker: 1", "auto_tie_breaker has been disabled"),
            (4, "auto_tie_breaker: 1;auto_tie_breaker_node: 9", "names no node"),
            (3, "last_man_standing_window: 1", "last_man_standing is off"),
            (3, "device {;votes: 1;}", "quorum.device.votes has no effect"),
            (2, &device("hots: q", ""), "quorum.device.net.hots has no effect"),
            (2, &device("tie_breaker: 9", ""), "names no node"),
            (2, &device("host: n2", ""), "n2 is a cluster node"),
            (2, &device("", "mode: on"), "heuristics.mode has no effect"),
            (2, &device("", "exec_a: /bin/sh"), "heuristics.exec_a has no effect"),
            (2, &device("", "mode: sync;exec_a: /bin/sh;interval: 1000"), "no regular runs"),
            (2, &device("", "mode: on;exec_a: ping q"), "exec_a always fails"),
        ] {
            let found = findings(nodes, quorum);
            let is_named = matches!(found.warnings(), [warning] if warning.contains(expected));
            assert!(is_named && found.errors().is_empty(), "{quorum}: {found:?}");
        }
    }

    #[test]
    fn a_missing_certificate_is_an_error() {
        let found = findings(2, &device("tls: on;tls_file: /nowhere/nssdb", ""));
        let expected = "needs a certificate in /nowhere/nssdb";
        assert!(matches!(found.errors(), [error] if error.contains(expected)), "{found:?}");
    }
}
