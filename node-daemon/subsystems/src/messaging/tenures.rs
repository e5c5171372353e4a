//! Connects the [`StartGate`] with its process group. It lives here because messaging outlives the crash of every other
//! subsystem.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster_ipc::control::{Claims, Holder};
use cluster_messages::tenure::{HolderListing, TenureRequest};
use cluster_messages::{
    GateOutput, NodeId, Now, Parcel, StartGate, SubsystemId, Target, ToMessaging,
};
use cluster_types::log;
use cpg::Guarantee;
use cpg::protocol::{Configuration, ConfigurationKind};

use super::{Messaging, releases, split};

type Store = Box<dyn FnMut(&[u8]) -> io::Result<()> + Send>;

pub(super) struct Tenures {
    pub gate: StartGate,
    /// The time of the last event.
    pub now: Now,
    store: Option<Store>,
    store_ring_time: Option<Box<dyn FnMut(Duration) + Send>>,
    /// Pieces of the gate's messages that wait for the ring.
    pub outbox: VecDeque<(Guarantee, Bytes)>,
    /// The first message of a view. It waits until the group is complete, because each further member makes it obsolete.
    greeting: Option<Vec<u8>>,
    /// The sequence number and members of the ring; `None` between two rings.
    ring: Option<(u64, Vec<NodeId>)>,
    /// Nodes join the group before they vote, so it is complete once quorum is known.
    pub group: Vec<NodeId>,
    /// The nodes that have left in the current membership change.
    left: Vec<NodeId>,
}

impl Tenures {
    pub fn new(me: NodeId) -> Tenures {
        Tenures {
            gate: StartGate::new(me, &[]),
            now: Now::default(),
            store: None,
            store_ring_time: None,
            outbox: VecDeque::new(),
            greeting: None,
            ring: None,
            group: Vec::new(),
            left: Vec::new(),
        }
    }

    fn send(&mut self, guarantee: Guarantee, bytes: Vec<u8>) {
        self.outbox.extend(split(bytes).into_iter().map(|piece| (guarantee, piece)));
    }

    pub fn is_waiting(&self) -> bool {
        self.gate.has_work() || !self.outbox.is_empty()
    }
}

impl Messaging {
    /// Keeps this node's claims across a restart of messaging. `stored` is what `store` was last given since the machine
    /// booted, or empty. `store` must not wait for a disk.
    #[must_use]
    pub fn with_stored_claims(
        mut self,
        stored: &[u8],
        store: impl FnMut(&[u8]) -> io::Result<()> + Send + 'static,
    ) -> Messaging {
        self.tenures.gate = StartGate::new(self.me, stored);
        self.attached.iter().for_each(|subsystem| self.tenures.gate.attach(*subsystem));
        self.tenures.store = Some(Box::new(store));
        self
    }

    /// Keeps the time for [`StartGate::set_last_membership`] across reboots. Call it after
    /// [`Messaging::with_stored_claims`]. `store` must not wait for a disk.
    #[must_use]
    pub fn with_ring_time(
        mut self,
        stored: Duration,
        store: impl FnMut(Duration) + Send + 'static,
    ) -> Messaging {
        self.tenures.gate.set_last_membership(stored);
        self.tenures.store_ring_time = Some(Box::new(store));
        self
    }

    pub(super) fn tenure_ring_changed(&mut self, configuration: &Configuration) {
        let members: Vec<NodeId> = configuration.members.iter().map(|id| (*id).into()).collect();
        if configuration.kind == ConfigurationKind::Transitional {
            self.tenures.group.retain(|node| members.contains(node));
            self.tenures.ring = None;
            self.tenures.left.extend(configuration.left.iter().map(|node| NodeId::from(*node)));
            self.tenures.gate.suspend();
        } else {
            if let Some(store) = self.tenures.store_ring_time.as_mut().filter(|_| members.len() > 1)
            {
                store(self.tenures.now.wall);
            }
            // Only now has the gate all grants of the last ring.
            for node in std::mem::take(&mut self.tenures.left) {
                self.task_leases.member_lost(self.tenures.gate.may_run_task(node));
            }
            self.task_leases.ring_installed(self.tenures.now.elapsed, configuration.ring.sequence);
            self.tenures.ring = Some((configuration.ring.sequence, members));
            self.install_view();
        }
    }

    pub(super) fn tenure_group_changed(&mut self, members: Vec<NodeId>) {
        self.tenures.group = members;
        self.install_view();
    }

    fn install_view(&mut self) {
        let Tenures { gate, ring, group, now, .. } = &mut self.tenures;
        if let Some((ring, members)) = ring.as_ref().filter(|_| group.contains(&self.me)) {
            group.retain(|node| members.contains(node));
            gate.install(*now, *ring, group);
            gate.set_membership(&self.membership);
        }
    }

    pub(super) fn tenure_received(&mut self, from: NodeId, piece: &[u8]) {
        if let Some(bytes) = self.fragments.accept(SubsystemId::Messaging, from, piece) {
            self.tenures.gate.receive(from, &bytes);
        }
    }

    pub(super) fn drain_tenures(&mut self) {
        while let Some(output) = self.tenures.gate.poll_output() {
            match output {
                GateOutput::Deliver(envelope) => match envelope.to {
                    Target::Here(_) => self.parcels.push_back(Parcel::Open(*envelope)),
                    _ => self.send(&envelope),
                },
                GateOutput::Broadcast { bytes, is_safe: true } => {
                    self.tenures.send(Guarantee::Safe, bytes)
                }
                GateOutput::Broadcast { bytes, .. } => self.tenures.greeting = Some(bytes),
                GateOutput::Store(claims) => self.store_claims(&claims),
                GateOutput::Failed(reason) => self.failed = Some(reason),
            }
        }
        let Tenures { ring, group, greeting, .. } = &mut self.tenures;
        let is_complete = ring.as_ref().is_some_and(|(_, members)| members.len() == group.len());
        if let Some(bytes) = greeting.take_if(|_| is_complete || !self.votes.is_synchronising()) {
            self.tenures.outbox.push_back((Guarantee::Agreed, releases::announcement()));
            self.tenures.send(Guarantee::Agreed, bytes);
            self.task_leases.group_completed();
        }
    }

    fn store_claims(&mut self, claims: &[u8]) {
        if let Some(Err(error)) = self.tenures.store.as_mut().map(|store| store(claims)) {
            log::error!(
                "messaging: failed to store this node's claims: {error}; \
                 after a restart without a reboot, only probes will find what it runs"
            );
        }
    }

    pub(super) fn revoke(&mut self, node: String, resource: String) {
        self.handle_message(ToMessaging::Tenure(TenureRequest::Revoke { node, resource }));
    }

    /// `None` until the ring has applied all changes of this node.
    pub(super) fn synced_claims(&self) -> Option<Claims> {
        let holders = self.tenures.gate.is_synced().then(|| self.listing())?;
        let holder = |HolderListing { name, tenure, claims }| Holder { name, tenure, claims };
        Some(Claims { not_upgraded: [], holders: holders.into_iter().map(holder).collect() })
    }

    /// All tenures and claims as this node has them.
    pub fn listing(&self) -> Vec<HolderListing> {
        self.tenures.gate.listing()
    }
}
