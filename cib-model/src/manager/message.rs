//! The CIB manager's messages.

use std::time::Duration;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

use super::shared::{SharedDocument, SharedPatch};

/// A client's request to the CIB manager.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CibRequest {
    /// Identifies the request and is echoed in the answer. Zero means that no answer is wanted.
    pub token: u64,
    /// The requested operation.
    pub operation: CibOperation,
    /// The name of the requesting client, recorded in `update-client` and in notifications.
    pub client: String,
    /// The user whose ACLs apply to the request, if any.
    pub user: Option<String>,
}

/// An operation that a client can request from the CIB manager.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum CibOperation {
    /// Reads part of the CIB from the local replica.
    Query {
        /// The part to be read.
        scope: Scope,
        /// Whether to include child elements.
        children: bool,
    },
    /// Applies one change on all nodes, in total order.
    Update {
        /// The change to be made.
        update: CibUpdate,
        /// Compute the result without changing the CIB.
        dry_run: bool,
    },
    /// Applies several changes atomically.
    Transaction(Vec<CibUpdate>),
    /// Makes one node broadcast its CIB, which replaces the CIB on all nodes.
    Synchronise {
        /// The node whose CIB is broadcast.
        from: NodeId,
        /// The sequence number of the ring (membership) that the request is valid in. It is rejected in any other ring.
        ring: u64,
    },
    /// Returns the local replica's version: a `generation_tuple` element with the attributes of the CIB's root, and the
    /// last quorate version ([`QuorateVersion`](super::QuorateVersion)) as a child.
    Generation,
    /// Makes this CIB manager the primary (the one on the DC) if `true`, or a secondary if `false`.
    Primary(bool),
    /// Subscribes the client to notifications of these changes.
    Subscribe(Interest),
}

/// The CIB changes that a subscriber is notified of.
#[doc(alias = "subscription")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Interest {
    /// No notifications; cancels the subscription.
    Nothing,
    /// Changes to the configuration; see [`CibChanged::touches_options`].
    Options,
    /// One [`Output::Outdated`](super::Output::Outdated) when the configuration changes after the client's last
    /// request. No further notification is sent until the client's next request.
    Configuration,
    /// The changes that the DC needs: every change to the status, cluster options and alerts. Of the remaining
    /// configuration changes by other clients, only the first since the subscriber's last request is reported, so that
    /// frequent changes do not each trigger a scheduler run.
    Leading,
    /// Every change to the CIB.
    All,
}

/// The part of a CIB that a request is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// The whole CIB.
    All,
    /// A section, by name.
    Section(String),
    /// The elements that match an XPath expression.
    XPath {
        /// The expression, such as `//primitive[@id='web']`.
        expression: String,
        /// Whether to use all matches instead of only the first.
        multiple: bool,
    },
}

/// A change of the CIB.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum CibUpdate {
    /// Adds elements that do not exist yet, like `cibadmin --create`.
    Create {
        /// The part of the CIB that the change applies to.
        scope: Scope,
        /// The elements to be added.
        content: SharedDocument,
    },
    /// Merges attributes and children into existing elements, matched by tag name and id, like `cibadmin --modify`.
    Modify {
        /// The part of the CIB that the change applies to.
        scope: Scope,
        /// The elements with their new attributes.
        content: SharedDocument,
        /// Whether to create elements that do not exist.
        create: bool,
        /// Whether to evaluate values of the forms `name++` and `name+=n` as score increments.
        scores: bool,
    },
    /// Replaces an existing element, like `cibadmin --replace`.
    Replace {
        /// The part of the CIB to replace.
        scope: Scope,
        /// The replacement XML.
        content: SharedDocument,
        /// Whether to use the version numbers in `content` unchanged, instead of incrementing the CIB's version.
        keep_version: bool,
    },
    /// Removes the first element that matches `content`, or the elements that `scope` selects.
    Delete {
        /// The part of the CIB that the change applies to.
        scope: Scope,
        /// An element with the tag name, id and attributes that the element to delete must have.
        content: Option<SharedDocument>,
    },
    /// Empties configuration and status.
    Erase,
    /// Raises `epoch` by one.
    Bump,
    /// Applies a patch, provided that its source version is the CIB's current version.
    Patch(SharedPatch),
    /// Upgrades the configuration to the latest schema.
    Upgrade,
}

/// The origin of a CIB change: node, client, user and time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateOrigin {
    /// The id of the node that received the request.
    pub node: NodeId,
    /// The name of the node that received the request, such as `node1`.
    pub node_name: String,
    /// The name of the requesting client.
    pub client: String,
    /// The user whose ACLs apply to the change, if any.
    pub user: Option<String>,
    /// The user's groups, as resolved on the node that received the request.
    pub groups: Vec<String>,
    /// The wall-clock time of the request, since the Unix epoch.
    pub wall: Duration,
}

/// The answer to a [`CibRequest`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CibAnswer {
    /// The request's token.
    pub token: u64,
    /// Success, with the selected XML for a query, or the error.
    pub result: Result<Option<SharedDocument>, CibError>,
}

