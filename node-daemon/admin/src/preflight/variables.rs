//! Pacemaker's `PCMK_` variables: which of them work, and which values they take.

use cib_model::scalar::parse_boolean;
use cpg::configuration::Facility;

use super::{Environment, Findings};

/// Which daemon reads the variables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Daemon {
    /// `node-daemon run`.
    Cluster,
    /// `node-daemon remote`.
    Remote,
}

enum Support {
    /// It works with the values that the function accepts and the text describes.
    Works(fn(&str) -> bool, &'static str),
    /// It has no effect, for this reason. The node behaves as with the values in the list.
    NoEffect(&'static [&'static str], &'static str),
}

use Support::{NoEffect, Works};

const ANY: Support = Works(|_| true, "");
const OFF: &[&str] = &["no", "false", "off", "0"];

/// How a daemon treats the variable `PCMK_<name>`; nothing if Pacemaker has no such variable.
fn support(name: &str, daemon: Daemon) -> Option<Support> {
    let is_remote = daemon == Daemon::Remote;
    Some(match name {
        "logfile" | "authkey_location" | "tls_priorities" => ANY,
        "logfacility" if is_remote => Works(
            |value| value == "none" || Facility::from_name(value).is_some(),
            "daemon, user, local0 to local7, or none",
        ),
        "logfacility" => Works(
            |value| Facility::from_name(value).is_some(),
            "daemon, user or local0 to local7; `to_syslog: no` in corosync.conf turns syslog off",
        ),
        "node_start_state" => Works(
            |value| value == "default" || standby(value).is_some(),
            "default, standby or online",
        ),
        "node_action_limit" => Works(|value| value.parse::<u32>().is_ok(), "a whole number"),
        "fail_fast" => Works(|value| parse_boolean(value).is_some(), "yes or no"),
        "panic_action" => Works(
            |value| ["reboot", "crash", "off"].contains(&value.trim_start_matches("sync-")),
            "reboot, crash or off, each also with the prefix sync-; the default, reboot, applies",
        ),
        "remote_port" | "remote_address" if is_remote => ANY,
        "remote_port" => {
            NoEffect(&["3121"], "set the parameter `port` of each connection resource")
        }
        // It has none on a cluster node of Pacemaker either, and the file is often the same on all nodes.
        "remote_address" => ANY,
        "cluster_type" => NoEffect(&["corosync"], "there is only one messaging layer"),
        "debug" => NoEffect(OFF, "use `debug: on` in corosync.conf, or --log-level"),
        "logpriority" => NoEffect(&["notice"], "use `syslog_priority` in corosync.conf"),
        "stderr" if is_remote => ANY,
        "stderr" => NoEffect(OFF, "use `to_stderr: yes` in corosync.conf"),
        "logfile_mode" => NoEffect(&["0660", "660"], "a new log file gets mode 0660"),
        "blackbox" | "trace_blackbox" => NoEffect(OFF, "there is no flight recorder"),
        "trace_functions" | "trace_files" | "trace_formats" | "trace_tags" => {
            NoEffect(&[], "use `debug: trace` in corosync.conf")
        }
        "ca_file" | "cert_file" | "key_file" | "crl_file" => NoEffect(
            &[],
            "remote nodes are authenticated with the shared key, not with certificates",
        ),
        "dh_min_bits" | "dh_max_bits" => NoEffect(&[], "use PCMK_tls_priorities"),
        "ipc_type" | "ipc_buffer" => NoEffect(&[], "the transport and its buffer size are fixed"),
        "schema_directory" | "remote_schema_directory" => NoEffect(&[], "the schemas are built in"),
        "valgrind_enabled" | "callgrind_enabled" => {
            NoEffect(OFF, "subsystems are not run in valgrind")
        }
        _ => return None,
    })
}

/// Variables that a stack sets for its own child processes. They are no settings.
const INTERNAL: [&str; 9] = [
    "service",
    "respawned",
    "mcp",
    "quorum_type",
    "watchdog",
    "use_logd",
    "LOGFILE",
    "LOGFACILITY",
    "DEBUGLOG",
];

/// Whether a value of `PCMK_node_start_state` puts the node into standby, or takes it out.
pub fn standby(start_state: &str) -> Option<bool> {
    match start_state.to_ascii_lowercase().as_str() {
        "standby" => Some(true),
        "online" => Some(false),
        _ => None,
    }
}

/// Warns about each variable that has no effect.
pub fn check(environment: &Environment, daemon: Daemon, findings: &mut Findings) {
    environment.check_files(findings);
    for (variable, value) in environment.iter() {
        if let Some(reason) = why_ignored(variable, value, environment, daemon) {
            findings.warning(format!("{variable} has no effect: {reason}"));
        }
    }
}

fn why_ignored(
    variable: &str,
    value: &str,
    environment: &Environment,
    daemon: Daemon,
) -> Option<String> {
    if let Some(name) = variable.strip_prefix("HA_") {
        let modern = format!("PCMK_{name}");
        let is_needed = support(name, daemon).is_some() && environment.get(&modern).is_none();
        return is_needed.then(|| format!("the prefix HA_ is not read; write {modern}"));
    }
    let name = variable.strip_prefix("PCMK_").filter(|name| !INTERNAL.contains(name))?;
    match support(name, daemon) {
        None => Some("there is no such variable".to_owned()),
        Some(Works(accepts, values)) => {
            (!accepts(value)).then(|| format!("{value:?} is not valid; use {values}"))
        }
        Some(NoEffect(defaults, reason)) => {
            let is_default = defaults.iter().any(|default| default.eq_ignore_ascii_case(value));
            (!is_default).then(|| reason.to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(variable: &str, value: &str, daemon: Daemon) -> Vec<String> {
        let mut findings = Findings::default();
        check(&Environment::from_iter([(variable, value)]), daemon, &mut findings);
        findings.warnings().to_vec()
    }

    #[test]
    fn a_variable_works_or_is_named() {
        let cases = [
            ("PCMK_node_start_state", "standby", None),
            ("PCMK_node_start_state", "standbye", Some("use default, standby or online")),
            ("PCMK_node_action_limit", "4", None),
            ("PCMK_node_action_limit", "-1", Some("a whole number")),
            ("PCMK_panic_action", "sync-crash", None),
            ("PCMK_cert_file", "/etc/node.pem", Some("not with certificates")),
            ("PCMK_cert_file", "", None),
            ("PCMK_debug", "No", None),
            ("PCMK_debug", "pacemaker-controld", Some("debug: on")),
            ("PCMK_remote_port", "3122", Some("parameter `port`")),
            ("PCMK_fial_fast", "yes", Some("no such variable")),
            ("HA_fail_fast", "yes", Some("write PCMK_fail_fast")),
            ("PCMK_service", "pacemakerd", None),
            ("HA_RSCTMP", "/run/agents", None),
        ];
        for (variable, value, expected) in cases {
            let found = warnings(variable, value, Daemon::Cluster);
            match expected {
                None => assert_eq!(found, [""; 0], "{variable}={value}"),
                Some(text) => assert!(
                    found.len() == 1 && found[0].starts_with(variable) && found[0].contains(text),
                    "{variable}={value}: {found:?}"
                ),
            }
        }
        assert_eq!(warnings("PCMK_remote_port", "3122", Daemon::Remote), [""; 0]);
    }

    /// Where Pacemaker is installed, its settings file lists the variables in comments.
    #[test]
    fn every_variable_of_the_installed_pacemaker_is_known() {
        let text = std::fs::read_to_string("/etc/default/pacemaker").unwrap_or_default();
        let listed = text.lines().filter_map(|line| line.strip_prefix("# PCMK_")?.split_once('='));
        for (name, _) in listed.chain([("debug", "no")]) {
            assert!(support(name, Daemon::Cluster).is_some(), "PCMK_{name}");
        }
    }
}
