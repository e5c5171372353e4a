//! A machine: its power, disk and processes.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};

use crate::lab::Shared;
use crate::launcher::{ControlGroup, Launcher};
use crate::{Daemon, Outcome, Process, Signal, Switch, lock, now, wait_until};

const PATH: &str = "/usr/sbin:/usr/bin:/sbin:/bin";

/// Stands in for a PID namespace: when its input closes, it kills the processes that have inherited the variable
/// `$1`. A process has no environment during `exec`, so it takes two searches without a match.
const REAPER: &str = r#"echo $$; cat; empty=0
while [ $empty -lt 2 ]; do
    pids=$(grep -lszxF "$1" /proc/[0-9]*/environ | cut -d/ -f3)
    if [ -z "$pids" ]; then empty=$((empty + 1)); else empty=0; kill -KILL $pids 2>/dev/null; fi
done"#;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Only an address in `127.0.0.0/8` and a set of processes. It uses the host's files, and needs no root.
    Loopback,
    /// Its own namespaces, and a copy-on-write view of the host's disk. Nothing runs after a boot.
    Light,
    /// The same, with systemd as its first process.
    Systemd,
    /// Its own kernel with systemd, a watchdog, one link, and the disks `SHARED-DISK` and `LOCAL-DISK` in
    /// `/dev/disk/by-id`. The host sees neither its files nor its processes.
    Vm,
}

/// A handle to a machine, which may be on or off.
#[derive(Debug, Clone)]
pub struct Machine {
    name: String,
    number: usize,
    kind: Kind,
    shared: Arc<Shared>,
    boot: Arc<Mutex<Option<Boot>>>,
}

#[derive(Debug)]
struct Boot {
    launcher: Launcher,
    _group: Option<ControlGroup>,
}

/// Inherits nothing, such as the host's `SBD_WATCHDOG_DEV`.
pub(crate) fn clean_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env_clear().envs([("PATH", PATH), ("LC_ALL", "C.UTF-8"), ("TZ", "UTC")]);
    command
}

