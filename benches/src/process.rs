//! Whole processes compared: time and memory as the operating system accounts them.

use cluster_lab::Machine;
use rustix::process::{Pid, Signal, kill_process};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use std::fs::File;
use std::os::fd::AsFd;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;
use wait4::Wait4;

/// What a finished process used.
#[derive(Debug, Clone, Copy)]
pub struct Usage {
    /// User and system time in seconds.
    pub cpu: f64,
    /// Peak resident memory in MiB.
    pub peak_mib: f64,
    /// How it exited.
    pub status: ExitStatus,
}

/// Runs a command to its end; its output is thrown away.
pub fn usage(command: &mut Command) -> std::io::Result<Usage> {
    let child = command.stdout(Stdio::null()).stderr(Stdio::null()).stdin(Stdio::null()).spawn()?;
    let done = child.wait4()?;
    Ok(Usage {
        cpu: (done.rusage.utime + done.rusage.stime).as_secs_f64(),
        peak_mib: done.rusage.maxrss as f64 / (1024.0 * 1024.0),
        status: done.status,
    })
}

/// Medians of several runs.
pub fn median(runs: usize, command: &mut dyn FnMut() -> Command) -> std::io::Result<Usage> {
    let mut all = Vec::new();
    for _ in 0..runs.max(1) {
        all.push(usage(&mut command())?);
    }
    let middle = |pick: fn(&Usage) -> f64| {
        let mut values: Vec<f64> = all.iter().map(pick).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    Ok(Usage { cpu: middle(|u| u.cpu), peak_mib: middle(|u| u.peak_mib), ..all[0] })
}

/// Median of the elapsed seconds of several runs.
pub fn wall(runs: usize, command: &mut dyn FnMut() -> Command) -> std::io::Result<f64> {
    let mut all = Vec::new();
    for _ in 0..runs.max(1) {
        let started = std::time::Instant::now();
        usage(&mut command())?;
        all.push(started.elapsed().as_secs_f64());
    }
    all.sort_by(f64::total_cmp);
    Ok(all[all.len() / 2])
}

/// Pauses a node. Unlike [`Machine::set_paused`], this does not search for processes while the time runs.
pub fn pause(node: &Machine, time: Duration) {
    let pids = Vec::from_iter(node.processes().iter().filter_map(|it| Pid::from_raw(it.pid)));
    let signal = |signal| pids.iter().for_each(|pid| _ = kill_process(*pid, signal));
    signal(Signal::STOP);
    std::thread::sleep(time);
    signal(Signal::CONT);
}

/// Moves this thread to the network namespace of a process.
pub fn enter_network(pid: i32) -> std::io::Result<()> {
    let namespace = File::open(format!("/proc/{pid}/ns/net"))?;
    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}
