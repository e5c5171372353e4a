//! Runs the command on this node at most once for each attempt, and records how it ended.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustix::io::Errno;
use rustix::process::{
    Pid, Signal, WaitOptions, kill_process_group, set_child_subreaper, waitpgid,
};

use super::files::{COMMAND, Files};
use super::host;
use super::view::Job;

/// Locked while the command runs.
pub const LOCK: &str = "job";
const POLL: Duration = Duration::from_millis(50);
/// How long a command may take to exit by itself once the shutdown has reached this process.
const EXIT_GRACE: Duration = Duration::from_secs(2);

pub fn output_file(attempt: u32) -> String {
    format!("output-{attempt}")
}

/// It contains the boot in which the attempt started.
fn start_file(attempt: u32) -> String {
    format!("started-{attempt}")
}

fn end_file(attempt: u32) -> String {
    format!("ended-{attempt}")
}

/// The state of an attempt, and whether the host has booted since it started.
pub fn inspect(files: &Files, attempt: u32) -> io::Result<(Job, bool)> {
    // In this order, because the lock is held from before the first file is written until after the last.
    let Some(boot) = files.read::<String>(&start_file(attempt))? else {
        return Ok((Job::NotStarted, false));
    };
    let unfinished = if files.is_locked(LOCK)? { Job::Running } else { Job::Vanished };
    Ok((files.read(&end_file(attempt))?.unwrap_or(unfinished), boot != host::boot()))
}

/// Does the work of an attempt, unless it has started before. `work` gets the file for its output, and a flag that SIGTERM sets.
pub fn once(
    files: &Files,
    attempt: u32,
    work: impl FnOnce(&File, &AtomicBool) -> io::Result<Job>,
) -> io::Result<()> {
    let _lock = files.lock(LOCK)?;
    if files.read::<String>(&start_file(attempt))?.is_some() {
        return Ok(());
    }
    if !files.path(COMMAND).exists() {
        return Err(io::Error::other("the roll is over"));
    }
    let mut output = files.append(&output_file(attempt))?;
    let terminated = Arc::new(AtomicBool::new(false));
    signal_hook::flag::register(signal_hook::consts::SIGTERM, Arc::clone(&terminated))?;

    files.write(&start_file(attempt), &host::boot())?;
    let end = work(&output, &terminated)
        .or_else(|error| writeln!(output, "{error}").map(|()| Job::Exited(127)))?;
    files.write(&end_file(attempt), &end)?;
    output.sync_all()
}

pub fn run_command(
    files: &Files,
    node: &str,
    output: &File,
    terminated: &AtomicBool,
) -> io::Result<Job> {
    let words: Vec<String> = files.read(COMMAND)?.unwrap_or_default();
    let mut command = match &words[..] {
        [] => return Err(io::Error::other("the roll has no command")),
        [line] => command("/bin/sh", &["-c".to_owned(), line.clone()]),
        [program, arguments @ ..] => command(program, arguments),
    };
    command.env("UNDERSTUDY_NODE", node).stdout(output.try_clone()?).stderr(output.try_clone()?);
    set_child_subreaper(Some(rustix::process::getpid()))?;
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o022));
    let child = command
        .spawn()
        .map_err(|error| io::Error::other(format!("failed to start the command: {error}")))?;
    let end = wait(Pid::from_child(&child), terminated)?;
    // A shell reports a signal as 128 plus its number.
    let was_stopped = matches!(end, Job::Signaled(1 | 15) | Job::Exited(129 | 143));
    Ok(if was_stopped && host::is_shutting_down() { Job::EndedByShutdown } else { end })
}

fn command(program: &str, arguments: &[String]) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).current_dir("/").stdin(Stdio::null()).process_group(0);
    command
}

/// Waits for the whole process group, because a background job may be the one that reboots.
fn wait(leader: Pid, terminated: &AtomicBool) -> io::Result<Job> {
    let (mut end, mut deadline) = (Job::Signaled(Signal::TERM.as_raw()), None);
    loop {
        match waitpgid(leader, WaitOptions::NOHANG) {
            Ok(Some((pid, status))) if pid == leader => {
                let signaled = status.terminating_signal().map(Job::Signaled);
                end = status.exit_status().map(Job::Exited).or(signaled).unwrap_or(end);
            }
            Ok(Some(_)) | Err(Errno::INTR) => {}
            Ok(None) => std::thread::sleep(POLL),
            Err(Errno::CHILD) => return Ok(end),
            Err(error) => return Err(error.into()),
        }
        if terminated.load(Ordering::Relaxed)
            && Instant::now() >= *deadline.get_or_insert_with(|| Instant::now() + EXIT_GRACE)
        {
            // It fails only if the group has just exited.
            let _ = kill_process_group(leader, Signal::TERM);
            return Ok(end);
        }
    }
}
