//! A set of machines, and the folder that they share.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

use crate::journal::append;
use crate::machine::clean_command;
use crate::{Agents, FenceDevice, Kind, Machine, Outcome, Switch, lock};

/// Lines of each log that a failed test prints.
const LOG_TAIL: usize = 60;

#[derive(Debug)]
pub(crate) struct Shared {
    pub folder: PathBuf,
    pub agents: Agents,
    /// The project and its build directory.
    pub host_folders: Vec<PathBuf>,
    links: usize,
    switch: OnceLock<Switch>,
}

impl Shared {
    /// Started at its first use, so that a lab of loopback machines needs no root.
    pub fn switch(&self) -> &Switch {
        self.switch.get_or_init(|| Switch::start(self.links))
    }
}

/// Machines that are powered off and deleted when this is dropped.
#[derive(Debug)]
pub struct Lab {
    shared: Arc<Shared>,
    machines: Arc<Mutex<Vec<Machine>>>,
    fence_device: FenceDevice,
    /// Whether the folder with the logs outlives the lab.
    pub(crate) keep: bool,
}

impl Default for Lab {
    fn default() -> Lab {
        Lab::with_links(1)
    }
}

impl Lab {
    /// A lab without machines. Each machine will have this many network links.
    pub fn with_links(links: usize) -> Lab {
        let folder = tempfile::Builder::new().prefix("lab-").tempdir().unwrap().keep();
        fs::set_permissions(&folder, Permissions::from_mode(0o755)).unwrap();
        install_script(&folder, ".scripts/boot.sh", include_str!("../files/boot.sh"));
        install_script(&folder, ".scripts/provision.sh", include_str!("../files/provision.sh"));
        append(&folder.join("hosts"), "127.0.0.1 localhost");

        let executable = std::env::current_exe().unwrap();
        let build = executable.ancestors().find(|path| path.join("CACHEDIR.TAG").exists());
        let project =
            Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).filter(|path| path.exists());
        let host_folders = project.into_iter().chain(build).map(Path::to_owned).collect();

        let machines = Arc::default();
        let fence_device = FenceDevice::start(&folder, Arc::clone(&machines));
        let agents = Agents::install(&folder);
        let shared = Shared { folder, agents, host_folders, links, switch: OnceLock::new() };
        let keep = std::env::var_os("LAB_KEEP").is_some();
        Lab { shared: Arc::new(shared), machines, fence_device, keep }
    }

    /// Adds a machine with the next number, and powers it on. Machines resolve each other's names.
    pub fn add(&self, name: &str, kind: Kind) -> Machine {
        let mut machines = lock(&self.machines);
        assert!(machines.len() < 254, "a lab's network has 254 addresses");
        assert!(machines.iter().all(|machine| machine.name() != name), "{name} exists");
        let machine = Machine::new(self.shared.clone(), name, machines.len() + 1, kind);
        machines.push(machine.clone());
        drop(machines);
        append(&self.folder().join("hosts"), &format!("{} {name}", machine.address()));
        machine.power_on();
        machine
    }

    /// Adds a machine with systemd whose disk is a view of the installation in `root`, instead of the host's.
    pub fn add_installed(&self, name: &str, root: &Path) -> Machine {
        std::os::unix::fs::symlink(root, self.folder().join(format!(".base-{name}"))).unwrap();
        self.add(name, Kind::Systemd)
    }

    /// All machines, also those that are off.
    pub fn machines(&self) -> Vec<Machine> {
        lock(&self.machines).clone()
    }

    #[track_caller]
    pub fn machine(&self, name: &str) -> Machine {
        let found = self.machines().into_iter().find(|machine| machine.name() == name);
        found.unwrap_or_else(|| panic!("no machine is named {name}"))
    }

    /// The folder that the host and all machines can write, at this path. Machines with disks also see it as `/share`.
    pub fn folder(&self) -> &Path {
        &self.shared.folder
    }

    pub fn switch(&self) -> &Switch {
        self.shared.switch()
    }

    pub fn fence_device(&self) -> &FenceDevice {
        &self.fence_device
    }

    pub fn agents(&self) -> &Agents {
        &self.shared.agents
    }

    fn print_logs(&self) {
        let folders = self.machines().into_iter().flat_map(|machine| machine.folder().read_dir());
        let files = folders.flatten().flatten().map(|entry| entry.path());
        let logs = files.filter(|path| path.to_string_lossy().ends_with("log"));
        for log in logs.chain([self.folder().join("events")]) {
            let text = fs::read(&log).unwrap_or_default();
            let text = String::from_utf8_lossy(&text);
            let lines: Vec<&str> = text.lines().collect();
            let tail = lines[lines.len().saturating_sub(LOG_TAIL)..].join("\n");
            eprintln!("--- {}\n{tail}", log.display());
        }
        for machine in self
            .machines()
            .iter()
            .filter(|machine| matches!(machine.kind(), Kind::Systemd | Kind::Vm))
        {
            let journal = machine.sh(&format!("journalctl --no-pager --lines {LOG_TAIL}"));
            eprintln!("--- journal of {}\n{}", machine.name(), journal.text());
        }
        eprintln!("--- fencing\n{:?}", self.fence_device.history());
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        self.fence_device.stop();
        if std::thread::panicking() {
            self.print_logs();
        }
        for machine in self.machines() {
            machine.power_off();
        }
        if self.keep {
            eprintln!("the logs are in {}", self.folder().display());
        } else {
            let _ = fs::remove_dir_all(self.folder());
        }
    }
}

/// Writes an executable below the lab's folder, with that folder in place of `@LAB@`.
pub(crate) fn install_script(lab: &Path, path: &str, script: &str) {
    let script = script.replace("@LAB@", &lab.to_string_lossy());
    // If this process wrote it, another thread's child could inherit the descriptor, and `exec` would fail.
    let mut install = clean_command("install");
    install.args(["-D", "/dev/stdin"]).arg(lab.join(path));
    Outcome::with_input(&mut install, script.as_bytes()).unwrap();
}
