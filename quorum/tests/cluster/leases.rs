//! Clusters whose nodes ask an arbiter over connections that are slow, cut and made again: real clients,
//! the real server, a virtual network. However the nodes fall apart and whoever reaches the arbiter,
//! two partitions never have quorum at once; and when half of the nodes alone reach it, they have it.

use std::collections::VecDeque;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use quorum::device::net::server::{self, Closure, ConnectionId, MAX_NODES, Server};
use quorum::device::net::{Client, NetAlgorithm, NetSettings, Output, TlsMode};
use quorum::device::{Algorithm, QuorumDevice, net};
use quorum::votes::{DeviceRequest, Input, Request, Votes};

use crate::invariants::{Demands, check};
use crate::messaging::{Cluster, id};
use crate::random::from_environment;

const STEP: Duration = Duration::from_millis(250);
const HEARTBEAT: Duration = Duration::from_secs(8);

/// What travels between a node and the arbiter, in order.
#[derive(Clone, Debug)]
enum Parcel {
    Open,
    Secure,
    Bytes(Vec<u8>),
    Close,
}

/// One direction of a node's path to the arbiter. A cut loses nothing: what is sent again arrives late.
#[derive(Debug)]
struct Path {
    parcels: VecDeque<(Duration, u32, Parcel)>,
    cut: bool,
    /// How long a parcel takes at most.
    slowness: Duration,
}

impl Path {
    fn good() -> Path {
        Path { parcels: VecDeque::new(), cut: false, slowness: STEP }
    }

    fn send(&mut self, at: Duration, connection: u32, parcel: Parcel) {
        let last = self.parcels.back().map_or(Duration::ZERO, |(at, ..)| *at);
        self.parcels.push_back((at.max(last), connection, parcel));
    }

    fn arrive(&mut self, now: Duration) -> Option<(u32, Parcel)> {
        let due = !self.cut && self.parcels.front().is_some_and(|(at, ..)| *at <= now);
        if due {
            self.parcels.pop_front().map(|(_, connection, parcel)| (connection, parcel))
        } else {
            None
        }
    }
}

/// A node's device and its path to the arbiter.
struct Remote {
    client: Client,
    connection: u32,
    up: Path,
    down: Path,
    /// Whether both sides have agreed on Understudy's ALPN name.
    can_resume: bool,
}

/// A server that has just started. TLS is not simulated, and the certificate is the cluster's name.
fn start_server(now: Duration) -> Server {
    let mut server = Server::new(now);
    server.enroll(now, [("lab".to_owned(), b"lab".to_vec())].into());
    server
}

/// The server's id for a connection of a node.
fn connection_id(n: usize, connection: u32) -> ConnectionId {
    ConnectionId(connection as usize * MAX_NODES + n)
}

struct World {
    cluster: Cluster,
    remotes: Vec<Remote>,
    server: Server,
    rng: ChaCha8Rng,
}

impl World {
    fn new(seed: u64, size: usize, algorithm: Algorithm, votes: usize) -> World {
        let options = format!("device.model=net,device.votes={votes}");
        let mut cluster = Cluster::new(size, &options);
        let nodes: Vec<_> = (1..=size).map(id).collect();
        let remote = |n: &usize| {
            let timeout = HEARTBEAT.mul_f64(1.25);
            let mut settings = NetSettings::new(id(*n), "lab", nodes.clone(), "arbiter", timeout);
            settings.tls = TlsMode::Required;
            settings.algorithm = match algorithm {
                Algorithm::FiftyFifty => NetAlgorithm::FiftyFifty,
                Algorithm::LastManStanding => NetAlgorithm::LastManStanding,
            };
            Remote {
                client: Client::new(settings),
                connection: 0,
                up: Path::good(),
                down: Path::good(),
                can_resume: true,
            }
        };
        let numbers: Vec<usize> = (1..=size).collect();
        numbers.iter().for_each(|n| cluster.start(*n));
        cluster.reform(std::slice::from_ref(&numbers), |rest| rest);
        World {
            cluster,
            remotes: numbers.iter().map(remote).collect(),
            server: start_server(Duration::ZERO),
            rng: ChaCha8Rng::seed_from_u64(seed),
        }
    }

    fn below(&mut self, n: usize) -> usize {
        self.rng.next_u32() as usize % n
    }

    fn arrival(&mut self, slowness: Duration) -> Duration {
        let longest = slowness.as_millis() as usize;
        self.cluster.now + Duration::from_millis(1 + self.below(longest) as u64)
    }

