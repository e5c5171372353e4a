//! The host that becomes a node: the options that `init` and `join` share, and the checks before a start.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use cluster_admin::files::at;
use cluster_admin::preflight::Environment;
use cluster_admin::{preflight, systemd};
use cluster_client::control::Control;
use cluster_configuration::settings::{LogSettings, Places, host_name};
use cluster_configuration::{NodeSettings, directories};
use rustix::fs::{Access, access};

use super::files::Journal;
use super::{Error, Event, addresses, runner};

pub const DEFAULT_DIRECTORY: &str = "/etc/corosync";
/// The longest name of a node or cluster, in bytes: the limit of a host name and of a certificate's common name.
const MAX_NAME: usize = 64;

#[derive(Debug, Clone)]
pub struct Options {
    /// By default the host name.
    pub node: Option<String>,
    /// One for each link, or none for an automatic choice.
    pub addresses: Vec<IpAddr>,
    pub no_systemd: bool,
    /// The directory of `corosync.conf`.
    pub config: PathBuf,
    pub state: PathBuf,
    pub ipc_directory: Option<PathBuf>,
    /// Accepts a host that already is the requested node even while that node is stopped.
    pub if_needed: bool,
    /// Only check this host.
    pub dry_run: bool,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "a name has up to {MAX_NAME} letters, digits, dots, hyphens and underscores, and begins with a letter or digit"
)]
pub struct InvalidName;

/// All paths are absolute.
pub(crate) struct Host {
    pub node: String,
    /// Empty if none was given.
    pub addresses: Vec<IpAddr>,
    pub has_systemd: bool,
    pub directory: PathBuf,
    pub state: PathBuf,
    pub ipc_directory: Option<PathBuf>,
}

/// Accepts what is safe in `corosync.conf`, the CIB, a certificate and a command line.
pub fn name(text: &str) -> Result<String, InvalidName> {
    let is_valid = text.len() <= MAX_NAME
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    is_valid.then(|| text.to_owned()).ok_or(InvalidName)
}

fn default_name() -> Result<String, Error> {
    let host = host_name();
    let valid = name(&host).ok().filter(|name| name.split('.').next() != Some("localhost"));
    valid.ok_or(Error::HostName(host))
}

impl Host {
    /// Checks the options, and that the node's files can be written. Changes nothing.
    pub fn new(options: &Options) -> Result<Host, Error> {
        let absolute = |path: &PathBuf| std::path::absolute(path).map_err(at(path));
        let host = Host {
            node: options.node.clone().map_or_else(default_name, Ok)?,
            addresses: options.addresses.iter().map(IpAddr::to_canonical).collect(),
            has_systemd: !options.no_systemd && systemd::is_booted(),
            directory: absolute(&options.config)?,
            state: absolute(&options.state)?,
            ipc_directory: options.ipc_directory.as_ref().map(absolute).transpose()?,
        };
        addresses::check_own(&host.addresses)?;
        check_writable(&host.directory)?;
        check_writable(&host.state)?;
        runner::check(&host)?;
        Ok(host)
    }

    pub fn configuration(&self) -> PathBuf {
        self.directory.join("corosync.conf")
    }

    pub fn key_file(&self) -> PathBuf {
        self.directory.join("authkey")
    }

    /// The directory of the CIB, if a node has stored one there.
    pub fn stored_cib(&self) -> Option<PathBuf> {
        let directory = directories::existing(&self.state, "cib");
        let directory = directory.canonicalize().ok()?;
        directory.read_dir().ok()?.next().map(|_| directory)
    }

    /// The settings of this host's node, if it has the requested name and addresses.
    pub fn existing_node(&self, may_be_stopped: bool) -> Option<NodeSettings> {
        let is_named = Control::at(&self.state).status().map_or(may_be_stopped, |report| {
            report.nodes.iter().any(|it| it.node == report.node && it.name == self.node)
        });
        self.settings().ok().filter(|settings| {
            let addresses = settings.cluster().local_node().addresses.values();
            is_named
                && settings.name == self.node
                && (self.addresses.is_empty() || addresses.eq(&self.addresses))
        })
    }

    /// Refuses a host that has or had a cluster: its CIB could replace that of the cluster which it joins.
    pub fn check_vacant(&self) -> Result<(), Error> {
        if Control::at(&self.state).status().is_ok() {
            return Err(Error::OtherCluster);
        }
        let found = self.cluster_files();
        if found.is_empty() { Ok(()) } else { Err(Error::ExistingFiles(found)) }
    }

    pub fn cluster_files(&self) -> Vec<String> {
        let files = [self.configuration(), self.key_file()].into_iter();
        let files = files.filter(|path| path.symlink_metadata().is_ok());
        let found = files.chain(self.stored_cib().map(|directory| directory.join("*")));
        found.map(|path| path.display().to_string()).collect()
    }

    pub fn roll_back(&self, journal: Journal, cause: Error) -> Error {
        match runner::stop_messaging(self).and_then(|()| journal.undo()) {
            Ok(()) => Error::RolledBack(cause.into()),
            Err(error) => Error::NotRolledBack { cause: cause.into(), rollback: error.into() },
        }
    }

    /// Reads the configuration as the node will. The units pass it no name.
    pub fn settings(&self) -> Result<NodeSettings, Error> {
        let settings = NodeSettings::read(&Places {
            config: self.directory.clone(),
            name: (!self.has_systemd).then(|| self.node.clone()),
            state: self.state.clone(),
            ocf_root: "/usr/lib/ocf".into(),
            fence_agents: "/usr/sbin".into(),
            ipc_directory: self.ipc_directory.clone(),
            schema: String::new(),
            watchdog: None,
            log: LogSettings::default(),
        });
        Ok(settings?)
    }

    /// Runs the checks of `check` on the files that were just written.
    pub fn check_start(&self, report: &mut dyn FnMut(Event)) -> Result<(), Error> {
        let settings = self.settings()?;
        if settings.name != self.node {
            return Err(Error::MistakenIdentity(settings.name));
        }
        let mut findings = preflight::check(&settings, &Environment::of_unit());
        preflight::check_log_files(&settings, &mut findings);
        findings.warnings().iter().for_each(|warning| report(Event::Warning(warning.clone())));
        let (own, lifetimes) = (&settings.cluster().local_node().addresses, addresses::lifetimes());
        own.values()
            .filter(|ip| lifetimes.contains_key(ip))
            .for_each(|ip| report(Event::AddressMayChange(*ip)));
        match findings.errors() {
            [] => Ok(()),
            errors => Err(Error::Preflight(errors.to_vec())),
        }
    }
}

/// The key for remote nodes, as this host's node finds it.
pub(crate) fn remote_key() -> PathBuf {
    Environment::of_unit().get("PCMK_authkey_location").unwrap_or(lrm::remote::KEY_FILE).into()
}

fn check_writable(directory: &Path) -> Result<(), Error> {
    let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(directory);
    let result = if existing.is_dir() {
        access(existing, Access::WRITE_OK)
    } else {
        Err(rustix::io::Errno::NOTDIR)
    };
    result.map_err(|error| Error::NotWritable(at(existing)(error.into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_cannot_break_a_file_or_a_command_line() {
        for valid in ["shop", "db-1.example.org", "1_a"] {
            assert_eq!(name(valid).unwrap(), valid);
        }
        for invalid in ["", "-a", "a b", "a\n}", "a#b", "a'b", "é", &"a".repeat(MAX_NAME + 1)] {
            assert!(name(invalid).is_err(), "{invalid:?}");
        }
    }
}
