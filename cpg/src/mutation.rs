//! Deliberate protocol bugs for mutation testing, which show that the simulation would detect them. They can be enabled
//! only with the `mutations` feature.

/// A deliberate protocol bug for mutation testing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    /// The transitional configuration change is not delivered to the application.
    SkipTransitional,
    /// A retransmission request is removed from the token although the packet was not resent.
    ForgetRetransmit,
    /// Messages with the safe guarantee are delivered as if they only required agreed order.
    SafeAtOnce,
    /// Packets are freed after one token visit shows that all members have them, instead of after two.
    ReleaseEarly,
    /// A node finishes recovery and installs the new ring without waiting for the other members.
    InstallEarly,
    /// After a gap, old-ring packets from nodes that are not in the new ring are delivered too.
    DeliverPastGap,
    /// The node that forms a new ring reuses the previous ring's sequence number.
    ReuseRingSequence,
    /// An old token is accepted again.
    AcceptOldToken,
    /// Group membership lists collected during an interrupted group synchronisation are kept instead of discarded.
    KeepJoinLists,
    /// Retransmission is requested for packets that their originator may not have sent yet.
    AskTooEarly,
    /// A node sends more during one token visit than flow control allows.
    OverdrawVisit,
    /// During recovery, a node does not resend an old-ring packet that other members are missing.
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
