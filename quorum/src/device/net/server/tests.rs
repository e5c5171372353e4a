use std::collections::BTreeMap;
use std::time::Duration;

use super::machine::HANDSHAKE_TIMEOUT;
use super::*;
use crate::device::Heuristics;
use crate::device::net::{Complaint, ListKind, Message, NetAlgorithm, Stream, Verdict};
use crate::id::{NodeId, RingId};
use crate::options::TieBreaker;

const HEARTBEAT: Duration = Duration::from_secs(8);

fn id(n: u32) -> NodeId {
    NodeId::new(n).unwrap()
}

fn list(kind: ListKind, sequence: u64, nodes: &[u32]) -> Message {
    let ring = Some(RingId { sequence, representative: id(nodes[0]) });
    let nodes = nodes.iter().map(|n| (id(*n), None)).collect();
    let heuristics = Heuristics::Disabled;
    Message::NodeList { sequence: 1, kind, ring, quorate: None, nodes, heuristics }
}

/// A server for the clusters `lab` and `shop`, whose certificates are their names. Both have nodes 1 and 2.
struct Harness {
    server: Server,
    now: Duration,
    last: usize,
    algorithm: NetAlgorithm,
    native: bool,
    /// The last vote sent on each connection, with its sequence number.
    votes: BTreeMap<ConnectionId, (bool, u32)>,
    closed: Vec<ConnectionId>,
    reasons: Vec<Reason>,
}

impl Harness {
    fn just_started() -> Harness {
        let mut harness = Harness {
            server: Server::new(Duration::ZERO),
            now: Duration::ZERO,
            last: 0,
            algorithm: NetAlgorithm::FiftyFifty,
            native: true,
            votes: BTreeMap::new(),
            closed: Vec::new(),
            reasons: Vec::new(),
        };
        harness.enroll(&["lab", "shop"]);
        harness
    }

    fn new() -> Harness {
        Harness { now: Duration::from_secs(1000), ..Harness::just_started() }
    }

    fn enroll(&mut self, names: &[&str]) {
        let clusters = names.iter().map(|name| (name.to_string(), name.as_bytes().to_vec()));
        self.server.enroll(self.now, clusters.collect());
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(output) = self.server.poll_output() {
            match output {
                Output::Send(to, bytes) => {
                    let mut stream = Stream::default();
                    stream.extend(&bytes);
                    if let Some(Message::VoteInfo { sequence, verdict, .. }) =
                        stream.next_message().unwrap()
                    {
                        self.votes.insert(to, (verdict == Verdict::Ack, sequence));
                    }
                }
                Output::Close(connection) => self.closed.push(connection),
                Output::Notice(
                    Notice::Rejected { reason, .. } | Notice::Disconnected { reason, .. },
                ) => self.reasons.push(reason),
                Output::Secure(..) | Output::Notice(_) => {}
            }
        }
    }

    fn feed(&mut self, connection: ConnectionId, input: Input<'_>) {
        self.server.handle(self.now, connection, input);
        self.drain();
    }

    fn send(&mut self, connection: ConnectionId, message: Message) {
        self.feed(connection, Input::Received(&message.encode()));
    }

    fn open(&mut self, host: u8) -> ConnectionId {
        self.last += 1;
        self.feed(ConnectionId(self.last), Input::Accepted([127, 0, 0, host].into()));
        ConnectionId(self.last)
    }

    fn init(&self, node: u32) -> Message {
        Message::Init {
            sequence: 3,
            node: id(node),
            algorithm: self.algorithm,
            heartbeat: HEARTBEAT.as_millis() as u32,
            tie_breaker: TieBreaker::Lowest,
            ring: RingId { sequence: 1, representative: id(node) },
        }
    }

    fn introduce(&mut self, to: ConnectionId, cluster: &str, certificate: &str, node: u32) {
        self.send(to, Message::Preinit { sequence: 1, cluster: cluster.to_owned() });
        self.send(to, Message::StartTls { sequence: 2 });
        self.feed(to, Input::Secured { certificate: certificate.as_bytes(), native: self.native });
        self.send(to, self.init(node));
        self.send(to, Message::SetOption { sequence: 4, keep_active: true });
        self.send(to, list(ListKind::Configured, 0, &[1, 2]));
    }

    fn connect(&mut self, cluster: &str, node: u32, members: &[u32]) -> ConnectionId {
        let connection = self.open(1);
        self.introduce(connection, cluster, cluster, node);
        self.ring(connection, 4, members);
        connection
    }