/// Why a CIB request failed. Each variant maps to a Pacemaker error code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum CibError {
    /// The requested section or element does not exist.
    #[error("No such device or address: {0}")]
    NotFound(String),
    /// The element to create already exists.
    #[error("File exists: {0}")]
    Exists(String),
    /// The request is malformed or has invalid arguments.
    #[error("Invalid argument: {0}")]
    Invalid(String),
    /// The user's ACLs deny the request.
    #[error("Permission denied")]
    Denied,
    /// The result would not conform to the schema.
    #[error("Update does not conform to the configured schema: {finding}")]
    Schema {
        /// The first schema violation.
        finding: String,
        /// The rejected CIB, filtered by the requesting user's ACLs.
        rejected: Option<SharedDocument>,
    },
    /// The current CIB is newer than the update.
    #[error("Application of an update diff failed: have {have}, offered {offered}")]
    OldData {
        /// The version of the current CIB.
        have: String,
        /// The version that the patch was created for.
        offered: String,
    },
    /// The patch could not be applied to the current CIB.
    #[error("Application of an update diff failed: {0}")]
    PatchFailed(String),
    /// The schema is the latest already.
    #[error("Schema is already the latest available")]
    SchemaUnchanged,
    /// The node that received the request, or a majority of the nodes, cannot write the CIB to disk. A change that was broadcast before the failure
    /// was detected stays in memory on all members and is written once the disk recovers. Any other change was not
    /// applied.
    #[error("Could not save new configuration to disk")]
    Unusable,
    /// The CIB manager has not joined the cluster yet, or too many requests are pending.
    #[error("not connected to the cluster")]
    NotConnected,
    /// The node has no quorum, and the change affects more than cluster options and nodes. It was not applied.
    #[error("Operation requires quorum")]
    NoQuorum,
}

impl CibError {
    /// The negative Pacemaker error code for this error.
    pub fn code(&self) -> i32 {
        match self {
            CibError::NotFound(_) => -6,
            CibError::Exists(_) => -17,
            CibError::Invalid(_) => -22,
            CibError::Denied => -13,
            CibError::NoQuorum => -202,
            CibError::Schema { .. } => -203,
            CibError::OldData { .. } => -205,
            CibError::PatchFailed(_) => -206,
            CibError::Unusable => -210,
            CibError::SchemaUnchanged => -211,
            CibError::NotConnected => -107,
        }
    }
}

/// A notification to subscribers that the CIB has changed.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CibChanged {
    /// The node, client and user that made the change.
    pub origin: UpdateOrigin,
    /// The difference between the CIB before and after.
    pub patch: SharedPatch,
}

impl CibChanged {
    /// Whether the change affects cluster options or alerts, which every controller tracks.
    pub fn touches_options(&self) -> bool {
        ["crm_config", "alerts"]
            .iter()
            .any(|section| self.patch.touches(&format!("/cib/configuration/{section}")))
    }
}

/// A message between the CIB managers of different nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum CibPeer {
    /// Asks every CIB manager to apply changes.
    Apply {
        /// The request number on the originating node, used to match the answer to the request. Zero means that no
        /// answer is wanted.
        number: u64,
        /// The node, client and user that requested the changes.
        origin: UpdateOrigin,
        /// The changes, applied atomically.
        updates: Vec<CibUpdate>,
        /// Compute the result without changing the CIB.
        dry_run: bool,
    },
    /// Asks one node to broadcast its whole CIB.
    SendYours {
        /// The node that must broadcast its CIB.
        from: NodeId,
        /// The request number on the requesting node.
        number: u64,
        /// The requesting node.
        asked_by: NodeId,
        /// The sequence number of the ring (membership) in which the request was made. The request is void in any other
        /// ring.
        ring: u64,
    },
    /// A full copy of the sender's CIB, which replaces the receivers' replicas.
    Whole {
        /// The sender's CIB.
        document: SharedDocument,
        /// The [on-wire digest](crate::digest::on_wire) of `document`.
        digest: String,
        /// The number of the request that this message answers, on the requesting node.
        number: u64,
        /// The node that requested the CIB.
        asked_by: NodeId,
        /// The only node that should apply this CIB; `None` for all nodes.
        only: Option<NodeId>,
        /// The sequence number of the ring (membership) in which the CIB was requested.
        ring: u64,
        /// The node, client and time of the request.
        origin: UpdateOrigin,
    },
    /// The primary asks every CIB manager for its digest, to detect diverged replicas.
    Ping {
        /// A sequence number that each `Pong` echoes.
        number: u64,
    },
    /// The reply to a `Ping`, sent to the primary.
    Pong {
        /// The ping's number.
        number: u64,
        /// The digest of the sender's CIB when the ping was delivered.
        digest: String,
    },
    /// Asks every CIB manager to write its replica to disk.
    Persist {
        /// The number of the request that waits for this, on the sending node.
        number: u64,
    },
    /// The reply to a `Persist`.
    Persisted {
        /// The request's number.
        number: u64,
        /// False if the disk fails.
        is_durable: bool,
    },
}
