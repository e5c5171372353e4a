use super::*;
use crate::SubsystemId::{Clients, Controller, Executor, Fencer, Messaging, Observer, Watchdog};

/// The beginning of each body's `Debug` form, and the envelope's bytes.
fn recorded() -> impl Iterator<Item = (&'static str, Vec<u8>)> {
    include_str!("recorded.txt").lines().skip(1).map(|line| {
        let (name, hex) = line.split_once(' ').unwrap();
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        (name, (0..hex.len()).step_by(2).map(byte).collect())
    })
}

fn address(subsystem: SubsystemId) -> Address {
    Address { node: NodeId::new(1).unwrap(), subsystem }
}

fn wrapped(from: SubsystemId, to: SubsystemId, rest: &[u8]) -> Vec<u8> {
    let body = Body::FencerPeer([MARKER, rest].concat());
    encode(&Envelope { from: address(from), to: Target::Here(to), body }).unwrap()
}

fn assert_round_trip(name: &str, bytes: &[u8]) {
    let envelope = Envelope::decode(bytes).expect(name);
    let text = format!("{:?}", envelope.body);
    assert!(text.starts_with(name), "{text} is not {name}");
    assert_eq!(encode(&envelope).unwrap(), bytes, "{name}");
}

#[test]
fn recorded_messages_of_the_last_release_keep_their_meaning_and_bytes() {
    recorded().for_each(|(name, bytes)| assert_round_trip(name, &bytes));
}

/// The simulated clusters do not send these.
#[test]
fn the_other_wrapped_messages_keep_their_numbers() {
    for (from, to, value, name) in [
        (Messaging, Clients, &b"\x01\x01"[..], "ToClients(SubsystemDown(Cib))"),
        (Messaging, Clients, b"\x02\x01", "ToClients(SubsystemUp(Cib))"),
        (Controller, Controller, b"\x0e\x01r", "ToController(ProbeDeleted"),
        (Messaging, Controller, b"\x13\x02\0", "ToController(Tolerance(2s))"),
        (Messaging, Fencer, b"\x16\x01\0\0", "ToFencer(Lease(LeaseState { is_held: true"),
        (Watchdog, Fencer, b"\x17", "ToFencer(FeederStarted)"),
        (Watchdog, Fencer, b"\x18\x01\x05\0", "ToFencer(Feeding(Some(5s)))"),
        (Fencer, Watchdog, b"\x1a\x01", "ToWatchdog(ShutDown)"),
        (Controller, Controller, b"\x1e\x01t", "ToController(TestAlerts"),
        (Controller, Controller, b"\x1f", "ToController(DcTerminates)"),
        (Executor, Controller, b"\x25\0", "ToController(StuckAgents"),
    ] {
        assert_round_trip(name, &wrapped(from, to, &[&[VERSION], value].concat()));
    }
}

#[test]
fn messages_from_or_to_the_wrong_subsystem_are_refused() {
    let is_guarded =
        |name: &str| name.starts_with("ToController") || name.starts_with("ToExecutor");
    for (name, bytes) in recorded().filter(|(name, _)| is_guarded(name)) {
        let envelope = Envelope::decode(&bytes).unwrap();
        for wrong in [
            Envelope { to: Target::Here(Clients), ..envelope.clone() },
            Envelope { from: address(Observer), ..envelope },
        ] {
            assert!(Envelope::decode(&encode(&wrong).unwrap()).is_err(), "{name}");
        }
    }
}

#[test]
fn newer_and_truncated_messages_do_not_reach_the_fencer() {
    for rest in [&[VERSION + 1, 1, 1][..], &[VERSION, 127], &[VERSION, 0], &[VERSION, 6], &[]] {
        assert!(Envelope::decode(&wrapped(Fencer, Fencer, rest)).is_err(), "{rest:?}");
    }
}

#[test]
fn a_persist_travels_as_a_ping() {
    let bytes = |message: CibPeer| {
        encode(&Envelope {
            from: address(SubsystemId::Cib),
            to: Target::Here(SubsystemId::Cib),
            body: message.into(),
        })
        .unwrap()
    };
    let number = 7 | PERSIST;
    assert_eq!(bytes(CibPeer::Persist { number: 7 }), bytes(CibPeer::Ping { number }));
    assert_round_trip("CibPeer(Persist { number: 7 })", &bytes(CibPeer::Ping { number }));
    for (digest, expected) in [("8f14e45f", true), ("", false)] {
        let reply =
            Envelope::decode(&bytes(CibPeer::Pong { number, digest: digest.into() })).unwrap().body;
        assert!(
            matches!(reply, Body::CibPeer(CibPeer::Persisted { number: 7, is_durable }) if is_durable == expected)
        );
    }
}
