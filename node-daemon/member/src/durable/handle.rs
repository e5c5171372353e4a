//! Runs a node on its own thread, and provides an async API for it.

use std::fmt;
use std::mem::take;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, RwLock};
use std::thread;

use tokio::sync::mpsc::error::TryRecvError;
use tokio::sync::{mpsc, oneshot, watch};

use super::machine::encode_command;
use super::request::{Reply, Request};
use super::roster::Change;
use super::singleton::Monitor;
use super::{
    Error, Events, FencingToken, Node, Pending, RequestError, StateMachine, Status, replicated,
};

/// Calls that wait for the node's thread; further callers wait for room.
const QUEUED_CALLS: usize = 256;

enum Call<T> {
    Request(Request<T>),
    Backup(PathBuf, Reply<()>),
    StepDown,
    /// Dropped once the effects of earlier calls are published.
    Sync(oneshot::Sender<()>),
    Shutdown,
}

/// What the node's thread publishes after each turn.
struct Published {
    status: Status,
    /// How the node has ended.
    exit: Option<Result<(), Error>>,
}

struct Shared<S> {
    id: u32,
    state: Arc<RwLock<S>>,
    monitor: Arc<Monitor>,
}

/// A handle to a [`Node`] that runs on its own thread. Its async calls work on any runtime. Clones share the node, which
/// shuts down when the last clone is dropped.
///
/// Dropping a call's future does not cancel a request that the node already has.
pub struct Handle<S: StateMachine> {
    shared: Arc<Shared<S>>,
    calls: mpsc::Sender<Call<S::Output>>,
    published: watch::Receiver<Published>,
}

impl<S: StateMachine> Clone for Handle<S> {
    fn clone(&self) -> Self {
        let Handle { shared, calls, published } = self;
        Handle { shared: shared.clone(), calls: calls.clone(), published: published.clone() }
    }
}

impl<S: StateMachine> fmt::Debug for Handle<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle")
            .field("id", &self.id())
            .field("status", &self.status())
            .finish_non_exhaustive()
    }
}

impl<S> Node<S>
where
    S: StateMachine<Output: Send> + Send + Sync + 'static,
{
    /// Moves the node to a thread of its own, so that a busy runtime cannot delay it and its disk blocks no task.
    ///
    /// # Errors
    /// When the thread cannot be started.
    pub fn spawn(mut self) -> Result<Handle<S>, Error> {
        self.serialize_in_background();
        let monitor = Arc::new(Monitor::new(self.transport.waker.clone()));
        let state = self.core.replicated.state.clone();
        let shared = Arc::new(Shared { id: self.id(), state, monitor: monitor.clone() });
        let (calls, mut receiver) = mpsc::channel(QUEUED_CALLS);
        let (publisher, published) =
            watch::channel(Published { status: self.status().clone(), exit: None });
        let (timer, timeout) = (monitor.clone(), self.failure_timeout());
        let run = move || {
            let serve = AssertUnwindSafe(|| self.serve(&mut receiver, &publisher, &monitor));
            let exit = catch_unwind(serve).unwrap_or(Err(Error::Panicked));
            monitor.publish(&mut monitor.state(), None, std::iter::empty());
            publisher.send_modify(|last| {
                last.status.stop(exit.as_ref().err());
                last.exit = Some(exit);
            });
            monitor.close();
        };
        let named = |name: &str| thread::Builder::new().name(name.to_owned());
        named("member-lease").spawn(move || timer.run_timer(timeout)).map_err(Error::system)?;
        if let Err(error) = named("cluster-member").spawn(run) {
            shared.monitor.close();
            return Err(Error::system(error));
        }
        Ok(Handle { shared, calls, published })
    }

    fn serve(
        mut self,
        calls: &mut mpsc::Receiver<Call<S::Output>>,
        publisher: &watch::Sender<Published>,
        monitor: &Monitor,
    ) -> Result<(), Error> {
        loop {
            let is_stopping = self.publish(publisher, monitor);
            if is_stopping && !self.core.is_resigning() {
                return self.shutdown();
            }
            self.wait_for_input(None)?;
            // Later calls wake the poll again.
            for _ in 0..=QUEUED_CALLS {
                match calls.try_recv() {
                    Ok(Call::Request(request)) => self.submit((request, ())),
                    Ok(Call::Backup(path, reply)) => self.start_backup(path, reply),
                    Ok(Call::StepDown) => {
                        self.step_down();
                        self.publish(publisher, monitor);
                    }
                    Ok(Call::Sync(done)) => drop(done),
                    Ok(Call::Shutdown) | Err(TryRecvError::Disconnected) => {
                        monitor.state().wants_shutdown = true;
                        break;
                    }
                    Err(TryRecvError::Empty) => break,
                }
            }
            self.process()?;
        }
    }

    /// Publishes the status, the lease and the events, and returns whether the node is to shut down.
    fn publish(&mut self, publisher: &watch::Sender<Published>, monitor: &Monitor) -> bool {
        publisher.send_if_modified(|last| {
            let is_modified = last.status != *self.status();
            if is_modified {
                last.status.clone_from(self.status());
            }
            is_modified
        });
        let mut state = monitor.state();
        if take(&mut state.wants_step_down) || state.wants_shutdown {
            self.step_down();
        }
        monitor.publish(&mut state, self.core.lease(), std::iter::from_fn(|| self.next_event()));
        // Without a published lease no further task begins, so a resigning node can rely on this.
        self.core.task = state.call.filter(|_| state.has_task).map(|call| call.kind);
        self.core.offers_task = state.call.is_some() && !state.wants_shutdown;
        state.wants_shutdown
    }
}

