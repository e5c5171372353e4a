//! Operation results: OCF exit codes and execution statuses, and how they are derived from an agent run.

mod codes;
mod interpret;

pub use codes::alert_text;
pub use codes::{ExecStatus, NoSuchCode, OcfExit, exit_status_text};
pub use interpret::{
    Outcome, ProcessEnd, ProcessKind, StartError, StartErrorKind, duration_text, exit_reason,
    ocf_exit_of, signal_text,
};
