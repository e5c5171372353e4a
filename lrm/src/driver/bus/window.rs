//! Limits the D-Bus calls in flight, and repeats those that the bus refused.

use std::collections::BTreeMap;
use std::time::Duration;

use zbus::message::Message;

/// The system bus allows a connection 128 pending replies by default.
const MAX_IN_FLIGHT: usize = 32;
/// How long nothing is sent after a refusal.
const BACKOFF: Duration = Duration::from_millis(100);

/// Calls by serial number, which is the order of their creation.
#[derive(Debug, Default)]
pub(super) struct Window {
    waiting: BTreeMap<u32, Message>,
    /// `None` for a cancelled call, which the bus still counts.
    in_flight: BTreeMap<u32, Option<Message>>,
    pub(super) paused_until: Option<Duration>,
}

impl Window {
    pub(super) fn push(&mut self, call: Message) -> u32 {
        let serial = call.primary_header().serial_num().get();
        self.waiting.insert(serial, call);
        serial
    }

    /// The next call to send.
    pub(super) fn pop(&mut self) -> Option<Message> {
        if self.paused_until.is_some() || self.in_flight.len() >= MAX_IN_FLIGHT {
            return None;
        }
        let (serial, call) = self.waiting.pop_first()?;
        self.in_flight.insert(serial, Some(call.clone()));
        Some(call)
    }

    pub(super) fn is_unanswered(&self, serial: u32) -> bool {
        self.in_flight.contains_key(&serial) || self.waiting.contains_key(&serial)
    }

    pub(super) fn answered(&mut self, serial: u32) {
        self.in_flight.remove(&serial);
    }

    pub(super) fn refused(&mut self, now: Duration, serial: u32) {
        if let Some(Some(call)) = self.in_flight.remove(&serial) {
            self.push(call);
            self.paused_until = Some(now + BACKOFF);
        }
    }

    pub(super) fn cancel(&mut self, serial: u32) {
        self.waiting.remove(&serial);
        self.in_flight.entry(serial).and_modify(|call| *call = None);
    }
}