impl<S: StateMachine> Handle<S> {
    /// The id of this node.
    pub fn id(&self) -> u32 {
        self.shared.id
    }

    pub(super) fn monitor(&self) -> &Arc<Monitor> {
        &self.shared.monitor
    }

    /// How the node has ended. Call it only after that.
    pub(super) fn exit(&self) -> Result<(), Error> {
        self.published.borrow().exit.clone().unwrap_or(Err(Error::Panicked))
    }

    async fn call(&self, call: Call<S::Output>) {
        // If the node has stopped, the request is dropped here and so reports a shutdown.
        if self.calls.send(call).await.is_ok() {
            self.monitor().wake();
        }
    }

    async fn request<T>(
        &self,
        (request, pending): (Request<S::Output>, Pending<T>),
    ) -> Result<T, RequestError> {
        self.call(Call::Request(request)).await;
        self.result(pending).await
    }

    async fn result<T>(&self, pending: Pending<T>) -> Result<T, RequestError> {
        let result = pending.await;
        if matches!(result, Err(RequestError::Shutdown)) {
            self.stopped().await.map_err(RequestError::Failed)?;
        }
        result
    }

    async fn sync(&self) {
        let (done, published) = oneshot::channel();
        self.call(Call::Sync(done)).await;
        published.await.unwrap_or_default();
    }

    async fn change(&self, change: Change) -> Result<(), RequestError> {
        self.request(Request::change(change)).await?;
        self.sync().await;
        Ok(())
    }

    /// Submits a command to the replicated state machine, and returns its result once it is committed; see
    /// [`Node::propose`].
    ///
    /// # Errors
    /// When the request fails or times out. Check [`RequestError::may_take_effect`] before you retry the command.
    pub async fn propose(&self, command: S::Command) -> Result<S::Output, RequestError> {
        let bytes = encode_command::<S>(&command)?;
        self.request(Request::command(bytes)).await
    }

    /// A linearizable read: it sees every command that was acknowledged anywhere before the call.
    ///
    /// The node cannot apply commands while `read` runs, so keep it short.
    ///
    /// # Errors
    /// When no leader confirms the read within the request timeout.
    pub async fn read<T>(&self, read: impl FnOnce(&S) -> T) -> Result<T, RequestError> {
        self.request(Request::barrier()).await?;
        Ok(self.read_local(read))
    }

    /// Reads this node's copy of the replicated state without contacting other nodes. The copy can be arbitrarily
    /// stale.
    pub fn read_local<T>(&self, read: impl FnOnce(&S) -> T) -> T {
        read(&replicated::read(&self.shared.state))
    }

