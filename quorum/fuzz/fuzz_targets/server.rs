//! Whatever clients send and however their connections end, the server never panics, never leaves a timer overdue,
//! and never has the vote granted in two rings.
#![no_main]

use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use quorum::device::Heuristics;
use quorum::device::net::server::{Closure, ConnectionId, Input, Server};
use quorum::device::net::{ListKind, Message, NetAlgorithm};
use quorum::options::TieBreaker;
use quorum::{NodeId, RingId};

fn id(number: u8) -> NodeId {
    NodeId::new(u32::from(number % 4) + 1).expect("not zero")
}

fn ring(number: u8) -> RingId {
    RingId { sequence: u64::from(number % 4), representative: id(0) }
}

/// The low bits of `value` are the nodes, the high bits the ring.
fn list(kind: ListKind, value: u8) -> Message {
    let nodes = (0..4).filter(|bit| value >> bit & 1 == 1).map(|n| (id(n), None)).collect();
    let (ring, heuristics) = (Some(ring(value >> 4)), Heuristics::Disabled);
    Message::NodeList { sequence: 1, kind, ring, quorate: None, nodes, heuristics }
}

fn init(value: u8) -> Message {
    let algorithms = [NetAlgorithm::FiftyFifty, NetAlgorithm::LastManStanding];
    Message::Init {
        sequence: 1,
        node: id(value),
        algorithm: algorithms[usize::from(value >> 7)],
        heartbeat: 1000,
        tie_breaker: TieBreaker::Lowest,
        ring: ring(0),
    }
}

fuzz_target!(|input: (Vec<(u8, u8, u8)>, &[u8])| {
    let (steps, bytes) = input;
    let mut now = Duration::ZERO;
    let mut server = Server::new(now);
    server.enroll(now, [("lab".to_owned(), b"lab".to_vec())].into());
    let mut connections = [ConnectionId(0); 4];
    for (step, (what, slot, value)) in steps.into_iter().enumerate() {
        let connection = &mut connections[usize::from(slot % 4)];
        if what % 10 == 0 {
            *connection = ConnectionId(step);
        }
        let mut feed = |input: Input<'_>| server.handle(now, *connection, input);
        let heuristics = [Heuristics::Pass, Heuristics::Fail][usize::from(value % 2)];
        match what % 10 {
            0 => {
                feed(Input::Closed(Closure::EndOfFile));
                feed(Input::Accepted([127, 0, 0, 1].into()));
                let preinit = Message::Preinit { sequence: 1, cluster: "lab".to_owned() };
                feed(Input::Received(&preinit.encode()));
                feed(Input::Received(&Message::StartTls { sequence: 1 }.encode()));
                feed(Input::Secured { certificate: b"lab", native: slot < 128 });
                feed(Input::Received(&init(value).encode()));
                feed(Input::Received(&list(ListKind::Configured, 15).encode()));
            }
            1 | 2 => feed(Input::Received(&list(ListKind::Members, value).encode())),
            3 => feed(Input::Received(&list(ListKind::Reconfigured, value).encode())),
            4 => feed(Input::Received(&Message::VoteInfoReply { sequence: value.into() }.encode())),
            5 => {
                feed(Input::Received(&Message::HeuristicsChange { sequence: 1, heuristics }.encode()));
            }
            6 => feed(Input::Received(bytes.get(usize::from(value)..).unwrap_or_default())),
            7 => feed(Input::Closed(Closure::Failed(String::new()))),
            8 => feed(Input::Closed(Closure::Notified)),
            _ => now += Duration::from_millis(u64::from(value) * 10),
        }
        server.expire(now);
        while server.poll_output().is_some() {}
        assert!(server.poll_timeout().is_none_or(|at| at > now));
        let granted = server.nodes().into_iter().filter(|node| node.vote == Some(true));
        let rings: Vec<RingId> = granted.map(|node| node.ring).collect();
        assert!(rings.windows(2).all(|pair| pair[0] == pair[1]), "{rings:?}");
    }
});
