//! The Totem membership protocol: agreeing on the members of the next ring (gather) and confirming it (commit).

mod admission;
mod audience;
mod candidates;
mod commit;
mod gather;
mod merge;

pub(crate) use admission::Admission;
pub(crate) use candidates::{Candidates, JoinEffect};
pub(crate) use commit::Commit;
pub(crate) use gather::{Gather, GatherStep};
pub(crate) use merge::MergeWatch;

/// Why a node entered the gather phase, either leaving its ring or restarting the formation of one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs)]
pub(crate) enum Reason {
    ConsensusTimeout = 0,
    TokenLost = 2,
    ConsensusExpired = 3,
    TokenLostInCommit = 4,
    TokenLostInRecovery = 5,
    FailedToReceive = 6,
    MergeDuringOperational = 9,
    MergeDuringJoin = 11,
    JoinDuringOperational = 12,
    JoinDuringCommit = 13,
    JoinDuringRecovery = 14,
    InterfaceChange = 15,
}

impl Reason {
    /// Whether it is the end of an attempt to form a ring.
    pub(crate) const fn is_failed_attempt(self) -> bool {
        matches!(
            self,
            Reason::ConsensusTimeout
                | Reason::ConsensusExpired
                | Reason::TokenLostInCommit
                | Reason::TokenLostInRecovery
        )
    }

    /// The text that corosync logs for this reason.
    pub const fn text(self) -> &'static str {
        match self {
            Reason::ConsensusTimeout => "consensus timeout",
            Reason::TokenLost => "The token was lost in the OPERATIONAL state.",
            Reason::ConsensusExpired => "The consensus timeout expired.",
            Reason::TokenLostInCommit => "The token was lost in the COMMIT state.",
            Reason::TokenLostInRecovery => "The token was lost in the RECOVERY state.",
            Reason::FailedToReceive => "failed to receive",
            Reason::MergeDuringOperational => "merge during operational state",
            Reason::MergeDuringJoin => "merge during join",
            Reason::JoinDuringOperational => "join during operational state",
            Reason::JoinDuringCommit => "join during commit state",
            Reason::JoinDuringRecovery => "join during recovery",
            Reason::InterfaceChange => "interface change",
        }
    }
}
