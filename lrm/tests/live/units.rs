//! systemd units, on a private bus with a scripted systemd.

use std::io::Write;

use lrm::driver::{SystemdConfig, describe_unit, list_units};
use lrm::metadata::systemd_metadata;
use lrm::outcome::{ExecStatus, OcfExit};

use crate::rig::{Rig, has_program, ms, request};
use crate::scripted_systemd::{Script, ScriptedSystemd};

/// A rig and a systemd with the unit `web`. Without a bus there is neither, and the terminal says so.
pub fn rig_if_there_is_a_bus() -> Option<(Rig, ScriptedSystemd)> {
    if !has_program("dbus-daemon") {
        // Tests that pass do not show what they print by a macro.
        let _ =
            writeln!(std::io::stderr(), "not tried with systemd units: there is no dbus-daemon");
        return None;
    }
    Some(rig())
}

/// A rig and a systemd with the unit `web`.
fn rig() -> (Rig, ScriptedSystemd) {
    rig_with_limit(128)
}

fn rig_with_limit(max_replies: u32) -> (Rig, ScriptedSystemd) {
    let systemd = ScriptedSystemd::start(max_replies).expect("needs dbus-daemon");
    systemd.add("web.service", Script::WELL);
    let address = systemd.address.clone();
    let rig = Rig::with(|config, _| config.systemd.address = Some(address));
    (rig, systemd)
}

/// Plays with a registered resource `r` of that agent.
fn with_unit(agent: &str, play: impl FnOnce(&mut Rig, &mut ScriptedSystemd)) {
    let (mut rig, mut systemd) = rig();
    rig.register("r", agent);
    play(&mut rig, &mut systemd);
}

#[test]
#[ignore = "needs dbus-daemon"]
fn a_unit_starts_runs_and_stops() {
    for agent in ["systemd:web", "service:web"] {
        with_unit(agent, |rig, systemd| {
            let file = rig.scratch.path().join("run/web.service.d/50-pacemaker.conf");
            rig.run_expect("r_monitor_0", &[], "Not running/Done");
            rig.run_expect("r_start_0", &[], "OK/Done");
            assert_eq!(systemd.state("web.service"), "active");
            assert!(std::fs::read_to_string(&file).unwrap().contains("Restart=no"));
            rig.run_expect("r_monitor_0", &[], "OK/Done");
            rig.run_expect("r_status_100", &[], "OK/Done");
            rig.expect("r_status_100", "OK/Done");
            rig.run_expect("r_stop_0", &[], "OK/Done");
            assert!(!file.exists());
            assert_eq!(systemd.state("web.service"), "inactive");
            rig.run_expect("r_monitor_0", &[], "Not running/Done");
        });
    }
}

#[test]
#[ignore = "needs dbus-daemon"]
fn service_is_the_init_script_if_there_is_no_unit_and_prefers_it_if_both_are() {
    let (mut rig, systemd) = rig();
    systemd.add("LSBDummy.service", Script::WELL);
    rig.register("both", "service:LSBDummy");
    rig.run_expect("both_start_0", &[], "OK/Done");
    assert_eq!(systemd.state("LSBDummy.service"), "inactive");
    rig.register("none", "service:nothing");
    rig.run("none_start_0", &[]);
    let result = rig.expect("none_start_0", "Not installed/Not installed");
    let reason = result.outcome.reason.unwrap();
    assert!(reason.ends_with("init.d/nothing: No such file or directory"), "{reason}");
}

#[test]
#[ignore = "needs dbus-daemon"]
fn start_uninstalled_systemd() {
    with_unit("systemd:nothing", |rig, _| {
        rig.run("r_start_0", &[]);
        let result = rig.expect("r_start_0", "Not installed/Not installed");
        assert_eq!(result.outcome.reason.as_deref(), Some("systemd unit nothing not found"));
        rig.run_expect("r_stop_0", &[], "OK/Done");
    });
}

#[test]
#[ignore = "needs dbus-daemon"]
fn monitor_fail_systemd() {
    with_unit("systemd:web", |rig, systemd| {
        rig.run_expect("r_start_0", &[], "OK/Done");
        rig.run_expect("r_monitor_100", &[], "OK/Done");
        systemd.set_state("web.service", "failed");
        while rig.result("r_monitor_100").outcome.exit != OcfExit::NotRunning {}
        let failed = rig.expect("r_monitor_100", "Not running/Done");
        assert_eq!(failed.outcome.reason.as_deref(), Some("failed"));
        rig.cancel("r_monitor_100").unwrap();
        while rig.result("r_monitor_100").outcome.status != ExecStatus::Cancelled {}
        rig.expect_silence("r_monitor", ms(300));
    });
}

