//! The record on disk: for each stream a current file and the one before it. A thread writes them.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read, Write};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use cluster_types::log;
use cluster_types::threads::inherit;

use crate::format;
use crate::journal::{Journal, MAX_BYTES, Stream};

/// The record's directory, below a node's state directory and in a `crm_report`.
pub const DIRECTORY: &str = "events";
/// Lines that may wait for the disk. Further ones stay in memory only.
const QUEUE: usize = 4096;
/// How long an exiting process waits for its last lines.
const EXIT_TIMEOUT: Duration = Duration::from_millis(200);

type Line = (Stream, Arc<str>);

/// A stream's older and current file.
fn paths(directory: &Path, stream: Stream) -> [PathBuf; 2] {
    let name = match stream {
        Stream::Incidents => "incidents",
        Stream::Routine => "routine",
    };
    [directory.join(format!("{name}.old")), directory.join(name)]
}

/// A missing file is empty.
fn read_file(opened: io::Result<impl Read>) -> io::Result<String> {
    let mut bytes = Vec::new();
    match opened {
        Ok(file) => drop(file.take(2 * MAX_BYTES as u64).read_to_end(&mut bytes)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    let text = String::from_utf8_lossy(&bytes).into_owned();
    match format::version(&text) {
        Some(version) if version != format::VERSION => Err(io::Error::new(
            io::ErrorKind::Unsupported,
            format!("it has format {version}, and this release reads format {}", format::VERSION),
        )),
        _ => Ok(text),
    }
}

/// The stored text of each stream, and a message for each file that could not be read.
pub fn read(directory: &Path) -> ([String; 2], Vec<String>) {
    read_with(directory, |path| File::open(path))
}

/// As [`read`], for files that are not on disk, such as those of an archive.
pub fn read_with<R: Read>(
    directory: &Path,
    open: impl Fn(&Path) -> io::Result<R>,
) -> ([String; 2], Vec<String>) {
    let mut errors = Vec::new();
    let mut read = |path: PathBuf| {
        read_file(open(&path)).unwrap_or_else(|error| {
            errors.push(format!("failed to read {}: {error}", path.display()));
            String::new()
        })
    };
    let texts = Stream::ALL.map(|stream| paths(directory, stream).map(&mut read).join("\n"));
    (texts, errors)
}

/// Opens the record in a directory. A disk that fails is logged, and leaves the record in memory.
///
/// # Errors
/// When the thread cannot be started.
pub fn open(directory: &Path) -> io::Result<Journal> {
    let (stored, errors) = read(directory);
    for error in errors {
        log::warn!("events: {error}; `why` will not show the events in it");
    }
    let (sender, receiver) = sync_channel(QUEUE);
    let (running, exited) = sync_channel::<()>(0);
    let lost = Arc::new(AtomicU64::new(0));
    let writer = Writer {
        directory: directory.to_owned(),
        files: [None, None],
        lost: lost.clone(),
        is_failing: false,
    };
    thread::Builder::new().name("events-file".to_owned()).stack_size(256 << 10).spawn(inherit(
        move || {
            writer.run(&receiver);
            drop(running);
        },
    ))?;
    let queue = Queue { sender: Some(sender), exited, lost };
    Ok(Journal::new(&stored, Box::new(move |stream, line| queue.push((stream, line)))))
}

struct Queue {
    sender: Option<SyncSender<Line>>,
    exited: Receiver<()>,
    lost: Arc<AtomicU64>,
}

impl Queue {
    fn push(&self, line: Line) {
        if self.sender.as_ref().is_some_and(|sender| sender.try_send(line).is_err()) {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.sender = None;
        let _ = self.exited.recv_timeout(EXIT_TIMEOUT);
    }
}

struct Writer {
    directory: PathBuf,
    files: [Option<OpenFile>; 2],
    /// Lines that did not reach the disk, since that was last logged.
    lost: Arc<AtomicU64>,
    is_failing: bool,
}

struct OpenFile {
    file: File,
    length: usize,
    is_synced: bool,
}

impl Writer {
    fn run(mut self, receiver: &Receiver<Line>) {
        while let Ok(first) = receiver.recv() {
            let batch: Vec<_> =
                [first].into_iter().chain(receiver.try_iter().take(QUEUE)).collect();
            let result = self.write(&batch);
            self.report(result, batch.len());
        }
    }

    fn report(&mut self, result: io::Result<()>, lines: usize) {
        let was_failing = std::mem::replace(&mut self.is_failing, result.is_err());
        let directory = self.directory.display();
        if let Err(error) = result {
            self.files = [None, None];
            self.lost.fetch_add(lines as u64, Ordering::Relaxed);
            if !was_failing {
                log::warn!(
                    "events: failed to write to {directory}: {error}; recording in memory only"
                );
            }
        } else if let lost @ 1.. = self.lost.swap(0, Ordering::Relaxed) {
            log::warn!(
                "failed to write {lost} events of the incident record to {directory}; `why` will lack them after a restart"
            );
        }
    }

    fn write(&mut self, batch: &[Line]) -> io::Result<()> {
        for (stream, line) in batch {
            let slot = &mut self.files[*stream as usize];
            let open = match slot.take().filter(|open| open.length < MAX_BYTES) {
                Some(open) => slot.insert(open),
                None => slot.insert(OpenFile::new(&self.directory, *stream)?),
            };
            open.append(line)?;
        }
        if batch.iter().any(|(stream, _)| *stream == Stream::Incidents) {
            for open in self.files.iter_mut().flatten().filter(|open| !open.is_synced) {
                open.file.sync_data()?;
                open.is_synced = true;
            }
        }
        Ok(())
    }
}

impl OpenFile {
    /// Opens a stream's current file, after rotating it if it is full or has another format.
    fn new(directory: &Path, stream: Stream) -> io::Result<OpenFile> {
        let (mut builder, mut options) = (DirBuilder::new(), OpenOptions::new());
        // Other platforms only read records.
        #[cfg(unix)]
        {
            builder.mode(0o700);
            options.mode(0o600);
        }
        builder.recursive(true).create(directory)?;
        let [old, current] = paths(directory, stream);
        let kept = match read_file(File::open(&current)) {
            Ok(text) => Some(text).filter(|text| text.len() < MAX_BYTES),
            Err(error) if error.kind() == io::ErrorKind::Unsupported => None,
            Err(error) => return Err(error),
        };
        if kept.is_none() {
            File::open(&current)?.sync_data()?;
            fs::rename(&current, old)?;
        }
        let text = kept.unwrap_or_default();
        let file = options.append(true).create(true).open(current)?;
        let mut open = OpenFile { file, length: text.len(), is_synced: false };
        if text.is_empty() {
            open.append(&format::header())?;
            File::open(directory)?.sync_all()?;
        } else if !text.ends_with('\n') {
            // Otherwise the torn line would take the next one with it.
            open.append("\n")?;
        }
        Ok(open)
    }

    fn append(&mut self, text: &str) -> io::Result<()> {
        self.length += text.len();
        self.is_synced = false;
        self.file.write_all(text.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Event;
    use crate::journal::tests::entry;

    fn line(serial: u64) -> Line {
        (Stream::Incidents, format::encode(&entry(serial, Event::TokenOverdue)).into())
    }

    fn writer(directory: &Path) -> Writer {
        let directory = directory.to_owned();
        Writer { directory, files: [None, None], lost: Arc::default(), is_failing: false }
    }

    fn stored(directory: &Path) -> Vec<u64> {
        format::decode(&read(directory).0[0]).map(|entry| entry.serial).collect()
    }

    #[test]
    fn a_torn_write_loses_only_its_own_line() {
        let state = tempfile::tempdir().unwrap();
        let [_, path] = paths(state.path(), Stream::Incidents);
        let (header, first) = (format::header(), line(1).1);
        let whole = format!("{header}{first}{}", line(2).1);
        let second = header.len() + first.len();
        for (length, zeros, expected) in [
            (3, 0, &[3][..]),
            (header.len() + 5, 0, &[3]),
            (second, 512, &[1, 3]),
            (second + 40, 512, &[1, 3]),
            (whole.len() - 2, 0, &[1, 3]),
            (whole.len() - 1, 0, &[1, 2, 3]),
        ] {
            fs::write(&path, [&whole.as_bytes()[..length], &vec![0; zeros]].concat()).unwrap();
            writer(state.path()).write(&[line(3)]).unwrap();
            assert_eq!(stored(state.path()), expected, "cut at {length}");
        }
    }

    #[test]
    fn the_files_are_bounded_and_a_restart_continues_with_the_latest_entries() {
        let state = tempfile::tempdir().unwrap();
        let subsystem = "x".repeat(20_000);
        let long = |serial| entry(serial, Event::SubsystemExited { subsystem: subsystem.clone() });
        let batch: Vec<Line> = (0..130)
            .map(|serial| (Stream::Incidents, format::encode(&long(serial)).into()))
            .collect();
        writer(state.path()).write(&batch).unwrap();
        let kept = stored(state.path());
        assert!(kept[0] > 0 && kept.len() * subsystem.len() >= MAX_BYTES, "{kept:?}");
        assert_eq!(kept, (kept[0]..130).collect::<Vec<_>>());
        let (page, _) = open(state.path()).unwrap().page(Stream::Incidents, kept.len() as u64 - 1);
        assert_eq!(format::decode(&page).collect::<Vec<_>>(), [long(129)]);
    }

    #[test]
    fn a_later_format_is_named_and_set_aside() {
        let state = tempfile::tempdir().unwrap();
        let [old, current] = paths(state.path(), Stream::Incidents);
        fs::write(current, "understudy-events 2\n").unwrap();
        assert!(read(state.path()).1[0].contains("it has format 2"));
        writer(state.path()).write(&[line(1)]).unwrap();
        assert_eq!(stored(state.path()), [1]);
        assert_eq!(fs::read_to_string(old).unwrap(), "understudy-events 2\n");
    }

    #[test]
    fn a_disk_that_hangs_blocks_nobody_and_the_loss_is_counted() {
        let (sender, _never_read) = sync_channel(QUEUE);
        let exited = sync_channel(0).1;
        let queue = Queue { sender: Some(sender), exited, lost: Arc::default() };
        let line = line(0);
        (0..QUEUE + 5).for_each(|_| queue.push(line.clone()));
        assert_eq!(queue.lost.load(Ordering::Relaxed), 5);
    }
}
