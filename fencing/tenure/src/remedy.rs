//! What resolves a refusal.

use crate::claim::{Holder, Refusal, Requires, Role};

/// How the cluster can reach a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Presence {
    /// It runs operations.
    Online,
    /// It runs none, but may do so soon: a member that has not joined, or a remote node without a connection.
    Pending,
    /// It is outside the partition.
    Absent,
    /// Neither the node list nor the CIB names it. That removal counts as an administrator's confirmation.
    Removed,
}

/// What to do about [the cause](Refusal::cause) of a refusal before the next attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remedy {
    /// Nothing.
    Wait,
    /// Probe the resource there, which releases the claim or corrects the operation history.
    Probe,
    /// Fence it.
    Fence,
    /// Close its tenure and revoke its claims.
    Forget,
    /// Leave its claim, and repeat the request with [`Terms::waived`](crate::terms::Terms::waived).
    Waive,
}

impl Refusal {
    /// The other node that has caused the refusal.
    pub fn cause(&self) -> Option<Holder> {
        match self {
            Refusal::Held { holder, .. } => Some(holder.clone()),
            Refusal::Unfenced(node) => Some(Holder::Node(*node)),
            _ => None,
        }
    }

    /// The remedy, given the presence of the cause. `is_overdue` means that waiting and probing have not helped.
    pub fn remedy(&self, requires: Requires, presence: Presence, is_overdue: bool) -> Remedy {
        let (is_remote, role) = match self {
            Refusal::Held { holder, claim } => {
                (matches!(holder, Holder::Remote(_)), Some(claim.role))
            }
            _ => (false, None),
        };
        match (presence, requires) {
            (Presence::Online, _) if role.is_none() => Remedy::Wait,
            // The probes fail, and no fencing will follow. A migration ends by itself.
            (Presence::Online, Requires::Nothing)
                if is_overdue && role != Some(Role::Migrating) =>
            {
                Remedy::Waive
            }
            (Presence::Online, _) => Remedy::Probe,
            (_, Requires::NoKnownClaim) => Remedy::Wait,
            (Presence::Removed, _) => Remedy::Forget,
            (Presence::Pending, Requires::Nothing) if is_remote => Remedy::Waive,
            (Presence::Pending, _) if !is_overdue => Remedy::Wait,
            (_, Requires::Nothing) => Remedy::Waive,
            _ => Remedy::Fence,
        }
    }
}
