//! Runs programs. Whatever changes the server's files runs as its user, who could otherwise redirect root with a link.

use std::ffi::OsStr;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::error::{Context, Result, failed};
use crate::parameters::Parameters;

pub const SECOND: Duration = Duration::from_secs(1);

pub trait Run {
    /// The output, or the first line of the error output.
    fn text(&mut self) -> Result<String>;

    fn run(&mut self) -> Result {
        self.text().map(drop)
    }
}

impl Run for Command {
    fn text(&mut self) -> Result<String> {
        let output = self.output().context(self.get_program().display())?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned());
        }
        Err(match (String::from_utf8_lossy(&output.stderr).lines().next(), output.status.code()) {
            (_, Some(124 | 137)) => failed("timed out"),
            (Some(line), _) => failed(line.trim_start_matches("psql: error: ")),
            (None, _) => failed(output.status.to_string()),
        })
    }
}

/// The arguments of `timeout`. The program stays in our process group, so it is killed with the action.
pub fn time_limit(limit: Duration) -> [String; 3] {
    ["--foreground".into(), "--signal=KILL".into(), format!("{:.3}", limit.as_secs_f32().max(0.1))]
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

    /// The same in a shell that appends its output to the log. `wrapper` is a program that runs it.
    pub fn logged(&self, wrapper: &str, name: &str) -> Command {
        let mut command = self.as_user("sh");
        command.args(["-c", r#"exec "$@" >>"$0" 2>&1"#]).arg(&self.logfile);
        command.arg(wrapper).arg(self.bindir.join(name));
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
        let line =
            format!("{} {}: {message}", jiff::Zoned::now().strftime("%F %T%.3f %Z"), self.name);
        let _ = self
            .as_user("sh")
            .args(["-c", r#"printf '%s\n' "$1" >>"$0""#])
            .arg(&self.logfile)
            .arg(line)
            .run();
    }
}
