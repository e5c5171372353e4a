//! Passes the `logging` section to the logger of the process.

use std::io;
use std::sync::OnceLock;

use cpg::configuration::Logging;

/// The functions of a logger that follows reloads.
pub struct Hooks {
    /// Checks that the log files can be opened. It may block.
    pub check: fn(&Logging) -> io::Result<()>,
    /// Applies the section, and reopens the log files.
    pub configure: fn(&Logging) -> io::Result<()>,
}

/// Global, like the logger that sets it.
pub static HOOKS: OnceLock<Hooks> = OnceLock::new();

pub(super) fn check(logging: &Logging) -> io::Result<()> {
    HOOKS.get().map_or(Ok(()), |hooks| (hooks.check)(logging))
}

pub(super) fn configure(logging: &Logging) -> io::Result<()> {
    HOOKS.get().map_or(Ok(()), |hooks| (hooks.configure)(logging))
}
