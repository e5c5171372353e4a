//! Planted mistakes: the simulation is trusted because it finds them. They exist only with the feature
//! `mutations`, one at a time and for the thread that plants it.

/// A mistake that tests plant, to see that they find it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    /// A DC goes on planning and acting between a change of the ring and the verdict of the votes on it.
    ActBeforeVerdict,
    /// Fencing that failed counts as success.
    TrustFailedFencing,
    /// The joined CIB replaces another one only if its version is not lower.
    JoinByVersion,
    /// A node that comes back does not know in which ring its CIB was the cluster's.
    ForgetCertificate,
    /// A DC does not look for others.
    IgnoreOtherDc,
    /// A node that is lost is taken for one that left in order.
    ExpectLossOfAll,
    /// A change that is ordered while a CIB is on its way to all is not in what comes out.
    ForgetOvertaken,
    /// A change of the CIB is acknowledged before the other nodes have it.
    AcknowledgeEarly,
    /// A change of the CIB is acknowledged before a join has settled whose CIB the cluster has.
    AcknowledgeOpen,
    /// Failures are not counted, and no result that is not as expected makes the DC plan anew.
    IgnoreFailures,
}

impl Mutation {
    /// Every mistake, for tests that plant them all.
    pub const ALL: [Mutation; 10] = [
        Mutation::ActBeforeVerdict,
        Mutation::TrustFailedFencing,
        Mutation::JoinByVersion,
        Mutation::ForgetCertificate,
        Mutation::IgnoreOtherDc,
        Mutation::ExpectLossOfAll,
        Mutation::ForgetOvertaken,
        Mutation::AcknowledgeEarly,
        Mutation::AcknowledgeOpen,
        Mutation::IgnoreFailures,
    ];
}

#[cfg(feature = "mutations")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Mutation>> = const { std::cell::Cell::new(None) };
}

/// Plants a mistake in this thread, or takes the planted one away.
#[cfg(feature = "mutations")]
pub fn plant(mutation: Option<Mutation>) {
    PLANTED.set(mutation);
}

/// Whether this mistake is planted. Never without the feature.
#[cfg(feature = "mutations")]
pub fn planted(mutation: Mutation) -> bool {
    PLANTED.get() == Some(mutation)
}

/// Whether this mistake is planted. Never without the feature.
#[cfg(not(feature = "mutations"))]
pub const fn planted(_: Mutation) -> bool {
    false
}

/// More such mistakes. Unlike [`Mutation`], which programs may match exhaustively, this list can grow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mistake {
    /// A new CIB file takes the place of the old one before it is synced.
    RenameBeforeSync,
    /// The CIB is replaced before its journal exists.
    ReplaceBeforeJournal,
    /// A record of the journal counts as durable before it is synced.
    JournalNotSynced,
    /// A new CIB file counts as durable before its name is synced.
    DirectoryNotSynced,
    /// A record of the journal is applied whatever its digest says.
    TrustTornRecord,
    /// The result of an earlier transition confirms the action of the same number.
    ConfirmByOldResult,
    /// An abort has a priority that holds nothing back.
    AbortTooLow,
    /// The DC goes on waiting for fencing that has ended, also in later transitions.
    KeepFencingTokens,
    /// A stop counts as done as soon as it is ordered.
    ConfirmWhenSent,
    /// At a join, what a node ran before it was restarted stays in the CIB.
    JoinWithoutRemoval,
    /// A guest node counts as fenced before its machine was looked for.
    GuestFencedUnseen,
    /// The scheduler orders nothing after a stop.
    StartBeforeStop,
    /// The scheduler does not order a promotion after the demotion.
    PromoteBeforeDemote,
    /// The scheduler orders nothing after fencing.
    StartBeforeFencing,
}

thread_local! {
    static MISTAKE: std::cell::Cell<Option<Mistake>> = const { std::cell::Cell::new(None) };
}

impl Mistake {
    /// Every mistake, for tests that plant them all.
    pub const ALL: &[Mistake] = &[
        Mistake::RenameBeforeSync,
        Mistake::ReplaceBeforeJournal,
        Mistake::JournalNotSynced,
        Mistake::DirectoryNotSynced,
        Mistake::TrustTornRecord,
        Mistake::ConfirmByOldResult,
        Mistake::AbortTooLow,
        Mistake::KeepFencingTokens,
        Mistake::ConfirmWhenSent,
        Mistake::JoinWithoutRemoval,
        Mistake::GuestFencedUnseen,
        Mistake::StartBeforeStop,
        Mistake::PromoteBeforeDemote,
        Mistake::StartBeforeFencing,
    ];

    /// Plants a mistake in this thread, or takes the planted one away.
    #[cfg(feature = "mutations")]
    pub fn plant(mistake: Option<Mistake>) {
        MISTAKE.set(mistake);
    }

    /// Whether this mistake is planted. Never without the feature.
    #[inline]
    pub fn is_planted(self) -> bool {
        cfg!(feature = "mutations") && MISTAKE.get() == Some(self)
    }
}
