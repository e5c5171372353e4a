//! The logic of the fencer that coordinates a cluster-wide fencing operation: which peer to ask, with which device, and
//! how to interpret each reply. It does no I/O; the fencer sends the messages and runs the timers.

mod budget;
mod choice;
mod probes;
mod progress;

pub(crate) use progress::Next;

use std::collections::{BTreeMap, BTreeSet};

use cluster_types::log::Level;

use crate::agent::Action;
use crate::clock::Seconds;
use crate::delay::Delays;
use crate::device::Registry;
use crate::executor::LogLine;
use crate::message::{ActionTerms, Offer};
use crate::name::{DeviceId, NodeName, OperationId};
use crate::outcome::Outcome;
use crate::topology::Levels;
use crate::watchdog::WatchdogPolicy;

/// The cluster state that the coordinating fencer uses to decide the next step of an operation.
#[derive(Debug, Clone, Copy)]
pub struct View<'a> {
    /// The name of the local node, which coordinates the operation.
    pub local: &'a NodeName,
    /// The nodes with an active fencer.
    pub active: &'a BTreeSet<NodeName>,
    /// Which nodes fence themselves by watchdog, and how long that takes.
    pub watchdog: &'a WatchdogPolicy,
    /// The fence devices registered on the local, coordinating node.
    pub devices: &'a Registry,
}

/// The phase of an operation. There is more than one only when a reboot with several devices is remapped to all off,
/// then all on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Phase {
    /// The requested action is executed as it is, without remapping a reboot to `off` and `on`.
    Requested,
    /// The first phase of a remapped reboot: `off` is run on every device of the topology level.
    Off,
    /// All devices are turned on again. A failure in this phase does not fail the fencing.
    On,
}

/// What one fencer offered.
#[derive(Debug, Clone)]
struct Peer {
    node: NodeName,
    incarnation: u64,
    offers: BTreeMap<DeviceId, Offer>,
    tried: bool,
    reach: probes::Reach,
    executed: BTreeSet<(DeviceId, Phase)>,
}

/// Where an operation stands in the topology of its target.
#[derive(Debug, Clone)]
struct LevelRoute {
    levels: Levels,
    at: usize,
    devices: Vec<DeviceId>,
    position: usize,
    phase: Phase,
}

#[derive(Debug, Clone)]
enum Route {
    /// No topology: any peer with any device.
    Any,
    /// Level by level, device by device.
    Levels(LevelRoute),
}

/// A request to a peer that has not been answered.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Current {
    peer: NodeName,
    attempt: u32,
}

/// The state of one fencing operation on the fencer that coordinates it.
#[doc(alias = "coordinator")]
#[derive(Debug, Clone)]
pub(crate) struct Conduct {
    operation: OperationId,
    target: NodeName,
    action: Action,
    client: String,
    base: Seconds,
    client_delay: i32,
    total: Option<Seconds>,
    expected: usize,
    replied: BTreeSet<NodeName>,
    /// Fencers that joined or restarted after the query, and so may never see it.
    unasked: BTreeSet<NodeName>,
    peers: Vec<Peer>,
    query_expired: bool,
    executing: bool,
    route: Route,
    required: Vec<DeviceId>,
    attempts: u32,
    current: Option<Current>,
    watchdog_waiting: bool,
    watchdog_used: bool,
    last: Option<Outcome>,
    delegate: Option<NodeName>,
    log: Vec<LogLine>,
    pub(crate) delays: Delays,
}

/// The parameters of a fencing operation, as requested by a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Task {
    /// The name of the node to be fenced.
    pub target: NodeName,
    /// The action, as requested.
    pub action: Action,
    /// The client that requested the operation.
    pub client: String,
    /// The timeout for each device that has no timeout of its own.
    pub base: Seconds,
    /// The delay in seconds before the first device runs; a negative value disables all delays.
    pub delay: i32,
}

