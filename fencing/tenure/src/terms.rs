//! Which actions need a claim, and which conditions the cluster's policy waives for them.

use serde::{Deserialize, Serialize};

use crate::claim::{Claim, Holder, Request, Requires, Role};

/// An action that may run only with a claim.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GatedAction {
    /// The resource action `start`.
    Start,
    /// The resource action `promote`.
    Promote,
    /// The resource action `migrate_to`, with the name of the target node.
    MigrateTo(String),
    /// The resource action `migrate_from`, with the name of the source node.
    MigrateFrom(String),
}

impl GatedAction {
    /// `None` if the action needs no claim. `parameter` looks up the operation's parameters.
    pub fn of<'p>(
        action: &str,
        parameter: impl Fn(&str) -> Option<&'p str>,
    ) -> Option<GatedAction> {
        let node = |name| parameter(name).unwrap_or_default().to_owned();
        match action {
            "start" => Some(GatedAction::Start),
            "promote" => Some(GatedAction::Promote),
            "migrate_to" => Some(GatedAction::MigrateTo(node("CRM_meta_migrate_target"))),
            "migrate_from" => Some(GatedAction::MigrateFrom(node("CRM_meta_migrate_source"))),
            _ => None,
        }
    }

    /// The role that the action claims.
    pub fn role(&self) -> Role {
        if *self == GatedAction::Promote { Role::Promoted } else { Role::Active }
    }

    /// The request for this action. A migration whose peer `named` does not know counts as a start.
    pub fn request(
        &self,
        holder: Holder,
        resource: &str,
        Terms { limit, requires, needs_quorum }: Terms,
        named: impl Fn(&str) -> Option<Holder>,
    ) -> Request {
        use crate::claim::Migration::{From, To};
        let migration = match self {
            GatedAction::Start | GatedAction::Promote => None,
            GatedAction::MigrateTo(target) => named(target).map(To),
            GatedAction::MigrateFrom(source) => named(source).map(From),
        };
        let claim = Claim::new(resource, self.role());
        Request { holder, claim, limit, requires, needs_quorum, migration }
    }
}

/// The conditions under which a claim is granted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Terms {
    /// How many nodes may hold the claim at once; `None` for no limit.
    pub limit: Option<u32>,
    /// What must be true of absent nodes.
    pub requires: Requires,
    /// Whether the partition must have quorum.
    pub needs_quorum: bool,
}

impl Terms {
    /// For an action that arrived without terms.
    pub const STRICTEST: Terms =
        Terms { limit: Some(1), requires: Requires::Fencing, needs_quorum: true };

    /// The terms after [`Remedy::Waive`](crate::remedy::Remedy::Waive). Stricter ones are unchanged.
    #[must_use]
    pub fn waived(self) -> Terms {
        Terms { limit: self.limit.filter(|_| self.requires != Requires::Nothing), ..self }
    }
}

/// The configuration of one resource, as far as it concerns claims.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Policy {
    /// `None` for an anonymous clone.
    pub max_active: Option<u32>,
    /// `promoted-max`.
    pub max_promoted: u32,
    /// False with `requires=nothing` or `no-quorum-policy=ignore`.
    pub needs_quorum: bool,
    /// False if `requires` is `quorum` or `nothing`, or fencing is disabled.
    pub needs_fencing: bool,
    /// `startup-fencing`.
    pub startup_fencing: bool,
    /// The highest role in which a partition without quorum recovers the resource: `Promoted` under
    /// `no-quorum-policy=freeze`, and `Active` for a promotable clone under `demote`.
    pub kept_without_quorum: Option<Role>,
}

impl Policy {
    /// The defaults for a primitive.
    pub const DEFAULT: Policy = Policy {
        max_active: Some(1),
        max_promoted: 1,
        needs_quorum: true,
        needs_fencing: true,
        startup_fencing: true,
        kept_without_quorum: None,
    };

    /// The terms for an action that was scheduled with or without quorum.
    pub fn terms(&self, role: Role, is_quorate: bool) -> Terms {
        let is_frozen = !is_quorate && Some(role) <= self.kept_without_quorum;
        let requires = match (self.needs_fencing, self.startup_fencing) {
            (false, _) => Requires::Nothing,
            // A frozen partition cannot fence, but must not restart a resource that has migrated out of it.
            _ if is_frozen => Requires::NoKnownClaim,
            (true, true) => Requires::Fencing,
            (true, false) => Requires::FencingOfKnownNodes,
        };
        let limit = if role == Role::Promoted { Some(self.max_promoted) } else { self.max_active };
        Terms { limit, requires, needs_quorum: self.needs_quorum && !is_frozen }
    }
}
