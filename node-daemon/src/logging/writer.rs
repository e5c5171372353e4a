//! The thread that writes log lines, so that no caller waits for a disk or for syslog.
//!
//! Each destination counts the lines that it loses, and gets a line with that number as soon as it accepts one.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use rustix::fs::{OFlags, fcntl_setfl};

use super::routes::Destination;
use super::{LogFileError, journal};

/// Lines that may wait to be written; further ones are dropped.
const MAX_WAITING: usize = 4096;
/// How long an exiting process waits for its last lines.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
const FLUSH_POLL: Duration = Duration::from_millis(10);
/// How long syslog may take to accept a line. Its queue can be as short as 10 lines.
const SEND_TIMEOUT: Duration = Duration::from_millis(200);
/// How often a destination that has lost lines is tried again.
const RETRY: Duration = Duration::from_secs(1);
const SYSLOG: &str = "/dev/log";

#[derive(Debug)]
enum Target {
    Stderr,
    File(File),
    Socket { socket: UnixDatagram, path: PathBuf },
}

/// An open destination.
#[derive(Debug)]
pub(super) struct Sink {
    target: Target,
    /// Lines lost since the last report.
    lost: AtomicU64,
}

impl Sink {
    pub fn open(to: &Destination) -> Result<Sink, LogFileError> {
        match to {
            Destination::Stderr => Ok(Sink::new(Target::Stderr)),
            Destination::File(path) => open_file(path)
                .map(Sink::file)
                .map_err(|source| LogFileError { path: path.clone(), source }),
            Destination::System(_) => {
                let path =
                    if journal::serves(Path::new(SYSLOG)) { journal::SOCKET } else { SYSLOG };
                Sink::socket(path.into())
                    .map_err(|source| LogFileError { path: path.into(), source })
            }
        }
    }

    fn new(target: Target) -> Sink {
        Sink { target, lost: AtomicU64::new(0) }
    }

    pub fn file(file: File) -> Sink {
        Sink::new(Target::File(file))
    }

    fn socket(path: PathBuf) -> io::Result<Sink> {
        let socket = UnixDatagram::unbound()?;
        socket.set_write_timeout(Some(SEND_TIMEOUT))?;
        Ok(Sink::new(Target::Socket { socket, path }))
    }

    pub fn is_journal(&self) -> bool {
        matches!(&self.target, Target::Socket { path, .. } if path == Path::new(journal::SOCKET))
    }

    fn is_missing(&self) -> bool {
        matches!(&self.target, Target::Socket { path, .. } if !path.exists())
    }

    fn send(&self, line: &[u8]) -> io::Result<()> {
        match &self.target {
            Target::Stderr => io::stderr().lock().write_all(line),
            Target::File(file) => (&mut &*file).write_all(line),
            Target::Socket { socket, path } => {
                let sent = match self.is_journal() {
                    true => journal::send(socket, path, line),
                    false => socket.send_to(line, path).map(drop),
                };
                // A daemon that does not read delays the other destinations only once.
                socket.set_nonblocking(sent.is_err())?;
                sent
            }
        }
    }

    fn write(&self, line: &[u8]) {
        self.report_losses();
        if self.send(line).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns whether every loss has been reported.
    fn report_losses(&self) -> bool {
        let lost = self.lost.load(Ordering::Relaxed);
        if lost == 0 {
            return true;
        }
        let text = format!("dropped {lost} log lines: this destination was too slow or failed");
        let line = match &self.target {
            _ if self.is_journal() => {
                let entry = journal::Entry::default().field("SYSLOG_IDENTIFIER", "understudy");
                entry.field("PRIORITY", 4).field("MESSAGE", text).0
            }
            Target::Socket { .. } => format!("<28>understudy: {text}").into(),
            _ => format!("{:.3} warning: {text}\n", jiff::Timestamp::now()).into(),
        };
        self.send(&line).is_ok() && self.lost.fetch_sub(lost, Ordering::Relaxed) == lost
    }
}

/// Creates the file's own directory too, as corosync's package does. A missing parent of that may be a missing mount.
fn open_file(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    // A FIFO without a reader would block the call.
    options.append(true).mode(0o640).custom_flags(OFlags::NONBLOCK.bits().cast_signed());
    // With `create`, it would wait while the file system is frozen.
    let file = options.open(path).or_else(|_| {
        // The open reports why this has failed.
        let _ = path.parent().map(|directory| DirBuilder::new().mode(0o755).create(directory));
        options.create(true).open(path)
    })?;
    fcntl_setfl(&file, OFlags::APPEND)?;
    Ok(file)
}

enum Job {
    Write(Arc<Sink>, Vec<u8>),
    Flush(SyncSender<()>),
}

/// Hands lines to the thread.
pub(super) struct Writer {
    jobs: SyncSender<Job>,
}

impl Writer {
    pub fn start() -> io::Result<Writer> {
        let (jobs, receiver) = sync_channel(MAX_WAITING);
        thread::Builder::new().name("log".to_owned()).spawn(move || work(&receiver))?;
        Ok(Writer { jobs })
    }

