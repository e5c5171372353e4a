//! One node of the cluster: the ring protocol with process groups on top, without any I/O.
//!
//! The contract of every call that takes `now`: afterwards drain [`Node::poll_output`] and
//! [`Node::poll_event`] until both give `None`, then call again at [`Node::poll_timeout`] at the
//! latest. Calls that come too early do nothing.

use crate::group::{
    ClientId, Event, GroupMessage, GroupName, GroupTable, Groups, ProcessId, Refusal, Submit,
};
use crate::identity::{NodeId, RingId};
#[cfg(feature = "mutations")]
use crate::mutation::Mutation;
use crate::packing::Reassembly;
use crate::protocol::{
    Boot, Configuration, ConfigurationKind, Delivery, Output, Protocol, Trouble,
};
use crate::ring::RingConfiguration;
use crate::time::Time;
use crate::wire::Guarantee;
use bytes::Bytes;
use cluster_types::log;
use std::collections::VecDeque;

/// An event reported by a node: a client event, a membership change, a key rotation step or a fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeEvent {
    /// An event for a client connection.
    Client(ClientId, Event),
    /// A transitional or regular configuration change, at its position in the total order.
    Configuration(Configuration),
    /// Process group membership has been synchronised on this ring, so client messages can be sent again.
    Synchronised(RingId),
    /// A packet was delivered; only with [`Node::trace_deliveries`].
    Delivered {
        /// The ring on which the packet was ordered.
        ring: RingId,
        /// The packet's sequence number on its ring, from 1.
        seq: u64,
        /// The node that sent the packet.
        originator: NodeId,
        /// The delivery guarantee (agreed or safe) with which the packet was sent.
        guarantee: Guarantee,
    },
    /// A key rotation step, delivered in the total order: start encrypting with the key that has this id.
    ActivateKey(u8),
    /// The last key rotation step: all nodes now encrypt with the key that has this id, so the other keys can be
    /// discarded.
    RetireKeysExcept(u8),
    /// A fault that the operator should investigate.
    Trouble(Trouble),
}

/// One cluster node without I/O: the Totem ring protocol with process groups on top. The module documentation describes
/// how to drive it.
#[derive(Debug)]
pub struct Node {
    protocol: Protocol,
    groups: Groups,
    reassembly: Reassembly,
    events: VecDeque<NodeEvent>,
    /// Connections whose own messages, in these packets of the ring, are not known to be everywhere yet.
    unstable: VecDeque<(u64, ClientId)>,
    packing_errors: u64,
    trace: bool,
}

impl Node {
    /// Starts a node, see [`Protocol::new`].
    pub fn new(configuration: RingConfiguration, boot: Boot, now: Time) -> Node {
        let groups = Groups::new(configuration.node);
        let protocol = Protocol::new(configuration, boot, now);
        let mut node = Node {
            protocol,
            groups,
            reassembly: Reassembly::default(),
            events: VecDeque::new(),
            unstable: VecDeque::new(),
            packing_errors: 0,
            trace: false,
        };
        node.pump(now);
        node
    }

    /// Enables a deliberate bug for mutation testing; see [`crate::mutation`].
    #[cfg(feature = "mutations")]
    pub fn plant(&mut self, mutation: Mutation) {
        self.groups.keep_lists = mutation == Mutation::KeepJoinLists;
        self.protocol.plant(mutation);
    }

    /// Reports every delivered packet as [`NodeEvent::Delivered`], for observers and tests.
    pub fn trace_deliveries(&mut self, on: bool) {
        self.trace = on;
    }

    /// The id of this node in its configuration.
    pub fn id(&self) -> NodeId {
        self.protocol.configuration().node
    }

    pub(crate) fn set_tolerance(&mut self, tolerance: std::time::Duration) {
        self.protocol.env.tolerance = tolerance;
    }

    /// Read-only access to the underlying ring protocol, for status and statistics.
    pub fn protocol(&self) -> &Protocol {
        &self.protocol
    }

    /// All groups and their members.
    pub fn groups(&self) -> &GroupTable {
        self.groups.table()
    }

    /// Returns two counts: messages dropped because the sending node had no member in the group, and messages or
    /// packets dropped because they could not be decoded.
    pub fn dropped_messages(&self) -> (u64, u64) {
        (self.groups.unknown_sender, self.groups.undecodable + self.packing_errors)
    }

    /// Opens a connection for a process.
    pub fn connect(&mut self, process: ProcessId) -> Result<ClientId, Refusal> {
        self.groups.connect(process)
    }

    /// Requests that the client be sent the current ring membership right after its first group membership event. By
    /// default a client is notified only of later ring changes.
    #[doc(alias = "notify_ring_after_join")]
    pub fn tell_ring_after_join(&mut self, client: ClientId) -> Result<(), Refusal> {
        self.groups.want_ring(client)
    }

