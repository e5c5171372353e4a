//! Sending of messages from local subsystems to the ring.

use cluster_messages::{Body, Envelope, Sealed, SubsystemId, ToMessaging, encode};
use cluster_types::log;
use cpg::Guarantee;
use cpg::node::Node;

use super::{Connection, Messaging, Speaker, TENURES, split};

impl Messaging {
    /// Sends an envelope of this node to others.
    pub fn send(&mut self, envelope: &Envelope) {
        let subsystem = envelope.to.subsystem();
        if subsystem == SubsystemId::Messaging {
            if let Body::ToMessaging(message) = &envelope.body {
                self.handle_message(message.clone());
            }
            return;
        }
        match encode(envelope) {
            Ok(bytes) => self.send_bytes(subsystem, bytes),
            Err(error) => {
                log::error!(
                    "messaging: failed to encode a message to {subsystem}: {error}; dropping it"
                )
            }
        }
    }

    pub(super) fn handle_message(&mut self, message: ToMessaging) {
        match message {
            ToMessaging::Events(message) => return self.local_events_message(*message),
            ToMessaging::ListedNodes(ref nodes) if self.names.list(nodes) => self.name(),
            ToMessaging::ListedNodes(_) | ToMessaging::Tenure(_) => {}
        }
        self.tenures.gate.handle_message(self.tenures.now, message);
    }

    /// Sends a sealed envelope of this node to others.
    pub fn send_sealed(&mut self, sealed: &Sealed) {
        if sealed.to.subsystem() != SubsystemId::Messaging {
            return self.send_bytes(sealed.to.subsystem(), sealed.bytes());
        }
        match sealed.open() {
            Ok(envelope) => self.send(&envelope),
            Err(error) => log::warn!(
                "messaging: dropping an invalid message from {}: {error}",
                sealed.from.subsystem
            ),
        }
    }

    fn send_bytes(&mut self, subsystem: SubsystemId, bytes: Vec<u8>) {
        if !self.waiting.has_room(bytes.len()) {
            log::error!(
                "messaging: the send queue of the ring is full; dropping a message to {subsystem}"
            );
            return;
        }
        self.waiting.push(Speaker::Subsystem(subsystem), split(bytes));
    }

    /// Opens group connections and sends queued messages, as far as the ring's flow control allows.
    pub fn flush(&mut self, node: &mut Node, time: cpg::Time) {
        self.look(node, time);
        self.connect(node, time);
        self.drain_tenures();
        // Votes wait for this join, by which the others know that this node enforces claims.
        let Some(Connection::Open(tenures)) = self.connections.get(&TENURES).copied() else {
            return;
        };
        if let Some(Connection::Open(client)) = self.connections.get(&Speaker::Votes).copied() {
            while let Some(bytes) = self.ballots.front() {
                match node.multicast(client, Guarantee::Agreed, bytes.clone(), time) {
                    Ok(()) => drop(self.ballots.pop_front()),
                    Err(_) => return,
                }
            }
        }
        while let Some((guarantee, bytes)) = self.tenures.outbox.front() {
            match node.multicast(tenures, *guarantee, bytes.clone(), time) {
                Ok(()) => drop(self.tenures.outbox.pop_front()),
                Err(_) => return,
            }
        }
        while let Some((speaker, bytes)) = self.waiting.front() {
            let client = match self.connections.get(speaker) {
                Some(Connection::Open(client)) => *client,
                Some(Connection::Wanted) => return,
                None => {
                    self.waiting.pop(); // its sender is gone
                    continue;
                }
            };
            match node.multicast(client, Guarantee::Agreed, bytes.clone(), time) {
                Ok(()) => self.waiting.pop(),
                Err(cpg::group::Refusal::TryAgain | cpg::group::Refusal::Busy) => return,
                Err(refusal) => {
                    log::error!("messaging: failed to multicast a message: {refusal}; dropping it");
                    self.waiting.pop();
                }
            }
        }
    }

    fn connect(&mut self, node: &mut Node, time: cpg::Time) {
        if !node.is_ready() {
            return;
        }
        for (speaker, connection) in &mut self.connections {
            if *connection != Connection::Wanted {
                continue;
            }
            let Ok(client) = node.connect(speaker.process()) else { continue };
            if *speaker == Speaker::Subsystem(SubsystemId::Cib) {
                self.unstable.clear();
                let _ = node.tell_stable(client); // it is connected
            }
            match node.join(client, speaker.group(), time) {
                Ok(()) => *connection = Connection::Open(client),
                Err(_) => node.close(client, time),
            }
        }
    }

    /// Whether any message is queued for the ring.
    pub fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
            || !self.ballots.is_empty()
            || self.tenures.is_waiting()
            || self.connections.values().any(|c| *c == Connection::Wanted)
    }
}
