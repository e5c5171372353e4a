//! Derives what to watch from a resource's agent and parameters.

use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use super::{SETTING, formats};
use crate::agent::{AgentSpec, Standard};
use crate::operation::{Parameters, ResourceId};
use crate::systemd::UnitName;

/// A part of a running resource whose disappearance can be observed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    Unit(UnitName),
    /// An address, and the link that has it.
    Address(IpAddr),
    Mount(PathBuf),
    PidFile(PidFile),
    /// The processes that the agent's actions left running, without their descendants.
    Daemons,
}

/// The location of a pid file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PidFile {
    At(PathBuf),
    /// The `pid` directive of this configuration file.
    Nginx(PathBuf),
    /// The `PidFile` directive of this configuration file.
    Apache(PathBuf),
}

impl PidFile {
    /// The path of the pid file. `read` returns the text of a configuration file.
    pub(crate) fn path(
        &self,
        read: impl FnOnce(&Path) -> Result<String, String>,
    ) -> Result<PathBuf, String> {
        match self {
            Self::At(path) => Ok(path.clone()),
            Self::Nginx(file) => {
                Ok(formats::nginx_pid(&read(file)?).unwrap_or("/run/nginx.pid").into())
            }
            Self::Apache(file) => formats::apache_pid(&read(file)?)
                .map(PathBuf::from)
                .ok_or_else(|| format!("{} has no absolute PidFile", file.display())),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unit(unit) => write!(f, "unit {unit}"),
            Self::Address(address) => write!(f, "address {address}"),
            Self::Mount(path) => write!(f, "mount point {}", path.display()),
            Self::PidFile(PidFile::At(path)) => write!(f, "the process in {}", path.display()),
            Self::PidFile(PidFile::Nginx(file) | PidFile::Apache(file)) => {
                write!(f, "the process in the pid file of {}", file.display())
            }
            Self::Daemons => f.write_str("the processes that its agent started"),
        }
    }
}

/// The value of [`SETTING`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Setting {
    Automatic,
    Off,
    PidFile(PathBuf),
    /// Reported, and treated as `Automatic`.
    Invalid(String),
}

impl Setting {
    pub(super) fn of(parameters: &Parameters) -> Self {
        let Some(value) = parameters.get(SETTING) else { return Self::Automatic };
        match value.to_ascii_lowercase().as_str() {
            "true" | "on" | "yes" | "y" | "1" | "default" => Self::Automatic,
            "false" | "off" | "no" | "n" | "0" => Self::Off,
            _ if value.starts_with('/') => Self::PidFile(value.into()),
            _ => Self::Invalid(value.into()),
        }
    }

    /// The candidates in order of preference. The first that exists is watched.
    pub(super) fn targets(
        &self,
        id: &ResourceId,
        agent: &AgentSpec,
        parameters: &Parameters,
    ) -> Vec<Target> {
        let unit = || Target::Unit(UnitName::for_action(agent.kind()));
        match (self, agent.standard()) {
            (Self::Off, _) | (_, Standard::Stonith | Standard::Alert | Standard::Unknown(_)) => {
                Vec::new()
            }
            (Self::PidFile(path), _) => vec![Target::PidFile(PidFile::At(path.clone()))],
            (_, Standard::Systemd) => vec![unit()],
            (_, Standard::Service) => vec![unit(), Target::Daemons],
            (_, Standard::Lsb) => vec![Target::Daemons],
            (_, Standard::Ocf) => ocf_targets(id, agent.kind(), parameters),
        }
    }
}

/// The defaults are those of the resource-agents package on Linux.
fn ocf_targets(id: &ResourceId, kind: &str, parameters: &Parameters) -> Vec<Target> {
    let get = |name| parameters.get(name).filter(|value| !value.is_empty());
    let address = |name| get(name).and_then(|text| text.parse().ok()).map(Target::Address);
    let default = match kind {
        "IPaddr" | "IPaddr2" => return Vec::from_iter(address("ip")),
        "IPv6addr" => return Vec::from_iter(address("ipv6addr")),
        "Filesystem" => return Vec::from_iter(get("directory").map(|at| Target::Mount(at.into()))),
        "anything" => Some(PidFile::At(format!("/var/run/anything_{id}.pid").into())),
        "mysql" | "mariadb" | "galera" => Some(PidFile::At("/var/run/mysqld/mysqld.pid".into())),
        "pgsql" | "pgsqlms" | "postgresql" => {
            let data = get("pgdata").unwrap_or("/var/lib/pgsql/data");
            Some(PidFile::At(Path::new(data).join("postmaster.pid")))
        }
        "nginx" => {
            Some(PidFile::Nginx(get("configfile").unwrap_or("/etc/nginx/nginx.conf").into()))
        }
        "apache" => get("configfile").map(|file| PidFile::Apache(file.into())),
        _ => None,
    };
    let given =
        parameters.iter().filter(|(name, value)| names_pid_file(name) && value.starts_with('/'));
    let mut files: Vec<PidFile> = given.map(|(_, path)| PidFile::At(path.into())).collect();
    if files.is_empty() {
        files.extend(default);
    }
    files.into_iter().map(Target::PidFile).chain([Target::Daemons]).collect()
}

/// Matches `pid`, `pidfile`, `pid_file`, `catalina_pid`, `named_pidfile` and the like.
fn names_pid_file(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let stem = name.strip_suffix("file").or(name.strip_suffix("path")).unwrap_or(&name);
    stem.trim_end_matches(['_', '-']).rsplit(['_', '-']).next() == Some("pid")
}
