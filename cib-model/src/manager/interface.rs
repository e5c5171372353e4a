//! What a manager is given, and what it wants done.

use std::sync::Arc;
use std::time::Duration;

use cluster_types::NodeId;

use super::certificate::Certificate;
use super::message::{CibAnswer, CibChanged, CibPeer, CibRequest, CibUpdate};
use super::shared::SharedPatch;
use crate::Document;
use crate::schema::Schema;

/// How a manager is set up.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Settings {
    /// The local node.
    pub node: NodeId,
    /// Its name, as recorded in `update-origin`.
    pub name: String,
    /// How long an answer waits for the disk before it is an error.
    pub disk_timeout: Duration,
    /// With more nodes than this in the status, the histories of resources are kept compressed. That saves memory and
    /// time for changes, and costs time for queries of the whole CIB. A join then sends the CIB only if a node may
    /// lack it. Nodes may differ in this number.
    pub pack_above: usize,
}

impl Settings {
    /// Settings with a disk time-out of 15 seconds, which pack histories above 16 nodes.
    pub fn new(node: NodeId, name: &str) -> Settings {
        Settings {
            node,
            name: name.to_owned(),
            disk_timeout: Duration::from_secs(15),
            pack_above: 16,
        }
    }
}

/// The program that runs a manager. It is consulted only about requests of its own clients, so hosts may differ
/// from node to node.
pub trait Host {
    /// The address of a client.
    type Client: Copy + Ord;

    /// Whether a client's changes of the configuration have to be durable before they are acknowledged. Say no for
    /// clients that must keep services running however slow or full the disk is.
    fn waits_for_disk(_client: Self::Client) -> bool {
        true
    }

    /// The groups of a user, for access control.
    fn groups_of(&self, _user: &str) -> Vec<String> {
        Vec::new()
    }

    /// An upgrade goes to this schema at most.
    fn newest_schema(&self) -> Schema {
        Schema::NEWEST
    }

    /// Whether a change needs [`Host::approve`], which costs a copy of the CIB.
    fn examines(&self, _update: &CibUpdate) -> bool {
        false
    }

    /// Judges what a change would make of the CIB, before it is sent to the group.
    ///
    /// # Errors
    /// The reason for a refusal, which the client is told.
    fn approve(&self, _before: &Document, _after: &Document) -> Result<(), String> {
        Ok(())
    }

    /// Whether a simulation has planted a mistake, to see that it finds it.
    #[doc(hidden)]
    fn planted(_mutation: Mutation) -> bool {
        false
    }
}

/// A mistake that a simulation can plant.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    JoinByVersion,
    ForgetOvertaken,
    AcknowledgeEarly,
    AcknowledgeOpen,
}

/// The ring, and what quorum says of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ring {
    /// Grows with every ring.
    pub sequence: u64,
    /// The nodes in it.
    pub members: Vec<NodeId>,
    /// How many nodes the cluster has.
    pub configured: usize,
    /// Whether the members may act.
    pub quorate: bool,
    /// Whether the verdict is that of the present ring. If not, the other fields are ignored.
    pub settled: bool,
}

/// How a store does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Health {
    /// It keeps what it is given.
    #[default]
    Well,
    /// It keeps what it is given, but there is little room left, which is for what the cluster itself changes.
    Scarce,
    /// It keeps nothing for now, and will have all of it once it can.
    Failing,
}

/// What the caller tells a manager. `C` is the address of a client.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Input<C> {
    /// A client asks for something.
    Request(C, CibRequest),
    /// The group delivers a message of a node, perhaps of this one.
    Delivered(NodeId, CibPeer),
    /// The group delivers a [`CibPeer::Apply`] that a client of this node sent to all itself, with its token as the
    /// number. That saves a hop, but the [`Host`] cannot refuse it.
    DeliveredFromClient(C, CibPeer),
    /// So many more of this node's delivered messages have reached every member.
    Stable(u64),
    /// The group of managers has changed, at this place in the order of messages.
    Group {
        /// The nodes whose managers are in it.
        members: Vec<NodeId>,
        /// Those that went with this change.
        left: Vec<NodeId>,
    },
    /// The ring or the verdict on it has changed.
    Ring(Ring),
    /// The state of the store; to be told after [`Output::Flush`] and when its health changes.
    Disk {
        /// How many of all [`Output::Save`]s are durable.
        kept: u64,
        /// Whether it can keep more.
        health: Health,
    },
    /// The time of [`Manager::poll_timeout`](super::Manager::poll_timeout) has come.
    Timeout,
}

/// What a manager wants done. `C` is the address of a client.
#[derive(Debug, Clone)]
pub enum Output<C> {
    /// Send to all managers, this one included, in total order.
    Broadcast(CibPeer),
    /// Send to the manager of another node, in the same order.
    Send(NodeId, CibPeer),
    /// Answer a client.
    Answer(C, CibAnswer),
    /// Tell a subscriber of a change.
    Changed(C, CibChanged),
    /// Tell a subscriber that the configuration has changed since its last query.
    Outdated(C),
    /// Begin to store a CIB and its certificate, both or neither. Later outputs need not wait for it.
    Save {
        /// The CIB. Its status need not be kept, and its elements may lack the histories of resources.
        document: Arc<Document>,
        /// The record for a journal: what made it of the CIB before. None if only the certificate is new.
        patch: Option<SharedPatch>,
        /// How far it is the cluster's.
        certificate: Certificate,
    },
    /// An answer may wait for what was saved so far: tell [`Input::Disk`] as soon as that is durable.
    Flush,
    /// While true, clients should send no changes to the group themselves, so that the manager can refuse them.
    DiskDoubted(bool),
}