    /// Requests an [`Event::Stable`] when every ring member has received the connection's own messages. The client can
    /// then act on [`Guarantee::Agreed`] messages without delay, and acknowledge them externally only once they would
    /// survive the loss of this node. After a membership change, only the members that remain from the old ring count.
    #[doc(alias = "notify_stable")]
    pub fn tell_stable(&mut self, client: ClientId) -> Result<(), Refusal> {
        self.groups.want_stable(client)
    }

    /// Requests that the client join a group. The process becomes a member when the group membership event that lists
    /// it as joined is delivered.
    pub fn join(&mut self, client: ClientId, group: GroupName, now: Time) -> Result<(), Refusal> {
        self.admit()?;
        let submit = self.groups.join(client, group)?;
        self.submit(submit, now);
        Ok(())
    }

    /// Leaves the group. The last group event that the process receives is the view that shows it as left.
    pub fn leave(&mut self, client: ClientId, now: Time) -> Result<(), Refusal> {
        self.admit()?;
        let submit = self.groups.leave(client)?;
        self.submit(submit, now);
        Ok(())
    }

    /// Sends a message to the connection's group.
    pub fn multicast(
        &mut self,
        client: ClientId,
        guarantee: Guarantee,
        payload: Bytes,
        now: Time,
    ) -> Result<(), Refusal> {
        let submit = self.groups.multicast(client, payload, guarantee)?;
        self.admit()?;
        self.submit(submit, now);
        Ok(())
    }

    /// Closes a client connection. If the client is in a group, the other members see it leave with the reason "process
    /// down".
    pub fn close(&mut self, client: ClientId, now: Time) {
        if let Some(submit) = self.groups.close(client) {
            self.submit(submit, now);
        }
    }

    /// Broadcasts the second step of a key rotation in the total order: every node starts sending with this key.
    pub fn activate_key(&mut self, key: u8, now: Time) {
        let step = crate::group::KeyStep::Activate;
        self.submit((GroupMessage::Key { key, step }, Guarantee::Safe), now);
    }

    /// Broadcasts the last step of a key rotation in the total order: every node discards all other keys.
    pub fn retire_keys_except(&mut self, key: u8, now: Time) {
        let step = crate::group::KeyStep::CleanUp;
        self.submit((GroupMessage::Key { key, step }, Guarantee::Safe), now);
    }

    /// Whether join, leave and multicast requests are accepted now. They are rejected while groups are being
    /// synchronised or the send queue is full.
    pub fn is_ready(&self) -> bool {
        self.protocol.gate_is_open() && self.protocol.has_room()
    }

    fn admit(&self) -> Result<(), Refusal> {
        if self.is_ready() { Ok(()) } else { Err(Refusal::TryAgain) }
    }

    fn submit(&mut self, (message, guarantee): Submit, now: Time) {
        let (header, body) = message.encode();
        self.protocol.submit(header, body, guarantee, now);
        self.pump(now);
    }

    /// Applies new ring settings at run time; see [`Protocol::reconfigure`].
    pub fn reconfigure(&mut self, change: crate::ring::Reconfiguration) {
        self.protocol.reconfigure(change);
    }

    /// Treats the configuration digest as corosync's `config_version`; see [`Protocol::compare_digests_as_versions`].
    pub fn compare_digests_as_versions(&mut self) {
        self.protocol.compare_digests_as_versions();
    }

    /// Processes a received packet.
    pub fn handle_packet(&mut self, bytes: Bytes, now: Time) {
        self.protocol.handle_packet(bytes, now);
        self.pump(now);
    }

    /// Fires expired timers.
    pub fn handle_timeout(&mut self, now: Time) {
        self.protocol.handle_timeout(now);
        self.pump(now);
    }

    /// Reports that the transport has just pinged all nodes; see [`Protocol::handle_awake`].
    pub fn handle_awake(&mut self, now: Time) {
        self.protocol.handle_awake(now);
        self.pump(now);
    }

    /// Reports that two-way connectivity with a node was established or lost; see [`Protocol::handle_reachable`].
    pub fn handle_reachable(&mut self, node: NodeId, reachable: bool, now: Time) {
        self.protocol.handle_reachable(node, reachable, now);
        self.pump(now);
    }

    /// Reports that a node has gone silent or resumed sending; see [`Protocol::handle_silent`].
    pub fn handle_silent(&mut self, node: NodeId, silent: bool, now: Time) {
        self.protocol.handle_silent(node, silent, now);
        self.pump(now);
    }

