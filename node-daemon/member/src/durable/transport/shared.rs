//! Shares the transport with a thread that keeps the connections alive while the node's own thread is blocked.
//!
//! That thread only sends keepalives, so the node still counts as reachable. It grants and renews no lease.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use mio::net::TcpListener;
use mio::{Registry, Waker};

use super::Transport;
use crate::durable::core::{CONNECTION_CHECKS, Network};
use crate::durable::lock;
use crate::durable::message::Lane;
use crate::durable::node::now;
use crate::durable::roster::Instance;

/// A node that is blocked for longer falls silent, so that its peers learn of a dead disk.
/// Linux reports a hung task after the same time.
const LONGEST_STALL: Duration = Duration::from_secs(120);

/// When the node's thread began its present work; `None` while it waits or runs the application.
type BusySince = Arc<Mutex<Option<Duration>>>;

/// While it exists, the node counts as reachable without calls to `turn`.
pub(in crate::durable) struct Busy {
    since: BusySince,
    is_outermost: bool,
}

impl Drop for Busy {
    fn drop(&mut self) {
        lock(&self.since).take_if(|_| self.is_outermost);
    }
}

pub(in crate::durable) struct SharedTransport {
    transport: Arc<Mutex<Transport>>,
    registry: Registry,
    pub waker: Arc<Waker>,
    busy_since: BusySince,
    /// The thread ends when the sender is dropped.
    thread: Option<(Sender<()>, JoinHandle<()>)>,
}

impl SharedTransport {
    pub fn new(
        listener: TcpListener,
        secret: &[u8],
        me: Instance,
        timeout: Duration,
    ) -> io::Result<SharedTransport> {
        let transport = Transport::new(listener, secret, me, timeout)?;
        Ok(SharedTransport {
            registry: transport.poll.registry().try_clone()?,
            waker: transport.waker.clone(),
            transport: Arc::new(Mutex::new(transport)),
            busy_since: BusySince::default(),
            thread: None,
        })
    }

    /// Must not be held across anything that can block, except a wait for the transport's own input.
    pub fn lock(&self) -> MutexGuard<'_, Transport> {
        lock(&self.transport)
    }

    /// Starts the thread unless it runs. A program may fork or block signals after opening a node, so this waits for
    /// its first turn.
    pub fn start_thread(&mut self) -> io::Result<()> {
        if self.thread.is_some() {
            return Ok(());
        }
        let (transport, busy_since) = (self.transport.clone(), self.busy_since.clone());
        let (interval, (stop, stopped)) = (self.lock().timeout / CONNECTION_CHECKS, channel());
        let run = move || {
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let stall = lock(&busy_since).map(|since| now().saturating_sub(since));
                if stall.is_some_and(|stall| (interval..LONGEST_STALL).contains(&stall)) {
                    // The node's own thread meets the same error, and reports it.
                    _ = keep_alive(&mut lock(&transport));
                }
            }
        };
        let thread = std::thread::Builder::new().name("member-keepalive".to_owned()).spawn(run)?;
        self.thread = Some((stop, thread));
        Ok(())
    }

    pub fn busy(&self) -> Busy {
        let mut since = lock(&self.busy_since);
        let is_outermost = since.is_none();
        since.get_or_insert_with(now);
        Busy { since: self.busy_since.clone(), is_outermost }
    }
}

fn keep_alive(transport: &mut Transport) -> io::Result<()> {
    transport.wait(Duration::ZERO)?;
    transport.read(now());
    transport.maintain(now());
    transport.flush();
    // The events that were meant for the node's thread are used up.
    transport.waker.wake()
}

impl Drop for SharedTransport {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.thread.take() {
            drop(stop);
            drop(thread.join());
        }
    }
}

impl AsFd for SharedTransport {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.registry.as_fd()
    }
}

impl Network for SharedTransport {
    fn send(&mut self, to: Instance, lane: Lane, message: Bytes) {
        self.lock().send(to, lane, message);
    }

    fn backlog(&self, to: Instance) -> usize {
        self.lock().backlog(to)
    }

    fn broadcast(&mut self, message: Bytes) {
        self.lock().broadcast(message);
    }

    fn flush(&mut self) {
        self.lock().flush();
    }
}
