//! The power switch behind the fence agent `fence_lab`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::lab::install_script;
use crate::{Machine, lock, now};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum FenceMode {
    #[default]
    Works,
    /// Does nothing, and reports a failure.
    Fails,
    /// Does nothing, and reports success.
    Lies,
    /// Leaves requests pending until the mode changes.
    Waits,
}

/// A request that the device has answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fencing {
    /// Nanoseconds since 1970.
    pub at: u128,
    /// `on`, `off` or `reboot`.
    pub action: String,
    pub target: String,
    /// The node that ran the agent.
    pub by: String,
    /// Whether the action was carried out.
    pub worked: bool,
}

#[derive(Debug, Default)]
struct State {
    mode: FenceMode,
    unreachable_from: Vec<String>,
    boot_delay: Option<Duration>,
    /// When machines power on, by name.
    boots: BTreeMap<String, Instant>,
    history: Vec<Fencing>,
}

#[derive(Debug)]
pub struct FenceDevice {
    requests: PathBuf,
    state: Arc<Mutex<State>>,
    thread: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

impl FenceDevice {
    pub(crate) fn start(lab: &Path, machines: Arc<Mutex<Vec<Machine>>>) -> FenceDevice {
        install_script(lab, "fence/fence_lab", include_str!("../files/fence-agent.sh"));
        let requests = lab.join("power");
        fs::create_dir(&requests).unwrap();
        let state = Arc::<Mutex<State>>::default();
        let (shared, (stop, stopped)) = (state.clone(), mpsc::channel());
        let thread = std::thread::spawn(move || {
            while stopped.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                crate::process::continue_stopped_commands();
                let machines = lock(&machines).clone();
                lock(&shared).serve(&requests, &machines);
            }
        });
        FenceDevice { requests: lab.join("power"), state, thread: Some((stop, thread)) }
    }

    pub(crate) fn stop(&mut self) {
        if let Some((stop, thread)) = self.thread.take() {
            drop(stop);
            let _ = thread.join();
        }
    }

    pub fn set_mode(&self, mode: FenceMode) {
        lock(&self.state).mode = mode;
    }

    /// Makes the requests of these machines fail.
    pub fn set_unreachable_from(&self, machines: &[String]) {
        lock(&self.state).unreachable_from = machines.to_vec();
    }

    /// Lets a machine boot this long after it was rebooted or has shut itself down. By default it stays off.
    pub fn set_boot_delay(&self, delay: Option<Duration>) {
        lock(&self.state).boot_delay = delay;
    }

    /// Whether an agent waits for an answer.
    pub fn has_pending(&self) -> bool {
        !pending(&self.requests).is_empty()
    }

    pub fn history(&self) -> Vec<Fencing> {
        lock(&self.state).history.clone()
    }

    /// The targets of all requests to power off or reboot, also of failed ones.
    pub fn targets(&self) -> Vec<String> {
        let history = self.history().into_iter();
        history.filter(|fencing| fencing.action != "on").map(|fencing| fencing.target).collect()
    }
}

fn pending(requests: &Path) -> Vec<PathBuf> {
    let entries = requests.read_dir().unwrap().flatten();
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "request"));
    files.sort();
    files
}

impl State {
    fn serve(&mut self, requests: &Path, machines: &[Machine]) {
        for machine in machines {
            if machine.reap() {
                self.schedule_boot(machine);
            }
            if self.boots.get(machine.name()).is_some_and(|due| *due <= Instant::now()) {
                self.boots.remove(machine.name());
                machine.power_on();
            }
        }
        if self.mode != FenceMode::Waits {
            pending(requests).iter().for_each(|request| self.answer(request, machines));
        }
    }

    fn schedule_boot(&mut self, machine: &Machine) {
        if let Some(delay) = self.boot_delay {
            self.boots.insert(machine.name().to_owned(), Instant::now() + delay);
        }
    }

    fn answer(&mut self, request: &Path, machines: &[Machine]) {
        let text = fs::read_to_string(request).unwrap();
        fs::remove_file(request).unwrap();
        let mut words = text.split_whitespace().map(str::to_owned);
        let [action, target, by] = std::array::from_fn(|_| words.next().unwrap_or_default());
        let find = |name: &str| machines.iter().find(|machine| machine.name() == name);
        // The switch has one session at a time, so of two nodes that fence each other, one survives.
        if find(&by).is_some_and(|machine| !machine.is_on()) {
            return;
        }
        let works = self.mode == FenceMode::Works && !self.unreachable_from.contains(&by);
        let machine = find(&target).filter(|_| works);
        if let Some(machine) = machine {
            self.boots.remove(&target);
            if action != "on" {
                machine.power_off();
            }
            if action != "off" && !machine.is_on() {
                self.schedule_boot(machine);
            }
        }
        let worked = machine.is_some();
        self.history.push(Fencing { at: now(), action, target, by, worked });
        let status = if worked || self.mode == FenceMode::Lies { "0" } else { "1" };
        fs::write(request.with_extension("status"), status).unwrap();
    }
}
