//! The services of a node that is alone, asked with the bytes that client libraries send.

use std::time::Duration;

use cluster_ipc::{Channel, Credentials};
use cluster_subsystems::messaging::services::configuration::NodeLinks;
use cluster_subsystems::messaging::services::map::{Entries, Value};
use cluster_subsystems::messaging::services::quorum::{Members, Verdict};
use cluster_subsystems::messaging::services::{Client, Code, Order, Output, Service, Services};
use cpg::identity::Incarnation;
use cpg::node::{Node, NodeEvent};
use cpg::protocol::Boot;
use cpg::ring::RingConfiguration;
use cpg::{NodeId, Time};
use quorum::status::{NodeStatus, Status, StatusFlags};
use quorum::votes::NodeState;
use quorum::wire::DeviceFlags;

const ROOT: Credentials = Credentials { pid: 64, uid: 0, gid: 0 };

struct Bench {
    node: Node,
    now: Time,
    services: Services,
    answers: Vec<(u64, Vec<u8>)>,
    events: Vec<(u64, Vec<u8>)>,
    orders: Vec<(Client, Order)>,
    closed: Vec<u64>,
}

/// A request: id, size and fields at their places.
fn request(id: i32, size: usize, fields: &[(usize, &[u8])]) -> Vec<u8> {
    // What is between the fields is rubbish.
    let mut bytes = vec![0xAA; size];
    bytes[..4].copy_from_slice(&id.to_ne_bytes());
    bytes[8..12].copy_from_slice(&(size as i32).to_ne_bytes());
    for (at, field) in fields {
        bytes[*at..at + field.len()].copy_from_slice(field);
    }
    bytes
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_ne_bytes(bytes[at..at + 4].try_into().unwrap())
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_ne_bytes(bytes[at..at + 8].try_into().unwrap())
}

fn n(number: u32) -> [u8; 4] {
    number.to_ne_bytes()
}

impl Bench {
    /// A node with a ring of its own and a verdict on it.
    fn new() -> Bench {
        let me = NodeId::new(1).unwrap();
        let boot = Boot { ring_sequence: 0, incarnation: Incarnation(1) };
        let node = Node::new(RingConfiguration::new(me, vec![me]), boot, Time::ZERO);
        let mut bench = Bench {
            node,
            now: Time::ZERO,
            services: Services::new(me, [cpg::GroupName::new("votes").unwrap()]),
            answers: Vec::new(),
            events: Vec::new(),
            orders: Vec::new(),
            closed: Vec::new(),
        };
        assert!(bench.services.admits(ROOT).is_err(), "there is no ring yet");
        while !bench.node.is_ready() {
            bench.now = bench.node.poll_timeout().unwrap();
            bench.node.handle_timeout(bench.now);
            bench.turn();
        }
        let own = quorum::NodeId::new(1).unwrap();
        let ring = quorum::RingId { sequence: 5, representative: own };
        let record = NodeStatus {
            id: own,
            state: NodeState::Member,
            votes: 1,
            device: DeviceFlags::default(),
            extra_info: Vec::new(),
        };
        bench.services.status(Status {
            me: own,
            ring: Some(ring),
            quorate: true,
            expected: 1,
            total: 1,
            quorum: 1,
            flags: StatusFlags { quorate: true, ..StatusFlags::default() },
            nodes: vec![record],
            device: None,
        });
        let members = vec![own];
        let joined = members.clone();
        let ring = Some(ring);
        bench.services.members(Members {
            ring,
            members: members.clone(),
            joined,
            left: Vec::new(),
        });
        let verdict = Verdict { quorate: true, ring, members };
        bench.services.verdict(verdict, vec![(1, NodeState::Member)]);
        assert_eq!(bench.services.admits(ROOT), Ok(()));
        bench
    }