    /// Adds a node to the cluster; see [`Node::add_node`].
    ///
    /// # Errors
    /// When the change is refused or times out.
    pub async fn add_node(&self, id: u32, address: SocketAddr) -> Result<(), RequestError> {
        self.change(Change::Add(id, address)).await
    }

    /// Replaces a cluster node with a process that has an empty state directory; see [`Node::replace_node`].
    ///
    /// # Errors
    /// When the change is refused or times out.
    pub async fn replace_node(&self, id: u32, address: SocketAddr) -> Result<(), RequestError> {
        self.change(Change::Replace(id, address)).await
    }

    /// Undoes a replacement that has not completed; see [`Node::cancel_replacement`].
    ///
    /// # Errors
    /// When the change is refused or times out.
    pub async fn cancel_replacement(&self, id: u32) -> Result<(), RequestError> {
        self.change(Change::CancelReplacement(id)).await
    }

    /// Writes a backup while the node keeps serving; see [`Node::backup`].
    ///
    /// # Errors
    /// When no leader confirms that this node is current, or the file cannot be written.
    pub async fn backup(&self, path: impl AsRef<Path>) -> Result<(), RequestError> {
        let (reply, pending) = Reply::new();
        self.call(Call::Backup(path.as_ref().to_owned(), reply)).await;
        self.result(pending).await
    }

    /// Removes a node from the cluster; see [`Node::remove_node`].
    ///
    /// # Errors
    /// When the change is refused or times out.
    pub async fn remove_node(&self, id: u32) -> Result<(), RequestError> {
        self.change(Change::Remove(id)).await
    }

    /// The fencing token of the current leadership period, if this node is the leader now; see [`Node::leadership`].
    pub fn leadership(&self) -> Option<FencingToken> {
        self.monitor().state().leadership.current().map(|period| period.token)
    }

    /// Gives up leadership. Once this returns, [`Handle::leadership`] no longer returns the previous fencing token.
    pub async fn step_down(&self) {
        self.call(Call::StepDown).await;
        self.sync().await;
    }

    /// The cluster as this node sees it. Once the node has stopped, [`Status::stall`] says so.
    pub fn status(&self) -> Status {
        self.published.borrow().status.clone()
    }

    /// Waits until this node's log position [`Status::applied`] exceeds `applied`, and returns the new position. Use it
    /// to follow changes of the replicated state.
    ///
    /// It returns `None` if the node stops first.
    pub async fn changed_since(&self, applied: u64) -> Option<u64> {
        self.until(|last| last.status.applied > applied).await;
        Some(self.published.borrow().status.applied).filter(|latest| *latest > applied)
    }

    /// Returns a stream of the node's events. The first caller gets all events since the node started; later callers
    /// get only future events.
    pub fn events(&self) -> Events {
        self.monitor().state().subscriptions.subscribe()
    }

    /// Stops the node; see [`Node::shutdown`]. Once this returns, the node's address and state directory are free for
    /// reuse.
    ///
    /// # Errors
    /// As [`Handle::stopped`].
    pub async fn shutdown(&self) -> Result<(), Error> {
        self.call(Call::Shutdown).await;
        self.stopped().await
    }

    /// [`Handle::shutdown`] for a thread without an async runtime. Inside the task of [`Handle::singleton_blocking`] it
    /// returns at once, and the node stops when the task has returned.
    ///
    /// # Errors
    /// As [`Handle::stopped`].
    pub fn shutdown_blocking(&self) -> Result<(), Error> {
        self.monitor().state().wants_shutdown = true;
        self.monitor().wake();
        if self.monitor().state().is_task_thread() {
            return Ok(());
        }
        self.monitor().wait_until_closed();
        self.exit()
    }

    /// Waits until the node has stopped.
    ///
    /// # Errors
    /// The error that stopped it, such as a full disk.
    pub async fn stopped(&self) -> Result<(), Error> {
        self.until(|_| false).await;
        self.exit()
    }

    /// Waits for a condition or the end of the node.
    async fn until(&self, holds: impl Fn(&Published) -> bool) {
        drop(self.published.clone().wait_for(|last| last.exit.is_some() || holds(last)).await);
    }
}
