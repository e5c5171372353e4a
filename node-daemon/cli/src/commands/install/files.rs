//! Recognizes and writes installed files.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use cluster_types::files::AtomicFile;

use super::contents::{Content, MARK, PROGRAM};

/// What there is where something is to be installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    Nothing,
    Ours,
    Foreign,
}

/// Whose file is there. The program's own place is ours whatever lies there: an older version of it does.
pub fn find(path: &Path, content: &Content) -> io::Result<Found> {
    let there = match fs::symlink_metadata(path) {
        Ok(there) => there,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Found::Nothing),
        Err(error) => return Err(error),
    };
    let links_to = |to: &Path| path.read_link().is_ok_and(|it| is_same_target(&it, to));
    let is_marked = || -> io::Result<bool> {
        Ok(there.is_file() && fs::read(path)?.windows(MARK.len()).any(|it| it == MARK.as_bytes()))
    };
    let ours = match content {
        Content::Program => there.is_file(),
        Content::Link(to) | Content::Obsolete(to) => links_to(to),
        Content::HardLink => links_to(Path::new(PROGRAM)) || is_program(path) || is_marked()?,
        Content::Text(_) | Content::Script(_) | Content::Editable(_) | Content::ObsoleteText => {
            is_marked()?
        }
    };
    Ok(if ours { Found::Ours } else { Found::Foreign })
}

/// The program and the units are recognized in any directory. A name such as `ping` may be anybody's.
fn is_same_target(found: &Path, wanted: &Path) -> bool {
    let name = wanted.file_name().unwrap_or_default();
    let is_distinctive = name == PROGRAM || name.as_encoded_bytes().starts_with(b"understudy");
    found == wanted || (is_distinctive && found.file_name() == Some(name))
}

/// Whether this is a hard link to the program beside it.
fn is_program(path: &Path) -> bool {
    let identity = |path: &Path| path.symlink_metadata().ok().map(|file| (file.dev(), file.ino()));
    identity(path).is_some_and(|own| Some(own) == identity(&path.with_file_name(PROGRAM)))
}

/// Whether one of our files is as it would be installed. Such a file is left alone: understudy-compat owns some, and
/// `rpm --verify` would report a new modification time.
pub fn is_current(path: &Path, content: &Content) -> bool {
    let has = |mode, bytes: &[u8]| {
        path.metadata().is_ok_and(|file| file.mode() & 0o777 == mode)
            && fs::read(path).is_ok_and(|found| found == bytes)
    };
    match content {
        Content::Link(to) | Content::Obsolete(to) => path.read_link().is_ok_and(|it| it == *to),
        // If the link were replaced, sbd would no longer recognize the running daemon, and would reset the host.
        Content::HardLink => is_program(path) || is_executing(path),
        Content::Text(text) => has(0o644, text),
        Content::Script(text) => has(0o755, text),
        Content::Editable(_) | Content::ObsoleteText => path.exists(),
        Content::Program => fs::read("/proc/self/exe").is_ok_and(|own| has(0o755, &own)),
    }
}

/// Whether a process was executed by this path.
fn is_executing(path: &Path) -> bool {
    let mut processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    processes.any(|process| process.path().join("exe").read_link().is_ok_and(|exe| exe == path))
}

/// Replaces a file atomically, so a running node keeps the program that it was started from. Modes do not depend on
/// the umask.
pub fn put(path: &Path, content: &Content) -> io::Result<()> {
    create_directories(path.parent().unwrap_or(Path::new("/")))?;
    cluster_types::files::remove_leftovers(path)?;
    let (file, program) = (AtomicFile::new(path), path.with_file_name(PROGRAM));
    match content {
        Content::Link(to) | Content::Obsolete(to) => file.create_with(|new| symlink(to, new)),
        Content::HardLink if program.is_file() => {
            file.create_with(|new| fs::hard_link(&program, new))
        }
        Content::HardLink => file.create_with(|new| symlink(PROGRAM, new)),
        Content::Text(text) => file.mode(0o644).write(text),
        Content::Script(text) => file.mode(0o755).write(text),
        Content::Editable(text) => file.mode(0o644).write(text.as_bytes()),
        Content::ObsoleteText => Ok(()),
        Content::Program => {
            let mut own = fs::File::open("/proc/self/exe")?;
            file.mode(0o755).write_with(|new| io::copy(&mut own, new).map(drop))
        }
    }
}

fn create_directories(directory: &Path) -> io::Result<()> {
    let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
    let missing: Vec<&Path> = directory.ancestors().take_while(is_missing).collect();
    missing.into_iter().rev().try_for_each(|directory| {
        fs::create_dir(directory)?;
        fs::set_permissions(directory, Permissions::from_mode(0o755))
    })
}