    /// Both nodes of `lab` in one ring, with the vote.
    fn pair(&mut self) -> [ConnectionId; 2] {
        let pair = [1, 2].map(|node| self.connect("lab", node, &[1, 2]));
        assert_eq!(pair.map(|connection| self.vote(connection)), [Some(true); 2]);
        pair
    }

    fn ring(&mut self, connection: ConnectionId, sequence: u64, members: &[u32]) {
        self.votes.remove(&connection);
        self.send(connection, list(ListKind::Members, sequence, members));
    }

    fn vote(&self, connection: ConnectionId) -> Option<bool> {
        self.votes.get(&connection).map(|(cast, _)| *cast)
    }

    fn acknowledge(&mut self, connection: ConnectionId) {
        self.send(connection, Message::VoteInfoReply { sequence: self.votes[&connection].1 });
    }

    /// The whole seconds until `waiting` has the vote, while the `alive` send heartbeats.
    fn seconds_until_granted(&mut self, waiting: ConnectionId, alive: &[ConnectionId]) -> u64 {
        for second in 0..60 {
            if self.vote(waiting) == Some(true) {
                return second;
            }
            self.now += Duration::from_secs(1);
            for connection in alive.iter().chain([&waiting]) {
                self.send(*connection, Message::Echo { sequence: 1 });
            }
            if self.server.poll_timeout().is_some_and(|at| at <= self.now) {
                self.server.expire(self.now);
                self.drain();
            }
        }
        panic!("the vote was not granted");
    }
}

#[test]
fn the_winner_of_a_split_waits_for_the_acknowledgement_of_the_loser() {
    let mut h = Harness::new();
    let [one, two] = h.pair();
    let earlier = h.votes[&two].1;
    h.ring(one, 8, &[1]);
    h.ring(two, 8, &[2]);
    h.send(two, Message::VoteInfoReply { sequence: earlier });
    assert_eq!((h.vote(one), h.vote(two)), (None, Some(false)));
    h.acknowledge(two);
    assert_eq!(h.vote(one), Some(true));
}

#[test]
fn a_loser_that_never_acknowledges_is_disconnected_and_its_lease_awaited() {
    let mut h = Harness::new();
    let [one, two] = h.pair();
    h.ring(one, 8, &[1]);
    h.ring(two, 8, &[2]);
    assert_eq!(h.seconds_until_granted(one, &[two]), 24);
    assert_eq!(h.reasons, [Reason::Unacknowledged]);
}

#[test]
fn the_survivor_waits_as_long_as_the_other_node_may_count_the_vote() {
    let reset = || Some(Closure::Failed("reset".to_owned()));
    for (native, closure, seconds) in [
        (true, None, 12),
        (true, reset(), 12),
        (true, Some(Closure::EndOfFile), 12),
        (true, Some(Closure::Notified), 0),
        (false, None, 20),
        (false, reset(), 20),
        (false, Some(Closure::EndOfFile), 20),
        (false, Some(Closure::Notified), 0),
    ] {
        let mut h = Harness { native, ..Harness::new() };
        let [one, two] = h.pair();
        if let Some(closure) = closure.clone() {
            h.feed(one, Input::Closed(closure));
        }
        h.ring(two, 8, &[2]);
        assert_ne!(h.vote(two), Some(false), "a denial would cost the survivor its quorum");
        assert_eq!(h.seconds_until_granted(two, &[]), seconds, "{native} {closure:?}");
    }
}

#[test]
fn a_reconnect_does_not_end_the_lease_of_the_broken_connection() {
    for (members, seconds) in [(&[1][..], 0), (&[1, 2], 12)] {
        let mut h = Harness::new();
        let old = h.connect("lab", 1, &[1]);
        h.feed(old, Input::Closed(Closure::Failed("reset".to_owned())));
        let new = h.open(1);
        h.introduce(new, "lab", "lab", 1);
        h.ring(new, 4 + 4 * (members.len() as u64 - 1), members);
        assert_eq!(h.seconds_until_granted(new, &[]), seconds, "{members:?}");
    }
}

#[test]
fn after_a_start_the_vote_waits_for_absent_nodes_of_another_ring() {
    let mut h = Harness::just_started();
    let alone = h.connect("lab", 2, &[2]);
    let complete = h.connect("shop", 2, &[1, 2]);
    assert_eq!(h.vote(complete), Some(true));
    assert_eq!(h.seconds_until_granted(alone, &[]), 12);

    let mut h = Harness::just_started();
    let [one, two] = [1, 2].map(|node| h.connect("lab", node, &[node]));
    assert_eq!((h.vote(one), h.vote(two)), (Some(true), Some(false)));
}