    /// Does what the client of a node wants.
    fn carry(&mut self, n: usize) {
        while let Some(output) = self.remotes[n - 1].client.poll_output() {
            let at = self.arrival(self.remotes[n - 1].up.slowness);
            let remote = &mut self.remotes[n - 1];
            match output {
                Output::Connect => {
                    remote.connection += 1;
                    remote.up.send(at, remote.connection, Parcel::Open);
                }
                Output::Send(bytes) => {
                    remote.up.send(at, remote.connection, Parcel::Bytes(bytes));
                }
                Output::Disconnect => {
                    remote.up.send(at, remote.connection, Parcel::Close);
                    remote.connection += 1;
                }
                Output::Secure => remote.up.send(at, remote.connection, Parcel::Secure),
                Output::Notice(_) | Output::Check { .. } => {}
            }
        }
    }

    fn input(&mut self, n: usize, input: net::Input<'_>) {
        let now = self.cluster.now;
        self.remotes[n - 1].client.handle(now, input);
        self.carry(n);
    }

    /// What a driver does: new rings to the device, its registration, its polls.
    fn drive(&mut self, n: usize) {
        self.input(n, net::Input::Timeout);
        let now = self.cluster.now;
        if let Some(ring) = self.cluster.node(n).device_due.take() {
            let formed = self.cluster.rings.iter().find(|formed| formed.id == ring);
            let members: Vec<_> =
                formed.into_iter().flat_map(|formed| &formed.members).map(|n| id(*n)).collect();
            self.remotes[n - 1].client.synchronising(now, ring, &members);
            self.carry(n);
        }
        let Some(votes) = &self.cluster.nodes[n - 1].votes else { return };
        let registered = votes.nodes().get(id(n)).is_some_and(|r| r.device.registered);
        if !registered && !votes.is_synchronising() {
            let name = self.remotes[n - 1].client.name().to_owned();
            let request = Request::Device(DeviceRequest::Register { name });
            self.cluster.feed(n, Input::Request { token: 0, request });
        }
        while let Some(poll) = self.remotes[n - 1].client.poll(now) {
            self.carry(n);
            let request = Request::Device(poll);
            self.cluster.feed(n, Input::Request { token: 0, request });
        }
        self.carry(n);
    }

    /// Moves what has arrived at either end of a node's path.
    fn network(&mut self, n: usize) {
        let now = self.cluster.now;
        while let Some((connection, parcel)) = self.remotes[n - 1].up.arrive(now) {
            let input = match &parcel {
                Parcel::Open => {
                    self.answer(connection_id(n, connection), Parcel::Open);
                    server::Input::Accepted([127, 0, 0, n as u8].into())
                }
                Parcel::Secure => server::Input::Secured { certificate: b"lab", native: true },
                Parcel::Bytes(bytes) => server::Input::Received(bytes),
                Parcel::Close => server::Input::Closed(Closure::EndOfFile),
            };
            self.server.handle(now, connection_id(n, connection), input);
            self.carry_server();
        }
        while let Some((connection, parcel)) = self.remotes[n - 1].down.arrive(now) {
            if connection != self.remotes[n - 1].connection {
                continue; // of a connection that was given up
            }
            match parcel {
                Parcel::Open => self.input(n, net::Input::Connected),
                Parcel::Secure => {
                    if self.remotes[n - 1].can_resume {
                        self.remotes[n - 1].client.allow_resumption();
                    }
                    self.input(n, net::Input::Secured);
                }
                Parcel::Bytes(bytes) => self.input(n, net::Input::Received(&bytes)),
                Parcel::Close => self.input(n, net::Input::Closed("reset".to_owned())),
            }
        }
    }

    fn carry_server(&mut self) {
        while let Some(output) = self.server.poll_output() {
            match output {
                server::Output::Send(to, bytes) => self.answer(to, Parcel::Bytes(bytes)),
                server::Output::Secure(to, _) => self.answer(to, Parcel::Secure),
                server::Output::Close(to) => self.answer(to, Parcel::Close),
                server::Output::Notice(_) => {}
            }
        }
    }

    fn answer(&mut self, to: ConnectionId, parcel: Parcel) {
        let (n, connection) = (to.0 % MAX_NODES, (to.0 / MAX_NODES) as u32);
        let at = self.arrival(self.remotes[n - 1].down.slowness);
        self.remotes[n - 1].down.send(at, connection, parcel);
    }

