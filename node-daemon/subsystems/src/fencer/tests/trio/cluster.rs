//! The hosts, supervisors and network around the three fencers.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cluster_messages::{ToWatchdog, WatchdogState, decode, encode};
use cluster_tenure::{Stamp, State};

use super::super::*;

const TIMEOUT: u64 = 5;
const ARMED: WatchdogState = WatchdogState::Armed(Duration::from_secs(TIMEOUT));
pub const TARGET: usize = 2;
/// The seconds after which the hypervisor's agent powers off a paused target. Its result is never read.
const HYPERVISOR: u64 = 3 * TIMEOUT;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    StartResource,
    StopResource,
    /// In maintenance, so that nothing notices it.
    StartByHand,
    Maintenance,
    /// Between the target and the other nodes.
    Cut,
    Heal,
    /// Long enough for a reset.
    Wait,
    /// The target stands still with its watchdog. It is a VM with a slow fence device.
    Pause,
    /// A clean stop that leaves messaging and the resource running.
    Stop(usize),
    /// The same, and messaging stops too.
    ShutDown(usize),
    PowerOff(usize),
    /// On the target. All subsystems exit with it.
    KillMessaging,
    /// On another node than the target, it is restarted after the next step.
    KillFencer(usize),
    /// On the target.
    RestartSupervisor,
    /// On the target, for the nodes that it cannot reach. They have lost power.
    ConfirmDown,
    /// `watchdog off` or `watchdog on`, in this node's partition.
    ToggleWatchdog(usize),
    /// Starts what is not running.
    Start(usize),
}

/// A rule that is made to fail, to show that the model notices it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    /// A resource that the node has found running does not count as active.
    MissActivity,
    /// Maintenance does not count as activity.
    MissMaintenance,
    /// A restarted fencer does not know that its node has had quorum.
    NoMark,
    /// The wait does not come after the device.
    IgnoreDevice,
    /// An unarmed target counts as armed.
    AssumeArmed,
    /// A fencer does not notice that it has lost quorum.
    MissQuorumLoss,
    /// The target takes a lost witness for one that has shut down.
    ForgetWitness,
}

#[derive(Debug, Clone, Copy)]
pub struct Setup {
    /// Whether the target has a watchdog.
    pub is_armed: bool,
    /// Whether n2 is an arbiter, which runs no fencer and gives its vote to one partition.
    pub has_arbiter: bool,
    pub mutation: Option<Mutation>,
}

#[derive(Default)]
struct Node {
    fencer: Option<FencerSubsystem<Nobody>>,
    has_messaging: bool,
    /// Its ring's sequence number and members.
    ring: (u64, Vec<usize>),
    /// Whether its messaging knows that the target has stopped cleanly.
    has_seen_stop: bool,
    /// Whether its CIB has maintenance mode.
    is_in_maintenance: bool,
    /// How often its CIB has had watchdog fencing turned off or on.
    toggles: u32,
}

pub struct Trio {
    setup: Setup,
    nodes: [Node; 3],
    /// The target's. The directory lasts as long as this.
    mark: (BootMark, tempfile::TempDir),
    is_active: bool,
    has_claim: Arc<AtomicBool>,
    is_cut: bool,
    is_paused: bool,
    /// The node whose fencer was killed in the last step.
    restarting: Option<usize>,
    /// What the target's supervisor was last told.
    is_awaited: bool,
    /// When the target's watchdog was last fed, if it is running.
    fed: Option<u64>,
    pub resets: u32,
    pub is_fenced: bool,
    /// Whether the target has had no quorum since it lost power or was reset.
    is_alone_since_boot: bool,
    /// Whether `confirm-down` has lowered the target's expected votes to its own.
    is_confirmed: bool,
    /// The node whose partition has the arbiter's vote.
    chosen: usize,
    second: u64,
    last_ring: u64,
}

impl Trio {
    /// The resource runs on the target, where a probe has found it.
    pub fn new(setup: Setup) -> Trio {
        let directory = tempfile::tempdir().unwrap();
        let mut trio = Trio {
            setup,
            nodes: Default::default(),
            mark: (BootMark::of(directory.path()), directory),
            is_active: true,
            has_claim: Arc::new(true.into()),
            is_cut: false,
            is_paused: false,
            restarting: None,
            is_awaited: false,
            fed: None,
            resets: 0,
            is_fenced: false,
            is_alone_since_boot: false,
            is_confirmed: false,
            chosen: TARGET,
            second: 0,
            last_ring: 0,
        };
        [TARGET, 0, 1].into_iter().for_each(|at| _ = trio.step(Step::Start(at)));
        trio
    }

    /// `None` if a step has no effect.
    pub fn after(setup: Setup, history: &[Step]) -> Option<Trio> {
        let mut trio = Trio::new(setup);
        history.iter().all(|step| trio.step(*step)).then_some(trio)
    }

