//! The fencers of n1 and its target n2, and the real state of n2's host. A third node gives n1 quorum.

use cluster_messages::WatchdogState;

use super::*;

/// The watchdog's timeout. The host is reset as late as it may be.
const TIMEOUT: u64 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Feeder {
    /// Stops as soon as the fencer is unfit or missing.
    Supervisor,
    /// Stops only without quorum.
    Sbd,
    /// Never stops.
    SbdWithDisk,
    Missing,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    TurnOn,
    TurnOff,
    KillFencer,
    Cut,
    Heal,
    Fence,
    Wait,
}

struct Pair {
    fencers: [FencerSubsystem<Nobody>; 2],
    feeder: Feeder,
    second: u64,
    ring: u64,
    option: &'static str,
    devices: String,
    is_connected: bool,
    has_fencer: bool,
    last_healthy: u64,
    is_reset: bool,
    answers: Vec<FenceAnswer>,
}

impl Pair {
    fn new(feeder: Feeder, option: &'static str, devices: &str) -> Pair {
        let timeout = (feeder != Feeder::Missing).then_some(Duration::from_secs(TIMEOUT));
        let target = FencerSubsystem::new(id(1), "n2", Nobody, 2).unwrap().with_watchdog(timeout);
        let mut pair = Pair {
            fencers: [
                subsystem(Some(TIMEOUT)),
                target.with_supervisor(feeder == Feeder::SbdWithDisk),
            ],
            feeder,
            second: 0,
            ring: 0,
            option,
            devices: devices.to_owned(),
            is_connected: true,
            has_fencer: true,
            last_healthy: 0,
            is_reset: false,
            answers: Vec::new(),
        };
        pair.connect(true);
        read_metadata(&mut pair.fencers[0]);
        pair
    }

    fn now(&self) -> Now {
        let time = Duration::from_secs(self.second);
        Now { elapsed: time, wall: time, ..Now::default() }
    }

    /// The indices of the fencers that this one reaches.
    fn group(&self, at: usize) -> Vec<usize> {
        (0..2)
            .filter(|other| (*other == at || self.is_connected) && (*other == 0 || self.has_fencer))
            .collect()
    }

    /// `None` stands for the passing of time.
    fn deliver(&mut self, at: usize, body: Option<Body>) {
        let mut queue = std::collections::VecDeque::from([(at, at, body)]);
        while let Some((from, at, body)) = queue.pop_front() {
            let (now, mut out) = (self.now(), Outputs::default());
            let from = Address { node: id(from), subsystem: SubsystemId::Fencer };
            match body {
                _ if at == 1 && !self.has_fencer => continue,
                Some(body) => self.fencers[at].handle(
                    now,
                    Envelope { from, to: Target::Here(SubsystemId::Fencer), body },
                    &mut out,
                ),
                None => self.fencers[at].handle_timeout(now, &mut out),
            }
            for (to, body) in out.envelopes {
                if let Body::FenceAnswer(answer) = body {
                    self.answers.push(answer);
                    continue;
                }
                let is_meant = |other: &usize| {
                    [
                        Target::All(SubsystemId::Fencer),
                        Target::Node(id(*other), SubsystemId::Fencer),
                    ]
                    .contains(&to)
                };
                queue.extend(
                    self.group(at)
                        .into_iter()
                        .filter(is_meant)
                        .map(|other| (at, other, Some(body.clone()))),
                );
            }
            if out.ended.is_some() {
                self.step(Step::KillFencer);
            }
        }
    }

    fn send_group(&mut self, at: usize) {
        let members = self.group(at).into_iter().map(id).collect();
        self.deliver(
            at,
            Some(
                GroupView { subsystem: SubsystemId::Fencer, members, joined: vec![], left: vec![] }
                    .into(),
            ),
        );
    }

    fn connect(&mut self, is_connected: bool) {
        (self.is_connected, self.ring) = (is_connected && !self.is_reset, self.ring + 1);
        for at in 0..2 {
            let members = (0..3).filter(|other| self.is_connected || other % 2 == at).collect();
            self.deliver(at, Some(ring_of_three(self.ring, members).into()));
        }
        (0..2).for_each(|at| self.send_group(at));
        self.set_option(self.option);
    }

    fn set_option(&mut self, option: &'static str) {
        self.option = option;
        for at in self.group(0) {
            self.deliver(at, Some(configuration(option, &self.devices).into()));
        }
    }

    fn request(&mut self, client: &str, task: FencingTask) {
        self.deliver(0, Some(FenceRequest { token: 1, client: client.to_owned(), task }.into()));
    }

    fn successes(&self) -> usize {
        self.answers
            .iter()
            .filter(|answer| matches!(answer, FenceAnswer::Ended { result, .. } if result.ok))
            .count()
    }

