//! Plays a history of the sweep on real processes.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::thread::sleep;
use std::time::Duration;

use super::observe::place;
use super::play::{DEADLINE, is_up, run};
use super::{Action, Observation, Player, Scenario};
use crate::order::{self, Event, Trace, Violation};
use crate::sweep::{Held, History, LAYOUTS, Names, OPTIONS, Operation, Role, Step};
use crate::{Fault, Machine, Signal, Stack, now, poll};

const AGENT: &str = "class='ocf' provider='lab' type='App'";
const MONITOR_INTERVAL: Duration = Duration::from_secs(10);
/// Pacemaker does not fence while a call is held, so the history goes on without the fencing.
const FENCING_TIMEOUT: Duration = Duration::from_secs(25);

#[derive(Debug, Default)]
pub struct Report {
    pub trace: Trace,
    pub violations: Vec<Violation>,
    /// A step that could not be played, or resources that did not recover.
    pub error: Option<String>,
    pub fenced: Vec<String>,
    pub placement: Vec<String>,
}

impl Report {
    pub fn passed(&self) -> bool {
        self.violations.is_empty() && self.error.is_none()
    }
}

impl Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "fenced [{}] runs [{}]", self.fenced.join(" "), self.placement.join(" "))?;
        self.violations.iter().try_for_each(|one| write!(out, "\n    violation at {one}"))?;
        self.error.iter().try_for_each(|error| write!(out, "\n    error: {error}"))
    }
}

/// The layout must have no guests.
pub fn play_history(history: &History, stack: &Stack) -> Report {
    let (nodes, remote) = (history.nodes(), history.layout.remote.map_or("", |_| "remote"));
    let options = OPTIONS.map(|(name, value)| format!("{name}={value}")).join(" ");
    let scenario: Scenario = format!("cluster {nodes} {remote}\noption {options}").parse().unwrap();
    let mut player = Player::with_fixed_dc(&scenario, stack);
    player.perform(&scenario.steps[0].0, &mut Observation::default());
    let names = Names::new(history, nodes, nodes + 1, AGENT);
    let steps = history.steps(&names);
    let mut run = Run { player, names, held: String::new(), powered_off: 0 };
    let played = steps.into_iter().try_for_each(|step| run.execute(step));
    let error = played.and_then(|()| run.await_recovery(history)).err();
    let (trace, cluster) = (run.player.trace(), run.player.cluster());
    Report {
        violations: order::check(&trace),
        trace,
        error,
        fenced: cluster.fence_device().targets(),
        placement: cluster.agents().instances().iter().map(place).collect(),
    }
}

struct Run {
    player: Player,
    names: Names,
    held: String,
    /// The time of the last `PowerOff`.
    powered_off: u128,
}

