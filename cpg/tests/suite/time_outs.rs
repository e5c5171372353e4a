//! The ring's timers where nothing but silence tells of a failure: the transport says that all is
//! well.
#![allow(clippy::disallowed_methods)]

use bytes::Bytes;
use cpg::group::{ClientId, ProcessId};
use cpg::identity::Incarnation;
use cpg::node::{Node, NodeEvent};
use cpg::protocol::{Boot, ConfigurationKind, Output};
use cpg::ring::{RingConfiguration, Timing};
use cpg::wire::{HoldCancel, Packet, Probe};
use cpg::{GroupName, Guarantee, NodeId, Time};
use std::time::Duration;

const MILLISECOND: Duration = Duration::from_millis(1);
const TOKEN: Duration = Duration::from_secs(1);

fn id(number: u32) -> NodeId {
    NodeId::new(number).unwrap()
}

/// Nodes whose packets take a millisecond; the transport never has anything to say against any.
struct World {
    nodes: Vec<Node>,
    /// Neither speaks nor hears.
    mute: Option<NodeId>,
    /// Does not run; what is sent to it waits.
    stopped: Option<NodeId>,
    waiting: Vec<Bytes>,
    now: Time,
}

impl World {
    fn new(count: u32, token_warning: u32) -> World {
        let ids: Vec<NodeId> = (1..=count).map(id).collect();
        let start = |me: &NodeId| {
            let mut configuration = RingConfiguration::new(*me, ids.clone());
            configuration.timing = Timing::from_token(TOKEN);
            configuration.token_warning = token_warning;
            let boot = Boot { ring_sequence: 0, incarnation: Incarnation(me.get().into()) };
            let mut node = Node::new(configuration, boot, Time::ZERO);
            for other in ids.iter().filter(|other| *other != me) {
                node.handle_reachable(*other, true, Time::ZERO);
            }
            node
        };
        let mut world = World {
            nodes: ids.iter().map(start).collect(),
            mute: None,
            stopped: None,
            waiting: vec![],
            now: Time::ZERO,
        };
        world.run(3 * TOKEN);
        for node in &world.nodes {
            assert_eq!(node.protocol().ring().unwrap().1.len(), ids.len());
        }
        world
    }

    /// Lets time pass; the moments of node 1's regular changes.
    fn run(&mut self, time: Duration) -> Vec<Time> {
        let (end, mut changes) = (self.now + time, vec![]);
        while self.now < end {
            for at in 0..self.nodes.len() {
                let from = self.nodes[at].id();
                if self.stopped == Some(from) {
                    continue;
                }
                self.nodes[at].handle_timeout(self.now);
                while let Some(event) = self.nodes[at].poll_event() {
                    match event {
                        NodeEvent::Configuration(change)
                            if at == 0 && change.kind == ConfigurationKind::Regular =>
                        {
                            changes.push(self.now);
                        }
                        _ => {}
                    }
                }
                while let Some(output) = self.nodes[at].poll_output() {
                    let Output::Send { to, bytes, .. } = output else { continue };
                    for node in &mut self.nodes {
                        let mute = [Some(from), Some(node.id())].contains(&self.mute);
                        if !to.contains(&node.id()) || mute && self.mute.is_some() {
                            continue;
                        }
                        if self.stopped == Some(node.id()) {
                            self.waiting.push(bytes.clone());
                        } else {
                            node.handle_packet(bytes.clone(), self.now);
                        }
                    }
                }
            }
            self.now = self.now + MILLISECOND;
        }
        changes
    }
}

#[test]
fn a_node_that_falls_silent_is_excluded_after_token_and_consensus() {
    let mut world = World::new(4, 75);
    let begin = world.now;
    world.mute = Some(id(3));
    let changes = world.run(5 * TOKEN);
    let members = world.nodes[0].protocol().ring().unwrap().1.to_vec();
    assert_eq!(members, [id(1), id(2), id(4)]);
    let [change] = changes[..] else { panic!("{changes:?}") };
    let timing = Timing::from_token(TOKEN);
    let passed = change.since(begin);
    let most = timing.token + timing.consensus + timing.hold + 100 * MILLISECOND;
    assert!(passed >= timing.consensus && passed <= most, "{passed:?}");
    let counted = world.nodes[0].protocol().statistics();
    assert_eq!(counted.consensus_timeouts, 1, "one period was enough");
}

