//! `install`: installs or removes the binary and its supporting files.
//!
//! Files of other packages are never touched: installed Pacemaker and corosync CLI tools stay, and work with this node
//! too. Configuration, keys and the state directory are never written.

mod contents;
mod files;
mod names;
mod stand_ins;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{fs, io};

use anstream::println;
use clap::Args;
pub(crate) use cluster_operations::systemd;
pub(crate) use contents::ARBITER_UNIT;
pub use contents::Link;
use contents::{Content, Item, Part};
pub(crate) use contents::{MESSAGING_UNIT, REMOTE_UNIT, UNIT};
use files::Found;

/// Options of `install`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Install below this directory, as for a package, and leave the running system alone
    #[arg(long, value_name = "DIR", default_value = "/")]
    root: PathBuf,
    /// Install one part only
    #[arg(long, value_name = "PART")]
    only: Option<Part>,
    /// With --only names: leave the names to Pacemaker if this host may be using it, as a full install does
    #[arg(long, requires = "only", conflicts_with = "remove")]
    keep_stack: bool,
    /// Show the changes without making them
    #[arg(long)]
    dry_run: bool,
    /// Uninstall; configuration, keys and state are kept
    #[arg(long)]
    remove: bool,
}

/// What was done, or would be.
#[derive(Debug, Default)]
struct Outcome {
    done: Vec<PathBuf>,
    foreign: Vec<PathBuf>,
}

/// Installs or removes; `program` is the command line of this program, and `links` are its other names.
pub fn run(arguments: &Arguments, program: clap::Command, links: Vec<Link>) -> ExitCode {
    match execute(arguments, program, links) {
        Ok(outcome) => {
            tell(arguments, &outcome);
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{} install: {error}", cluster_configuration::program::name());
            ExitCode::FAILURE
        }
    }
}

fn execute(arguments: &Arguments, program: clap::Command, links: Vec<Link>) -> io::Result<Outcome> {
    let mut items = contents::all(program, links, is_debian(&arguments.root))?;
    items.extend(stand_ins::agents());
    items.extend(stand_ins::schemas(&arguments.root)?);
    items.retain(|item| arguments.only.is_none_or(|part| part.includes(item.part)));
    if arguments.root != Path::new("/") {
        return apply(arguments, &items);
    }
    let changes_units = items.iter().any(|item| matches!(item.part, Part::Node | Part::Names));
    if arguments.remove {
        prepare_removal(changes_units && !arguments.dry_run)?;
    } else if items.iter().any(|item| item.part == Part::Names) {
        let keep_stack = arguments.keep_stack || arguments.only.is_none();
        let taken = names::take(keep_stack, arguments.dry_run)?;
        items.retain(|item| item.part != Part::Names || taken.contains(&item.command.as_str()));
    }
    let outcome = apply(arguments, &items)?;
    if changes_units && !arguments.dry_run && systemd::is_booted() {
        systemd::run(&["daemon-reload"])?;
        // A node that was started as a single unit goes on. This keeps corosync.service active for it, as `pcs` and
        // dependent units expect, and must not start sbd.
        if systemd::runs(UNIT) && !systemd::runs(MESSAGING_UNIT) {
            let start = systemd::run(&["start", "--job-mode=ignore-dependencies", MESSAGING_UNIT]);
            start.unwrap_or_else(|error| eprintln!("node-daemon install: warning: {error}"));
        }
    }
    Ok(outcome)
}

/// Whether the system at `root` is Debian or derived from it. An empty directory is staged for a system like this one.
fn is_debian(root: &Path) -> bool {
    let system = if root.join("etc/os-release").exists() { root } else { Path::new("/") };
    system.join("etc/debian_version").exists()
}

