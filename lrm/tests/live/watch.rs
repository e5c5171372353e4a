//! Event-driven monitors. The monitors recur hourly, so every result after the first was caused by an event.

use std::os::fd::AsRawFd;

use cluster_lab::Kind;
use lrm::driver::{AgentPaths, Driver, DriverConfig};
use lrm::mio::unix::SourceFd;
use lrm::mio::{Events, Interest, Poll, Token};
use lrm::outcome::OcfExit;
use lrm::watch::SETTING;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use crate::rig::{Rig, SOON, id, is_alive, is_on_machine, manifest, ms, needs, shell};

pub const MONITOR: &str = "r_monitor_3600000";

impl Rig {
    /// Requests the hourly monitor of `r`, and waits until it has passed and the resource is watched.
    pub fn watch(&mut self, parameters: &[(&str, &str)]) {
        self.run_expect(MONITOR, parameters, "OK/Done");
        self.until_watched();
    }

    fn until_watched(&mut self) {
        self.until("r is watched", |rig| rig.driver.is_watching(&id("r")));
    }

    pub fn expect_no_monitor(&mut self) {
        self.expect_silence(MONITOR, ms(200));
    }

    /// An agent may miss an exit at first.
    pub fn expect_failure(&mut self) {
        while self.result(MONITOR).outcome.exit == OcfExit::Ok {}
    }

    /// Signals the process on the first line of a file in the scratch directory.
    pub fn signal(&self, file: &str, signal: Signal) {
        kill_process(self.pid(file), signal).unwrap();
    }

    pub fn pid(&self, file: &str) -> Pid {
        Pid::from_raw(self.read(file).lines().next().unwrap().parse().unwrap()).unwrap()
    }

    fn create(&self, file: &str) {
        std::fs::write(self.scratch.path().join(file), "").unwrap();
    }
}

/// Kills the daemon of `ocf:test:Daemon` and its worker when dropped.
struct Started(Pid);

impl Drop for Started {
    fn drop(&mut self) {
        let _ = kill_process_group(self.0, Signal::KILL);
    }
}

fn start(rig: &mut Rig) -> Started {
    rig.register("r", "ocf:test:Daemon");
    rig.run_expect("r_start_0", &[("dir", &rig.dir())], "OK/Done");
    Started(rig.pid("pid"))
}

/// A daemon whose pid file is in the parameter with this name.
fn watched_by(parameter: &str) -> (Rig, Started) {
    let mut rig = Rig::new();
    let daemon = start(&mut rig);
    rig.watch(&[("dir", &rig.dir()), (parameter, &format!("{}/pid", rig.dir()))]);
    (rig, daemon)
}

#[test]
fn the_process_in_a_pid_file_is_watched_and_its_worker_is_not() {
    for parameter in ["pidfile", SETTING] {
        let (mut rig, _daemon) = watched_by(parameter);
        rig.signal("worker", Signal::KILL);
        rig.expect_no_monitor();
        assert!(rig.driver.timeout().is_some_and(|wait| wait > ms(5000)), "no polling");
        rig.signal("pid", Signal::KILL);
        rig.expect(MONITOR, "Not running/Done");
    }
}

#[test]
fn a_monitor_that_misses_the_exit_is_repeated() {
    let (mut rig, _daemon) = watched_by("pid");
    rig.create("stale");
    rig.signal("pid", Signal::KILL);
    rig.expect(MONITOR, "OK/Done");
    rig.expect(MONITOR, "Not running/Done");
}

#[test]
fn an_exit_during_the_first_monitor_is_not_lost() {
    let mut rig = Rig::new();
    let _daemon = start(&mut rig);
    rig.create("hold");
    rig.run(MONITOR, &[("dir", &rig.dir()), ("pid", &format!("{}/pid", rig.dir()))]);
    rig.until("the agent has checked", |rig| rig.scratch.path().join("held").exists());
    rig.signal("pid", Signal::KILL);
    rig.until("the daemon is gone", |rig| !is_alive(&rig.read("pid")));
    std::fs::remove_file(rig.scratch.path().join("hold")).unwrap();
    rig.expect(MONITOR, "OK/Done");
    rig.expect(MONITOR, "Not running/Done");
}

#[test]
fn the_setting_turns_watching_off() {
    let mut rig = Rig::new();
    let _daemon = start(&mut rig);
    let (dir, file) = (rig.dir(), format!("{}/pid", rig.dir()));
    rig.run_expect(MONITOR, &[("dir", &dir), ("pid", &file), (SETTING, "false")], "OK/Done");
    rig.signal("pid", Signal::KILL);
    rig.expect_no_monitor();
}

#[test]
#[ignore = "needs root"]
fn a_daemon_without_a_pid_file_is_found_also_by_the_next_executor() {
    needs("root", rustix::process::geteuid().is_root());
    for restarts in [false, true] {
        let mut rig = Rig::new();
        let config = DriverConfig {
            paths: AgentPaths::below(manifest("tests/agents")),
            journal: Some(rig.scratch.path().join("journal")),
            ..DriverConfig::default()
        };
        rig.driver = Driver::new(config.clone()).unwrap();
        let _daemon = start(&mut rig);
        if restarts {
            rig.driver = Driver::new(DriverConfig::default()).unwrap();
            rig.driver = Driver::new(config).unwrap();
            rig.register("r", "ocf:test:Daemon");
        }
        rig.watch(&[("dir", &rig.dir())]);
        rig.signal("worker", Signal::KILL);
        rig.expect_no_monitor();
        rig.signal("pid", Signal::KILL);
        rig.expect(MONITOR, "Not running/Done");
    }
}

