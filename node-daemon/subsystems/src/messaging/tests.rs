//! Messaging of a node alone, without I/O.

use cpg::node::NodeEvent;
use cpg::protocol::Boot;
use cpg::ring::RingConfiguration;
use quorum::options::{NodeVotes, Section, Settings};

use super::*;

pub(crate) struct Nowhere;

impl VotesStore for Nowhere {
    fn save(&mut self, _: &Persistent) -> Result<(), String> {
        Ok(())
    }
}

struct Alone {
    messaging: Messaging,
    node: Node,
    time: cpg::Time,
}

impl Alone {
    /// Just started.
    fn new() -> Alone {
        let me = cpg::NodeId::new(1).unwrap();
        let votes = NodeVotes { id: NodeId::from(me).into(), votes: 1 };
        let (settings, _) = Settings::start(votes.id, &Section::default(), &[votes]).unwrap();
        let votes = Votes::new(settings, Persistent::default());
        let messaging = Messaging::new(NodeId::from(me), vec![], votes, Box::new(Nowhere));
        let boot = Boot { ring_sequence: 0, incarnation: cpg::identity::Incarnation(1) };
        let node = Node::new(RingConfiguration::new(me, vec![me]), boot, cpg::Time::ZERO);
        let mut alone = Alone { messaging, node, time: cpg::Time::ZERO };
        alone.messaging.attach(SubsystemId::Controller);
        alone
    }

    /// With a verdict on its ring.
    fn settled() -> Alone {
        let mut alone = Alone::new();
        while !alone.messaging.membership().settled {
            alone.turn();
        }
        alone
    }

    fn now(&self) -> Now {
        Now { elapsed: self.time.since(cpg::Time::ZERO), ..Now::default() }
    }

    /// Everything due now, then the time of the next.
    fn turn(&mut self) {
        self.node.handle_timeout(self.time);
        loop {
            self.messaging.flush(&mut self.node, self.time);
            while self.node.poll_output().is_some() {}
            let Some(event) = self.node.poll_event() else { break };
            self.messaging.event(self.now(), event);
        }
        self.time = self.node.poll_timeout().unwrap_or(self.time).max(self.time);
    }

    /// The next thing that the ring reports, which messaging has not heard yet.
    fn next_event(&mut self) -> NodeEvent {
        loop {
            self.messaging.flush(&mut self.node, self.time);
            while self.node.poll_output().is_some() {}
            if let Some(event) = self.node.poll_event() {
                return event;
            }
            self.time = self.node.poll_timeout().unwrap_or(self.time).max(self.time);
            self.node.handle_timeout(self.time);
        }
    }

    /// Whether the controller was last told that the verdict holds.
    fn told(&mut self) -> Option<bool> {
        let mut last = None;
        while let Some(parcel) = self.messaging.poll_parcel() {
            if let Body::Membership(membership) = parcel.open().unwrap().body {
                last = Some(membership.settled);
            }
        }
        last
    }
}

#[test]
fn a_verdict_ends_with_the_token_of_its_ring() {
    let mut alone = Alone::settled();
    assert_eq!(alone.told(), Some(true));
    assert!(alone.node.protocol().token_deadline().is_some_and(|at| at > alone.time));
    alone.node.shut_down(alone.time);
    assert_eq!(alone.node.protocol().token_deadline(), None);
    alone.messaging.flush(&mut alone.node, alone.time);
    assert_eq!(alone.told(), Some(false), "nobody begins anything any more");
}

#[test]
fn a_verdict_that_is_read_after_the_end_of_its_ring_is_told_to_nobody() {
    let (mut alone, mut events) = (Alone::new(), 0);
    while !alone.messaging.membership().settled {
        let event = alone.next_event();
        alone.messaging.event(alone.now(), event);
        events += 1;
    }
    let mut alone = Alone::new();
    for _ in 1..events {
        let event = alone.next_event();
        alone.messaging.event(alone.now(), event);
    }
    let verdict = alone.next_event();
    let over = alone.node.protocol().token_deadline().unwrap();
    alone.messaging.look(&alone.node, over);
    alone.messaging.event(alone.now(), verdict);
    assert!(!alone.messaging.membership().settled);
    assert_ne!(alone.told(), Some(true), "the process was stopped in between");
}

#[test]
fn only_a_node_that_a_reload_adds_without_a_vote_needs_no_fencing() {
    let mut alone = Alone::settled();
    for votes in [&[3, 1][..], &[3, 0, 0, 1]] {
        let ids = (1..).filter_map(NodeId::new).take(votes.len());
        let names = ids.clone().map(|id| NodeName { id, name: format!("n{id}") }).collect();
        let nodes = ids.zip(votes).map(|(id, votes)| NodeVotes { id: id.into(), votes: *votes });
        let (now, section) = (alone.now(), Section::default());
        alone.messaging.reload(now, names, section, nodes.collect(), DeviceChange::Keep);
        (0..100).for_each(|_| alone.turn());
    }
    let holders = alone.messaging.listing();
    let states = holders[1..].iter().map(|holder| holder.tenure.unwrap().0.has_ended());
    assert_eq!(states.collect::<Vec<_>>(), [false, true, false]);
}

#[test]
fn the_clients_subsystem_learns_which_subsystems_are_down() {
    use cluster_messages::ToClients;
    let Alone { mut messaging, mut node, time } = Alone::new();
    for subsystem in
        [SubsystemId::Cib, SubsystemId::Fencer, SubsystemId::Executor, SubsystemId::Clients]
    {
        messaging.attach(subsystem);
    }
    messaging.detach(SubsystemId::Cib, &mut node, time);
    messaging.attach(SubsystemId::Attributes);
    let mut down = Vec::new();
    while let Some(parcel) = messaging.poll_parcel() {
        match parcel.open().unwrap().body {
            Body::ToClients(ToClients::SubsystemDown(subsystem)) => down.push((subsystem, true)),
            Body::ToClients(ToClients::SubsystemUp(SubsystemId::Attributes)) => {
                down.push((SubsystemId::Attributes, false))
            }
            _ => {}
        }
    }
    assert_eq!(
        down,
        [
            (SubsystemId::Attributes, true),
            (SubsystemId::Cib, true),
            (SubsystemId::Attributes, false)
        ]
    );
}