#[test]
#[ignore = "needs dbus-daemon"]
fn systemd_stress() {
    let (mut rig, systemd) = rig();
    let names: Vec<String> = (0..25).map(|number| format!("u{number}")).collect();
    for name in &names {
        systemd.add(&format!("{name}.service"), Script::WELL);
        rig.register(name, &format!("systemd:{name}"));
        rig.run(&format!("{name}_start_0"), &[]);
        rig.run(&format!("{name}_monitor_1000"), &[]);
    }
    for name in &names {
        rig.expect(&format!("{name}_start_0"), "OK/Done");
        rig.expect(&format!("{name}_monitor_1000"), "OK/Done");
        rig.run(&format!("{name}_stop_0"), &[]);
    }
    for name in &names {
        rig.expect(&format!("{name}_stop_0"), "OK/Done");
    }
}

#[test]
#[ignore = "needs dbus-daemon"]
fn the_limit_of_the_bus_on_pending_replies_fails_no_monitor() {
    for (max_replies, units) in [(128, 300), (4, 20)] {
        let (mut rig, systemd) = rig_with_limit(max_replies);
        for n in 0..units {
            systemd.add(&format!("u{n}.service"), Script { state: "active", ..Script::WELL });
            rig.register(&format!("u{n}"), &format!("systemd:u{n}"));
        }
        let keys = Vec::from_iter((0..units).map(|n| format!("u{n}_monitor_3600000")));
        for key in &keys {
            rig.run(key, &[]);
        }
        for key in &keys {
            rig.expect(key, "OK/Done");
        }
    }
}

#[test]
#[ignore = "needs dbus-daemon"]
fn an_action_waits_while_systemd_is_off_the_bus() {
    with_unit("service:web", |rig, systemd| {
        rig.run_expect("r_monitor_0", &[], "Not running/Done");
        systemd.disappear();
        rig.run("r_start_0", &[]);
        rig.expect_silence("r_start", ms(300));
        systemd.appear();
        rig.expect("r_start_0", "OK/Done");
    });
}

#[test]
#[ignore = "needs dbus-daemon"]
fn signals_count_only_if_systemd_sent_them() {
    with_unit("systemd:web", |rig, systemd| {
        systemd.add("web.service", Script { job_time: ms(1000), ..Script::WELL });
        rig.run("r_start_0", &[]);
        rig.until("the job is requested", |rig| rig.scratch.path().join("run").exists());
        systemd.signal_from_another_client();
        rig.expect("r_start_0", "OK/Done");
    });
}

#[test]
#[ignore = "needs dbus-daemon"]
fn a_job_that_fails_says_how() {
    let (mut rig, systemd) = rig();
    for (result, expected) in
        [("failed", "Error occurred/Error"), ("timeout", "Error occurred/Timed out")]
    {
        systemd.add("bad.service", Script { job_result: result, ..Script::WELL });
        rig.register("r", "systemd:bad");
        rig.run("r_start_0", &[]);
        let got = rig.expect("r_start_0", expected);
        assert!(got.outcome.reason.unwrap().starts_with("systemd start job for bad.service"));
    }
}

#[test]
#[ignore = "needs dbus-daemon"]
fn a_start_that_leaves_the_unit_inactive_has_failed() {
    let (mut rig, systemd) = rig();
    // As systemd does where a condition of the unit is not met.
    systemd.add("skipped.service", Script { started: "inactive", ..Script::WELL });
    rig.register("r", "systemd:skipped");
    rig.run("r_start_0", &[]);
    let failed = rig.expect("r_start_0", "Error occurred/Done");
    assert_eq!(failed.outcome.reason.as_deref(), Some("inactive"));
    rig.run_expect("r_stop_0", &[], "OK/Done");
}

#[test]
#[ignore = "needs dbus-daemon"]
fn a_start_waits_for_a_unit_that_is_still_on_its_way() {
    let (mut rig, systemd) = rig();
    systemd.add("late.service", Script { started: "activating", ..Script::WELL });
    rig.register("r", "systemd:late");
    rig.run("r_start_0", &[]);
    rig.until("the job is done", |_| systemd.state("late.service") == "activating");
    rig.expect_silence("r_start", ms(200));
    systemd.add("late.service", Script { state: "active", ..Script::WELL });
    rig.expect("r_start_0", "OK/Done");
}

