//! A whole cluster in one thread, on a simulated network, simulated disks and a virtual clock.

mod disk;
mod faults;
mod host;
mod network;
#[cfg(test)]
mod singletons;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::time::Duration;

#[cfg(test)]
pub(super) use self::disk::MemoryDisk;
use self::host::Host;
use self::network::{Endpoint, Wires};
use super::core::{Core, Settings};
use super::machine::encode_command;
use super::request::{Reply, Request};
use super::roster::{Change, MAX_NODES};
use super::{Error, Event, FencingToken, Pending, RequestError, StateMachine, Status, replicated};
use crate::cluster::Address;

const TIMEOUT: Duration = Duration::from_secs(1);
/// So small that every test makes and transfers snapshots.
const COMPACTION: usize = 1024;

/// Runs your [`StateMachine`] on the real protocol under faults. The same seed and calls give the same run.
///
/// Time passes only in [`run_for`](Self::run_for), [`wait`](Self::wait) and [`settle`](Self::settle). The failure
/// timeout is 1 s. Every method panics, naming the seed, if it is given an unknown node, if a node fails although no
/// disk was damaged, or if two nodes lead at once.
pub struct TestCluster<S: StateMachine> {
    seed: u64,
    random: fastrand::Rng,
    initial: Box<dyn Fn() -> S>,
    now: Duration,
    hosts: BTreeMap<u32, Host<S>>,
    wires: Wires,
    /// The highest token so far, and who had it.
    latest_leader: Option<(FencingToken, u32)>,
    has_damage: bool,
}

impl<S: StateMachine> fmt::Debug for TestCluster<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestCluster")
            .field("seed", &self.seed)
            .field("now", &self.now)
            .finish_non_exhaustive()
    }
}

impl<S: StateMachine> TestCluster<S> {
    /// Starts the nodes 1 to `nodes` and lets them elect a leader. `initial` makes the state that a node opens with.
    pub fn new(nodes: u32, seed: u64, initial: impl Fn() -> S + 'static) -> TestCluster<S> {
        assert!((1..=MAX_NODES).contains(&(nodes as usize)), "1 to {MAX_NODES} nodes are possible");
        let mut random = fastrand::Rng::with_seed(seed);
        let mut cluster = TestCluster {
            seed,
            wires: Wires::new(random.fork()),
            random,
            initial: Box::new(initial),
            now: TIMEOUT,
            hosts: BTreeMap::new(),
            latest_leader: None,
            has_damage: false,
        };
        (1..=nodes).for_each(|node| cluster.install(node, (1..=nodes).collect()));
        cluster.run_for(TIMEOUT);
        cluster
    }

    /// Starts a node on an empty disk.
    fn install(&mut self, node: u32, mut listed: Vec<u32>) {
        self.wires.disconnect(node, self.now);
        listed.push(node);
        listed.sort_unstable();
        listed.dedup();
        // A node's host name is its id.
        let listed = listed.into_iter().map(|node| (node, Address::Name(node.to_string())));
        self.hosts.insert(node, Host::new(listed.collect()));
        self.start(node);
    }

    fn host(&mut self, node: u32) -> &mut Host<S> {
        let seed = self.seed;
        self.hosts.get_mut(&node).unwrap_or_else(|| panic!("seed {seed}: there is no node {node}"))
    }

    fn core(&self, node: u32) -> Option<&Core<S>> {
        let host = self.hosts.get(&node);
        host.unwrap_or_else(|| panic!("seed {}: there is no node {node}", self.seed)).core.as_ref()
    }

    #[cfg(test)]
    pub(super) fn into_leader(mut self) -> Option<Core<S>> {
        self.host(self.leader()?).core.take()
    }

    /// The ids of all nodes of the simulated cluster, running or not.
    pub fn nodes(&self) -> Vec<u32> {
        self.hosts.keys().copied().collect()
    }

    /// One of [`TestCluster::nodes`], chosen by the seed.
    pub fn any_node(&mut self) -> u32 {
        self.random.choice(self.nodes()).expect("a cluster has a node")
    }

    /// The node that has [leadership](super::Node::leadership) now.
    pub fn leader(&self) -> Option<u32> {
        self.hosts.keys().copied().find(|node| self.leadership(*node).is_some())
    }

    /// The fencing token of `node`, if it is the leader now; see [`Node::leadership`](super::Node::leadership).
    pub fn leadership(&self, node: u32) -> Option<FencingToken> {
        self.core(node)?.lease()?.token_at(self.now)
    }

