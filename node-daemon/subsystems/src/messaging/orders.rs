//! Administrative requests: change votes, reload the configuration, kill a node.

use cluster_messages::{NodeId, NodeName, Now};
use quorum::device::QuorumDevice;
use quorum::options::{NodeVotes, Section};
use quorum::votes;

use super::Messaging;
use super::device::Device;

/// Precedes the id of a node that must exit at once. It travels among the votes' messages, none of which looks like it.
pub(super) const KILL: &[u8] = b"end at once, node ";

/// Marks of requests below this are the quorum device's.
pub(super) const FIRST_ASKER: u64 = 16;

/// The effect of a reload on the quorum device.
pub enum DeviceChange {
    /// The device is unchanged.
    Keep,
    /// The device is replaced, or removed if `None`.
    Replace(Option<Box<dyn QuorumDevice + Send>>),
}

impl Messaging {
    /// Submits an administrator's request to the quorum service. [`Messaging::poll_reply`] returns the reply with the
    /// same `asker` id.
    pub fn ask(&mut self, now: Now, asker: u64, request: votes::Request) {
        let token = FIRST_ASKER + asker;
        self.vote(now, votes::Input::Request { token, request });
    }

    /// Whether this node's leave message has been delivered, which is required when expected votes are lowered for
    /// leaving nodes (`allow_downscale`).
    pub fn may_leave(&self) -> bool {
        let own = self.votes.nodes().get(self.me.into());
        let heard = own.is_none_or(|own| own.state != votes::NodeState::Member);
        heard || !self.votes.settings().allow_downscale
    }

    /// The next reply from the quorum service, with the id of its requester.
    pub fn poll_reply(&mut self) -> Option<(u64, Result<(), votes::Refusal>)> {
        self.replies.pop_front()
    }

    /// Makes a node exit immediately, without a clean shutdown.
    pub fn order_end(&mut self, node: NodeId) {
        self.ballots.push_back([KILL, &node.get().to_be_bytes()].concat().into());
    }

    /// The node that killed this one, if any. Check after every event.
    pub fn killed_by(&self) -> Option<NodeId> {
        self.killed_by
    }

    /// Applies a reloaded configuration.
    pub fn reload(
        &mut self,
        now: Now,
        configured: Vec<NodeName>,
        section: Section,
        nodes: Vec<NodeVotes>,
        device: DeviceChange,
    ) {
        let is_new = |id: &NodeId| self.configured.iter().all(|node| node.id != *id);
        let non_voters = nodes.iter().filter(|node| node.votes == 0);
        let added = non_voters.filter_map(|node| NodeId::new(node.id.get())).filter(is_new);
        added
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|node| self.tenures.gate.expect_newcomer(node));
        self.configured = configured;
        self.task_leases.set_votes(&nodes);
        self.names.complete(&mut self.configured);
        self.membership.configured.clone_from(&self.configured);
        let reload = votes::Input::Reload { section, nodes };
        if let DeviceChange::Replace(new) = device {
            let old = self.device.take();
            // First, so that the expected votes have fallen when the device's votes go.
            self.vote(now, reload);
            // The arbiter may give the votes to others as soon as the connection of the old one is gone.
            if let Some(old) = old {
                self.vote(now, old.withdrawal());
            }
            self.start_device(now, new);
        } else {
            self.vote(now, reload);
        }
        self.tell_all();
    }

    /// Starts a quorum device in the current ring. There must be none.
    pub(crate) fn start_device(&mut self, now: Now, new: Option<Box<dyn QuorumDevice + Send>>) {
        let ring = self.votes.ring().map(|ring| (ring, self.votes.members().to_vec()));
        let states = self.votes.nodes().iter().map(|(id, node)| (id, node.state)).collect();
        let verdict = (self.votes.is_quorate(), states);
        self.device = new.map(|device| Device::new(device).in_ring(ring, verdict));
        self.serve_device(now);
    }
}
