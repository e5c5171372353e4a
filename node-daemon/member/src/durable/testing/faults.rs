//! Fault injection for a simulated test cluster.

use std::time::Duration;

use super::{TIMEOUT, TestCluster};
use crate::durable::StateMachine;
use crate::durable::storage::LOG;

impl<S: StateMachine> TestCluster<S> {
    /// Cuts a node's power now. [`TestCluster::start`] brings it back.
    pub fn crash(&mut self, node: u32) {
        let host = self.host(node);
        (host.core, host.work, host.is_busy) = (None, None, false);
        host.reads.clear();
        host.disk.clone().cut_power(&mut self.random);
        self.wires.disconnect(node, self.now);
    }

    /// Cuts a node's power in the middle of its next write to disk.
    pub fn crash_during_write(&mut self, node: u32) {
        self.host(node).disk.set_failing(true);
    }

    /// Restarts a node with an empty disk. It cannot rejoin the cluster until [`TestCluster::replace_node`] is called
    /// for it.
    pub fn wipe(&mut self, node: u32) {
        self.crash(node);
        self.install(node, self.nodes());
    }

    /// Flips a bit of a node's log, chosen by the seed and often in the last record. When the node reads that part, at
    /// the latest at its next start, it stops with a [`TestCluster::failure`]. Wipe and replace it then.
    pub fn flip_bit(&mut self, node: u32) {
        self.has_damage = true;
        self.host(node).disk.clone().damage(LOG, |bytes| {
            let last = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
            let first = if self.random.bool() { last.saturating_sub(30) } else { 0 };
            bytes[self.random.usize(first..=last)] ^= 1 << self.random.u8(..8);
        });
    }

    /// Limits each connection from and to a node, until [`TestCluster::heal`].
    pub fn limit_bandwidth(&mut self, node: u32, bytes_per_second: u64) {
        self.host(node);
        self.wires.bandwidth.insert(node, bytes_per_second.max(1));
    }

    /// Makes a node need `time` to serialize a snapshot and as long to check it, until [`TestCluster::heal`].
    pub fn slow_snapshots(&mut self, node: u32, time: Duration) {
        self.host(node).snapshot_time = time;
    }

    /// Gives a node's host a new address under the same name, which resets its connections.
    pub fn change_address(&mut self, node: u32) {
        self.host(node);
        let moves = self.wires.moves.entry(node).or_default();
        *moves = moves.wrapping_add(1);
        self.wires.reset(node);
    }

    /// Stops a node's process for a time, as a long garbage collection or `SIGSTOP` does.
    pub fn pause(&mut self, node: u32, time: Duration) {
        self.host(node).paused_until = self.now + time;
    }

    /// Drops all messages between these nodes and the others, until [`TestCluster::heal`].
    pub fn partition(&mut self, side: &[u32]) {
        for other in self.nodes().into_iter().filter(|node| !side.contains(node)) {
            for node in side {
                self.wires.cut(*node, other);
                self.wires.cut(other, *node);
            }
        }
    }

    /// Repairs the network, and starts or resumes all nodes.
    pub fn heal(&mut self) {
        self.wires.repair(self.now);
        for node in self.nodes() {
            let host = self.host(node);
            (host.paused_until, host.snapshot_time) = Default::default();
            host.work.iter_mut().for_each(|(due, _)| *due = Duration::ZERO);
            host.disk.set_failing(false);
            self.start(node);
        }
    }

    /// Injects one fault, chosen by the seed, or heals the earlier ones.
    ///
    /// The faults are crashes, torn writes, power cuts of all nodes, pauses, partitions, one-way and slow links, reset
    /// connections, limited bandwidth, slow snapshots, new addresses and changes of the leader. No disk is wiped or
    /// damaged.
    pub fn inject_fault(&mut self) {
        let (other, any) = (self.any_node(), self.any_node());
        let node = self.leader().filter(|_| self.random.bool()).unwrap_or(any);
        let time = TIMEOUT.mul_f64(3.0 * self.random.f64());
        match self.random.u8(..20) {
            0 => self.crash(node),
            1 => self.crash_during_write(node),
            2 => {
                self.crash(node);
                self.start(node);
            }
            3 => self.cut_all_power(node),
            4 => self.pause(node, time),
            5 => self.partition(&[node]),
            6 => self.partition(&[node, other]),
            7 => self.wires.cut(node, other),
            8 => _ = self.wires.slow.insert(node, time / 4),
            9 => self.wires.reset(node),
            10 => self.step_down(node),
            11 => self.limit_bandwidth(node, 2000 + 10 * time.as_millis() as u64),
            12 => self.slow_snapshots(node, time),
            13 => self.change_address(node),
            _ => self.heal(),
        }
    }

    /// All nodes go down, some in a write, and all but `missing` come back.
    fn cut_all_power(&mut self, missing: u32) {
        self.nodes().into_iter().for_each(|node| self.crash_during_write(node));
        self.run_for(Duration::from_millis(3));
        self.nodes().into_iter().for_each(|node| self.crash(node));
        self.nodes().into_iter().filter(|node| *node != missing).for_each(|node| self.start(node));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Default, serde::Serialize, serde::Deserialize)]
    struct Sum(u64);

    impl StateMachine for Sum {
        type Command = u64;
        type Output = u64;

        fn apply(&mut self, amount: u64) -> u64 {
            self.0 += amount;
            self.0
        }
    }

    fn add(cluster: &mut TestCluster<Sum>, amount: u64) -> u64 {
        let pending = cluster.propose(2, &amount);
        cluster.wait(pending).unwrap()
    }

    fn restart_only(cluster: &mut TestCluster<Sum>, nodes: &[u32]) {
        cluster.run_for(TIMEOUT);
        (1..=3).for_each(|node| cluster.crash(node));
        nodes.iter().for_each(|node| cluster.start(*node));
    }

    /// Node 2 is reset to an old copy of its directory, and elects a leader that lacks what node 1 has committed.
    #[test]
    fn a_node_that_has_diverged_stops_for_good_and_the_others_go_on() {
        for later_elections in 0..2 {
            let mut cluster = TestCluster::new(3, 1, Sum::default);
            let (disk, mut copy) = (cluster.host(2).disk.clone(), Vec::new());
            disk.damage(LOG, |bytes| copy.clone_from(bytes));
            restart_only(&mut cluster, &[1, 2]);
            (1..=5).for_each(|sum| assert_eq!(add(&mut cluster, 1), sum));
            restart_only(&mut cluster, &[]);
            disk.damage(LOG, |bytes| *bytes = copy);
            disk.damage("synced", Vec::clear);
            cluster.has_damage = true;
            for _ in 0..=later_elections {
                cluster.latest_leader = None;
                restart_only(&mut cluster, &[2, 3]);
                add(&mut cluster, 0);
            }
            cluster.start(1);
            cluster.run_for(TIMEOUT);
            assert_eq!(add(&mut cluster, 7), 7);
            restart_only(&mut cluster, &[1]);
            assert!(cluster.failure(1).unwrap().to_string().contains("that the leader lacks"));
        }
    }
}
