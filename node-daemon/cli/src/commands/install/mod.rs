//! Installs or removes the binary and its supporting files.
//!
//! Files of other packages are not replaced: installed Pacemaker and corosync CLI tools stay, and work with this node
//! too. Configuration and keys are never replaced; on Debian, those that a purge has deleted are restored.

pub mod cli;
mod contents;
mod files;
mod names;
mod stand_ins;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::{fs, io};

use cluster_client::control::Control;
use cluster_configuration::settings::default_state;
use cluster_types::files::FileError;

use self::contents::{COEXISTENCE, COEXISTENCE_UNIT, Content, Item, UNITS};
pub use self::contents::{Commands, Document, MARK, PROGRAM, Part};
use cluster_admin::systemd;
use cluster_admin::systemd::{
    ARBITER_UNIT, JOIN_UNIT, MESSAGING_UNIT, REMOTE_UNIT, STARTED_AT_BOOT, UNIT,
};

use self::files::Found;
use crate::commands::roll::Refusal;
use crate::commands::roll::plan::check_quorum;

const METRICS_UNIT: &str = "understudy-metrics.service";
/// Only the .deb and the RPM have these.
const PACKAGE_FILES: [&str; 2] =
    ["/var/lib/dpkg/info/understudy.prerm", "/usr/share/licenses/understudy"];

#[derive(Debug, Clone, Copy)]
pub struct Options<'o> {
    /// The running system is changed only if this is `/`.
    pub root: &'o Path,
    pub only: Option<Part>,
    /// Leave the unit names to Pacemaker if this host may be using it. A full install always does.
    pub keep_stack: bool,
    /// A package manager installs and removes the files of [`Part::Node`].
    pub packaged: bool,
    pub dry_run: bool,
    pub remove: bool,
}

#[derive(Debug)]
pub enum Event {
    /// Another stack keeps its unit names.
    NamesKept { stack: &'static str, reason: &'static str },
    /// A unit of another stack no longer starts at boot.
    Disabled(&'static str),
    /// A step has failed that the installation does not depend on, such as the start of messaging.
    MessagingNotStarted(io::Error),
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "{0} is running; stop it first, which moves its resources to other nodes: systemctl disable --now {0}"
    )]
    NodeRunning(&'static str),
    #[error(
        "{ARBITER_UNIT} is running; stop it first, which takes its vote from every cluster: systemctl disable --now {ARBITER_UNIT}"
    )]
    ArbiterRunning,
    #[error(
        "the other nodes would lose quorum without this node's vote; if you intend that, first run: systemctl stop {MESSAGING_UNIT}"
    )]
    VoteNeeded,
    #[error("these files belong to the package understudy; remove it with apt, dnf or zypper")]
    Packaged,
    #[error("{COEXISTENCE} failed ({0})")]
    DpkgHook(ExitStatus),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Systemd(#[from] io::Error),
}

#[derive(Debug, Default)]
pub struct Outcome {
    /// The files that were installed or removed, or would be.
    pub done: Vec<PathBuf>,
    /// Whether any of them differed.
    pub has_changed: bool,
    /// The files that belong to other packages.
    pub foreign: Vec<PathBuf>,
}

