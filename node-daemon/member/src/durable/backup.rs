//! Writes and reads backups. A backup is a log file that belongs to no node.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use futures_channel::oneshot::Receiver;
use mio::Waker;

use super::background::{finished, spawn};
use super::core::Core;
use super::message::Position;
use super::replicated::Replicated;
use super::request::Reply;
use super::roster::Instance;
use super::storage::{
    CHUNK, COMPACTED, Disk, Draft, Image, LogFile, Meta, RESTORED, SystemFile, failed,
    is_state_file, sync_directory,
};
use super::{Error, Pending, RequestError, StateMachine};

/// How many elections the lost cluster is assumed to have had after a backup, if the clock is of no use.
const LATER_ELECTIONS: u64 = 1_000_000;

/// A backup that waits for its read barrier, or is being written.
pub(super) struct Backup {
    path: PathBuf,
    barrier: Pending<()>,
    writing: Option<Receiver<Result<(), String>>>,
    pub reply: Reply<()>,
}

impl Backup {
    pub fn new(path: PathBuf, barrier: Pending<()>, reply: Reply<()>) -> Backup {
        Backup { path, barrier, writing: None, reply }
    }

    /// `None` once it has replied.
    pub fn advance<S: StateMachine>(
        mut self,
        core: &Core<S>,
        waker: &Arc<Waker>,
    ) -> Option<Backup> {
        let result = match (self.barrier.take(), finished(&mut self.writing)) {
            (Some(Ok(())), _) => {
                let (image, path) = (core.image(), self.path.clone());
                let work = move || write(image, &path).map_err(|error| error.to_string());
                return Some(Backup { writing: Some(spawn(waker, work)), ..self });
            }
            (Some(error), _) => error,
            (None, Some(written)) => written.map_err(RequestError::Backup),
            (None, None) => return Some(self),
        };
        self.reply.send(result);
        None
    }
}

fn write(mut image: Image, path: &Path) -> Result<(), Error> {
    let path = std::path::absolute(path).map_err(failed(path))?;
    if is_state_file(&path) {
        return Err(failed(&path)(io::Error::other(
            "a node keeps its state in this file; choose another name",
        )));
    }
    let mut partial = path.clone();
    partial.as_mut_os_string().push(format!(".{:08x}.partial", fastrand::u32(..)));
    let mut draft = Draft::new(SystemFile::create_new(&partial)?, Instance::NONE, image.start);
    let copy = || {
        while let Some(part) = image.read()? {
            draft.add(&part)?;
        }
        draft.finish(
            Meta { term: image.end.term, commit: image.end.index, ..Meta::default() },
            &[],
        )?;
        fs::rename(&partial, &path).map_err(failed(&path))
    };
    copy().inspect_err(|_| drop(fs::remove_file(&partial)))?;
    path.parent().map_or(Ok(()), sync_directory)
}

/// The state in a backup or in a stopped node's log, with its last index and the highest term that it knows.
pub(super) fn read<S: StateMachine>(path: &Path) -> Result<(S, Position), Error> {
    let invalid =
        |reason| Error::Restore(format!("{} is not an intact backup: {reason}", path.display()));
    let (log, _) = LogFile::read(SystemFile::read_only(path)?).map_err(|error| match error {
        Error::Corrupt(reason) => invalid(reason),
        error => error,
    })?;
    if log.last == 0 {
        return Err(invalid("its node never joined a cluster".to_owned()));
    }
    // A node's last entries may have been acknowledged, although it had not stored that they were committed.
    let state = Replicated::from_image(log.image(log.last))?.into_state();
    Ok((state, Position { index: log.last, term: log.meta.term }))
}

/// Copies a backup into a state directory.
pub(super) fn store(path: &Path, disk: &dyn Disk) -> Result<(), Error> {
    let (backup, copy) = (SystemFile::read_only(path)?, disk.create(COMPACTED)?);
    let size = backup.size()?;
    for offset in (0..size).step_by(CHUNK as usize) {
        copy.write(offset, &backup.read(offset, CHUNK.min(size - offset))?)?;
    }
    copy.sync()?;
    disk.rename(COMPACTED, RESTORED)
}

/// The first term of a new cluster. Terms are the fencing tokens: they start at the milliseconds since 1970 and rise more
/// slowly than those, so a later cluster has higher ones.
pub(super) fn first_term(clock: u64, backup: Option<Position>) -> u64 {
    match backup {
        Some(backup) if backup.term >= clock => backup.term.saturating_add(LATER_ELECTIONS),
        _ => clock.max(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_rises_even_if_the_clock_has_gone_back() {
        let backup = Some(Position { index: 9, term: 5000 });
        assert_eq!([6000, 0].map(|clock| first_term(clock, backup)), [6000, 1_005_000]);
    }
}
