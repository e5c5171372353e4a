//! The event queue of one process group client. A client that stops reading is disconnected before its queue uses too
//! much memory, so that it never blocks the other group members.

use super::Event;
use std::collections::VecDeque;

/// The default limit of a client's event queue, in bytes: sixteen messages of the maximum size.
pub const INBOX_BYTES: usize = 16 << 20;
/// Counted for every event besides a message's payload.
const EVENT: usize = 64;

/// A client read too slowly and its event queue overflowed. Close its connection ([`crate::node::Node::close`]); the
/// other members see this as the process exiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "CPG client disconnected for reading too slowly: {waiting} bytes are queued (limit {limit})"
)]
#[non_exhaustive]
pub struct Overrun {
    /// Queued bytes that the client has not read yet.
    pub waiting: usize,
    /// The queue limit, in bytes.
    pub limit: usize,
}

/// A bounded queue of events for one connection.
#[derive(Debug)]
pub struct Inbox {
    events: VecDeque<Event>,
    waiting: usize,
    limit: usize,
    overrun: Option<Overrun>,
}

impl Default for Inbox {
    fn default() -> Inbox {
        Inbox::new(INBOX_BYTES)
    }
}

fn size(event: &Event) -> usize {
    let payload = match event {
        Event::Message(message) => message.payload.len(),
        Event::View(view) => 16 * (view.members.len() + view.left.len() + view.joined.len()),
        Event::Ring(view) => 4 * view.nodes.len(),
        Event::Stable(_) => 0,
    };
    EVENT + payload
}

impl Inbox {
    /// Creates an event queue that holds at most `limit` bytes.
    pub fn new(limit: usize) -> Inbox {
        Inbox { events: VecDeque::new(), waiting: 0, limit, overrun: None }
    }

    /// Queues an event. After the first overflow all further events are dropped, so that the client never sees a gap.
    /// The error is returned only once.
    pub fn push(&mut self, event: Event) -> Result<(), Overrun> {
        if self.overrun.is_some() {
            return Ok(());
        }
        let waiting = self.waiting + size(&event);
        if waiting > self.limit {
            let overrun = Overrun { waiting, limit: self.limit };
            self.overrun = Some(overrun);
            return Err(overrun);
        }
        self.waiting = waiting;
        self.events.push_back(event);
        Ok(())
    }

    /// Returns the next event. If the queue overflowed, returns the overrun error after the last queued event.
    pub fn pop(&mut self) -> Result<Option<Event>, Overrun> {
        match (self.events.pop_front(), self.overrun) {
            (Some(event), _) => {
                self.waiting -= size(&event);
                Ok(Some(event))
            }
            (None, Some(overrun)) => Err(overrun),
            (None, None) => Ok(None),
        }
    }

    /// Queued bytes that the client has not read yet.
    pub fn waiting(&self) -> usize {
        self.waiting
    }
}
