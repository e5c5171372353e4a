//! What administrators order: other votes, a reload, the end of a node.

use bytes::Bytes;
use cluster_mailbox::{NodeId, NodeName, Now};
use quorum::device::QuorumDevice;
use quorum::options::{NodeVotes, Section};
use quorum::votes;

use super::Messaging;
use super::device::Device;

/// The reload message of release 0.1.0, on which nodes reload without a vote. It travels among the votes'
/// messages, none of which looks like it.
pub(super) const RELOAD: &[u8] = b"read the configuration again";

/// Before the id of a node that is to end at once, among the same messages.
pub(super) const KILL: &[u8] = b"end at once, node ";

/// Marks of requests below this are the quorum device's.
pub(super) const FIRST_ASKER: u64 = 16;

/// What becomes of the quorum device in a reload.
pub enum DeviceChange {
    /// It stays as it is.
    Keep,
    /// There is another one, or none.
    Replace(Option<Box<dyn QuorumDevice + Send>>),
}

impl Messaging {
    /// Asks something of the votes, for an administrator; the answer comes from
    /// [`Messaging::poll_reply`] with the asker's number.
    pub fn ask(&mut self, now: Now, asker: u64, request: votes::Request) {
        let token = FIRST_ASKER + asker;
        self.vote(now, votes::Input::Request { token, request });
    }

    /// Whether the ring has heard that this node leaves, as it must where expected votes follow those that do.
    pub fn may_leave(&self) -> bool {
        let own = self.votes.nodes().get(self.me.into());
        let heard = own.is_none_or(|own| own.state != votes::NodeState::Member);
        heard || !self.votes.settings().allow_downscale
    }

    /// The next answer to what was asked.
    pub fn poll_reply(&mut self) -> Option<(u64, Result<(), votes::Refusal>)> {
        self.replies.pop_front()
    }

    /// Sends the reload message of release 0.1.0. [`Messaging::with_reloads`] validates on all members first.
    pub fn order_reload(&mut self) {
        if !self.ballots.iter().any(|waiting| waiting == RELOAD) {
            self.ballots.push_back(Bytes::from_static(RELOAD));
        }
    }

    /// Has a node end at once, without a farewell.
    pub fn order_end(&mut self, node: NodeId) {
        self.ballots.push_back([KILL, &node.get().to_be_bytes()].concat().into());
    }

    /// The node that has had this one end, if one has; to be asked after every event.
    pub fn killed_by(&self) -> Option<NodeId> {
        self.killed_by
    }

    /// Whether the point has come; to be asked after every event, and followed by
    /// [`Messaging::reload`] or, if the new configuration cannot be used, by nothing.
    pub fn take_reload(&mut self) -> bool {
        std::mem::take(&mut self.reload_ordered)
    }

    /// Takes the configuration over that was read again.
    pub fn reload(
        &mut self,
        now: Now,
        configured: Vec<NodeName>,
        section: Section,
        nodes: Vec<NodeVotes>,
        device: DeviceChange,
    ) {
        self.configured = configured;
        self.names.complete(&mut self.configured);
        self.membership.configured.clone_from(&self.configured);
        if let DeviceChange::Replace(new) = device {
            // The arbiter may give the votes to others as soon as the connection of the old one is gone.
            if let Some(old) = self.device.take() {
                self.vote(now, old.withdrawal());
            }
            let ring = self.votes.ring().map(|ring| (ring, self.votes.members().to_vec()));
            let states = self.votes.nodes().iter().map(|(id, node)| (id, node.state)).collect();
            let verdict = (self.votes.is_quorate(), states);
            self.device = new.map(|device| Device::new(device).in_ring(ring, verdict));
        }
        self.vote(now, votes::Input::Reload { section, nodes });
        self.tell_all();
    }
}
