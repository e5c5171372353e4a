//! Operation results: OCF exit codes and execution statuses, and how they are derived from an agent run.

mod codes;
mod interpret;

pub use codes::alert_text;
pub use codes::{ExecStatus, NoSuchCode, OcfExit, exit_status_text};
#[cfg(feature = "driver")]
pub(crate) use interpret::EXIT_REASON_PREFIX;
pub(crate) use interpret::ProcessKind;
pub use interpret::{
    Outcome, ProcessEnd, StartError, StartErrorKind, duration_text, exit_reason, ocf_exit_of,
};