#[test]
#[ignore = "needs root"]
fn a_real_time_daemon_is_watched_and_its_worker_is_not() {
    needs("root", rustix::process::geteuid().is_root());
    let mut rig = Rig::new();
    // The journal's path gives this executor tags of its own.
    let config = DriverConfig {
        paths: AgentPaths::below(manifest("tests/agents")),
        journal: Some(rig.scratch.path().join("journal")),
        ..DriverConfig::default()
    };
    rig.driver = Driver::new(config).unwrap();
    rig.register("r", "ocf:test:Daemon");
    rig.run_expect("r_start_0", &[("dir", &rig.dir()), ("wrapper", "chrt -r 1")], "OK/Done");
    let _daemon = Started(rig.pid("pid"));
    rig.watch(&[("dir", &rig.dir())]);
    rig.signal("worker", Signal::KILL);
    rig.expect_no_monitor();
    rig.signal("pid", Signal::KILL);
    rig.expect(MONITOR, "Not running/Done");
}

#[test]
#[ignore = "needs root and Debian's resource agents"]
fn an_address_is_watched_and_others_are_not() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    shell("ip link add v0 type veth peer name v1; ip link set v0 up; ip link set v1 up");
    let mut rig = crate::debian::rig(&["heartbeat/IPaddr2"], &["ip"]);
    let parameters =
        [("ip", "10.9.8.7"), ("nic", "v0"), ("cidr_netmask", "24"), ("arp_count", "1")];
    rig.register("r", "ocf:heartbeat:IPaddr2");
    rig.run_expect("r_start_0", &parameters, "OK/Done");
    rig.watch(&parameters);

    // More notifications than the socket holds.
    shell(
        "for n in $(seq 500); do echo addr add 10.1.0.1/32 dev v0; echo addr del 10.1.0.1/32 dev v0; done | ip -b -",
    );
    rig.expect_no_monitor();
    shell("ip link set v0 down");
    rig.until("the link is seen to be down", |rig| !rig.driver.is_watching(&id("r")));
    shell("ip link set v0 up");
    rig.until_watched();
    rig.expect_no_monitor();

    shell("ip addr del 10.9.8.7/24 dev v0");
    rig.expect_failure();
}

#[test]
#[ignore = "needs root and Debian's resource agents"]
fn an_address_that_went_with_its_network_is_monitored_when_that_is_back() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let create = "ip link add v0 type veth peer name v1; ip link set v0 up; ip link set v1 up";
    let configure = "ip addr add 10.9.8.1/24 dev v0";
    shell(&format!("{create}; {configure}"));
    let mut rig = crate::debian::rig(&["heartbeat/IPaddr2"], &["ip"]);
    let parameters = [("ip", "10.9.8.7"), ("iflabel", "r"), ("arp_count", "1")];
    rig.register("r", "ocf:heartbeat:IPaddr2");
    for steps in [
        &["ip addr flush dev v0", configure][..],
        &["ip link set v0 down; ip addr flush dev v0", configure, "ip link set v0 up"],
        &["ip link del v0", create, configure],
    ] {
        rig.run_expect("r_start_0", &parameters, "OK/Done");
        rig.watch(&parameters);
        for step in steps {
            rig.expect_no_monitor();
            assert_eq!(rig.driver.processes(), 0, "before {step}");
            shell(step);
        }
        rig.expect(MONITOR, "Not running/Done");
    }
}

#[test]
#[ignore = "needs root and Debian's resource agents"]
fn a_mount_is_watched_from_an_outer_event_loop_and_others_are_not() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = crate::debian::rig(&["heartbeat/Filesystem"], &["mount", "modprobe"]);
    let dir = rig.dir();
    shell(&format!("cd {dir}; mkdir data other; ln -s data link"));
    let directory = format!("{dir}/link/");
    let parameters = [("device", "tmpfs"), ("directory", &directory), ("fstype", "tmpfs")];
    rig.register("r", "ocf:heartbeat:Filesystem");
    rig.run_expect("r_start_0", &parameters, "OK/Done");
    rig.watch(&parameters);
    for change in ["mount -t tmpfs none other", "umount other", "mount -o remount,ro data"] {
        shell(&format!("cd {dir}; {change}"));
        rig.expect_no_monitor();
    }

    let mut outer = Poll::new().unwrap();
    let driver = rig.driver.as_raw_fd();
    outer.registry().register(&mut SourceFd(&driver), Token(0), Interest::READABLE).unwrap();
    shell(&format!("umount {dir}/data"));
    let mut events = Events::with_capacity(1);
    outer.poll(&mut events, Some(SOON)).unwrap();
    assert!(!events.is_empty());
    rig.expect(MONITOR, "Not running/Done");
}
