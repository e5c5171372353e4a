//! Records why each resource's node scores changed. Enabled only for explanations.

use crate::model::ids::{ColocationId, LocationId, NodeId, ResourceId};
use cib_model::Score;

/// Why a score changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The initial score, taken from the node's base score in a symmetric cluster.
    Symmetric,
    /// A location constraint, including the implicit ones for node health.
    Location(LocationId),
    /// `resource-stickiness` on the node where the resource is active.
    Stickiness,
    /// Unmanaged resources stay where they are.
    NotManaged,
    /// A colocation in which this resource is the dependent.
    ColocationWith(ColocationId),
    /// The node preferences of a dependent resource, applied to this resource as the colocation's primary.
    DependentPreference(ColocationId),
    /// Fail count reached `migration-threshold`.
    FailLimit,
    /// This primitive keeps failing on the node, and self-healing has found a better one.
    DefaultThreshold(ResourceId),
    /// A recorded failure bans the node (failed stop, hard error, `on-fail`).
    Failure,
    /// A probe found the agent or one of its dependencies missing, which bans the resource from the node.
    MaskedProbe,
    /// A ticket that is not granted bans the resource.
    Ticket,
    /// `shutdown-lock` has locked the resource to another node.
    ShutdownLock,
    /// A constraint with `resource-discovery=exclusive` limits the resource to other nodes.
    Discovery,
    /// The resource was removed from the configuration.
    Removed,
    /// `target-role=Stopped` or another reason to be stopped.
    TargetRole,
    /// The resource may not run on Pacemaker Remote nodes, or may run only on the guest node of its container resource.
    Nesting,
    /// The node lacks capacity.
    Utilization,
    /// The clone has reached `clone-node-max` or `clone-max`, or is not allowed on the node.
    InstanceLimit,
    /// The instance's promotion score was added to its node score.
    Promotion,
    /// The implicit placement rules for a bundle's replicas.
    Bundle,
    /// A tentative assignment of the resource was reverted.
    Undone,
}

/// One change of a resource's score on one node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Step {
    /// The resource whose score changed.
    pub resource: ResourceId,
    /// The node whose score changes.
    pub node: NodeId,
    /// The score before the change; `None` if this is the initial score.
    pub before: Option<Score>,
    /// The score after the change.
    pub after: Score,
    /// The cause of the score change.
    pub cause: Cause,
}

/// A log of all node score changes; empty unless explanations are enabled.
#[derive(Debug, Clone, Default)]
pub(crate) struct ScoreTrace {
    pub enabled: bool,
    /// The score changes, in the order in which they happened.
    pub steps: Vec<Step>,
}

impl ScoreTrace {
    /// Records one change of a score.
    pub fn note(
        &mut self,
        resource: ResourceId,
        node: NodeId,
        before: Option<Score>,
        after: Score,
        cause: Cause,
    ) {
        if self.enabled {
            self.steps.push(Step { resource, node, before, after, cause });
        }
    }

    /// Discards the recorded score changes of a resource whose node scores are being cleared.
    pub fn forget(&mut self, resource: ResourceId) {
        if self.enabled {
            self.steps.retain(|step| step.resource != resource);
        }
    }
}
