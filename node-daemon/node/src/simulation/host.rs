//! A running node.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cluster_controller::Controller;
use cluster_messages::tenure::HolderListing;
use cluster_messages::{Envelope, Membership, NodeId, NodeName, Subsystem, SubsystemId};
use cluster_subsystems::attributes::Attributes;
use cluster_subsystems::cib::CibManager;
use cluster_subsystems::fencer::FencerSubsystem;
use cluster_subsystems::messaging::Messaging;
use cluster_subsystems::scheduler::Scheduler;
use cpg::Reservation;
use cpg::identity::Incarnation;
use cpg::node::Node;
use cpg::protocol::Boot;
use cpg::ring::{RingConfiguration, Timing};
use quorum::Votes;
use quorum::device::LocalDevice;
use quorum::options::{Entry, NodeVotes, Section, Settings};

use super::disk::VirtualVotes;
use super::{Core, VirtualStore, World};

pub type Records = BTreeMap<String, Vec<u8>>;

pub const SUBSYSTEMS: [SubsystemId; 6] = [
    SubsystemId::Cib,
    SubsystemId::Fencer,
    SubsystemId::Executor,
    SubsystemId::Attributes,
    SubsystemId::Scheduler,
    SubsystemId::Controller,
];

/// What connects a node to the others.
pub struct Ring {
    pub numbers: Reservation,
    pub node: Node,
    pub messaging: Messaging,
}

pub struct Host<W: World> {
    pub ring: Ring,
    pub cib: CibManager,
    pub attributes: Attributes,
    pub executor: W::Executor,
    pub fencer: FencerSubsystem<W::FenceAgents>,
    pub scheduler: Scheduler,
    pub controller: Controller,
    pub inboxes: BTreeMap<SubsystemId, VecDeque<Envelope>>,
    pub gone: BTreeSet<SubsystemId>,
    /// Subsystems that take nothing and do nothing.
    pub hanging: BTreeSet<SubsystemId>,
    pub cpu: Duration,
    pub own: W::Host,
}

impl<W: World> Host<W> {
    /// The ring, and what quorum says of it.
    pub fn membership(&self) -> &Membership {
        self.ring.messaging.membership()
    }

    pub fn claims(&self) -> Vec<HolderListing> {
        self.ring.messaging.listing()
    }

    pub fn subsystem(&mut self, subsystem_id: SubsystemId) -> Option<&mut dyn Subsystem> {
        Some(match subsystem_id {
            SubsystemId::Cib => &mut self.cib,
            SubsystemId::Attributes => &mut self.attributes,
            SubsystemId::Executor => &mut self.executor,
            SubsystemId::Fencer => &mut self.fencer,
            SubsystemId::Scheduler => &mut self.scheduler,
            SubsystemId::Controller => &mut self.controller,
            SubsystemId::Messaging
            | SubsystemId::Clients
            | SubsystemId::Supervisor
            | SubsystemId::Watchdog
            | SubsystemId::Observer => return None,
        })
    }

    pub fn put(&mut self, subsystem: SubsystemId, envelope: Envelope) {
        if !self.gone.contains(&subsystem) {
            self.inboxes.entry(subsystem).or_default().push_back(envelope);
        }
    }
}

impl<W: World> Core<W> {
    /// The ring of a node that starts. `equip` gets its messaging first.
    pub fn boot(&mut self, node: NodeId, equip: impl FnOnce(Messaging) -> Messaging) -> Ring {
        self.boots += 1;
        let disk = self.disks[&node].clone();
        let (numbers, votes) = {
            let mut disk = disk.lock().unwrap();
            let numbers = Reservation::above(disk.ring_sequence, self.random.u64(..));
            disk.reserve(numbers.limit());
            (numbers, disk.votes)
        };
        let peers = self.everyone.iter().map(|node| (*node).into()).collect();
        let mut ring = RingConfiguration::new(node.into(), peers);
        ring.timing = Timing::from_token(self.token_timeout);
        let boot = Boot { ring_sequence: numbers.first(), incarnation: Incarnation(self.boots) };
        let ring = Node::new(ring, boot, self.time());
        let configured: Vec<NodeName> = self
            .everyone
            .iter()
            .map(|node| NodeName { id: *node, name: self.name(*node).to_owned() })
            .collect();
        let options = [("provider", "corosync_votequorum")];
        let options = options.iter().chain(&self.quorum_options);
        let section =
            Section::parse(options.map(|(key, value)| Entry { key, value, line: 1 })).unwrap();
        let voters: Vec<NodeVotes> = self
            .everyone
            .iter()
            .zip(&self.votes)
            .map(|(node, &votes)| NodeVotes { id: (*node).into(), votes })
            .collect();
        let (settings, _) = Settings::start(node.into(), &section, &voters).unwrap();
        let votes = Votes::new(settings, votes);
        let mut messaging = Messaging::new(node, configured, votes, Box::new(VirtualVotes(disk)));
        messaging = equip(messaging.with_votes(&voters));
        let claims = self.stored_claims.entry(node).or_default().clone();
        let stored = claims.lock().unwrap().clone();
        messaging = messaging.with_stored_claims(&stored, move |new| {
            new.clone_into(&mut claims.lock().unwrap());
            Ok(())
        });
        let time = self.ring_times.entry(node).or_default().clone();
        let stored = *time.lock().unwrap();
        messaging = messaging.with_ring_time(stored, move |new| *time.lock().unwrap() = new);
        if let Some(arbiter) = self.arbiter.clone() {
            let device =
                LocalDevice::new(node.into(), "arbiter", Duration::from_millis(250), arbiter);
            messaging = messaging.with_device(Box::new(device));
        }
        for subsystem_id in SUBSYSTEMS {
            messaging.attach(subsystem_id);
        }
        self.definitions
            .entry(node)
            .or_default()
            .lock()
            .unwrap()
            .retain(|name, _| name.ends_with('@'));
        Ring { numbers, node: ring, messaging }
    }

    /// A CIB manager that starts from the node's disk.
    pub fn cib_manager(&self, node: NodeId) -> CibManager {
        let store = Box::new(VirtualStore::new(self.disks[&node].clone()));
        CibManager::new(node, self.name(node), store, "pacemaker-3.9")
    }

    /// A controller that starts from the records of the last one.
    pub fn new_controller(&self, node: NodeId, seed: u64) -> Controller {
        let saved = self.definitions.get(&node).cloned().unwrap_or_default();
        let records: Vec<_> = saved.lock().unwrap().values().cloned().collect();
        Controller::new(node, self.name(node), seed).with_definitions(
            &records,
            move |name, record| match record {
                Some(record) => _ = saved.lock().unwrap().insert(name.to_owned(), record.to_vec()),
                None => _ = saved.lock().unwrap().remove(name),
            },
        )
    }
}