impl Machine {
    pub(crate) fn new(shared: Arc<Shared>, name: &str, number: usize, kind: Kind) -> Machine {
        let machine = Machine { name: name.into(), number, kind, shared, boot: Arc::default() };
        fs::create_dir_all(machine.folder().join("bin")).unwrap();
        if matches!(kind, Kind::Light | Kind::Systemd) {
            machine.on_disk(r#"mkdir -p "$0"; mount -t tmpfs -o size=4g,mode=755 disk "$0""#);
        }
        machine
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its position in the lab, from 1.
    pub fn number(&self) -> usize {
        self.number
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    pub fn address(&self) -> String {
        self.address_on(0)
    }

    pub fn address_on(&self, link: usize) -> String {
        let network = if self.kind == Kind::Loopback { "127.0" } else { "10.78" };
        format!("{network}.{link}.{}", self.number)
    }

    /// Its part of the lab's folder, with its logs. `bin` there is first on its `PATH`.
    pub fn folder(&self) -> PathBuf {
        self.shared.folder.join(&self.name)
    }

    pub(crate) fn switch(&self) -> &Switch {
        self.shared.switch()
    }

    /// The host's id of its first process, if it is on.
    pub fn pid(&self) -> Option<i32> {
        lock(&self.boot).as_ref().map(|boot| boot.launcher.pid)
    }

    pub fn is_on(&self) -> bool {
        self.pid().is_some()
    }

    /// Does nothing if it is on. Does not wait for systemd: see [`Machine::wait_for_boot`].
    pub fn power_on(&self) {
        let mut boot = lock(&self.boot);
        if boot.is_none() {
            fs::create_dir_all(self.folder().join("powered")).unwrap();
            let _ = fs::remove_file(self.folder().join("unplugged"));
            *boot = Some(self.launch());
        }
    }

    fn launch(&self) -> Boot {
        if self.kind == Kind::Loopback {
            let mut command = clean_command("sh");
            command.args(["-c", REAPER, "sh", &self.marker()]).process_group(0);
            return Boot { launcher: Launcher::start(&mut command), _group: None };
        }
        if self.kind == Kind::Vm {
            return Boot { launcher: self.launch_vm(), _group: None };
        }
        let group = (self.kind == Kind::Systemd).then(ControlGroup::create);
        // A session of its own gives each machine an equal share of the CPU.
        let mut command = self.switch().enter(&["--mount", "--pid"], "setsid");
        if let Some(group) = &group {
            command.args(["sh", "-ec", r#"echo 0 >"$0/cgroup.procs"; exec "$@""#]).arg(&group.0);
        }
        command.args("unshare --fork --net --mount --uts --ipc --pid --cgroup sh".split(' '));
        command.arg(self.shared.folder.join(".scripts/boot.sh"));
        let kind = if group.is_some() { "systemd" } else { "light" };
        command.args([&self.name, &self.number.to_string(), kind]).arg(&self.shared.folder);
        let mut launcher = Launcher::start(command.args(&self.shared.host_folders));
        (0..self.switch().links).for_each(|link| self.connect(launcher.pid, link));
        launcher.proceed();
        Boot { launcher, _group: group }
    }

    /// Waits until systemd has started all units.
    #[track_caller]
    pub fn wait_for_boot(&self) {
        wait_until(&format!("{} has booted", self.name), || {
            matches!(self.sh("systemctl is-system-running").stdout.trim(), "running" | "degraded")
        });
    }

    /// Kills all of its processes, and returns the time just before. Its disk loses nothing.
    pub fn power_off(&self) -> u128 {
        let mut boot = lock(&self.boot);
        let before = now();
        self.halt(&mut boot);
        before
    }

    /// A power loss as its peers see it. The links go first, because the host's kernel would close the machine's
    /// connections and reject its datagrams.
    pub fn cut_power(&self) {
        self.set_links(false);
        self.power_off();
    }

    /// Its management board stops answering until the next boot.
    pub fn unplug_board(&self) {
        fs::write(self.folder().join("unplugged"), "").unwrap();
    }

    /// A power loss that includes its management board.
    pub fn pull_plug(&self) {
        self.unplug_board();
        self.cut_power();
    }

    /// Powers it off if it has shut down or reset itself, and returns whether it has.
    pub(crate) fn reap(&self) -> bool {
        let Ok(mut boot) = self.boot.try_lock() else { return false };
        let exited = boot.as_mut().is_some_and(|boot| boot.launcher.has_exited());
        if exited {
            self.halt(&mut boot);
        }
        exited
    }

    fn halt(&self, boot: &mut Option<Boot>) {
        let Some(boot) = boot.take() else { return };
        // First, because a takeover can be faster than this function, and would then look like an overlap.
        let memory = self.folder().join("unpowered");
        fs::rename(self.folder().join("powered"), &memory).unwrap();
        if self.kind != Kind::Loopback {
            boot.launcher.kill();
        }
        drop(boot);
        fs::remove_dir_all(memory).unwrap();
        self.shared.agents.power_lost(&self.name);
        if self.kind != Kind::Loopback {
            // Closing sockets keep the network namespace alive, and it would answer for its addresses.
            self.change_ports("del", |_| String::new());
        }
    }

    fn on_disk(&self, script: &str) {
        let disk = self.shared.folder.join(".disks").join(&self.name);
        Outcome::of(self.switch().enter(&["--mount"], "sh").args(["-ec", script]).arg(disk))
            .unwrap();
    }

    /// Where the host sees the files that the machine has written to its disk.
    pub fn disk_changes(&self) -> PathBuf {
        let (switch, lab) = (self.switch().pid(), self.shared.folder.display());
        format!("/proc/{switch}/root{lab}/.disks/{}/changes", self.name).into()
    }

    /// Makes writes that need more space fail, or succeed again.
    pub fn set_disk_full(&self, full: bool) {
        // The size cannot go below what is in use, which may grow in between.
        self.on_disk(if full {
            r#"mount -o "remount,size=$(($(df -k --output=used "$0" | tail -n 1) + 16384))k" "$0"
               ! cat /dev/zero >"$0/filler""#
        } else {
            r#"rm -f "$0/filler"; mount -o remount,size=4g "$0""#
        });
    }

    /// Powers it off, and gives it the disk of a new machine.
    pub fn replace_disk(&self) {
        self.power_off();
        self.on_disk(r#"rm -r "$0/changes" "$0/work""#);
    }

    fn marker(&self) -> String {
        format!("LAB_HOME={}", self.folder().display())
    }

    /// A command on this machine. If the machine is off, the command fails.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = match (self.pid(), self.kind) {
            (None, _) => {
                let mut command = clean_command("sh");
                command.args(["-c", "echo $LAB_MACHINE is off >&2; exit 255"]).arg(program);
                command
            }
            (Some(_), Kind::Loopback) => clean_command(program),
            (Some(pid), Kind::Vm) => self.vm_command(pid, program),
            (Some(pid), _) => {
                let mut command = clean_command("nsenter");
                command.arg(format!("--target={pid}")).env("HOME", "/root");
                command.args("--mount --uts --ipc --net --pid --cgroup".split(' ')).arg(program);
                command
            }
        };
        let folder = self.folder();
        if self.kind == Kind::Loopback {
            command.env("UNDERSTUDY_IPC_DIRECTORY", folder.join("state"));
        }
        command.env("PATH", format!("{}/bin:{PATH}", folder.display()));
        command.env("LAB_MACHINE", &self.name).env("LAB_HOME", folder);
        command
    }

    /// A command in its network, with the host's files and processes. The program is the caller's own child, and
    /// survives a power loss.
    pub fn network_command(&self, program: impl AsRef<OsStr>) -> Command {
        let target = format!("--target={}", self.pid().expect("the machine is off"));
        let mut command = clean_command("nsenter");
        command.args([&target, "--net"]).arg(program);
        command
    }

    /// Runs a script with `bash -e`.
    pub fn sh(&self, script: &str) -> Outcome {
        Outcome::of(self.command("bash").args(["-ec", script]))
    }

    /// Runs a script that must succeed, and returns its standard output.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        self.sh(script).unwrap()
    }

    /// Writes a file, and creates its folder.
    #[track_caller]
    pub fn write(&self, path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
        let mut command = self.command("sh");
        command.args(["-ec", r#"mkdir -p "${0%/*}"; cat >"$0""#]).arg(path.as_ref());
        Outcome::with_input(&mut command, content.as_ref()).unwrap();
    }

    /// Where the host sees a file of the running machine. Absolute symbolic links resolve on the host.
    pub fn host_path(&self, path: impl AsRef<Path>) -> PathBuf {
        let pid = self.pid().expect("the machine is off");
        format!("/proc/{pid}/root{}", path.as_ref().display()).into()
    }

    /// Starts one shell command in the background.
    #[track_caller]
    pub fn spawn(&self, name: &str, line: &str) -> Daemon {
        let daemon = self.daemon(name);
        let _ = fs::remove_file(daemon.file("status"));
        // The output pipe stays open until the pid file exists.
        let start = format!(r#"echo $$ >"$0"; exec 3>&-; exec {line}"#);
        let watch = r#"(exec 3>&1 >>"$1" 2>&1; exec env --default-signal sh -c "$0" "$2") &
                       exec >/dev/null 2>&1; wait $!; echo $? >"$3""#;
        let mut command = self.command("setsid");
        command.args(["--fork", "sh", "-c", watch, &start]);
        command.args([daemon.log_file(), daemon.file("pid"), daemon.file("status")]);
        Outcome::of(&mut command).unwrap();
        daemon
    }

    /// The program that was last spawned under this name.
    pub fn daemon(&self, name: &str) -> Daemon {
        Daemon { machine: self.clone(), name: name.into() }
    }

    pub fn processes(&self) -> Vec<Process> {
        if self.kind == Kind::Loopback {
            let marker = self.marker();
            return Process::all(|folder| {
                let variables = fs::read(folder.join("environ")).unwrap_or_default();
                variables.split(|byte| *byte == 0).any(|variable| variable == marker.as_bytes())
            });
        }
        let own = self.pid().and_then(|pid| fs::read_link(format!("/proc/{pid}/ns/pid")).ok());
        Process::all(|folder| own.is_some() && fs::read_link(folder.join("ns/pid")).ok() == own)
    }

    /// Stops or continues its processes, as when a VM is paused.
    pub fn set_paused(&self, paused: bool) {
        let all = self.processes();
        // `nsenter` stops itself when its child stops, so processes that were started from outside are spared.
        for process in &all {
            let parent = process.number("PPid:");
            if !paused || all.iter().any(|other| Some(other.pid) == parent) {
                process.send(if paused { Signal::STOP } else { Signal::CONT });
            }
        }
    }
}
