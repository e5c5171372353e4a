//! Pacemaker Remote nodes: machines that run agents and no cluster stack, and the lines to them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_messages::{NodeId, Now};
use cluster_subsystems::executor::{LinkEvent, LinkOrder, Links, LocalExecutor};
use lrm::executor::EventKind;
use lrm::operation::{ClientId, Resource};

use super::{Event, Traced, World, name};
use crate::agents::VirtualExecutor;

/// One end of a line that is or was open: the cluster node, and the number of the attempt.
type End = (NodeId, u64);

/// What arrives when, in order.
type Due<T> = BTreeMap<(Duration, u64), T>;

/// What is on its way between cluster nodes and Pacemaker Remote nodes.
#[derive(Debug, Default)]
pub struct Lines {
    sequence: u64,
    orders: Due<(End, String, LinkOrder)>,
    events: BTreeMap<NodeId, Due<(u64, String, LinkEvent)>>,
}

const DELAY: Duration = Duration::from_micros(200);

impl Lines {
    fn next(&mut self, at: Duration) -> (Duration, u64) {
        self.sequence += 1;
        (at, self.sequence)
    }

    fn tell(&mut self, at: Duration, end: End, from: &str, event: LinkEvent) {
        let key = self.next(at);
        self.events.entry(end.0).or_default().insert(key, (end.1, from.to_owned(), event));
    }
}

/// The lines of one cluster node.
pub struct VirtualLinks {
    node: NodeId,
    lines: Arc<Mutex<Lines>>,
    /// The attempt that counts, by the Pacemaker Remote node, with the machine's name.
    open: BTreeMap<String, (u64, String)>,
    now: Duration,
}

impl VirtualLinks {
    pub fn new(node: NodeId, lines: Arc<Mutex<Lines>>) -> VirtualLinks {
        lines.lock().unwrap().events.remove(&node);
        VirtualLinks { node, lines, open: BTreeMap::new(), now: Duration::ZERO }
    }
}

impl Links for VirtualLinks {
    fn order(&mut self, now: Now, node: &str, order: LinkOrder) {
        self.now = now.elapsed;
        let mut lines = self.lines.lock().unwrap();
        let key = lines.next(now.elapsed + DELAY);
        if let LinkOrder::Open { server, within, .. } = &order {
            self.open.insert(node.to_owned(), (key.1, server.clone()));
            let reason = "no answer".to_owned();
            let failed = LinkEvent::Failed { reason, is_final: false };
            lines.tell(now.elapsed + *within, (self.node, key.1), server, failed);
        }
        let Some((attempt, server)) = self.open.get(node).cloned() else { return };
        if matches!(order, LinkOrder::Close) {
            self.open.remove(node);
        }
        lines.orders.insert(key, ((self.node, attempt), server, order));
    }

    fn poll_event(&mut self) -> Option<(String, LinkEvent)> {
        let mut lines = self.lines.lock().unwrap();
        let events = lines.events.get_mut(&self.node)?;
        loop {
            let first = events.first_entry().filter(|first| first.key().0 <= self.now)?;
            let (attempt, _, event) = first.remove();
            let link = self.open.iter().find(|(_, (open, _))| *open == attempt);
            if let Some((node, _)) = link {
                return Some((node.clone(), event));
            }
        }
    }

    fn turn(&mut self, now: Now) {
        self.now = now.elapsed;
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let lines = self.lines.lock().unwrap();
        lines.events.get(&self.node)?.keys().next().map(|(at, _)| *at)
    }
}

/// A machine that runs agents for the cluster.
pub struct RemoteHost {
    executor: VirtualExecutor,
    since: Duration,
    clients: BTreeSet<End>,
    /// It was told that it may leave.
    let_go: bool,
}

impl World {
    /// Starts a machine; the number is that under which the world knows it.
    pub fn start_remote(&mut self, node: NodeId) {
        if self.remotes.contains_key(&node) {
            return;
        }
        self.note(format!("start {}", name(node)));
        self.reality.lock().unwrap().boot(node);
        self.trace(node, Traced::PoweredOn);
        let executor = VirtualExecutor::new(node, self.reality.clone());
        let (since, clients) = (self.core.now, BTreeSet::new());
        self.remotes.insert(node, RemoteHost { executor, since, clients, let_go: false });
    }

    /// Its power is gone. Nobody is told.
    pub fn kill_remote(&mut self, node: NodeId) {
        if self.remotes.remove(&node).is_some() {
            self.note(format!("kill {}", name(node)));
            self.trace(node, Traced::PoweredOff);
        }
        self.reality.lock().unwrap().power_lost(node);
    }

    /// Nothing gets through between a node and a machine any more.
    pub fn cut_line(&mut self, node: NodeId, machine: NodeId) {
        self.core.cut.entry((node, machine)).or_insert(self.core.now);
    }

    /// The machine asks to be let go.
    pub fn ask_to_leave(&mut self, node: NodeId) {
        let Some(host) = self.remotes.get(&node) else { return };
        if let Some(client) = host.clients.last() {
            let mut lines = self.lines.lock().unwrap();
            lines.tell(self.core.now + DELAY, *client, &name(node), LinkEvent::Leaving);
        }
    }

