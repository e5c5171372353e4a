//! Runs a node on its own thread, and provides an async API for it.

use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::task::{Context, Poll};

use tokio::sync::mpsc::error::{TryRecvError, TrySendError};
use tokio::sync::{mpsc, oneshot, watch};

use super::core::Lease;
use super::machine::encode_command;
use super::node::now;
use super::request::{Reply, Request};
use super::roster::Change;
use super::{
    Error, Event, FencingToken, Node, Pending, RequestError, StateMachine, Status, replicated,
};

/// Calls that wait for the node's thread; further callers wait for room.
const QUEUED_CALLS: usize = 256;
const QUEUED_EVENTS: usize = 1024;

enum Call<T> {
    Request(Request<T>),
    Backup(PathBuf, Reply<()>),
    StepDown,
    /// Dropped once the effects of earlier calls are published.
    Sync(oneshot::Sender<()>),
    Shutdown,
}

/// What the node's thread publishes after each turn.
#[derive(Default)]
struct Published {
    status: Status,
    lease: Option<Lease>,
    /// How the node has ended.
    exit: Option<Result<(), Error>>,
}

struct Subscriber {
    sender: mpsc::Sender<Event>,
    missed: u64,
}

impl Subscriber {
    /// Sends an event, after the count of those that did not fit. False if the stream was dropped.
    fn send(&mut self, event: Option<&Event>) -> bool {
        if self.missed > 0 && self.sender.try_send(Event::Missed(self.missed)).is_ok() {
            self.missed = 0;
        }
        if let Some(event) = event
            && (self.missed > 0
                || matches!(self.sender.try_send(event.clone()), Err(TrySendError::Full(_))))
        {
            self.missed += 1;
        }
        !self.sender.is_closed()
    }
}

struct Subscriptions {
    subscribers: Vec<Subscriber>,
    /// The stream for the first caller of [`Handle::events`], which so misses nothing.
    first: Option<Events>,
    is_closed: bool,
}

impl Subscriptions {
    fn add(&mut self) -> Events {
        let (sender, receiver) = mpsc::channel(QUEUED_EVENTS);
        if !self.is_closed {
            self.subscribers.push(Subscriber { sender, missed: 0 });
        }
        Events(receiver)
    }
}

struct Shared<S> {
    id: u32,
    state: Arc<RwLock<S>>,
    waker: Arc<mio::Waker>,
    subscriptions: Mutex<Subscriptions>,
}

impl<S> Shared<S> {
    fn subscriptions(&self) -> MutexGuard<'_, Subscriptions> {
        self.subscriptions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An async handle to a [`Node`] that runs on its own thread. Clones share the node, which shuts down when the last
/// clone is dropped.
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

/// A stream of a node's events. It ends when the node has stopped.
#[derive(Debug)]
pub struct Events(mpsc::Receiver<Event>);

impl Events {
    /// Waits for the node's next event; `None` once the node has stopped.
    pub async fn next(&mut self) -> Option<Event> {
        self.0.recv().await
    }
}

impl futures_core::Stream for Events {
    type Item = Event;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Event>> {
        self.0.poll_recv(context)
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
        let mut subscriptions =
            Subscriptions { subscribers: vec![], first: None, is_closed: false };
        subscriptions.first = Some(subscriptions.add());
        let shared = Arc::new(Shared {
            id: self.id(),
            state: self.core.replicated.state.clone(),
            waker: self.transport.waker.clone(),
            subscriptions: Mutex::new(subscriptions),
        });
        let (calls, mut receiver) = mpsc::channel(QUEUED_CALLS);
        let (publisher, published) =
            watch::channel(Published { status: self.status().clone(), ..Published::default() });
        let handle = Handle { shared: shared.clone(), calls, published };
        let run = move || {
            let serve = AssertUnwindSafe(|| self.serve(&mut receiver, &publisher, &shared));
            let exit = catch_unwind(serve).unwrap_or(Err(Error::Panicked));
            publisher.send_modify(|last| (last.lease, last.exit) = (None, Some(exit)));
            let mut subscriptions = shared.subscriptions();
            subscriptions.subscribers.clear();
            subscriptions.is_closed = true;
        };
        let thread = std::thread::Builder::new().name("cluster-member".to_owned());
        thread.spawn(run).map_err(Error::system)?;
        Ok(handle)
    }

    fn serve(
        mut self,
        calls: &mut mpsc::Receiver<Call<S::Output>>,
        publisher: &watch::Sender<Published>,
        shared: &Shared<S>,
    ) -> Result<(), Error> {
        loop {
            self.publish(publisher, shared);
            self.wait_for_input(None)?;
            // Later calls wake the poll again.
            for _ in 0..=QUEUED_CALLS {
                match calls.try_recv() {
                    Ok(Call::Request(request)) => self.submit((request, ())),
                    Ok(Call::Backup(path, reply)) => self.start_backup(path, reply),
                    Ok(Call::StepDown) => {
                        self.step_down();
                        self.publish(publisher, shared);
                    }
                    Ok(Call::Sync(done)) => drop(done),
                    Ok(Call::Shutdown) | Err(TryRecvError::Disconnected) => {
                        self.step_down();
                        self.publish(publisher, shared);
                        return self.shutdown();
                    }
                    Err(TryRecvError::Empty) => break,
                }
            }
            self.process()?;
        }
    }

    fn publish(&mut self, publisher: &watch::Sender<Published>, shared: &Shared<S>) {
        publisher.send_if_modified(|last| {
            let lease = self.core.lease();
            let is_modified = last.lease != lease || last.status != *self.status();
            if is_modified {
                last.lease = lease;
                last.status.clone_from(self.status());
            }
            is_modified
        });
        let subscribers = &mut shared.subscriptions().subscribers;
        loop {
            let event = self.next_event();
            subscribers.retain_mut(|subscriber| subscriber.send(event.as_ref()));
            if event.is_none() {
                break;
            }
        }
    }
}

impl<S: StateMachine> Handle<S> {
    /// The id of this node.
    pub fn id(&self) -> u32 {
        self.shared.id
    }

    async fn call(&self, call: Call<S::Output>) {
        // If the node has stopped, the request is dropped here and so reports a shutdown.
        if self.calls.send(call).await.is_ok()
            && let Err(error) = self.shared.waker.wake()
        {
            log::debug!("member: failed to wake the node before its next heartbeat: {error}");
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
        self.published.borrow().lease?.token_at(now())
    }

    /// Gives up leadership. Once this returns, [`Handle::leadership`] no longer returns the previous fencing token.
    pub async fn step_down(&self) {
        self.call(Call::StepDown).await;
        self.sync().await;
    }

    /// The cluster as this node sees it.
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
        let mut subscriptions = self.shared.subscriptions();
        subscriptions.first.take().unwrap_or_else(|| subscriptions.add())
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

    /// Waits until the node has stopped.
    ///
    /// # Errors
    /// The error that stopped it, such as a full disk.
    pub async fn stopped(&self) -> Result<(), Error> {
        self.until(|_| false).await;
        self.published.borrow().exit.clone().unwrap_or(Err(Error::Panicked))
    }

    /// Waits for a condition or the end of the node.
    async fn until(&self, holds: impl Fn(&Published) -> bool) {
        drop(self.published.clone().wait_for(|last| last.exit.is_some() || holds(last)).await);
    }
}
