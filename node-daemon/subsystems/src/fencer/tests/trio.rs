//! Three fencers with their disks, through restarts, reboots and shutdowns, and the real state of n3's host.
//!
//! `WATCHDOG_DEPTH` sets the number of steps in each history.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use cluster_mailbox::GroupView;
use cluster_mailbox::internal::ToWatchdog;

use super::*;

const TIMEOUT: u64 = 5;
const TARGET: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    StartResource,
    StopResource,
    Cut,
    Heal,
    /// Cleanly, and as in maintenance: the resource keeps running.
    ShutDown(usize),
    PowerOff(usize),
    /// Starts the nodes that are down. The target is a step of its own.
    StartOthers,
    StartTarget,
    RestartFencers,
}

const STEPS: [Step; 11] = [
    Step::StartResource,
    Step::StopResource,
    Step::Cut,
    Step::Heal,
    Step::ShutDown(0),
    Step::ShutDown(1),
    Step::ShutDown(TARGET),
    Step::PowerOff(0),
    Step::StartOthers,
    Step::StartTarget,
    Step::RestartFencers,
];

/// A part that is made to fail, to show that the search notices it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mutation {
    /// A node that shuts down goes on believing that the others are armed.
    KeepReports,
    /// Nodes do not pass on what they know.
    NoRelay,
    /// A resource that the node has found running does not count as active.
    MissActivity,
    /// A restarted fencer does not know that its node has had quorum.
    NoMark,
}

#[derive(Clone, Default)]
struct Disk(Arc<Mutex<Vec<u8>>>);

impl ReportStore for Disk {
    fn store(&mut self, content: Vec<u8>) {
        *self.0.lock().unwrap() = content;
    }

    fn flush(&mut self) -> bool {
        true
    }
}

struct Trio {
    fencers: [Option<FencerRoom<Nobody>>; 3],
    disks: [Disk; 3],
    /// The target's. The directory lasts as long as this.
    mark: (BootMark, tempfile::TempDir),
    is_active: Arc<AtomicBool>,
    is_cut: bool,
    /// What the target's supervisor was last told.
    is_awaited: bool,
    /// When the target's watchdog was last fed, if it is armed.
    fed: Option<u64>,
    resets: u32,
    is_fenced: bool,
    second: u64,
    ring: u64,
    mutation: Option<Mutation>,
}

fn id(index: usize) -> NodeId {
    NodeId::new(index as u32 + 1).unwrap()
}

impl Trio {
    /// The resource runs on the target, where a probe has found it.
    fn new(mutation: Option<Mutation>) -> Trio {
        let directory = tempfile::tempdir().unwrap();
        let mut trio = Trio {
            fencers: Default::default(),
            disks: Default::default(),
            mark: (BootMark::of(directory.path()), directory),
            is_active: Arc::new(true.into()),
            is_cut: false,
            is_awaited: false,
            fed: None,
            resets: 0,
            is_fenced: false,
            second: 0,
            ring: 0,
            mutation,
        };
        trio.start(0..3);
        trio
    }

    fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Relaxed)
    }

    fn partition(&self, at: usize) -> Vec<usize> {
        let is_reached = |other: &usize| !self.is_cut || (*other == TARGET) == (at == TARGET);
        (0..3).filter(|other| self.fencers[*other].is_some()).filter(is_reached).collect()
    }

    /// `None` stands for the passing of time.
    fn deliver(&mut self, at: usize, body: Option<Body>) {
        let mut queue = VecDeque::from([(at, at, body)]);
        while let Some((from, at, body)) = queue.pop_front() {
            let time = Duration::from_secs(self.second);
            let (now, mut out) =
                (Now { elapsed: time, wall: time, ..Now::default() }, Outputs::default());
            let from = Address { node: id(from), room: Room::Fencer };
            match (&mut self.fencers[at], body) {
                (None, _) => continue,
                (Some(fencer), None) => fencer.handle_timeout(now, &mut out),
                (Some(fencer), Some(body)) => fencer.handle(
                    now,
                    Envelope { from, to: Target::Here(Room::Fencer), body },
                    &mut out,
                ),
            }
            for (to, mut body) in out.envelopes {
                match Message::from_body(Room::Fencer, to.room(), body.clone()) {
                    Some(Message::Plain(Body::FenceAnswer(FenceAnswer::Ended {
                        result, ..
                    }))) => self.is_fenced |= result.ok,
                    Some(Message::Watchdog(ToWatchdog::Duty(duty))) if at == TARGET => {
                        self.is_awaited = duty.is_awaited
                    }
                    Some(Message::Fencer(ToFencer::LastKnown(_)))
                        if self.mutation == Some(Mutation::NoRelay) =>
                    {
                        body = Message::from(ToFencer::LastKnown(BTreeMap::new()))
                            .into_body()
                            .unwrap();
                    }
                    _ => {}
                }
                let is_meant = |other: &usize| {
                    [Target::All(Room::Fencer), Target::Node(id(*other), Room::Fencer)]
                        .contains(&to)
                };
                let receivers = self.partition(at).into_iter().filter(is_meant);
                queue.extend(receivers.map(|other| (at, other, Some(body.clone()))));
            }
        }
    }

    fn form_rings(&mut self) {
        self.ring += 1;
        let members = |trio: &Trio, at| Vec::from_iter(trio.partition(at).into_iter().map(id));
        let configured = Vec::from_iter(
            (0..3).map(|index| Named { id: id(index), name: format!("n{}", index + 1) }),
        );
        // Each fencer sees a ring before any message that was sent in it.
        let mut reports = Vec::new();
        for at in 0..3 {
            let (members, configured) = (members(self, at), configured.clone());
            let ring = Membership {
                sequence: self.ring,
                quorate: members.len() > 1,
                members,
                settled: true,
                configured,
            };
            if let Some(fencer) = &mut self.fencers[at] {
                (fencer.peers.ring, fencer.peers.sequence) = (ring.members.clone(), ring.sequence);
                fencer.watchdog.is_report_due = true;
            }
            reports.push((at, ring));
        }
        for (at, ring) in reports {
            let view = GroupView {
                room: Room::Fencer,
                members: ring.members.clone(),
                joined: vec![],
                left: vec![],
            };
            self.deliver(at, Some(ring.into()));
            self.deliver(at, Some(view.into()));
        }
    }

    fn start(&mut self, nodes: std::ops::Range<usize>) {
        for at in nodes {
            if self.fencers[at].is_some() {
                continue;
            }
            let (disk, is_active) = (self.disks[at].clone(), self.is_active.clone());
            let is_known = at == TARGET && self.mutation != Some(Mutation::MissActivity);
            let stored = disk.0.lock().unwrap().clone();
            let fencer =
                FencerRoom::new(id(at), &format!("n{}", at + 1), Nobody, self.ring * 3 + at as u64)
                    .unwrap()
                    .with_watchdog(Some(Duration::from_secs(TIMEOUT)))
                    .with_supervisor(false)
                    .with_stored_reports(&stored, disk)
                    .with_activity(move || is_known && is_active.load(Ordering::Relaxed));
            if at == TARGET {
                self.fed.get_or_insert(self.second);
            }
            let has_mark = at == TARGET && self.mutation != Some(Mutation::NoMark);
            self.fencers[at] =
                Some(if has_mark { fencer.with_boot_mark(self.mark.0.clone()) } else { fencer });
            self.deliver(at, Some(configuration("10s", "").into()));
        }
        self.form_rings();
    }

    fn step(&mut self, step: Step) {
        let has_quorum = self.fencers[TARGET].is_some() && self.partition(TARGET).len() > 1;
        match step {
            Step::StartResource if has_quorum => self.is_active.store(true, Ordering::Relaxed),
            Step::StopResource if self.fencers[TARGET].is_some() => {
                self.is_active.store(false, Ordering::Relaxed)
            }
            Step::StartResource | Step::StopResource => {}
            Step::Cut | Step::Heal => self.is_cut = step == Step::Cut,
            Step::ShutDown(at) if self.fencers[at].is_some() => {
                let stored = self.disks[at].0.lock().unwrap().clone();
                self.deliver(at, Some(Body::Stop));
                if at == TARGET && !self.is_awaited {
                    self.fed = None;
                    self.mark.0.clear();
                }
                if self.mutation == Some(Mutation::KeepReports) {
                    self.disks[at].store(stored);
                }
                self.fencers[at] = None;
            }
            Step::ShutDown(_) => {}
            Step::PowerOff(at) => self.fencers[at] = None,
            Step::StartOthers => return self.start(0..TARGET),
            Step::StartTarget => return self.start(TARGET..3),
            Step::RestartFencers => {
                for at in 0..3 {
                    if self.fencers[at].take().is_some() {
                        self.start(at..at + 1);
                    }
                }
            }
        }
        self.form_rings();
    }

    /// The host is reset as late as it may be.
    fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.second += 1;
            if self.fencers[TARGET].as_ref().is_some_and(FencerRoom::may_live) {
                self.fed = Some(self.second);
            } else if self.fed.take_if(|fed| self.second >= *fed + 2 * TIMEOUT).is_some() {
                self.is_active.store(false, Ordering::Relaxed);
                self.mark.0.clear();
                (self.fencers[TARGET], self.resets) = (None, self.resets + 1);
                self.form_rings();
            }
            (0..3).for_each(|at| self.deliver(at, None));
            if self.is_fenced {
                return;
            }
        }
    }

    /// After the history, n1 and n2 run without the target, and fence it.
    fn after(history: &[Step], mutation: Option<Mutation>) -> Trio {
        let mut trio = Trio::new(mutation);
        history.iter().chain(&[Step::Cut, Step::StartOthers]).for_each(|step| trio.step(*step));
        let task = FencingTask::Fence {
            target: "n3".to_owned(),
            action: FenceVerb::Reboot,
            timeout_s: 60,
            delay_s: 0,
            tolerance_s: 0,
            allow_self: false,
            by_id: false,
        };
        trio.deliver(
            0,
            Some(FenceRequest { token: 1, client: "controller".to_owned(), task }.into()),
        );
        trio.wait(2 * TIMEOUT + 2);
        trio
    }

    fn runs_twice(&self) -> bool {
        self.is_fenced && self.is_active()
    }
}

