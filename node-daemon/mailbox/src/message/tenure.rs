//! Messages about tenures and claims. Messaging has this node's [`cluster_tenure::Replica`].

use cluster_tenure::{Claim, Refusal, Requires, Role, Stamp, State, Summary, Ticket};
use serde::{Deserialize, Serialize};

use super::{Body, ExecutorPlace, Extension};
use crate::{NodeId, Outputs, Room};

/// What the configuration requires for the claim of one action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// The most holders; `None` for any number.
    pub limit: Option<u32>,
    /// What is required of absent nodes.
    pub requires: Requires,
    /// Whether the partition must have quorum.
    pub needs_quorum: bool,
}

impl Terms {
    /// For an action that came without terms.
    pub const STRICTEST: Terms =
        Terms { limit: Some(1), requires: Requires::Fencing, needs_quorum: true };
}

/// An action that needs a claim.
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
    /// The role that it claims.
    pub fn role(&self) -> Role {
        if *self == GatedAction::Promote { Role::Promoted } else { Role::Active }
    }
}

/// To messaging, from a subsystem of its node.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TenureRequest {
    /// Answered with [`TenureEvent::Decided`].
    Claim {
        /// The action's transition key.
        key: String,
        /// Where it is to run.
        place: ExecutorPlace,
        /// Id of its resource.
        resource: String,
        /// What it does.
        action: GatedAction,
        /// What its claim requires.
        terms: Terms,
    },
    /// What the result of an operation shows.
    Result {
        /// Where it ran.
        place: ExecutorPlace,
        /// Id of its resource.
        resource: String,
        /// The roles that the resource has.
        observed: Vec<Role>,
        /// The roles that it does not have.
        released: Vec<Role>,
        /// The last [`TenureEvent::Progress`] before the operation was queued.
        began: Stamp,
    },
    /// A `migrate_to` has succeeded.
    Arrived {
        /// Name of its target.
        target: String,
        /// Id of its resource.
        resource: String,
    },
    /// A remote node is a guest in a resource, or is none.
    Machine {
        /// Name of the remote node.
        remote: String,
        /// Id of the resource.
        machine: Option<String>,
    },
    /// Open this node's tenure.
    Open,
    /// Close this node's tenure.
    Close {
        /// Leave it open if the node holds a claim.
        only_if_idle: bool,
    },
    /// A fence operation succeeded.
    Fenced(Ticket),
    /// Open or close the tenure of a node that has no replica.
    Vouch {
        /// That node.
        node: NodeId,
        /// Whether it may run resources.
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

/// From messaging.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TenureEvent {
    /// To the controller and the fencer, when they start and at each change.
    Tenures(Summary),
    /// To the executor, when it starts and when a claim changes that it may release.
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
    /// Its tenure, and whether it is in the ring; `None` for a remote node.
    pub tenure: Option<(State, bool)>,
    /// What it holds.
    pub claims: Vec<Claim>,
}

impl TenureRequest {
    /// Sends it. Messaging takes what is addressed to its own kind in every wiring that carries messages between nodes.
    pub fn send(self, out: &mut Outputs) {
        out.all(Room::Messaging, Extension::TenureRequest(self));
    }
}

impl From<TenureEvent> for Body {
    fn from(event: TenureEvent) -> Body {
        Extension::TenureEvent(event).into()
    }
}