    /// Lets n1 and n2 run without the target, and fence it. n1 first tries with the nodes as they are.
    pub fn fence(mut self) -> Trio {
        self.chosen = 0;
        [Step::Cut, Step::Start(0)].into_iter().for_each(|step| _ = self.step(step));
        self.update_rings();
        self.request_fencing();
        if !self.is_fenced && self.step(Step::Start(1)) {
            self.request_fencing();
        }
        self
    }

    fn request_fencing(&mut self) {
        let task = fence("n3", FenceVerb::Reboot);
        self.deliver(0, Some(FenceRequest { token: 1, client: "controller".into(), task }.into()));
        self.wait(if self.is_paused { HYPERVISOR } else { 2 * TIMEOUT + 2 });
    }

    pub fn runs_twice(&self) -> bool {
        self.is_fenced && self.is_active
    }

    pub fn is_watchdog_running(&self) -> bool {
        self.fed.is_some()
    }

    fn is(&self, mutation: Mutation) -> bool {
        self.setup.mutation == Some(mutation)
    }

    fn is_running(&self, at: usize) -> bool {
        self.nodes[at].fencer.is_some() && !(at == TARGET && self.is_paused)
    }

    fn partition(&self, at: usize) -> Vec<usize> {
        let is_apart = self.is_cut || self.is_paused;
        let is_reached = |other: &usize| !is_apart || (*other == TARGET) == (at == TARGET);
        (0..3).filter(|other| self.nodes[*other].has_messaging).filter(is_reached).collect()
    }

    /// `None` stands for the passing of time.
    fn deliver(&mut self, at: usize, body: Option<Body>) {
        self.deliver_all(VecDeque::from([(SubsystemId::Messaging, at, at, body)]));
    }

    /// Each entry has the sending subsystem and node, and the receiving node.
    fn deliver_all(&mut self, mut queue: VecDeque<(SubsystemId, usize, usize, Option<Body>)>) {
        while let Some((subsystem, from, at, body)) = queue.pop_front() {
            let time = Duration::from_secs(self.second);
            let now = Now { elapsed: time, wall: time, ..Now::default() };
            let (mut out, is_running) = (Outputs::default(), self.is_running(at));
            let Some(fencer) = self.nodes[at].fencer.as_mut().filter(|_| is_running) else {
                continue;
            };
            let (from, to) =
                (Address { node: id(from), subsystem }, Target::Here(SubsystemId::Fencer));
            match body {
                None => fencer.handle_timeout(now, &mut out),
                Some(body) => fencer.handle(now, Envelope { from, to, body }, &mut out),
            }
            for (to, body) in out.envelopes {
                let is_meant = |other: &usize| {
                    [
                        Target::All(SubsystemId::Fencer),
                        Target::Node(id(*other), SubsystemId::Fencer),
                    ]
                    .contains(&to)
                };
                self.observe(at, &body);
                for other in self.partition(at).into_iter().filter(is_meant) {
                    queue.push_back((SubsystemId::Fencer, at, other, Some(body.clone())));
                }
            }
        }
    }

    fn observe(&mut self, sender: usize, body: &Body) {
        match body {
            Body::FenceAnswer(FenceAnswer::Ended { result, .. }) => {
                self.is_fenced |= result.ok;
            }
            Body::ToWatchdog(ToWatchdog::Duty(duty)) if sender == TARGET => {
                self.is_awaited = duty.is_awaited;
            }
            _ => {}
        }
    }

    pub fn tell(&mut self, from: usize, at: usize, message: ToFencer) {
        let body = Some(message.into());
        self.deliver_all(VecDeque::from([(SubsystemId::Fencer, from, at, body)]));
    }

    fn relies_on_watchdog(&self, at: usize) -> bool {
        self.nodes[at].toggles.is_multiple_of(2)
    }

    fn is_quorate(&self, at: usize) -> bool {
        let members = self.partition(at);
        let has_vote = self.setup.has_arbiter && members.contains(&self.chosen);
        members.len() > 1 || has_vote || at == TARGET && self.is_confirmed
    }

    fn configuration(&self, at: usize) -> Body {
        let has_device = self.is_paused && !self.is(Mutation::IgnoreDevice);
        let is_hidden = at == TARGET && self.is(Mutation::MissMaintenance);
        let is_in_maintenance = self.nodes[at].is_in_maintenance && !is_hidden;
        let device = if has_device { silent_device("n3") } else { String::new() };
        let resource = "<primitive id='r' class='ocf' provider='heartbeat' type='Dummy'/>";
        let option =
            format!("<nvpair id='m' name='maintenance-mode' value='{is_in_maintenance}'/>");
        let wait = if self.relies_on_watchdog(at) { "10s" } else { "0" };
        configuration_with(wait, &option, &(device + resource)).into()
    }

