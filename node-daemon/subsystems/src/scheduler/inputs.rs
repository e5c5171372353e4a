//! Saves scheduler inputs (`pe-input` files), so that transitions can be reproduced offline.
//!
//! Inputs are numbered in three series: with errors, with warnings, and the rest. A series wraps around at the limit
//! that its cluster option sets. Of the inputs that lead to no action, only the last in each second is saved, so that a
//! burst of them does not displace the interesting ones.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use cib_model::{CibVersion, Version};
use cluster_messages::SharedDocument;
use cluster_types::files::AtomicFile;
use cluster_types::log;

use crate::clients::legacy::for_old_clients;
use crate::ownership::share;

/// The first feature set in which the status says since when a node is a member.
const TIMES: Version<'_> = Version("3.18.0");
/// Inputs that may wait to be written; further ones are not kept.
const WAITING: usize = 4;
/// How long an input without consequences may be replaced by the next before it is written.
const PAUSE: Duration = Duration::from_millis(500);

/// The file series of a scheduler input, chosen by the most severe message of its calculation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Series {
    /// The calculation had no warnings or errors.
    Input,
    /// The calculation had warnings.
    Warning,
    /// The calculation had errors: part of the configuration was ignored or could not be carried out.
    Error,
}

impl Series {
    const ALL: [Series; 3] = [Series::Input, Series::Warning, Series::Error];

    /// The file name prefix of the series.
    pub const fn name(self) -> &'static str {
        match self {
            Series::Input => "pe-input",
            Series::Warning => "pe-warn",
            Series::Error => "pe-error",
        }
    }
}

/// A scheduler input to save.
#[derive(Debug, Clone)]
pub struct Input {
    /// The CIB from which the transition was calculated.
    pub cib: SharedDocument,
    /// The time of the calculation, in epoch seconds.
    pub epoch: i64,
    /// The file series (normal, warning or error) in which the scheduler input is saved.
    pub series: Series,
    /// The maximum number of files in the series; negative for no limit, 0 to save none.
    pub limit: i64,
    /// Whether the transition has no actions.
    pub idle: bool,
}

/// Storage for scheduler inputs.
pub trait Inputs: Send {
    /// Saves an input. Returns its location, or `None` if it is not saved.
    fn keep(&mut self, input: Input) -> Option<String>;
}

/// Stores scheduler inputs as compressed files in a directory. A background thread writes them, so the scheduler never
/// blocks.
pub struct InputFiles {
    directory: PathBuf,
    writer: Option<SyncSender<Job>>,
    thread: Option<JoinHandle<()>>,
    /// The number of the next file in each series.
    next: BTreeMap<Series, u64>,
    last: Option<Last>,
}

impl std::fmt::Debug for InputFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("InputFiles").field("directory", &self.directory).finish_non_exhaustive()
    }
}

/// The last input that was kept.
struct Last {
    version: CibVersion,
    /// Who led, and quorum.
    surroundings: Vec<Option<String>>,
    series: Series,
    epoch: i64,
    idle: bool,
    path: PathBuf,
}

struct Job {
    path: PathBuf,
    /// Where the series goes on.
    counter: PathBuf,
    next: u64,
    cib: SharedDocument,
    epoch: i64,
    idle: bool,
}

impl InputFiles {
    /// Stores the files in `directory`, which is created if it is missing.
    ///
    /// # Errors
    /// When the writer thread cannot be started.
    pub fn new(directory: &Path) -> io::Result<InputFiles> {
        InputFiles::with_writer(directory, write)
    }

    fn with_writer(directory: &Path, write: fn(&Job) -> io::Result<()>) -> io::Result<InputFiles> {
        let (writer, jobs) = sync_channel::<Job>(WAITING);
        let write_all = move || write_all(&jobs, write);
        let thread = std::thread::Builder::new().name("inputs".to_owned()).spawn(write_all)?;
        let next = Series::ALL.into_iter().map(|series| {
            let text = fs::read_to_string(counter(directory, series)).unwrap_or_default();
            (series, text.trim().parse().unwrap_or(0))
        });
        let (next, directory) = (next.collect(), directory.to_owned());
        Ok(InputFiles { directory, writer: Some(writer), thread: Some(thread), next, last: None })
    }
}

/// Where the number of a series' next file is kept.
fn counter(directory: &Path, series: Series) -> PathBuf {
    directory.join(format!("{}.last", series.name()))
}

