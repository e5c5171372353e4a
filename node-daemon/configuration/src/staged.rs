//! New versions of a node's files, written beside the real ones until all nodes have agreed on them.
//!
//! | file | content |
//! |---|---|
//! | `corosync.conf.ID.change` | the list of the change's files |
//! | `FILE.ID.new` | the new content, with the owner and mode of `FILE` |
//! | `FILE.ID.old` | a hard link to `FILE`, which becomes the backup `FILE.previous` |
//! | `corosync.conf.vote` | the change that this node has voted for, until it knows the decision |
//! | `corosync.conf.decided` | the list of the change that is being installed |
//!
//! Installing only renames, so a full or read-only disk fails the staging and not the decision. Its first rename
//! records the decision, so that a node that loses power between two files finishes at its next start.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use cluster_ipc::control::admin::Answer;
use cpg::configuration::Crypto;
use cpg::driver::{read_key, read_replacement};
use cpg::security::Key;
use serde::{Deserialize, Serialize};

use crate::edit::Document;
use crate::{NodeSettings, SettingsError};

/// The files of one change on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staged {
    id: u64,
    configuration: PathBuf,
    /// The checksum of the `corosync.conf` that was edited.
    base: u32,
    base_version: u64,
    version: u64,
    /// The files to replace, without symbolic links; `corosync.conf` is the last.
    targets: Vec<PathBuf>,
}

/// A vote for a change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// The change.
    pub staged: Staged,
    /// The ids of the nodes that take part in it.
    pub nodes: BTreeSet<u32>,
}

fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{suffix}"));
    name.into()
}

