//! Nodes in this process, on loopback and real files.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use cluster_member::Cluster;
use cluster_member::durable::{
    Error, Event, Handle, MAX_COMMAND, Node, RequestError, Stall, StateMachine,
};
use serde::{Deserialize, Serialize};

use crate::registers::{Registers, Swap};

const TIMEOUT: Duration = Duration::from_millis(300);
/// Longest time for anything that is waited for, on a busy host.
const DEADLINE: Duration = Duration::from_secs(60);

/// Free addresses. The host differs between tests, so that no outgoing connection takes a port meanwhile.
fn addresses<const N: usize>() -> [SocketAddr; N] {
    let host = [127, fastrand::u8(1..), fastrand::u8(..), fastrand::u8(1..255)];
    let listeners = [(); N].map(|()| TcpListener::bind(SocketAddr::from((host, 0))).unwrap());
    listeners.map(|listener| listener.local_addr().unwrap())
}

fn cluster(key: u8, addresses: &[SocketAddr]) -> Cluster {
    let empty = Cluster::new(&[key; 128]).token(TIMEOUT);
    (1..).zip(addresses).fold(empty, |cluster, (id, address)| cluster.node(id, *address))
}

fn spawn<S>(cluster: &Cluster, id: u32, directory: &Path) -> Handle<S>
where
    S: StateMachine<Output: Send> + Default + Send + Sync + 'static,
{
    let mut node = Node::open(cluster, id, directory.join(id.to_string()), S::default()).unwrap();
    node.set_request_timeout(DEADLINE);
    node.spawn().unwrap()
}

async fn expect_event<S: StateMachine>(node: &Handle<S>, is_meant: impl Fn(&Event) -> bool) {
    let mut events = node.events();
    let found = async { while !is_meant(&events.next().await.unwrap()) {} };
    tokio::time::timeout(DEADLINE, found).await.expect("the event");
}

fn warns(text: &str) -> impl Fn(&Event) -> bool {
    move |event| matches!(event, Event::Warning(warning) if warning.contains(text))
}

#[derive(Default, Serialize, Deserialize)]
struct Blobs(Vec<Bytes>);

impl StateMachine for Blobs {
    type Command = Bytes;
    type Output = usize;

    fn apply(&mut self, blob: Bytes) -> usize {
        assert!(!blob.is_empty(), "a bug in the user's code");
        self.0.push(blob);
        self.0.len()
    }
}

#[tokio::test]
async fn a_large_state_is_compacted_transferred_and_restored() {
    let (directory, all) = (tempfile::tempdir().unwrap(), addresses::<2>());
    let first: Handle<Blobs> = spawn(&cluster(1, &all[..1]), 1, directory.path());
    for count in 1..=30 {
        assert_eq!(first.propose(vec![count as u8; 900_000].into()).await.unwrap(), count);
    }
    let refused = first.propose(vec![1; MAX_COMMAND].into()).await.unwrap_err();
    assert!(matches!(refused, RequestError::TooLong(_)));

    let second: Handle<Blobs> = spawn(&cluster(1, &all), 2, directory.path());
    first.add_node(2, all[1]).await.unwrap();
    first.remove_node(1).await.unwrap();
    assert_eq!(second.propose("last".into()).await.unwrap(), 31);
    second.shutdown().await.unwrap();
    assert!(matches!(second.propose("late".into()).await, Err(RequestError::Shutdown)));

    let second: Handle<Blobs> = spawn(&cluster(1, &all), 2, directory.path());
    assert_eq!(second.read(|blobs| (blobs.0.len(), blobs.0[29][899_999])).await.unwrap(), (31, 30));
    expect_event(&second, warns("node list is ignored")).await;
}

#[tokio::test]
async fn a_read_on_another_node_sees_each_acknowledged_write() {
    let (directory, cluster) = (tempfile::tempdir().unwrap(), cluster(1, &addresses::<3>()));
    let nodes = [1, 2, 3].map(|id| spawn::<Registers>(&cluster, id, directory.path()));
    for value in 1..=150 {
        let at = value as usize;
        assert_eq!(nodes[at % 3].propose(Swap(0, value)).await.unwrap(), value - 1);
        assert_eq!(nodes[(at + 1) % 3].read(|state| state.get(0)).await.unwrap(), value);
    }
    let applied = nodes[0].status().applied;
    nodes[1].propose(Swap(0, 0)).await.unwrap();
    assert!(nodes[0].changed_since(applied).await.unwrap() > applied);
    for node in &nodes {
        let token = node.leadership();
        node.step_down().await;
        assert!(token.is_none() || node.leadership() != token);
    }
}