impl Inputs for InputFiles {
    fn keep(&mut self, input: Input) -> Option<String> {
        if input.limit == 0 {
            return None;
        }
        let (root, series) = (input.cib.root(), input.series);
        let version = CibVersion::of(root, 0);
        let surroundings: Vec<_> = ["dc-uuid", "have-quorum", "no-quorum-panic"]
            .iter()
            .map(|name| root.attribute(name).map(str::to_owned))
            .collect();
        let number = self.next.get(&series).copied().unwrap_or(0);
        let (path, next) = match self.last.as_ref().filter(|_| input.idle) {
            // Looked at again without consequences, it is the same input. What only the time has brought is another.
            Some(last) if last.version == version && last.surroundings == surroundings => {
                return Some(last.path.display().to_string());
            }
            Some(last) if last.idle && last.series == input.series && last.epoch == input.epoch => {
                (last.path.clone(), number)
            }
            _ => {
                let wraps = u64::try_from(input.limit).is_ok_and(|limit| number + 1 >= limit);
                let path = self.directory.join(format!("{}-{number}.bz2", series.name()));
                (path, if wraps { 0 } else { number + 1 })
            }
        };
        let Input { cib, epoch, idle, .. } = input;
        let counter = counter(&self.directory, series);
        let job = Job { path: path.clone(), counter, next, cib, epoch, idle };
        match self.writer.as_ref()?.try_send(job) {
            Ok(()) => {
                self.next.insert(series, next);
                let shown = path.display().to_string();
                self.last = Some(Last { version, surroundings, series, epoch, idle, path });
                Some(shown)
            }
            Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => None,
        }
    }
}

impl Drop for InputFiles {
    /// What waits is written before the end.
    fn drop(&mut self) {
        self.writer = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// Writes what comes, except for inputs that another one replaces in time.
fn write_all(jobs: &Receiver<Job>, write: fn(&Job) -> io::Result<()>) {
    let mut next = jobs.recv().ok();
    while let Some(job) = next.take() {
        if job.idle {
            match jobs.recv_timeout(PAUSE) {
                Ok(newer) if newer.path == job.path => {
                    next = Some(newer);
                    continue;
                }
                Ok(newer) => next = Some(newer),
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {}
            }
        }
        if let Err(error) = write(&job) {
            log::warn!("scheduler: failed to save scheduler input {}: {error}", job.path.display());
        }
        // The job holds a whole CIB, which must not stay in memory during the wait.
        drop(job);
        next = next.or_else(|| jobs.recv().ok());
    }
}

/// Writes an input, after the number with which its series goes on.
fn write(job: &Job) -> io::Result<()> {
    if let Some(directory) = job.path.parent() {
        fs::DirBuilder::new().recursive(true).mode(0o750).create(directory)?;
    }
    write_new(&job.counter, |file| file.write_all(job.next.to_string().as_bytes()))?;
    let mut document = (*job.cib).clone();
    let root = document.root_id();
    document.set_attribute(root, "execution-date", &job.epoch.to_string());
    // Tools read it as they read the cluster's CIB.
    let claimed = document.root().attribute("crm_feature_set");
    if claimed.is_some_and(|claimed| Version(claimed) < TIMES) {
        document = for_old_clients(&document).into_owned();
    }
    write_new(&job.path, |file| {
        let mut encoder = bzip2::write::BzEncoder::new(file, bzip2::Compression::fast());
        encoder.write_all(document.to_xml().as_bytes())?;
        encoder.finish().map(drop)
    })
}

/// Writes a whole file or none: what was there stays when the disk is full.
fn write_new(path: &Path, write: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    AtomicFile::new(path).no_sync().write_with(|file| {
        path.parent().map_or(Ok(()), |directory| share(file, directory))?;
        write(file)
    })
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use cib_model::Document;

    use super::*;

    fn input(epoch: u32, series: Series, limit: i64, idle: bool) -> Input {
        let text = format!("<cib admin_epoch='0' epoch='{epoch}' num_updates='0'><status/></cib>");
        let cib = SharedDocument::new(Document::parse(&text).unwrap());
        Input { cib, epoch: 1_700_000_000, series, limit, idle }
    }

    fn read(path: &Path) -> Document {
        let mut text = String::new();
        let file = fs::File::open(path).unwrap();
        bzip2::read::BzDecoder::new(file).read_to_string(&mut text).unwrap();
        Document::parse(&text).unwrap()
    }

    fn saved_as(files: &mut InputFiles, input: &Input) -> String {
        let path = cluster_lab::wait_for("the queue has room", || files.keep(input.clone()));
        path.rsplit('/').next().unwrap().to_owned()
    }

    #[test]
    fn series_are_numbered_on_their_own_and_wrap_at_their_limit() {
        let directory = tempfile::tempdir().unwrap();
        let mut files = InputFiles::new(directory.path()).unwrap();
        let mut keep =
            |epoch, series, limit| saved_as(&mut files, &input(epoch, series, limit, false));
        assert_eq!(keep(1, Series::Input, 3), "pe-input-0.bz2");
        assert_eq!(keep(2, Series::Error, -1), "pe-error-0.bz2");
        assert_eq!(keep(3, Series::Input, 3), "pe-input-1.bz2");
        assert_eq!(keep(4, Series::Input, 3), "pe-input-2.bz2");
        assert_eq!(keep(5, Series::Input, 3), "pe-input-0.bz2");
        drop(files);
        let again = read(&directory.path().join("pe-input-0.bz2"));
        assert_eq!(again.root().attribute("epoch"), Some("5"));
        assert_eq!(again.root().attribute("execution-date"), Some("1700000000"));
        let mut files = InputFiles::new(directory.path()).unwrap();
        let next = files.keep(input(6, Series::Input, 3, false)).unwrap();
        assert!(next.ends_with("/pe-input-1.bz2"), "{next}");
        assert_eq!(files.keep(input(7, Series::Input, 0, false)), None);
        let last = fs::read_to_string(directory.path().join("pe-error.last")).unwrap();
        assert_eq!(last, "1");
    }

    /// As with a disk that has stopped: the first file is a pipe that nobody reads.
    #[test]
    fn nobody_waits_for_the_disk() {
        let directory = tempfile::tempdir().unwrap();
        let stalled = |_: &Job| loop {
            std::thread::park();
        };
        let mut files = InputFiles::with_writer(directory.path(), stalled).unwrap();
        let (done, told) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            let kept: Vec<_> =
                (0..10).map(|epoch| files.keep(input(epoch, Series::Input, -1, false))).collect();
            done.send(kept).unwrap();
            std::mem::forget(files); // its end waits for what is written
        });
        let kept = told.recv_timeout(Duration::from_secs(20)).expect("it waits");
        assert!(kept[0].is_some() && kept[9].is_none(), "{kept:?}");
    }

