//! The event streams of a [`Handle`](super::Handle).

use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use super::Event;

const QUEUED_EVENTS: usize = 1024;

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

pub(super) struct Subscriptions {
    subscribers: Vec<Subscriber>,
    /// The stream for the first caller, which so misses nothing.
    first: Option<Events>,
    is_closed: bool,
}

impl Subscriptions {
    pub fn new() -> Subscriptions {
        let mut it = Subscriptions { subscribers: Vec::new(), first: None, is_closed: false };
        it.first = Some(it.subscribe());
        it
    }

    pub fn subscribe(&mut self) -> Events {
        self.first.take().unwrap_or_else(|| {
            let (sender, receiver) = mpsc::channel(QUEUED_EVENTS);
            if !self.is_closed {
                self.subscribers.push(Subscriber { sender, missed: 0 });
            }
            Events(receiver)
        })
    }

    /// With `None`, it sends only the counts of missed events.
    pub fn send(&mut self, event: Option<&Event>) {
        self.subscribers.retain_mut(|subscriber| subscriber.send(event));
    }

    pub fn close(&mut self) {
        self.subscribers.clear();
        self.is_closed = true;
    }
}
