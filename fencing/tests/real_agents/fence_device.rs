//! The blocking API on real agents.

use std::time::Duration;

use fencing::{FenceDevice, FenceDeviceError};
use tempfile::TempDir;

use crate::lone::{SECRET, watch_the_log};

fn scripted(body: &str) -> (FenceDevice, TempDir) {
    watch_the_log();
    let directory = tempfile::tempdir().unwrap();
    crate::misbehaving::agent(directory.path(), "fence_test", body);
    let device = FenceDevice::new("fence_test").unwrap().agent_directory(directory.path());
    (device.parameter("passwd", SECRET), directory)
}

#[test]
fn only_the_mapped_port_is_switched() {
    let ports = tempfile::tempdir().unwrap();
    std::fs::create_dir(ports.path().join("7")).unwrap();
    let mut device = FenceDevice::new("fence_pidfile")
        .unwrap()
        .agent_directory(concat!(env!("CARGO_MANIFEST_DIR"), "/agents"))
        .parameter("pid_directory", ports.path().to_str().unwrap())
        .parameter("pcmk_host_map", "bert:7")
        .timeout(Duration::MAX);
    let is_off = || ports.path().join("7/off").exists();
    device.monitor().unwrap();
    let error = device.off("carl").unwrap_err();
    assert!(matches!(error, FenceDeviceError::UnknownTarget(_)) && !is_off(), "{error}");
    for power_on in [FenceDevice::on, FenceDevice::reboot] {
        device.off("bert").unwrap();
        assert!(is_off());
        power_on(&mut device, "bert").unwrap();
        assert!(!is_off());
    }
}

#[test]
fn a_failure_has_the_error_output_without_secrets() {
    let (mut device, _directory) = scripted("echo \"login refused: $stdin\" >&2; exit 1");
    assert!(!format!("{device:?}").contains(SECRET));
    let (monitor, list) = (device.monitor(), device.off("bert"));
    let off = device.parameter("pcmk_host_list", "bert").off("bert");
    for error in [monitor, list, off].map(Result::unwrap_err) {
        assert!(matches!(error, FenceDeviceError::Failed { .. }), "{error}");
        assert!(error.to_string().contains("login refused"), "{error}");
        assert!(!format!("{error} {error:?}").contains(SECRET));
    }
}

#[test]
fn a_hanging_agent_times_out() {
    for check in ["none", "dynamic-list"] {
        let (device, _directory) = scripted("sleep 1000");
        let mut device = device.parameter("pcmk_host_check", check).timeout(Duration::ZERO);
        let error = device.off("bert").unwrap_err();
        assert!(matches!(error, FenceDeviceError::Timeout { .. }), "{check}: {error}");
    }
}

#[test]
fn a_missing_agent_or_action_and_the_watchdog_are_refused() {
    let (mut device, directory) = scripted("exit 0");
    assert!(matches!(device.on("bert"), Err(FenceDeviceError::Unsupported(_))));
    let off = |agent| FenceDevice::new(agent)?.agent_directory(directory.path()).off("bert");
    assert!(matches!(off("fence_missing"), Err(FenceDeviceError::AgentMissing(_))));
    assert!(matches!(off("fence_watchdog"), Err(FenceDeviceError::Failed { .. })));
    assert!(matches!(off("fence_heuristics_ping"), Err(FenceDeviceError::Unsupported(_))));
}

#[test]
fn parameters_that_leave_the_target_running_are_refused() {
    let fence = |name, value| {
        let (device, _directory) = scripted("exit 0");
        let mut device = device.parameter("pcmk_host_list", "bert").parameter(name, value);
        [device.off("bert"), device.reboot("bert")]
    };
    let spellings = ["status", "Status", " on ", "\"ON\"", "enable", "list-status", "meta-data"];
    let others = [
        ("pcmk_reboot_action", "Monitor"),
        (" action", "status"),
        ("Action", "on"),
        ("option", "status"),
        ("help", "1"),
        ("version", "True"),
        ("pcmk_host_argument", "action"),
    ];
    for (name, value) in spellings.map(|it| ("pcmk_off_action", it)).into_iter().chain(others) {
        for result in fence(name, value) {
            assert!(matches!(result, Err(FenceDeviceError::Ineffective(_))), "{name}={value}");
        }
    }
    // The fencer ignores `action=status`.
    for (name, value) in [("pcmk_off_action", "poweroff"), ("action", "status"), ("help", "0")] {
        assert!(fence(name, value).iter().all(Result::is_ok), "{name}={value}");
    }
}

#[test]
#[ignore = "needs Debian's fence agents and ipmi_sim"]
fn fence_dummy_is_switched_on_and_off() {
    let directory = tempfile::tempdir().unwrap();
    let status = directory.path().join("status");
    let mut device = FenceDevice::new("fence_dummy")
        .unwrap()
        .parameter("pcmk_host_list", "bert")
        .parameter("status_file", status.to_str().unwrap());
    device.on("bert").unwrap();
    assert_eq!(std::fs::read_to_string(&status).unwrap(), "on");
    device.off("bert").unwrap();
    assert_eq!(std::fs::read_to_string(&status).unwrap(), "off");
}