    /// The nodes see their connections end, unless their paths are cut.
    fn restart_server(&mut self) {
        self.server = start_server(self.cluster.now);
        for n in 1..=self.remotes.len() {
            self.answer(connection_id(n, self.remotes[n - 1].connection), Parcel::Close);
        }
    }

    /// The server restarts, or it loses a node's connection or all its state and no node is notified.
    fn disturb_server(&mut self) {
        let now = self.cluster.now;
        match self.below(self.remotes.len() + 3) {
            n if n > self.remotes.len() => self.restart_server(),
            0 => self.server = start_server(now),
            n => {
                let reset = server::Input::Closed(Closure::Failed("reset".to_owned()));
                self.server.handle(now, connection_id(n, self.remotes[n - 1].connection), reset);
                self.remotes[n - 1].down.cut = true;
                self.carry_server();
            }
        }
    }

    fn step(&mut self) -> Result<(), String> {
        let size = self.cluster.nodes.len();
        self.server.expire(self.cluster.now);
        self.carry_server();
        for n in 1..=size {
            self.network(n);
            self.drive(n);
            self.cluster.feed(n, Input::Timeout);
        }
        for _ in 0..4 * size {
            let n = 1 + self.below(size);
            if self.below(2) == 0 {
                self.cluster.order(n);
            } else {
                self.cluster.deliver(n);
            }
            check(&self.cluster, Demands { exclusive: true, agreed: false })?;
        }
        self.cluster.now += STEP;
        Ok(())
    }

    fn pass(&mut self, time: Duration) -> Result<(), String> {
        let end = self.cluster.now + time;
        while self.cluster.now < end {
            self.step()?;
        }
        Ok(())
    }

    fn fall_apart(&mut self) {
        let size = self.cluster.nodes.len();
        let mut halves = vec![Vec::new(); 2];
        for n in 1..=size {
            let half = self.below(2);
            halves[half].push(n);
        }
        halves.retain(|half| !half.is_empty());
        self.cluster.reform(&halves, |rest| rest);
    }

    fn quorate(&self) -> Vec<usize> {
        let quorate = |votes: &Votes| votes.is_quorate();
        let nodes = self.cluster.nodes.iter();
        nodes.filter(|n| n.votes.as_ref().is_some_and(quorate)).map(|n| n.number).collect()
    }
}

pub fn run(seed: u64, size: usize, algorithm: Algorithm, votes: usize) -> Result<(), String> {
    let mut world = World::new(seed, size, algorithm, votes);
    for _ in 0..12 {
        let any = world.below(size);
        world.remotes[any].can_resume = world.below(4) > 0;
        let time = Duration::from_secs(1 + world.below(25) as u64);
        world.pass(time)?;
        for n in 1..=size {
            let (what, way) = (world.below(10), world.below(4));
            let remote = &mut world.remotes[n - 1];
            // Both ways, or one of them.
            let (up, down) = (&mut remote.up, &mut remote.down);
            for path in [(up, way != 1), (down, way != 2)]
                .into_iter()
                .filter_map(|(p, yes)| yes.then_some(p))
            {
                match what {
                    0 | 1 => path.cut = true,
                    2..5 => path.cut = false,
                    5 | 6 => path.slowness = Duration::from_secs(7),
                    7 => path.slowness = STEP,
                    _ => {}
                }
            }
        }
        if world.below(2) == 0 {
            world.fall_apart();
        }
        if world.below(3) == 0 {
            world.pass(Duration::from_secs(2))?;
            world.disturb_server();
        }
    }
    // The upper half alone reaches the arbiter.
    let (lower, upper): (Vec<usize>, Vec<usize>) = (1..=size).partition(|n| *n <= size / 2);
    for (at, remote) in world.remotes.iter_mut().enumerate() {
        for path in [&mut remote.up, &mut remote.down] {
            (path.cut, path.slowness) = (at < lower.len(), STEP);
        }
    }
    world.cluster.reform(&[lower, upper.clone()], |rest| rest);
    world.pass(Duration::from_secs(90))?;
    let quorate = world.quorate();
    if quorate != upper {
        return Err(format!("{quorate:?} have quorum, not {upper:?} that reach the arbiter"));
    }
    Ok(())
}

