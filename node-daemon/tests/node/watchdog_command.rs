//! `watchdog on` and `off`. As in `watchdog.rs`, the device is a file, and `strace` answers its ioctls.

use std::fs;
use std::path::PathBuf;

use cluster_lab::{Daemon, Signal, TIMEOUT, wait_until};

use crate::PROGRAM;
use crate::bed::{Bed, File};

fn device(bed: &Bed, n: u32) -> PathBuf {
    bed.home(n).join("state/simulated-watchdog")
}

fn is_armed(bed: &Bed, n: u32) -> bool {
    let record = fs::read_to_string(bed.home(n).join("state/watchdog.json"));
    record.is_ok_and(|record| !record.contains(r#""armed":null"#))
}

fn start(bed: &Bed, n: u32, ioctl: &str) -> Daemon {
    let strace = "strace -D -f --seccomp-bpf -qq -o /dev/null -e trace=ioctl";
    let program =
        format!("{strace} -P {} -e inject=ioctl:{ioctl} {PROGRAM}", device(bed, n).display());
    bed.spawn(&program, n, "--log-file $LAB_HOME/log")
}

fn until_online(bed: &Bed, count: usize) {
    bed.machine(1).until(&format!(
        "(exec -a cibadmin {PROGRAM} -Q) | grep -c ' join=.member' | grep -x {count}"
    ));
}

fn until_status(bed: &Bed, text: &str) {
    bed.machine(1).until(&format!("grep '{text}' <({PROGRAM} status --all)"));
}

/// A node for each way of answering ioctls.
fn cluster(ioctls: &[&str], quorum: &str) -> (Bed, Vec<Daemon>) {
    let bed = Bed::new();
    let nodes = Vec::from_iter((1..).zip(ioctls).map(|(n, ioctl)| {
        bed.write_key(n, 1);
        bed.write(n, &File { nodes: ioctls.len() as u32, quorum, ..File::default() });
        fs::create_dir_all(bed.home(n).join("state")).unwrap();
        fs::write(device(&bed, n), "").unwrap();
        start(&bed, n, ioctl)
    }));
    until_online(&bed, nodes.len());
    (bed, nodes)
}

#[track_caller]
fn exits(bed: &Bed, status: i32, command: &str, pattern: &str) -> String {
    bed.machine(1).exits(status, &format!("cd $LAB_HOME; {PROGRAM} {command}"), pattern)
}

const WORKS: &str = "retval=0";

#[test]
#[ignore = "needs strace"]
fn two_nodes_without_an_arbiter_are_refused() {
    for (quorum, reason) in
        [("two_node: 1\n", "both sides.*arbiter"), ("", "leaves no quorum.*arbiter")]
    {
        let (bed, _nodes) = cluster(&[WORKS; 2], quorum);
        exits(&bed, 1, "watchdog on --yes", reason);
    }
}

#[test]
#[ignore = "needs strace"]
fn nobody_relies_on_the_watchdogs_unless_all_are_armed() {
    let (bed, _nodes) = cluster(&[WORKS, WORKS, "error=EINVAL"], "");
    exits(&bed, 0, "watchdog off", "is off already");
    exits(&bed, 1, "watchdog on", "(?s)network outage.*paused VM.*not confirmed");
    exits(&bed, 1, "watchdog on --yes", "node3 is not armed: the watchdog refuses a timeout");
    assert!(!exits(&bed, 0, "export -L", "").contains("watchdog-fencing"));
    exits(&bed, 0, "watchdog off --yes", "is off");
    assert!(!is_armed(&bed, 1) && fs::read(device(&bed, 1)).unwrap().ends_with(b"V"));
}

#[test]
#[ignore = "needs strace"]
fn it_stays_on_through_an_apply_and_restarts_and_refuses_a_node_without_a_device() {
    let (bed, nodes) = cluster(&[WORKS; 3], "");
    exits(&bed, 0, "watchdog on --yes", "fenced after 20 s");
    assert!((1..=3).all(|n| is_armed(&bed, n)));
    exits(&bed, 0, "watchdog on --yes --watchdog-timeout 7", "fenced after 14 s");
    fs::write(bed.home(1).join("policy.toml"), "options.cluster-delay = '61s'").unwrap();
    exits(&bed, 0, "apply policy.toml --yes", "");
    exits(&bed, 0, "export -L", "watchdog-fencing = true");
    exits(&bed, 0, "ring remove-node node3 --dry-run", "watchdog cannot fence");

    nodes[2].signal(Signal::KILL);
    nodes[2].wait(TIMEOUT).unwrap();
    fs::write(device(&bed, 3), "").unwrap();
    let third = start(&bed, 3, WORKS);
    wait_until("the next supervisor feeds it", || !fs::read(device(&bed, 3)).unwrap().is_empty());
    third.signal(Signal::TERM);
    assert_eq!((third.wait(TIMEOUT), is_armed(&bed, 3)), (Some(0), false));
    exits(&bed, 1, "watchdog on --yes", "online, including node3");
    exits(&bed, 1, "node fence node3 --yes", "disarmed its watchdog");

    fs::remove_file(device(&bed, 3)).unwrap();
    start(&bed, 3, WORKS).wait(TIMEOUT).expect("it runs without a watchdog");
    assert!(bed.log(3).contains("its watchdog is not armed"));
    bed.machine(3).exits(0, &format!("{PROGRAM} watchdog off --yes"), "start without arming");
    let third = start(&bed, 3, WORKS);
    until_online(&bed, 3);
    until_status(&bed, "watchdog of node3 is not armed");
    exits(&bed, 0, "watchdog off --yes", "is off");
    wait_until("the exemption has ended", || !bed.home(3).join("state/watchdog-off").exists());
    exits(&bed, 1, "watchdog on --yes", "node3 cannot use");
    assert!(third.is_running() && !is_armed(&bed, 2));
}
