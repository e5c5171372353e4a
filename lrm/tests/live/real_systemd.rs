//! Units under a real systemd, on a machine of the lab.

use std::process::Command;

use cluster_lab::Kind;
use lrm::driver::{SystemdConfig, list_units};
use lrm::outcome::{ExecStatus, OcfExit};

use crate::rig::{Rig, is_on_machine, ms, request, shell};
use crate::watch::MONITOR;

/// Installs these units, and waits until systemd is on the bus.
fn rig(units: &[(&str, &str)]) -> Rig {
    for (name, text) in units {
        std::fs::write(format!("/etc/systemd/system/{name}"), text).unwrap();
    }
    shell("systemctl daemon-reload; systemctl start dbus");
    let mut rig = Rig::with(|config, _| config.systemd = SystemdConfig::default());
    rig.until("systemd is on the bus", |_| list_units(&SystemdConfig::default()).is_ok());
    rig
}

/// Runs `systemctl`, while the driver keeps running.
fn systemctl(rig: &mut Rig, arguments: &str) {
    let mut child = Command::new("systemctl").args(arguments.split(' ')).spawn().unwrap();
    rig.until(arguments, |_| child.try_wait().unwrap().is_some());
    assert!(child.wait().unwrap().success(), "{arguments}");
}

#[test]
#[ignore = "needs root and systemd"]
fn units_of_a_real_systemd_live_their_lives() {
    if !is_on_machine(Kind::Systemd) {
        return;
    }
    let units = [
        ("web.service", "[Service]\nType=exec\nExecStart=/bin/sleep 1000\nRestart=always\n"),
        ("slow.service", "[Service]\nExecStartPre=/bin/sleep 4\nExecStart=/bin/sleep 1000\n"),
        (
            "skipped.service",
            "[Unit]\nConditionPathExists=/nonexistent\n[Service]\nExecStart=/bin/sleep 1000\n",
        ),
        ("broken.service", "[Service]\nType=oneshot\nExecStart=/bin/false\n"),
    ];
    let mut rig = rig(&units);

    let listed = list_units(&SystemdConfig::default()).unwrap();
    assert!(["broken", "slow", "web"].iter().all(|name| listed.contains(&name.to_string())));

    rig.register("r", "systemd:web");
    rig.run_expect("r_monitor_0", &[], "Not running/Done");
    rig.run_expect("r_start_0", &[], "OK/Done");
    let overriding = SystemdConfig::default().run_directory.join("web.service.d/50-pacemaker.conf");
    assert!(overriding.exists());
    rig.run_expect("r_monitor_200", &[], "OK/Done");
    // Killed, it is not restarted: the override forbids what the unit file asks for.
    systemctl(&mut rig, "kill web");
    while rig.result("r_monitor_200").outcome.exit != OcfExit::NotRunning {}
    rig.expect("r_monitor_200", "Not running/Done");
    rig.cancel("r_monitor_200").unwrap();
    while rig.result("r_monitor_200").outcome.status != ExecStatus::Cancelled {}
    rig.run_expect("r_start_0", &[], "OK/Done");
    rig.run_expect("r_stop_0", &[], "OK/Done");
    assert!(!overriding.exists());
    rig.run_expect("r_monitor_0", &[], "Not running/Done");

    // A probe during a start waits for its end.
    rig.register("s", "systemd:slow");
    rig.register("probe", "systemd:slow");
    rig.run("s_start_0", &[]);
    rig.until("the start has begun", |_| {
        shell("systemctl show -P ActiveState slow") == "activating\n"
    });
    let mut probe = request("probe_monitor_0", &[]);
    probe.timeout = ms(60_000);
    rig.execute(probe).unwrap();
    let seen = rig.expect("probe_monitor_0", "OK/Done");
    assert!(seen.exec_time >= ms(500), "{:?}", seen.exec_time);
    rig.expect("s_start_0", "OK/Done");
    rig.run_expect("s_stop_0", &[], "OK/Done");

    rig.register("b", "systemd:broken");
    rig.run("b_start_0", &[]);
    let failed = rig.expect("b_start_0", "Error occurred/Error");
    let reason = "broken.service exited with status 1";
    assert_eq!(failed.outcome.reason.as_deref(), Some(reason));

    rig.register("c", "systemd:skipped");
    rig.run("c_start_0", &[]);
    let skipped = rig.expect("c_start_0", "Error occurred/Done");
    assert_eq!(skipped.outcome.reason.as_deref(), Some("inactive"));

    rig.register("n", "systemd:nothing");
    rig.run("n_start_0", &[]);
    let missing = rig.expect("n_start_0", "Not installed/Not installed");
    assert_eq!(missing.outcome.reason.as_deref(), Some("systemd unit nothing not found"));
    rig.run_expect("n_stop_0", &[], "OK/Done");
}

#[test]
#[ignore = "needs root and systemd"]
fn a_unit_is_monitored_early_only_when_it_stays_down() {
    if !is_on_machine(Kind::Systemd) {
        return;
    }
    let web = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nType=exec\nExecStart=/bin/sleep 1000\nExecReload=/bin/true\n\
               ExecStopPost=/bin/sleep 0.1\nRestart=on-abort\n";
    // A restart of web waits for this unit, while web is inactive and has a job.
    let base = "[Unit]\nBefore=web.service\n[Service]\nExecStartPre=/bin/sleep 0.2\nExecStart=/bin/sleep 1000\n";
    let mut rig = rig(&[("web.service", web), ("base.service", base)]);
    // The cluster does not start the unit, so `Restart=` stays in effect.
    systemctl(&mut rig, "start web base");
    rig.register("r", "service:web");
    rig.watch(&[]);
    for harmless in [
        "reload web",
        "restart web base",
        "kill -s KILL web",
        "start web",
        "stop base",
        "daemon-reload",
        "daemon-reexec",
    ] {
        systemctl(&mut rig, harmless);
        rig.expect_no_monitor();
    }
    let config = SystemdConfig::default();
    rig.until("systemd is back on the bus", |_| list_units(&config).is_ok());
    systemctl(&mut rig, "kill -s TERM web");
    rig.expect(MONITOR, "Not running/Done");
}
