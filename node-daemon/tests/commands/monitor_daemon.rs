//! `crm_mon --daemonize` on a running node.

use std::fs;

use rustix::process::{Pid, Signal, kill_process};

use crate::live::{LiveNode, executable};
use crate::surroundings::{wait, without_fencing};

const AGENT: &str = "#!/bin/sh
echo \"$CRM_notify_recipient $CRM_notify_rsc $CRM_notify_task $CRM_notify_desc\" >>\"$0.log\"
";

/// Terminates the daemon, also when the test fails.
struct Daemon(Pid);

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = kill_process(self.0, Signal::TERM);
    }
}

#[test]
fn the_daemon_keeps_its_file_current_and_runs_the_external_agent() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    executable(&home.join("agent"), AGENT).unwrap();
    let node = LiveNode::start(home);
    without_fencing(&node);
    let run = |tool: &str, line: &[&str]| {
        node.tool(tool).current_dir(home).args(line).output().unwrap().status.code()
    };
    let read = |name: &str| fs::read_to_string(home.join(name)).unwrap_or_default();
    assert_eq!(run("crm_mon", &["-d"]), Some(64));
    let line = ["-d", "-p", "pid", "-h", "status.html", "-E", "./agent", "-e", "crew"];
    assert_eq!(run("crm_mon", &line), Some(0));
    let daemon = Daemon(Pid::from_raw(read("pid").trim().parse().unwrap()).unwrap());
    let resource = "<primitive id='latecomer' class='ocf' provider='understudy' type='Demo'/>";
    assert_eq!(run("cibadmin", &["-C", "-o", "resources", "-X", resource]), Some(0));
    wait("the file is not refreshed", || read("status.html").contains("latecomer"));
    assert_eq!(run("crm_mon", &line), Some(73), "a second daemon with the same pid file");
    // The daemon may have subscribed after the first probe, so probes go on until it reports one.
    wait("the agent is not run", || {
        run("crm_resource", &["--refresh", "-r", "latecomer"]);
        read("agent.log").contains("crew latecomer monitor ")
    });
    drop(daemon);
    wait("the daemon does not exit", || !home.join("pid").exists());
}
