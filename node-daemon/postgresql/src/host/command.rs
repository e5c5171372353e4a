//! Runs programs. Whatever changes the server's files runs as its user, who could otherwise redirect root with a link.

use std::ffi::OsStr;
use std::io::{Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use crate::error::{Context, Result, failed};
use crate::parameters::Parameters;

pub const SECOND: Duration = Duration::from_secs(1);
/// The error of a program that has exceeded its time limit.
pub const TIMED_OUT: &str = "timed out";

pub trait Run {
    /// The output, or the first line of the error output. The program is killed at the limit, or with the action,
    /// whose process group it shares.
    fn text_within(&mut self, limit: Duration) -> Result<String>;

    fn text(&mut self) -> Result<String> {
        self.text_within(Duration::MAX)
    }

    fn run(&mut self) -> Result {
        self.text().map(drop)
    }
}

impl Run for Command {
    fn text_within(&mut self, limit: Duration) -> Result<String> {
        let child = self.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child = child.context(self.get_program().display())?;
        let (output, errors) = (read_all(child.stdout.take()), read_all(child.stderr.take()));
        let output = output.recv_timeout(limit.max(SECOND / 10));
        if output.is_err() {
            let _ = child.kill();
        }
        let status = child.wait().context(self.get_program().display())?;
        let output = output.map_err(|_| failed(TIMED_OUT))?;
        if status.success() {
            return Ok(output.trim_end().to_owned());
        }
        Err(match errors.recv().unwrap_or_default().lines().next() {
            Some(line) => failed(line.trim_start_matches("psql: error: ")),
            None => failed(status.to_string()),
        })
    }
}

fn read_all(pipe: Option<impl Read + Send + 'static>) -> Receiver<String> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        let _ = pipe.map(|mut pipe| pipe.read_to_end(&mut bytes));
        sender.send(String::from_utf8_lossy(&bytes).into_owned())
    });
    receiver
}

/// Runs programs that do not depend on each other.
pub fn in_parallel<T: Sync, R: Send>(items: &[T], run: impl Fn(&T) -> R + Sync) -> Vec<R> {
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(items.iter().map(|item| scope.spawn(|| run(item))));
        threads.into_iter().map(|thread| thread.join().expect("the thread has panicked")).collect()
    })
}

/// Polls until `is_done`, and returns false after the timeout.
pub fn within(timeout: Duration, mut is_done: impl FnMut() -> bool) -> bool {
    let started = Instant::now();
    while !is_done() {
        if started.elapsed() >= timeout {
            return false;
        }
        std::thread::sleep((started.elapsed() / 10).clamp(SECOND / 100, SECOND / 2));
    }
    true
}

/// Polls until `step` returns `None`. Returns false after the timeout, or if its result stays the same for `stall`.
pub fn while_advancing(
    timeout: Duration,
    stall: Duration,
    mut step: impl FnMut() -> Option<u64>,
) -> bool {
    let (mut last, mut changed) = (None, Instant::now());
    within(timeout, || {
        let position = step();
        if std::mem::replace(&mut last, position) != position {
            changed = Instant::now();
        }
        position.is_none() || changed.elapsed() >= stall
    });
    last.is_none()
}

impl Parameters {
    pub fn group(&self) -> Option<u32> {
        Some(nix::unistd::User::from_name(&self.user).ok()??.gid.as_raw())
    }

    pub fn as_user(&self, program: impl AsRef<OsStr>) -> Command {
        let group = self.group().map_or(self.user.clone(), |id| id.to_string());
        let mut command = Command::new("setpriv");
        command.args(["--reuid", &self.user, "--regid", &group, "--init-groups", "--reset-env"]);
        command.arg(program).current_dir("/").stdin(Stdio::null());
        command
    }

    /// One of PostgreSQL's programs.
    pub fn tool(&self, name: &str) -> Command {
        self.as_user(self.bindir.join(name))
    }

    /// The same in a shell that appends its output to the log. `wrapper` is a command that runs it.
    pub fn logged(&self, wrapper: &[&str], name: &str) -> Command {
        let mut command = self.as_user("sh");
        command.args(["-c", r#"exec "$@" >>"$0" 2>&1"#]).arg(&self.logfile);
        command.args(wrapper).arg(self.bindir.join(name));
        command
    }

    /// Replaces a file atomically and durably.
    pub fn write_as_user(&self, path: &Path, content: &[u8]) -> Result {
        let script =
            r#"umask 027; cat >"$0.new" && sync "$0.new" && mv "$0.new" "$0" && sync "${0%/*}""#;
        let write = || {
            let mut child =
                self.as_user("sh").args(["-c", script]).arg(path).stdin(Stdio::piped()).spawn()?;
            let written = child.stdin.take().map_or(Ok(()), |mut input| input.write_all(content));
            let status = child.wait()?;
            if status.success() { written } else { Err(std::io::Error::other(status.to_string())) }
        };
        write().context(format!("cannot write {}", path.display()))
    }

    /// Adds a line to the server's log.
    pub fn log(&self, message: &str) {
        let line = format!(
            "{} {}: {message}",
            jiff::ZonedDateTime::now().strftime("%F %T%.3f %Z"),
            self.name
        );
        let _ = self
            .as_user("sh")
            .args(["-c", r#"printf '%s\n' "$1" >>"$0""#])
            .arg(&self.logfile)
            .arg(line)
            .run();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, limit: Duration) -> std::result::Result<String, String> {
        Command::new("sh").args(["-c", script]).text_within(limit).map_err(|error| error.reason)
    }

    #[test]
    fn a_program_gives_its_output_or_its_first_error() {
        assert_eq!(shell("seq 99999 >&2; echo fine", Duration::MAX), Ok("fine".into()));
        assert_eq!(shell("seq 99999; seq 99999 >&2; exit 1", Duration::MAX), Err("1".into()));
        assert_eq!(shell("exec sleep 9999", Duration::ZERO), Err(TIMED_OUT.into()));
    }
}