    /// A node's copy of the state, or `None` while it is down.
    pub fn state(&self, node: u32) -> Option<impl Deref<Target = S>> {
        self.core(node).map(|core| replicated::read(&core.replicated.state))
    }

    /// A node's status, or `None` while it is down.
    pub fn status(&self, node: u32) -> Option<&Status> {
        self.core(node).map(Core::status)
    }

    /// Why a node has stopped or failed to open, after damage to a disk.
    pub fn failure(&mut self, node: u32) -> Option<Error> {
        self.host(node).failure.clone()
    }

    /// The bytes that all nodes have sent to `node` so far.
    pub fn bytes_sent_to(&self, node: u32) -> u64 {
        self.wires.traffic.get(&node).copied().unwrap_or(0)
    }

    /// The next queued event of `node`; see [`Node::next_event`](super::Node::next_event).
    pub fn next_event(&mut self, node: u32) -> Option<Event> {
        self.host(node).core.as_mut()?.next_event()
    }

    fn submit<T>(&mut self, node: u32, (request, pending): (Request<S::Output>, T)) -> T {
        let now = self.now;
        let host = self.host(node);
        if let Some(core) = &mut host.core {
            core.submit(now, request);
            host.is_busy = true;
        }
        pending
    }

    /// Submits a command through `node`; see [`Node::propose`](super::Node::propose). A request to a node that is down,
    /// or goes down, fails with [`RequestError::Shutdown`].
    pub fn propose(&mut self, node: u32, command: &S::Command) -> Pending<S::Output> {
        match encode_command::<S>(command) {
            Ok(bytes) => self.submit(node, Request::command(bytes)),
            Err(error) => Pending::failed(error),
        }
    }