    /// Forms a new ring wherever the members have changed. Each fencer sees a ring before the messages sent in it.
    fn update_rings(&mut self) {
        self.last_ring += 1;
        if !self.nodes[self.chosen].has_messaging {
            self.chosen = TARGET - self.chosen;
        }
        self.is_confirmed &= self.partition(TARGET) == [TARGET];
        for at in if self.is_running(TARGET) { self.partition(TARGET) } else { vec![] } {
            if std::mem::take(&mut self.nodes[at].has_seen_stop) {
                self.tell_tenure(at, State::Open);
            }
        }
        let (mut views, mut configurations) = (VecDeque::new(), Vec::new());
        for at in 0..3 {
            let members = if self.nodes[at].has_messaging { self.partition(at) } else { vec![] };
            if self.nodes[at].ring.1 != members {
                self.nodes[at].ring = (self.last_ring, members.clone());
            }
            let running = Vec::from_iter(members.iter().copied().filter(|it| self.is_running(*it)));
            let is_in_maintenance = running.iter().any(|it| self.nodes[*it].is_in_maintenance);
            if let Some(toggles) = running.iter().map(|it| self.nodes[*it].toggles).max()
                && self.is_running(at)
            {
                configurations.push((at, is_in_maintenance, toggles));
            }
            let group = Vec::from_iter(running.into_iter().map(id));
            let mut ring = ring_of_three(self.nodes[at].ring.0, members);
            ring.quorate = self.is_quorate(at) || at == 0 && self.is(Mutation::MissQuorumLoss);
            let group = GroupView {
                subsystem: SubsystemId::Fencer,
                members: group,
                joined: vec![],
                left: vec![],
            };
            views.extend(
                [ring.into(), group.into()]
                    .map(|view| (SubsystemId::Messaging, at, at, Some(view))),
            );
        }
        self.deliver_all(views);
        if self.is(Mutation::AssumeArmed) {
            self.tell(TARGET, 0, ToFencer::Watchdogs([(id(TARGET), ARMED)].into()));
        }
        for (at, is_in_maintenance, toggles) in configurations {
            self.configure(at, is_in_maintenance, toggles);
        }
        if self.is(Mutation::ForgetWitness) && self.is_cut {
            (0..TARGET).for_each(|at| self.tell(at, TARGET, ToFencer::Leaving));
        }
    }

    fn configure(&mut self, at: usize, is_in_maintenance: bool, toggles: u32) {
        let node = &mut self.nodes[at];
        if (node.is_in_maintenance, node.toggles) != (is_in_maintenance, toggles) {
            (node.is_in_maintenance, node.toggles) = (is_in_maintenance, toggles);
            self.deliver(at, Some(self.configuration(at)));
        }
    }

    fn start(&mut self, at: usize) {
        let has_claim = self.has_claim.clone();
        let sees_claim = at == TARGET && !self.is(Mutation::MissActivity);
        let timeout = (at != TARGET || self.setup.is_armed).then_some(Duration::from_secs(TIMEOUT));
        let name = format!("n{}", at + 1);
        let mut fencer =
            FencerSubsystem::new(id(at), &name, Nobody, self.last_ring * 3 + at as u64)
                .unwrap()
                .with_watchdog(timeout)
                .with_supervisor(false)
                .with_activity(move || sees_claim && has_claim.load(Ordering::Relaxed));
        if at == TARGET && !self.is(Mutation::NoMark) {
            fencer = fencer.with_boot_mark(self.mark.0.clone());
        }
        if at == TARGET && self.setup.is_armed {
            self.fed.get_or_insert(self.second);
        }
        self.nodes[at].has_seen_stop &= self.nodes[at].has_messaging;
        (self.nodes[at].fencer, self.nodes[at].has_messaging) = (Some(fencer), true);
        if self.nodes[at].has_seen_stop {
            self.tell_tenure(at, State::Closed);
        }
        self.deliver(at, Some(self.configuration(at)));
    }

    fn tell_tenure(&mut self, at: usize, state: State) {
        // A summary has no constructor.
        let (stamp, members) = (Stamp::default(), Vec::<NodeId>::new());
        let fields = (BTreeMap::from([(id(TARGET), (state, stamp))]), members, stamp, stamp);
        self.tell(at, at, ToFencer::Tenures(decode(&encode(&fields).unwrap()).unwrap()));
    }

    fn stop(&mut self, at: usize) {
        for other in self.partition(at).into_iter().filter(|other| at == TARGET && *other != at) {
            self.nodes[other].has_seen_stop = true;
        }
        self.deliver(at, Some(Body::Stop));
        if at == TARGET && !self.is_awaited {
            self.fed = None;
            self.mark.0.clear();
        }
        self.nodes[at].fencer = None;
    }