    fn turn(&mut self) {
        loop {
            while self.node.poll_output().is_some() {}
            while let Some(event) = self.node.poll_event() {
                if let NodeEvent::Client(id, event) = event {
                    let left = self.services.group_event(self.node.id(), (id, event));
                    assert!(left.is_none(), "all connections are clients'");
                }
            }
            self.services.resume(&mut self.node, self.now);
            let Some(output) = self.services.poll_output() else { return };
            match output {
                Output::Send { client, channel, packet } => {
                    let bytes = [&packet.head[..], &packet.body].concat();
                    assert_eq!(u32_at(&bytes, 8) as usize, bytes.len());
                    let to = if channel == Channel::Event {
                        &mut self.events
                    } else {
                        &mut self.answers
                    };
                    to.push((client.0, bytes));
                }
                Output::Order { client, order } => self.orders.push((client, order)),
                Output::Close(client) => {
                    self.closed.push(client.0);
                    self.services.disconnect(client, &mut self.node, self.now);
                }
            }
        }
    }

    fn connect(&mut self, client: u64, service: Service) {
        self.services.connect(Client(client), service, ROOT, &mut self.node).unwrap();
    }

    fn send(&mut self, client: u64, request: Vec<u8>) {
        assert!(self.services.takes(Client(client)));
        self.services.request(Client(client), request, (&mut self.node, self.now));
        self.turn();
    }

    /// Asks, and gives the only answer with its result.
    fn ask(&mut self, client: u64, request: Vec<u8>) -> (u32, Vec<u8>) {
        self.send(client, request);
        let (to, answer) = self.answers.pop().expect("an answer");
        assert!(self.answers.is_empty() && to == client);
        (u32_at(&answer, 16), answer)
    }

    fn join(&mut self, client: u64, group: &[u8], flags: u32) -> u32 {
        let name = [&n(group.len() as u32)[..], &[0; 4], group].concat();
        self.ask(client, request(0, 168, &[(16, &name), (152, &n(64)), (160, &n(flags))])).0
    }
}

const OK: u32 = Code::Ok as u32;

#[test]
fn a_member_sees_itself_join_and_leave() {
    let mut bench = Bench::new();
    bench.connect(7, Service::Groups);
    // The name counts its closing NUL.
    assert_eq!(bench.join(7, b"crmd\0", 1), OK);
    let views = std::mem::take(&mut bench.events);
    let [(7, view), (7, ring)] = &views[..] else { panic!("{views:?}") };
    assert_eq!((u32_at(view, 0), view.len(), u32_at(view, 24)), (4, 232, 5));
    assert_eq!([160, 168, 176].map(|at| u32_at(view, at)), [1, 1, 0]);
    assert_eq!([184, 192, 200, 208, 216, 224].map(|at| u32_at(view, at)), [1, 64, 0, 1, 64, 1]);
    assert_eq!((u32_at(ring, 0), ring.len(), u32_at(ring, 40), u32_at(ring, 44)), (13, 52, 1, 1));
    assert_eq!(bench.join(7, b"other", 0), Code::Exist as u32);

    assert_eq!(bench.ask(7, request(1, 160, &[])).0, OK);
    let (_, view) = bench.events.pop().unwrap();
    assert_eq!((view.len(), u32_at(&view, 160), u32_at(&view, 176)), (208, 0, 1));
    assert_eq!([184, 192, 200].map(|at| u32_at(&view, at)), [1, 64, 2]);
    assert_eq!(bench.join(7, b"other", 0), OK, "again after a leave");
    assert_eq!(bench.ask(7, request(8, 16, &[])).0, OK);
    assert!(bench.node.groups().iter().next().is_none());
}