    /// A linearizable read of the replicated state through a node; see [`Node::read`](super::Node::read).
    pub fn read<T: 'static>(
        &mut self,
        node: u32,
        read: impl FnOnce(&S) -> T + 'static,
    ) -> Pending<T> {
        let (mut barrier, (reply, pending)) = (self.submit(node, Request::barrier()), Reply::new());
        let mut open = Some((read, reply));
        let complete = move |state: &S| {
            let Some(result) = barrier.take() else { return false };
            if let Some((read, reply)) = open.take() {
                reply.send(result.map(|()| read(state)));
            }
            true
        };
        let host = self.host(node);
        if host.core.is_some() {
            host.reads.push(Box::new(complete));
        }
        pending
    }

    /// Starts node `id` unless it exists, and asks node `via` to add it.
    pub fn add_node(&mut self, via: u32, id: u32) -> Pending<()> {
        if id != 0 && !self.hosts.contains_key(&id) {
            self.install(id, self.nodes());
        }
        self.submit(via, Request::change(Change::Add(id, self.wires.address(id))))
    }

    /// Asks node `via` to replace node `id`; see [`TestCluster::wipe`].
    pub fn replace_node(&mut self, via: u32, id: u32) -> Pending<()> {
        self.submit(via, Request::change(Change::Replace(id, self.wires.address(id))))
    }

    /// Asks node `via` to keep node `id` after all; see [`Node::cancel_replacement`](super::Node::cancel_replacement).
    pub fn cancel_replacement(&mut self, via: u32, id: u32) -> Pending<()> {
        self.submit(via, Request::change(Change::CancelReplacement(id)))
    }

    /// Asks node `via` to remove node `id`, which keeps running.
    pub fn remove_node(&mut self, via: u32, id: u32) -> Pending<()> {
        self.submit(via, Request::change(Change::Remove(id)))
    }

    /// Makes `node` give up leadership; see [`Node::step_down`](super::Node::step_down).
    pub fn step_down(&mut self, node: u32) {
        self.host(node).core.iter_mut().for_each(Core::resign);
    }

    /// Starts a node from its disk, unless it is running.
    pub fn start(&mut self, node: u32) {
        if self.core(node).is_some() {
            return;
        }
        let (initial, now, seed) = ((self.initial)(), self.now, self.random.u64(..));
        let host = self.host(node);
        host.disk.set_failing(false);
        let listed = host.listed.clone();
        let settings = Settings {
            id: node,
            listed,
            timeout: TIMEOUT,
            compaction: COMPACTION,
            first_term: 1,
            backup: None,
            seed,
        };
        match Core::open(settings, host.disk.clone(), initial, || now) {
            Ok(core) => {
                (host.core, host.paused_until, host.next_lookup, host.failure) =
                    (Some(core), now, now, None)
            }
            Err(error) => self.fail(node, error),
        }
        self.run_node(node);
    }

    fn fail(&mut self, node: u32, error: Error) {
        let is_expected = self.has_damage && matches!(error, Error::Corrupt(_));
        assert!(is_expected, "seed {}: node {node} failed: {error}", self.seed);
        self.crash(node);
        self.host(node).failure = Some(error);
    }

    /// Runs the cluster for a span of virtual time.
    pub fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        while self.step(end) {}
        self.now = end;
    }

    /// Runs the simulated cluster until a request completes, which takes at most the request timeout of 10 s.
    ///
    /// # Errors
    /// When the request fails.
    pub fn wait<T>(&mut self, mut pending: Pending<T>) -> Result<T, RequestError> {
        pending.assert_not_taken();
        loop {
            if let Some(result) = pending.take() {
                return result;
            }
            assert!(self.step(Duration::MAX), "the request is of another cluster");
        }
    }

    /// Runs the node that is due next, if that is before `end`.
    fn step(&mut self, end: Duration) -> bool {
        let due = |(node, host): (&u32, &Host<S>)| {
            let timer = host.deadline()?;
            let input = self.wires.next_arrival(*node).unwrap_or(timer);
            Some((timer.min(input).max(host.paused_until), *node))
        };
        let next = self.hosts.iter().filter_map(due).min();
        let Some((at, node)) = next.filter(|(at, _)| *at <= end) else { return false };
        self.now = self.now.max(at);
        self.run_node(node);
        true
    }

    fn run_node(&mut self, node: u32) {
        let now = self.now;
        let host = self.hosts.get_mut(&node).expect("the node is due");
        host.is_busy = false;
        host.advance_snapshot(now);
        let Some(core) = &mut host.core else { return };
        if now >= host.next_lookup {
            host.next_lookup = now + TIMEOUT / 2;
            for name in core.names() {
                let address = self.wires.address(name.parse().expect("a name is a node id"));
                core.on_resolved(name, vec![address]);
            }
        }
        self.wires.connect(node, core.instance(), core.addresses());
        let mut result = Ok(());
        while let Some((from, message)) = self.wires.take(node, now) {
            result = result.and_then(|()| core.receive(now, from, &message));
        }
        let mut endpoint = Endpoint::new(&mut self.wires, node, now);
        match result.and_then(|()| core.process(now, &mut endpoint)) {
            Ok(()) => {
                host.reads.retain_mut(|read| !read(&replicated::read(&core.replicated.state)));
                self.check_leaders();
            }
            Err(_) if host.disk.is_failing() => self.crash(node),
            Err(error) => self.fail(node, error),
        }
    }

    fn check_leaders(&mut self) {
        for node in self.nodes() {
            let Some(token) = self.leadership(node) else { continue };
            if let Some((latest, holder)) = self.latest_leader {
                let is_valid = (token, node) == (latest, holder)
                    || (token > latest && self.leadership(holder) != Some(latest));
                assert!(is_valid, "seed {}: nodes {holder} and {node} both lead", self.seed);
            }
            self.latest_leader = Some((token, node));
        }
    }

    /// Ends all faults, waits until every member is current, and returns the leader's state.
    ///
    /// # Panics
    /// If the cluster does not recover within a minute, or if the members' states differ. They differ if `apply` is not
    /// deterministic, or if serde does not restore all of the state.
    pub fn settle(&mut self) -> impl Deref<Target = S>
    where
        S: PartialEq + std::fmt::Debug,
    {
        self.heal();
        let end = self.now + TIMEOUT * 60;
        // Requests in flight are repeated within the failure timeout.
        self.run_for(TIMEOUT * 3);
        let members = loop {
            if let Some(members) = self.current_members() {
                break members;
            }
            let statuses: Vec<_> = self.hosts.keys().map(|node| self.status(*node)).collect();
            assert!(self.now < end, "seed {}: no recovery: {statuses:?}", self.seed);
            self.run_for(TIMEOUT / 10);
        };
        let state = |node| self.state(node).expect("all nodes were started");
        let leader = self.leader().expect("the members are current");
        for node in members {
            let seed = self.seed;
            assert_eq!(
                *state(node),
                *state(leader),
                "seed {seed}: nodes {node} and {leader} differ"
            );
        }
        state(leader)
    }

    /// The members that have their disks, if there is a leader and they all have its state.
    fn current_members(&self) -> Option<Vec<u32>> {
        let leader = self.core(self.leader()?)?;
        let cores = self.hosts.values().filter_map(|host| host.core.as_ref());
        cores
            .filter(|core| leader.replicated.roster.members.contains_key(&core.instance()))
            .map(|core| (core.applied() == leader.applied()).then(|| core.instance().node()))
            .collect()
    }
}
