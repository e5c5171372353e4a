//! Cleans up after a demonstration that was killed and could not do it itself.

use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::{env, fs};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use super::kill_node;

/// Starts the cleanup process for a directory. It acts when its standard input closes, which happens however the demo
/// exits.
pub(super) fn start(directory: &Path) -> io::Result<Child> {
    Command::new(env::current_exe()?)
        .args(["demo-agent", "janitor"])
        .arg(directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .process_group(0)
        .spawn()
}

/// Waits for the demo to exit, then kills its nodes and removes its files.
pub fn wait(directory: &Path) -> io::Result<()> {
    for signal in [SIGHUP, SIGINT, SIGTERM] {
        // The janitor must survive a signal that terminates the demo.
        signal_hook::flag::register(signal, Arc::<AtomicBool>::default())?;
    }
    io::stdin().read_to_end(&mut Vec::new())?;
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        kill_node(&entry?.path());
    }
    fs::remove_dir_all(directory)
}
