//! Mutation testing: deliberate bugs that the simulation must detect. They exist only with the feature `mutations`. One
//! is active at a time, and only in the thread that enables it.

/// A deliberate bug that mutation tests enable, to verify that the cluster simulation detects it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    /// The DC keeps scheduling and executing actions after a membership change, before quorum is recalculated.
    ActBeforeVerdict,
    /// Failed fencing counts as successful.
    TrustFailedFencing,
    /// The CIB that the DC chooses in a join replaces a node's CIB only if its version is not lower.
    JoinByVersion,
    /// A restarted node forgets the last quorate version of its CIB.
    ForgetQuorateVersion,
    /// A DC does not detect other DCs.
    IgnoreOtherDc,
    /// A lost node is treated as if it had shut down cleanly.
    ExpectLossOfAll,
    /// A CIB change that is delivered during a CIB sync is missing from the synced CIB.
    ForgetOvertaken,
    /// A change of the CIB is acknowledged before the other nodes have it, in memory or on disk.
    AcknowledgeEarly,
    /// A CIB change is acknowledged before a join has decided which node's CIB the cluster uses.
    AcknowledgeOpen,
    /// Failures are not counted, and unexpected results do not trigger a new transition.
    IgnoreFailures,
    /// A new CIB file replaces the old one before it is synced to disk.
    RenameBeforeSync,
    /// The CIB file is replaced before the change journal for the new file exists.
    ReplaceBeforeJournal,
    /// A record of the CIB journal counts as durable before it is synced to disk.
    JournalNotSynced,
    /// A new CIB file counts as durable before its directory entry is synced to disk.
    DirectoryNotSynced,
    /// A journal record is applied without verifying its digest.
    TrustTornRecord,
    /// A result from an earlier transition confirms the current transition's action with the same
    /// number.
    ConfirmByOldResult,
    /// A transition abort has too low a priority to block any action.
    AbortTooLow,
    /// The DC keeps waiting for fencing that has completed, even in later transitions.
    KeepFencingTokens,
    /// A stop counts as complete as soon as it is sent.
    ConfirmWhenSent,
    /// When a restarted node joins, its operation history from before the restart stays in the CIB.
    JoinWithoutRemoval,
    /// A guest node counts as fenced before its VM or container was probed.
    GuestFencedUnseen,
    /// The scheduler drops the orderings that make actions wait for a stop.
    StartBeforeStop,
    /// The scheduler does not order a promotion after the demotion.
    PromoteBeforeDemote,
    /// The scheduler drops the orderings that make actions wait for fencing.
    StartBeforeFencing,
}

impl Mutation {
    /// All mutations, for tests that enable each in turn.
    pub const ALL: [Mutation; 24] = [
        Mutation::ActBeforeVerdict,
        Mutation::TrustFailedFencing,
        Mutation::JoinByVersion,
        Mutation::ForgetQuorateVersion,
        Mutation::IgnoreOtherDc,
        Mutation::ExpectLossOfAll,
        Mutation::ForgetOvertaken,
        Mutation::AcknowledgeEarly,
        Mutation::AcknowledgeOpen,
        Mutation::IgnoreFailures,
        Mutation::RenameBeforeSync,
        Mutation::ReplaceBeforeJournal,
        Mutation::JournalNotSynced,
        Mutation::DirectoryNotSynced,
        Mutation::TrustTornRecord,
        Mutation::ConfirmByOldResult,
        Mutation::AbortTooLow,
        Mutation::KeepFencingTokens,
        Mutation::ConfirmWhenSent,
        Mutation::JoinWithoutRemoval,
        Mutation::GuestFencedUnseen,
        Mutation::StartBeforeStop,
        Mutation::PromoteBeforeDemote,
        Mutation::StartBeforeFencing,
    ];
}

#[cfg(feature = "mutations")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Mutation>> = const { std::cell::Cell::new(None) };
}

/// Enables a mutation in this thread, or disables the current one with `None`.
#[cfg(feature = "mutations")]
pub fn plant(mutation: Option<Mutation>) {
    PLANTED.set(mutation);
}

/// Whether this mutation is enabled. Always false without the feature `mutations`.
#[cfg(feature = "mutations")]
pub fn planted(mutation: Mutation) -> bool {
    PLANTED.get() == Some(mutation)
}

/// Whether this mutation is enabled. Always false without the feature `mutations`.
#[cfg(not(feature = "mutations"))]
pub const fn planted(_: Mutation) -> bool {
    false
}