    /// Reports that a node's process has exited; see [`Protocol::handle_dead`].
    pub fn handle_dead(&mut self, node: NodeId, now: Time) {
        self.protocol.handle_dead(node, now);
        self.pump(now);
    }

    /// Forces a new membership to be formed; see [`Protocol::force_gather`].
    pub fn force_gather(&mut self, now: Time) {
        self.protocol.force_gather(now);
        self.pump(now);
    }

    /// Resets the ring counters; see [`Protocol::clear_statistics`].
    pub fn clear_statistics(&mut self) {
        self.protocol.clear_statistics();
    }

    /// Leaves the cluster cleanly.
    pub fn shut_down(&mut self, now: Time) {
        self.protocol.leave(now);
        self.pump(now);
    }

    /// Returns the next I/O action for the caller to perform, or `None` if there is none.
    #[must_use]
    pub fn poll_output(&mut self) -> Option<Output> {
        self.protocol.poll_output()
    }

    /// The next event; `None` if there is none.
    #[must_use]
    pub fn poll_event(&mut self) -> Option<NodeEvent> {
        self.events.pop_front()
    }

    /// When to call [`Node::handle_timeout`] at the latest.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Time> {
        self.protocol.poll_timeout()
    }

    /// Carries deliveries from the ring to the groups, and what follows back to the ring.
    fn pump(&mut self, now: Time) {
        while let Some(delivery) = self.protocol.poll_delivery() {
            match delivery {
                Delivery::Packet { ring, seq, originator, guarantee, payload } => {
                    if self.trace {
                        let event = NodeEvent::Delivered { ring, seq, originator, guarantee };
                        self.events.push_back(event);
                    }
                    self.deliver_packet(originator, seq, guarantee, payload, now);
                }
                Delivery::Configuration(configuration) => self.change(configuration, now),
            }
        }
        if !self.unstable.is_empty()
            && let Some(seq) = self.protocol.safe_to()
        {
            self.tell_those_stable(seq);
        }
        while let Some(trouble) = self.protocol.poll_trouble() {
            self.events.push_back(NodeEvent::Trouble(trouble));
        }
    }

    /// The ring's packets up to this one are everywhere.
    fn tell_those_stable(&mut self, seq: u64) {
        let count = self.unstable.iter().take_while(|(packet, _)| *packet <= seq).count();
        for (_, client) in self.unstable.drain(..count) {
            match self.events.back_mut() {
                Some(NodeEvent::Client(same, Event::Stable(count))) if *same == client => {
                    *count += 1
                }
                _ => self.events.push_back(NodeEvent::Client(client, Event::Stable(1))),
            }
        }
    }

    fn deliver_packet(
        &mut self,
        from: NodeId,
        seq: u64,
        guarantee: Guarantee,
        payload: Bytes,
        now: Time,
    ) {
        let mut messages = Vec::new();
        let result = self.reassembly.accept(from, payload, |message| messages.push(message));
        if let Err(error) = result {
            self.packing_errors += 1;
            log::warn!("Message received from node {from} ... Ignoring. ({error})");
        }
        for message in messages {
            let effects = self.groups.deliver(from, message, guarantee);
            self.forward_events();
            self.unstable.extend(self.groups.own.drain(..).map(|client| (seq, client)));
            if let Some(ring) = effects.synchronised {
                log::info!("Completed service synchronization, ready to provide service.");
                self.events.push_back(NodeEvent::Synchronised(ring));
                self.protocol.open_gate(ring, now);
            }
            match effects.key {
                Some((key, crate::group::KeyStep::Activate)) => {
                    self.events.push_back(NodeEvent::ActivateKey(key));
                }
                Some((key, crate::group::KeyStep::CleanUp)) => {
                    self.events.push_back(NodeEvent::RetireKeysExcept(key));
                }
                None => {}
            }
        }
    }

    fn forward_events(&mut self) {
        while let Some((client, event)) = self.groups.events.pop_front() {
            self.events.push_back(NodeEvent::Client(client, event));
        }
    }

    fn change(&mut self, configuration: Configuration, now: Time) {
        // What of the old ring's was delivered by now is with all that came along.
        match configuration.kind {
            ConfigurationKind::Transitional => {
                self.events.push_back(NodeEvent::Configuration(configuration.clone()));
                self.tell_those_stable(u64::MAX);
                self.groups.nodes_left(&configuration.left);
            }
            ConfigurationKind::Regular => {
                self.tell_those_stable(u64::MAX);
                self.events.push_back(NodeEvent::Configuration(configuration.clone()));
                self.reassembly.restart();
                let list = self.groups.begin(configuration.ring, configuration.members);
                let (_, body) = list.encode();
                self.protocol.submit_control(body, now);
            }
        }
    }
}
