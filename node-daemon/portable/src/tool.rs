//! Runs an installed CLI tool.

use std::io::{self, ErrorKind, Read, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// The most bytes that are read from each stream.
const LARGEST: u64 = 256 << 20;

pub struct Output {
    /// `None` after a signal.
    pub code: Option<i32>,
    pub stdout: Vec<u8>,
    /// The tool's name and its first line on standard error. Further lines may quote its input, with secrets.
    pub complaint: String,
}

impl Output {
    /// The standard output, if the tool has succeeded.
    pub fn success(self) -> io::Result<Vec<u8>> {
        if self.code == Some(0) { Ok(self.stdout) } else { Err(io::Error::other(self.complaint)) }
    }
}

/// Runs the tool from `PATH`, or else from `/usr/sbin`, and kills it at the timeout. Errors name the tool.
pub fn run(name: &str, arguments: &[&str], input: &[u8], timeout: Duration) -> io::Result<Output> {
    let spawn = |program: &Path| {
        let mut command = Command::new(program);
        // Otherwise Ctrl-C would kill it in the middle of a commit.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped());
        command.stderr(Stdio::piped()).spawn()
    };
    let named = |error: io::Error| match error.kind() {
        kind @ ErrorKind::NotFound => io::Error::new(kind, format!("{name} is not installed")),
        kind => io::Error::new(kind, format!("{name}: {error}")),
    };
    let child = match spawn(name.as_ref()) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            spawn(&Path::new("/usr/sbin").join(name))
        }
        child => child,
    };
    let mut child = child.map_err(named)?;
    let output = collect(name, &mut child, input.to_vec(), timeout);
    let _ = child.kill().and_then(|()| child.wait());
    output.map_err(named)
}

fn collect(name: &str, child: &mut Child, input: Vec<u8>, timeout: Duration) -> io::Result<Output> {
    let (started, stdin) = (Instant::now(), child.stdin.take());
    std::thread::Builder::new().spawn(move || stdin.map(|mut pipe| pipe.write_all(&input)))?;
    let (stdout, stderr) = (drain(child.stdout.take())?, drain(child.stderr.take())?);
    let left = || timeout.saturating_sub(started.elapsed());
    let late = || io::Error::new(ErrorKind::TimedOut, format!("no answer in {timeout:?}"));
    let stdout = stdout.recv_timeout(left()).map_err(|_| late())??;
    let stderr = stderr.recv_timeout(left()).map_err(|_| late())??;
    let status = loop {
        match child.try_wait()? {
            Some(status) => break status,
            None if left().is_zero() => return Err(late()),
            None => std::thread::sleep(Duration::from_millis(1)),
        }
    };
    let line = String::from_utf8_lossy(&stderr).lines().next().map(str::to_owned);
    let complaint = format!("{name}: {}", line.unwrap_or_else(|| status.to_string()));
    Ok(Output { code: status.code(), stdout, complaint })
}

/// The thread is not joined, because a process that the tool has left behind may hold the pipe open.
fn drain(pipe: Option<impl Read + Send + 'static>) -> io::Result<Receiver<io::Result<Vec<u8>>>> {
    let (mut pipe, (sender, receiver)) =
        (pipe.ok_or(ErrorKind::BrokenPipe)?.take(LARGEST), channel());
    std::thread::Builder::new().spawn(move || {
        let mut bytes = Vec::new();
        sender.send(pipe.read_to_end(&mut bytes).and_then(|_| match pipe.limit() {
            0 => Err(io::Error::other(format!("its output reaches {} MiB", LARGEST >> 20))),
            _ => Ok(bytes),
        }))
    })?;
    Ok(receiver)
}
