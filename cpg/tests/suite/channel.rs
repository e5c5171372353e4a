//! The blocking API over UDP on loopback.

use cpg::bytes::Bytes;
use cpg::group::MAX_MESSAGE;
use cpg::{Channel, ChannelError, Event};
use std::net::SocketAddr;
use std::time::Duration;

const KEY: [u8; 128] = [7; 128];
const TIMEOUT: Duration = Duration::from_secs(60);

fn peers<const N: usize>() -> [(u32, SocketAddr); N] {
    std::array::from_fn(|index| {
        (index as u32 + 1, ([127, 0, 0, 1], cluster_lab::reserve_port()).into())
    })
}

fn join(node: u32, peers: &[(u32, SocketAddr)]) -> Channel {
    Channel::join("test", node, peers, KEY).unwrap()
}

fn group<const N: usize>() -> [Channel; N] {
    let peers = peers::<N>();
    let channels = peers.map(|(node, _)| join(node, &peers));
    channels.iter().for_each(|channel| channel.wait_for_members(N, TIMEOUT).unwrap());
    channels
}

fn next(channel: &Channel) -> Event {
    channel.recv_timeout(TIMEOUT).unwrap().expect("an event")
}

fn message(channel: &Channel) -> Bytes {
    loop {
        if let Event::Message(message) = next(channel) {
            return message.payload;
        }
    }
}

#[test]
fn all_members_receive_the_same_order() {
    let channels = group::<3>();
    std::thread::scope(|scope| {
        for channel in &channels {
            scope.spawn(move || {
                (0..200).for_each(|number| channel.send(format!("{channel:?} {number}")).unwrap())
            });
        }
    });
    let seen =
        channels.each_ref().map(|channel| Vec::from_iter((0..600).map(|_| message(channel))));
    assert!(seen[0] == seen[1] && seen[1] == seen[2]);
}

#[test]
fn a_dropped_member_flushes_its_messages_and_can_restart() {
    let peers = peers::<2>();
    let receiver = join(2, &peers);
    for _ in 0..3 {
        let sender = join(1, &peers);
        sender.wait_for_members(2, TIMEOUT).unwrap();
        (0..200).for_each(|number| sender.send([number; 5000]).unwrap());
        drop(sender);
        (0..200).for_each(|number| assert_eq!(message(&receiver), [number; 5000][..]));
        assert!(matches!(next(&receiver), Event::View(view) if view.members.len() == 1));
    }
}

#[test]
fn a_member_that_does_not_read_leaves_without_a_gap() {
    let [reader, idle] = group();
    for number in 0..17 {
        reader.send(vec![number; MAX_MESSAGE]).unwrap();
        message(&reader);
    }
    assert!(matches!(next(&reader), Event::View(view) if view.members.len() == 1));
    (0..16).for_each(|number| assert_eq!(message(&idle)[0], number));
    assert!(matches!(idle.recv(), Err(ChannelError::Overrun(_))));
    assert!(matches!(idle.send("late"), Err(ChannelError::Overrun(_))));
}

#[test]
fn a_node_with_another_key_is_not_admitted() {
    let peers = peers::<3>();
    let outsider = Channel::join("test", 3, &peers, [8; 128]).unwrap();
    let members = [1, 2].map(|node| join(node, &peers));
    members[0].wait_for_members(2, TIMEOUT).unwrap();
    members[0].send("private").unwrap();
    assert_eq!(message(&members[1]), "private");
    let waited = outsider.wait_for_members(2, Duration::from_millis(200));
    assert!(matches!(waited, Err(ChannelError::TooFewMembers { .. })));
    outsider.send("alone").unwrap();
    assert_eq!(message(&outsider), "alone");
    assert_eq!(outsider.recv_timeout(Duration::ZERO).unwrap(), None);
}

#[test]
fn invalid_arguments_are_refused() {
    let [first, second] = peers();
    let at = |address: &str| (2, address.parse().unwrap());
    for wrong in [(0, second.1), (1, second.1), (2, first.1), at("127.0.0.1:0")] {
        let joined = Channel::join("test", 1, &[first, wrong], KEY);
        assert!(matches!(joined, Err(ChannelError::Peers { .. })), "{wrong:?}");
    }
    assert!(matches!(Channel::join("test", 2, &[first], KEY), Err(ChannelError::Peers { .. })));
    assert!(matches!(Channel::join("test", 1, &[first], ""), Err(ChannelError::Key(_))));
    let channel = join(1, &[first]);
    assert!(matches!(Channel::join("test", 1, &[first], KEY), Err(ChannelError::Driver(_))));
    assert!(matches!(channel.send(vec![0; MAX_MESSAGE + 1]), Err(ChannelError::TooBig(_))));
    channel.send("still usable").unwrap();
    assert_eq!(message(&channel), "still usable");
}

#[test]
fn closing_wakes_other_threads_flushes_and_frees_the_port() {
    let peers = peers::<2>();
    let [closing, staying] = peers.map(|(node, _)| join(node, &peers));
    closing.wait_for_members(2, TIMEOUT).unwrap();
    let sent = std::thread::scope(|scope| {
        let reader =
            scope.spawn(|| std::iter::repeat_with(|| closing.recv()).find_map(Result::err));
        let waiter = scope.spawn(|| closing.wait_for_members(3, Duration::MAX));
        let sender = scope.spawn(|| (0..10_000).take_while(|_| closing.send("x").is_ok()).count());
        message(&staying);
        closing.close();
        assert!(matches!(reader.join().unwrap(), Some(ChannelError::Closed)));
        assert!(matches!(waiter.join().unwrap(), Err(ChannelError::Closed)));
        sender.join().unwrap()
    });
    drop(join(1, &peers[..1]));
    closing.close();
    assert!(matches!(closing.send("late"), Err(ChannelError::Closed)));
    assert!(matches!(closing.recv(), Err(ChannelError::Closed)));
    (1..sent).for_each(|_| assert_eq!(message(&staying), "x"));
    assert!(matches!(next(&staying), Event::View(view) if view.members.len() == 1));
}

#[test]
fn peers_may_be_host_names() {
    let hosts = peers::<2>().map(|(node, address)| (node, format!("localhost:{}", address.port())));
    let join =
        |me, hosts: &[(u32, String)], timeout| Channel::join_hosts("test", me, hosts, KEY, timeout);
    let channels = [1, 2].map(|me| join(me, &hosts, Duration::from_secs(2)).unwrap());
    channels[0].wait_for_members(2, TIMEOUT).unwrap();
    channels[0].send("by name").unwrap();
    assert_eq!(message(&channels[1]), "by name");
    drop(channels);
    for timeout in [Duration::ZERO, Duration::MAX] {
        assert!(matches!(join(1, &hosts, timeout), Err(ChannelError::TokenTimeout(_))));
    }
    let without_port = join(1, &[(1, "localhost".to_owned())], TIMEOUT);
    assert!(matches!(without_port, Err(ChannelError::Resolve { node: 1, .. })));
    // Node 3 is not listed, so no socket is opened even if the check is broken.
    let unreachable = join(3, &[hosts[0].clone(), (2, "192.0.2.1:7401".to_owned())], TIMEOUT);
    assert!(matches!(unreachable, Err(ChannelError::Peers { node: 1, .. })));
}
