//! The handle of a running node.

use std::fmt;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Once, PoisonError};
use std::task::{self, Poll, Waker};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use cluster_admin::{maintenance, watchdog};
use cluster_client::Cluster;
use cluster_types::log;
use futures_util::FutureExt;

use crate::lifecycle::Shared;
use crate::supervisor::{News, send_news};
use crate::{Builder, Error, Event, Events, Outcome, Statuses, policy};

/// How long a drop during a panic waits for a clean shutdown, so that a failed test ends.
const PANIC_TIMEOUT: Duration = Duration::from_secs(30);
/// How often the thread that follows the cluster checks whether the node has ended.
const POLL: Duration = Duration::from_millis(250);
/// How often a blocking method polls the tasks, if nothing else does.
const TASK_POLL: Duration = Duration::from_millis(2);
/// For all nodes to arm or disarm their watchdogs.
const WATCHDOG_TIMEOUT: Duration = Duration::from_secs(120);

/// A cluster node that runs on threads of this process.
///
/// It can be shared between threads. Its methods that change the cluster block, as do [`shutdown`](Node::shutdown)
/// and [`kill`](Node::kill); in an asynchronous task, call them with `spawn_blocking`.
///
/// Dropping it is a [`shutdown`](Node::shutdown) without a timeout, or with one of 30 s during a panic.
#[must_use = "dropping the node shuts it down"]
pub struct Node {
    shared: Arc<Shared>,
    supervisor: Mutex<Option<JoinHandle<Result<(), Error>>>>,
    follower: Once,
    /// The futures of [`Node::run`] that have begun.
    runners: AtomicUsize,
}

struct Runner<'n>(&'n AtomicUsize);

impl Drop for Runner<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node").field("name", &self.name()).finish_non_exhaustive()
    }
}

impl Node {
    /// Begins the settings of the node with this name. It keeps its state in `directory`, which is created if it is
    /// missing, and must survive reboots.
    pub fn builder(name: &str, directory: impl Into<PathBuf>) -> Builder {
        Builder::new(name, directory.into())
    }

    pub(crate) fn new(shared: Arc<Shared>, supervisor: JoinHandle<Result<(), Error>>) -> Node {
        Node {
            shared,
            supervisor: Mutex::new(Some(supervisor)),
            follower: Once::new(),
            runners: AtomicUsize::new(0),
        }
    }

    /// The name of this node.
    pub fn name(&self) -> &str {
        &self.shared.settings.name
    }

    /// A client of this node. It reads the cluster's status, waits for conditions, moves, stops and cleans up
    /// resources, sets attributes, and fences nodes.
    pub fn client(&self) -> Cluster {
        self.shared.client()
    }

    /// The node's events. Each reader gets all of them, beginning with the last 1024.
    ///
    /// [`Event::Changed`] is recorded only from shortly after the first call of this method. To wait for a state, use
    /// the [client's](Node::client) `wait_until`.
    pub fn events(&self) -> Events {
        self.follow();
        self.shared.log.reader()
    }

    /// The cluster's status, as a stream. The first comes shortly after the first call of this method or of
    /// [`Node::metrics`].
    pub fn statuses(&self) -> Statuses {
        self.follow();
        self.shared.status.reader()
    }

    /// The metrics of the [latest status](Node::statuses) as OpenMetrics text, for Prometheus: the families
    /// `ha_cluster_pacemaker_*` and `ha_cluster_corosync_quorate` of the web UI's `/metrics`.
    pub fn metrics(&self) -> String {
        let status = self.statuses().latest();
        cluster_policy::metrics::text(
            status.as_ref().map(|it| (it.cib(), it.has_quorum())),
            cluster_client::now(),
        )
    }

    fn follow(&self) {
        self.follower.call_once(|| {
            let shared = self.shared.clone();
            let follow = self.shared.threads.adopt(move || follow(&shared));
            if let Err(error) = thread::Builder::new().name("events".to_owned()).spawn(follow) {
                log::error!("failed to start the thread that follows the cluster: {error}");
            }
        });
    }

    /// Runs the [tasks](Builder::task) until the node has ended, and returns how it has. When `shutdown` completes, for
    /// example on SIGTERM, the node [shuts down](Node::shutdown).
    ///
    /// It works with any asynchronous runtime. All tasks run within this future, so one that blocks holds up the others;
    /// spawn heavy work, and await it. If this future is dropped, the tasks stand still until it is called again, or
    /// until the node is shut down or dropped.
    ///
    /// # Errors
    /// As [`Node::shutdown`].
    pub async fn run(&self, shutdown: impl Future) -> Result<(), Error> {
        self.runners.fetch_add(1, Ordering::AcqRel);
        let _runner = Runner(&self.runners);
        let mut events = self.shared.log.reader();
        let mut end = pin!(async { while events.recv().await.is_some() {} });
        let mut shutdown = pin!(shutdown.map(|_| self.request_shutdown()).fuse());
        std::future::poll_fn(|context| -> Poll<()> {
            let _ = shutdown.poll_unpin(context);
            self.shared.tasks.poll(context);
            end.as_mut().poll(context)
        })
        .await;
        self.shared.end.wait().result.clone()
    }

    /// Waits for the end of the node, which its tasks must return for.
    fn await_end(&self, timeout: Duration) {
        let (began, mut events) = (Instant::now(), self.shared.log.reader());
        while self.shared.end.get().is_none() && began.elapsed() < timeout {
            if self.runners.load(Ordering::Acquire) == 0 {
                self.shared.tasks.poll(&mut task::Context::from_waker(Waker::noop()));
            }
            events.next_timeout(TASK_POLL);
        }
    }