impl Conduct {
    /// Creates the state of a new fencing operation. `expected` is the number of fencers expected to reply to the
    /// device query.
    pub fn new(
        operation: OperationId,
        task: Task,
        levels: Option<Levels>,
        expected: usize,
    ) -> Self {
        let Task { target, action, client, base, delay } = task;
        let route = match levels {
            Some(levels) => Route::Levels(LevelRoute {
                levels,
                at: 0,
                devices: Vec::new(),
                position: 0,
                phase: Phase::Requested,
            }),
            None => Route::Any,
        };
        let mut conduct = Self {
            operation,
            target,
            action,
            client,
            base,
            client_delay: delay,
            total: None,
            expected,
            replied: BTreeSet::new(),
            unasked: BTreeSet::new(),
            peers: Vec::new(),
            query_expired: false,
            executing: false,
            route,
            required: Vec::new(),
            attempts: 0,
            current: None,
            watchdog_waiting: false,
            watchdog_used: false,
            last: None,
            delegate: None,
            log: Vec::new(),
            delays: Delays::default(),
        };
        conduct.select_level(0);
        conduct
    }

    /// Log lines since the last call.
    pub fn take_log(&mut self) -> Vec<LogLine> {
        std::mem::take(&mut self.log)
    }

    /// The total timeout of the operation, known once the first device has been requested.
    pub fn total(&self) -> Option<Seconds> {
        self.total
    }

    /// The node that last replied to a fence request of this operation, or the target if it self-fenced.
    pub fn delegate(&self) -> Option<&NodeName> {
        self.delegate.as_ref()
    }

    fn say(&mut self, level: Level, text: String) {
        self.log.push(LogLine { level, text });
    }

    fn phase(&self) -> Phase {
        match &self.route {
            Route::Levels(route) => route.phase,
            Route::Any => Phase::Requested,
        }
    }

    /// The action of the current phase.
    fn phase_action(&self) -> Action {
        match self.phase() {
            Phase::Requested => self.action,
            Phase::Off => Action::Off,
            Phase::On => Action::On,
        }
    }

    /// The device to be run next, in a topology.
    fn device(&self) -> Option<&DeviceId> {
        match &self.route {
            Route::Levels(route) => route.devices.get(route.position),
            Route::Any => None,
        }
    }

    /// Makes a level the current one, from its first device; a reboot with several devices becomes
    /// off, then on. Returns false if there is no such level.
    fn select_level(&mut self, at: usize) -> bool {
        self.undo_remap();
        let Route::Levels(route) = &mut self.route else {
            return false;
        };
        route.at = at;
        route.position = 0;
        route.phase = Phase::Requested;
        let Some((_, devices)) = route.levels.get(at) else {
            route.devices.clear();
            return false;
        };
        route.devices = devices.clone();
        let remap = self.action == Action::Reboot && route.devices.len() > 1;
        if remap {
            route.phase = Phase::Off;
        }
        self.peers.iter_mut().for_each(|peer| peer.executed.clear());
        if remap {
            let text = format!(
                "Remapping multiple-device reboot targeting {} to off, then on",
                self.target
            );
            self.say(Level::Info, text);
        }
        true
    }

    fn undo_remap(&mut self) {
        if self.phase() != Phase::Requested {
            self.say(Level::Info, format!("Undoing remap of reboot targeting {}", self.target));
        }
    }
}

impl Peer {
    fn terms(&self, device: &DeviceId, phase: Phase) -> Option<ActionTerms> {
        let offer = self.offers.get(device)?;
        Some(match phase {
            Phase::Requested => offer.requested,
            Phase::Off => offer.off.unwrap_or(offer.requested),
            Phase::On => offer.on.unwrap_or(offer.requested),
        })
    }

    /// Whether this peer can run the device in a phase, and has not yet.
    fn can_run(&self, device: &DeviceId, phase: Phase, action: Action) -> bool {
        let Some(offer) = self.offers.get(device) else {
            return false;
        };
        let allowed = self.terms(device, phase).is_some_and(|terms| !terms.disallowed);
        allowed
            && (action != Action::On || offer.supports_on)
            && !self.executed.contains(&(device.clone(), phase))
    }
}