/// Refuses while resources may run or the arbiter does. Messaging alone runs none, and is stopped if `removes_units`.
fn prepare_removal(removes_units: bool) -> io::Result<()> {
    if let Some(unit) = [UNIT, REMOTE_UNIT].into_iter().find(|unit| systemd::runs(unit)) {
        return Err(io::Error::other(format!(
            "{unit} is running; stop it first, which moves its resources to other nodes: systemctl disable --now {unit}"
        )));
    }
    if removes_units && systemd::runs(ARBITER_UNIT) {
        return Err(io::Error::other(format!(
            "{ARBITER_UNIT} is running; stop it first, which takes its vote from every cluster: systemctl disable --now {ARBITER_UNIT}"
        )));
    }
    if removes_units && systemd::runs(MESSAGING_UNIT) {
        systemd::run(&["stop", MESSAGING_UNIT])?;
    }
    Ok(())
}

fn apply(arguments: &Arguments, items: &[Item]) -> io::Result<Outcome> {
    let mut outcome = Outcome::default();
    // A command of another package keeps its own manual page and completions.
    let mut others: Vec<&str> = Vec::new();
    for item in items {
        if others.contains(&item.command.as_str()) {
            continue;
        }
        let path = arguments.root.join(item.path.strip_prefix("/").unwrap_or(&item.path));
        let named =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        let found = files::find(&path, &item.content).map_err(named)?;
        match (found, &item.content) {
            (Found::Ours, Content::Obsolete(_)) if !arguments.dry_run => {
                fs::remove_file(&path).map_err(named)?;
            }
            (_, Content::Obsolete(_)) => {}
            (Found::Foreign, _) => {
                others.push(&item.command);
                outcome.foreign.push(path);
            }
            (Found::Nothing, _) if arguments.remove => {}
            _ => {
                match (arguments.dry_run, arguments.remove) {
                    (true, _) => {}
                    (false, true) => fs::remove_file(&path).map_err(named)?,
                    (false, false) => files::put(&path, &item.content).map_err(named)?,
                }
                outcome.done.push(path);
            }
        }
    }
    Ok(outcome)
}

fn tell(arguments: &Arguments, outcome: &Outcome) {
    let verb = match (arguments.dry_run, arguments.remove) {
        (true, false) => "Would install",
        (true, true) => "Would remove",
        (false, false) => "Installed",
        (false, true) => "Removed",
    };
    if arguments.dry_run {
        for path in &outcome.done {
            println!("{verb} {}", path.display());
        }
    } else {
        println!("{verb} {} files.", outcome.done.len());
    }
    if !outcome.foreign.is_empty() && !arguments.remove {
        println!(
            "{} files belong to another package and were not replaced:",
            outcome.foreign.len()
        );
        for path in &outcome.foreign {
            println!("    {}", path.display());
        }
    }
    // A package installs the commands by themselves, and more after them.
    let more = matches!(arguments.only, Some(Part::Commands | Part::Remote));
    if more
        || arguments.keep_stack
        || arguments.remove
        || arguments.dry_run
        || arguments.root != Path::new("/")
    {
        return;
    }
    println!("Next steps:");
    println!("    understudy check                      # is the configuration right?");
    println!("    systemctl enable --now {UNIT}     # start this node now and at boot");
}

#[cfg(test)]
mod tests {
    use super::contents::PROGRAM;
    use super::*;

    fn program() -> clap::Command {
        clap::Command::new("node-daemon").subcommand(clap::Command::new("run"))
    }

    fn with(root: &Path, remove: bool, dry_run: bool) -> Outcome {
        let arguments =
            Arguments { root: root.to_owned(), only: None, keep_stack: false, dry_run, remove };
        let links = [crate::links(), vec![("pacemaker-remoted", None)]].concat();
        execute(&arguments, program(), links).unwrap()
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
    fn what_is_installed_is_taken_away_again_and_nothing_else() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        assert!(!with(root, false, true).done.is_empty());
        assert_eq!(files(root), [] as [PathBuf; 0], "a dry run writes nothing");
        let crm_mon = root.join("usr/sbin/crm_mon");
        fs::create_dir_all(root.join("usr/sbin")).unwrap();
        fs::write(&crm_mon, "the classic tool").unwrap();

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
            assert_eq!(root.join("etc/dpkg").exists(), here == "lib");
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
