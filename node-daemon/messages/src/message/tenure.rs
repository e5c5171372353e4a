//! Messages about tenures and claims. A tenure is the period in which a node may be running resources; a claim is the
//! cluster's permission to run a resource on a node. The messaging subsystem holds this node's
//! [`cluster_tenure::Replica`].

use cluster_tenure::{Claim, Holder, Role, Stamp, State, Ticket};
use serde::{Deserialize, Serialize};

use super::{ExecutorPlace, ToMessaging};
use crate::{NodeId, NodeName, Outputs};

pub use cluster_tenure::terms::{GatedAction, Terms};

/// The first cluster node of this name, or else a remote node. A cluster node without a name goes by its id, which no
/// remote node can be named.
pub fn holder_named<'n>(mut nodes: impl Iterator<Item = &'n NodeName>, name: &str) -> Holder {
    let node = nodes.find(|node| node.name.eq_ignore_ascii_case(name)).map(|node| node.id);
    node.or_else(|| name.parse().ok()).map_or_else(|| Holder::Remote(name.to_owned()), Holder::Node)
}

/// A request from a local subsystem to the messaging subsystem about tenures and claims.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum TenureRequest {
    /// Request a claim for an action. Answered with `ToExecutor::Decided`.
    Claim {
        /// The action's transition key.
        key: String,
        /// The node on which the action is to run.
        place: ExecutorPlace,
        /// Id of the action's resource.
        resource: String,
        /// The resource action that needs permission to run.
        action: GatedAction,
        /// The conditions under which the cluster grants the claim.
        terms: Terms,
    },
    /// Report which roles a resource has and does not have, according to an operation's result, so that the claims can
    /// be updated.
    Result {
        /// The node on which the operation ran.
        place: ExecutorPlace,
        /// Id of the action's resource.
        resource: String,
        /// The roles in which the operation found or left the resource on this node.
        observed: Vec<Role>,
        /// The roles that the resource does not have on this node. The node's claims for these roles are released.
        released: Vec<Role>,
        /// The position in the history of claims when the operation was queued, from the last `ToExecutor::Progress`
        /// before that.
        began: Stamp,
    },
    /// Report that the `migrate_to` action of a live migration has succeeded.
    Arrived {
        /// The name of the migration's target node.
        target: String,
        /// Id of the action's resource.
        resource: String,
    },
    /// Record which VM or container resource, if any, hosts a Pacemaker Remote node as a guest node.
    Machine {
        /// Name of the remote node.
        remote: String,
        /// Id of the VM or container resource; `None` if the node is not a guest node.
        machine: Option<String>,
    },
    /// Record that this node may be running resources from now on. This opens its tenure, which lasts until it is
    /// closed or the node is fenced.
    Open,
    /// Record that this node no longer runs resources. This closes its tenure, so it can leave without being fenced.
    Close {
        /// If true, the node's tenure stays open while the node still holds a claim for any resource.
        only_if_idle: bool,
    },
    /// Report that fencing succeeded. The ticket identifies the target's tenure, which this ends.
    Fenced(Ticket),
    /// Open or close the tenure of an absent node.
    Vouch {
        /// Id of the node.
        node: NodeId,
        /// Whether the node may run resources.
        is_open: bool,
    },
    /// Forcibly release a node's claims to run a resource.
    Revoke {
        /// Name of the node.
        node: String,
        /// Id of the resource.
        resource: String,
    },
    /// A barrier, answered with `Synced` once all of this node's earlier requests to change tenures and
    /// claims are applied and reported.
    Sync(u64),
    /// Holds a position in the encoding.
    Reserved,
    /// Follows [`TenureRequest::Fenced`] if that was an administrator's confirmation.
    Confirmed(Ticket),
    /// Report that an absent node was purged with `crm_node --remove`.
    Purge(NodeId),
}

/// Whether a node may be running resources, and which ones it is permitted to run.
#[derive(Debug, Clone)]
pub struct HolderListing {
    /// Name of the node.
    pub name: String,
    /// The state of the node's tenure, and whether the node is a cluster member; `None` for a Pacemaker Remote node.
    pub tenure: Option<(State, bool)>,
    /// The node's claims: its permissions to run resources.
    pub claims: Vec<Claim>,
}

impl TenureRequest {
    /// Sends this request to the local messaging subsystem.
    pub fn send(self, out: &mut Outputs) {
        out.send(ToMessaging::Tenure(self));
    }
}