    /// False if a fencing has succeeded while the host was running.
    fn wait(&mut self, seconds: u64) -> bool {
        (0..seconds).all(|_| {
            self.second += 1;
            let is_fit = self.has_fencer && self.fencers[1].may_live();
            if match self.feeder {
                Feeder::Supervisor => is_fit,
                Feeder::Sbd => is_fit || self.is_connected,
                Feeder::SbdWithDisk | Feeder::Missing => true,
            } {
                self.last_healthy = self.second;
            }
            if !self.is_reset && self.second >= self.last_healthy + 2 * TIMEOUT {
                (self.is_reset, self.has_fencer) = (true, false);
                self.connect(false);
            }
            (0..2).for_each(|at| self.deliver(at, None));
            self.is_reset || self.successes() == 0
        })
    }

    fn step(&mut self, step: Step) -> bool {
        match step {
            Step::TurnOn => self.set_option("10s"),
            Step::TurnOff => self.set_option("0"),
            Step::KillFencer => {
                self.has_fencer = false;
                self.send_group(0);
            }
            Step::Cut => self.connect(false),
            Step::Heal => self.connect(true),
            Step::Fence => self.request("controller", fence("n2", FenceVerb::Reboot)),
            Step::Wait => return self.wait(7),
        }
        true
    }
}

#[test]
#[ignore = "an exhaustive search of ten seconds"]
fn no_history_of_four_steps_reports_a_running_host_as_fenced() {
    use Step::*;
    let steps = [TurnOn, TurnOff, KillFencer, Cut, Heal, Fence, Wait];
    for feeder in [Feeder::Supervisor, Feeder::Sbd, Feeder::SbdWithDisk, Feeder::Missing] {
        let mut successes = 0;
        for (option, number) in ["0", "10s"]
            .into_iter()
            .flat_map(|option| (0..7_usize.pow(4)).map(move |n| (option, n)))
        {
            let history = [0, 1, 2, 3].map(|place| steps[number / 7_usize.pow(place) % 7]);
            if history.iter().filter(|step| matches!(step, Fence)).count() != 1 {
                continue;
            }
            let mut pair = Pair::new(feeder, option, "");
            let is_safe = history.into_iter().all(|step| pair.step(step)) && pair.wait(22);
            assert!(is_safe, "{feeder:?}, from {option}: {history:?}");
            successes += pair.successes();
        }
        assert_eq!(successes > 0, matches!(feeder, Feeder::Supervisor | Feeder::Sbd));
    }
}

#[test]
fn the_wait_counts_only_once_a_silent_board_has_had_its_time() {
    let mut pair = Pair::new(Feeder::Supervisor, "10s", &silent_device("n2"));
    assert!(pair.step(Step::Cut) && pair.step(Step::Fence) && pair.wait(60));
    assert_eq!(pair.successes(), 0);
    assert!(pair.wait(15));
    assert_eq!(pair.successes(), 1);
}

#[test]
fn the_wait_follows_the_longest_timeout_that_a_node_has_reported() {
    let mut pair = Pair::new(Feeder::Supervisor, "10s", "");
    let late = WatchdogState::Armed(Duration::from_secs(9));
    pair.fencers[0].peers.observe(id(1), late);
    pair.step(Step::Cut);
    let lease =
        LeaseState { others: [(Some(id(1)), Duration::ZERO)].into(), ..LeaseState::default() };
    pair.deliver(0, Some(ToFencer::Lease(lease).into()));
    assert!(pair.step(Step::Fence) && pair.wait(17));
    assert_eq!(pair.successes(), 0);
    assert!(pair.wait(2));
    assert_eq!(pair.successes(), 1);
}

#[test]
fn a_request_of_dlm_joins_that_of_the_dc() {
    let mut pair = Pair::new(Feeder::Supervisor, "10s", &silent_device("n2"));
    pair.step(Step::Cut);
    pair.request("stonith-api.7", fence("n2", FenceVerb::Reboot));
    pair.wait(2);
    pair.request("controller", fence("n2", FenceVerb::Off));
    let history = Vec::from_iter(pair.fencers[0].fencer().history().iter());
    assert!(history.iter().all(|record| record.action == Action::Off));
    assert!(history.iter().any(|record| record.state == fencing::message::State::Duplicate));
    pair.wait(75);
    assert_eq!(pair.successes(), 2);
}

#[test]
fn for_dlm_a_fencing_covers_the_failure_that_it_causes_but_no_later_one() {
    let mut pair = Pair::new(Feeder::Missing, "0", "");
    let fenced_at = |pair: &mut Pair| {
        pair.request("stonith-api.7", FencingTask::History { target: Some("n2".to_owned()) });
        let Some(FenceAnswer::History { records, .. }) = pair.answers.pop() else { panic!() };
        Duration::from_nanos(records[0].completed_ns).as_secs()
    };
    pair.second = 1;
    pair.request("admin", FencingTask::Confirm { target: "n2".to_owned() });
    pair.second = 5;
    assert_eq!(fenced_at(&mut pair), 1);
    pair.step(Step::Cut);
    assert_eq!(fenced_at(&mut pair), 5);
    pair.step(Step::Heal);
    pair.step(Step::Cut);
    assert_eq!(fenced_at(&mut pair), 1);
}
