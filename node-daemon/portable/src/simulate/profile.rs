//! `--profile`: schedule every file of a directory, and print how long each took.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use anstream::println;
use cib_model::DateTime;
use cluster_policy::input::{Error, Input};
use policy_engine::simulate::Request;
use rayon::prelude::*;

use super::{Voice, input};
use crate::host::Host;

/// Schedules `repeat` times every file `*.xml` of a directory, in alphabetical order. Files that cannot
/// be upgraded or validated are skipped. Files are scheduled in parallel, on all cores. Without such files, it takes
/// the scheduler inputs of a report.
pub fn run(
    host: &dyn Host,
    voice: Voice,
    directory: &Path,
    repeat: i64,
    now: DateTime,
) -> Result<u8, String> {
    let failed = |error: Error| format!("{}: {}: {error}", voice.tool, directory.display());
    let is_listed = voice.classic || directory.is_dir();
    let mut files =
        if is_listed { xml_files(voice, directory).map_err(failed)? } else { Vec::new() };
    let mut members = Vec::new();
    if files.is_empty() && !voice.classic {
        match cluster_policy::input::open(directory) {
            Ok(Input::Report(report)) => {
                report.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
                members = report.inputs;
            }
            Ok(_) => return Err(failed(Error::Io(std::io::ErrorKind::NotADirectory.into()))),
            Err(Error::NoCib { .. }) if is_listed => {}
            Err(error) => return Err(failed(error)),
        }
        files.extend(members.iter().map(|member| directory.join(&member.name)));
    }
    println!("Timings:");
    let lines = Mutex::new(Lines { files: &files, early: BTreeMap::new(), next: 0 });
    files.par_iter().enumerate().for_each(|(i, path)| {
        let read = || match members.get(i) {
            Some(member) => member.content().ok(),
            None => input::read(voice, Some(path)).ok(),
        };
        let seconds = time(host, voice, read, repeat, now);
        lines.lock().unwrap_or_else(PoisonError::into_inner).put(i, seconds);
    });
    Ok(0)
}

fn xml_files(voice: Voice, directory: &Path) -> Result<Vec<PathBuf>, Error> {
    let mut files =
        Vec::from_iter(std::fs::read_dir(directory)?.flatten().map(|entry| entry.path()));
    files.retain(|path| {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let name =
            if voice.classic { name } else { cluster_policy::input::uncompressed_name(name) };
        name.ends_with(".xml") && !name.starts_with('.') && path.is_file()
    });
    files.sort();
    Ok(files)
}

/// The lines of the report, in the order of the files: each is printed as soon as all before it are
/// known, by the thread that finishes last, since waking another thread for each costs more than printing.
struct Lines<'f> {
    files: &'f [PathBuf],
    early: BTreeMap<usize, Option<f64>>,
    next: usize,
}

impl Lines<'_> {
    fn put(&mut self, file: usize, seconds: Option<f64>) {
        self.early.insert(file, seconds);
        while let Some(seconds) = self.early.remove(&self.next) {
            if let Some(seconds) = seconds {
                println!("  * Testing {} ... {seconds:.2} secs", self.files[self.next].display());
            }
            self.next += 1;
        }
    }
}

/// Seconds that a file takes; none if it is skipped.
fn time(
    host: &dyn Host,
    voice: Voice,
    read: impl Fn() -> Option<Vec<u8>>,
    repeat: i64,
    now: DateTime,
) -> Option<f64> {
    let started = Instant::now();
    let bytes = read()?;
    let document = Arc::new(input::prepare(host, voice, bytes, &mut |_| {}).ok()?);
    let request = Request {
        run: true,
        transition: true,
        quiet: true,
        sanitized: true,
        now: Some(now),
        ..Request::default()
    };
    for _ in 0..repeat.max(0) {
        policy_engine::simulate::run(Arc::clone(&document), &request);
    }
    Some(started.elapsed().as_secs_f64())
}
