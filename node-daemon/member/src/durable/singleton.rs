//! Tasks that run only while this node leads, and the thread that ends a lease on time.

use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::thread::{self, ThreadId};
use std::time::Duration;

use tokio::sync::Notify;

use super::core::{self, CONNECTION_CHECKS, Task};
use super::events::Subscriptions;
use super::leadership::{Leadership, Period};
use super::node::now;
use super::{Error, Event, FencingToken, Handle, StateMachine, lock};

pub(super) struct State {
    pub leadership: Leadership,
    pub subscriptions: Subscriptions,
    /// The call of `singleton` or `singleton_blocking` that has not ended.
    pub call: Option<Call>,
    /// Whether its task has begun and not ended.
    pub has_task: bool,
    pub wants_step_down: bool,
    pub wants_shutdown: bool,
    is_closed: bool,
}

#[derive(Clone, Copy)]
pub(super) struct Call {
    pub kind: Task,
    thread: ThreadId,
}

impl State {
    pub fn is_task_thread(&self) -> bool {
        self.call
            .is_some_and(|call| call.kind == Task::Thread && call.thread == thread::current().id())
    }

    /// The period in which a task may begin. A new call does not get the token that the last one has given up.
    fn open_period(&self) -> Option<Period> {
        self.leadership.current().filter(|_| !self.wants_step_down && !self.wants_shutdown)
    }
}

/// What the node's thread shares with its handles. No thread does I/O, logs or runs a task while it holds the lock.
pub(super) struct Monitor {
    state: Mutex<State>,
    /// Both signal the beginning and the end of a period, and the end of the node.
    threads: Condvar,
    futures: Notify,
    waker: Arc<mio::Waker>,
}

impl Monitor {
    pub fn new(waker: Arc<mio::Waker>) -> Monitor {
        let state = State {
            leadership: Leadership::default(),
            subscriptions: Subscriptions::new(),
            call: None,
            has_task: false,
            wants_step_down: false,
            wants_shutdown: false,
            is_closed: false,
        };
        Monitor { state: Mutex::new(state), threads: Condvar::new(), futures: Notify::new(), waker }
    }

    /// The state, without a period whose lease has expired.
    pub fn state(&self) -> MutexGuard<'_, State> {
        let mut state = lock(&self.state);
        self.end_if_over(&mut state);
        state
    }

    fn end_if_over(&self, state: &mut State) {
        if state.leadership.end_if_over(now()) {
            state.subscriptions.send(Some(&Event::Deposed));
            self.notify();
        }
    }

    fn notify(&self) {
        self.threads.notify_all();
        self.futures.notify_waiters();
    }

    /// Wakes the node's thread.
    pub fn wake(&self) {
        if let Err(error) = self.waker.wake() {
            log::debug!("member: failed to wake the node before its next heartbeat: {error}");
        }
    }

    /// Publishes the lease and the node's events. `Elected` and `Deposed` follow the periods instead.
    pub fn publish(
        &self,
        state: &mut State,
        lease: Option<core::Lease>,
        events: impl Iterator<Item = Event>,
    ) {
        state.leadership.lease = lease;
        self.end_if_over(state);
        for event in events.filter(|event| !matches!(event, Event::Elected(_) | Event::Deposed)) {
            state.subscriptions.send(Some(&event));
        }
        let elected = state.leadership.begin_if_due(now()).map(Event::Elected);
        state.subscriptions.send(elected.as_ref());
        if elected.is_some() {
            self.notify();
        }
    }

    pub fn close(&self) {
        let mut state = self.state();
        self.publish(&mut state, None, std::iter::empty());
        state.subscriptions.close();
        state.is_closed = true;
        self.notify();
    }

    fn wait<'m>(&self, state: MutexGuard<'m, State>, longest: Duration) -> MutexGuard<'m, State> {
        let woken = self.threads.wait_timeout(state, longest);
        let (mut state, _) = woken.unwrap_or_else(PoisonError::into_inner);
        self.end_if_over(&mut state);
        state
    }

    fn wait_until(&self, holds: impl Fn(&State) -> bool) -> MutexGuard<'_, State> {
        let mut state = self.state();
        while !holds(&state) {
            state = self.wait(state, Duration::MAX);
        }
        state
    }

    pub fn wait_until_closed(&self) {
        drop(self.wait_until(|state| state.is_closed));
    }

    async fn until<T>(&self, mut found: impl FnMut(&mut State) -> Option<T>) -> T {
        loop {
            let changed = self.futures.notified();
            if let Some(value) = found(&mut self.state()) {
                return value;
            }
            changed.await;
        }
    }

    /// Ends each period when its lease expires, until the node has stopped.
    pub fn run_timer(&self, failure_timeout: Duration) {
        // A wait does not count a suspension of the host, and a change of the voters can shorten the lease.
        let interval = failure_timeout / CONNECTION_CHECKS;
        let mut state = self.state();
        while !state.is_closed {
            let lease = state.leadership.current().and(state.leadership.lease);
            let longest = lease.map_or(Duration::MAX, |it| it.remaining_at(now()).min(interval));
            state = self.wait(state, longest);
        }
    }

    /// `None` while this node does not lead.
    fn begin_task(self: &Arc<Self>, state: &mut State) -> Option<Lease> {
        let period = state.open_period()?;
        state.has_task = true;
        Some(Lease { monitor: self.clone(), period })
    }
}