    /// Whether a machine has been told that it may leave, and nobody is connected to it any more.
    pub fn may_leave(&self, node: NodeId) -> bool {
        self.remotes.get(&node).is_some_and(|host| host.let_go && host.clients.is_empty())
    }

    /// The cluster nodes that are connected to a machine.
    pub fn clients_of(&self, node: NodeId) -> Vec<NodeId> {
        let clients = self.remotes.get(&node).map(|host| &host.clients);
        clients.into_iter().flatten().map(|(client, _)| *client).collect()
    }

    pub(super) fn next_remote_moment(&self) -> Option<Duration> {
        let order = self.lines.lock().unwrap().orders.keys().next().map(|(at, _)| *at);
        let hosts = self.remotes.values().filter_map(|host| host.executor.poll_timeout());
        hosts.chain(order.filter(|_| !self.remotes_suspended)).min()
    }

    /// Carries what is on its way to machines, and what they have to tell.
    pub(super) fn remote_work(&mut self) {
        while !self.remotes_suspended {
            let mut lines = self.lines.lock().unwrap();
            let due = lines.orders.first_entry().filter(|first| first.key().0 <= self.core.now);
            let Some((end, server, order)) = due.map(|first| first.remove()) else { break };
            drop(lines);
            self.remote_order(end, &server, order);
        }
        for node in self.remotes.keys().copied().collect::<Vec<_>>() {
            let now = self.moment(node);
            let alive: BTreeSet<NodeId> = self.core.nodes.keys().copied().collect();
            let Some(host) = self.remotes.get_mut(&node) else { continue };
            let gone = host.clients.iter().filter(|(client, _)| !alive.contains(client));
            for client in gone.copied().collect::<Vec<_>>() {
                host.leave(now, client);
            }
            if host.executor.poll_timeout().is_some_and(|at| at <= self.core.now) {
                host.executor.turn(now);
            }
            while let Some(event) = host.executor.poll_event() {
                let EventKind::Completed(result) = event.kind else { continue };
                let mut lines = self.lines.lock().unwrap();
                for client in &host.clients {
                    let told = LinkEvent::Completed(result.clone());
                    lines.tell(self.core.now + DELAY, *client, &name(node), told);
                }
            }
        }
    }

    fn remote_order(&mut self, end: End, server: &str, order: LinkOrder) {
        let found = self.remotes.keys().copied().find(|node| name(*node) == server);
        let Some(node) = found.or(self.addresses.get(server).copied()) else { return };
        let now = self.moment(node);
        let cut = self.core.cut.contains_key(&(end.0, node));
        let Some(host) = self.remotes.get_mut(&node) else { return };
        if cut {
            // A stream that lacks something is broken, also once the line is whole again.
            return host.leave(now, end);
        }
        let mut lines = self.lines.lock().unwrap();
        let mut tell = |end, event| lines.tell(now.elapsed + DELAY, end, server, event);
        if !host.clients.contains(&end) && !matches!(order, LinkOrder::Open { .. }) {
            // It was started anew since.
            return tell(end, LinkEvent::Lost);
        }
        match order {
            LinkOrder::Open { .. } => {
                for other in &host.clients {
                    tell(*other, LinkEvent::TakenOver);
                }
                host.clients.insert(end);
                let uptime = Some(now.elapsed - host.since);
                tell(end, LinkEvent::Opened { uptime, start_state: None });
            }
            LinkOrder::Close => {
                drop(lines);
                host.leave(now, end);
            }
            LinkOrder::Poke => tell(end, LinkEvent::Answered),
            LinkOrder::Execute { agent, request } => {
                drop(lines);
                let id = request.resource.clone();
                host.executor.register(now, Resource { id, agent, drop_recurring: true });
                let client = ClientId(end.0.get().into());
                host.executor.execute(now, client, *request).expect("a queue that is not full");
            }
            LinkOrder::Cancel { resource, action, interval } => {
                drop(lines);
                if host.executor.cancel(now, &resource, &action, interval).is_err() {
                    let event = LinkEvent::NotCancelled { resource, action, interval };
                    self.lines.lock().unwrap().tell(now.elapsed + DELAY, end, server, event);
                }
            }
            LinkOrder::Unregister(resource) => {
                drop(lines);
                host.executor.unregister(now, &resource);
            }
            LinkOrder::LetGo => host.let_go = true,
            LinkOrder::Units(_) => {}
            // Machines here run no programs that would speak with the cluster.
            LinkOrder::Program(_) => {}
        }
    }

    /// A fence device has cut the power of a machine.
    pub(super) fn remote_fenced(&mut self, target: &str, again: bool) -> bool {
        let known = self.machines.iter().copied().find(|node| name(*node) == target);
        let Some(node) = known else { return false };
        self.note(format!("{target} is fenced"));
        self.trace(node, Traced::Fenced);
        self.kill_remote(node);
        self.reality.lock().unwrap().is_clean(node);
        if again {
            let at = self.core.now + Duration::from_millis(self.core.random.u64(500..3000));
            self.core.schedule(at, Event::StartRemote(node));
        }
        true
    }
}

impl RemoteHost {
    fn leave(&mut self, now: Now, client: End) {
        if self.clients.remove(&client) && self.clients.is_empty() {
            self.executor.clients_gone(now);
        }
    }
}
