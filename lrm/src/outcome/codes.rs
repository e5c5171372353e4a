//! OCF exit codes and execution statuses, with their display texts.

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A number that is not a valid OCF exit code or execution status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("{0} is not a valid {1}")]
pub struct NoSuchCode(i32, &'static str);

/// Codes read and write as their numbers.
macro_rules! as_number {
    ($($name:ident: $what:literal),*) => {$(
        impl TryFrom<i32> for $name {
            type Error = NoSuchCode;

            fn try_from(code: i32) -> Result<Self, NoSuchCode> {
                Self::from_code(code).ok_or(NoSuchCode(code, $what))
            }
        }

        impl From<$name> for i32 {
            fn from(code: $name) -> Self {
                code.code()
            }
        }
    )*};
}

as_number!(OcfExit: "OCF exit code", ExecStatus: "execution status");

/// The OCF exit code returned by an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "i32", into = "i32")]
#[repr(u8)]
pub enum OcfExit {
    /// Success; for a monitor: running (unpromoted).
    Ok = 0,
    /// A generic error. Recovery is soft: the resource may be restarted on the same node.
    Error = 1,
    /// A parameter is invalid on this node. Recovery is hard: the resource must move to another node.
    InvalidParameter = 2,
    /// The agent does not implement the action. Recovery is hard: the resource must move to another node.
    Unimplemented = 3,
    /// The agent lacks the required permissions. Recovery is hard: the resource must move to another node.
    InsufficientPrivileges = 4,
    /// Software that the resource needs is not installed on this node. Recovery is hard: the resource must move to
    /// another node.
    NotInstalled = 5,
    /// The resource's configuration is invalid. This is fatal: the resource cannot run on any node.
    NotConfigured = 6,
    /// The resource is cleanly stopped.
    NotRunning = 7,
    /// Running in the promoted role.
    Promoted = 8,
    /// Failed, possibly still promoted.
    FailedPromoted = 9,
    /// Connection to a remote executor died (feature sets before 3.2.0).
    ConnectionDied = 189,
    /// Active, but more likely to fail soon.
    Degraded = 190,
    /// Promoted, but more likely to fail soon.
    DegradedPromoted = 191,
    /// No result yet.
    Unknown = 193,
}

impl OcfExit {
    const ALL: [Self; 14] = [
        Self::Ok,
        Self::Error,
        Self::InvalidParameter,
        Self::Unimplemented,
        Self::InsufficientPrivileges,
        Self::NotInstalled,
        Self::NotConfigured,
        Self::NotRunning,
        Self::Promoted,
        Self::FailedPromoted,
        Self::ConnectionDied,
        Self::Degraded,
        Self::DegradedPromoted,
        Self::Unknown,
    ];

    /// The number, as recorded in the CIB.
    #[must_use]
    pub fn code(self) -> i32 {
        i32::from(self as u8)
    }

    /// Converts a number to an exit code; `None` if it is not a known code.
    #[must_use]
    pub fn from_code(code: i32) -> Option<Self> {
        Self::ALL.into_iter().find(|exit| exit.code() == code)
    }

    /// Maps a degraded code to its healthy equivalent, for comparison with the expected code.
    #[must_use]
    pub fn healthy(self) -> Self {
        match self {
            Self::Degraded => Self::Ok,
            Self::DegradedPromoted => Self::Promoted,
            other => other,
        }
    }

    /// The description used in events and logs.
    #[must_use]
    pub fn text(self) -> &'static str {
        exit_status_text(self.code())
    }
}

/// Describes a result in Pacemaker 2.1's wording, for the `CRM_alert_desc` variable that alert agents match on.
#[must_use]
pub fn alert_text(status: Option<ExecStatus>, exit: i32) -> &'static str {
    match (status.unwrap_or(ExecStatus::Done), exit) {
        (ExecStatus::Done, 0) => "ok",
        (ExecStatus::Done, 2) => "invalid parameter",
        (ExecStatus::Done, 3) => "unimplemented feature",
        (ExecStatus::Done, 4) => "insufficient privileges",
        (ExecStatus::Done, 5) => "not installed",
        (ExecStatus::Done, 6) => "not configured",
        (ExecStatus::Done, 7) => "not running",
        (ExecStatus::Done, 8) => "promoted",
        (ExecStatus::Done, 9) => "promoted (failed)",
        (ExecStatus::Done, 190) => "OCF_DEGRADED",
        (ExecStatus::Done, 191) => "promoted (degraded)",
        (ExecStatus::Done, _) => "error",
        (ExecStatus::Pending, _) => "pending",
        (ExecStatus::Timeout, _) => "Timed Out",
        (ExecStatus::NotSupported, _) => "NOT SUPPORTED",
        (other, _) => other.text(),
    }
}