    #[test]
    fn an_input_looked_at_again_without_consequences_is_not_kept_twice() {
        let directory = tempfile::tempdir().unwrap();
        let mut files = InputFiles::new(directory.path()).unwrap();
        let first = files.keep(input(1, Series::Input, -1, true)).unwrap();
        assert_eq!(files.keep(input(1, Series::Input, -1, true)), Some(first.clone()));
        assert_ne!(files.keep(input(1, Series::Input, -1, false)), Some(first.clone()));
        assert_ne!(files.keep(input(2, Series::Input, -1, true)), Some(first));
    }

    #[test]
    fn of_inputs_without_consequences_in_a_second_the_last_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let mut files = InputFiles::new(directory.path()).unwrap();
        let mut at = |version, epoch, idle| {
            saved_as(&mut files, &Input { epoch, ..input(version, Series::Input, -1, idle) })
        };
        assert_eq!(at(1, 100, true), "pe-input-0.bz2");
        assert_eq!(at(2, 100, true), "pe-input-0.bz2");
        assert_eq!(at(3, 101, true), "pe-input-1.bz2");
        assert_eq!(at(4, 101, false), "pe-input-2.bz2");
        assert_eq!(at(5, 101, true), "pe-input-3.bz2");
        drop(files);
        let kept = [2, 3, 4, 5].map(|version: u32| version.to_string());
        for (number, version) in kept.iter().enumerate() {
            let document = read(&directory.path().join(format!("pe-input-{number}.bz2")));
            assert_eq!(document.root().attribute("epoch"), Some(version.as_str()));
        }
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 5);
    }

    #[test]
    fn a_full_disk_does_not_make_the_numbers_begin_again() {
        let scratch = tempfile::tempdir().unwrap();
        let keep = |epoch| {
            let mut files = InputFiles::new(scratch.path()).unwrap();
            files.keep(input(epoch, Series::Input, 10, false)).unwrap()
        };
        (0..3).for_each(|epoch| drop(keep(epoch)));
        let full = |job: &Job| write_new(&job.counter, |_| Err(io::ErrorKind::StorageFull.into()));
        let mut files = InputFiles::with_writer(scratch.path(), full).unwrap();
        let missed = files.keep(input(3, Series::Input, 10, false)).unwrap();
        drop(files);
        assert!(!Path::new(&missed).exists(), "{missed} is there");
        let path = keep(4);
        assert!(path.ends_with("-3.bz2") && Path::new(&path).exists(), "{path}");
    }
}