#[test]
fn messages_come_back_whole_whatever_their_length() {
    let mut bench = Bench::new();
    bench.connect(1, Service::Groups);
    bench.join(1, b"g", 0);
    bench.events.clear();
    for length in [0, 1, 60_000, 1_047_551, 1_047_552] {
        let data: Vec<u8> = (0..length).map(|at| at as u8).collect();
        bench.send(1, request(2, 40 + length, &[(32, &n(length as u32)), (40, &data)]));
        while !bench.services.takes(Client(1)) {
            bench.now = bench.now + Duration::from_millis(1);
            bench.node.handle_timeout(bench.now);
            bench.turn();
        }
        let (_, event) = bench.events.pop().unwrap();
        assert_eq!((u32_at(&event, 0), u32_at(&event, 160) as usize), (5, length));
        assert_eq!(event[184..], data);
        assert!(bench.events.is_empty() && bench.answers.is_empty());
    }
    // A length that is not there.
    bench.send(1, request(2, 48, &[(32, &n(9))]));
    assert_eq!(bench.closed, [1]);
}

#[test]
fn long_messages_come_in_the_parts_in_which_they_were_sent() {
    let mut bench = Bench::new();
    bench.connect(1, Service::Groups);
    let part = |total: u32, kind: u32, length: usize| {
        let fields: [(usize, &[u8]); 3] =
            [(32, &n(total)), (40, &n(length as u32)), (48, &n(kind))];
        request(12, 56 + length, &fields)
    };
    assert_eq!(bench.ask(1, part(9, 1, 4)).0, Code::NotExist as u32);
    bench.join(1, b"g", 0);
    bench.events.clear();
    assert_eq!(bench.ask(1, part(9, 3, 4)).0, Code::Interrupt as u32, "without a beginning");
    for (kind, length) in [(1, 1_047_552), (2, 1_047_552), (3, 404_896)] {
        assert_eq!(bench.ask(1, part(2_500_000, kind, length)).0, OK);
    }
    let parts: Vec<[u32; 4]> = bench
        .events
        .drain(..)
        .map(|(_, event)| {
            assert_eq!(event.len(), 200 + u32_at(&event, 168) as usize);
            [0, 160, 168, 192].map(|at| u32_at(&event, at))
        })
        .collect();
    let expected = [(1_047_552, 1), (1_047_552, 2), (404_896, 3)];
    assert_eq!(parts, expected.map(|(length, kind)| [17, 2_500_000, length, kind]));
    // More than the whole was said to be.
    assert_eq!(bench.ask(1, part(9, 1, 4)).0, OK);
    assert_eq!(bench.ask(1, part(9, 3, 6)).0, Code::InvalidParam as u32);
    // Others who come in between have not heard the beginning.
    assert_eq!(bench.ask(1, part(9, 1, 4)).0, OK);
    bench
        .services
        .connect(Client(2), Service::Groups, Credentials { pid: 65, ..ROOT }, &mut bench.node)
        .unwrap();
    let name = [&n(1)[..], &[0; 4], b"g"].concat();
    bench.ask(2, request(0, 168, &[(16, &name), (152, &n(65)), (160, &n(0))]));
    assert_eq!(bench.ask(1, part(9, 3, 5)).0, Code::Interrupt as u32);
}

#[test]
fn verdicts_are_told_in_the_form_that_a_client_knows() {
    let mut bench = Bench::new();
    bench.connect(1, Service::Quorum);
    bench.connect(2, Service::Quorum);
    bench.connect(3, Service::Votes);
    assert_eq!(u32_at(&bench.ask(1, request(3, 16, &[])).1, 24), 1);
    assert_eq!(u32_at(&bench.ask(2, request(4, 24, &[(16, &n(1))])).1, 24), 1);
    for client in [1, 2] {
        assert_eq!(bench.ask(client, request(1, 24, &[(16, &n(3))])).0, OK);
    }
    let context = 77u64.to_ne_bytes();
    assert_eq!(bench.ask(3, request(3, 32, &[(16, &context), (24, &n(3))])).0, OK);
    let kinds = |events: &[(u64, Vec<u8>)]| -> Vec<(u64, u32, usize)> {
        events.iter().map(|(to, event)| (*to, u32_at(event, 0), event.len())).collect()
    };
    let at_once = [(1, 3, 52), (2, 7, 68), (2, 6, 60), (3, 5, 60), (3, 3, 56)];
    assert_eq!(kinds(&bench.events), at_once);
    assert_eq!((u32_at(&bench.events[0].1, 24), u64_at(&bench.events[0].1, 32)), (1, 5));
    assert_eq!(u64_at(&bench.events[4].1, 32), 77);
    assert_eq!(bench.ask(1, request(1, 24, &[(16, &n(4))])).0, Code::Exist as u32);
    bench.events.clear();
    bench.services.verdict(Verdict::default(), vec![(1, NodeState::Member), (2, NodeState::Dead)]);
    bench.turn();
    assert_eq!(kinds(&bench.events), [(1, 3, 48), (2, 6, 56), (3, 3, 64)]);

    let (result, info) = bench.ask(3, request(0, 24, &[(16, &n(0))]));
    assert_eq!((result, info.len(), u32_at(&info, 24)), (OK, 320, 1));
    let (result, info) = bench.ask(3, request(0, 24, &[(16, &n(9))]));
    assert_eq!((result, info.len()), (Code::NotExist as u32, 320));
}