#[test]
fn whoever_reaches_the_arbiter_two_partitions_never_have_quorum() {
    // A run here is as long as fifty of the others.
    let seeds = from_environment("QUORUM_SEEDS").map_or(12, |seeds| seeds / 50);
    for (size, algorithm, votes) in [
        (2, Algorithm::FiftyFifty, 1),
        (4, Algorithm::FiftyFifty, 1),
        (4, Algorithm::LastManStanding, 3),
    ] {
        for seed in 0..seeds {
            if let Err(problem) = run(seed, size, algorithm, votes) {
                panic!("seed {seed}, {size} nodes, {algorithm:?}: {problem}");
            }
        }
    }
}

/// The node that has the vote gets its last answers late, and then nothing, not even the end of its connection.
pub fn run_with_late_answers(seed: u64) -> Result<(), String> {
    let mut world = World::new(seed, 2, Algorithm::FiftyFifty, 1);
    let delay = Duration::from_secs(7);
    world.pass(Duration::from_secs(20))?;
    world.cluster.reform(&[vec![1], vec![2]], |rest| rest);
    world.pass(Duration::from_secs(10))?;
    assert_eq!(world.quorate(), [1]);
    world.remotes[0].down.slowness = delay;
    let time = Duration::from_secs(4 + world.below(8) as u64);
    world.pass(time)?;
    world.remotes[0].up.cut = true;
    world.pass(delay)?;
    world.remotes[0].down.cut = true;
    world.pass(Duration::from_secs(30))?;
    assert_eq!(world.quorate(), [2]);
    Ok(())
}

#[test]
fn a_late_answer_does_not_extend_the_vote() {
    for seed in 0..50 {
        assert_eq!(run_with_late_answers(seed), Ok(()), "seed {seed}");
    }
}

#[test]
fn a_proxy_that_closes_only_the_arbiters_side_does_not_free_the_vote() -> Result<(), String> {
    let mut world = World::new(0, 2, Algorithm::FiftyFifty, 1);
    world.pass(Duration::from_secs(20))?;
    world.cluster.reform(&[vec![1], vec![2]], |rest| rest);
    world.pass(Duration::from_secs(10))?;
    assert_eq!(world.quorate(), [1]);
    let holder = &mut world.remotes[0];
    holder.up.send(world.cluster.now, holder.connection, Parcel::Close);
    holder.down.cut = true;
    world.pass(2 * HEARTBEAT)?;
    assert_eq!(world.quorate(), [2]);
    Ok(())
}

/// Node 2 has the vote, although node 1 would win a tie. Node 1 does not reach the arbiter.
fn world_with_one_voter(seed: u64) -> Result<World, String> {
    let mut world = World::new(seed, 2, Algorithm::FiftyFifty, 1);
    world.remotes[0].up.cut = true;
    world.cluster.reform(&[vec![1], vec![2]], |rest| rest);
    world.pass(Duration::from_secs(30))?;
    assert_eq!(world.quorate(), [2]);
    Ok(world)
}

#[test]
fn a_restart_of_the_arbiter_costs_no_quorum_if_both_can_resume() -> Result<(), String> {
    for can_resume in [true, false] {
        let mut world = world_with_one_voter(0)?;
        world.remotes[1].can_resume = can_resume;
        let mut has_lost_quorum = false;
        for step in 0..160 {
            if step % 20 == 0 && step < 60 {
                world.restart_server();
            }
            world.step()?;
            has_lost_quorum |= world.quorate().is_empty();
        }
        assert_eq!((has_lost_quorum, world.quorate()), (!can_resume, vec![2]));
    }
    Ok(())
}

#[test]
fn a_kept_vote_ends_before_a_restarted_arbiter_grants_it_to_another_node() -> Result<(), String> {
    // The holder is cut off at each step of its reconnect.
    for steps in 0..24 {
        let mut world = world_with_one_voter(steps)?;
        world.remotes[0].up.cut = false;
        world.restart_server();
        world.pass(STEP * steps as u32)?;
        world.remotes[1].down.cut = true;
        world.pass(5 * HEARTBEAT)?;
        assert_eq!(world.quorate(), [1], "{steps}");
    }
    Ok(())
}

#[test]
fn a_kept_vote_stays_if_the_other_node_reconnects_first() -> Result<(), String> {
    let mut world = world_with_one_voter(0)?;
    world.remotes[0].up.cut = false;
    world.pass(3 * HEARTBEAT)?;
    world.restart_server();
    // This ends each of the holder's attempts to connect.
    for _ in 0..Duration::from_secs(3).div_duration_f32(STEP) as u32 {
        world.input(2, net::Input::Closed("reset".to_owned()));
        world.step()?;
    }
    world.pass(3 * HEARTBEAT)?;
    assert_eq!(world.quorate(), [2]);
    Ok(())
}
