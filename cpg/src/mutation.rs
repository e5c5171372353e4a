//! Deliberate protocol bugs for mutation testing, which show that the simulation would detect them. They can be enabled
//! only with the `mutations` feature.

/// A deliberate protocol bug for mutation testing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    /// The transitional configuration is not delivered.
    SkipTransitional,
    /// A requested packet is struck off the token's list without being sent.
    ForgetRetransmit,
    /// Safe messages are delivered as agreed.
    SafeAtOnce,
    /// Packets are released when one visit of the token shows them as received.
    ReleaseEarly,
    /// Recovery installs the ring without waiting for the others.
    InstallEarly,
    /// After a gap, old-ring packets from nodes that are not in the new ring are delivered too.
    DeliverPastGap,
    /// The representative re-uses the sequence of the ring before.
    ReuseRingSequence,
    /// An old token is accepted again.
    AcceptOldToken,
    /// Join lists of an aborted synchronisation are kept.
    KeepJoinLists,
    /// Retransmission is requested for packets that their originator may not have sent yet.
    AskTooEarly,
    /// A node sends more during one token visit than flow control allows.
    OverdrawVisit,
    /// A packet missing in recovery is not re-originated by its holder.
    ForgetRecovery,
    /// A node that stalled while holding the token continues in its old ring.
    TrustOldRing,
}

impl Mutation {
    /// Every mutation, for tests that try them all.
    pub const ALL: [Mutation; 13] = [
        Mutation::SkipTransitional,
        Mutation::ForgetRetransmit,
        Mutation::SafeAtOnce,
        Mutation::ReleaseEarly,
        Mutation::InstallEarly,
        Mutation::DeliverPastGap,
        Mutation::ReuseRingSequence,
        Mutation::AcceptOldToken,
        Mutation::KeepJoinLists,
        Mutation::AskTooEarly,
        Mutation::OverdrawVisit,
        Mutation::ForgetRecovery,
        Mutation::TrustOldRing,
    ];
}
