//! Messages about tenures and claims. A tenure is the period in which a node may be running resources; a claim is the
//! cluster's permission to run a resource on a node. The messaging subsystem holds this node's
//! [`cluster_tenure::Replica`].

use cluster_tenure::{Claim, Refusal, Requires, Role, Stamp, State, Summary, Ticket};
use serde::{Deserialize, Serialize};

use super::{Body, ExecutorPlace, Extension};
use crate::{NodeId, Outputs, Room};

/// The conditions, derived from the configuration, under which an action is granted its claim on a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// The maximum number of nodes that may hold the claim; `None` for no limit.
    pub limit: Option<u32>,
    /// The condition that absent nodes must meet, such as having been fenced.
    pub requires: Requires,
    /// Whether the partition must have quorum.
    pub needs_quorum: bool,
}

impl Terms {
    /// The strictest terms, used for an action that arrived without any.
    pub const STRICTEST: Terms =
        Terms { limit: Some(1), requires: Requires::Fencing, needs_quorum: true };
}

/// An action that may run only after the cluster has granted a claim on its resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GatedAction {
    /// `start`
    Start,
    /// `promote`
    Promote,
    /// `migrate_to`, with the name of the target.
    MigrateTo(String),
    /// `migrate_from`, with the name of the source.
    MigrateFrom(String),
}

impl GatedAction {
    /// The resource role that the action claims.
    pub fn role(&self) -> Role {
        if *self == GatedAction::Promote { Role::Promoted } else { Role::Active }
    }
}

/// A request about tenures or claims, from a local subsystem to messaging.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TenureRequest {
    /// Request a claim for an action. Answered with [`TenureEvent::Decided`].
    Claim {
        /// The action's transition key.
        key: String,
        /// The node on which the action is to run.
        place: ExecutorPlace,
        /// Id of the action's resource.
        resource: String,
        /// The action.
        action: GatedAction,
        /// The conditions for granting the claim.
        terms: Terms,
    },
    /// Report the resource roles that an operation's result confirms or rules out.
    Result {
        /// The node on which the operation ran.
        place: ExecutorPlace,
        /// Id of the action's resource.
        resource: String,
        /// The roles that the resource has.
        observed: Vec<Role>,
        /// The roles that the resource does not have, whose claims are released.
        released: Vec<Role>,
        /// The last [`TenureEvent::Progress`] before the operation was queued.
        began: Stamp,
    },
    /// A `migrate_to` has succeeded.
    Arrived {
        /// Name of its target.
        target: String,
        /// Id of the action's resource.
        resource: String,
    },
    /// Record which resource, if any, hosts a remote node as its guest.
    Machine {
        /// Name of the remote node.
        remote: String,
        /// Id of the VM or container resource; `None` if the node is not a guest node.
        machine: Option<String>,
    },
    /// Open this node's tenure: from now on it may be running resources.
    Open,
    /// Close this node's tenure: it no longer runs resources.
    Close {
        /// Leave it open if the node holds a claim.
        only_if_idle: bool,
    },
    /// A fence operation succeeded.
    Fenced(Ticket),
    /// Open or close the tenure on behalf of a node that has no replica of its own.
    Vouch {
        /// Id of the node.
        node: NodeId,
        /// Whether the node may run resources.
        is_open: bool,
    },
    /// Remove the claims of a node on a resource.
    Revoke {
        /// Name of the node.
        node: String,
        /// Id of the resource.
        resource: String,
    },
    /// Answered with [`TenureEvent::Synced`] once all earlier changes of this node are applied and reported.
    Sync(u64),
    /// Answered with [`TenureEvent::Listing`].
    List,
}

/// An event about tenures or claims, from messaging to a local subsystem.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TenureEvent {
    /// The tenures of all nodes. Sent to the controller and the fencer when they start and on each change.
    Tenures(Summary),
    /// The current position in the history of claims. Sent to the executor when it starts, and when a claim that it may
    /// release changes.
    Progress(Stamp),
    /// The answer to [`TenureRequest::Claim`].
    Decided {
        /// The action's transition key.
        key: String,
        /// `None` if the claim is granted.
        refusal: Option<Refusal>,
    },
    /// The answer to [`TenureRequest::Sync`].
    Synced(u64),
    /// The answer to [`TenureRequest::List`].
    Listing(Listing),
}

/// All tenures and claims as one node has them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Listing {
    /// Members of an older release. While there are any, claims are not enforced.
    pub not_upgraded: Vec<String>,
    /// All configured nodes, and the remote nodes that hold claims.
    pub holders: Vec<HolderListing>,
}

/// One node of a [`Listing`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct HolderListing {
    /// Name of the node.
    pub name: String,
    /// The state of the node's tenure, and whether the node is a member; `None` for a remote node.
    pub tenure: Option<(State, bool)>,
    /// The claims that the node holds.
    pub claims: Vec<Claim>,
}

impl TenureRequest {
    /// Sends this request to the local messaging subsystem.
    pub fn send(self, out: &mut Outputs) {
        out.all(Room::Messaging, Extension::TenureRequest(self));
    }
}

impl From<TenureEvent> for Body {
    fn from(event: TenureEvent) -> Body {
        Extension::TenureEvent(event).into()
    }
}
