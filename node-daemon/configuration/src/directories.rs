//! Locations of the CIB and the scheduler inputs. The defaults are Pacemaker's directories, where tools and
//! administrators expect them, so a host keeps its data when it migrates between the two stacks.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown, symlink};
use std::path::{Path, PathBuf};

use cluster_ipc::Place;
use cluster_ipc::server::CLUSTER_USER;
use cluster_types::log;

use crate::settings::default_state;

/// The links from which a systemd generator makes corosync's and Pacemaker's unit names aliases of our units.
pub const UNIT_ALIASES: &str = "/etc/understudy/unit-aliases";
/// The state directory of the classic stack.
const CLASSIC: &str = "/var/lib/pacemaker";
/// What the classic stack has left is renamed to this, if this node has kept something of its own.
const SET_ASIDE: &str = "before-understudy";

/// The state directory of the node that a command addresses if it has no `--state`.
pub fn local_state() -> PathBuf {
    Place::from_environment().state_directory()
}

/// The path of a node's data directory: below `state`, or Pacemaker's location if `state` is the default.
pub fn directory(state: &Path, name: &str) -> PathBuf {
    let own = state.join(name);
    if state != default_state() {
        return own;
    }
    let classic = Path::new(CLASSIC).join(name);
    match settle(&own, &classic) {
        Ok(()) => classic,
        Err(error) => {
            log::warn!(
                "failed to set up directory {}: {error}; using {} instead",
                classic.display(),
                own.display()
            );
            own
        }
    }
}

/// A directory in memory, for files that must not wait for a disk. Falls back to the state directory.
pub fn runtime(state: &Path, place: &Place) -> PathBuf {
    let own = runtime_path(state, place);
    if *place != Place::Namespace {
        return own;
    }
    let created = DirBuilder::new().recursive(true).mode(0o750).create(&own);
    created.map_or_else(|_| state.to_owned(), |()| own)
}

/// The directory that [`runtime`] tries to create.
pub fn runtime_path(state: &Path, place: &Place) -> PathBuf {
    if let Place::Directory(directory) = place {
        return directory.clone();
    }
    let absolute = std::path::absolute(state).unwrap_or_else(|_| state.to_owned());
    let name = absolute.display().to_string().trim_matches('/').replace('/', "-");
    Path::new("/run/understudy").join(name)
}

/// Where [`directory`] finds its content, without changing anything.
pub fn existing(state: &Path, name: &str) -> PathBuf {
    let own = state.join(name);
    if state != default_state() || own.exists() { own } else { Path::new(CLASSIC).join(name) }
}

/// Moves a directory to the classic place, and leaves a link.
fn settle(own: &Path, classic: &Path) -> io::Result<()> {
    let is_own = match fs::symlink_metadata(own) {
        Ok(found) if found.is_symlink() => return Ok(()),
        Ok(_) => true,
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        Err(error) => return Err(error),
    };
    if let Some(parent) = classic.parent() {
        make(parent)?;
        if is_own && fs::metadata(own)?.dev() != fs::metadata(parent)?.dev() {
            return Err(io::ErrorKind::CrossesDevices.into());
        }
    }
    if is_own {
        let aside = classic.with_extension(SET_ASIDE);
        match fs::rename(classic, &aside) {
            Ok(()) => log::warn!(
                "renamed existing directory {} to {}, to replace it with this node's own",
                classic.display(),
                aside.display()
            ),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        fs::rename(own, classic)?;
        give(classic, |user, group| chown(classic, user, group));
    } else {
        make(classic)?;
    }
    if let Some(parent) = own.parent() {
        DirBuilder::new().recursive(true).mode(0o750).create(parent)?;
    }
    symlink(classic, own)
}

fn make(directory: &Path) -> io::Result<()> {
    if !directory.is_dir() {
        DirBuilder::new().mode(0o750).create(directory)?;
        give(directory, |user, group| chown(directory, user, group));
    }
    Ok(())
}

/// Gives a directory to the cluster's user, if the machine knows it: the classic stack runs as that one.
fn give(directory: &Path, give: impl Fn(Option<u32>, Option<u32>) -> io::Result<()>) {
    let Some((user, group)) = cluster_ipc::accounts::cluster_user() else { return };
    if let Err(error) = give(Some(user), Some(group)) {
        log::warn!(
            "failed to change the owner of {} to {CLUSTER_USER}: {error}",
            directory.display()
        );
    }
}

/// Pacemaker's log file, if the node with this state directory writes it.
pub fn pacemaker_log(state: &Path) -> Option<PathBuf> {
    // Pacemaker's package makes this directory, and rotates the log in it.
    let directory = Path::new("/var/log/pacemaker");
    let usual = state == crate::settings::default_state() && directory.is_dir();
    match std::env::var_os("PCMK_logfile").filter(|named| !named.is_empty()) {
        Some(named) => (named != "none").then(|| named.into()),
        None => usual.then(|| directory.join("pacemaker.log")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_node_has_kept_goes_before_what_the_classic_stack_has_left() {
        let scratch = tempfile::tempdir().unwrap();
        let [own, classic] = ["own", "classic"].map(|name| scratch.path().join(name).join("cib"));
        for (directory, text) in [(&own, "new"), (&classic, "old")] {
            fs::create_dir_all(directory).unwrap();
            fs::write(directory.join("cib.xml"), text).unwrap();
        }
        let read = |directory: &Path| fs::read_to_string(directory.join("cib.xml")).unwrap();
        for start in ["first", "second"] {
            settle(&own, &classic).unwrap();
            assert_eq!((read(&own), read(&classic)), ("new".into(), "new".into()), "{start}");
        }
        assert_eq!(read(&classic.with_extension(SET_ASIDE)), "old");
    }

    #[test]
    fn a_new_node_goes_on_with_what_the_classic_stack_has() {
        let scratch = tempfile::tempdir().unwrap();
        let [own, classic] = ["own", "classic"].map(|name| scratch.path().join(name).join("cib"));
        settle(&own, &classic).unwrap();
        fs::write(classic.join("cib.xml"), "old").unwrap();
        settle(&own, &classic).unwrap();
        assert_eq!(fs::read_to_string(own.join("cib.xml")).unwrap(), "old");
    }
}