/// The right of a task of [`Handle::singleton_blocking`] to run. Once it has ended, it stays so.
pub struct Lease {
    monitor: Arc<Monitor>,
    period: Period,
}

impl Lease {
    /// The fencing token. Send it with each write to an external system.
    pub fn token(&self) -> FencingToken {
        self.period.token
    }

    /// Whether the task may go on. It reads the clock, so it is right after a pause of the process too.
    pub fn is_held(&self) -> bool {
        self.is_held_in(&self.monitor.state())
    }

    fn is_held_in(&self, state: &State) -> bool {
        state.leadership.current() == Some(self.period)
    }

    /// Sleeps for `time`, or until the lease ends. Returns [`Lease::is_held`].
    #[must_use = "the task must return once the lease has ended"]
    pub fn sleep(&self, time: Duration) -> bool {
        let (end, mut state) = (now().saturating_add(time), self.monitor.state());
        while self.is_held_in(&state)
            && let Some(left) = end.checked_sub(now())
        {
            state = self.monitor.wait(state, left);
        }
        self.is_held_in(&state)
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.monitor.state().has_task = false;
        self.monitor.wake();
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lease").field("token", &self.token()).finish_non_exhaustive()
    }
}

/// The node's one call. When it ends in any way the node hands over, so that another can run the task.
struct CallGuard<'m>(&'m Monitor);

impl CallGuard<'_> {
    fn new(monitor: &Monitor, kind: Task) -> Result<CallGuard<'_>, Error> {
        let mut state = monitor.state();
        if state.call.is_some() {
            return Err(Error::SecondSingleton);
        }
        state.call = Some(Call { kind, thread: thread::current().id() });
        drop(state);
        monitor.wake();
        Ok(CallGuard(monitor))
    }
}

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        (state.call, state.wants_step_down) = (None, true);
        drop(state);
        self.0.wake();
    }
}

impl<S: StateMachine> Handle<S> {
    /// Runs a task only while this node leads. Call it on every node.
    ///
    /// `task` is called with the fencing token each time this node becomes the leader. Its future is dropped a fifth of
    /// the failure timeout before another node can be elected, also while the disk or the node's thread is stalled. What
    /// the future has spawned is not cancelled with it.
    ///
    /// **Only the token protects against a paused process**, or a task that blocks its runtime: either can resume in the
    /// middle of its work after another node has taken over. Send the token with each external write, and have the
    /// receiver reject tokens below the highest that it has seen.
    ///
    /// The token belongs to the leadership, not to one run: a task that is restarted after a short loss of contact can
    /// get the same one.
    ///
    /// A shutdown or step-down first cancels the task, and hands over as soon as it has ended. If nothing polls this
    /// call, the task cannot run either, and the handover follows after the
    /// [request timeout](super::Node::set_request_timeout).
    ///
    /// The call returns the task's result if that completes by itself, and `None` once the node was shut down. When it
    /// returns, panics or is dropped, the node steps down. A leader without such a call hands over to a node that has one.
    ///
    /// # Errors
    /// The error that has stopped the node, such as a full disk; or [`Error::SecondSingleton`].
    pub async fn singleton<F: Future>(
        &self,
        mut task: impl FnMut(FencingToken) -> F,
    ) -> Result<Option<F::Output>, Error> {
        let monitor = self.monitor();
        let _call = CallGuard::new(monitor, Task::Future)?;
        let next = |state: &mut State| {
            if state.is_closed { Some(None) } else { monitor.begin_task(state).map(Some) }
        };
        while let Some(lease) = monitor.until(next).await {
            let mut running = pin!(task(lease.token()));
            let mut ended = pin!(monitor.until(|state| (!lease.is_held_in(state)).then_some(())));
            // After a pause, the task's own timers can fire before the end of the lease was signalled.
            let output = poll_fn(|context| {
                if ended.as_mut().poll(context).is_ready() || !lease.is_held() {
                    return Poll::Ready(None);
                }
                running.as_mut().poll(context).map(Some)
            });
            if let Some(output) = output.await {
                return Ok(Some(output));
            }
        }
        self.exit().map(|()| None)
    }

    /// [`Handle::singleton`] for a task that runs on the calling thread.
    ///
    /// A thread cannot be cancelled, so the task must return when [`Lease::is_held`] or [`Lease::sleep`] gives false.
    /// Another node may begin a fifth of the failure timeout later, so keep each step of the work shorter than that. The
    /// result of a task whose lease has ended is dropped, and the task is called again after the next election.
    ///
    /// A shutdown or step-down waits for the task to return, however long that takes.
    ///
    /// **Only the token protects against a paused process**, or a task that returns late after a loss of contact.
    ///
    /// # Errors
    /// As [`Handle::singleton`].
    pub fn singleton_blocking<T>(
        &self,
        mut task: impl FnMut(&Lease) -> T,
    ) -> Result<Option<T>, Error> {
        let monitor = self.monitor();
        let _call = CallGuard::new(monitor, Task::Thread)?;
        let is_due = |state: &State| state.is_closed || state.open_period().is_some();
        loop {
            let lease = monitor.begin_task(&mut monitor.wait_until(is_due));
            let Some(lease) = lease else { return self.exit().map(|()| None) };
            let output = task(&lease);
            if lease.is_held() {
                return Ok(Some(output));
            }
        }
    }
}
