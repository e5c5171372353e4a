//! What a node tells its program.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::Duration;

use cluster_client::Change;
use cluster_incident::secrets::mask_sentence;

use crate::Error;

/// How many events a reader may fall behind.
const KEPT: usize = 1024;

/// Something that has happened to the cluster or to this node. Its `Display` form masks secrets with the usual names.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "event", content = "detail", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Event {
    /// The cluster has changed: a resource has started, a node is lost, an operation has failed.
    Changed(Change),
    /// The cluster's configuration is that of [`Builder::policy`](crate::Builder::policy).
    PolicyInEffect,
    /// The cluster has kept a configuration that differs from [`Builder::policy`](crate::Builder::policy), or has
    /// refused that policy. The text says which.
    PolicyNotApplied(String),
    /// The reader has fallen more than 1024 events behind, and this many are lost.
    Missed(u64),
    /// The node has failed, and is stopping its Rust resources. The other nodes count it as lost, and fence its host.
    /// Exit the program, or start a new node after [`Event::Stopped`].
    Failed(Error),
    /// The node has ended, cleanly or not. This is the last event.
    Stopped,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Changed(change) => f.write_str(&mask_sentence(&change.to_string())),
            Event::PolicyInEffect => f.write_str("the policy is in effect"),
            Event::PolicyNotApplied(reason) => write!(f, "the policy was not applied: {reason}"),
            Event::Missed(count) => write!(f, "{count} events were missed"),
            Event::Failed(error) => error.fmt(f),
            Event::Stopped => f.write_str("the node has stopped"),
        }
    }
}

/// A node's latest events, which all readers share.
#[derive(Debug, Default)]
pub(crate) struct Log {
    entries: Mutex<Entries>,
    added: Condvar,
}

#[derive(Debug, Default)]
struct Entries {
    events: VecDeque<Event>,
    /// The number of the first of `events`.
    first: u64,
    tasks: Vec<Waker>,
}

impl Entries {
    fn is_closed(&self) -> bool {
        self.events.back() == Some(&Event::Stopped)
    }

    fn poll(&self, next: &mut u64) -> Poll<Option<Event>> {
        if *next < self.first {
            return Poll::Ready(Some(Event::Missed(
                self.first - std::mem::replace(next, self.first),
            )));
        }
        match self.events.get((*next - self.first) as usize) {
            Some(event) => {
                *next += 1;
                Poll::Ready(Some(event.clone()))
            }
            None if self.is_closed() => Poll::Ready(None),
            None => Poll::Pending,
        }
    }
}

impl Log {
    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn add(&self, event: Event) {
        let mut entries = self.entries();
        if entries.is_closed() {
            return;
        }
        if entries.events.len() == KEPT {
            entries.events.pop_front();
            entries.first += 1;
        }
        entries.events.push_back(event);
        let tasks = std::mem::take(&mut entries.tasks);
        drop(entries);
        self.added.notify_all();
        tasks.into_iter().for_each(Waker::wake);
    }

    pub fn reader(self: &Arc<Log>) -> Events {
        Events { log: self.clone(), next: self.entries().first }
    }
}

/// The events of a node, in order; see [`Node::events`](crate::Node::events). As an [`Iterator`] it blocks, and ends
/// after [`Event::Stopped`]. A slow reader does not delay the node.
#[derive(Debug)]
pub struct Events {
    log: Arc<Log>,
    next: u64,
}

impl Events {
    /// The next event, or `None` if none comes in this time or the last has been read.
    pub fn next_timeout(&mut self, timeout: Duration) -> Option<Event> {
        let mut next = Poll::Pending;
        drop(self.log.added.wait_timeout_while(self.log.entries(), timeout, |entries| {
            next = entries.poll(&mut self.next);
            next.is_pending()
        }));
        if let Poll::Ready(event) = next { event } else { None }
    }

    /// The next event, or `None` once the last has been read. It works with any asynchronous runtime, and loses no
    /// event if it is cancelled.
    pub async fn recv(&mut self) -> Option<Event> {
        std::future::poll_fn(|task| {
            let mut entries = self.log.entries();
            let next = entries.poll(&mut self.next);
            if next.is_pending() && !entries.tasks.iter().any(|known| known.will_wake(task.waker()))
            {
                entries.tasks.push(task.waker().clone());
            }
            next
        })
        .await
    }
}

impl Iterator for Events {
    type Item = Event;

    fn next(&mut self) -> Option<Event> {
        self.next_timeout(Duration::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_reader_learns_what_it_has_missed_and_nothing_follows_the_stop() {
        let log = Arc::new(Log::default());
        let mut reader = log.reader();
        assert_eq!(reader.next_timeout(Duration::ZERO), None);
        (0..KEPT + 2).for_each(|_| log.add(Event::PolicyInEffect));
        log.add(Event::Stopped);
        log.add(Event::PolicyInEffect);
        let events = Vec::from_iter(reader);
        assert_eq!((&events[0], events.len()), (&Event::Missed(3), KEPT + 1));
        assert_eq!(events.last(), Some(&Event::Stopped));
    }
}
