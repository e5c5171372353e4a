//! The mock resource agents, `ocf:lab:*`, which `benches/lab/README.md` describes.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::journal::{self, append};
use crate::lab::install_script;
use crate::{Call, Event, Machine, now};

pub(crate) const MOCKS: [&str; 3] = ["Service", "App", "Vm"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The action exits with this status, without effect.
    Exit(u8),
    /// The same, for the next call only.
    ExitOnce(u8),
    /// The action sleeps before it takes effect.
    Slow(Duration),
    /// The action does not take effect until the fault is cleared.
    Hold,
    /// The action takes effect, but does not exit until the fault is cleared.
    Linger,
}

/// A service that was started, and neither stopped nor powered off.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instance {
    pub service: String,
    pub node: String,
    pub agent: String,
    pub promoted: bool,
    /// Its process on the machine, or 0.
    pub pid: u32,
}

#[derive(Debug)]
pub struct Agents {
    lab: PathBuf,
}

impl Agents {
    pub(crate) fn install(lab: &Path) -> Agents {
        for folder in ["active", "faults", "delayed"] {
            fs::create_dir(lab.join(folder)).unwrap();
        }
        for agent in MOCKS {
            let path = format!("ocf/resource.d/lab/{agent}");
            install_script(lab, &path, include_str!("../files/resource-agent.sh"));
        }
        Agents { lab: lab.to_owned() }
    }

    /// Applies a fault to an `operation`, which is `RESOURCE.ACTION` or `RESOURCE.ACTION@NODE`.
    pub fn inject(&self, operation: &str, fault: Fault) {
        let (kind, value) = match fault {
            Fault::Exit(status) => ("exit", status.to_string()),
            Fault::ExitOnce(status) => ("once", status.to_string()),
            Fault::Slow(time) => ("slow", time.as_secs_f64().to_string()),
            Fault::Hold => ("hold", String::new()),
            Fault::Linger => ("linger", String::new()),
        };
        let _ = fs::remove_file(self.delay_marker(operation));
        fs::write(self.lab.join(format!("faults/{kind}.{operation}")), value + "\n").unwrap();
    }

    /// Removes the faults that were injected with this `operation`.
    pub fn clear(&self, operation: &str) {
        for kind in ["exit", "once", "slow", "hold", "linger"] {
            let _ = fs::remove_file(self.lab.join(format!("faults/{kind}.{operation}")));
        }
    }

    /// Whether a call on any node has reached the delay that was last injected for its resource and action.
    pub fn is_delayed(&self, operation: &str) -> bool {
        self.delay_marker(operation).exists()
    }

    fn delay_marker(&self, operation: &str) -> PathBuf {
        self.lab.join("delayed").join(operation.split('@').next().unwrap())
    }

    pub fn calls(&self) -> Vec<Call> {
        journal::calls(&self.lab.join("calls"))
    }

    pub fn events(&self) -> Vec<Event> {
        journal::events(&self.lab.join("events"))
    }

    pub fn overlaps(&self) -> Vec<Event> {
        self.events().into_iter().filter(|event| event.action == "overlap").collect()
    }

    /// Sorted by service and node.
    pub fn instances(&self) -> Vec<Instance> {
        let read = |entry: fs::DirEntry| {
            let name = entry.file_name().into_string().ok()?;
            let mut parts = name.split('@').map(str::to_owned);
            let (agent, service, node) = (parts.next()?, parts.next()?, parts.next()?);
            let state = fs::read_to_string(entry.path()).ok()?;
            let pid = state.split_whitespace().nth(1).and_then(|pid| pid.parse().ok()).unwrap_or(0);
            Some(Instance { service, node, agent, promoted: state.starts_with("promoted"), pid })
        };
        let entries = self.lab.join("active").read_dir().unwrap().flatten();
        let mut instances: Vec<Instance> = entries.filter_map(read).collect();
        instances.sort();
        instances
    }

    /// The nodes that have an instance of a service.
    pub fn places(&self, service: &str) -> Vec<String> {
        let instances = self.instances().into_iter();
        instances.filter(|one| one.service == service).map(|one| one.node).collect()
    }

    /// Makes a service die on a machine, if it runs there.
    pub fn crash(&self, service: &str, machine: &Machine) {
        let all = self.instances();
        for one in all.iter().filter(|one| one.service == service && one.node == machine.name()) {
            match one.pid {
                0 => self.remove(one),
                pid => drop(machine.sh(&format!("kill -KILL {pid}"))),
            }
        }
    }

    pub(crate) fn power_lost(&self, node: &str) {
        self.instances().iter().filter(|one| one.node == node).for_each(|one| self.remove(one));
        append(&self.lab.join("events"), &format!("{} {node} - off 0", now()));
    }

    fn remove(&self, Instance { agent, service, node, .. }: &Instance) {
        let _ = fs::remove_file(self.lab.join(format!("active/{agent}@{service}@{node}")));
    }
}