    pub fn write(&self, sink: &Arc<Sink>, line: impl Into<Vec<u8>>) {
        if self.jobs.try_send(Job::Write(sink.clone(), line.into())).is_err() {
            sink.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits until every line so far is written, or for a timeout.
    pub fn flush(&self) {
        let (end, (done, finished)) = (Instant::now() + FLUSH_TIMEOUT, sync_channel(1));
        let mut job = Job::Flush(done);
        while let Err(TrySendError::Full(refused)) = self.jobs.try_send(job) {
            if Instant::now() > end {
                return;
            }
            thread::sleep(FLUSH_POLL);
            job = refused;
        }
        let _ = finished.recv_timeout(FLUSH_TIMEOUT);
    }
}

fn work(jobs: &Receiver<Job>) {
    // Destinations that still have losses to report, even if no further line comes.
    let mut behind: Vec<Arc<Sink>> = Vec::new();
    loop {
        let job = match behind.is_empty() {
            true => jobs.recv().map_err(RecvTimeoutError::from),
            false => jobs.recv_timeout(RETRY),
        };
        match job {
            Ok(Job::Write(sink, line)) => {
                sink.write(&line);
                let is_known = behind.iter().any(|known| Arc::ptr_eq(known, &sink));
                if sink.lost.load(Ordering::Relaxed) > 0 && !is_known {
                    behind.push(sink);
                }
            }
            Ok(Job::Flush(done)) => drop(done.try_send(())),
            // A reload replaces the destinations. A missing socket is tried only with each new line, so that an
            // idle node without syslog does not wake up.
            Err(RecvTimeoutError::Timeout) => behind.retain(|sink| {
                Arc::strong_count(sink) > 1 && !sink.is_missing() && !sink.report_losses()
            }),
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_arrive_in_their_file_and_in_the_system_s_log() {
        let directory = tempfile::tempdir().unwrap();
        let (path, socket) = (directory.path().join("file"), directory.path().join("log"));
        let listens = UnixDatagram::bind(&socket).unwrap();
        listens.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        let file = Arc::new(Sink::open(&Destination::File(path.clone())).unwrap());
        let system = Arc::new(Sink::socket(socket).unwrap());
        let writer = Writer::start().unwrap();
        for number in 0..100 {
            writer.write(&file, format!("line {number}\n"));
        }
        writer.write(&system, "<30>what happened".to_owned());
        writer.flush();
        let written = std::fs::read_to_string(&path).unwrap();
        let expected: String = (0..100).map(|number| format!("line {number}\n")).collect();
        assert_eq!(written, expected);
        let mut buffer = [0; 100];
        let length = listens.recv(&mut buffer).unwrap();
        assert_eq!(&buffer[..length], b"<30>what happened");
    }

    #[test]
    fn a_burst_is_complete_or_counted_and_the_caller_never_waits() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let daemon = UnixDatagram::bind(&path).unwrap();
        daemon.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let (sink, writer) = (Arc::new(Sink::socket(path).unwrap()), Writer::start().unwrap());
        let sent = 3 * MAX_WAITING;
        (0..sent).for_each(|_| writer.write(&sink, "line"));
        let (mut received, mut counted, mut buffer) = (0, 0, [0; 200]);
        while received + counted < sent {
            let length = daemon.recv(&mut buffer).unwrap();
            match str::from_utf8(&buffer[..length]).unwrap().split_once("dropped ") {
                Some((_, rest)) => {
                    counted += rest.split(' ').next().unwrap().parse::<usize>().unwrap()
                }
                None => received += 1,
            }
        }
        assert!(counted > 0 && received + counted == sent, "{received} + {counted}");
    }

    #[test]
    fn a_file_that_cannot_be_opened_is_told_with_its_path() {
        let error = Sink::open(&Destination::File("/dev/null/log".into())).unwrap_err();
        let expected = "Can't open logfile '/dev/null/log' for reason: Not a directory";
        assert!(error.to_string().starts_with(expected), "{error}");
    }
}