    fn power_off(&mut self, at: usize) {
        (self.nodes[at].fencer, self.nodes[at].has_messaging) = (None, false);
        if at == TARGET {
            self.set_resource(false);
            (self.fed, self.is_awaited, self.is_alone_since_boot) = (None, false, true);
            self.mark.0.clear();
        }
    }

    fn set_resource(&mut self, is_active: bool) {
        self.is_active = is_active;
        self.has_claim.store(is_active, Ordering::Relaxed);
    }

    fn has_quorum(&self) -> bool {
        self.is_running(TARGET) && self.is_quorate(TARGET)
    }

    fn is_possible(&self, step: Step) -> bool {
        let has_quorum = self.has_quorum();
        let is_managed = !self.nodes[TARGET].is_in_maintenance;
        match step {
            Step::StartResource => has_quorum && is_managed && !self.is_active,
            Step::StopResource => self.is_running(TARGET) && is_managed && self.is_active,
            // After a reset, no kind of fencing can prevent it.
            Step::StartByHand if self.is_alone_since_boot && !has_quorum => false,
            Step::StartByHand => self.is_running(TARGET) && !is_managed && !self.is_active,
            Step::ConfirmDown => {
                let are_off = self.nodes[..TARGET].iter().all(|node| !node.has_messaging);
                self.is_running(TARGET) && !has_quorum && are_off
            }
            Step::ToggleWatchdog(at) => self.is_running(at) && self.is_quorate(at),
            Step::Start(1) if self.setup.has_arbiter => false,
            Step::Maintenance => has_quorum && is_managed,
            Step::Cut => !self.is_cut,
            Step::Heal => self.is_cut,
            Step::Wait => self.fed.is_some() && !self.is_paused && !has_quorum,
            Step::Pause | Step::KillMessaging | Step::RestartSupervisor => self.is_running(TARGET),
            Step::Stop(at) | Step::ShutDown(at) | Step::KillFencer(at) => self.is_running(at),
            Step::PowerOff(at) => self.nodes[at].has_messaging,
            Step::Start(at) => self.nodes[at].fencer.is_none(),
        }
    }

    /// False if the step has no effect now.
    pub fn step(&mut self, step: Step) -> bool {
        if !self.is_possible(step) {
            return false;
        }
        self.is_alone_since_boot &= !self.has_quorum();
        let restarting = self.restarting.take();
        match step {
            Step::StartResource => {
                self.set_resource(true);
                self.mark.0.set();
            }
            Step::StopResource => self.set_resource(false),
            Step::StartByHand => self.is_active = true,
            Step::Maintenance => self.configure(TARGET, true, self.nodes[TARGET].toggles),
            Step::ConfirmDown => self.is_confirmed = true,
            Step::ToggleWatchdog(at) => {
                self.configure(at, self.nodes[at].is_in_maintenance, self.nodes[at].toggles + 1);
            }
            Step::Cut | Step::Heal => self.is_cut = step == Step::Cut,
            Step::Wait => self.wait(2 * TIMEOUT + 1),
            Step::Pause => {
                self.is_paused = true;
                (0..TARGET).for_each(|at| self.deliver(at, Some(self.configuration(at))));
            }
            Step::Stop(at) => self.stop(at),
            Step::ShutDown(at) => {
                self.stop(at);
                self.nodes[at].has_messaging = false;
            }
            Step::PowerOff(at) => self.power_off(at),
            Step::KillMessaging => {
                (self.nodes[TARGET].fencer, self.nodes[TARGET].has_messaging) = (None, false);
            }
            Step::KillFencer(at) => {
                self.nodes[at].fencer = None;
                self.restarting = Some(at).filter(|at| *at != TARGET);
            }
            Step::RestartSupervisor => {
                self.is_awaited = false;
                self.tell(TARGET, TARGET, ToFencer::FeederStarted);
            }
            Step::Start(at) => self.start(at),
        }
        self.update_rings();
        let is_due = |at: &usize| self.nodes[*at].has_messaging && !self.is_running(*at);
        if let Some(at) = restarting.filter(is_due) {
            self.start(at);
            self.update_rings();
        }
        if self.is_paused {
            self.nodes.iter_mut().flat_map(|node| &mut node.fencer).for_each(read_metadata);
        }
        true
    }

    /// The host is reset as late as it may be.
    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.second += 1;
            let may_live =
                self.nodes[TARGET].fencer.as_ref().is_some_and(FencerSubsystem::may_live);
            if may_live || self.is_paused {
                self.fed = self.fed.map(|_| self.second);
            } else if self.fed.is_some_and(|fed| self.second >= fed + 2 * TIMEOUT) {
                self.power_off(TARGET);
                self.resets += 1;
                self.update_rings();
            }
            (0..3).for_each(|at| self.deliver(at, None));
            if self.is_fenced {
                return;
            }
        }
    }
}
