//! The drop-in that a unit has while the cluster runs it. It disables automatic restarts, and makes systemd stop the
//! cluster before the unit.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, symlink};
use std::path::Path;

use cluster_types::log;

/// Where the host's systemd finds them.
pub(in crate::driver) const RUN_DIRECTORY: &str = "/run/systemd/system";
/// Pacemaker's name for the file, so that either stack removes the other's.
const FILE: &str = "50-pacemaker.conf";
/// A link to that file. systemd applies drop-ins in the order of their names, and this one follows `override.conf`.
const LINK: &str = "~understudy.conf";

/// The units that may run the cluster on this host, including that of this process.
pub(super) fn cluster_units() -> Vec<String> {
    let known = ["pacemaker.service", "pacemaker_remote.service", "understudy.service"];
    let cgroups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let own = service_of(&cgroups).filter(|own| !known.contains(own));
    known.into_iter().chain(own).map(str::to_owned).collect()
}

/// The service of a process, from its `/proc/PID/cgroup`.
fn service_of(cgroups: &str) -> Option<&str> {
    // Of version 2, or of systemd's own hierarchy in version 1. It may use either where both are there.
    let mut paths = cgroups.lines().filter_map(|line| {
        line.strip_prefix("0::").or_else(|| Some(line.split_once(":name=systemd:")?.1))
    });
    let name = paths.find_map(|path| path.rsplit('/').find(|part| part.ends_with(".service")))?;
    // systemd puts this before names that would mean something to the kernel.
    Some(name.strip_prefix('_').unwrap_or(name))
}

fn text(unit: &str, before: &[String]) -> String {
    let before = Vec::from_iter(before.iter().filter(|other| *other != unit).cloned()).join(" ");
    let service = if unit.ends_with(".service") { "\n[Service]\nRestart=no\n" } else { "" };
    format!("[Unit]\nDescription=Cluster Controlled {unit}\nBefore={before}\n{service}")
}

pub(in crate::driver) fn write(run: &Path, unit: &str) -> io::Result<()> {
    let directory = run.join(format!("{unit}.d"));
    fs::DirBuilder::new().recursive(true).mode(0o755).create(&directory)?;
    let mut options = fs::OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o644);
    options.open(directory.join(FILE))?.write_all(text(unit, &cluster_units()).as_bytes())?;
    match symlink(FILE, directory.join(LINK)) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        result => result,
    }
}

/// Takes the ordering out of an existing file. Returns whether it had one.
pub(super) fn remove_ordering(unit: &str) -> bool {
    let (path, text) = (Path::new(RUN_DIRECTORY).join(format!("{unit}.d/{FILE}")), text(unit, &[]));
    let open = || fs::OpenOptions::new().write(true).truncate(true).open(&path);
    fs::read_to_string(&path).is_ok_and(|present| present != text)
        && open().and_then(|mut file| file.write_all(text.as_bytes())).is_ok()
}

/// Returns whether there was one.
pub(in crate::driver) fn remove(run: &Path, unit: &str) -> bool {
    remove_link(run, unit);
    let result = fs::remove_file(run.join(format!("{unit}.d/{FILE}")));
    // It fails if the directory has other drop-ins.
    let _ = fs::remove_dir(run.join(format!("{unit}.d")));
    match result {
        Ok(()) => true,
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        Err(error) => {
            log::warn!("failed to remove the systemd override file of {unit}: {error}");
            false
        }
    }
}

/// Leaves the file as Pacemaker would have written it.
pub(super) fn remove_link(run: &Path, unit: &str) {
    // Without its target, a link that remains has no effect.
    let _ = fs::remove_file(run.join(format!("{unit}.d/{LINK}")));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_service_has_its_restarts_disabled_and_no_unit_precedes_itself() {
        let cluster = ["a.service", "web.service"].map(str::to_owned);
        assert_eq!(
            text("web.service", &cluster),
            "[Unit]\nDescription=Cluster Controlled web.service\nBefore=a.service\n\n[Service]\nRestart=no\n"
        );
        assert!(!text("web.timer", &cluster).contains("[Service]"));
    }

    #[test]
    fn the_unit_of_the_cluster_is_found_whatever_its_name() {
        let cases = [
            ("0::/system.slice/ha.service\n", Some("ha.service")),
            ("0::/system.slice/system-ha.slice/ha@1.service/agents\n", Some("ha@1.service")),
            ("0::/system.slice/_memory.service\n", Some("memory.service")),
            ("4:memory:/x.service\n1:name=systemd:/system.slice/ha.service\n", Some("ha.service")),
            ("1:name=systemd:/\n0::/system.slice/ha.service\n", Some("ha.service")),
            ("0::/user.slice/user-0.slice/session-1.scope\n", None),
            ("0::/\n", None),
            ("", None),
        ];
        for (cgroups, expected) in cases {
            assert_eq!(service_of(cgroups), expected, "{cgroups}");
        }
    }
}
