//! The host that becomes a node: the options that `init` and `join` share, and the checks before a start.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::Args;
use cluster_configuration::settings::{LogSettings, Places, default_state, host_name};
use cluster_configuration::{NodeSettings, directories, program};
use cluster_messaging::report_socket;
use cluster_operations::check::{self, Environment};
use rustix::fs::{Access, access};

use super::files::{Journal, at};
use super::{addresses, runner};
use crate::install::systemd;

pub(super) const DEFAULT_DIRECTORY: &str = "/etc/corosync";
/// The longest name of a node or cluster, in bytes: the limit of a host name and of a certificate's common name.
const MAX_NAME: usize = 64;

#[derive(Debug, Clone, Args)]
pub(super) struct HostArguments {
    /// This node's name (default: the host name)
    #[arg(long, value_name = "NAME", value_parser = name)]
    node: Option<String>,
    /// This node's address; repeat it for each further link (default: chosen automatically)
    #[arg(long = "address", value_name = "IP")]
    addresses: Vec<IpAddr>,
    /// Run the node as background processes instead of systemd units
    #[arg(long)]
    no_systemd: bool,
    /// Directory of corosync.conf; needs --no-systemd
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIRECTORY, requires = "no_systemd")]
    config: PathBuf,
    /// State directory; needs --no-systemd
    #[arg(long, value_name = "DIR", default_value_os_t = default_state().to_owned(), requires = "no_systemd")]
    state: PathBuf,
    /// Directory for the IPC sockets of CLI tools, as for `run`; needs --no-systemd
    #[arg(long, value_name = "DIR", requires = "no_systemd")]
    ipc_directory: Option<PathBuf>,
}

/// All paths are absolute.
pub(super) struct Host {
    pub node: String,
    /// Empty if none was given.
    pub addresses: Vec<IpAddr>,
    pub has_systemd: bool,
    pub directory: PathBuf,
    pub state: PathBuf,
    pub ipc_directory: Option<PathBuf>,
}

/// Accepts what is safe in `corosync.conf`, the CIB, a certificate and a command line.
pub(super) fn name(text: &str) -> Result<String, String> {
    let is_valid = text.len() <= MAX_NAME
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    is_valid.then(|| text.to_owned()).ok_or(format!(
        "a name has up to {MAX_NAME} letters, digits, dots, hyphens and underscores, and begins \
         with a letter or digit"
    ))
}

fn default_name() -> Result<String, String> {
    let host = host_name();
    let valid = name(&host).ok().filter(|name| name.split('.').next() != Some("localhost"));
    valid.ok_or(format!("the host name {host:?} cannot be a node's name; change it, or use --node"))
}

impl Host {
    /// Checks the options, and that the node's files can be written. Changes nothing.
    pub fn new(arguments: &HostArguments) -> Result<Host, String> {
        let absolute = |path: &PathBuf| std::path::absolute(path).map_err(at(path));
        let host = Host {
            node: arguments.node.clone().map_or_else(default_name, Ok)?,
            addresses: arguments.addresses.iter().map(IpAddr::to_canonical).collect(),
            has_systemd: !arguments.no_systemd && systemd::is_booted(),
            directory: absolute(&arguments.config)?,
            state: absolute(&arguments.state)?,
            ipc_directory: arguments.ipc_directory.as_ref().map(absolute).transpose()?,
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

    /// The settings of the node that runs here, if it has the requested name and addresses.
    pub fn running_node(&self) -> Option<NodeSettings> {
        let report = report_socket::look(&self.state).ok()?;
        let is_named = report.nodes.iter().any(|it| it.node == report.node && it.name == self.node);
        self.settings().ok().filter(|settings| {
            let addresses = settings.cluster().local_node().addresses.values();
            is_named && (self.addresses.is_empty() || addresses.eq(&self.addresses))
        })
    }

    /// Refuses a host that has or had a cluster: its CIB could replace that of the cluster which it joins.
    pub fn check_vacant(&self) -> Result<(), String> {
        if report_socket::look(&self.state).is_ok() {
            return Err(format!(
                "this host is already a running cluster node, of another cluster or with other \
                 options; `{} token` adds others to its cluster",
                program::name()
            ));
        }
        let files = [self.configuration(), self.key_file()].into_iter();
        let files = files.filter(|path| path.symlink_metadata().is_ok());
        let found = files.chain(self.stored_cib().map(|directory| directory.join("*")));
        let found: Vec<String> = found.map(|path| path.display().to_string()).collect();
        if found.is_empty() {
            return Ok(());
        }
        Err(format!(
            "this host already has the files of a cluster; nothing was changed. To take over a \
             running Pacemaker cluster, use `{} adopt`. If the files are no longer needed, stop \
             any corosync and Pacemaker here, and delete them:\n    rm -r {}",
            program::name(),
            found.join(" ")
        ))
    }

    /// Takes back a setup that failed with `error`. Returns the message for the administrator.
    pub fn roll_back(&self, journal: Journal, error: &str) -> String {
        match runner::stop_messaging(self).and_then(|()| journal.undo()) {
            Ok(()) => format!("{error}\nThis host is unchanged."),
            Err(second) => format!("{error}\nFailed to remove the new files: {second}"),
        }
    }

    /// Reads the configuration as the node will. The units pass it no name.
    pub fn settings(&self) -> Result<NodeSettings, String> {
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
        settings.map_err(|error| check::with_next_step(&error))
    }

    /// Runs the checks of `check` on the files that were just written.
    pub fn check_start(&self) -> Result<(), String> {
        let settings = self.settings()?;
        if settings.name != self.node {
            return Err(format!(
                "this host would take itself for node {}, because of its host name; change that",
                settings.name
            ));
        }
        let mut findings = check::check(&settings, &Environment::of_unit());
        check::check_log_files(&settings, &mut findings);
        super::warn(findings.warnings());
        match findings.errors() {
            [] => Ok(()),
            errors => Err(format!("this node cannot start: {}", errors.join("; "))),
        }
    }
}

/// The key for remote nodes, as this host's node finds it.
pub(super) fn remote_key() -> PathBuf {
    Environment::of_unit().get("PCMK_authkey_location").unwrap_or(lrm::remote::KEY_FILE).into()
}

fn check_writable(directory: &Path) -> Result<(), String> {
    let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(directory);
    if !existing.is_dir() {
        return Err(format!("{} is not a directory", existing.display()));
    }
    access(existing, Access::WRITE_OK).map_err(|error| {
        let advice = if rustix::process::geteuid().is_root() { "" } else { "; run this as root" };
        format!("cannot write to {}: {error}{advice}", existing.display())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_cannot_break_a_file_or_a_command_line() {
        for valid in ["shop", "db-1.example.org", "1_a"] {
            assert_eq!(name(valid).as_deref(), Ok(valid));
        }
        for invalid in ["", "-a", "a b", "a\n}", "a#b", "a'b", "é", &"a".repeat(MAX_NAME + 1)] {
            assert!(name(invalid).is_err(), "{invalid:?}");
        }
    }
}
