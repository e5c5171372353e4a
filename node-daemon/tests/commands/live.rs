//! A node as `node-daemon run` makes it, in a network of its own: there the classic tools find it, too.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use cluster_lab::{CorosyncConf, Kind, Lab, Machine, wait_until};

/// How a network of one's own is made, and how another process gets into it.
const NETWORKS: [(&[&str], &[&str]); 2] =
    [(&["unshare", "-n"], &["-n"]), (&["unshare", "-rn"], &["-U", "-n", "--preserve-credentials"])];

/// The node; it ends when dropped.
pub struct LiveNode {
    _lab: Lab,
    pub machine: Machine,
    child: Child,
    home: PathBuf,
    /// Options of `nsenter`; none without a network of its own.
    enter: Option<&'static [&'static str]>,
}

/// How a network is made, and how it is entered.
pub type Network = Option<(&'static [&'static str], &'static [&'static str])>;

/// The way that works here; none if there is none.
pub fn network() -> Network {
    NETWORKS.into_iter().find(|(make, _)| {
        let tried = Command::new(make[0])
            .args(&make[1..])
            .args(["sh", "-c", "ip link set lo up"])
            .stderr(Stdio::null())
            .status();
        tried.is_ok_and(|status| status.success())
    })
}

/// Whether the classic tools can reach a node: only with the usual addresses, in a network of its own.
pub fn can_be_entered() -> bool {
    network().is_some()
}

/// The command that runs a node whose things are in a directory.
pub fn run(machine: &Machine, home: &Path, network: Network) -> Command {
    let mut command = match network {
        Some((make, _)) => {
            let mut command = machine.command(make[0]);
            command.args(&make[1..]).args(["sh", "-c", "ip link set lo up; exec \"$@\"", "sh"]);
            command.arg(env!("CARGO_BIN_EXE_node-daemon"));
            command
        }
        None => machine.command(env!("CARGO_BIN_EXE_node-daemon")),
    };
    command.env_remove("UNDERSTUDY_IPC_DIRECTORY");
    // Whatever classic tools this machine has.
    command.env("UNDERSTUDY_CLIENTS", "3.20.5 pacemaker-4.0");
    command.args(["run", "--name", "node1", "--config"]).arg(home);
    for (option, place) in [
        ("--state", "state"),
        ("--ocf-root", "ocf"),
        ("--fence-agents", "fence"),
        ("--log-file", "log"),
    ] {
        command.arg(option).arg(home.join(place));
    }
    if network.is_none() {
        command.arg("--ipc-directory").arg(home.join("state"));
    }
    command
}

/// Writes a program that its owner and others can run.
pub fn executable(path: &Path, text: &str) -> io::Result<()> {
    std::fs::create_dir_all(path.parent().unwrap())?;
    std::fs::write(path, text)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755))
}

impl LiveNode {
    /// Starts a node whose things are in a directory.
    pub fn start(home: &Path) -> LiveNode {
        LiveNode::start_with(home, |command| command)
    }

    /// The same with changes of its command line.
    pub fn start_with(home: &Path, change: impl FnOnce(&mut Command) -> &mut Command) -> LiveNode {
        executable(&home.join("fence/fence_demo"), include_str!("agents/fence_demo")).unwrap();
        let agent = home.join("ocf/resource.d/understudy/Demo");
        executable(&agent, include_str!("agents/Demo")).unwrap();
        std::fs::create_dir_all(home.join("state")).unwrap();
        let port = cluster_lab::reserve_port();
        let lab = Lab::default();
        let machine = lab.add("node1", Kind::Loopback);
        let configuration = CorosyncConf::of(&lab.machines())
            .set("totem.cluster_name", "test")
            .set("totem.interface.linknumber", 0)
            .set("totem.interface.mcastport", port);
        std::fs::write(home.join("corosync.conf"), configuration.to_string()).unwrap();
        // The lab prints its machines' logs when a test fails.
        std::os::unix::fs::symlink(home.join("log"), machine.folder().join("log")).unwrap();
        let network = network();
        let mut command = run(&machine, home, network);
        let command = change(&mut command).stdin(Stdio::null()).stdout(Stdio::null());
        let child = command.spawn().unwrap();
        let enter = network.map(|(_, enter)| enter);
        let node = LiveNode { _lab: lab, machine, child, home: home.to_owned(), enter };
        wait_until("the node is idle", || node.state() == "S_IDLE");
        node
    }

    /// Processes of its subsystems.
    pub fn subsystems(&self) -> Vec<i32> {
        let mut all = self.machine.processes();
        all.retain(|process| process.arguments.get(1).is_some_and(|word| word == "subsystem"));
        all.iter().map(|process| process.pid).collect()
    }

    /// Where its things are.
    pub fn home(&self) -> &Path {
        &self.home
    }

    /// A command in the node's network.
    pub fn command(&self, program: &str) -> Command {
        let Some(enter) = self.enter else {
            let mut command = Command::new(program);
            command.env_clear().env("UNDERSTUDY_IPC_DIRECTORY", self.home.join("state"));
            return command;
        };
        let mut command = Command::new("nsenter");
        command.env_clear().args(["-t", &self.child.id().to_string()]).args(enter).arg(program);
        command
    }

    /// One of our command lines in the node's network.
    pub fn tool(&self, name: &str) -> Command {
        // The program behaves as the tool whose name it is called by.
        let tool = self.home.join(name);
        let _ = std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_node-daemon"), &tool);
        let mut command = self.command(&tool.display().to_string());
        command.env("PATH", "/usr/sbin:/usr/bin:/bin");
        command
    }

    /// What its controller says of itself.
    pub fn state(&self) -> String {
        let mut command = self.tool("crmadmin");
        command.args(["-q", "-t", "2s", "-S", "node1"]);
        let output = command.output().unwrap();
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }
}

impl Drop for LiveNode {
    fn drop(&mut self) {
        self.machine.power_off();
        let _ = self.child.wait();
    }
}