#[test]
fn a_rebooted_node_does_not_take_the_vote_from_the_survivor() {
    for algorithm in [NetAlgorithm::FiftyFifty, NetAlgorithm::LastManStanding] {
        let mut h = Harness { algorithm, ..Harness::new() };
        let [two, one] = [2, 1].map(|node| h.connect("lab", node, &[node]));
        assert_eq!((h.vote(one), h.vote(two)), (Some(false), Some(true)));
    }
}

#[test]
fn a_conflicting_node_is_refused_and_disturbs_nobody() {
    let mut h = Harness::new();
    let first = h.connect("lab", 1, &[1]);
    let duplicate = h.connect("lab", 1, &[1, 2]);
    h.algorithm = NetAlgorithm::LastManStanding;
    let different = h.connect("lab", 2, &[2]);
    assert_eq!(h.closed, [duplicate, different]);
    assert_eq!(
        h.reasons,
        [Complaint::DuplicateNode, Complaint::AlgorithmDiffers].map(Reason::Refused)
    );
    assert_eq!(h.vote(first), Some(true));
    h.feed(first, Input::Closed(Closure::Notified));
    let changed = h.connect("lab", 2, &[2]);
    assert_eq!(h.vote(changed), Some(true));
}

#[test]
fn only_the_enrolled_certificate_speaks_for_a_cluster() {
    let mut h = Harness::new();
    let [lab, shop] = ["lab", "shop"].map(|cluster| h.connect(cluster, 1, &[1]));
    let wrong = h.open(1);
    h.introduce(wrong, "lab", "shop", 2);
    let clear = h.open(1);
    h.send(clear, Message::Preinit { sequence: 1, cluster: "lab".to_owned() });
    h.send(clear, h.init(2));
    h.enroll(&["lab"]);
    assert_eq!(h.closed, [wrong, clear, shop]);
    let not_enrolled = |name: &str| Reason::NotEnrolled(name.to_owned());
    assert_eq!(h.reasons, [not_enrolled("lab"), Reason::NoTls, not_enrolled("shop")]);
    assert_eq!(h.vote(lab), Some(true));
}

#[test]
fn bytes_behind_the_request_for_tls_are_never_taken_as_messages() {
    let mut h = Harness::new();
    let connection = h.open(1);
    h.send(connection, Message::Preinit { sequence: 1, cluster: "lab".to_owned() });
    let bytes = [Message::StartTls { sequence: 2 }.encode(), h.init(1).encode()].concat();
    h.server.handle(h.now, connection, Input::Received(&bytes));
    assert_eq!(h.server.poll_output(), Some(Output::Secure(connection, h.init(1).encode())));
    assert_eq!(h.server.poll_output(), None);
}

#[test]
fn idle_connections_displace_only_one_another_and_time_out() {
    let mut h = Harness::new();
    let member = h.connect("lab", 1, &[1, 2]);
    let slow = h.open(2);
    let idle: Vec<_> = (0..MAX_PENDING + 10).map(|_| h.open(1)).collect();
    assert_eq!(h.closed, idle[..11]);
    h.introduce(slow, "lab", "lab", 2);
    h.ring(slow, 4, &[1, 2]);
    h.server.expire(h.now + HANDSHAKE_TIMEOUT);
    h.drain();
    assert_eq!(h.closed, idle);
    assert_eq!((h.vote(member), h.vote(slow)), (Some(true), Some(true)));
}

#[test]
fn one_cluster_cannot_use_up_the_connections() {
    let mut h = Harness::new();
    for node in 0..=MAX_CLUSTER_NODES as u32 {
        let connection = h.open(1);
        h.introduce(connection, "lab", "lab", node + 1);
    }
    assert_eq!(h.reasons, [Reason::Full]);
    let other = h.connect("shop", 1, &[1]);
    assert_eq!(h.vote(other), Some(true));
}

#[test]
fn the_server_name_is_masked_once_its_record_is_complete() {
    let mut received = b"\x16\x03\x01\0\x10\x01\0\0\x0cQnetd ".to_vec();
    assert_eq!(sni::mask(&mut received), b"");
    received.extend(b"Server\x17\x03");
    assert_eq!(sni::mask(&mut received), b"\x16\x03\x01\0\x10\x01\0\0\x0cmask.invalid");
    assert_eq!(received, b"\x17\x03");
}