/// Installs or removes the files.
pub fn install(
    options: &Options,
    commands: &Commands,
    on_event: &mut dyn FnMut(Event),
) -> Result<Outcome, Error> {
    let mut items = contents::all(commands, is_debian(options.root));
    items.extend(stand_ins::agents());
    items.extend(stand_ins::schemas(options.root).map_err(FileError::at(options.root))?);
    items.extend(stand_ins::log_rotation(options.root));
    let units = unit_names(&items);
    items.retain(|item| options.only.is_none_or(|part| part.includes(item.part)));
    items.retain(|item| !options.packaged || item.part != Part::Node);
    if options.root != Path::new("/") {
        return apply(options, &items);
    }
    let changes_units = items.iter().any(|item| matches!(item.part, Part::Node | Part::Names));
    let changes_node = !options.dry_run && options.only.is_none_or(|part| part == Part::Node);
    if options.remove {
        if changes_node
            && !options.packaged
            && PACKAGE_FILES.iter().any(|it| Path::new(it).exists())
        {
            return Err(Error::Packaged);
        }
        if changes_node && is_vote_needed() {
            return Err(Error::VoteNeeded);
        }
        prepare_removal(changes_units && !options.dry_run)?;
        if changes_node {
            run_coexistence("remove")?;
            stop_and_disable(&units)?;
        }
        if changes_units && !options.dry_run {
            cluster_admin::bus::remove_drop_ins(!changes_node)?;
        }
    } else if items.iter().any(|item| item.part == Part::Names) {
        let keep_stack = options.keep_stack || options.only.is_none();
        let taken = names::take(keep_stack, options.dry_run, on_event)?;
        items.retain(|item| item.part != Part::Names || taken.contains(&item.command.as_str()));
    }
    let outcome = apply(options, &items)?;
    if !options.dry_run {
        names::update_boot_links().map_err(FileError::at(Path::new(STARTED_AT_BOOT)))?;
    }
    let stays_installed = !(changes_node && options.remove);
    if changes_units && !options.dry_run && stays_installed {
        match run_coexistence("update") {
            // `adopt` and `release` change the names while no stack runs, and must go on.
            Err(error) if !changes_node => {
                on_event(Event::MessagingNotStarted(io::Error::other(error)))
            }
            result => result?,
        }
    }
    if changes_units && !options.dry_run && systemd::is_booted() {
        systemd::run(&["daemon-reload"])?;
        // It runs this binary, and no `roll` restarts it.
        if stays_installed && systemd::runs(METRICS_UNIT) {
            systemd::run(&["try-restart", "--no-block", METRICS_UNIT])?;
        }
        if stays_installed && Path::new(COEXISTENCE).exists() {
            systemd::run(&["start", COEXISTENCE_UNIT])
                .unwrap_or_else(|error| on_event(Event::MessagingNotStarted(error)));
        }
        // A node that was started as a single unit goes on. This keeps corosync.service active for it, as `pcs` and
        // dependent units expect, and must not start sbd.
        if systemd::runs(UNIT) && !systemd::runs(MESSAGING_UNIT) {
            let start = systemd::run(&["start", "--job-mode=ignore-dependencies", MESSAGING_UNIT]);
            start.unwrap_or_else(|error| on_event(Event::MessagingNotStarted(error)));
        }
        names::activate().unwrap_or_else(|error| on_event(Event::MessagingNotStarted(error)));
    }
    Ok(outcome)
}

/// Whether the system at `root` is Debian or derived from it. An empty directory is staged for a system like this one.
pub fn is_debian(root: &Path) -> bool {
    let system = if root.join("etc/os-release").exists() { root } else { Path::new("/") };
    system.join("etc/debian_version").exists()
}

/// Whether the other members have quorum only with this host's vote.
fn is_vote_needed() -> bool {
    let Ok(report) = Control::at(default_state()).status() else { return false };
    let own = report.nodes.iter().find(|it| it.node == report.node);
    crate::commands::status::membership(&report).zip(own).is_some_and(|(membership, own)| {
        matches!(check_quorum(&membership, &own.name), Err(Refusal::WouldLoseQuorum { .. }))
    })
}

/// Refuses while resources may run or the arbiter does. Messaging alone runs none, and is stopped if `removes_units`.
fn prepare_removal(removes_units: bool) -> Result<(), Error> {
    if let Some(unit) = [UNIT, REMOTE_UNIT].into_iter().find(|unit| systemd::runs(unit)) {
        return Err(Error::NodeRunning(unit));
    }
    if removes_units && systemd::runs(ARBITER_UNIT) {
        return Err(Error::ArbiterRunning);
    }
    if removes_units && systemd::runs(MESSAGING_UNIT) {
        systemd::run(&["stop", MESSAGING_UNIT])?;
    }
    Ok(())
}

/// The units among `items` that are on this system.
fn unit_names(items: &[Item]) -> Vec<String> {
    let is_unit = |path: &&PathBuf| path.parent() == Some(Path::new(UNITS)) && path.exists();
    let paths = items.iter().map(|item| &item.path).filter(is_unit);
    paths.filter_map(|path| Some(path.file_name()?.to_str()?.to_owned())).collect()
}

