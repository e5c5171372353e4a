//! The names of corosync's and Pacemaker's units. `pcs` and a boot start the stack that has them.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::{fs, io};

use cluster_admin::systemd;
use cluster_admin::systemd::STARTED_AT_BOOT;
use cluster_configuration::directories::UNIT_ALIASES;

use super::Event;
use super::contents::{CLUSTER_ALIASES, LOCAL_UNITS, MARK, REMOTE_ALIAS};

/// Evidence that Pacemaker has run here.
const CIB: &str = "/var/lib/pacemaker/cib/cib.xml";

/// The state of one name.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Name {
    /// It stands for one of our units.
    is_ours: bool,
    /// Another package has a unit file of this name.
    is_installed: bool,
    is_enabled: bool,
    runs: bool,
}

impl Name {
    fn read(name: &str) -> Name {
        let file = |directory: &str| Path::new(directory).join(name);
        let is_alias = |directory| {
            let target = file(directory).read_link().unwrap_or_default();
            target
                .file_name()
                .is_some_and(|unit| unit.as_encoded_bytes().starts_with(b"understudy"))
        };
        let packaged = ["/lib/systemd/system", "/usr/lib/systemd/system"];
        Name {
            is_ours: [UNIT_ALIASES, LOCAL_UNITS].into_iter().chain(packaged).any(is_alias),
            is_installed: packaged.iter().any(|directory| file(directory).exists()),
            is_enabled: file(STARTED_AT_BOOT).is_symlink(),
            runs: systemd::runs(name),
        }
    }
}

/// Why the other stack keeps a group of names, if it does. `was_used`: it may be a stopped node of a cluster.
fn reason_to_keep(names: &[Name], keep_stack: bool, was_used: bool) -> Option<&'static str> {
    let theirs = || names.iter().filter(|name| !name.is_ours);
    if theirs().any(|name| name.runs) {
        Some("is running")
    } else if !keep_stack {
        None
    } else if theirs().any(|name| name.is_installed && name.is_enabled) {
        Some("is enabled")
    } else {
        (was_used && theirs().any(|name| name.is_installed)).then_some("may be in use")
    }
}

/// The names that can be taken. With `keep_stack`, a host that uses the other stack goes on using it.
///
/// # Errors
/// If a unit whose name is taken cannot be disabled: it would start this node at boot.
pub fn take(
    keep_stack: bool,
    dry_run: bool,
    on_event: &mut dyn FnMut(Event),
) -> io::Result<Vec<&'static str>> {
    let groups = [
        ("Pacemaker", &CLUSTER_ALIASES[..], Path::new(CIB).exists()),
        ("Pacemaker Remote", &[REMOTE_ALIAS], true),
    ];
    let mut taken = Vec::new();
    for (stack, aliases, was_used) in groups {
        let names: Vec<Name> = aliases.iter().map(|(name, _)| Name::read(name)).collect();
        if let Some(reason) = reason_to_keep(&names, keep_stack, was_used) {
            on_event(Event::NamesKept { stack, reason });
            continue;
        }
        for ((alias, _), name) in aliases.iter().zip(names) {
            if name.is_installed && name.is_enabled && !name.is_ours && !dry_run {
                systemd::run(&["disable", "--quiet", alias])?;
                on_event(Event::Disabled(alias));
            }
            taken.push(*alias);
        }
    }
    Ok(taken)
}

/// Each name that has a unit of ours, with the unit that it stands for.
fn installed() -> impl Iterator<Item = (&'static str, &'static str)> {
    CLUSTER_ALIASES.into_iter().chain([REMOTE_ALIAS]).filter(|(name, _)| {
        let file = Path::new(LOCAL_UNITS).join(name);
        !file.is_symlink() && fs::read_to_string(file).is_ok_and(|text| text.contains(MARK))
    })
}

/// Enables the names of enabled units, and disables those that were given back. A purge of the old stack also disables
/// its names.
pub fn update_boot_links() -> io::Result<()> {
    let link = |name: &str| Path::new(STARTED_AT_BOOT).join(name);
    for (name, unit) in installed() {
        if link(unit).is_symlink() && !link(name).is_symlink() {
            symlink(Path::new(LOCAL_UNITS).join(name), link(name))?;
        }
    }
    for (name, _) in CLUSTER_ALIASES.into_iter().chain([REMOTE_ALIAS]) {
        if link(name).read_link().is_ok_and(|file| file.starts_with(LOCAL_UNITS) && !file.exists())
        {
            fs::remove_file(link(name))?;
        }
    }
    Ok(())
}

/// Activates the names of running units, as an upgrade must. That starts nothing else, such as sbd.
pub fn activate() -> io::Result<()> {
    let mut missing =
        installed().filter(|(name, unit)| systemd::runs(unit) && !systemd::runs(name));
    missing
        .try_for_each(|(name, _)| systemd::run(&["start", "--job-mode=ignore-dependencies", name]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stack_in_use_loses_its_names_only_on_request() {
        let installed = Name { is_installed: true, ..Name::default() };
        let enabled = Name { is_enabled: true, ..installed };
        let running = Name { runs: true, ..installed };
        // The name, whether there is a CIB, and whether it is taken by an upgrade and on request.
        for (name, was_used, by_upgrade, on_request) in [
            (Name::default(), true, true, true),
            (installed, false, true, true),
            (installed, true, false, true),
            (enabled, false, false, true),
            (running, false, false, false),
            (Name { is_ours: true, is_enabled: true, ..running }, true, true, true),
        ] {
            let is_taken = |keep_stack| reason_to_keep(&[name], keep_stack, was_used).is_none();
            assert_eq!((is_taken(true), is_taken(false)), (by_upgrade, on_request), "{name:?}");
        }
    }
}
