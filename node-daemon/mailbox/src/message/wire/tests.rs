use super::*;
use crate::Room::{Attributes, Clients, Controller, Executor, Fencer, Messaging, Observer};

const ACTION: &[u8] = b"\x05start\x01n\0\0\0\x01k\0";
const OPERATION: &[u8] = b"\x01r\x03lsb\0\x01a\x05start\0\x14\0\0\x01k";
const TERMS: &[u8] = b"\x01\x02\0\x01";
const REFUSAL: &[u8] = b"\x01\x07";
const SUMMARY: &[u8] = b"\0\x01\x07\x01\x02\x03\x04\x05\x06";

/// The sender, the receiver, the encoded value in parts, and the message's `Debug` form with `*` for any text.
type Case = (Room, Room, &'static [&'static [u8]], &'static str);

/// Whole bodies of release 0.1.0.
#[rustfmt::skip]
const PLAIN: &[Case] = &[
    (Controller, Controller, &[b"\x18\x07", ACTION], "Controller(Invoke*terms: None"),
    (Controller, Executor, &[b"\x0b\0", OPERATION], "Executor(Execute*Here*terms: None"),
    (Controller, Executor, &[b"\x0f\x01n\0\0", OPERATION], "Executor(Execute*Remote(\"n\")*terms: None"),
    (Fencer, Fencer, &[b"\x15\x01\x09"], "Plain(FencerPeer([9]))"),
];

/// Release 0.2.0 has all but the last five.
#[rustfmt::skip]
const WRAPPED: &[Case] = &[
    (Messaging, Clients, &[b"\x01\x01"], "Clients(SubsystemDown(Cib))"),
    (Messaging, Clients, &[b"\x02\x01"], "Clients(SubsystemUp(Cib))"),
    (Messaging, Attributes, &[b"\x03\x01\x07"], "Attributes(PeersExited*7"),
    (Observer, Messaging, &[b"\x04\x0a"], "Messaging(Tenure(List))"),
    (Messaging, Controller, &[b"\x05\0", SUMMARY], "Controller(Tenures"),
    (Messaging, Fencer, &[b"\x05\0", SUMMARY], "Fencer(Tenures"),
    (Messaging, Executor, &[b"\x05\x01\x01\x02\x03"], "Executor(Progress*ring: 1"),
    (Messaging, Executor, &[b"\x05\x02\x01k\x01", REFUSAL], "Executor(Decided*Unfenced"),
    (Messaging, Controller, &[b"\x05\x03\x09"], "Controller(Synced(9))"),
    (Messaging, Observer, &[b"\x05\x03\x09"], "Observer(Synced(9))"),
    (Messaging, Observer, &[b"\x05\x04\0\0"], "Observer(Listing"),
    (Controller, Controller, &[b"\x06", ACTION, TERMS], "Controller(Invoke*limit: Some(2)"),
    (Controller, Executor, &[b"\x07\0", OPERATION, TERMS], "Executor(Execute*limit: Some(2)"),
    (Executor, Controller, &[b"\x08\0", OPERATION, REFUSAL], "Controller(OperationRefused*Unfenced"),
    (Controller, Controller, &[b"\x09\x01k", REFUSAL], "Controller(ActionRefused*Unfenced"),
    (Controller, Controller, &[b"\x0a", ACTION, b"\x01"], "Controller(Reprobe*may_run: true"),
    (Messaging, Controller, &[b"\x0b\x07"], "Controller(ClaimsRevoked*7"),
    (Observer, Messaging, &[b"\x0c\x0c\"list_nodes\""], "Messaging(Events(ListNodes))"),
    (Messaging, Observer, &[b"\x0c\x26", br#"{"nodes":[[{"id":7,"name":"n"},null]]}"#], "Observer(Events(Nodes"),
    (Controller, Controller, &[b"\x0d\x01n\x01r\0"], "Controller(RemoteDefinition*node: \"n\""),
    (Controller, Controller, &[b"\x0e\x01r"], "Controller(ProbeDeleted"),
    (Controller, Controller, &[b"\x12\x01d\x01\x01u\x02\0"], "Controller(DcState"),
    (Clients, Controller, &[b"\x0f\x09\x01"], "Controller(Cleanup*session: 9"),
    (Fencer, Messaging, &[b"\x10\x01\x07\x01n"], "Messaging(ListedNodes"),
];

fn wrapped(parts: &[&[u8]]) -> Vec<u8> {
    let value = parts.concat();
    [&[0x15, value.len() as u8 + 5][..], b"\0EXT\x01", &value].concat()
}

#[test]
fn the_encoding_is_that_of_earlier_releases() {
    let plain = PLAIN.iter().map(|case| (case, case.2.concat()));
    for ((from, to, _, pattern), bytes) in
        plain.chain(WRAPPED.iter().map(|case| (case, wrapped(case.2))))
    {
        let message =
            Message::from_body(*from, *to, decode(&bytes).expect(pattern)).expect(pattern);
        let text = format!("{message:?}");
        assert!(pattern.split('*').all(|part| text.contains(part)), "{text} is not {pattern}");
        assert_eq!(encode(&message.into_body().unwrap()).unwrap(), bytes, "{pattern}");
    }
}

#[test]
fn messages_from_or_to_the_wrong_subsystem_are_dropped() {
    for (from, to, parts, pattern) in
        WRAPPED.iter().filter(|case| matches!(case.1, Controller | Executor))
    {
        let body: Body = decode(&wrapped(parts)).unwrap();
        assert!(Message::from_body(*from, Clients, body.clone()).is_none(), "{pattern}");
        assert!(Message::from_body(Observer, *to, body).is_none(), "{pattern}");
    }
}

#[test]
fn newer_and_truncated_messages_do_not_reach_the_fencer() {
    for rest in [&[VERSION + 1, 1, 1][..], &[VERSION, 127], &[VERSION, 0], &[VERSION, 6], &[]] {
        let body = Body::FencerPeer([MARKER, rest].concat());
        assert!(Message::from_body(Fencer, Fencer, body).is_none(), "{rest:?}");
    }
}

#[test]
fn an_oversized_message_is_not_sent() {
    let mut out = crate::Outputs::default();
    out.send(ToController::ProbeDeleted("r".repeat(crate::MAX_FRAME)));
    assert!(out.envelopes.is_empty());
}
