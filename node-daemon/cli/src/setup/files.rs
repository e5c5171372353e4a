//! Writes a new node's files so that they can be taken back, also by a later run after an interruption.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use cluster_admin::files::{at, unless_missing, write};
use cluster_types::files::sync_parent;

use super::{Error, Event};

/// Exists in the state directory while a setup is unfinished. Each line is the JSON of a path that is about to be
/// written, and of whether a file was in the way.
const JOURNAL: &str = "setup.journal";
/// The suffix for a file that was in the way.
const REPLACED: &str = ".replaced";

/// An unfinished setup. Its lock excludes a second `init` or `join`.
pub(crate) struct Journal {
    path: PathBuf,
    file: File,
    written: Vec<(PathBuf, bool)>,
}

impl Journal {
    /// Begins a setup.
    pub fn create(state: &Path) -> Result<Journal, Error> {
        DirBuilder::new().recursive(true).mode(0o750).create(state).map_err(at(state))?;
        let path = state.join(JOURNAL);
        let file = File::options().read(true).append(true).create_new(true).open(&path);
        let file = file.and_then(|file| sync_parent(&path).map(|()| file));
        Journal::lock(file.map_err(at(&path))?, path)
    }

    /// The setup that an earlier run left unfinished, if any.
    pub fn resume(state: &Path) -> Result<Option<Journal>, Error> {
        let path = state.join(JOURNAL);
        match File::options().read(true).append(true).open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            file => Journal::lock(file.map_err(at(&path))?, path).map(Some),
        }
    }

    fn lock(file: File, path: PathBuf) -> Result<Journal, Error> {
        file.try_lock().map_err(|_| Error::Busy)?;
        let lines = BufReader::new(&file).lines().map_while(Result::ok);
        let written = lines.filter_map(|line| serde_json::from_str(&line).ok()).collect();
        Ok(Journal { path, file, written })
    }

    /// Writes a file atomically. An existing one with other content is renamed.
    pub fn put(
        &mut self,
        path: &Path,
        content: &[u8],
        mode: u32,
        report: &mut dyn FnMut(Event),
    ) -> Result<(), Error> {
        if path.is_file() && fs::read(path).is_ok_and(|old| old == content) {
            return Ok(());
        }
        let replaces = path.symlink_metadata().is_ok();
        if replaces {
            let aside = with_suffix(path, REPLACED);
            fs::rename(path, &aside).map_err(at(path))?;
            report(Event::MovedAside(aside));
        }
        self.record((path.to_owned(), replaces)).map_err(at(&self.path))?;
        Ok(write(path, content, mode).map_err(at(path))?)
    }

    fn record(&mut self, entry: (PathBuf, bool)) -> io::Result<()> {
        writeln!(self.file, "{}", serde_json::to_string(&entry)?)?;
        self.written.push(entry);
        self.file.sync_all()
    }

    /// Keeps the files.
    pub fn commit(self) -> Result<(), Error> {
        Ok(fs::remove_file(&self.path)
            .and_then(|()| sync_parent(&self.path))
            .map_err(at(&self.path))?)
    }

    /// Removes the files, and restores those that they replaced.
    pub fn undo(self) -> Result<(), Error> {
        for (path, replaces) in self.written.iter().rev() {
            let removed = [fs::remove_file(path), cluster_types::files::remove_leftovers(path)];
            let restored = replaces.then(|| fs::rename(with_suffix(path, REPLACED), path));
            removed.into_iter().chain(restored).try_for_each(unless_missing).map_err(at(path))?;
        }
        self.commit()
    }
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_later_run_takes_back_exactly_what_was_written() {
        let scratch = tempfile::tempdir().unwrap();
        let [state, new, same, other] =
            ["state", "etc/new", "same", "other"].map(|name| scratch.path().join(name));
        fs::write(&same, "key").unwrap();
        fs::write(&other, "old").unwrap();
        let mut journal = Journal::create(&state).unwrap();
        [&new, &same, &other]
            .iter()
            .for_each(|path| journal.put(path, b"key", 0o400, &mut drop).unwrap());
        assert_eq!(new.metadata().unwrap().permissions().mode() & 0o777, 0o400);
        assert_eq!(fs::read(&other).unwrap(), b"key");
        assert!(Journal::resume(&state).is_err(), "it is locked");
        journal.file.unlock().unwrap();

        Journal::resume(&state).unwrap().unwrap().undo().unwrap();
        let left = [new, same, other].map(|path| fs::read_to_string(path).ok());
        assert_eq!(left, [None, Some("key".to_owned()), Some("old".to_owned())]);
        assert!(Journal::resume(&state).unwrap().is_none());
    }
}
