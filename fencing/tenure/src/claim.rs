//! Claims, requests for claims, and the reasons for refusing a request.

use std::fmt;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

/// The cluster node or remote node that runs a resource, and therefore holds the [`Claim`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Holder {
    /// A cluster node.
    Node(NodeId),
    /// A Pacemaker Remote or guest node, by name. It runs no [`Replica`](crate::Replica) of the claim table; the
    /// cluster node connected to it makes requests on its behalf.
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

/// The role in which a [`Claim`] allows a node to run a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Role {
    /// The resource may be running.
    Active,
    /// The resource may be promoted. All instances of a clone (`name:0`, `name:1` and so on) count towards the same
    /// [`Request::limit`].
    Promoted,
    /// A live migration of the resource away from the node that holds this claim may be in flight.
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

/// A node's right to run a resource in a given role. A node must obtain it before starting, promoting or migrating the
/// resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Claim {
    /// The role in which the resource may run. This is the first field so that claims sort by role.
    pub role: Role,
    /// The id of the resource.
    pub resource: String,
}

/// Ends the name in the claim of a task; no resource id can have it. Nodes that do not know tasks replicate such a
/// claim like any other.
const TASK: &str = " (task)";

impl Claim {
    /// Creates a claim for the given resource and role.
    pub fn new(resource: impl Into<String>, role: Role) -> Claim {
        Claim { role, resource: resource.into() }
    }

    /// Creates the claim with [`Role::Active`], which a node needs before it starts the resource.
    pub fn active(resource: impl Into<String>) -> Claim {
        Claim::new(resource, Role::Active)
    }

    /// Creates the claim of a task: a resource that ends with its process, and runs only under a lease. The claim is
    /// not [stored](crate::StoredClaims). Request it with [`Requires::Nothing`], once the leases of all absent nodes have ended.
    pub fn task(resource: &str) -> Claim {
        Claim::active(format!("{resource}{TASK}"))
    }

    /// The id of the task, if this is [the claim of one](Claim::task).
    pub fn task_id(&self) -> Option<&str> {
        self.resource.strip_suffix(TASK)
    }

    /// The name that all instances of a clone share.
    pub(crate) fn base(&self) -> &str {
        self.resource.split(':').next().unwrap_or_default()
    }

    pub(crate) fn with_role(&self, role: Role) -> Claim {
        Claim::new(&*self.resource, role)
    }
}

/// The condition that nodes outside the partition must meet before a node is granted the right to run a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Requires {
    /// Every node outside the partition must have stopped cleanly ([closed](crate::State::Closed)) or been fenced. Only
    /// this setting guarantees that a resource never runs twice.
    Fencing,
    /// Like `Fencing`, but an absent node whose [state is unknown](crate::State::Unknown) is assumed to have stopped
    /// cleanly (`startup-fencing=false`).
    FencingOfKnownNodes,
    /// Absent nodes need not be fenced, but resources that they are known to run still block the request
    /// (`no-quorum-policy=freeze`). A [`Replica`](crate::Replica) grants such a request only if it [is up to
    /// date](crate::Replica::is_current).
    NoKnownClaim,
    /// No condition: absent nodes, and any resources that they may be running, are ignored.
    Nothing,
}

/// A request for permission to run a resource on a node (a [`Claim`]).
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Request {
    /// The node on which the resource is to run.
    pub holder: Holder,
    /// The resource to run, and the role in which to run it.
    pub claim: Claim,
    /// The maximum number of nodes that may run the resource in this role at once; `None` for no limit.
    pub limit: Option<u32>,
    /// The condition that nodes outside the partition must meet before this request is granted.
    pub requires: Requires,
    /// Whether the request is granted only in a quorate partition. [`Table::request`](crate::Table::request) does not
    /// check quorum; its caller must.
    pub needs_quorum: bool,
    pub(crate) migration: Option<Migration>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Migration {
    To(Holder),
    From(Holder),
}

impl Request {
    /// Creates a request with the safest settings: the resource may run on only one node, quorum is required, and
    /// absent nodes must be fenced or cleanly stopped.
    pub fn new(holder: Holder, claim: Claim) -> Request {
        let requires = Requires::Fencing;
        Request { holder, claim, limit: Some(1), requires, needs_quorum: true, migration: None }
    }

    /// Turns this into the request that the source node makes before the `migrate_to` step of a live migration. It also
    /// claims the resource for `target`, and claims [`Role::Migrating`] for the source. The source must release that
    /// role when the agent has exited.
    #[must_use]
    pub fn migrating_to(self, target: Holder) -> Request {
        Request { migration: Some(Migration::To(target)), ..self }
    }

    /// Turns this into the request that the target node makes before the `migrate_from` step of a live migration. The
    /// request is not refused merely because `source` still holds the resource.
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

/// Why a request to run a resource was refused.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The resource may already be running on the maximum number of nodes. Probe the resource on `holder`, or fence
    /// `holder` if it is absent.
    #[error("{} may still be {} on {holder}", claim.resource, claim.role)]
    Held {
        /// One of the nodes that may be running the resource.
        holder: Holder,
        /// The resource and role held by `holder` that conflict with the request.
        claim: Claim,
    },
    /// The given node is outside the partition and may still be running resources. It must be fenced first.
    #[error("node {0} is absent, and has neither shut down cleanly nor been fenced")]
    Unfenced(NodeId),
    /// The node that is to run the resource is outside the partition, or is not in the state that allows starting
    /// resources ([`State::Open`](crate::State::Open)).
    #[error("node {0} has not joined the cluster, or is leaving it")]
    NotOpen(NodeId),
    /// The partition has no quorum.
    #[error("the partition has no quorum")]
    NoQuorum,
    /// The membership changed before the members had agreed on the request. Try again.
    #[error("the membership changed")]
    MembershipChanged,
}
