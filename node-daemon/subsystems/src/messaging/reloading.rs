//! Connects the [reload protocol](crate::messaging::reload) with the ring.
//!
//! Its messages travel in the group of the tenures, which has safe delivery.

use std::collections::VecDeque;
use std::time::Duration;

use cluster_messages::{NodeId, Now, decode, encode};
use cpg::protocol::{Configuration, ConfigurationKind};

use super::Messaging;
use super::reload::{Input, Output, Reloads};

/// The first byte of a message. No fragment of the tenures' messages begins with it.
pub(super) const MARK: u8 = 0x80;

pub(super) struct Host {
    protocol: Reloads,
    /// For the owner of [`Messaging`].
    actions: VecDeque<Output>,
}

impl Messaging {
    /// Takes part in reloads. After every call, the owner drains [`Messaging::poll_reload`].
    #[must_use]
    pub fn with_reloads(self) -> Messaging {
        let host = Host { protocol: Reloads::new(self.me), actions: VecDeque::new() };
        Messaging { reloads: Some(host), ..self }
    }

    /// Feeds a request, or the result of an action.
    pub fn reload_input(&mut self, now: Now, input: Input) {
        let Some(mut host) = self.reloads.take() else { return };
        host.protocol.handle(now.elapsed, input);
        while let Some(output) = host.protocol.poll_output() {
            match output {
                Output::Send(message) => match encode(&message) {
                    Ok(bytes) => self
                        .tenures
                        .outbox
                        .push_back((cpg::Guarantee::Safe, [&[MARK], &*bytes].concat().into())),
                    Err(error) => log::error!("failed to send a reload message: {error}"),
                },
                action => host.actions.push_back(action),
            }
        }
        self.reloads = Some(host);
    }

    /// The next action of a reload. Messages have been sent already.
    pub fn poll_reload(&mut self) -> Option<Output> {
        self.reloads.as_mut()?.actions.pop_front()
    }

    pub(super) fn reload_timeout(&self) -> Option<Duration> {
        self.reloads.as_ref()?.protocol.poll_timeout()
    }

    pub(super) fn reload_received(&mut self, now: Now, from: NodeId, bytes: &[u8]) {
        match decode(bytes) {
            Ok(message) => self.reload_input(now, Input::Message(from, message)),
            Err(error) => log::warn!("ignoring an invalid reload message of node {from}: {error}"),
        }
    }

    pub(super) fn reload_ring_changed(&mut self, now: Now, configuration: &Configuration) {
        let members = configuration.members.iter().map(|node| NodeId::from(*node));
        let input = match configuration.kind {
            ConfigurationKind::Transitional => Input::Transitional(members.collect()),
            ConfigurationKind::Regular => Input::Regular(configuration.ring.sequence),
        };
        self.reload_input(now, input);
    }
}
