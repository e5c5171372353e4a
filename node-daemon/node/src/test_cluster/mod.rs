//! The simulated cluster, for the tests of a program.

mod agents;
mod hosts;

use std::fmt;
use std::time::Duration;

use cluster_client::Status;
use cluster_messages::{Body, NodeId, SubsystemId};

use self::hosts::Hosts;
use crate::simulation::{FIRST_START, World};
use crate::{Builder, Error};

/// A cluster in one thread, with virtual time, that tests your policy, [tasks](Builder::task) and
/// [resources](crate::Resource). It needs the feature `test-cluster`.
///
/// The nodes run the real ring, scheduler and start gate. The seed decides the order and the delay of all messages, so
/// a run can be repeated. **Any method that lets time pass panics if something runs twice.**
/// [The crate's page](crate#test-your-program) has an example.
///
/// Of a builder, it uses the policy, the tasks, the resources, the token timeout, and whether there is an arbiter. All
/// other agents succeed at once, and each fence device switches its target off until you [start](TestCluster::start) it.
///
/// Your code takes no virtual time. Tasks are polled without a runtime, so they can await [`Run`](crate::Run) and
/// channels, but not the timers and sockets of tokio. Give them stand-ins for those.
pub struct TestCluster(Hosts);

impl fmt::Debug for TestCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestCluster").field("elapsed", &self.elapsed()).finish_non_exhaustive()
    }
}

impl TestCluster {
    /// Starts the named nodes of a new cluster. `build` is called at each start of a node.
    ///
    /// # Errors
    /// When the names are not distinct, or the first node's policy would be refused.
    pub fn new(
        names: impl IntoIterator<Item = impl ToString>,
        seed: u64,
        build: impl Fn(&str) -> Builder + 'static,
    ) -> Result<TestCluster, Error> {
        let names = names.into_iter().map(|name| name.to_string()).collect();
        Hosts::new(names, seed, Box::new(build)).map(TestCluster)
    }

    #[track_caller]
    fn id(&self, name: &str) -> NodeId {
        self.0.named(name).unwrap_or_else(|| panic!("the cluster has no node {name}"))
    }

    /// The virtual time since the cluster was created.
    pub fn elapsed(&self) -> Duration {
        self.0.core.now - FIRST_START
    }

    /// Lets virtual time pass.
    pub fn run_for(&mut self, time: Duration) {
        self.0.pass_time(self.0.core.now + time, |_| false);
    }

    /// Lets virtual time pass until the condition holds, which is checked every 10 ms. Returns false after `timeout`.
    #[must_use]
    pub fn run_until(
        &mut self,
        timeout: Duration,
        mut condition: impl FnMut(&TestCluster) -> bool,
    ) -> bool {
        let began = self.elapsed();
        while !condition(self) {
            if self.elapsed() - began >= timeout {
                return false;
            }
            self.run_for(Duration::from_millis(10));
        }
        true
    }

    /// The nodes on which this primitive really runs, whatever the cluster believes.
    pub fn holders(&self, resource: &str) -> Vec<&str> {
        self.0.holders(resource).into_iter().map(|node| self.0.core.name(node)).collect()
    }

    /// The status as this node sees it; `None` unless it [runs](TestCluster::is_running).
    pub fn status(&self, node: &str) -> Option<Status> {
        Status::from_cib(self.0.core.nodes.get(&self.id(node))?.cib.document().clone()).ok()
    }

    /// False once the node has shut down, crashed, been fenced, or ended its process for a task that did not return.
    pub fn is_running(&self, node: &str) -> bool {
        self.0.core.nodes.contains_key(&self.id(node))
    }

    /// Starts a node that does not run. It has its old directory.
    pub fn start(&mut self, node: &str) {
        self.0.start(self.id(node));
    }

    /// Begins a clean shutdown.
    pub fn shut_down(&mut self, node: &str) {
        let node = self.id(node);
        self.0.core.deliver(node, SubsystemId::Controller, Body::Stop);
    }

    /// Kills the node's process. Its tasks end; its other resources count as running until the node is fenced.
    pub fn crash(&mut self, node: &str) {
        self.0.crash(self.id(node));
    }

    /// Freezes the node's process for this time. Its tasks may start elsewhere meanwhile, which does not count as
    /// running twice: only their tokens protect against that.
    pub fn pause(&mut self, node: &str, time: Duration) {
        self.0.pause(self.id(node), time);
    }

    /// Cuts these nodes off from all others. They still reach the fence devices and the arbiter.
    pub fn partition<'n>(&mut self, nodes: impl IntoIterator<Item = &'n str>) {
        let side = Vec::from_iter(nodes.into_iter().map(|name| self.id(name)));
        self.0.core.separate(&side);
    }

    /// Ends all partitions.
    pub fn heal(&mut self) {
        self.0.core.heal();
    }
}
