//! Collects the data for troubleshooting from all nodes into one archive.
//!
//! Each node gets a directory. Values whose names suggest a secret are masked. Other secrets may be missed, so only
//! the owner can read the result, and it does not cross an unencrypted ring.

pub mod calls;
mod collect;

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder};
use std::io::{self, Read};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Component, Path, PathBuf};

use bzip2::Compression;
use bzip2::read::BzDecoder;
use bzip2::write::BzEncoder;
use cib_model::Document;
use cluster_configuration::directories::local_state;
use cluster_policy::input::archive;
use cluster_policy::input::archive::Member;
use cluster_types::files::{AtomicFile, FileError};

pub use self::collect::Selection;
use cluster_admin::files::is_file_name;

use crate::parallel::in_parallel;
use crate::peers;
use crate::peers::Unreachable;
use crate::shell::{self, quoted};

/// The limits of another node's part, unpacked.
const MAX_PART_BYTES: u64 = 1 << 30;
const MAX_PART_FILES: usize = 50_000;
/// Nodes that collect at the same time. Each takes two of this node's 16 calls.
const NODES: usize = 4;

#[derive(Debug)]
pub struct Options<'o> {
    pub selection: Selection,
    /// The nodes besides this one; `None` for all.
    pub nodes: Option<Vec<String>>,
    /// This node's CIB, if it can be queried.
    pub cib: Option<Document>,
    /// The state directory and that of `corosync.conf`. A node that answers a call uses its own.
    pub state: Option<&'o str>,
    pub config: Option<&'o str>,
    /// The remote shell, if not ssh, and its user.
    pub rsh: Option<&'o str>,
    pub user: &'o str,
    /// The path of the result, without an extension.
    pub destination: &'o str,
    pub as_directory: bool,
}