#[tokio::test]
async fn another_key_and_another_node_list_are_reported() {
    let (directory, all) = (tempfile::tempdir().unwrap(), addresses::<3>());
    let one: Handle<Registers> = spawn(&cluster(1, &all[..2]), 1, directory.path());
    let other_key: Handle<Registers> = spawn(&cluster(2, &all[..2]), 2, directory.path());
    expect_event(&one, warns("another key")).await;
    expect_event(&other_key, warns("another key")).await;
    other_key.shutdown().await.unwrap();

    let other_list: Handle<Registers> = spawn(&cluster(1, &all), 2, directory.path());
    expect_event(&other_list, |event| *event == Event::Stalled(Stall::NodeListMismatch(1))).await;
    assert_eq!((one.status().applied, one.leadership()), (0, None));
}

#[tokio::test]
async fn callers_without_the_key_are_dropped_and_block_nobody() {
    let (directory, all) = (tempfile::tempdir().unwrap(), addresses::<2>());
    let one: Handle<Registers> = spawn(&cluster(1, &all), 1, directory.path());
    let silent: Vec<_> = (0..100).map(|_| TcpStream::connect(all[0]).unwrap()).collect();
    for garbage in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[&[0, 56][..], &[7; 56]].concat()] {
        let mut stream = TcpStream::connect(all[0]).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        stream.write_all(garbage).unwrap();
        assert_eq!(stream.read(&mut [0; 1]).unwrap(), 0);
    }
    let _two: Handle<Registers> = spawn(&cluster(1, &all), 2, directory.path());
    one.propose(Swap(0, 1)).await.unwrap();
    drop(silent);
}

#[tokio::test]
async fn a_panic_in_apply_stops_the_node_and_fails_its_requests() {
    let directory = tempfile::tempdir().unwrap();
    let node: Handle<Blobs> = spawn(&cluster(1, &addresses::<1>()), 1, directory.path());
    let failed = node.propose(Bytes::new()).await;
    assert!(matches!(failed, Err(RequestError::Failed(Error::Panicked))), "{failed:?}");
    assert_eq!(node.leadership(), None);
}

#[tokio::test]
async fn an_old_copy_of_the_directory_is_refused() {
    // Only the leader that was sent the acknowledgement can notice, so it must outlast the restart.
    let cluster = cluster(1, &addresses::<2>()).token(Duration::from_secs(10));
    let directory = tempfile::tempdir().unwrap();
    let start = |id| spawn::<Registers>(&cluster, id, directory.path());
    let (one, two) = (start(1), start(2));
    one.propose(Swap(0, 1)).await.unwrap();
    let (leader, follower) = if one.status().leader == Some(2) { (two, one) } else { (one, two) };
    let log = directory.path().join(format!("{}/log", follower.id()));
    let copy = std::fs::read(&log).unwrap();
    leader.propose(Swap(0, 2)).await.unwrap();
    follower.shutdown().await.unwrap();
    std::fs::write(&log, copy).unwrap();
    let exit = tokio::time::timeout(DEADLINE, start(follower.id()).stopped()).await;
    assert!(matches!(exit, Ok(Err(Error::Corrupt(_)))), "{exit:?}");
}

#[test]
fn a_directory_that_cannot_be_used_is_named() {
    let (directory, all) = (tempfile::tempdir().unwrap(), addresses::<2>());
    let open = |id| Node::open(&cluster(1, &all), id, &directory, Registers::default());
    let first = open(1).unwrap();
    assert!(matches!(open(2), Err(Error::Locked(_))));
    drop(first);
    assert!(matches!(open(2), Err(Error::OtherNode(1))));
    std::fs::write(directory.path().join("log"), "text").unwrap();
    assert!(matches!(open(1), Err(Error::Corrupt(_))));
}

/// `format-1.log` has a snapshot, two commands, and the steps that added and removed a second node.
#[test]
fn a_log_of_format_1_opens() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("log"), include_bytes!("format-1.log")).unwrap();
    let cluster = cluster(1, &addresses::<1>());
    let mut node = Node::open(&cluster, 1, &directory, Registers::default()).unwrap();
    assert_eq!(node.read(|state| [state.get(1), state.get(2)]).unwrap(), [10, 20]);
    drop(node);
    assert!(matches!(
        Node::open(&cluster, 1, &directory, Blobs(vec![])),
        Err(Error::Incompatible(_))
    ));
}
