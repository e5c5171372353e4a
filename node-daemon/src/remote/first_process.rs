//! Running as PID 1 in a container, which must reap orphaned processes and receives only the signals that it has
//! handlers for.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use rustix::process::{Pid, Signal, WaitOptions, kill_process, wait};
use signal_hook::consts::{SIGCHLD, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

/// Whether this is process 1.
pub(super) fn is_first() -> bool {
    std::process::id() == 1
}

/// Runs this program again as a child and does the duties of process 1 until that ends.
///
/// # Errors
/// As the system says.
pub(super) fn run() -> io::Result<ExitCode> {
    let mut signals = Signals::new([SIGCHLD, SIGTERM, SIGINT])?;
    // The name of the link selects the daemon, and `current_exe` resolves links.
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    let child = Command::new(std::env::current_exe()?).arg0(name).args(arguments).spawn()?;
    let child = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
    let child = child.ok_or_else(|| io::Error::other("the child has no process id"))?;
    for signal in signals.forever() {
        if signal != SIGCHLD {
            // It may have ended; then the next signal tells.
            let _ = kill_process(child, Signal::TERM);
            continue;
        }
        while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
            if pid == child {
                let code = status.exit_status().and_then(|code| u8::try_from(code).ok());
                return Ok(ExitCode::from(code.unwrap_or(1)));
            }
        }
    }
    Ok(ExitCode::FAILURE)
}
