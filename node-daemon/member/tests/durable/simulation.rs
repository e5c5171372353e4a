//! Random faults and membership changes under concurrent clients. `DURABLE_FIRST` and `DURABLE_SEEDS` choose the seeds.

use std::time::Duration;

use cluster_member::durable::{Pending, Role, Stall, TestCluster};

use crate::history::History;
use crate::registers::{Registers, Swap};
use crate::setting;

const CLIENTS: usize = 6;

#[derive(Clone, Copy, PartialEq)]
enum Mutation {
    None,
    /// Reads skip the barrier.
    StaleRead,
    /// Writes are acknowledged from the local state, before they are committed.
    LostWrite,
}

struct Run {
    cluster: TestCluster<Registers>,
    random: fastrand::Rng,
    history: History,
    in_flight: Vec<(usize, Pending<u64>)>,
    mutation: Mutation,
    /// The last node id in use.
    last_node: u32,
}

impl Run {
    fn members(&self) -> Vec<u32> {
        let is_member = |node: &u32| {
            self.cluster.status(*node).is_some_and(|status| status.stall != Some(Stall::Removed))
        };
        self.cluster.nodes().into_iter().filter(is_member).collect()
    }

    fn begin_call(&mut self) {
        let Some(node) = self.random.choice(self.members()) else { return };
        let (number, call) = self.history.begin(self.random.bool());
        let local = self.cluster.state(node).unwrap().get(call.key);
        match (call.write, self.mutation) {
            (None, Mutation::StaleRead) => self.history.end(number, local),
            (Some(_), Mutation::LostWrite) if number % 50 == 0 => self.history.end(number, local),
            (Some(value), _) => {
                let pending = self.cluster.propose(node, &Swap(call.key, value));
                self.in_flight.push((number, pending));
            }
            (None, _) => {
                let pending = self.cluster.read(node, move |state| state.get(call.key));
                self.in_flight.push((number, pending));
            }
        }
    }

    fn collect_results(&mut self) {
        self.in_flight.retain_mut(|(number, pending)| {
            let result = pending.take();
            if let Some(Ok(seen)) = result {
                self.history.end(*number, seen);
            }
            result.is_none()
        });
    }

    fn change_membership(&mut self) {
        let Some(leader) = self.cluster.leader() else { return };
        let nodes = self.cluster.status(leader).unwrap().nodes.clone();
        let (via, target) = (self.cluster.any_node(), self.random.choice(&nodes).unwrap().id);
        let is_stable = nodes.iter().all(|node| node.role == Role::Voter);
        match self.random.u8(..3) {
            0 if nodes.len() < 6 => {
                self.last_node += 1;
                drop(self.cluster.add_node(via, self.last_node));
            }
            1 => drop(self.cluster.remove_node(via, target)),
            // A disk may be lost only while the others are a majority and no other change is in progress.
            2 if is_stable && nodes.len() >= 3 => self.replace(),
            _ => {}
        }
    }

    fn replace(&mut self) {
        self.cluster.heal();
        self.run(Duration::from_secs(12), false);
        let leader = self.cluster.leader().unwrap();
        let nodes = self.cluster.status(leader).unwrap().nodes.clone();
        if nodes.len() < 3 {
            return;
        }
        let at = self.random.usize(..nodes.len());
        let (lost, via) = (nodes[at].id, nodes[(at + 1) % nodes.len()].id);
        self.cluster.wipe(lost);
        self.run(Duration::from_millis(50), true);
        let mut replaced = self.cluster.replace_node(via, lost);
        while replaced.take().map(Result::unwrap).is_none() {
            self.run(Duration::from_millis(50), true);
        }
    }

    fn run(&mut self, time: Duration, has_load: bool) {
        let mut left = time;
        while !left.is_zero() {
            while has_load && self.in_flight.len() < CLIENTS && self.random.u8(..3) > 0 {
                self.begin_call();
            }
            let longest = if self.random.bool() { 3_000 } else { 60_000 };
            let step = Duration::from_micros(self.random.u64(100..longest)).min(left);
            self.cluster.run_for(step);
            self.collect_results();
            left -= step;
        }
    }
}

fn history(seed: u64, mutation: Mutation) -> History {
    let nodes = 1 + (seed % 5) as u32;
    let mut run = Run {
        cluster: TestCluster::new(nodes, seed, Registers::default),
        random: fastrand::Rng::with_seed(seed),
        history: History::default(),
        in_flight: Vec::new(),
        mutation,
        last_node: nodes,
    };
    for _ in 0..40 {
        if run.random.u8(..4) == 0 {
            run.change_membership();
        }
        run.cluster.inject_fault();
        run.collect_results();
        let longest = if run.random.bool() { 20 } else { 2_000 };
        let time = Duration::from_millis(run.random.u64(1..longest));
        run.run(time, true);
    }
    run.cluster.heal();
    run.run(Duration::from_secs(12), false);
    let state = run.cluster.settle();
    for key in run.history.keys() {
        let (number, _) = run.history.begin_on(key, false);
        run.history.end(number, state.get(key));
    }
    drop(state);
    let status = run.cluster.status(run.cluster.leader().unwrap()).unwrap();
    assert!(status.nodes.iter().all(|node| node.role == Role::Voter), "seed {seed}: {status:?}");
    run.history
}

#[test]
fn histories_under_faults_are_linearizable() {
    let (first, seeds) = (setting("DURABLE_FIRST", 0), setting("DURABLE_SEEDS", 5));
    let mut completed = 0;
    for seed in first..first + seeds {
        println!("seed {seed}");
        let history = history(seed, Mutation::None);
        assert!(history.is_linearizable(), "seed {seed}");
        completed += history.completed() as u64;
    }
    println!("{seeds} histories, {completed} completed calls");
    assert!(completed > 100 * seeds, "the clients were starved: {completed} calls");
}

#[test]
fn a_stale_read_and_a_lost_write_are_caught() {
    assert!(!history(2, Mutation::StaleRead).is_linearizable());
    assert!(!history(2, Mutation::LostWrite).is_linearizable());
}

#[test]
fn a_seed_gives_the_same_run() {
    let run = || {
        let mut cluster = TestCluster::new(5, 9, Registers::default);
        let mut trace = Vec::new();
        for value in 0..40 {
            let node = cluster.any_node();
            drop(cluster.propose(node, &Swap(0, value)));
            cluster.inject_fault();
            cluster.run_for(Duration::from_millis(700));
            trace.push((cluster.leader(), cluster.status(node).cloned()));
        }
        trace
    };
    assert_eq!(run(), run());
}
