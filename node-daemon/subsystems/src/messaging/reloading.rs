//! Connects the [reload protocol](crate::messaging::reload) with the ring.
//!
//! Its messages travel in the group of the tenures, which has safe delivery.

use std::collections::VecDeque;
use std::time::Duration;

use cluster_messages::{NodeId, Now, decode, encode};
use cluster_types::log;
use cpg::protocol::{Configuration, ConfigurationKind};

use super::reload::{Input, Output, Reloads};
use super::tenures::Tenures;

/// The first byte of a message. No fragment of the tenures' messages begins with it.
pub(super) const MARK: u8 = 0x80;

/// Does nothing unless the node takes part in reloads.
#[derive(Default)]
pub(super) struct Reloading {
    protocol: Option<Reloads>,
    /// For the owner of [`Messaging`](super::Messaging).
    actions: VecDeque<Output>,
}

impl Reloading {
    pub fn new(me: NodeId) -> Reloading {
        Reloading { protocol: Some(Reloads::new(me)), actions: VecDeque::new() }
    }

    pub fn handle(&mut self, now: Now, input: Input, tenures: &mut Tenures) {
        let Some(protocol) = &mut self.protocol else { return };
        protocol.handle(now.elapsed, input);
        while let Some(output) = protocol.poll_output() {
            match output {
                Output::Send(message) => match encode(&message) {
                    Ok(bytes) => tenures
                        .outbox
                        .push_back((cpg::Guarantee::Safe, [&[MARK], &*bytes].concat().into())),
                    Err(error) => log::error!("failed to send a reload message: {error}"),
                },
                action => self.actions.push_back(action),
            }
        }
    }

    pub fn poll_action(&mut self) -> Option<Output> {
        self.actions.pop_front()
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        self.protocol.as_ref()?.poll_timeout()
    }

    pub fn received(&mut self, now: Now, from: NodeId, bytes: &[u8], tenures: &mut Tenures) {
        match decode(bytes) {
            Ok(message) => self.handle(now, Input::Message(from, message), tenures),
            Err(error) => log::warn!("ignoring an invalid reload message of node {from}: {error}"),
        }
    }

    pub fn ring_changed(&mut self, now: Now, configuration: &Configuration, tenures: &mut Tenures) {
        let members = configuration.members.iter().map(|node| NodeId::from(*node));
        let input = match configuration.kind {
            ConfigurationKind::Transitional => Input::Transitional(members.collect()),
            ConfigurationKind::Regular => Input::Regular(configuration.ring.sequence),
        };
        self.handle(now, input, tenures);
    }
}