#[test]
#[ignore = "needs dbus-daemon"]
fn a_job_that_is_over_at_once_is_not_missed() {
    let (mut rig, systemd) = rig();
    systemd.add("fast.service", Script { job_time: ms(0), ..Script::WELL });
    rig.register("r", "systemd:fast");
    for _ in 0..20 {
        rig.run_expect("r_start_0", &[], "OK/Done");
        rig.run_expect("r_stop_0", &[], "OK/Done");
    }
}

#[test]
#[ignore = "needs dbus-daemon"]
fn a_probe_of_a_unit_in_transition_waits_for_its_end() {
    with_unit("systemd:web", |rig, systemd| {
        systemd.set_state("web.service", "activating");
        let mut probe = request("r_monitor_0", &[]);
        probe.timeout = ms(60_000);
        rig.execute(probe).unwrap();
        rig.expect_silence("r_monitor", ms(200));
        systemd.set_state("web.service", "active");
        rig.expect("r_monitor_0", "OK/Done");
        systemd.set_state("web.service", "deactivating");
        let mut probe = request("r_monitor_0", &[]);
        probe.timeout = ms(3_000);
        rig.execute(probe).unwrap();
        let late = rig.expect("r_monitor_0", "Error occurred/Timed out");
        assert!(late.outcome.reason.unwrap().starts_with("Investigate reason for timeout"));
    });
}

#[test]
#[ignore = "needs dbus-daemon"]
fn a_bus_that_goes_away_fails_what_waits_and_is_sought_again() {
    with_unit("systemd:web", |rig, systemd| {
        systemd.add("slow.service", Script { job_time: ms(60_000), ..Script::WELL });
        rig.register("s", "systemd:slow");
        rig.run_expect("r_start_0", &[], "OK/Done");
        rig.run("s_start_0", &[]);
        rig.pass(ms(200));
        systemd.kill_bus();
        rig.expect("s_start_0", "Error occurred/Error");
        rig.run("r_monitor_0", &[]);
        let failed = rig.expect("r_monitor_0", "Error occurred/Error");
        assert_eq!(failed.outcome.reason.as_deref(), Some("No DBus connection"));
    });
}

#[test]
#[ignore = "needs dbus-daemon"]
fn a_bus_that_hangs_holds_up_nobody() {
    let scratch = tempfile::tempdir().unwrap();
    let path = scratch.path().join("bus");
    let _never_accepts = std::os::unix::net::UnixListener::bind(&path).unwrap();
    let mut rig = Rig::with(|config, _| {
        config.systemd.address = Some(format!("unix:path={}", path.display()));
    });
    rig.register("r", "systemd:web");
    rig.register("other", "ocf:understudy:Dummy");
    let mut start = request("r_start_0", &[]);
    start.timeout = ms(5_000);
    rig.execute(start).unwrap();
    rig.run_expect("other_start_0", &[], "OK/Done");
    assert!(rig.results_of("r_start").is_empty());
    let late = rig.expect("r_start_0", "Error occurred/Timed out");
    let reason = "start action for systemd unit web did not complete in time";
    assert_eq!(late.outcome.reason.as_deref(), Some(reason));
}

#[test]
#[ignore = "needs dbus-daemon"]
fn an_override_that_cannot_be_written_fails_the_start() {
    with_unit("systemd:web", |rig, _| {
        std::fs::write(rig.scratch.path().join("run"), "a file, no directory").unwrap();
        rig.run("r_start_0", &[]);
        let failed = rig.expect("r_start_0", "Error occurred/Error");
        let reason = "Failed to create systemd override file for web";
        assert_eq!(failed.outcome.reason.as_deref(), Some(reason));
    });
}

#[test]
#[ignore = "needs dbus-daemon"]
fn units_are_listed_and_described() {
    let (_rig, systemd) = rig();
    systemd.add("data.mount", Script::WELL);
    systemd.add("multi-user.target", Script::WELL);
    let config =
        SystemdConfig { address: Some(systemd.address.clone()), ..SystemdConfig::default() };
    assert_eq!(list_units(&config).unwrap(), ["data.mount", "web"]);
    let description = describe_unit(&config, "web").unwrap();
    assert_eq!(description.as_deref(), Some("The unit web.service"));
    assert!(systemd_metadata("web", description.as_deref()).contains("The unit web.service"));
    assert_eq!(describe_unit(&config, "nothing").unwrap(), None);
    let nowhere = SystemdConfig {
        address: Some("unix:path=/nonexistent".into()),
        ..SystemdConfig::default()
    };
    assert!(list_units(&nowhere).is_err());
}
