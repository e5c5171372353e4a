//! Our systemd units, and calls of `systemctl`.

use std::io;
use std::path::Path;
use std::process::Command;

/// The unit of the resource manager, which starts the whole node.
pub const UNIT: &str = "understudy.service";
/// The unit of messaging and quorum.
pub const MESSAGING_UNIT: &str = "understudy-messaging.service";
/// The unit of a remote node.
pub const REMOTE_UNIT: &str = "understudy-remote.service";
/// The unit of the quorum-device server.
pub const ARBITER_UNIT: &str = "understudy-arbiter.service";
/// The transient unit of the listener for joins.
pub const JOIN_UNIT: &str = "understudy-join.service";
/// Has a link for each enabled unit.
pub const STARTED_AT_BOOT: &str = "/etc/systemd/system/multi-user.target.wants";

/// Whether systemd manages this system, which it does not in a chroot or most containers.
pub fn is_booted() -> bool {
    Path::new("/run/systemd/system").exists()
}

/// Whether a unit has processes, or is about to.
pub fn runs(unit: &str) -> bool {
    let state = Command::new("systemctl").args(["is-active", unit]).output();
    let state = state.map(|output| output.stdout).unwrap_or_default();
    matches!(state.trim_ascii(), b"active" | b"activating" | b"deactivating" | b"reloading")
}

/// Runs `systemctl`.
///
/// # Errors
/// With its message, if it fails.
pub fn run(arguments: &[&str]) -> io::Result<()> {
    let output = Command::new("systemctl").args(arguments).output()?;
    if output.status.success() {
        return Ok(());
    }
    let message = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!("systemctl {}: {}", arguments.join(" "), message.trim())))
}