/// Also stops the listener for joins, which has no unit file.
fn stop_and_disable(units: &[String]) -> io::Result<()> {
    let units = Vec::from_iter(units.iter().map(String::as_str));
    // In reverse, so that a timer stops before its service.
    for unit in units.iter().rev().chain([&JOIN_UNIT]).filter(|unit| systemd::runs(unit)) {
        systemd::run(&["stop", unit])?;
    }
    if units.is_empty() {
        return Ok(());
    }
    match systemd::run(&[&["disable", "--no-reload"], &units[..]].concat()) {
        // This system has no systemd.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// How the packages of the old stack could harm this node. There is no such check outside Debian.
pub fn package_warnings() -> Vec<String> {
    let Ok(output) = Command::new(COEXISTENCE).arg("check").output() else { return Vec::new() };
    String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect()
}

fn run_coexistence(action: &str) -> Result<(), Error> {
    let script = Path::new(COEXISTENCE);
    if !script.exists() {
        return Ok(());
    }
    let status = Command::new(script).arg(action).status().map_err(FileError::at(script))?;
    if status.success() { Ok(()) } else { Err(Error::DpkgHook(status)) }
}

fn apply(options: &Options, items: &[Item]) -> Result<Outcome, Error> {
    let mut outcome = Outcome::default();
    // A command of another package keeps its own manual page and completions.
    let mut others: Vec<&str> = Vec::new();
    for item in items {
        if others.contains(&item.command.as_str()) {
            continue;
        }
        let path = options.root.join(item.path.strip_prefix("/").unwrap_or(&item.path));
        let named = FileError::at(&path);
        let found = files::find(&path, &item.content).map_err(named)?;
        // A package has its manual pages compressed.
        let is_obsolete = matches!(item.content, Content::Obsolete(_) | Content::ObsoleteText)
            || (path.extension().is_some_and(|section| section == "8")
                && path.with_extension("8.gz").exists());
        match found {
            Found::Ours if is_obsolete && !options.dry_run => {
                fs::remove_file(&path).map_err(named)?;
            }
            _ if is_obsolete => {}
            Found::Foreign => {
                others.push(&item.command);
                outcome.foreign.push(path.clone());
            }
            Found::Nothing if options.remove => {}
            _ => {
                let changes = options.remove || !files::is_current(&path, &item.content);
                outcome.has_changed |= changes;
                match (options.dry_run || !changes, options.remove) {
                    (true, _) => {}
                    (false, true) => fs::remove_file(&path).map_err(named)?,
                    (false, false) => files::put(&path, &item.content).map_err(named)?,
                }
                outcome.done.push(path.clone());
            }
        }
    }
    Ok(outcome)
}

#[cfg(test)]
mod tests {
    use super::*;

    pub fn commands() -> Commands {
        let links = vec!["cibadmin", "crm_mon", "pacemaker-remoted"];
        let page = |name| (format!("/usr/share/man/man8/{name}.8").into(), MARK.into());
        let documents = links.iter().map(|name| (*name, vec![page(*name)])).collect();
        Commands { links, daemons: vec!["pacemaker-fenced"], documents }
    }

    fn with(root: &Path, remove: bool, dry_run: bool) -> Outcome {
        let options =
            Options { root, only: None, keep_stack: false, packaged: false, dry_run, remove };
        install(&options, &commands(), &mut drop).unwrap()
    }

    fn files(root: &Path) -> Vec<PathBuf> {
        let mut found = Vec::new();
        for entry in fs::read_dir(root).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() && !path.is_symlink() {
                found.extend(files(&path))
            } else {
                found.push(path)
            }
        }
        found
    }

    #[test]
    #[ignore = "slow"]
    fn what_is_installed_is_taken_away_again_and_nothing_else() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        assert!(!with(root, false, true).done.is_empty());
        assert_eq!(files(root), [] as [PathBuf; 0], "a dry run writes nothing");
        let crm_mon = root.join("usr/sbin/crm_mon");
        fs::create_dir_all(root.join("usr/sbin")).unwrap();
        fs::write(&crm_mon, "Pacemaker's tool").unwrap();

        let first = with(root, false, false);
        assert_eq!(first.foreign, std::slice::from_ref(&crm_mon));
        assert_eq!(files(root).len(), first.done.len() + 1, "no temporary file is left");
        assert_eq!(fs::read_link(root.join("usr/sbin/cibadmin")).unwrap(), Path::new(PROGRAM));
        let again = with(root, false, false);
        assert_eq!(again.done, first.done, "an upgrade replaces everything that is ours");
        let pages = root.join("usr/share/man/man8");
        assert!(pages.join("cibadmin.8").exists() && !pages.join("crm_mon.8").exists());
        assert_eq!(with(root, true, false).done, first.done);
        assert_eq!(files(root), [crm_mon]);
    }

    #[test]
    #[ignore = "slow"]
    fn agents_and_schemas_give_way_to_pacemakers_and_return_after_them() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        let [ping, dummy, schema, newer] = [
            "usr/lib/ocf/resource.d/pacemaker/ping",
            "usr/lib/ocf/resource.d/pacemaker/Dummy",
            "usr/share/pacemaker/pacemaker-3.9.rng",
            "usr/share/pacemaker/pacemaker-4.0.rng",
        ]
        .map(|path| root.join(path));
        with(root, false, false);
        [&ping, &dummy, &schema].iter().for_each(|link| fs::remove_file(link).unwrap());
        [&ping, &schema].iter().for_each(|file| fs::write(file, "theirs").unwrap());
        std::os::unix::fs::symlink("/opt/Dummy", &dummy).unwrap();

        assert_eq!(with(root, false, false).foreign, [dummy, ping.clone()]);
        assert!(!ping.is_symlink() && !schema.is_symlink() && !newer.is_symlink());
        [&ping, &schema].iter().for_each(|file| fs::remove_file(file).unwrap());
        with(root, false, false);
        assert!(ping.is_symlink() && schema.is_symlink() && newer.is_symlink());
    }

    #[test]
    fn a_logrotate_rule_keeps_its_edits_and_gives_way_to_that_of_corosync() {
        let root = tempfile::tempdir().unwrap();
        let rule = root.path().join("etc/logrotate.d/understudy-corosync");
        with(root.path(), false, false);
        let edited = fs::read_to_string(&rule).unwrap().replace("weekly", "daily");
        assert!(edited.contains("/var/log/corosync/*.log"));
        fs::write(&rule, &edited).unwrap();
        with(root.path(), false, false);
        assert_eq!(fs::read_to_string(&rule).unwrap(), edited);
        fs::write(rule.with_file_name("corosync"), "").unwrap();
        with(root.path(), false, false);
        assert!(!rule.exists() && rule.with_file_name("understudy-pacemaker").exists());
    }

    #[test]
    fn the_layout_follows_the_distribution() {
        for (marker, here, not_here) in
            [("etc/debian_version", "lib", "libexec"), ("etc/redhat-release", "libexec", "lib")]
        {
            let root = tempfile::tempdir().unwrap();
            let root = root.path();
            fs::create_dir(root.join("etc")).unwrap();
            ["etc/os-release", marker].iter().for_each(|it| fs::write(root.join(it), "").unwrap());
            with(root, false, false);
            let has =
                |place| root.join(format!("usr/{place}/pacemaker/pacemaker-fenced")).is_symlink();
            assert!(has(here) && !has(not_here), "{marker}");
            assert_eq!(root.join("etc/needrestart").exists(), here == "lib");
        }
    }

    #[test]
    fn an_upgrade_replaces_the_links_of_earlier_releases() {
        let root = tempfile::tempdir().unwrap();
        let alias = root.path().join("usr/local/lib/systemd/system/corosync.service");
        let remoted = root.path().join("usr/sbin/pacemaker-remoted");
        for (link, target) in
            [(&alias, "/usr/lib/systemd/system/understudy.service"), (&remoted, PROGRAM)]
        {
            fs::create_dir_all(link.parent().unwrap()).unwrap();
            std::os::unix::fs::symlink(target, link).unwrap();
        }
        with(root.path(), false, false);
        assert!(!alias.is_symlink());
        assert!(
            remoted.symlink_metadata().unwrap().is_file(),
            "sbd compares /proc/PID/exe with it"
        );
    }
}
