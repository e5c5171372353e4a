//! Why scores in node tables changed; kept only for explanations.

use crate::model::ids::{ColocationId, LocationId, NodeId, ResourceId};
use cib_model::Score;

/// Why a score changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// Entry created from the node's base score in a symmetric cluster.
    Symmetric,
    /// A location constraint (health included).
    Location(LocationId),
    /// `resource-stickiness` on the active node.
    Stickiness,
    /// Unmanaged resources stay where they are.
    NotManaged,
    /// A colocation, this resource being the dependent.
    ColocationWith(ColocationId),
    /// A colocation, this resource being the primary that considers its dependents.
    DependentPreference(ColocationId),
    /// Fail count reached `migration-threshold`.
    FailLimit,
    /// A recorded failure bans the node (failed stop, hard error, `on-fail`).
    Failure,
    /// A probe result that was masked bans the node.
    MaskedProbe,
    /// A ticket that is not granted bans the resource.
    Ticket,
    /// Shutdown lock to another node.
    ShutdownLock,
    /// Another constraint limits discovery, and with it the resource, to other nodes.
    Discovery,
    /// Removed from the configuration.
    Removed,
    /// `target-role=Stopped` or another reason to be stopped.
    TargetRole,
    /// May not run on Pacemaker Remote nodes, or only inside its launcher's guest.
    Nesting,
    /// The node lacks capacity.
    Utilization,
    /// Clone limits: instances per node, in all, or the clone is not allowed there.
    InstanceLimit,
    /// Promotion score.
    Promotion,
    /// Bundle replica rules.
    Bundle,
    /// A tentative assignment of the resource was reverted.
    Undone,
}

/// One change of a score in a resource's node table.
#[derive(Debug, Clone, Copy)]
pub struct Step {
    /// The resource whose table it is.
    pub resource: ResourceId,
    /// The node whose score changes.
    pub node: NodeId,
    /// Score before; `None` when the entry was made.
    pub before: Option<Score>,
    /// The score that the change leads to.
    pub after: Score,
    /// What made the change.
    pub cause: Cause,
}

/// Changes of scores; empty unless switched on.
#[derive(Debug, Clone, Default)]
pub struct ScoreTrace {
    pub enabled: bool,
    /// In the order in which they happened.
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

    /// Forgets what was noted of a table that is emptied.
    pub fn forget(&mut self, resource: ResourceId) {
        if self.enabled {
            self.steps.retain(|step| step.resource != resource);
        }
    }
}
