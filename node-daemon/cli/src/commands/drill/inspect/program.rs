//! Runs a program to its end, and makes its output fit to be shown.

use std::io;
use std::time::{Duration, Instant};

use agent_process::{Command, End, Launcher, LeftBehind, Process, Stream, Turn};
use cib_text::secret::{find, mask};
use fencing::outcome::bounded;
use fencing::secret::{Parameters, Redactor};
use lrm::mio::{Events, Poll, Token};
use serde::{Deserialize, Serialize};

/// Enough for any agent's metadata.
const MAX_OUTPUT: usize = 1 << 20;
const MAX_REASON: usize = 400;
const EXIT_REASON: &str = "ocf-exit-reason:";

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Ran {
    /// None if it timed out or was killed.
    pub exit: Option<i32>,
    pub stdout: String,
    pub stderr: String,
    /// What the program may have missed in its sandbox.
    pub lacked: Option<String>,
}

/// Whatever the program leaves running in its process group is killed.
pub(super) fn run(command: &Command<'_>, timeout: Duration) -> io::Result<Ran> {
    super::job::exit_if_cancelled();
    let mut process = Launcher::new()?.launch(command, MAX_OUTPUT)?;
    let mut scratch = vec![0; 16 << 10];
    let end = wait(&mut process, &mut scratch, Instant::now() + timeout);
    let Ok(Some(end)) = end else {
        process.end();
        return end.map(|_| Ran::default());
    };
    let (stdout, stderr) = process.into_output(&mut scratch);
    let [stdout, stderr] =
        [stdout, stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    let exit = if let End::Exited(code) = end { Some(code) } else { None };
    Ok(Ran { exit, stdout, stderr, lacked: None })
}

fn wait(process: &mut Process, scratch: &mut [u8], deadline: Instant) -> io::Result<Option<End>> {
    const STREAMS: [Stream; 2] = [Stream::Output, Stream::Error];
    let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(4));
    process.watch_end(poll.registry(), Token(0))?;
    STREAMS.iter().try_for_each(|stream| process.watch(*stream, poll.registry(), Token(0)))?;
    while let Some(left) = deadline.checked_duration_since(Instant::now()) {
        let turns = STREAMS.map(|stream| process.read(stream, scratch));
        if let Some(end) = process.try_reap(LeftBehind::Ends)? {
            return Ok(Some(end));
        }
        let has_more = turns.iter().any(|turn| matches!(turn, Turn::More));
        match poll.poll(&mut events, Some(if has_more { Duration::ZERO } else { left })) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            other => other?,
        }
    }
    Ok(None)
}

/// Removes secrets from what an agent prints.
#[derive(Default)]
pub(super) struct Censor(Redactor);

impl Censor {
    /// Hides the values of the parameters that have the name of a secret, or that `is_secret` accepts.
    pub fn new<'p>(
        parameters: impl Iterator<Item = (&'p str, &'p str)>,
        is_secret: impl Fn(&str) -> bool,
    ) -> Censor {
        let mut hidden = Parameters::new();
        for (name, value) in parameters {
            let parts = find(name, value, &is_secret).into_iter();
            // A reason is a single line, so it could quote one line of a secret.
            for (number, line) in parts.flat_map(|part| value[part].lines()).enumerate() {
                hidden.set(format!("password {name} {number}"), line.trim());
            }
        }
        Censor(hidden.redactor())
    }

    pub fn apply(&self, text: &str) -> String {
        mask(&self.0.apply(text.to_owned()))
    }
}

/// One line that explains a failure: the agent's exit reason and its first error, or else its last line.
pub(super) fn reason(output: &str, exit: i32) -> String {
    let lines = || output.lines().map(str::trim).filter(|line| !line.is_empty());
    let given = lines().filter_map(|line| Some(line.split_once(EXIT_REASON)?.1.trim())).next_back();
    let error = lines().find_map(|line| Some(line.split_once("ERROR:")?.1.trim()));
    let text = match (given, error) {
        (Some(given), Some(error)) if given != error => format!("{given} {error}"),
        (Some(text), _) | (_, Some(text)) => text.to_owned(),
        _ => lines().next_back().map_or_else(|| format!("exit status {exit}"), str::to_owned),
    };
    bounded(text, MAX_REASON)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_one_line_without_secrets() {
        let parameters = [("password", "hunter2"), ("key", "one\nline-two"), ("user", "admin")];
        let censor = Censor::new(parameters.into_iter(), |name| name == "key");
        for (output, expected) in [
            ("", "exit status 1"),
            ("first\nadmin cannot use hunter2\n\n", "admin cannot use <hidden>"),
            ("x ERROR: line 3\nocf-exit-reason:Bad file.\n", "Bad file. line 3"),
            ("ERROR: bad line-two\nusage", "bad <hidden>"),
        ] {
            assert_eq!(reason(&censor.apply(output), 1), expected);
        }
    }

    #[test]
    fn a_program_that_hangs_is_killed() {
        let arguments = ["-c".to_owned(), "sleep 1000".to_owned()];
        let command = Command { arguments: &arguments, ..Command::new("/bin/sh".as_ref()) };
        assert_eq!(run(&command, Duration::from_millis(20)).unwrap().exit, None);
    }
}
