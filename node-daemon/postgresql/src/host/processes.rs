//! Finds the processes of any server on the data directory, however it was started.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::process::{Pid, Signal, kill_process};

use super::runtime::{Runtime, parse_pid};
use crate::error::Result;
use crate::parameters::Parameters;

/// `PID TICKS`: the postmaster that the agent has last started or seen, and its start time.
const KNOWN: &str = "postmaster";

/// A device and an inode. Unlike a path, it stays the same when a directory is moved, deleted or unmounted.
type FileId = (u64, u64);

/// All processes of a server have the data directory as their working directory.
pub struct Processes {
    directories: Vec<FileId>,
}

impl Processes {
    /// The servers on the directory that is at `pgdata` now, or was when they started.
    pub fn of(parameters: &Parameters) -> Processes {
        let known = Runtime(&parameters.run).get(KNOWN);
        let is_ours = |pid: Pid| {
            known.is_some() && identify(pid) == known || was_started_on(pid, &parameters.pgdata)
        };
        let former = all().filter(|(pid, _)| is_ours(*pid)).map(|(_, directory)| directory);
        Processes { directories: former.chain(file_id(&parameters.pgdata)).collect() }
    }

    pub fn list(&self) -> Vec<Pid> {
        let ours = all().filter(|(_, directory)| self.directories.contains(directory));
        ours.map(|(pid, _)| pid).collect()
    }

    pub fn includes(&self, pid: Pid) -> bool {
        directory_of(pid).is_some_and(|directory| self.directories.contains(&directory))
    }

    /// Signals the processes whose title has this text. Returns true if there is none.
    pub fn are_rid_of(&self, title: &str, signal: Signal) -> bool {
        let mut processes = self.list();
        processes.retain(|pid| title_of(*pid).contains(title));
        processes.iter().for_each(|pid| _ = kill_process(*pid, signal));
        processes.is_empty()
    }
}

pub fn remember(parameters: &Parameters, postmaster: Pid) -> Result {
    let runtime = Runtime(&parameters.run);
    match identify(postmaster) {
        Some(id) if runtime.get(KNOWN).as_ref() != Some(&id) => runtime.set(KNOWN, &id),
        _ => Ok(()),
    }
}

/// After a boot, the number in a pid file may belong to any process.
pub fn is_server_on(pid: Pid, directory: &Path) -> bool {
    directory_of(pid).is_some_and(|own| Some(own) == file_id(directory))
}

pub fn title_of(pid: Pid) -> String {
    String::from_utf8_lossy(&fs::read(proc_file(pid, "cmdline")).unwrap_or_default()).into_owned()
}

fn all() -> impl Iterator<Item = (Pid, FileId)> {
    fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|entry| {
        let pid = parse_pid(entry.file_name().to_str()?)?;
        Some((pid, directory_of(pid)?))
    })
}

/// `None` for another program. After an upgrade, the executable's name has a suffix such as ` (deleted)`.
fn directory_of(pid: Pid) -> Option<FileId> {
    let program = fs::read_link(proc_file(pid, "exe")).ok()?;
    let name = program.file_name()?.to_str()?.split([' ', '.', ';']).next()?;
    matches!(name, "postgres" | "postmaster").then(|| file_id(&proc_file(pid, "cwd")))?
}

/// A postmaster's pid file names its directory as it was at the start, and so does the kernel if it has been deleted.
/// In a container, that path is another place.
fn was_started_on(pid: Pid, pgdata: &Path) -> bool {
    let text = fs::read_to_string(proc_file(pid, "cwd/postmaster.pid")).unwrap_or_default();
    let mut lines = text.lines();
    let is_moved = lines.next().and_then(parse_pid) == Some(pid)
        && lines.next().map(Path::new) == Some(pgdata);
    let deleted = PathBuf::from(format!("{} (deleted)", pgdata.display()));
    let is_deleted = fs::read_link(proc_file(pid, "cwd")).is_ok_and(|path| path == deleted);
    let is_same_place = |parent: &Path| {
        let seen = proc_file(pid, &format!("root{}", parent.display()));
        file_id(parent).is_some_and(|parent| Some(parent) == file_id(&seen))
    };
    (is_moved || is_deleted) && pgdata.parent().is_some_and(is_same_place)
}

/// The start time tells a process from a later one with its number.
fn identify(pid: Pid) -> Option<String> {
    let status = fs::read_to_string(proc_file(pid, "stat")).ok()?;
    let ticks = status.rsplit_once(") ")?.1.split(' ').nth(19)?;
    Some(format!("{} {ticks}", pid.as_raw_nonzero()))
}

fn file_id(path: &Path) -> Option<FileId> {
    path.metadata().ok().map(|file| (file.dev(), file.ino()))
}

fn proc_file(pid: Pid, name: &str) -> PathBuf {
    format!("/proc/{}/{name}", pid.as_raw_nonzero()).into()
}
