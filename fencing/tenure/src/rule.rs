//! The safety rules by name. With the feature `mutations`, a test can remove one for its thread.

/// A rule without which a resource can run twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rule {
    /// No grant while an open tenure is absent.
    Barrier,
    /// An unknown tenure counts as open.
    UnknownIsOpen,
    /// No grant beyond the limit of holders.
    Exclusion,
    /// No grant without quorum.
    Quorum,
    /// Quorum counts only once a message sent with quorum has been agreed, which proves that all members were still
    /// alive.
    ConfirmQuorum,
    /// A replica becomes current only with quorum.
    CurrentNeedsQuorum,
    /// A message counts as agreed only if all members are known to have it.
    Stable,
    /// A fence result closes only the tenure that was current when it was requested.
    FenceByTenure,
    /// Members exchange what they know of absent nodes and remote nodes.
    Merge,
    /// A node reasserts its stored claims after a restart.
    Restore,
    /// A replica that is not current forgets closed tenures in each new view.
    ForgetInNewView,
    /// A replica that is not current forgets closed tenures when its view gains quorum.
    ForgetWithQuorum,
    /// Forgetting also voids the tickets of pending fence operations.
    ForgetTickets,
    /// A replica whose own tenure ends is no longer current.
    CloseEndsCurrent,
    /// A replica is no longer current when a view ends before its close is agreed.
    PendingCloseEndsCurrent,
    /// A result from before the present view releases no claim of a remote node.
    RemoteResultsInView,
    /// A result releases no claim that was granted after its operation began.
    ReleaseInOrder,
    /// The target of a migration keeps its claim while the migration may be in flight.
    KeepInbound,
    /// A migration begins only when its target has stored the claim.
    TargetAccepts,
    /// The claims of a migration are granted again when its target accepts.
    GrantOnAccept,
}

#[cfg(feature = "mutations")]
thread_local! {
    static REMOVED: std::cell::Cell<Option<Rule>> = const { std::cell::Cell::new(None) };
}

impl Rule {
    /// All rules.
    pub const ALL: [Rule; 20] = [
        Rule::Barrier,
        Rule::UnknownIsOpen,
        Rule::Exclusion,
        Rule::Quorum,
        Rule::ConfirmQuorum,
        Rule::CurrentNeedsQuorum,
        Rule::Stable,
        Rule::FenceByTenure,
        Rule::Merge,
        Rule::Restore,
        Rule::ForgetInNewView,
        Rule::ForgetWithQuorum,
        Rule::ForgetTickets,
        Rule::CloseEndsCurrent,
        Rule::PendingCloseEndsCurrent,
        Rule::RemoteResultsInView,
        Rule::ReleaseInOrder,
        Rule::KeepInbound,
        Rule::TargetAccepts,
        Rule::GrantOnAccept,
    ];

    /// Removes one rule for this thread, or none.
    #[cfg(feature = "mutations")]
    pub fn remove(rule: Option<Rule>) {
        REMOVED.set(rule);
    }

    #[cfg(feature = "mutations")]
    pub(crate) fn applies(self) -> bool {
        REMOVED.get() != Some(self)
    }

    #[cfg(not(feature = "mutations"))]
    pub(crate) const fn applies(self) -> bool {
        true
    }
}
