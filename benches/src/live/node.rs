//! One node of a measured cluster, on a machine of the lab.

use std::fs;
use std::io::Write;
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use cluster_lab::{Kind, Lab, Machine};
use rustix::process::{Pid, Signal, geteuid, kill_process};

use super::{Failure, wall};

/// A lab with its switch.
pub struct Namespaces {
    pub(crate) lab: AssertUnwindSafe<Lab>,
}

/// The wrapper preserves the auto traits of the released types that hold a lab.
pub(crate) fn lab() -> Result<AssertUnwindSafe<Lab>, Failure> {
    if !geteuid().is_root() {
        return Err("namespaces need root".into());
    }
    Ok(AssertUnwindSafe(Lab::default()))
}

/// Unlike a power-off, this does not wait, so that many machines can die at once.
fn kill(machine: &Machine) {
    if let Some(first) = machine.pid().and_then(Pid::from_raw) {
        let _ = kill_process(first, Signal::KILL);
    }
}

impl Namespaces {
    /// The network between nodes.
    ///
    /// # Errors
    /// Without root.
    pub fn switch() -> Result<Namespaces, Failure> {
        Ok(Namespaces { lab: lab()? })
    }

    /// Runs a command in the network namespace alone.
    ///
    /// # Errors
    /// When it fails.
    pub fn run_in_network(&self, command: &[&str]) -> Result<String, Failure> {
        output(self.lab.switch().command(command[0]).args(&command[1..]), None)
    }

    /// The first process, as the host counts.
    pub fn pid(&self) -> String {
        self.lab.switch().pid().to_string()
    }

    /// Kills all nodes at once; the wall-clock time just before.
    pub fn kill(&mut self) -> u128 {
        let before = wall();
        self.lab.machines().iter().for_each(kill);
        before
    }
}

/// Runs a command to its end; what it prints.
///
/// # Errors
/// When it fails.
pub fn output(command: &mut Command, input: Option<&str>) -> Result<String, Failure> {
    let stdin = if input.is_some() { Stdio::piped() } else { Stdio::null() };
    let mut child = command.stdin(stdin).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    if let (Some(input), Some(mut pipe)) = (input, child.stdin.take()) {
        pipe.write_all(input.as_bytes())?;
    }
    let done = child.wait_with_output()?;
    if done.status.success() {
        return Ok(String::from_utf8_lossy(&done.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&done.stderr);
    Err(format!("{command:?}: {}: {}", done.status, said.trim()).into())
}

/// A node that is switched on.
pub struct Node {
    /// Its name in the node list, such as `n1`.
    pub name: String,
    /// Its number, from one.
    pub number: usize,
    machine: Machine,
    folder: PathBuf,
}

impl Node {
    /// Switches a node on; nothing of the cluster runs there yet. The host sees the node's log only if `folder`
    /// is inside the lab's.
    ///
    /// # Errors
    /// When that fails.
    pub fn start(
        folder: &Path,
        switch: &Namespaces,
        number: usize,
        _generation: usize,
    ) -> Result<Node, Failure> {
        let name = format!("n{number}");
        for missing in switch.lab.machines().len() + 1..=number {
            switch.lab.add(&format!("n{missing}"), Kind::Light);
        }
        let machine = switch.lab.machine(&name);
        machine.power_on();
        let port = machine.port(0);
        // Datagrams for a node that is off would be copied to every port.
        switch.run_in_network(&["bridge", "link", "set", "dev", &port, "flood", "off"])?;
        Ok(Node { name, number, machine, folder: folder.to_owned() })
    }

    /// A command to run inside.
    pub fn command(&self, program: &str) -> Command {
        let mut command = self.machine.command(program);
        let path = format!("{}/bin:/usr/sbin:/usr/bin:/sbin:/bin", self.folder.display());
        command.envs([("PATH", path.as_str()), ("LC_ALL", "C")]);
        command
    }

    /// Runs a command inside; what it prints.
    ///
    /// # Errors
    /// When it fails.
    pub fn run(&self, command: &[&str]) -> Result<String, Failure> {
        output(self.command(command[0]).args(&command[1..]), None)
    }

    /// The file its daemon logs to.
    pub fn log(&self) -> PathBuf {
        self.folder.join(format!("{}.log", self.name))
    }

    /// Starts the daemon.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn launch(&self, options: &[String]) -> Result<(), Failure> {
        let (folder, log) = (self.folder.display().to_string(), self.log().display().to_string());
        let (config, fence) = (format!("{folder}/etc"), format!("{folder}/fence"));
        let mut command = self.command("setsid");
        if let [flag, program] = options
            && flag == "--embedded"
        {
            command.arg("-f").arg(program).args([
                &self.name,
                &config,
                "/run/understudy",
                &folder,
                &fence,
            ]);
        } else {
            command.args(["-f", "node-daemon", "run", "--config", &config]);
            command.args(["--state", "/run/understudy", "--ocf-root", &folder, "--log-file", &log]);
            command.args(["--fence-agents", &fence]).args(options);
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let status = command.status()?;
        if status.success() { Ok(()) } else { Err(format!("{}: {status}", self.name).into()) }
    }

    /// Kills everything on it at once; the wall-clock time just before.
    pub fn kill(&mut self) -> u128 {
        let before = wall();
        kill(&self.machine);
        before
    }

    /// The directory that is `/` inside, as the host sees it.
    pub fn root(&self) -> PathBuf {
        self.machine.host_path("")
    }

    /// The daemon's processes, as the host counts.
    pub fn daemons(&self) -> Vec<PathBuf> {
        let is_daemon = |folder: &PathBuf| {
            let program = fs::read_link(folder.join("exe")).unwrap_or_default();
            ["node-daemon", "embedded", "corosync"].iter().any(|name| program.ends_with(name))
        };
        let processes = self.machine.processes().into_iter();
        processes.map(|process| format!("/proc/{}", process.pid).into()).filter(is_daemon).collect()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.machine.power_off();
    }
}

/// The address of a node in the network between them.
pub fn address(number: usize) -> String {
    format!("10.78.0.{number}")
}