/// The text of an exit status in events and logs, for any number.
#[must_use]
pub fn exit_status_text(code: i32) -> &'static str {
    match code {
        0 => "OK",
        1 => "Error occurred",
        2 => "Invalid parameter",
        3 => "Unimplemented",
        4 => "Insufficient privileges",
        5 => "Not installed",
        6 => "Not configured",
        7 => "Not running",
        8 => "Promoted",
        9 => "Failed in promoted role",
        124 => "Timeout occurred",
        190 => "Service is active but might fail soon",
        191 => "Service is promoted but might fail soon",
        193 => "No exit status available",
        code if code > 128 => "Interrupted by signal",
        _ => "Unknown exit status",
    }
}

/// The execution status of an operation: whether the agent could be run to completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "i32", into = "i32")]
#[repr(i8)]
pub enum ExecStatus {
    /// The run has not ended yet.
    Pending = -1,
    /// Ran; the exit code is valid.
    Done = 0,
    /// Cancelled on request.
    Cancelled = 1,
    /// The operation timed out.
    Timeout = 2,
    /// The action is not supported.
    NotSupported = 3,
    /// Could not be run or ended abnormally; may be retried.
    Error = 4,
    /// Do not retry on this node.
    ErrorHard = 5,
    /// Do not retry anywhere.
    ErrorFatal = 6,
    /// The agent is missing.
    NotInstalled = 7,
    /// No connection to executor or fencer.
    NotConnected = 8,
    /// The operation cannot be attempted in the current state.
    Invalid = 9,
    /// The fence device is not registered.
    NoFenceDevice = 10,
    /// Secret parameters could not be read.
    NoSecrets = 11,
}

impl ExecStatus {
    const ALL: [Self; 13] = [
        Self::Pending,
        Self::Done,
        Self::Cancelled,
        Self::Timeout,
        Self::NotSupported,
        Self::Error,
        Self::ErrorHard,
        Self::ErrorFatal,
        Self::NotInstalled,
        Self::NotConnected,
        Self::Invalid,
        Self::NoFenceDevice,
        Self::NoSecrets,
    ];

    /// The number, as recorded in the CIB.
    #[must_use]
    pub fn code(self) -> i32 {
        i32::from(self as i8)
    }

    /// Converts a number to an execution status; `None` if it is not a known status.
    #[must_use]
    pub fn from_code(code: i32) -> Option<Self> {
        Self::ALL.into_iter().find(|status| status.code() == code)
    }

    /// The description used in events and logs.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::Pending => "Pending",
            Self::Done => "Done",
            Self::Cancelled => "Cancelled",
            Self::Timeout => "Timed out",
            Self::NotSupported => "Unsupported",
            Self::Error => "Error",
            Self::ErrorHard => "Hard error",
            Self::ErrorFatal => "Fatal error",
            Self::NotInstalled => "Not installed",
            Self::NotConnected => "Internal communication failure",
            Self::Invalid => "Cannot execute now",
            Self::NoFenceDevice => "No fence device",
            Self::NoSecrets => "CIB secrets unavailable",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_read_back_and_nothing_else_does() {
        for code in -300..300 {
            if let Some(exit) = OcfExit::from_code(code) {
                assert_eq!(exit.code(), code);
            }
            if let Some(status) = ExecStatus::from_code(code) {
                assert_eq!(status.code(), code);
            }
        }
        assert_eq!((-300..300).filter_map(OcfExit::from_code).count(), 14);
        assert_eq!((-300..300).filter_map(ExecStatus::from_code).count(), 13);
    }

    #[test]
    fn texts_of_numbers_outside_the_table() {
        assert_eq!(exit_status_text(139), "Interrupted by signal");
        assert_eq!(exit_status_text(100), "Unknown exit status");
        assert_eq!(exit_status_text(124), "Timeout occurred");
    }

    #[test]
    fn degraded_counts_as_healthy() {
        assert_eq!(OcfExit::Degraded.healthy(), OcfExit::Ok);
        assert_eq!(OcfExit::DegradedPromoted.healthy(), OcfExit::Promoted);
        assert_eq!(OcfExit::NotRunning.healthy(), OcfExit::NotRunning);
    }
}
