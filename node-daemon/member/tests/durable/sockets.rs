//! Nodes in this process, on loopback and real files.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, Instant};

use bytes::Bytes;
use cluster_member::Cluster;
use cluster_member::durable::{
    Error, Event, FencingToken, Handle, MAX_COMMAND, Node, RequestError, Stall, StateMachine,
};
use serde::{Deserialize, Serialize};

use crate::registers::{Registers, Swap};

pub const TIMEOUT: Duration = Duration::from_millis(300);
/// Longest time for anything that is waited for, on a busy host.
pub const DEADLINE: Duration = Duration::from_secs(60);

pub fn addresses<const N: usize>() -> [SocketAddr; N] {
    [(); N].map(|()| ([127, 0, 0, 1], cluster_lab::reserve_port()).into())
}

pub fn cluster(key: u8, addresses: &[SocketAddr]) -> Cluster {
    let empty = Cluster::new(&[key; 128]).token(TIMEOUT);
    (1..).zip(addresses).fold(empty, |cluster, (id, address)| cluster.node(id, *address))
}

pub fn spawn<S>(cluster: &Cluster, id: u32, directory: &Path) -> Handle<S>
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
    let own = directory.path().join(follower.id().to_string());
    let copy = ["synced", "log"].map(|name| (name, std::fs::read(own.join(name)).unwrap()));
    leader.propose(Swap(0, 2)).await.unwrap();
    follower.shutdown().await.unwrap();
    copy.into_iter().for_each(|(name, bytes)| std::fs::write(own.join(name), bytes).unwrap());
    let exit = tokio::time::timeout(DEADLINE, start(follower.id()).stopped()).await;
    assert!(matches!(exit, Ok(Err(Error::Corrupt(_)))), "{exit:?}");
    let again = Node::open(&cluster, follower.id(), own, Registers::default());
    assert!(matches!(again, Err(Error::Corrupt(_))));
}

async fn token<S: StateMachine>(nodes: &[Handle<S>]) -> FencingToken {
    until(|| nodes.iter().find_map(Handle::leadership)).await
}

async fn until<T>(mut find: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + DEADLINE;
    loop {
        if let Some(found) = find() {
            return found;
        }
        assert!(Instant::now() < end, "timeout");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn shut_down<S: StateMachine>(nodes: &[Handle<S>]) {
    for node in nodes {
        node.read(|_| ()).await.unwrap();
    }
    for node in nodes {
        node.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn a_backup_or_a_log_is_restored_into_a_new_cluster_with_higher_tokens() {
    let (directory, old) = (tempfile::tempdir().unwrap(), cluster(1, &addresses::<3>()));
    let path = |name: &str| directory.path().join(name);
    let nodes = [1, 2, 3].map(|id| spawn::<Registers>(&old, id, directory.path()));
    nodes[0].propose(Swap(0, 1)).await.unwrap();
    for wrong in ["missing/backup", "2/log", "1/../3/lock"] {
        assert!(matches!(nodes[1].backup(path(wrong)).await, Err(RequestError::Backup(_))));
    }
    nodes[1].backup(path("backup")).await.unwrap();
    for node in &nodes {
        node.step_down().await;
        node.propose(Swap(0, 2)).await.unwrap();
    }
    let mut highest = token(&nodes).await;
    shut_down(&nodes).await;

    for (source, value) in [("backup", 1), ("3", 2)] {
        let (root, new) = (tempfile::tempdir().unwrap(), cluster(2, &addresses::<2>()));
        let restore = |id: u32| {
            Node::<Registers>::restore(&new, id, root.path().join(id.to_string()), path(source))
        };
        let (empty, two) =
            (spawn::<Registers>(&new, 1, root.path()), restore(2).unwrap().spawn().unwrap());
        expect_event(&two, |event| *event == Event::Stalled(Stall::BackupMismatch(1))).await;
        empty.shutdown().await.unwrap();
        drop(restore(1).unwrap());
        let nodes = [spawn(&new, 1, root.path()), two];
        let token = token(&nodes).await;
        assert!(token > std::mem::replace(&mut highest, token));
        assert_eq!(nodes[1].propose(Swap(0, 3)).await.unwrap(), value);
        shut_down(&nodes).await;
        assert!(matches!(restore(1), Err(Error::Restore(_))));
    }
    let whole = std::fs::read(path("backup")).unwrap();
    for length in 0..whole.len() {
        std::fs::write(path("cut"), &whole[..length]).unwrap();
        let cut = Node::<Registers>::restore(&old, 1, path("unused"), path("cut"));
        assert!(matches!(cut, Err(Error::Restore(_))), "{length} bytes");
    }
}

#[tokio::test]
async fn nodes_move_to_a_host_name_and_to_an_address_that_they_do_not_listen_on() {
    let (directory, all) = (tempfile::tempdir().unwrap(), addresses::<4>());
    let nodes = [1, 2].map(|id| spawn::<Registers>(&cluster(1, &all[..2]), id, directory.path()));
    nodes[0].propose(Swap(0, 1)).await.unwrap();
    shut_down(&nodes).await;

    let [named] = addresses();
    let moved = cluster(1, &all[2..3]).host(2, &format!("localhost:{}", named.port()));
    let nodes = [(1, all[3]), (2, named)]
        .map(|(id, at)| spawn::<Registers>(&moved.clone().listen_on(at), id, directory.path()));
    assert_eq!(nodes[1].propose(Swap(0, 2)).await.unwrap(), 1);
    until(|| {
        nodes[0].status().nodes.iter().map(|node| node.address).eq([all[2], named]).then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_node_serves_while_its_snapshot_is_being_serialized() {
    static IS_BLOCKED: AtomicBool = AtomicBool::new(false);
    static IS_RELEASED: AtomicBool = AtomicBool::new(false);

    #[derive(Default, Serialize, Deserialize)]
    struct Slow(#[serde(serialize_with = "block")] usize);

    fn block<S: serde::Serializer>(count: &usize, to: S) -> Result<S::Ok, S::Error> {
        while *count > 0 && !IS_RELEASED.load(SeqCst) {
            IS_BLOCKED.store(true, SeqCst);
            std::thread::sleep(Duration::from_millis(5));
        }
        count.serialize(to)
    }

    impl StateMachine for Slow {
        type Command = Bytes;
        type Output = ();

        fn apply(&mut self, _: Bytes) {
            self.0 += 1;
        }
    }

    let (directory, cluster) = (tempfile::tempdir().unwrap(), cluster(1, &addresses::<1>()));
    let node: Handle<Slow> = spawn(&cluster, 1, directory.path());
    let write = async {
        for _ in 0..15 {
            node.propose(vec![1; 900_000].into()).await.unwrap();
        }
    };
    let watch = async {
        until(|| IS_BLOCKED.load(SeqCst).then_some(())).await;
        tokio::time::sleep(2 * TIMEOUT).await;
        until(|| node.leadership()).await;
        IS_RELEASED.store(true, SeqCst);
    };
    tokio::join!(write, watch);
    until(|| directory.path().join("1/log").metadata().ok().filter(|log| log.len() < 8 << 20))
        .await;
    node.shutdown().await.unwrap();
    assert_eq!(spawn::<Slow>(&cluster, 1, directory.path()).read_local(|state| state.0), 15);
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
