//! Singleton tasks on the simulated cluster, with the rules that a `Handle` applies between the turns of its node.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{TIMEOUT, TestCluster};
use crate::durable::leadership::{Leadership, Period};
use crate::durable::{FencingToken, core};

const TICK: Duration = Duration::from_millis(10);

struct Task {
    period: Period,
    /// When it returns, once it has been told to.
    ends_at: Option<Duration>,
}

#[derive(Default)]
struct Process {
    leadership: Leadership,
    task: Option<Task>,
    /// The node's thread will block for this long when its log next grows.
    next_stall: Option<Duration>,
    applied: u64,
}

struct History {
    cluster: TestCluster<()>,
    processes: BTreeMap<u32, Process>,
    /// How long a task needs to return when its lease has expired, and when its node has resigned.
    stop_times: [Duration; 2],
    last_token: Option<FencingToken>,
    starts: usize,
    has_overlap: bool,
}

impl History {
    fn run_for(&mut self, time: Duration) {
        let end = self.cluster.now + time;
        while self.cluster.now < end {
            let tick = self.cluster.now + TICK;
            while self.cluster.step(tick) {
                self.run_handles();
            }
            self.cluster.now = tick;
            self.run_handles();
        }
    }

    fn run_handles(&mut self) {
        let now = self.cluster.now;
        for (node, process) in &mut self.processes {
            let host = self.cluster.hosts.get_mut(node).unwrap();
            let Some(core) = &mut host.core else {
                *process = Process::default();
                continue;
            };
            if std::mem::replace(&mut process.applied, core.applied()) != core.applied()
                && let Some(stall) = process.next_stall.take()
            {
                host.paused_until = now + stall;
            }
            let is_running = now >= host.paused_until;
            if is_running {
                process.leadership.lease = core.lease();
            }
            process.leadership.end_if_over(now);
            if is_running {
                process.leadership.begin_if_due(now);
            }
            let current = process.leadership.current();
            if let Some(task) = process.task.as_mut().filter(|task| Some(task.period) != current) {
                // A slow stop is covered only while the node can renew its grants.
                let is_covered = core.is_resigning() && self.stop_times[1] > self.stop_times[0];
                task.ends_at.get_or_insert(now + self.stop_times[usize::from(is_covered)]);
            }
            process.task.take_if(|task| task.ends_at.is_some_and(|at| at <= now));
            if let (None, Some(period)) = (&process.task, current) {
                assert!(self.last_token.replace(period.token) <= Some(period.token));
                process.task = Some(Task { period, ends_at: None });
                self.starts += 1;
            }
            if is_running {
                core.task = process.task.as_ref().map(|_| core::Task::Thread);
            }
        }
        self.has_overlap |= self.running().count() > 1;
    }

    fn running(&self) -> impl Iterator<Item = u32> {
        self.processes.iter().filter(|(_, it)| it.task.is_some()).map(|(node, _)| *node)
    }

    fn fault(&mut self) {
        let (other, any) = (self.cluster.any_node(), self.cluster.any_node());
        let worker = self.running().next();
        let node = worker.filter(|_| self.cluster.random.u8(..4) > 0).unwrap_or(any);
        let time = TIMEOUT.mul_f64(3.0 * self.cluster.random.f64());
        match self.cluster.random.u8(..11) {
            0 | 1 => self.processes.get_mut(&node).unwrap().next_stall = Some(time),
            2 => self.cluster.wires.cut(node, other),
            3 => self.cluster.nodes().into_iter().for_each(|to| self.cluster.wires.cut(node, to)),
            4 => self.cluster.nodes().into_iter().for_each(|it| self.cluster.wires.cut(it, node)),
            5 => _ = self.cluster.wires.slow.insert(node, time / 4),
            6 => self.cluster.crash(node),
            7 if self.cluster.hosts[&node].paused_until <= self.cluster.now => {
                self.cluster.step_down(node);
            }
            _ => self.cluster.heal(),
        }
        self.run_handles();
        drop(self.cluster.propose(node, &()));
    }

    fn new(seed: u64, stop_times: [Duration; 2]) -> History {
        let cluster = TestCluster::new(if seed.is_multiple_of(4) { 5 } else { 3 }, seed, || ());
        let processes =
            cluster.nodes().into_iter().map(|node| (node, Process::default())).collect();
        History { cluster, processes, stop_times, last_token: None, starts: 0, has_overlap: false }
    }

    fn random(seed: u64, stop_time: Duration) -> History {
        let mut history = History::new(seed, [stop_time; 2]);
        for _ in 0..10 {
            history.fault();
            let time = TIMEOUT.mul_f64(2.0 * history.cluster.random.f64());
            history.run_for(time);
        }
        history.processes.values_mut().for_each(|process| process.next_stall = None);
        history.cluster.heal();
        history.run_for(TIMEOUT * 5);
        history
    }
}

#[test]
fn tasks_never_overlap_under_stalled_disks_and_one_way_cuts() {
    let seeds = std::env::var("SINGLETON_SEEDS").map_or(10, |count| count.parse().unwrap());
    let mut starts = 0;
    for seed in 0..seeds {
        let history = History::random(seed, TIMEOUT / 5 - TICK);
        assert!(!history.has_overlap, "seed {seed}");
        assert_eq!(history.running().count(), 1, "seed {seed}");
        starts += history.starts;
    }
    println!("{seeds} histories, {starts} tasks");
    assert!(starts as u64 > 2 * seeds);
}

#[test]
fn the_histories_detect_a_task_that_stops_late() {
    assert!((0..10).any(|seed| History::random(seed, TIMEOUT).has_overlap));
}

#[test]
fn a_leader_that_steps_down_waits_for_its_task_even_beyond_the_request_timeout() {
    for seconds in [3, 12] {
        let mut history = History::new(1, [Duration::ZERO, TIMEOUT * seconds]);
        history.run_for(TIMEOUT);
        let first = history.running().next().unwrap();
        history.cluster.step_down(first);
        history.run_handles();
        history.run_for(TIMEOUT * seconds + TIMEOUT / 10);
        assert!(history.running().eq(history.cluster.leader()) && history.starts == 2);
        assert!(!history.has_overlap);
    }
}
