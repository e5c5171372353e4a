//! Collects the files of a report from folders and archives, within limits.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use crate::input::archive::Member;
use crate::input::compression::{decoder, uncompressed_name};
use crate::input::file::Checked;
use crate::input::{archive, cause};

const MAX_INPUTS: usize = 50_000;
/// Bytes of all inputs as they are stored, with their names. They stay in memory, since a node overwrites its own.
const MAX_BYTES: usize = 512 << 20;
/// All members and their bytes, logs included.
const MAX_MEMBERS: usize = 5_000_000;
const MAX_UNPACKED: u64 = 16 << 30;
/// Unpacked bytes per packed byte, beyond the first [`MAX_BYTES`].
const MAX_RATIO: u64 = 1000;
const MAX_TIME: Duration = Duration::from_secs(600);
/// Levels of folders. The deepest is `COLLECTION/SOSREPORT/sos_commands/pacemaker/crm_report/NODE/pengine`.
const MAX_DEPTH: usize = 8;
/// Levels of archives, the outermost included.
const MAX_NESTING: usize = 3;

/// The limits that nested archives share.
pub(crate) struct Budget {
    pub deadline: Deadline,
    packed: Cell<u64>,
    unpacked: Cell<u64>,
}

#[derive(Clone, Copy)]
pub(crate) struct Deadline(Instant);

impl Deadline {
    pub fn new() -> Deadline {
        Deadline(Instant::now() + MAX_TIME)
    }

    pub fn check(self) -> io::Result<()> {
        require(Instant::now() < self.0, || {
            format!("reading it takes more than {} s", MAX_TIME.as_secs())
        })
    }
}

fn require(is_within_limit: bool, excess: impl Fn() -> String) -> io::Result<()> {
    let advice = "use a report that covers a shorter period, or only its pengine folder";
    if is_within_limit { Ok(()) } else { Err(io::Error::other(format!("{}; {advice}", excess()))) }
}

impl Budget {
    pub fn new() -> Budget {
        Budget { deadline: Deadline::new(), packed: Cell::new(0), unpacked: Cell::new(0) }
    }

    pub fn packed(&self, from: impl Read) -> impl Read {
        self.counted(from, &self.packed)
    }

    fn counted(&self, from: impl Read, count: &Cell<u64>) -> impl Read {
        Checked(from, move |read: io::Result<usize>| {
            let length = read?;
            count.set(count.get() + length as u64);
            let (packed, unpacked) = (self.packed.get(), self.unpacked.get());
            require(unpacked <= MAX_UNPACKED, || {
                format!("it unpacks to more than {} GiB", MAX_UNPACKED >> 30)
            })?;
            require(unpacked <= MAX_BYTES as u64 + packed * MAX_RATIO, || {
                format!("it unpacks to more than {MAX_RATIO} times its size")
            })?;
            self.deadline.check().map(|()| length)
        })
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    Input,
    Cib,
    CorosyncConf,
    Record,
    Archive,
    Supportconfig,
}

impl Kind {
    /// `path` is relative to the innermost archive, or else to the folder.
    fn of(path: &Path) -> Option<Kind> {
        let (name, folder) = (path.file_name()?.to_str()?, path.parent()?);
        let plain = uncompressed_name(name);
        let (stem, ending) = plain.split_once('.').unwrap_or((plain, ""));
        let is_series =
            ["pe-input-", "pe-warn-", "pe-error-"].iter().any(|it| stem.starts_with(it));
        let is_archive =
            [".tar", ".tgz", ".tbz", ".tbz2", ".txz"].iter().any(|it| plain.ends_with(it));
        match (stem, ending) {
            // Such as the `._NAME` files of macOS.
            ("", _) => None,
            (_, "" | "raw" | "xml") if is_series => Some(Kind::Input),
            ("cib", "xml" | "xml.live") => Some(Kind::Cib),
            ("ha", "txt") => Some(Kind::Supportconfig),
            // `tmpfiles.d` and the like have files of the same name.
            ("corosync", "conf") if folder.extension().is_none_or(|it| it != "d") => {
                Some(Kind::CorosyncConf)
            }
            // Deeper ones are a host's backups and rotated logs.
            _ if is_archive && folder.components().count() <= 2 && !folder.starts_with("var") => {
                Some(Kind::Archive)
            }
            _ => folder.ends_with(cluster_incident::files::DIRECTORY).then_some(Kind::Record),
        }
    }
}

pub(crate) struct Stored {
    pub kind: Kind,
    pub path: PathBuf,
    /// Seconds since 1970.
    pub modified: i64,
    pub bytes: Vec<u8>,
}

pub(crate) struct Members<'b> {
    pub budget: &'b Budget,
    pub files: Vec<Stored>,
    /// With their targets. They are resolved only among `files`, so that a report cannot refer to this host's files.
    pub links: BTreeMap<PathBuf, PathBuf>,
    pub warnings: Vec<String>,
    visited: usize,
    bytes: usize,
    nesting: usize,
}