fn of_change(path: &Path, id: u64, kind: &str) -> PathBuf {
    beside(path, &format!("{id:016x}.{kind}"))
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn naming<T>(path: &Path, result: io::Result<T>) -> io::Result<T> {
    result.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
}

fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    result
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

fn sync_directory(of: &Path) -> io::Result<()> {
    naming(directory_of(of), cluster_types::files::sync_parent(of))
}

fn remove(path: &Path) -> io::Result<()> {
    naming(path, unless_missing(fs::remove_file(path)))
}

/// Creates a durable file with the owner and mode of `like`, or else private to this user.
fn create(path: &Path, content: &[u8], like: Option<fs::Metadata>) -> io::Result<()> {
    let write = || {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
        if let Some(like) = &like {
            fchown(&file, Some(like.uid()), Some(like.gid()))?;
            file.set_permissions(Permissions::from_mode(like.mode() & 0o777))?;
        }
        file.write_all(content)?;
        file.sync_all()
    };
    naming(path, write())?;
    sync_directory(path)
}

/// The path without symbolic links; the file itself need not exist.
fn real_path(path: &Path) -> io::Result<PathBuf> {
    let name = path.file_name().unwrap_or_default();
    let in_directory = |_| Ok(directory_of(path).canonicalize()?.join(name));
    naming(path, path.canonicalize().or_else(in_directory))
}

/// Where a removed node's `corosync.conf` is.
pub fn retired(configuration: &Path) -> PathBuf {
    beside(configuration, "removed")
}

/// Renames `corosync.conf`, so that the node cannot start again. Repeating it is harmless.
///
/// # Errors
/// When the directory cannot be written.
pub fn retire(configuration: &Path) -> io::Result<()> {
    naming(configuration, unless_missing(fs::rename(configuration, retired(configuration))))?;
    sync_directory(configuration)
}

impl Staged {
    /// Stages `new` in place of the `base` content of `configuration`, together with other files.
    ///
    /// # Errors
    /// When a file cannot be written. Nothing is left behind.
    pub fn create(
        configuration: &Path,
        id: u64,
        (base, new): (&[u8], &Document),
        others: &[(PathBuf, Vec<u8>)],
    ) -> io::Result<Staged> {
        for (path, _) in others {
            naming(path, fs::create_dir_all(directory_of(path)))?;
        }
        let own = (configuration.to_owned(), new.text().into_bytes());
        let files = || others.iter().chain([&own]);
        let staged = Staged {
            id,
            configuration: configuration.to_owned(),
            base: crc32fast::hash(base),
            base_version: Document::parse(base).map_err(io::Error::other)?.version(),
            version: new.version(),
            targets: files().map(|(path, _)| real_path(path)).collect::<io::Result<_>>()?,
        };
        let write = || {
            create(&staged.list(), &serde_json::to_vec(&staged)?, None)?;
            for (target, (_, content)) in staged.targets.iter().zip(files()) {
                let link = fs::hard_link(target, of_change(target, id, "old"));
                naming(target, unless_missing(link))?;
                create(&staged.new_file(target), content, target.metadata().ok())?;
            }
            Ok(())
        };
        // The first error is the one to report.
        write().inspect_err(|_| drop(staged.discard())).map(|()| staged)
    }

    /// The change with this id.
    ///
    /// # Errors
    /// When it is not staged.
    pub fn open(configuration: &Path, id: u64) -> io::Result<Staged> {
        Staged::from_list(&of_change(configuration, id, "change"))
    }

    fn from_list(path: &Path) -> io::Result<Staged> {
        naming(path, fs::read(path).and_then(|json| Ok(serde_json::from_slice(&json)?)))
    }

    /// All changes that are staged for this `corosync.conf`.
    pub fn all(configuration: &Path) -> Vec<Staged> {
        let entries = fs::read_dir(directory_of(configuration)).into_iter().flatten().flatten();
        let lists = entries.map(|entry| entry.path());
        let lists = lists.filter(|path| path.extension().is_some_and(|kind| kind == "change"));
        let all = lists.filter_map(|path| Staged::from_list(&path).ok());
        all.filter(|staged| staged.configuration.file_name() == configuration.file_name()).collect()
    }

    /// The `config_version` that the change introduces.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Whether the change was made for this `config_version`.
    pub fn follows(&self, version: u64) -> bool {
        self.base_version == version
    }

    fn list(&self) -> PathBuf {
        of_change(&self.configuration, self.id, "change")
    }

    fn new_file(&self, target: &Path) -> PathBuf {
        of_change(target, self.id, "new")
    }

    /// The file that has the content which `path` will have.
    pub(crate) fn source(&self, path: &Path) -> PathBuf {
        let new = real_path(path).map(|target| self.new_file(&target));
        new.ok().filter(|new| new.exists()).unwrap_or_else(|| path.to_owned())
    }

    /// The key that `node` will have.
    ///
    /// # Errors
    /// When it is unreadable or invalid.
    pub fn key(&self, node: &NodeSettings) -> Result<Option<Key>, SettingsError> {
        let mut cluster = node.cluster().clone();
        if let Crypto::On { key_file, .. } = &mut cluster.crypto {
            *key_file = self.source(key_file);
        }
        Ok(read_key(&cluster)?)
    }

    /// As [`NodeSettings::reread`], for the staged file.
    pub(crate) fn read(
        &self,
        running: &NodeSettings,
    ) -> Result<(NodeSettings, Answer), SettingsError> {
        let read =
            |path: PathBuf| fs::read(&path).map_err(|source| SettingsError::Read { path, source });
        let is_unchanged = crc32fast::hash(&read(self.configuration.clone())?) == self.base;
        if !is_unchanged || !self.follows(running.cluster().config_version) {
            let text = "its corosync.conf has changed meanwhile, or is not the one in effect";
            return Err(SettingsError::Reload(text.to_owned()));
        }
        // Every file must be there, because `source` would fall back to the old one.
        let mut content = Vec::new();
        for target in &self.targets {
            content = read(self.new_file(target))?;
        }
        running.merged_with_any_address(&read_replacement(&self.configuration, &content)?)
    }

    /// The change whose installation was interrupted.
    pub fn decided(configuration: &Path) -> Option<Staged> {
        Staged::from_list(&beside(configuration, "decided")).ok()
    }

    /// Moves the files into place, and removes the changes that this outdates. It resumes after an interruption.
    ///
    /// # Errors
    /// When a file cannot be renamed.
    pub fn install(&self) -> io::Result<()> {
        let decided = beside(&self.configuration, "decided");
        naming(&decided, unless_missing(fs::rename(self.list(), &decided)))?;
        sync_directory(&decided)?;
        for target in &self.targets {
            let backup = fs::rename(of_change(target, self.id, "old"), beside(target, "previous"));
            naming(target, unless_missing(backup))?;
            naming(target, unless_missing(fs::rename(self.new_file(target), target)))?;
            sync_directory(target)?;
        }
        let all = Staged::all(&self.configuration);
        let outdated = all.iter().filter(|staged| !staged.follows(self.version));
        outdated.chain([self]).try_for_each(Staged::discard)?;
        remove(&decided)
    }

    /// Whether this node has voted for the change and does not know the decision.
    pub fn has_vote(&self) -> bool {
        Vote::read(&self.configuration).is_some_and(|vote| vote.staged.id == self.id)
    }

    /// Removes the staged files, and the vote for them.
    ///
    /// # Errors
    /// When a file cannot be removed.
    pub fn discard(&self) -> io::Result<()> {
        if self.has_vote() {
            remove(&Vote::path(&self.configuration))?;
        }
        for target in self.targets.iter().rev() {
            remove(&self.new_file(target))?;
            remove(&of_change(target, self.id, "old"))?;
        }
        remove(&self.list())
    }
}

impl Vote {
    fn path(configuration: &Path) -> PathBuf {
        beside(configuration, "vote")
    }

    /// The persisted vote. A torn file counts as none, because its vote was never sent.
    pub fn read(configuration: &Path) -> Option<Vote> {
        serde_json::from_slice(&fs::read(Vote::path(configuration)).ok()?).ok()
    }

    /// Makes the vote durable, in place of an earlier one.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn persist(&self) -> io::Result<()> {
        let path = Vote::path(&self.staged.configuration);
        remove(&path)?;
        create(&path, &serde_json::to_vec(self)?, None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edit::Edit;

    const OLD: &str = "totem {\n version: 2\n}\n";

    fn names(directory: &Path) -> Vec<String> {
        let entries = fs::read_dir(directory).unwrap().flatten();
        let names = entries.map(|entry| entry.file_name().into_string().unwrap());
        names.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// `corosync.conf` is a symbolic link to `real`.
    fn directory() -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        let path = |name| directory.path().join(name);
        fs::write(path("real"), OLD).unwrap();
        std::os::unix::fs::symlink("real", path("corosync.conf")).unwrap();
        fs::write(path("key"), "old").unwrap();
        fs::set_permissions(path("key"), Permissions::from_mode(0o400)).unwrap();
        directory
    }

    fn stage(directory: &Path, id: u64, other: &str) -> io::Result<Staged> {
        let new = Document::parse(OLD.as_bytes()).unwrap().edited(&Edit::Version).unwrap();
        let others = [(directory.join(other), b"new".to_vec())];
        Staged::create(&directory.join("corosync.conf"), id, (OLD.as_bytes(), &new), &others)
    }

    #[test]
    fn an_interrupted_installation_resumes_and_leaves_only_backups() {
        let directory = directory();
        let path = |name| directory.path().join(name);
        let [staged, _rival] = [1, 2].map(|id| stage(directory.path(), id, "key").unwrap());
        Vote { staged: staged.clone(), nodes: [1].into() }.persist().unwrap();
        // No file can replace this directory, so the installation stops between the two files.
        fs::create_dir(path("real.previous")).unwrap();
        staged.install().unwrap_err();
        fs::remove_dir(path("real.previous")).unwrap();

        Staged::decided(&path("corosync.conf")).unwrap().install().unwrap();
        let expected = ["corosync.conf", "key", "key.previous", "real", "real.previous"];
        assert_eq!(names(directory.path()), expected);
        let read = |name| fs::read_to_string(path(name)).unwrap();
        assert_eq!(["key", "key.previous", "real.previous"].map(read), ["new", "old", OLD]);
        assert!(path("corosync.conf").is_symlink() && read("real").contains("config_version: 1"));
        assert_eq!(path("key").metadata().unwrap().mode() & 0o777, 0o400);
    }

    #[test]
    fn a_failed_or_discarded_change_leaves_nothing() {
        let directory = directory();
        fs::create_dir(directory.path().join("folder")).unwrap();
        let before = names(directory.path());
        let error = stage(directory.path(), 1, "folder").unwrap_err().to_string();
        assert!(error.contains("/folder: "), "{error}");
        let staged = stage(directory.path(), 2, "certificate").unwrap();
        Vote { staged: staged.clone(), nodes: [1].into() }.persist().unwrap();
        staged.discard().unwrap();
        assert_eq!(names(directory.path()), before);
    }
}