fn histories(depth: u32) -> impl Iterator<Item = Vec<Step>> {
    (0..STEPS.len().pow(depth)).map(move |number| {
        Vec::from_iter((0..depth).map(|place| STEPS[number / STEPS.len().pow(place) % STEPS.len()]))
    })
}

#[test]
fn no_history_counts_an_active_node_as_reset() {
    let depth = std::env::var("WATCHDOG_DEPTH").map_or(2, |text| text.parse().unwrap());
    for history in histories(depth) {
        assert!(!Trio::after(&history, None).runs_twice(), "{history:?}");
    }
}

#[test]
fn an_unmanaged_resource_keeps_a_node_that_is_cut_off_from_disarming() {
    let unmanaged = "<primitive id='r' class='ocf' provider='heartbeat' type='Dummy'><meta_attributes id='m'>\
                     <nvpair id='n' name='is-managed' value='false'/></meta_attributes></primitive>";
    let mut trio = Trio::new(None);
    trio.step(Step::StopResource);
    trio.deliver(TARGET, Some(configuration("10s", unmanaged).into()));
    trio.step(Step::Cut);
    trio.step(Step::ShutDown(TARGET));
    assert!(trio.fed.is_some());
}

#[test]
fn each_mutation_runs_the_resource_twice() {
    use Step::*;
    for (mutation, history) in [
        (Mutation::KeepReports, &[ShutDown(0), ShutDown(1), ShutDown(TARGET)][..]),
        (Mutation::NoRelay, &[PowerOff(0), ShutDown(TARGET), Cut, PowerOff(1)]),
        (Mutation::MissActivity, &[]),
        (Mutation::NoMark, &[Cut, RestartFencers]),
    ] {
        let runs_twice =
            [None, Some(mutation)].map(|mutation| Trio::after(history, mutation).runs_twice());
        assert_eq!(runs_twice, [false, true], "{mutation:?}");
    }
}

#[test]
fn a_node_is_reset_only_if_it_is_active_and_may_be_counted_as_reset() {
    use Step::*;
    for (history, is_fenced, resets) in [
        (&[][..], true, 1),
        (&[StopResource], true, 0),
        (&[StopResource, Cut, RestartFencers], true, 0),
        (&[Cut, StopResource, ShutDown(TARGET)], true, 0),
        // A power cut, from which the target does not return.
        (&[PowerOff(0), PowerOff(1), PowerOff(TARGET)], true, 1),
        // The other nodes have shut down, and the resource is slow to stop.
        (&[ShutDown(0), ShutDown(1)], false, 0),
        // A restart in maintenance.
        (&[ShutDown(TARGET), Cut, StartTarget], false, 0),
    ] {
        let trio = Trio::after(history, None);
        assert_eq!((trio.is_fenced, trio.resets), (is_fenced, resets), "{history:?}");
    }
}
