//! The first process of a machine or a switch, and the control group that systemd needs.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

/// A child that runs a script. The script prints its process id on the host when it is ready, and its standard
/// input is closed when this handle is dropped or this process dies.
#[derive(Debug)]
pub(crate) struct Launcher {
    child: Child,
    pidfd: std::os::fd::OwnedFd,
    pub pid: i32,
}

impl Launcher {
    pub fn start(command: &mut Command) -> Launcher {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the lab needs util-linux");
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let Ok(pid) = line.trim().parse() else {
            let errors = child.wait_with_output().unwrap().stderr;
            let errors = String::from_utf8_lossy(&errors);
            panic!("failed to create a machine (namespaces need root): {line}{errors}");
        };
        let pidfd = pidfd_open(Pid::from_raw(pid).unwrap(), PidfdFlags::empty()).unwrap();
        Launcher { child, pidfd, pid }
    }

    /// Sends the script a line.
    pub fn proceed(&mut self) {
        self.child.stdin.as_mut().unwrap().write_all(b"\n").unwrap();
    }

    pub fn has_exited(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    /// Kills the script, and with it every process of its PID namespace.
    pub fn kill(&self) {
        let _ = pidfd_send_signal(&self.pidfd, Signal::KILL); // it may have exited
    }
}

impl Drop for Launcher {
    fn drop(&mut self) {
        let _ = self.child.wait(); // closes standard input first
    }
}

/// A control group that is removed with its descendants when dropped.
#[derive(Debug)]
pub(crate) struct ControlGroup(pub PathBuf);

impl ControlGroup {
    pub fn create() -> ControlGroup {
        let mounts = fs::read_to_string("/proc/self/mounts").unwrap();
        let mount = mounts.lines().find(|line| line.split(' ').nth(2) == Some("cgroup2"));
        let root = mount.and_then(|line| line.split(' ').nth(1)).expect("systemd needs cgroup2");
        let path = Path::new(root).join(format!("understudy-lab-{:x}", fastrand::u64(..)));
        fs::create_dir(&path).unwrap();
        ControlGroup(path)
    }
}

impl Drop for ControlGroup {
    fn drop(&mut self) {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).filter(|path| path.is_dir()).map(Self).for_each(drop);
        let _ = fs::remove_dir(&self.0);
    }
}
