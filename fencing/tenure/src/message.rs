//! The messages with which nodes replicate the table of resource claims. Variants are encoded by position, so new
//! variants must be appended.

use std::time::Duration;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

use crate::claim::{Claim, Holder, Request};
use crate::table::{Entry, Stamp, Ticket};

/// A message that one node's [`Replica`](crate::Replica) broadcasts to the replicas of all members.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message {
    pub(crate) view: ViewId,
    pub(crate) content: Content,
}

impl Message {
    /// Whether all members must have it before it is delivered. The others grant nothing, so total order suffices.
    pub fn needs_safe_delivery(&self) -> bool {
        matches!(self.content, Content::Change(_))
    }
}

/// A message counts only in the view in which it was sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ViewId {
    pub start: Stamp,
    /// The lowest node id in the membership view. Distinguishes two views with the same ring and number of members.
    pub lowest: NodeId,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Content {
    /// The first message in each view: the sender's own entry, and those of all non-members.
    Hello {
        is_current: bool,
        entries: Vec<(Holder, Entry)>,
    },
    Change(Change),
    /// When the sender entered the last view before its restart.
    Forgotten(Duration),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Change {
    Open,
    Close {
        only_if_idle: bool,
    },
    Request {
        id: u64,
        request: Request,
    },
    /// The target of a migration has stored its claim.
    Accept {
        source: NodeId,
        id: u64,
        request: Request,
    },
    Observe {
        holder: Holder,
        claim: Claim,
    },
    /// A migration to the target has succeeded.
    Arrived {
        target: Holder,
        claim: Claim,
    },
    Release {
        holder: Holder,
        claim: Claim,
        began: Stamp,
    },
    Revoke {
        holder: Holder,
        claim: Claim,
        until: Stamp,
    },
    FinishMigration {
        target: Holder,
        claim: Claim,
        since: Stamp,
    },
    Fenced(Ticket),
    Guest {
        name: String,
        machine: Option<String>,
    },
    Vouch {
        node: NodeId,
        is_open: bool,
    },
    /// The sender, which is not current, has gained quorum.
    Quorate,
    /// The target of a migration may not take the resource.
    Decline {
        source: NodeId,
        id: u64,
    },
}

impl Change {
    /// Whether applying this message may grant or remove a node's [claim](crate::Claim) on the given resource.
    pub fn may_affect(&self, resource: &str) -> bool {
        match self {
            Change::Request { request: Request { claim, .. }, .. }
            | Change::Observe { claim, .. }
            | Change::Release { claim, .. }
            | Change::Revoke { claim, .. } => claim.resource == resource,
            _ => false,
        }
    }
}
