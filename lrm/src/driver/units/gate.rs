//! The files that keep systemd from starting a managed unit without this node's claim.
//!
//! A generator reads the list of managed units at each boot and reload. It gives each gated unit a condition, which
//! holds while the unit has a permit. Permits are in `/run`, so a boot starts nothing.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::overrides::{self, RUN_DIRECTORY};
use super::systemctl::Unit;

const GENERATOR: &str = "/usr/lib/systemd/system-generators/understudy-unit-aliases";
/// Not in `/var`, which may be mounted only after the generators have run. Each line has the unit of a resource,
/// followed by the names to gate with its permits, if any.
const LIST: &str = "/etc/understudy/managed-units";
const HEADER: &str =
    "# Understudy rewrites this file from the cluster's configuration. Format 1.\n";
/// Has a directory for each unit. `systemctl status` shows this path as the reason for a blocked start.
const PERMITS: &str = "/run/understudy/start-allowed-by-cluster";
/// For an answer of systemd.
pub(super) const LIMIT: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy)]
pub(super) enum Permit {
    Claim,
    ByHand,
}

impl Permit {
    fn path(self, unit: &str) -> PathBuf {
        let name = match self {
            Permit::Claim => "claim",
            Permit::ByHand => "unmanaged",
        };
        Path::new(PERMITS).join(unit).join(name)
    }

    pub(super) fn is_granted(self, unit: &str) -> bool {
        self.path(unit).exists()
    }

    pub(super) fn grant(self, unit: &str) -> io::Result<()> {
        if self.is_granted(unit) || !is_installed() {
            return Ok(());
        }
        fs::create_dir_all(Path::new(PERMITS).join(unit))?;
        fs::write(self.path(unit), "")
    }

    pub(super) fn revoke(self, unit: &str) -> io::Result<()> {
        or_missing(fs::remove_file(self.path(unit)))
    }
}

fn or_missing(result: io::Result<()>) -> io::Result<()> {
    result
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

pub(super) fn is_installed() -> bool {
    Path::new(GENERATOR).exists()
}

/// The lines of the list, as words.
pub(super) type List = Vec<Vec<String>>;

pub(super) fn read_list() -> List {
    parse_list(&fs::read_to_string(LIST).unwrap_or_default())
}

fn parse_list(text: &str) -> List {
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split(' ').map(str::to_owned).collect()).collect()
}

/// Replaces the list durably: the next boot may follow a power loss.
pub(super) fn write_list(list: &List) -> io::Result<()> {
    let directory = Path::new(LIST).parent().unwrap_or(Path::new("/"));
    if list.is_empty() {
        or_missing(fs::remove_file(LIST))?;
    } else {
        fs::create_dir_all(directory)?;
        let staged = format!("{LIST}.new");
        let mut file = fs::File::create(&staged)?;
        let lines = String::from_iter(list.iter().map(|line| line.join(" ") + "\n"));
        file.write_all([HEADER, &lines].concat().as_bytes())?;
        file.sync_all()?;
        fs::rename(staged, LIST)?;
    }
    fs::File::open(directory)?.sync_all()
}

/// The unit whose permits a gated unit needs.
fn owner(unit: &str) -> Option<String> {
    let mut lines = read_list().into_iter();
    lines.find(|line| line[1..].iter().any(|name| name == unit))?.into_iter().next()
}

/// Whether systemd starts the unit only with the cluster's permission.
#[must_use]
pub fn is_gated(unit: &str) -> bool {
    is_installed() && owner(unit).is_some()
}

/// Lets a gated unit, and those that it requires, start until the host reboots, or the cluster finds it stopped or stops it.
///
/// # Errors
/// If the permit cannot be written.
pub fn allow(unit: &str) -> io::Result<()> {
    let shown = Unit::show(&[unit], LIMIT).unwrap_or_default();
    let required = Vec::from_iter(shown.iter().flat_map(|it| it.names(&["Requires", "BindsTo"])));
    let mut owners = required.iter().map(String::as_str).chain([unit]).filter_map(owner);
    owners.try_for_each(|owner| Permit::Claim.grant(&owner))
}

/// Ends the gate of all units, from the next reload. `keeps_overrides` is for Pacemaker, which takes them over.
///
/// # Errors
/// If the list cannot be removed.
pub fn remove(keeps_overrides: bool) -> io::Result<()> {
    for line in read_list() {
        Unit::show(&[&line[0]], LIMIT).iter().flatten().for_each(|it| it.revive_triggers(LIMIT));
        match keeps_overrides {
            true => overrides::remove_link(RUN_DIRECTORY.as_ref(), &line[0]),
            false => drop(overrides::remove(RUN_DIRECTORY.as_ref(), &line[0])),
        }
    }
    or_missing(fs::remove_file(LIST))?;
    or_missing(fs::remove_dir_all(PERMITS))
}

#[test]
fn the_stored_list_of_0_6_0_is_read() {
    let stored = "../node-daemon/tests/stored/0.6.0/files/managed-units";
    let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(stored)).unwrap();
    assert_eq!(parse_list(&text), [["app.service", "app.service"]]);
}
