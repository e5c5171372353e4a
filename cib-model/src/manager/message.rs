//! The CIB manager's messages.

use std::time::Duration;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

use super::shared::{SharedDocument, SharedPatch};

/// A request to the CIB manager.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CibRequest {
    /// Comes back with the answer. Zero: no answer is wanted.
    pub token: u64,
    /// What is to be read or changed.
    pub operation: CibOperation,
    /// Who asks, for records and notifications.
    pub client: String,
    /// On whose behalf, if access control applies to them.
    pub user: Option<String>,
}

/// What the CIB manager can be asked.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum CibOperation {
    /// Part of the CIB, from this node's replica.
    Query {
        /// The part to be read.
        scope: Scope,
        /// Elements below it too.
        children: bool,
    },
    /// One change, ordered among those of all nodes.
    Update {
        /// The change to be made.
        update: CibUpdate,
        /// Find out what would come of it, and change nothing.
        dry_run: bool,
    },
    /// Several changes, all or none.
    Transaction(Vec<CibUpdate>),
    /// Have a node send its CIB to all.
    Synchronise {
        /// The node whose CIB all are to have.
        from: NodeId,
        /// In which ring, by its sequence number; it is refused in any other.
        ring: u64,
    },
    /// How new this node's replica is: an element `generation_tuple` with the attributes of the CIB, and a
    /// [`Certificate`](super::Certificate) in it.
    Generation,
    /// This node leads, or no longer.
    Primary(bool),
    /// Tell of these changes from now on.
    Subscribe(Interest),
}

/// Changes of the CIB that a client is told of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Interest {
    /// No changes, from now on.
    Nothing,
    /// Those of cluster options and alerts.
    Options,
    /// That the configuration is another than it was when the client last asked for something:
    /// [`Output::Outdated`](super::Output::Outdated), and no more before it asks again.
    Configuration,
    /// What a DC needs to know: all of the status, of cluster options and of alerts, but of other changes of the
    /// configuration by others only the first since it last asked for something. A cluster whose configuration
    /// changes all the time is planned for now and then, not at every change.
    Leading,
    /// Every change.
    All,
}

/// The part of a CIB that a request is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// The whole CIB.
    All,
    /// A section, by name.
    Section(String),
    /// What an XPath expression selects.
    XPath {
        /// The expression, such as `//primitive[@id='web']`.
        expression: String,
        /// All matches instead of the first.
        multiple: bool,
    },
}

/// A change of the CIB.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum CibUpdate {
    /// Adds what is not there.
    Create {
        /// Below which element.
        scope: Scope,
        /// The elements to be added.
        content: SharedDocument,
    },
    /// Sets attributes and adds children, matching what is there by element and id.
    Modify {
        /// Below which element.
        scope: Scope,
        /// The elements with their new attributes.
        content: SharedDocument,
        /// Create what is not there.
        create: bool,
        /// Expand values of the forms `name++` and `name+=n`.
        scores: bool,
    },
    /// Replaces what is there.
    Replace {
        /// Which element.
        scope: Scope,
        /// What takes its place.
        content: SharedDocument,
        /// Keep the version numbers as they come.
        keep_version: bool,
    },
    /// Removes the first element that matches the content, or what the scope selects.
    Delete {
        /// Below which element.
        scope: Scope,
        /// Name, id and attributes to match.
        content: Option<SharedDocument>,
    },
    /// Empties configuration and status.
    Erase,
    /// Raises `epoch` by one.
    Bump,
    /// Applies a patch, if it was made for this version.
    Patch(SharedPatch),
    /// Brings the configuration to the latest schema.
    Upgrade,
}

/// Where an ordered change comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateOrigin {
    /// The node whose manager was asked.
    pub node: NodeId,
    /// Name of that node, such as `node1`.
    pub node_name: String,
    /// Name of the client that asked.
    pub client: String,
    /// On whose behalf.
    pub user: Option<String>,
    /// Groups of that user, as that node knows them.
    pub groups: Vec<String>,
    /// When, since 1970.
    pub wall: Duration,
}

/// The answer to a [`CibRequest`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CibAnswer {
    /// The request's token.
    pub token: u64,
    /// The selected part for a query, or why not.
    pub result: Result<Option<SharedDocument>, CibError>,
}

