//! The CIB manager's settings, inputs and outputs.

use std::sync::Arc;
use std::time::Duration;

use cluster_types::NodeId;

use super::message::{CibAnswer, CibChanged, CibPeer, CibRequest, CibUpdate, UpdateOrigin};
use super::quorate_version::QuorateVersion;
use super::shared::SharedPatch;
use crate::Document;
use crate::schema::Schema;

/// Configuration of a CIB [`Manager`](super::Manager).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Settings {
    /// The id of the local node.
    pub node: NodeId,
    /// The name of the local node, as recorded in `update-origin`.
    pub name: String,
    /// How long a request waits for its disk write before it fails.
    pub disk_timeout: Duration,
    /// Resource histories are compressed in memory when the status section has more than this many nodes. Compression
    /// saves memory and speeds up changes, but slows down queries of the whole CIB. Above this size, a join also sends
    /// the CIB only if a node may lack it. Nodes may use different values.
    pub pack_above: usize,
}

impl Settings {
    /// Default settings: a disk timeout of 15 seconds, and compressed resource histories above 16 nodes.
    pub fn new(node: NodeId, name: &str) -> Settings {
        Settings {
            node,
            name: name.to_owned(),
            disk_timeout: Duration::from_secs(15),
            pack_above: 16,
        }
    }
}

/// Callbacks from the CIB manager to the application that embeds it. They are called only for requests from local
/// clients, so implementations may differ between nodes.
pub trait Host {
    /// Identifies a local client.
    type Client: Copy + Ord;

    /// Whether a client's configuration changes must be on disk before they are acknowledged. Return `false` for
    /// clients that must keep managing resources when the disk is slow or full.
    fn waits_for_disk(_client: Self::Client) -> bool {
        true
    }

    /// Whether a change fails if too few other nodes can write it to disk.
    fn needs_copies(_origin: &UpdateOrigin) -> bool {
        true
    }

    /// The groups of a user, for access control.
    fn groups_of(&self, _user: &str) -> Vec<String> {
        Vec::new()
    }

    /// The newest schema that an upgrade may reach.
    fn newest_schema(&self) -> Schema {
        Schema::NEWEST
    }

    /// Whether a change must be checked by [`Host::approve`]. The check costs a copy of the CIB.
    fn examines(&self, _update: &CibUpdate) -> bool {
        false
    }

    /// Accepts or rejects a change before it is broadcast, given the CIB before and after the change.
    ///
    /// # Errors
    /// Returns the reason for the rejection, which is sent to the client.
    fn approve(&self, _before: &Document, _after: &Document) -> Result<(), String> {
        Ok(())
    }

    /// Whether a mutation test has enabled this deliberate bug.
    #[doc(hidden)]
    fn planted(_mutation: Mutation) -> bool {
        false
    }
}

/// A deliberate bug that mutation tests enable, to check that the simulation detects it.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    JoinByVersion,
    ForgetOvertaken,
    AcknowledgeEarly,
    AcknowledgeOpen,
}

/// The current cluster membership (ring) and its quorum state.
#[doc(alias = "membership")]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ring {
    /// The ring sequence number, which increases with every membership change.
    pub sequence: u64,
    /// The nodes in the membership.
    pub members: Vec<NodeId>,
    /// The number of configured nodes in the cluster.
    pub configured: usize,
    /// Whether the membership has quorum.
    pub quorate: bool,
    /// Whether quorum has been calculated for the current membership. If not, the other fields are ignored.
    pub settled: bool,
}

/// The health of the disk that stores the CIB.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Health {
    /// Writes succeed.
    #[default]
    Well,
    /// Writes succeed, but disk space is low. The remaining space is reserved for the cluster's own changes.
    Scarce,
    /// Writes are failing. The store catches up on all changes once the disk recovers.
    Failing,
}

/// An event passed to [`Manager::handle`](super::Manager::handle). `C` identifies a local client.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Input<C> {
    /// A request from a local client.
    Request(C, CibRequest),
    /// The process group delivered a message from the given node, which may be the local node.
    Delivered(NodeId, CibPeer),
    /// The process group delivered a [`CibPeer::Apply`] that a local client broadcast directly, with its request token
    /// as `number`. This saves a hop, but the [`Host`] cannot reject the change.
    DeliveredFromClient(C, CibPeer),
    /// The given number of additional messages from the local node are now known to have reached every member.
    Stable(u64),
    /// The membership of the CIB managers' process group changed. Pass it in delivery order with the messages.
    Group {
        /// The nodes whose CIB managers are now in the group.
        members: Vec<NodeId>,
        /// The nodes that left the group in this change.
        left: Vec<NodeId>,
    },
    /// The cluster membership or its quorum state changed.
    Ring(Ring),
    /// Progress and health of disk writes. Pass it after an [`Output::Flush`], and whenever the health changes.
    Disk {
        /// The total number of [`Output::Save`] requests that are durable so far.
        kept: u64,
        /// Whether the disk accepts further writes.
        health: Health,
    },
    /// The deadline returned by [`Manager::poll_timeout`](super::Manager::poll_timeout) has passed.
    Timeout,
}

/// An action that the CIB manager asks its caller to perform. `C` identifies a local client.
#[derive(Debug, Clone)]
pub enum Output<C> {
    /// Send to all managers, this one included, in total order.
    Broadcast(CibPeer),
    /// Send to one node's CIB manager, in the same total order as broadcasts.
    Send(NodeId, CibPeer),
    /// Answer a client.
    Answer(C, CibAnswer),
    /// Notify a subscriber of a CIB change.
    Changed(C, CibChanged),
    /// Notify a subscriber that the configuration has changed since its last query.
    Outdated(C),
    /// Start writing a CIB and its last quorate version to disk, atomically. Later outputs need not wait for the write.
    Save {
        /// The CIB to store. Its status section need not be persisted, and may lack resource histories.
        document: Arc<Document>,
        /// The diff from the previous CIB, for a journal. `None` if only `quorate_version` changed.
        patch: Option<SharedPatch>,
        /// The last quorate version of this replica.
        quorate_version: QuorateVersion,
    },
    /// A client's reply may be waiting for earlier [`Output::Save`] requests. Pass [`Input::Disk`] as soon as they are
    /// durable.
    Flush,
    /// Whether the disk is suspect. While `true`, local clients should send changes through the manager instead of
    /// broadcasting them directly, so that the manager can reject them.
    DiskDoubted(bool),
}
