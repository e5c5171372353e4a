//! Deliberate bugs for mutation testing, which show that the simulation and the state explorer would detect them.
//! Without the `mutations` feature every switch is the constant `false`.

/// A deliberate bug for mutation testing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutation {
    /// The votes of the member with the lowest node id are counted twice.
    CountAVoteTwice,
    /// Quorum requires at least half of the votes instead of more than half.
    HalfIsEnough,
    /// The tie-breaker always favours the local partition.
    EitherHalfBreaksTheTie,
    /// Members keep the quorum state of their old ring, however few of its members remain.
    TrustOldVerdicts,
    /// `wait_for_all` is satisfied by a majority instead of all nodes.
    StopWaitingAtMajority,
    /// The new ring's quorum state is announced before all members have reported.
    ActivateEarly,
    /// A quorum device vote that was given for a different ring is accepted.
    AcceptStaleDeviceAnswer,
    /// `last_man_standing` lowers the expected votes when the local timer fires, instead of when the ordered message is
    /// delivered.
    RebaseOutOfOrder,
    /// A request is applied before it is validated.
    ApplyBeforeCheck,
    /// The arbiter grants the quorum device's votes to one partition before the other has confirmed giving them up.
    GrantUnconfirmed,
    /// The validity period of the arbiter's vote is counted from the arrival of its heartbeat reply, instead of from
    /// when the heartbeat was sent.
    LateAnswerExtendsLease,
    /// Half of the voters suffice to win an election.
    WinWithHalf,
    /// Nodes disagree on whether the newer or the older version wins an election.
    NewerVersionWinsToo,
}

/// Every mutation, for tests that try them all.
pub const ALL: [Mutation; 13] = [
    Mutation::CountAVoteTwice,
    Mutation::HalfIsEnough,
    Mutation::EitherHalfBreaksTheTie,
    Mutation::TrustOldVerdicts,
    Mutation::StopWaitingAtMajority,
    Mutation::ActivateEarly,
    Mutation::AcceptStaleDeviceAnswer,
    Mutation::RebaseOutOfOrder,
    Mutation::ApplyBeforeCheck,
    Mutation::GrantUnconfirmed,
    Mutation::LateAnswerExtendsLease,
    Mutation::WinWithHalf,
    Mutation::NewerVersionWinsToo,
];

#[cfg(feature = "mutations")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Mutation>> = const { std::cell::Cell::new(None) };
}

/// Enables one mutation, or none, for the state machines that run on this thread.
#[cfg(feature = "mutations")]
pub fn plant(mutation: Option<Mutation>) {
    PLANTED.set(mutation);
}

/// Whether this mistake is planted.
#[cfg(feature = "mutations")]
pub(crate) fn planted(mutation: Mutation) -> bool {
    PLANTED.get() == Some(mutation)
}

#[cfg(not(feature = "mutations"))]
pub(crate) const fn planted(_: Mutation) -> bool {
    false
}
