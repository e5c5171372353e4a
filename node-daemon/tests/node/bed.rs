//! Nodes on loopback addresses of this machine.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use cluster_lab::{
    CorosyncConf, Daemon, Kind, Lab, Machine, Signal, TIMEOUT, node_name, wait_until,
};
use serde_json::Value;

use crate::PROGRAM;

/// A running node; its machine is powered off with this handle.
pub struct Node {
    supervisor: Daemon,
    machine: Machine,
}

impl Node {
    pub fn id(&self) -> i32 {
        self.supervisor.pid().unwrap()
    }

    pub fn signal(&self, signal: Signal) {
        self.supervisor.signal(signal);
    }

    /// Waits for its exit status.
    #[track_caller]
    pub fn wait(&self) -> i32 {
        self.supervisor.wait(TIMEOUT).expect("the node did not exit")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.machine.power_off();
    }
}

/// Nodes on loopback addresses, each with a directory of its own.
pub struct Bed {
    lab: Lab,
    port: u16,
}

/// What a `corosync.conf` says.
#[derive(Clone, Copy)]
pub struct File<'a> {
    /// Nodes 1 to this one are listed.
    pub nodes: u32,
    /// Link k of node n is 127.0.k.n.
    pub links: &'a [u8],
    /// Further lines of its section.
    pub totem: &'a str,
    /// Further lines of its section.
    pub quorum: &'a str,
    /// Further sections.
    pub more: &'a str,
}

impl Default for File<'_> {
    fn default() -> Self {
        File { nodes: 1, links: &[0], totem: "", quorum: "", more: "" }
    }
}

impl Bed {
    pub fn new() -> Bed {
        Bed { lab: Lab::default(), port: cluster_lab::reserve_port() }
    }

    /// Adds machines up to this number if necessary.
    pub fn machine(&self, n: u32) -> Machine {
        for number in self.lab.machines().len() + 1..=n as usize {
            self.lab.add(&node_name(number), Kind::Loopback);
        }
        self.lab.machine(&node_name(n as usize))
    }

    pub fn home(&self, n: u32) -> PathBuf {
        self.lab.folder().join(node_name(n as usize))
    }

    /// Writes file and key of a node: so many nodes in the list, this key, these further totem options.
    pub fn configure(&self, n: u32, nodes: u32, key: u8, totem: &str) {
        self.write_key(n, key);
        self.write(n, &File { nodes, totem, ..File::default() });
    }

    pub fn write_key(&self, n: u32, key: u8) {
        let file = self.home(n).join("authkey");
        std::fs::create_dir_all(self.home(n)).unwrap();
        let _ = std::fs::remove_file(&file);
        std::fs::write(&file, [key; 256]).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o400)).unwrap();
    }

    /// Writes the file of a node; its key is there already.
    pub fn write(&self, n: u32, file: &File) {
        let mut conf =
            CorosyncConf::base().set("totem.keyfile", self.home(n).join("authkey").display());
        for link in file.links {
            conf = conf
                .set(&format!("totem.interface#{link}.linknumber"), link)
                .set(&format!("totem.interface#{link}.mcastport"), self.port);
            for n in 1..=file.nodes as usize {
                conf = conf
                    .set(&format!("nodelist.node#{n}.nodeid"), n)
                    .set(&format!("nodelist.node#{n}.name"), node_name(n))
                    .set(
                        &format!("nodelist.node#{n}.ring{link}_addr"),
                        format!("127.0.{link}.{n}"),
                    );
            }
        }
        // Inserted as text, because tests pass comments, repeated keys and syntax errors.
        let text = conf
            .to_string()
            .replace("/authkey\n", &format!("/authkey\n{}", file.totem))
            .replace("votequorum\n", &format!("votequorum\n{}", file.quorum))
            + file.more;
        std::fs::write(self.home(n).join("corosync.conf"), text).unwrap();
    }

    pub fn start(&self, n: u32) -> Node {
        let log = self.home(n).join("log");
        self.start_with(n, &["--single-process", "--log-file", log.to_str().unwrap()])
    }

    /// Starts a node with these further options.
    pub fn start_with(&self, n: u32, options: &[&str]) -> Node {
        self.start_binary(Path::new(PROGRAM), n, options)
    }

    pub fn start_with_variable(&self, n: u32, (name, value): (&str, &str)) -> Node {
        let program = format!("env {name}={value} {PROGRAM}");
        let supervisor = self.spawn(&program, n, "--single-process --log-file $LAB_HOME/log");
        Node { supervisor, machine: self.machine(n) }
    }

    pub fn start_binary(&self, binary: &Path, n: u32, options: &[&str]) -> Node {
        let supervisor = self.spawn(binary.to_str().unwrap(), n, &options.join(" "));
        Node { supervisor, machine: self.machine(n) }
    }

    /// Starts a node that runs until its machine is powered off. `program` and `options` are shell words.
    pub fn spawn(&self, program: &str, n: u32, options: &str) -> Daemon {
        let paths = "--config $LAB_HOME --state $LAB_HOME/state --ipc-directory $LAB_HOME/state";
        let machine = self.machine(n);
        machine.power_on();
        machine.spawn("node", &format!("{program} run --name node{n} {paths} {options}"))
    }

    pub fn ring(&self, n: u32, words: &[&str]) -> Output {
        let mut command = Command::new(PROGRAM);
        command.arg("ring").args(words).arg("--state").arg(self.home(n).join("state"));
        command.output().unwrap()
    }

    pub fn status(&self, n: u32) -> Option<Value> {
        serde_json::from_slice(&self.ring(n, &["status", "--json"]).stdout).ok()
    }

    /// Whether the node is in a ring of so many, with these expected votes.
    pub fn is(&self, n: u32, members: usize, expected: u32) -> bool {
        let votes = format!("Expected votes:   {expected}\n");
        self.status(n).is_some_and(|ring| {
            ring["ring"]["members"].as_array().is_some_and(|found| found.len() == members)
                && ring["quorate"] == true
                && ring["votes"].as_str().is_some_and(|text| text.contains(&votes))
        })
    }

    pub fn log(&self, n: u32) -> String {
        std::fs::read_to_string(self.home(n).join("log")).unwrap_or_default()
    }

    /// The log is written in the background, so a line may appear after its effect.
    #[track_caller]
    pub fn until_logged(&self, n: u32, text: &str) {
        wait_until(text, || self.log(n).contains(text));
    }

    #[track_caller]
    pub fn until(&self, what: &str, reached: impl Fn() -> bool) {
        wait_until(what, reached);
    }
}

pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
