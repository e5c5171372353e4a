//! Values of a configuration that cannot work are refused by name; a node that is started with them all the same uses
//! the nearest that can.
#![allow(clippy::disallowed_methods)]

use cpg::group::{Event, ProcessId};
use cpg::identity::Incarnation;
use cpg::link::{LinkAddress, LinkConfiguration, Links, Peer};
use cpg::node::{Node, NodeEvent};
use cpg::protocol::Boot;
use cpg::ring::{RingConfiguration, Timing};
use cpg::{GroupName, Guarantee, NodeId, Time};
use std::time::Duration;

fn id(number: u32) -> NodeId {
    NodeId::new(number).unwrap()
}

fn with(change: fn(&mut RingConfiguration)) -> RingConfiguration {
    let mut configuration = RingConfiguration::new(id(1), vec![id(1)]);
    configuration.timing = Timing::from_token(Duration::from_secs(1));
    change(&mut configuration);
    configuration
}

/// A node alone comes to a ring and delivers what it sends itself.
fn works(configuration: RingConfiguration) {
    let boot = Boot { ring_sequence: 0, incarnation: Incarnation(1) };
    let mut now = Time::ZERO;
    let mut node = Node::new(configuration, boot, now);
    let client = node.connect(ProcessId(1)).unwrap();
    let (mut joined, mut sent) = (false, false);
    for _ in 0..10_000 {
        joined = joined || node.join(client, GroupName::new("all").unwrap(), now).is_ok();
        let message = vec![7; 5000].into();
        sent = sent || node.multicast(client, Guarantee::Safe, message, now).is_ok();
        while node.poll_output().is_some() {}
        while let Some(event) = node.poll_event() {
            if matches!(event, NodeEvent::Client(_, Event::Message(_))) {
                return;
            }
        }
        now = node.poll_timeout().unwrap().max(now);
        node.handle_timeout(now);
    }
    panic!("it delivers nothing");
}

#[test]
fn a_ring_with_a_value_that_cannot_work_is_refused_and_runs_with_the_nearest() {
    type Change = fn(&mut RingConfiguration);
    let cases: [(&str, Change); 15] = [
        ("ring.payload is 0; expected 64 to 60000", |c| c.payload = 0),
        ("ring.payload is 5;", |c| c.payload = 5),
        ("ring.payload is 12;", |c| c.payload = 12),
        ("ring.payload is 63;", |c| c.payload = 63),
        ("ring.payload is 18446744073709551615;", |c| c.payload = usize::MAX),
        ("ring.queue_bytes is 0;", |c| c.queue_bytes = 0),
        ("ring.limits.rotation is 0; expected 1 to 16383", |c| c.limits.rotation = 0),
        ("ring.limits.rotation is 16384;", |c| c.limits.rotation = 16_384),
        ("ring.limits.visit is 0;", |c| c.limits.visit = 0),
        ("ring.timing.token is 0ns;", |c| c.timing.token = Duration::ZERO),
        ("ring.timing.token is 18446744073709551615.999999999s;", |c| {
            c.timing.token = Duration::MAX;
        }),
        ("ring.timing.hold is 0ns;", |c| c.timing.hold = Duration::ZERO),
        ("ring.timing.hold is 1s;", |c| c.timing.hold = c.timing.token),
        ("ring.timing.token_retransmit is 0ns;", |c| c.timing.token_retransmit = Duration::ZERO),
        ("ring.timing.join is 0ns;", |c| c.timing.join = Duration::ZERO),
    ];
    for (text, change) in cases {
        let refusal = with(change).validate().expect_err(text).to_string();
        assert!(refusal.starts_with(text), "{refusal}");
        works(with(change));
    }
}

#[test]
fn the_outermost_values_work() {
    let changes: [fn(&mut RingConfiguration); 8] = [
        |c| c.payload = 64,
        |c| c.payload = 60_000,
        |c| c.queue_bytes = 1,
        |c| (c.limits.rotation, c.limits.visit) = (1, 1),
        |c| (c.limits.rotation, c.limits.visit) = (16_383, u32::MAX),
        |c| (c.limits.accelerated, c.limits.bytes) = (u32::MAX, 0),
        |c| (c.fail_recv_const, c.seqno_unchanged_const, c.token_warning) = (0, 0, u32::MAX),
        |c| c.timing = Timing::from_token(Duration::from_millis(2)),
    ];
    for change in changes {
        with(change).validate().unwrap();
        works(with(change));
    }
}

#[test]
fn links_with_a_value_that_cannot_work_are_refused_and_run_with_the_nearest() {
    type Change = fn(&mut LinkConfiguration);
    let cases: [(&str, Change); 5] = [
        ("links.silence is 0ns;", |c| c.silence = Duration::ZERO),
        ("links.silence is 18446744073709551615.999999999s;", |c| c.silence = Duration::MAX),
        ("links.probing.interval is 0ns;", |c| c.probing.interval = Duration::ZERO),
        ("links.probing.timeout is 0ns;", |c| c.probing.timeout = Duration::ZERO),
        ("links.link_probing[0].interval is 0ns;", |c| {
            let probing = cpg::link::Probing { interval: Duration::ZERO, ..c.probing };
            c.link_probing.insert(0, probing);
        }),
    ];
    for (text, change) in cases {
        let address = |link| LinkAddress { link, address: ([192, 0, 2, 1], 5405).into() };
        let peers = vec![Peer { node: id(2), addresses: vec![address(0)] }];
        let mut configuration = LinkConfiguration::new(id(1), peers, Duration::from_secs(1));
        change(&mut configuration);
        let refusal = configuration.validate().expect_err(text).to_string();
        assert!(refusal.starts_with(text), "{refusal}");
        let mut now = Time::ZERO;
        let mut links = Links::new(configuration, None, [1; 32], now);
        for _ in 0..10 {
            links.handle_timeout(now);
            assert!(links.poll_transmit().is_some(), "{text}");
            while links.poll_transmit().is_some() {}
            let next = links.poll_timeout().unwrap();
            assert!(next > now, "{text}: it never rests");
            now = next;
        }
    }
}