fn key(name: &str) -> Vec<u8> {
    [&(name.len() as u16).to_ne_bytes()[..], &[0; 6], name.as_bytes()].concat()
}

#[test]
fn keys_are_read_in_order_followed_and_ordered() {
    let mut bench = Bench::new();
    let text = |text: &str| Value::Text(text.to_owned());
    let entry = |name: &str, value| (name.to_owned(), value);
    let mut entries = Entries::from([
        entry("nodelist.node.0.name", text("node1")),
        entry("nodelist.node.0.nodeid", Value::U32(1)),
        entry("totem.version", Value::U32(2)),
    ]);
    bench.services.configure(entries.clone());
    bench.connect(1, Service::Map);
    let get =
        |name: &str, room: u64| request(2, 288, &[(16, &key(name)), (280, &room.to_ne_bytes())]);
    let (result, answer) = bench.ask(1, get("nodelist.node.0.name", 0));
    assert_eq!((result, answer.len(), u64_at(&answer, 24), answer[32]), (OK, 40, 6, 11));
    let (_, answer) = bench.ask(1, get("nodelist.node.0.name", 6));
    assert_eq!(&answer[40..], b"node1\0");
    assert_eq!(bench.ask(1, get("nodelist.node.0.name", 5)).0, Code::InvalidParam as u32);
    assert_eq!(bench.ask(1, get("none", 0)).0, Code::NotExist as u32);

    let (_, answer) = bench.ask(1, request(4, 280, &[(16, &key("nodelist."))]));
    let handle = u64_at(&answer, 24).to_ne_bytes();
    let mut seen = Vec::new();
    let end = loop {
        let (result, answer) = bench.ask(1, request(5, 24, &[(16, &handle)]));
        if result != OK {
            break result;
        }
        let length = usize::from(u16::from_ne_bytes([answer[24], answer[25]]));
        seen.push(String::from_utf8(answer[32..32 + length].to_vec()).unwrap());
    };
    assert_eq!(end, Code::NoSections as u32);
    assert_eq!(seen, ["nodelist.node.0.name", "nodelist.node.0.nodeid"]);
    assert_eq!(bench.ask(1, request(9, 24, &[(16, &n(1))])).0, Code::Busy as u32);

    let context = 9u64.to_ne_bytes();
    let track = request(7, 296, &[(16, &key("test.")), (280, &n(1 | 2 | 4 | 8)), (288, &context)]);
    assert_eq!(bench.ask(1, track).0, OK);
    let value = 5u32.to_ne_bytes();
    let fields: [(usize, &[u8]); 4] =
        [(16, &key("test.key")), (280, &4u64.to_ne_bytes()), (288, &[6]), (296, &value)];
    bench.send(1, request(0, 300, &fields));
    assert!(bench.answers.is_empty() && !bench.services.takes(Client(1)));
    let order = Order::Key { key: "test.key".to_owned(), value: Some(Value::U32(5)) };
    assert_eq!(bench.orders.pop(), Some((Client(1), order)));
    entries.insert("test.key".to_owned(), Value::U32(5));
    bench.services.configure(entries.clone());
    bench.services.answer(Client(1), Code::Ok);
    bench.turn();
    assert_eq!(u32_at(&bench.answers.pop().unwrap().1, 16), OK);
    entries.remove("test.key");
    bench.services.configure(entries);
    bench.turn();
    let changes: Vec<_> = bench
        .events
        .iter()
        .map(|(_, event)| {
            let value = u32_at(event, 336);
            (u64_at(event, 24), u32_at(event, 296), event[304], event[312], event.len(), value)
        })
        .collect();
    assert_eq!(changes, [(9, 4, 6, 0, 340, 5), (9, 1, 0, 6, 340, 5)]);
}