#[derive(Debug)]
pub enum Event {
    /// The report lacks this node's record of events.
    RecordUnreadable(io::Error),
    /// The report lacks some or all of a node's files.
    NotCollected { node: String, error: Error },
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("--pattern: {0}")]
    Pattern(#[from] regex::Error),
    #[error("{0:?} is not a valid node name")]
    NodeName(String),
    #[error(transparent)]
    Unreachable(#[from] Unreachable),
    #[error(transparent)]
    Write(#[from] FileError),
}

/// Creates a report, and returns its path.
pub fn create(options: &Options, on_event: &mut dyn FnMut(Event)) -> Result<PathBuf, Error> {
    options.selection.secret_names()?;
    let state = options.state.map_or_else(local_state, Into::into);
    let config = Path::new(options.config.unwrap_or("/etc/corosync")).join("corosync.conf");
    let (own, known) =
        peers::list(&state, "report").unwrap_or((cluster_admin::host_name(), Vec::new()));
    let root = Path::new(options.destination);
    let failed = FileError::at(root);
    DirBuilder::new().mode(0o700).create(root).map_err(failed)?;
    let directory = create_part(root, &own)?;
    let write = &mut |name: &Path, content: &[u8]| fs::write(directory.join(name), content);
    collect::node(&options.selection, &state, &config, options.cib.as_ref(), write)
        .map_err(failed)?;
    if let Err(error) = fs::read_dir(state.join(collect::EVENTS))
        && error.kind() != io::ErrorKind::NotFound
    {
        on_event(Event::RecordUnreadable(error));
    }
    let others = options.nodes.clone().unwrap_or(known).into_iter().filter(|node| *node != own);
    let fetched = in_parallel(NODES, BTreeSet::from_iter(others), |node| {
        let part = calls::fetch(&state, &node, &options.selection);
        (part.map(|part| store(root, &node, BzDecoder::new(&part[..]))), node)
    });
    for (stored, node) in fetched {
        // One after the other, because the shell may ask for a password.
        let with_shell = |call| {
            let part =
                fetch_with_shell(options, &node).map_err(|shell| Unreachable { call, shell })?;
            store(root, &node, &part[..])
        };
        if let Err(error) = stored.unwrap_or_else(with_shell) {
            on_event(Event::NotCollected { node, error });
        }
    }
    if options.as_directory {
        return Ok(root.to_owned());
    }
    let path = PathBuf::from(format!("{}.tar.bz2", options.destination.trim_end_matches('/')));
    let packed = AtomicFile::new(&path).no_replace().write_with(|file| {
        let mut archive = tar::Builder::new(BzEncoder::new(file, Compression::fast()));
        archive.sparse(false);
        archive.append_dir_all(root.file_name().unwrap_or_default(), root)?;
        archive.into_inner()?.try_finish()
    });
    packed.map_err(FileError::at(&path))?;
    fs::remove_dir_all(root).map_err(failed)?;
    Ok(path)
}

fn create_part(root: &Path, node: &str) -> Result<PathBuf, Error> {
    if !is_file_name(node) {
        return Err(Error::NodeName(node.to_owned()));
    }
    for path in [collect::EVENTS, collect::INPUTS].map(|name| root.join(node).join(name)) {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&path)
            .map_err(FileError::at(&path))?;
    }
    Ok(root.join(node))
}

fn store(root: &Path, node: &str, part: impl Read) -> Result<(), Error> {
    let directory = create_part(root, node)?;
    Ok(unpack(part, &directory).map_err(FileError::at(&directory))?)
}

fn fetch_with_shell(options: &Options, node: &str) -> Result<Vec<u8>, shell::Error> {
    let Selection { from, to, logs, patterns } = &options.selection;
    let time = |seconds: i64| {
        let time = jiff::Timestamp::from_second(seconds).unwrap_or(jiff::Timestamp::MAX);
        time.strftime("%F %TZ").to_string()
    };
    let arguments = [
        ("from", vec![time(*from)]),
        ("to", Vec::from_iter(to.map(time))),
        ("state", Vec::from_iter(options.state.map(str::to_owned))),
        ("config", Vec::from_iter(options.config.map(str::to_owned))),
        ("logfile", logs.clone()),
        ("pattern", patterns.clone()),
    ];
    let arguments = String::from_iter(arguments.iter().flat_map(|(name, values)| {
        values.iter().map(move |value| format!(" --{name} {}", quoted(value)))
    }));
    // Where Pacemaker's tools are installed, `crm_report` is theirs and collects no record of events.
    let line = format!(
        "d=$(mktemp -d) && trap 'rm -rf \"$d\"' EXIT && cd \"$d\" && report='node-daemon report' && \
         {{ $report --help >/dev/null 2>&1 || report=crm_report; }} && \
         $report -S -d{arguments} part >&2 && tar -C part -cf - ."
    );
    peers::run(options.rsh, &format!("{}@{node}", options.user), &line, b"")
}

/// Writes the regular files of a tar archive, with `directory` in place of its top directory.
fn unpack(mut part: impl Read, directory: &Path) -> io::Result<()> {
    let mut files = 0..MAX_PART_FILES;
    let is_archive = archive::entries(&mut part, MAX_PART_BYTES, &mut |name, member| {
        let Member::File(_, content) = member else { return Ok(()) };
        files.next().ok_or_else(|| io::Error::other("the node sent too many files"))?;
        let parts = Vec::from_iter(name.components().filter(|part| *part != Component::CurDir));
        if !parts.iter().all(|part| matches!(part, Component::Normal(_))) {
            return Err(io::Error::other(format!("the node sent the invalid path {name:?}")));
        }
        let path = directory.join(PathBuf::from_iter(&parts[usize::from(parts.len() > 1)..]));
        fs::create_dir_all(path.parent().unwrap_or(directory))?;
        io::copy(content, &mut fs::File::create(path)?).map(drop)
    })?;
    if is_archive { Ok(()) } else { Err(io::Error::other("the node sent no tar archive")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_node_stay_in_its_directory() {
        let root = tempfile::tempdir().unwrap();
        assert!(matches!(create_part(root.path(), "../a"), Err(Error::NodeName(_))));
        let directory = create_part(root.path(), "a").unwrap();
        let absolute = root.path().join("file").display().to_string();
        for (name, is_valid) in [("./b/link/file", true), ("a/../file", false), (&absolute, false)]
        {
            let (mut archive, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
            header.set_size(0);
            let mut link = header.clone();
            link.set_entry_type(tar::EntryType::Symlink);
            archive.append_link(&mut link, "b/link", "..").unwrap();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_cksum();
            archive.append(&header, io::empty()).unwrap();
            assert_eq!(unpack(&archive.into_inner().unwrap()[..], &directory).is_ok(), is_valid);
        }
        assert!(directory.join("link/file").is_file());
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 1);
    }
}