impl Members<'_> {
    pub fn new(budget: &Budget) -> Members<'_> {
        let (files, links, warnings) = Default::default();
        Members { budget, files, links, warnings, visited: 0, bytes: 0, nesting: 0 }
    }

    pub fn add_folder(&mut self, root: &Path, below: &Path) -> io::Result<()> {
        let (top, budget) = (Path::new(""), self.budget);
        for entry in fs::read_dir(root.join(below))? {
            let entry = entry?;
            let (name, kind) = (below.join(entry.file_name()), entry.file_type()?);
            if kind.is_file() && Kind::of(&name).is_some() {
                let file = File::open(entry.path()).map_err(named(&name))?;
                let age =
                    file.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
                self.add(
                    top,
                    &name,
                    Member::File(age.as_secs().cast_signed(), &mut budget.packed(file)),
                )?;
            } else if kind.is_symlink() && Kind::of(&name).is_some() {
                self.add(top, &name, Member::Link(below.join(fs::read_link(entry.path())?)))?;
            } else {
                self.add(top, &name, Member::Other)?;
            }
            if kind.is_dir() && name.components().count() <= MAX_DEPTH {
                match self.add_folder(root, &name) {
                    Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                        self.warnings.push(format!("skipped {}", named(&name)(error)));
                    }
                    result => result?,
                }
            }
        }
        Ok(())
    }

    pub fn add_archive(&mut self, path: &Path, content: &mut dyn Read) -> io::Result<()> {
        if self.nesting == MAX_NESTING {
            return Err(io::Error::other(format!(
                "archives are nested more than {MAX_NESTING} deep"
            )));
        }
        self.nesting += 1;
        let budget = self.budget;
        let content = &mut budget.counted(content, &budget.unpacked);
        let is_archive = archive::entries(content, MAX_UNPACKED, &mut |name, member| {
            self.add(path, &normalised(name), member)
        })?;
        self.nesting -= 1;
        if is_archive { Ok(()) } else { Err(io::Error::other("not a tar archive")) }
    }

    pub fn add(&mut self, archive: &Path, name: &Path, member: Member<'_>) -> io::Result<()> {
        self.visited += 1;
        require(self.visited <= MAX_MEMBERS, || format!("it has more than {MAX_MEMBERS} files"))?;
        self.budget.deadline.check()?;
        let Some(kind) = Kind::of(name) else { return Ok(()) };
        let path = archive.join(name);
        match member {
            Member::File(_, content) if kind == Kind::Archive => {
                decoder(content)
                    .and_then(|mut it| self.add_archive(&path, &mut it))
                    .map_err(named(name))?;
            }
            Member::File(modified, content) if kind == Kind::Supportconfig => {
                let budget = self.budget;
                let content =
                    io::BufReader::new(budget.counted(decoder(content)?, &budget.unpacked));
                crate::input::supportconfig::read(content, &mut |name, mut section| {
                    self.add(&path, Path::new(name), Member::File(modified, &mut section))
                })?;
            }
            Member::File(modified, content) => {
                let mut bytes = Vec::new();
                content.take((MAX_BYTES - self.bytes) as u64).read_to_end(&mut bytes)?;
                bytes.shrink_to_fit();
                self.bytes += path.as_os_str().len() + bytes.len();
                self.files.push(Stored { kind, path, modified, bytes });
            }
            Member::Link(target) if kind != Kind::Record => {
                let target = archive.join(normalised(&target));
                self.bytes += path.as_os_str().len() + target.as_os_str().len();
                self.links.insert(path, target);
            }
            _ => {}
        }
        require(
            self.bytes <= MAX_BYTES && self.files.len().max(self.links.len()) <= MAX_INPUTS,
            || format!("it has more than {MAX_INPUTS} inputs or {} MiB of them", MAX_BYTES >> 20),
        )
    }
}

fn named(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{}: {}", printable(path), cause(&error)))
}

/// With `/` on every platform, and without control characters.
pub(crate) fn printable(path: &Path) -> String {
    path.to_string_lossy().replace(std::path::is_separator, "/").replace(char::is_control, "?")
}

fn normalised(path: &Path) -> PathBuf {
    let mut result = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir if result.file_name().is_some() => drop(result.pop()),
            Component::ParentDir | Component::Normal(_) => result.push(part),
            _ => {}
        }
    }
    result
}