impl Run {
    fn execute(&mut self, step: Step) -> Result<(), String> {
        let (cluster, agents) = (self.player.cluster(), self.player.cluster().agents());
        match step {
            Step::Modify(xml) => {
                self.edit("--modify --allow-create --scope configuration -X", &xml)?
            }
            Step::Delete(xpath) => self.edit("--delete-all --force --xpath", &xpath)?,
            Step::UpdateAttribute => {
                _ = run(&self.player.console(), &format!("attrd_updater -n time -U {}", now()))
            }
            Step::Shutdown(role) => self.machine(role).daemon("node").signal(Signal::TERM),
            Step::PowerOff(role) => {
                self.powered_off = now();
                self.perform(Action::PowerOff(vec![self.names.node(role)]));
            }
            Step::AwaitFencing(role) => {
                poll(FENCING_TIMEOUT, || {
                    let mut all = cluster.fence_device().history().into_iter();
                    all.find(|one| one.target == self.names.node(role) && one.at > self.powered_off)
                });
            }
            Step::PowerOn(role) => self.perform(Action::Start(vec![self.names.node(role)])),
            Step::Kill(role, subsystem) => {
                self.perform(Action::Kill { node: self.names.node(role), subsystem })
            }
            Step::Crash(service) => {
                let mut nodes = Role::ALL.into_iter().map(|role| self.names.node(role));
                let node = nodes.find(|node| agents.places(&service).contains(node));
                self.perform(Action::Crash { service, node });
                sleep(MONITOR_INTERVAL);
            }
            Step::Suspend(suspend) => {
                let signal = if suspend { Signal::STOP } else { Signal::CONT };
                self.machine(Role::Remote).daemon("node").signal(signal);
            }
            Step::Hold(Held { resource, action, node, lingers }) => {
                let node =
                    node.map(|role| format!("@{}", self.names.node(role))).unwrap_or_default();
                self.held = format!("{resource}.{action}{node}");
                // A probe has no effect, and exits early.
                let lingers = lingers && action != "monitor";
                agents.inject(&self.held, if lingers { Fault::Linger } else { Fault::Hold });
            }
            Step::AwaitHeld => poll(DEADLINE, || agents.is_delayed(&self.held).then_some(()))
                .ok_or(format!("{} was never called", self.held))?,
            Step::Release => agents.clear(&self.held),
            Step::Sleep(time) => sleep(time),
            // Each node in turn may wait for the start timeout of a dead remote node.
            Step::Settle => {
                _ = (0..3)
                    .find_map(|_| self.player.settle())
                    .ok_or("the cluster does not settle")?
            }
        }
        Ok(())
    }

    fn await_recovery(&mut self, history: &History) -> Result<(), String> {
        let missing = |run: &Run| {
            let mut ids = history.expected(|role| is_up(&run.machine(role)));
            ids.retain(|id| run.player.cluster().agents().places(id).is_empty());
            (!ids.is_empty()).then(|| format!("not running: {}", ids.join(" ")))
        };
        if poll(DEADLINE, || missing(self).is_none().then_some(())).is_some() {
            self.execute(Step::Settle)?;
        }
        missing(self).map_or(Ok(()), Err)
    }

    fn machine(&self, role: Role) -> Machine {
        self.player.cluster().machine(&self.names.node(role))
    }

    fn perform(&mut self, action: Action) {
        self.player.perform(&[(String::new(), action)], &mut Observation::default());
    }

    fn edit(&self, options: &str, argument: &str) -> Result<(), String> {
        let (begun, argument) = (now(), argument.replace('\'', "\""));
        let outcome = run(&self.player.console(), &format!("cibadmin {options} '{argument}'"));
        self.player.record_configuration(begun);
        outcome.succeeded().then_some(()).ok_or_else(|| format!("cibadmin: {}", outcome.text()))
    }
}

/// A random call of a random operation, with old failures and two faults. Plays the operation once to learn its calls.
pub fn draw_history(seed: u64, stack: &Stack) -> History {
    let mut random = fastrand::Rng::with_seed(seed);
    let layouts = Vec::from_iter(LAYOUTS.iter().filter(|layout| layout.guests.is_empty()));
    let layout = random.choice(layouts).unwrap();
    let mut history =
        History::new(layout, random.choice(Vec::from_iter(layout.operations())).unwrap());
    let names = Names::new(&history, history.nodes(), history.nodes() + 1, AGENT);
    let mut calls = BTreeSet::new();
    for (_, event) in play_history(&history, stack).trace {
        match event {
            // The operation's trigger is the last of these.
            Event::Configured(_) | Event::Crashed { .. } => calls.clear(),
            Event::Began(order::Call { resource, action, node, .. }) => {
                let node = Role::ALL.into_iter().find(|role| names.node(*role) == node);
                calls.insert(Held { resource, action, node, lingers: false });
            }
            _ => {}
        }
    }
    // A shutdown leaves no event, so its calls follow the first starts.
    let shutdown = history.operation == Operation::Shutdown;
    calls.retain(|call| {
        history.covers(call) && call.action != "monitor" && (!shutdown || call.action == "stop")
    });
    history.held = random.choice(calls);
    history.with_random_pair(&mut random)
}
