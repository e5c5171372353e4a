//! The results of actions.

/// OCF exit codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    Ok = 0,
    Failed = 1,
    InvalidHere = 2,
    Unimplemented = 3,
    NotInstalled = 5,
    NotConfigured = 6,
    NotRunning = 7,
    Promoted = 8,
    FailedPromoted = 9,
    Degraded = 190,
    DegradedPromoted = 191,
}

impl Exit {
    pub fn because(self, reason: impl Into<String>) -> Error {
        Error { exit: self, reason: reason.into() }
    }

    pub fn unless(self, holds: bool, reason: impl Into<String>) -> Result {
        if holds { Ok(()) } else { Err(self.because(reason)) }
    }
}

/// An exit code that needs a reason.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct Error {
    pub exit: Exit,
    pub reason: String,
}

pub type Result<T = ()> = std::result::Result<T, Error>;

pub fn failed(reason: impl Into<String>) -> Error {
    Exit::Failed.because(reason)
}

pub trait Context<T> {
    fn context(self, what: impl std::fmt::Display) -> Result<T>;
}

impl<T, E: std::fmt::Display> Context<T> for std::result::Result<T, E> {
    fn context(self, what: impl std::fmt::Display) -> Result<T> {
        self.map_err(|cause| failed(format!("{what}: {cause}")))
    }
}
