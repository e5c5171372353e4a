//! A stream of the cluster's changes that reconnects.

use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd, RawFd};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use cluster_types::threads::inherit;
use rustix::event::{EventfdFlags, eventfd};
use rustix::io::retry_on_intr;

use crate::replica::{Replica, Step};
use crate::{Change, ClientError, Cluster, Error, Result, Status};

/// Each queued event holds a copy of the CIB. Further changes wait at the node, as patches.
const QUEUE: usize = 4;
/// The pause before a reconnect doubles from the first to the second.
const FIRST_RETRY: Duration = Duration::from_millis(25);
const LAST_RETRY: Duration = Duration::from_millis(500);
/// How often the thread checks whether the watch was dropped.
const DROP_CHECK: Duration = Duration::from_millis(500);

/// An event that a [`Watch`] of the cluster reports.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event {
    /// The watch has connected for the first time, and this is the initial cluster status. Sent only once.
    Connected(Status),
    /// The CIB went from one version to the next.
    Changed(Update),
    /// The node cannot be reached, and the last status may be stale. The watch keeps trying. It
    /// reports this once per outage, and again if the kind of error changes.
    Disconnected(Error),
    /// The watch has reconnected, or found that it missed a notification, and has read the CIB
    /// again. The update is the net difference from the last status; states in between are lost.
    Resynced(Update),
}

impl Event {
    /// The status after this event; `None` for [`Event::Disconnected`].
    pub fn status(&self) -> Option<&Status> {
        match self {
            Event::Connected(status) => Some(status),
            Event::Changed(update) | Event::Resynced(update) => Some(&update.after),
            Event::Disconnected(_) => None,
        }
    }
}

/// Two successive states that a [`Watch`] reports.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Update {
    /// The status that the watch reported last.
    pub before: Status,
    /// The new status.
    pub after: Status,
    /// `before`, or the last status that had a DC.
    baseline: Status,
}

impl Update {
    /// The differences between the two cluster states. The list may be empty, for example when the only CIB change is a
    /// monitor's first success. While the local node starts and has no DC, changes of nodes and resources are held
    /// back; the first update with a DC has their net difference.
    pub fn changes(&self) -> Vec<Change> {
        self.after.changes_across(&self.before, &self.baseline)
    }
}

/// The cluster's changes, in order. As an [`Iterator`] it blocks, and does not end.
///
/// Every version of the CIB is reported as [`Event::Changed`], or else the gap is reported as
/// [`Event::Resynced`]. A reader that falls hundreds of changes behind is disconnected by the node,
/// and resyncs.
///
/// For `poll`, `epoll`, mio or tokio's `AsyncFd`, its [descriptor](AsFd) is readable while an event
/// is queued, and stays the same across reconnects. Do not read from it: call
/// [`try_next`](Watch::try_next) until that returns `None`.
///
/// A thread does the I/O, so a node that hangs never blocks the caller. The thread exits after the
/// watch is dropped.
#[derive(Debug)]
pub struct Watch {
    events: Receiver<Event>,
    /// An `eventfd` semaphore that counts the queued events.
    queued: Arc<OwnedFd>,
}

impl Watch {
    pub(crate) fn start(cluster: Cluster) -> Result<Watch> {
        let flags = EventfdFlags::CLOEXEC | EventfdFlags::SEMAPHORE;
        let queued = Arc::new(eventfd(0, flags).map_err(|error| ClientError::Io(error.into()))?);
        let (sender, events) = sync_channel(QUEUE);
        let feeder =
            Feeder { cluster, sender, queued: Arc::downgrade(&queued), last: None, baseline: None };
        let thread = thread::Builder::new().name("cluster-watch".into());
        thread.spawn(inherit(move || feeder.run())).map_err(ClientError::Io)?;
        Ok(Watch { events, queued })
    }

    /// The next event, if one is queued.
    pub fn try_next(&mut self) -> Option<Event> {
        self.events.try_recv().ok().inspect(|_| self.count_down())
    }

    /// The next event, or `None` if none comes in this time.
    pub fn next_timeout(&mut self, timeout: Duration) -> Option<Event> {
        self.events.recv_timeout(timeout).ok().inspect(|_| self.count_down())
    }

    fn count_down(&self) {
        // Cannot fail: the feeder counts each event right after it has queued it.
        let _ = retry_on_intr(|| rustix::io::read(&self.queued, &mut [0; 8]));
    }
}

impl Iterator for Watch {
    type Item = Event;

    fn next(&mut self) -> Option<Event> {
        self.events.recv().ok().inspect(|_| self.count_down())
    }
}

impl AsFd for Watch {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.queued.as_fd()
    }
}

impl AsRawFd for Watch {
    fn as_raw_fd(&self) -> RawFd {
        self.queued.as_raw_fd()
    }
}

/// The thread's side of a watch. Its methods return `None` once the watch is dropped.
struct Feeder {
    cluster: Cluster,
    sender: SyncSender<Event>,
    queued: Weak<OwnedFd>,
    last: Option<Status>,
    /// While there is no DC, the last status that had one.
    baseline: Option<Status>,
}

impl Feeder {
    fn run(mut self) -> Option<()> {
        let (mut reported, mut pause) = (None, FIRST_RETRY);
        while self.is_wanted() {
            let error = match Replica::open(&self.cluster) {
                Ok(replica) => {
                    (reported, pause) = (None, FIRST_RETRY);
                    self.follow(replica)?
                }
                Err(error) => error,
            };
            if reported.replace(error.kind()) != Some(error.kind()) {
                self.send(Event::Disconnected(error))?;
            }
            thread::sleep(pause);
            pause = LAST_RETRY.min(pause * 2);
        }
        None
    }

    /// Reports changes until the connection fails; returns the error.
    fn follow(&mut self, mut replica: Replica) -> Option<Error> {
        self.report(replica.status(), Step::Reloaded)?;
        while self.is_wanted() {
            match replica.advance(Instant::now() + DROP_CHECK) {
                Ok(Some(step)) => self.report(replica.status(), step)?,
                Ok(None) => {}
                Err(error) => return Some(error),
            }
        }
        None
    }

    fn report(&mut self, status: &Status, step: Step) -> Option<()> {
        let after = status.clone();
        let Some(before) = self.last.replace(status.clone()) else {
            return self.send(Event::Connected(after));
        };
        // Only a restart loses the status. Interpreting every version would be costly.
        let is_reloaded = matches!(step, Step::Reloaded);
        let is_unknown = (is_reloaded || self.baseline.is_some()) && !after.typed().is_known();
        let baseline = self.baseline.take().unwrap_or_else(|| before.clone());
        self.baseline = is_unknown.then(|| baseline.clone());
        let update = Update { before, after, baseline };
        self.send(if is_reloaded { Event::Resynced(update) } else { Event::Changed(update) })
    }

    fn send(&self, event: Event) -> Option<()> {
        self.sender.send(event).ok()?;
        let queued = self.queued.upgrade()?;
        retry_on_intr(|| rustix::io::write(&queued, &1u64.to_ne_bytes())).ok().map(drop)
    }

    fn is_wanted(&self) -> bool {
        self.queued.strong_count() > 0
    }
}
