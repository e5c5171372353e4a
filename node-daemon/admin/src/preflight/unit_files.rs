//! Finds the administrator's files that take the place of our systemd units.

use std::fs;
use std::path::Path;

use crate::systemd::{MESSAGING_UNIT, REMOTE_UNIT, UNIT};

/// These precede the directories that have our units and the old stack's names for them.
const DIRECTORIES: [&str; 3] =
    ["etc/systemd/system.control", "etc/systemd/system", "run/systemd/system"];
const UNITS: [&str; 6] = [
    "corosync.service",
    "pacemaker.service",
    "pacemaker_remote.service",
    MESSAGING_UNIT,
    UNIT,
    REMOTE_UNIT,
];

/// The text that each finding of [`replaced_units`] has.
pub const REPLACES: &str = "replaces Understudy's";

/// One sentence for each unit file below `root` that hides ours, and for each drop-in that runs another program.
pub fn replaced_units(root: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for (directory, unit) in DIRECTORIES.iter().flat_map(|it| UNITS.map(|unit| (it, unit))) {
        let file = root.join(directory).join(unit);
        // A mask is a link to a device, and keeps the node out on purpose.
        let is_link_to_package =
            file.read_link().is_ok_and(|to| to.to_string_lossy().contains("/lib/systemd/"));
        if file.metadata().is_ok_and(|it| it.is_file() && it.len() > 0) && !is_link_to_package {
            found.push(format!(
                "{} {REPLACES} unit; move your changes to a drop-in with `systemctl edit {unit}`, and delete the file",
                file.display()
            ));
        }
        let drop_ins =
            fs::read_dir(root.join(directory).join(format!("{unit}.d"))).into_iter().flatten();
        let drop_ins =
            drop_ins.flatten().map(|entry| entry.path()).filter(|it| runs_other_program(it));
        found.extend(drop_ins.map(|file| {
            format!("{} {REPLACES} program; delete its ExecStart= lines", file.display())
        }));
    }
    found
}

fn runs_other_program(drop_in: &Path) -> bool {
    let text = fs::read_to_string(drop_in).unwrap_or_default();
    let mut settings = text.lines().filter_map(|line| line.split_once('='));
    drop_in.extension().is_some_and(|it| it == "conf")
        && settings.any(|(name, command)| {
            name.trim() == "ExecStart"
                && !command.trim().is_empty()
                && !["node-daemon", "understudy"].iter().any(|own| command.contains(own))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_and_other_programs_are_named_but_masks_and_settings_are_not() {
        let root = tempfile::tempdir().unwrap();
        let system = root.path().join("etc/systemd/system");
        fs::create_dir_all(system.join("corosync.service.d")).unwrap();
        std::os::unix::fs::symlink("/dev/null", system.join("corosync.service")).unwrap();
        for (name, text) in [
            ("pacemaker.service", "[Service]"),
            ("corosync.service.d/real.conf", "ExecStart=\nExecStart = /usr/sbin/corosync -f"),
            ("corosync.service.d/real.conf.bak", "ExecStart=/usr/sbin/corosync"),
            (
                "corosync.service.d/ours.conf",
                "ExecStartPre=/bin/true\nExecStart=/usr/sbin/node-daemon run",
            ),
        ] {
            fs::write(system.join(name), text).unwrap();
        }
        let found = replaced_units(root.path());
        let files = found.iter().filter_map(|it| it.split(' ').next()?.rsplit('/').next());
        assert_eq!(Vec::from_iter(files), ["real.conf", "pacemaker.service"]);
    }
}
