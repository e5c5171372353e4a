//! The nodes' records of events: their virtual disks, and queries as `node-daemon why` makes them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_incident::event::Event;
use cluster_incident::exchange::{self, Message, Transport};
use cluster_incident::journal::{Journal, Stream};
use cluster_incident::{format, millis};
use cluster_messages::{Body, NodeId, Outputs, SubsystemId, ToMessaging, ToObserver};
use cluster_subsystems::messaging::Messaging;

use super::{EPOCH, Simulated, World, name};

type Lines = Arc<Mutex<Vec<(Stream, Arc<str>)>>>;

pub struct Records {
    disks: BTreeMap<NodeId, Lines>,
    /// Nodes that have started since they last lost power.
    booted: BTreeSet<NodeId>,
    links_up: BTreeSet<(NodeId, NodeId)>,
    /// Nodes that do not feed their watchdogs.
    unfed: BTreeSet<NodeId>,
    answers: VecDeque<Message>,
    /// Not the world's, so that recording changes no seed's run.
    random: fastrand::Rng,
}

impl Records {
    pub fn new(seed: u64) -> Records {
        let (disks, booted, links_up, unfed, answers) = Default::default();
        Records { disks, booted, links_up, unfed, answers, random: fastrand::Rng::with_seed(seed) }
    }

    pub(super) fn open(&mut self, node: NodeId, messaging: Messaging, run: u64) -> Messaging {
        self.links_up.retain(|(from, _)| *from != node);
        self.unfed.remove(&node);
        let stored = self.stored(node);
        let disk = self.disks.entry(node).or_default().clone();
        let sink = Box::new(move |stream, line| disk.lock().unwrap().push((stream, line)));
        messaging.with_journal(Journal::new(&stored, sink), run as u32, !self.booted.insert(node))
    }

    pub fn stored(&self, node: NodeId) -> [String; 2] {
        let lines = self.disks.get(&node).cloned().unwrap_or_default();
        let lines = lines.lock().unwrap();
        Stream::ALL.map(|wanted| {
            lines.iter().filter(|line| line.0 == wanted).map(|line| &*line.1).collect()
        })
    }

    /// Loses what no sync has covered, at a disk latency of up to 30 ms, and tears the first line of that.
    pub(super) fn lose_power(&mut self, node: NodeId, now: Duration) {
        if !self.booted.remove(&node) {
            return;
        }
        let synced_until = millis(now).saturating_sub(self.random.u64(1..=30));
        let mut lines = self.disks[&node].lock().unwrap();
        let is_synced = |(stream, line): &(Stream, Arc<str>)| {
            *stream == Stream::Incidents
                && format::decode(line).all(|entry| entry.uptime_ms <= synced_until)
        };
        let kept = lines.iter().rposition(is_synced).map_or(0, |last| last + 1);
        if let Some((stream, torn)) = lines.split_off(kept).first() {
            lines.push((*stream, format!("{}\n", &torn[..torn.len() / 2]).into()));
        }
    }

    /// The single link between two nodes is found up or down.
    pub(super) fn link(&mut self, messaging: &mut Messaging, of: NodeId, peer: NodeId, up: bool) {
        if if up { self.links_up.insert((of, peer)) } else { self.links_up.remove(&(of, peer)) } {
            messaging.record(Event::Link { peer: name(peer), link: 0, up, working: up.into() });
        }
    }

    pub(super) fn keepalives(&mut self, messaging: &mut Messaging, node: NodeId, is_fed: bool) {
        if if is_fed { self.unfed.remove(&node) } else { self.unfed.insert(node) } {
            let suspended = (!is_fed).then(|| "its fencer is unfit".to_owned());
            messaging.record(Event::Keepalives { suspended });
        }
    }

    pub(super) fn take_answer(&mut self, body: &Body) {
        if let Body::ToObserver(ToObserver::Events(answer)) = body {
            self.answers.push_back((**answer).clone());
        }
    }
}

struct Query<'w>(&'w mut World, NodeId);

impl Transport for Query<'_> {
    fn send(&mut self, message: &Message) -> io::Result<()> {
        let mut out = Outputs::default();
        out.send(ToMessaging::Events(Box::new(message.clone())));
        // A real node looks at its ring before it takes mail.
        self.0.ring_work(self.1);
        self.0.take(self.1, SubsystemId::Observer, out);
        Ok(())
    }

    fn receive(&mut self) -> io::Result<Option<Message>> {
        let end = self.0.now + Duration::from_secs(10);
        self.0.run_until(end, |world| !world.events.answers.is_empty());
        Ok(self.0.events.answers.pop_front())
    }

    fn now(&self) -> Duration {
        self.0.now + Duration::from_secs(EPOCH)
    }
}

impl World {
    /// The records that `why` gets on a node.
    pub fn records(&mut self, node: NodeId) -> exchange::Records {
        exchange::collect(&mut Query(self, node)).unwrap()
    }
}