#[test]
fn a_node_stops_when_those_who_follow_agree() {
    let mut bench = Bench::new();
    (1..=2).for_each(|client| bench.connect(client, Service::Configuration));
    assert_eq!(bench.ask(1, request(10, 24, &[(16, &[0])])).0, OK);
    for (vote, result) in [(0, Code::Busy), (1, Code::Ok)] {
        bench.send(2, request(3, 24, &[(16, &n(0))]));
        assert!(bench.answers.is_empty());
        assert_eq!(u32_at(&bench.events.pop().unwrap().1, 0), 10);
        bench.send(1, request(4, 24, &[(16, &n(vote))]));
        let answers: Vec<_> = bench.answers.drain(..).map(|(to, a)| (to, u32_at(&a, 16))).collect();
        assert_eq!(answers, [(1, OK), (2, result as u32)]);
    }
    assert_eq!(bench.orders, [(Client(2), Order::Stop)]);

    bench.orders.clear();
    bench.send(1, request(9, 32, &[(16, &n(1)), (24, &n(1))]));
    assert_eq!(bench.orders, [(Client(1), Order::Nodes)]);
    let node = NodeId::new(1).unwrap();
    let (addresses, links) = (vec!["10.0.0.1".parse().unwrap()], Vec::new());
    bench.services.show(Client(1), &[NodeLinks { node, addresses, reachable: true, links }]);
    bench.turn();
    let (_, answer) = bench.answers.pop().unwrap();
    assert_eq!((answer.len(), u32_at(&answer, 28), answer[32]), (4200, 1, 1));
}

/// Whatever a client sends: one answer or none, or it has to go; and the others are not disturbed.
#[test]
fn nonsense_is_answered_or_ends_the_client() {
    let mut bench = Bench::new();
    let mut state = 0x2545_F491_4F6C_DD1D_u64;
    let mut random = move || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state
    };
    bench.connect(0, Service::Quorum);
    for client in 1..4000 {
        let service = Service::ALL[client as usize % 5];
        bench.connect(client, service);
        for _ in 0..8 {
            let length = [0, 15, 16, 24, 32, 152, 168, 288, 300, 400][random() as usize % 10];
            let mut bytes: Vec<u8> = (0..length).map(|_| random() as u8).collect();
            // Mostly small numbers, as lengths and choices are.
            for byte in bytes.iter_mut() {
                *byte *= u8::from(random().is_multiple_of(8));
            }
            if let Some(id) = bytes.get_mut(..4) {
                id.copy_from_slice(&n(random() as u32 % 14));
            }
            if bench.closed.contains(&client) || !bench.services.takes(Client(client)) {
                break;
            }
            bench.send(client, bytes);
            assert!(bench.answers.drain(..).count() <= 1, "{service:?}");
            bench.events.clear();
            for (asker, order) in std::mem::take(&mut bench.orders) {
                if order != Order::Stop {
                    bench.services.answer(asker, Code::InvalidParam);
                }
            }
            bench.turn();
            bench.answers.clear();
        }
        bench.services.disconnect(Client(client), &mut bench.node, bench.now);
        bench.turn();
    }
    assert_eq!(bench.ask(0, request(0, 16, &[])).0, OK);
    assert!(bench.node.groups().iter().next().is_none());
}
