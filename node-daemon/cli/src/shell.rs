//! Runs shell commands on this host, or on another through a remote shell.

use std::io::{self, Read, Write};
use std::process::{Command, ExitStatus, Stdio};
use std::thread;

/// Bytes of each output stream of a command.
const MAX_OUTPUT: u64 = 512 << 20;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("--rsh is empty, or the name of the node starts with a hyphen")]
    InvalidRemote,
    #[error("{program} could not be run: {error}")]
    Run { program: String, error: io::Error },
    #[error("{program} failed ({status}): {output}")]
    Failed { program: String, status: ExitStatus, output: String },
}

/// Runs `line` with `shell`, which is a program and its first arguments. Returns the standard output.
pub(crate) fn run(shell: &[&str], line: &str, input: &[u8]) -> Result<Vec<u8>, Error> {
    fn read(pipe: Option<impl Read>) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let length = pipe.map_or(Ok(0), |pipe| pipe.take(MAX_OUTPUT).read_to_end(&mut bytes))?;
        let too_long = || io::Error::other(format!("its output exceeds {} MiB", MAX_OUTPUT >> 20));
        if length as u64 == MAX_OUTPUT { Err(too_long()) } else { Ok(bytes) }
    }
    let program = shell.first().copied().unwrap_or_default().to_owned();
    let execute = || {
        let mut command = Command::new(&program);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.args(shell.iter().skip(1)).arg(line).spawn()?;
        let (stdin, mut stderr) = (child.stdin.take(), Vec::new());
        let stdout = thread::scope(|scope| {
            // A command that fails before it has read everything reports that itself.
            scope.spawn(move || stdin.map(|mut stdin| stdin.write_all(input)));
            scope.spawn(|| stderr = read(child.stderr.take()).unwrap_or_default());
            read(child.stdout.take())
        });
        Ok((child.wait()?, stdout?, stderr))
    };
    match execute() {
        Ok((status, stdout, _)) if status.success() => Ok(stdout),
        Ok((status, stdout, stderr)) => {
            let output = String::from_utf8_lossy(if stderr.is_empty() { &stdout } else { &stderr });
            Err(Error::Failed { program, status, output: output.trim().to_owned() })
        }
        Err(error) => Err(Error::Run { program, error }),
    }
}

/// A text as one word of a shell.
pub fn quoted(text: &str) -> String {
    // Only a NUL cannot be quoted, and `Command` rejects that.
    shlex::Quoter::new().allow_nul(true).quote(text).unwrap_or_default().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_stay_one_word_and_a_failure_has_its_reason() {
        let odd = "it's; $(no) `command`";
        let run = |line: &str| run(&["sh", "-c"], line, odd.as_bytes());
        assert_eq!(run(&format!("printf %s {}", quoted(odd))).unwrap(), odd.as_bytes());
        assert_eq!(run("cat").unwrap(), odd.as_bytes());
        let error = run("echo bad >&2; exit 3").unwrap_err();
        assert_eq!(error.to_string(), "sh failed (exit status: 3): bad");
    }
}
