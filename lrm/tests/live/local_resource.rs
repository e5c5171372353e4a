//! The blocking API on real agents.

use std::time::Duration;

use lrm::outcome::{ExecStatus, OcfExit, Outcome};
use lrm::{LocalResource, ResourceError, ResourceState};

use crate::rig::{SOON, manifest, ms};

fn resource(agent: &str, parameters: &[(&str, &str)]) -> LocalResource {
    let resource = LocalResource::new("r", agent)
        .unwrap()
        .ocf_directory(manifest("agents/resource.d"))
        .ocf_directory(manifest("tests/agents/resource.d"))
        .driver_config(Default::default())
        .timeout(SOON);
    parameters
        .iter()
        .fold(resource, |resource, (name, value)| resource.parameter(name, value).unwrap())
}

#[track_caller]
fn failure<T: std::fmt::Debug>(result: Result<T, ResourceError>) -> Outcome {
    match result {
        Err(ResourceError::Failed { outcome, .. }) => outcome,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_resource_goes_through_all_roles() {
    let scratch = tempfile::tempdir().unwrap();
    let state = scratch.path().join("state");
    let parameters = [("state", "/dev/null/replaced"), ("state", state.to_str().unwrap())];
    let mut database = resource("ocf:understudy:Stateful", &parameters).timeout(Duration::MAX);
    assert_eq!(
        database.promote().unwrap_err().to_string(),
        "promote of r failed: Not running (not running, cannot promote)"
    );
    database.start().unwrap();
    database.promote().unwrap();
    assert_eq!(database.monitor().unwrap(), ResourceState::Promoted);
    database.demote().unwrap();
    assert_eq!(database.monitor().unwrap(), ResourceState::Running);
    std::fs::write(&state, "damaged\n").unwrap();
    assert_eq!(failure(database.monitor()).exit, OcfExit::Error);
    database.stop().unwrap();
    assert_eq!(database.monitor().unwrap(), ResourceState::Stopped);
}

#[test]
fn a_failure_has_bounded_error_output_without_secrets() {
    let secrets = tempfile::tempdir().unwrap();
    std::fs::create_dir(secrets.path().join("r")).unwrap();
    std::fs::write(secrets.path().join("r/pin"), "4711").unwrap();
    std::fs::write(secrets.path().join("r/pin.sign"), cib_text::digest::md5_hex("4711")).unwrap();
    let config =
        lrm::driver::DriverConfig { secrets: Some(secrets.path().into()), ..Default::default() };
    let parameters = [("how", "loud"), ("password", "hunter2"), ("pin", "lrm://")];
    let mut loud = resource("ocf:test:Misbehave", &parameters).driver_config(config);
    for error in [loud.start().unwrap_err(), loud.monitor().unwrap_err()] {
        let text = error.to_string();
        assert!(text.contains("(rejected ****): line 3: cannot log in with **** or ****\n"));
        assert!(text.len() < 17_000 && !format!("{error:?}").contains("hunter2"));
    }
}

#[test]
fn a_missing_agent_is_not_stopped() {
    for agent in ["ocf:test:Missing", "lsb:understudy-missing"] {
        assert_eq!(failure(resource(agent, &[]).monitor()).status, ExecStatus::NotInstalled);
        assert_eq!(failure(resource(agent, &[]).stop()).status, ExecStatus::NotInstalled);
    }
}

#[test]
fn a_hanging_agent_times_out() {
    for timeout in [ms(0), ms(100)] {
        let mut hanging = resource("ocf:test:Misbehave", &[("how", "hang")]).timeout(timeout);
        assert_eq!(failure(hanging.start()).status, ExecStatus::Timeout);
    }
}

#[cfg(feature = "dbus")]
#[test]
#[ignore = "needs dbus-daemon"]
fn a_unit_has_reached_its_state_when_the_call_returns() {
    use crate::scripted_systemd::{Script, ScriptedSystemd};

    let (systemd, scratch) = (ScriptedSystemd::start(128).unwrap(), tempfile::tempdir().unwrap());
    systemd.add("web.service", Script { job_time: ms(300), ..Script::WELL });
    systemd.add("broken.service", Script { started: "failed", ..Script::WELL });
    let mut config = lrm::driver::DriverConfig::default();
    config.systemd.address = Some(systemd.address.clone());
    config.systemd.run_directory = scratch.path().into();
    let unit = |agent| resource(agent, &[]).driver_config(config.clone());

    let mut web = unit("systemd:web");
    web.start().unwrap();
    assert_eq!(systemd.state("web.service"), "active");
    assert_eq!(web.monitor().unwrap(), ResourceState::Running);
    web.stop().unwrap();
    assert_eq!(systemd.state("web.service"), "inactive");
    assert_eq!(web.monitor().unwrap(), ResourceState::Stopped);
    assert!(matches!(web.parameter("port", "80"), Err(ResourceError::UnusedParameter(_))));
    assert_eq!(failure(unit("systemd:broken").start()).exit, OcfExit::Error);
    assert_eq!(failure(unit("systemd:missing").monitor()).status, ExecStatus::NotInstalled);
    assert_eq!(failure(unit("systemd:missing").stop()).status, ExecStatus::NotInstalled);
}
