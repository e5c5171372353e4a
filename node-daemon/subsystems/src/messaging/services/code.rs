//! The result codes of corosync's client libraries.

use cpg::group::Refusal as GroupRefusal;
use quorum::votes::Refusal as VotesRefusal;

/// The result of a request. The numbers are those of corosync's `cs_error_t`.
#[doc(alias = "cs_error_t")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Code {
    /// The request was carried out.
    Ok = 1,
    /// The request cannot be served now; retry later.
    TryAgain = 6,
    /// A parameter of the request is invalid.
    InvalidParam = 7,
    /// The daemon has no memory for the request.
    NoMemory = 8,
    /// There is no iterator or tracker with this number.
    BadHandle = 9,
    /// A conflicting operation is in progress.
    Busy = 10,
    /// Permission denied.
    Access = 11,
    /// The requested object does not exist.
    NotExist = 12,
    /// The name is too long, or contains invalid characters.
    NameTooLong = 13,
    /// The object already exists.
    Exist = 14,
    /// A membership change interrupted the request.
    Interrupt = 16,
    /// No object has this name.
    NameNotFound = 17,
    /// A resource limit was reached.
    NoResources = 18,
    /// This daemon does not support the request.
    NotSupported = 19,
    /// The request failed for a reason that has no code of its own.
    FailedOperation = 21,
    /// The request refers to a ring id other than the current one.
    MessageError = 22,
    /// The message or value is too large.
    TooBig = 26,
    /// The iteration has no more entries.
    NoSections = 27,
}

impl Code {
    /// The numeric code on the wire.
    pub fn number(self) -> i32 {
        self as i32
    }
}

impl From<GroupRefusal> for Code {
    fn from(refusal: GroupRefusal) -> Code {
        match refusal {
            GroupRefusal::TryAgain => Code::TryAgain,
            GroupRefusal::Busy => Code::Busy,
            GroupRefusal::NotExist => Code::NotExist,
            GroupRefusal::Exist => Code::Exist,
            GroupRefusal::TooBig(_) => Code::TooBig,
            GroupRefusal::NoResources => Code::NoResources,
        }
    }
}

impl From<VotesRefusal> for Code {
    fn from(refusal: VotesRefusal) -> Code {
        match refusal {
            VotesRefusal::ExpectedTooLow { .. }
            | VotesRefusal::WouldLoseQuorum { .. }
            | VotesRefusal::WrongName
            | VotesRefusal::TooLong => Code::InvalidParam,
            VotesRefusal::UnknownNode(_) => Code::NameNotFound,
            VotesRefusal::Exists => Code::Exist,
            VotesRefusal::NotRegistered => Code::NotExist,
            VotesRefusal::StaleRing => Code::MessageError,
            VotesRefusal::DeviceDisabled => Code::Access,
            VotesRefusal::TryAgain => Code::TryAgain,
        }
    }
}