#[test]
fn a_late_token_is_warned_of_at_every_share_of_its_time_out() {
    for (percent, expected) in [(75, 1), (40, 2), (0, 0)] {
        let mut world = World::new(2, percent);
        world.mute = Some(id(2));
        world.run(TOKEN * 3 / 2);
        let counted = world.nodes[0].protocol().statistics();
        assert_eq!(counted.token_warnings, expected, "at {percent} per cent");
        assert_eq!(counted.operational_token_lost, 1);
    }
}

type Waker = (&'static str, Box<dyn Fn(&mut Node)>);

/// Everything that may wake a node, in a moment when its ring is over.
fn wakers(world: &World, at: usize, client: ClientId) -> Vec<Waker> {
    let (now, ring) = (world.now, world.nodes[at].protocol().ring().unwrap().0);
    let other = id(if at == 0 { 2 } else { 1 });
    let cancel = Packet::HoldCancel(HoldCancel { originator: other, ring }).encode();
    let mut newer = ring;
    newer.sequence += 4;
    let probe = Probe {
        originator: id(9),
        ring: newer,
        members: vec![id(9)],
        vouched: vec![],
        configuration: 0,
    };
    let probe = Packet::Probe(probe).encode();
    let waiting = world.waiting.clone();
    vec![
        ("a timer", Box::new(move |node| node.handle_timeout(now))),
        ("a ping", Box::new(move |node| node.handle_awake(now))),
        ("a hold-cancel", Box::new(move |node| node.handle_packet(cancel.clone(), now))),
        ("a probe", Box::new(move |node| node.handle_packet(probe.clone(), now))),
        ("a link", Box::new(move |node| node.handle_reachable(other, false, now))),
        ("silence", Box::new(move |node| node.handle_silent(other, true, now))),
        ("a client", {
            let send = move |node: &mut Node| {
                let _ = node.multicast(client, Guarantee::Agreed, Bytes::from_static(b"x"), now);
            };
            Box::new(send)
        }),
        ("what has waited", {
            let read = move |node: &mut Node| {
                waiting.iter().for_each(|packet| node.handle_packet(packet.clone(), now));
            };
            Box::new(read)
        }),
    ]
}

#[test]
fn a_node_that_was_stopped_for_longer_than_the_token_time_out_does_nothing_in_its_old_ring() {
    for (stopped, kind) in (0..3).flat_map(|node| (0..8).map(move |kind| (node, kind))) {
        let mut world = World::new(3, 75);
        let now = world.now;
        let client = world.nodes[stopped].connect(ProcessId(1)).unwrap();
        world.nodes[stopped].join(client, GroupName::new("all").unwrap(), now).unwrap();
        world.run(TOKEN);
        let old = world.nodes[stopped].protocol().ring().unwrap().0;
        world.stopped = Some(id(stopped as u32 + 1));
        let speaker = (stopped + 1) % 3;
        let other = world.nodes[speaker].connect(ProcessId(1)).unwrap();
        let now = world.now;
        world.nodes[speaker].join(other, GroupName::new("all").unwrap(), now).unwrap();
        world.run(TOKEN + 10 * MILLISECOND);
        let (name, wake) = wakers(&world, stopped, client).swap_remove(kind);
        let node = &mut world.nodes[stopped];
        wake(node);
        let what = format!("node {} is woken by {name}", node.id());
        assert!(node.protocol().ring().is_none_or(|(ring, _)| ring != old), "{what}");
        assert_eq!(node.poll_event(), None, "{what}");
        while let Some(output) = node.poll_output() {
            let Output::Send { bytes, .. } = output else { continue };
            let packet = Packet::decode(bytes).unwrap();
            assert!(matches!(packet, Packet::Join(_)), "{what}: {packet:?}");
        }
    }
}

/// The others may have missed the token for as long as it lay unread.
#[test]
fn a_token_that_waited_while_its_receiver_stood_still_promises_no_whole_time_out() {
    let mut world = World::new(3, 75);
    // The token comes to every node within this time.
    world.run(TOKEN);
    world.stopped = Some(id(2));
    world.run(TOKEN * 3 / 4);
    let (now, waiting) = (world.now, std::mem::take(&mut world.waiting));
    let is_token = |packet: &Bytes| matches!(Packet::decode(packet.clone()), Ok(Packet::Token(_)));
    assert!(waiting.iter().any(is_token));
    let node = &mut world.nodes[1];
    waiting.into_iter().for_each(|packet| node.handle_packet(packet, now));
    let until = node.protocol().token_deadline().expect("it is still a member");
    assert!(until > now && until.since(now) < TOKEN * 2 / 3, "{:?}", until.since(now));
}