    /// Changes the cluster's configuration to this [policy](Builder::policy), as `understudy apply` does: what the
    /// policy deletes or renames is stopped first, in order and for at most 10 minutes, and what leaves maintenance is
    /// probed first. It then waits up to `timeout` for the resources to run.
    ///
    /// Any [`Outcome`] means that the change was made. Applying the policy that is in effect changes nothing.
    ///
    /// # Errors
    /// [`Error::Policy`] if nothing was changed: the policy is invalid, fails a check or one of its own expectations,
    /// or needs an agent that a node lacks, or the cluster has no quorum. [`Error::Request`] if the result is unknown.
    pub fn apply(&self, policy: impl AsRef<[u8]>, timeout: Duration) -> Result<Outcome, Error> {
        policy::apply(&self.shared, &policy::parse(policy.as_ref())?, timeout)
    }

    /// Begins or ends the maintenance of the named node or resource, or with `None` of the whole cluster. In
    /// maintenance, resources are neither monitored nor recovered. Before it ends they are probed, because they may
    /// have been moved by hand.
    ///
    /// # Errors
    /// When the name is unknown, or the change has not taken effect within `timeout`.
    pub fn set_maintenance(
        &self,
        name: Option<&str>,
        is_on: bool,
        timeout: Duration,
    ) -> Result<(), Error> {
        policy::operate(&self.shared, timeout, |options, events| {
            maintenance::set(name, is_on, options, events)
        })
    }

    /// Turns watchdog fencing on for the whole cluster, as `understudy watchdog on` does. From then on, each node arms
    /// `device`, and **its host is reset** if the node fails, is killed, or loses quorum while it runs resources. That
    /// includes an exit of the program without a shutdown. The command's default `timeout` is 10 s.
    ///
    /// # Errors
    /// When a node is offline or cannot use the device, or the cluster has two nodes and no arbiter.
    pub fn enable_watchdog(&self, device: &str, timeout: Duration) -> Result<(), Error> {
        if timeout.subsec_nanos() != 0 {
            return Err(Error::request("the watchdog's timeout must be whole seconds"));
        }
        let mut choices = watchdog::Choices::default();
        (choices.device, choices.timeout) = (Some(device.to_owned()), Some(timeout));
        policy::operate(&self.shared, WATCHDOG_TIMEOUT, |options, events| {
            watchdog::on(&choices, &self.shared.settings.state, options, events)
        })
    }

    /// Turns watchdog fencing off for the whole cluster, and disarms the watchdogs.
    ///
    /// # Errors
    /// When the cluster has not made the change.
    pub fn disable_watchdog(&self) -> Result<(), Error> {
        policy::operate(&self.shared, WATCHDOG_TIMEOUT, |options, events| {
            watchdog::off(&self.shared.settings.state, options, events)
        })
    }

    /// Begins a [`shutdown`](Node::shutdown), and returns at once. [`Event::Stopped`] follows when it is complete.
    pub fn request_shutdown(&self) {
        send_news(&self.shared.news, News::Stop);
    }

    /// Moves this node's resources to other nodes or stops them, and leaves the cluster without being fenced. When it
    /// returns, the node has no thread or file descriptor left. For a node that has already ended, it returns how.
    ///
    /// In maintenance, tasks move and other resources stay where they are. A Rust resource cannot outlive its node, so
    /// it is stopped, although the status still shows it. It starts again when the node returns.
    ///
    /// # Errors
    /// [`Error::Killed`] after `timeout`: the node is then [killed](Node::kill). [`Error::Failed`] if the node has
    /// failed. Also if a Rust resource has failed its last stop, or a method has not returned 30 s after the node's
    /// end; the directory then stays locked, so exit the program.
    pub fn shutdown(&self, timeout: Duration) -> Result<(), Error> {
        self.request_shutdown();
        self.await_end(timeout);
        self.end()
    }

    /// Ends the node as a crash would, for tests: the other nodes get no notice, and fence it. Its tasks and Rust resources are
    /// then stopped, since they would have died with the process; other resources keep running. If they
    /// stop within 30 s, a new node can start in the same directory when this returns.
    pub fn kill(&self) {
        let _ = self.end();
    }

    /// Kills the node unless it has ended.
    fn end(&self) -> Result<(), Error> {
        send_news(&self.shared.news, News::Abort);
        self.await_end(Duration::MAX);
        let end = self.shared.end.wait();
        let mut supervisor = self.supervisor.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(thread) = supervisor.take().filter(|_| end.is_complete) {
            let _ = thread.join();
        }
        end.result.clone()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The supervisor has logged any failure.
        let _ = self.shutdown(if thread::panicking() { PANIC_TIMEOUT } else { Duration::MAX });
    }
}

/// Records the cluster's changes until the node ends.
fn follow(node: &Shared) {
    let watch = node.client().watch();
    let watch = watch.inspect_err(|error| log::error!("failed to follow the cluster: {error}"));
    let Ok(mut watch) = watch else { return };
    loop {
        let event = watch.next_timeout(POLL);
        if let Some(event) = &event {
            node.status.set(event.status().cloned());
        }
        match event {
            Some(
                cluster_client::Event::Changed(update) | cluster_client::Event::Resynced(update),
            ) => {
                update
                    .changes()
                    .into_iter()
                    .for_each(|change| node.log.add(Event::Changed(change)));
            }
            _ if node.is_ending() => return,
            _ => {}
        }
    }
}