/// Why a request failed, with the codes of the classic interface.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum CibError {
    /// There is nothing at the place that the request names.
    #[error("No such device or address: {0}")]
    NotFound(String),
    /// Something is there already.
    #[error("File exists: {0}")]
    Exists(String),
    /// The request makes no sense.
    #[error("Invalid argument: {0}")]
    Invalid(String),
    /// The user may not.
    #[error("Permission denied")]
    Denied,
    /// The result would not conform to the schema.
    #[error("Update does not conform to the configured schema: {finding}")]
    Schema {
        /// What is wrong first.
        finding: String,
        /// What would have come of it, as far as who asked for it may see that.
        rejected: Option<SharedDocument>,
    },
    /// What is there is newer.
    #[error("Application of an update diff failed: have {have}, offered {offered}")]
    OldData {
        /// The version there is.
        have: String,
        /// The version that the patch was made for.
        offered: String,
    },
    /// A patch does not fit.
    #[error("Application of an update diff failed: {0}")]
    PatchFailed(String),
    /// The schema is the latest already.
    #[error("Schema is already the latest available")]
    SchemaUnchanged,
    /// The disk of the node that was asked does not take it. What was ordered before that was known is in the memory
    /// of all members, and on disk once it can be; anything else has changed nothing.
    #[error("Could not save new configuration to disk")]
    Unusable,
    /// The manager is not in the cluster yet, or too much waits.
    #[error("not connected to the cluster")]
    NotConnected,
}

impl CibError {
    /// The negative code by which the classic interface reports it.
    pub fn code(&self) -> i32 {
        match self {
            CibError::NotFound(_) => -6,
            CibError::Exists(_) => -17,
            CibError::Invalid(_) => -22,
            CibError::Denied => -13,
            CibError::Schema { .. } => -203,
            CibError::OldData { .. } => -205,
            CibError::PatchFailed(_) => -206,
            CibError::Unusable => -210,
            CibError::SchemaUnchanged => -211,
            CibError::NotConnected => -107,
        }
    }
}

/// Tells subscribers that the CIB has changed, by whom and how.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CibChanged {
    /// Who changed it.
    pub origin: UpdateOrigin,
    /// The difference between the CIB before and after.
    pub patch: SharedPatch,
}

impl CibChanged {
    /// Whether it changes what every controller follows: cluster options or alerts.
    pub fn touches_options(&self) -> bool {
        ["crm_config", "alerts"]
            .iter()
            .any(|section| self.patch.touches(&format!("/cib/configuration/{section}")))
    }
}

/// What CIB managers say to all of them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum CibPeer {
    /// Apply this, all of you.
    Apply {
        /// Number at the origin, by which the asker, or the manager that sends it, knows the request. Zero: no
        /// answer is wanted.
        number: u64,
        /// Where it comes from.
        origin: UpdateOrigin,
        /// The changes, all or none.
        updates: Vec<CibUpdate>,
        /// Find out the result, and change nothing.
        dry_run: bool,
    },
    /// This node shall send its CIB to all.
    SendYours {
        /// The node that is asked.
        from: NodeId,
        /// Number at the origin.
        number: u64,
        /// The node that asks.
        asked_by: NodeId,
        /// The ring it asks in; in another one the question counts no longer.
        ring: u64,
    },
    /// A whole CIB, which replaces every other one.
    Whole {
        /// The CIB of the node that sends it.
        document: SharedDocument,
        /// Its digest on the wire.
        digest: String,
        /// Number of the request it answers, at the node that asked.
        number: u64,
        /// The node that asked.
        asked_by: NodeId,
        /// Only for this node; nothing for all.
        only: Option<NodeId>,
        /// The ring in which it was asked for.
        ring: u64,
        /// Who asked and when.
        origin: UpdateOrigin,
    },
    /// The primary asks for digests.
    Ping {
        /// The number that the answer has to repeat.
        number: u64,
    },
    /// A digest, to the primary.
    Pong {
        /// The ping's number.
        number: u64,
        /// The digest at that point of the order.
        digest: String,
    },
}
