//! Fault injection for a simulated test cluster.

use std::time::Duration;

use super::{TIMEOUT, TestCluster};
use crate::durable::StateMachine;

impl<S: StateMachine> TestCluster<S> {
    /// Cuts a node's power now. [`TestCluster::start`] brings it back.
    pub fn crash(&mut self, node: u32) {
        let host = self.host(node);
        (host.core, host.is_busy) = (None, false);
        host.reads.clear();
        self.wires.disconnect(node);
    }

    /// Cuts a node's power in the middle of its next write to disk.
    pub fn crash_during_write(&mut self, node: u32) {
        self.host(node).disk.fails_next_write = true;
    }

    /// Restarts a node with an empty disk. It cannot rejoin the cluster until [`TestCluster::replace_node`] is called
    /// for it.
    pub fn wipe(&mut self, node: u32) {
        self.crash(node);
        self.install(node, self.nodes());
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
        self.wires.repair();
        for node in self.nodes() {
            let host = self.host(node);
            (host.paused_until, host.disk.fails_next_write) = (Duration::ZERO, false);
            self.start(node);
        }
    }

    /// Injects one fault, chosen by the seed, or heals the earlier ones.
    ///
    /// The faults are crashes, torn writes, power cuts of all nodes, pauses, partitions, one-way and slow links, reset
    /// connections and changes of the leader. No disk is wiped.
    pub fn inject_fault(&mut self) {
        let (other, any) = (self.any_node(), self.any_node());
        let node = self.leader().filter(|_| self.random.bool()).unwrap_or(any);
        let time = TIMEOUT.mul_f64(3.0 * self.random.f64());
        match self.random.u8(..16) {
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
