//! Linux-HA plugins, through a stand-in for `stonith` and through cluster-glue's own.

use std::fs;
use std::path::Path;
use std::process::Command;

use fencing::agent::Action;
use fencing::outcome::{ExecutionStatus, exit};
use fencing::process::{AGENT_DIRECTORY, installed_plugins};
use fencing::secret::Parameters;

use crate::lone::{Lone, SECRET};

/// Records its arguments and two variables, and exits with the status in a third.
const STONITH: &str = r#"#!/bin/sh
echo "$* [$passwd] [$port]" >>"${0%/*}/calls"
echo "password $passwd" >&2
case $* in *-l) echo "$hostlist" ;; -L) printf 'null\nexternal/lab\n../x\n' ;; esac
exit "${status:-0}"
"#;

fn directory() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    // Written by a child: while this process has the file open, other tests' children inherit it,
    // and it cannot be executed.
    let write = r#"printf %s "$1" >"$0" && chmod +x "$0""#;
    let path = directory.path().join("stonith");
    let written = Command::new("sh").args(["-c", write]).arg(path).arg(STONITH).status();
    assert!(written.unwrap().success());
    directory
}

fn calls(directory: &Path) -> Vec<String> {
    let text = fs::read_to_string(directory.join("calls")).unwrap_or_default();
    text.lines().map(|line| line.replace(SECRET, "secret")).collect()
}

#[test]
fn every_action_runs_through_stonith_with_the_parameters_in_its_environment() {
    let directory = directory();
    let mut lone = Lone::new(directory.path());
    let parameters = Parameters::new().with("hostlist", "n2").with("passwd", SECRET);
    lone.device("d", "external/lab", parameters.with("pcmk_host_argument", "port"));
    for action in [Action::Reboot, Action::Off, Action::On] {
        assert!(lone.fence(action, "n2", 60).is_ok(), "{action}");
    }
    assert_eq!(lone.fence(Action::Off, "n3", 60).status, ExecutionStatus::NoFenceDevice);
    let report = lone.execute("d", Action::Status, Some("n2"), 60);
    assert!(report.outcome.is_ok() && !report.error_output.contains(SECRET));
    let expected = ["-l", "-T reset n2", "-T off n2", "-T on n2", "-S"];
    let expected = expected.map(|action| format!("-t external/lab -E {action} [secret] []"));
    assert_eq!(calls(directory.path()), expected);
}

#[test]
fn a_failure_of_stonith_is_not_taken_for_a_target_that_is_off() {
    let directory = directory();
    let mut lone = Lone::new(directory.path());
    let parameters = Parameters::new().with("status", "2").with("pcmk_status_retries", "1");
    lone.device("d", "external/lab", parameters);
    assert_eq!(lone.execute("d", Action::Status, Some("n2"), 60).outcome.exit, exit::ERROR);
}

#[test]
fn a_target_that_is_an_option_or_shell_syntax_does_not_reach_stonith() {
    let directory = directory();
    let mut lone = Lone::new(directory.path());
    let parameters = Parameters::new().with("pcmk_host_check", "none");
    lone.device("d", "external/lab", parameters.with("pcmk_off_retries", "1"));
    for target in ["-S", "n2;true", "n2 n3", "a=b"] {
        assert!(!lone.fence(Action::Off, target, 60).is_ok(), "{target}");
    }
    assert_eq!(calls(directory.path()), [""; 0]);
}

#[test]
fn plugins_are_listed_by_stonith() {
    let names = |path| installed_plugins(path).iter().map(ToString::to_string).collect::<Vec<_>>();
    let directory = directory();
    assert_eq!(names(directory.path()), ["external/lab", "null"]);
    assert_eq!(names(Path::new("/nonexistent")), [""; 0]);
}

#[test]
#[ignore = "needs cluster-glue (tests/install-agents.sh)"]
fn the_null_plugin_of_cluster_glue_fences_its_hosts() {
    let directory = Path::new(AGENT_DIRECTORY);
    assert!(installed_plugins(directory).iter().any(|name| name.as_str() == "external/ipmi"));
    let mut lone = Lone::new(directory);
    lone.device("d", "null", Parameters::new().with("hostlist", "n2 n3"));
    assert!(lone.execute("d", Action::Monitor, None, 60).outcome.is_ok());
    assert!(lone.fence(Action::Reboot, "n3", 60).is_ok());
    assert_eq!(lone.fence(Action::Reboot, "n4", 60).status, ExecutionStatus::NoFenceDevice);
    let parameters = Parameters::new().with("pcmk_host_list", "n5").with("pcmk_off_retries", "1");
    lone.device("missing", "external/no-such-plugin", parameters);
    assert!(!lone.fence(Action::Off, "n5", 60).is_ok());
}
