//! Claims, requests for them, and refusals.

use std::fmt;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

/// The node that holds a claim and runs the resource: a cluster node or a remote node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Holder {
    /// A cluster node.
    Node(NodeId),
    /// A remote or guest node, by name. It has no replica: the cluster node that is connected to it acts for it.
    Remote(String),
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Holder::Node(node) => write!(f, "node {node}"),
            Holder::Remote(name) => f.write_str(name),
        }
    }
}

/// The role that a claim permits for a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Role {
    /// The resource may be running.
    Active,
    /// The resource may be promoted. The instances `name:0`, `name:1` and so on count against one limit.
    Promoted,
    /// A live migration away from the holder may be in flight.
    Migrating,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Role::Active => "active",
            Role::Promoted => "promoted",
            Role::Migrating => "migrating",
        })
    }
}

/// The right to run a resource in a role.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Claim {
    /// The role. It comes first, so that the claims of one role are adjacent in a table.
    pub role: Role,
    /// The id of the resource.
    pub resource: String,
}

impl Claim {
    /// The claim on a resource in any role.
    pub fn new(resource: impl Into<String>, role: Role) -> Claim {
        Claim { role, resource: resource.into() }
    }

    /// The claim needed to start a resource.
    pub fn active(resource: impl Into<String>) -> Claim {
        Claim::new(resource, Role::Active)
    }

    /// The name that all instances of a clone share.
    pub(crate) fn base(&self) -> &str {
        self.resource.split(':').next().unwrap_or_default()
    }

    pub(crate) fn with_role(&self, role: Role) -> Claim {
        Claim::new(&*self.resource, role)
    }
}

/// The condition that absent nodes must meet before a claim is granted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Requires {
    /// Every absent node has closed its tenure or was fenced. Only this gives the full guarantee.
    Fencing,
    /// Like `Fencing`, but a node whose tenure is unknown counts as closed (`startup-fencing=false`).
    FencingOfKnownNodes,
    /// Absent nodes need no fencing, but the claims that they are known to hold count (`no-quorum-policy=freeze`).
    /// A [`Replica`](crate::Replica) grants it only on nodes that [are current](crate::Replica::is_current).
    NoKnownClaim,
    /// Nothing: absent nodes and their claims are ignored.
    Nothing,
}

/// A request for a claim.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Request {
    /// Where the resource is to run.
    pub holder: Holder,
    /// The resource and its role.
    pub claim: Claim,
    /// The most holders that the claim may have; `None` for any number.
    pub limit: Option<u32>,
    /// The condition that absent nodes must meet before the claim is granted.
    pub requires: Requires,
    /// Whether the partition must have quorum. A [`Table`](crate::Table) leaves that check to its caller.
    pub needs_quorum: bool,
    pub(crate) migration: Option<Migration>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Migration {
    To(Holder),
    From(Holder),
}

impl Request {
    /// A request with the full guarantee: one holder, quorum, and fencing of absent nodes.
    pub fn new(holder: Holder, claim: Claim) -> Request {
        let requires = Requires::Fencing;
        Request { holder, claim, limit: Some(1), requires, needs_quorum: true, migration: None }
    }

    /// The source's request for the first half of a live migration. It claims the resource for `target` as well, and
    /// [`Role::Migrating`] for the source, which releases that when the agent has exited.
    #[must_use]
    pub fn migrating_to(self, target: Holder) -> Request {
        Request { migration: Some(Migration::To(target)), ..self }
    }

    /// The target's request for the second half of a live migration. The claim of `source` does not count against it.
    #[must_use]
    pub fn migrating_from(self, source: Holder) -> Request {
        Request { migration: Some(Migration::From(source)), ..self }
    }

    pub(crate) fn target(&self) -> Option<&Holder> {
        match &self.migration {
            Some(Migration::To(target)) => Some(target),
            _ => None,
        }
    }

    /// The holders that do not count against the limit.
    pub(crate) fn involves(&self, holder: &Holder) -> bool {
        let other = self.migration.as_ref().map(|(Migration::To(at) | Migration::From(at))| at);
        *holder == self.holder || other == Some(holder)
    }
}

/// Why a claim was refused.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The resource already has its maximum number of holders. Probe the named holder, or fence it if it is absent.
    #[error("{} may still be {} on {holder}", claim.resource, claim.role)]
    Held {
        /// One of the holders.
        holder: Holder,
        /// The conflicting claim.
        claim: Claim,
    },
    /// This node is absent, and its tenure is open or unknown. Fence it.
    #[error("node {0} is absent, and has neither shut down cleanly nor been fenced")]
    Unfenced(NodeId),
    /// The node that is to run the resource is absent or has no open tenure.
    #[error("node {0} has not joined the cluster, or is leaving it")]
    NotOpen(NodeId),
    /// The partition has no quorum.
    #[error("the partition has no quorum")]
    NoQuorum,
    /// The membership changed before the claim was agreed. Try again.
    #[error("the membership changed")]
    MembershipChanged,
}
