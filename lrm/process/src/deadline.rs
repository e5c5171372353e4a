//! Runs a helper program that may hang.

use std::process::{Command, Stdio};
use std::time::Duration;

/// The standard output of a command line, if it succeeds. It is killed with its children after `limit`.
pub fn output_within(limit: Duration, words: &[&str]) -> Option<String> {
    // To `timeout`, zero means no limit.
    let seconds = limit.as_secs_f32().clamp(0.1, 1e6).to_string();
    let mut command = Command::new("timeout");
    command.args(["--signal=KILL", &seconds]).args(words).stdin(Stdio::null());
    let output = command.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}
