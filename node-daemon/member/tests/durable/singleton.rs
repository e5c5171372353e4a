//! Singleton tasks, and nodes whose thread is blocked or has stopped.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc;
use std::thread;

use cluster_member::durable::{Error, Event, Handle, Node, Stall, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::timeout;

use crate::sockets::{DEADLINE, TIMEOUT, addresses, cluster, spawn};

/// Reports the end of a task.
struct Running(UnboundedSender<(u32, bool)>, u32);

impl Drop for Running {
    fn drop(&mut self) {
        _ = self.0.send((self.1, false));
    }
}

#[tokio::test]
async fn a_blocked_leader_loses_its_task_in_time_and_stays_reachable() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = cluster(1, &addresses::<3>()).token(TIMEOUT * 5);
    let nodes = [1, 2, 3].map(|id| spawn::<()>(&cluster, id, directory.path()));
    let (log, mut logged) = unbounded_channel();
    for (node, log) in nodes.iter().map(|node| (node.clone(), log.clone())) {
        tokio::spawn(async move {
            let task = |_| async {
                log.send((node.id(), true)).unwrap();
                let _running = Running(log.clone(), node.id());
                std::future::pending::<()>().await;
            };
            node.singleton(task).await
        });
    }
    let mut next = async || timeout(DEADLINE, logged.recv()).await.unwrap().unwrap();
    let (first, _) = next().await;
    let (leader, other) = (nodes[first as usize - 1].clone(), &nodes[first as usize % 3]);
    let mut events = leader.events();

    // Applying a command waits for this reader, as it would for a disk.
    let ((release, released), (lock, locked)) = (mpsc::channel::<()>(), mpsc::channel());
    thread::spawn(move || leader.read_local(|()| (lock.send(()), released.recv())));
    locked.recv().unwrap();
    other.propose(()).await.unwrap();
    assert_eq!(next().await, (first, false));
    assert!(matches!(next().await, (second, true) if second != first));
    let deposed = async { while events.next().await.unwrap() != Event::Deposed {} };
    timeout(DEADLINE, deposed).await.unwrap();
    tokio::time::sleep(TIMEOUT * 3).await;
    assert!(other.status().nodes.iter().all(|node| node.reachable));
    drop(release);
}

#[test]
fn a_shutdown_hands_over_when_a_slow_thread_has_returned() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = cluster(1, &addresses::<3>()).token(TIMEOUT * 5);
    let nodes = [1, 2, 3].map(|id| spawn::<()>(&cluster, id, directory.path()));
    let ((start, starts), is_running) = (mpsc::channel(), &AtomicBool::new(false));
    thread::scope(|scope| {
        for (node, start) in nodes.iter().map(|node| (node, start.clone())) {
            scope.spawn(move || {
                let result = node.singleton_blocking(|lease| {
                    start.send((node, lease.token(), is_running.swap(true, SeqCst))).unwrap();
                    assert!(!lease.sleep(DEADLINE));
                    thread::sleep(if node.id() == 1 { TIMEOUT * 8 } else { TIMEOUT });
                    is_running.store(false, SeqCst);
                });
                assert_eq!(result.unwrap(), None);
            });
        }
        let (first, old, _) = starts.recv().unwrap();
        first.shutdown_blocking().unwrap();
        let second = starts.recv_timeout(DEADLINE);
        nodes.iter().for_each(|node| node.shutdown_blocking().unwrap());
        assert!(matches!(second, Ok((_, new, false)) if new > old), "{second:?}");
    });
}

#[tokio::test]
async fn a_task_that_completes_gives_its_result_and_the_leadership() {
    let directory = tempfile::tempdir().unwrap();
    let node: Handle<()> = spawn(&cluster(1, &addresses::<1>()), 1, directory.path());
    let token = node.singleton(async |token| token).await.unwrap();
    assert!(node.singleton(async |token| token).await.unwrap() > token);
}

#[test]
fn a_leader_without_a_call_hands_over_to_the_node_that_has_one() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = cluster(1, &addresses::<3>()).token(TIMEOUT * 5);
    let nodes = [1, 2, 3].map(|id| spawn::<()>(&cluster, id, directory.path()));
    for node in nodes.iter().chain(&nodes) {
        let (node, (done, is_done)) = (node.clone(), mpsc::channel());
        thread::spawn(move || done.send(node.singleton_blocking(|_| ()).unwrap()));
        assert_eq!(is_done.recv_timeout(DEADLINE), Ok(Some(())));
    }
}

#[test]
fn a_thread_keeps_the_leadership_until_it_returns_and_is_the_only_task() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = cluster(1, &addresses::<2>()).token(TIMEOUT * 5);
    let mut node = Node::open(&cluster, 1, directory.path().join("first"), ()).unwrap();
    node.set_request_timeout(TIMEOUT);
    let (node, other) = (node.spawn().unwrap(), spawn::<()>(&cluster, 2, directory.path()));
    let result = node.singleton_blocking(|lease| {
        assert!(matches!(node.singleton_blocking(|_| ()), Err(Error::SecondSingleton)));
        node.shutdown_blocking().unwrap();
        assert!(!lease.sleep(DEADLINE));
        thread::sleep(TIMEOUT * 4);
        assert_eq!(other.leadership(), None);
    });
    assert_eq!(result.unwrap(), None);
}

#[derive(Default, Serialize, Deserialize)]
struct Panics;

impl StateMachine for Panics {
    type Command = ();
    type Output = ();

    fn apply(&mut self, (): ()) {
        panic!("a bug in the user's code");
    }
}

#[tokio::test]
async fn a_node_that_has_stopped_says_so() {
    let directory = tempfile::tempdir().unwrap();
    let node = Node::open(&cluster(1, &addresses::<1>()), 1, directory.path(), Panics);
    let node = node.unwrap().spawn().unwrap();
    let task = |_| async {
        drop(node.propose(()).await);
        std::future::pending::<()>().await;
    };
    assert!(matches!(node.singleton(task).await, Err(Error::Panicked)));
    let status = node.status();
    assert!(matches!(status.stall, Some(Stall::Stopped(cause)) if cause.contains("panicked")));
    assert_eq!((status.leader, node.leadership()), (None, None));
}
