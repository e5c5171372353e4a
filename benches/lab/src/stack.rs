//! Everything that differs between Understudy and the installed corosync and Pacemaker on a machine without systemd.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use crate::{Daemon, Kind, Machine, Process, Signal, TIMEOUT, UNPACKED, wait_until};

/// The names under which Understudy's binary is on a machine's `PATH`.
const TOOLS: &str = "node-daemon understudy attrd_updater cibadmin cibsecret crm_attribute crm_diff crm_error \
    crm_failcount crm_master crm_mon crm_node crm_report crm_resource crm_rule crm_shadow crm_simulate crm_standby \
    crm_ticket crm_verify crmadmin stonith_admin corosync-cfgtool corosync-cmapctl corosync-cpgtool corosync-quorumtool";

/// Understudy's subsystems, and the programs that do their work in the other stack.
pub(crate) const SUBSYSTEMS: [(&str, &str); 7] = [
    ("messaging", "corosync"),
    ("cib", "pacemaker-based"),
    ("attributes", "pacemaker-attrd"),
    ("executor", "pacemaker-execd"),
    ("fencer", "pacemaker-fenced"),
    ("scheduler", "pacemaker-schedulerd"),
    ("controller", "pacemaker-controld"),
];

/// Its daemons are spawned under the names `node` and, if that runs separately, `messaging`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stack {
    /// With the absolute path of `node-daemon`.
    Understudy(PathBuf),
    Pacemaker,
}

impl Stack {
    /// Puts its daemons and CLI tools on the machine's `PATH`.
    pub fn install(&self, machine: &Machine) {
        for tool in TOOLS.split(' ') {
            let link = machine.folder().join("bin").join(tool);
            let _ = fs::remove_file(&link);
            if let Stack::Understudy(binary) = self {
                symlink(binary, link).unwrap();
            }
        }
    }

    /// Starts messaging alone, and waits until it answers.
    pub fn start_messaging(&self, machine: &Machine) -> Daemon {
        let daemon = match self {
            Stack::Understudy(_) => understudy(machine, "messaging", "run --messaging-only", ""),
            Stack::Pacemaker => machine.spawn("messaging", "corosync -f"),
        };
        wait_until("messaging answers", || machine.sh("timeout 5 corosync-cfgtool -s").succeeded());
        daemon
    }

    /// Starts a cluster node, with messaging unless that runs. `environment` has `NAME=VALUE` words.
    pub fn start(&self, machine: &Machine, environment: &str) -> Daemon {
        if *self != Stack::Pacemaker {
            return understudy(machine, "node", "run", environment);
        }
        if !machine.daemon("messaging").is_running() {
            self.start_messaging(machine);
        }
        pacemaker(machine, "pacemakerd", environment)
    }

    /// Starts the daemon of a remote node, and waits until it listens. Pacemaker's first searches for a prime, which
    /// can take seconds.
    pub fn start_remote(&self, machine: &Machine, environment: &str) -> Daemon {
        let daemon = match self {
            Stack::Understudy(_) => understudy(machine, "node", "remote", environment),
            Stack::Pacemaker => {
                pacemaker(machine, &format!("{UNPACKED}/pacemaker-remoted"), environment)
            }
        };
        wait_until("the remote daemon listens", || {
            !daemon.is_running() || !machine.sh("ss -Hltn sport = 3121").stdout.is_empty()
        });
        daemon
    }

    /// Shuts a node down cleanly, and returns the exit status of `node`.
    pub fn stop(&self, machine: &Machine) -> Option<i32> {
        let [status, _] = ["node", "messaging"].map(|name| {
            machine.daemon(name).signal(Signal::TERM);
            machine.daemon(name).wait(TIMEOUT)
        });
        status
    }

    /// The processes of a subsystem, by Understudy's name for it.
    pub fn subsystem(&self, machine: &Machine, name: &str) -> Vec<Process> {
        let mut processes = machine.processes();
        processes.retain(|Process { arguments, .. }| match self {
            Stack::Understudy(_) => arguments.get(1..3).is_some_and(|w| w == ["subsystem", name]),
            Stack::Pacemaker => {
                SUBSYSTEMS.contains(&(name, arguments[0].rsplit('/').next().unwrap()))
            }
        });
        processes
    }
}

/// The usual paths, except on loopback, where they are in the machine's folder.
impl Machine {
    /// The folder of `corosync.conf`.
    pub fn config_folder(&self) -> PathBuf {
        if self.kind() == Kind::Loopback { self.folder() } else { "/etc/corosync".into() }
    }

    /// Understudy's state directory.
    pub fn state_folder(&self) -> PathBuf {
        match self.kind() {
            Kind::Loopback => self.folder().join("state"),
            _ => "/var/lib/understudy".into(),
        }
    }

    /// The folder of `cib.xml`.
    pub fn cib_folder(&self) -> PathBuf {
        match self.kind() {
            Kind::Loopback => self.state_folder().join("cib"),
            _ => "/var/lib/pacemaker/cib".into(),
        }
    }
}

fn understudy(machine: &Machine, name: &str, command: &str, environment: &str) -> Daemon {
    let paths = match machine.kind() {
        Kind::Loopback => {
            r#"--name $LAB_MACHINE --config "$LAB_HOME" --state "$LAB_HOME/state" --ipc-directory "$LAB_HOME/state" \
               --ocf-root "${LAB_HOME%/*}/ocf" --fence-agents "${LAB_HOME%/*}/fence""#
        }
        _ => "",
    };
    machine.spawn(name, &format!("env {environment} node-daemon {command} {paths}"))
}

fn pacemaker(machine: &Machine, program: &str, environment: &str) -> Daemon {
    let logging = r#"PCMK_logfile="$LAB_HOME/node.log" PCMK_logfacility=none"#;
    machine.spawn("node", &format!("env {logging} {environment} {program}"))
}
