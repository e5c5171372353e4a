//! Command-line options of a node and its subsystems.

use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cluster_configuration::sbd::parse_timeout;
use cluster_configuration::settings::{LogSettings, Places, WatchdogSettings, default_state};
use cpg::configuration::Facility;

use crate::logging::Given;

/// Paths, name and other settings of a node.
#[derive(Debug, Clone, Args)]
pub struct PlaceArguments {
    /// Directory of corosync.conf
    #[arg(long, value_name = "DIR", default_value = "/etc/corosync")]
    pub config: PathBuf,
    /// State directory
    #[arg(long, value_name = "DIR", default_value_os_t = default_state().to_owned())]
    pub state: PathBuf,
    /// This node's name in the nodelist (default: found by host name or address)
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// Root of OCF agents
    #[arg(long, value_name = "DIR", env = "OCF_ROOT", default_value = "/usr/lib/ocf")]
    pub ocf_root: PathBuf,
    /// Directory of fence agents
    #[arg(long, value_name = "DIR", default_value = "/usr/sbin")]
    pub fence_agents: PathBuf,
    /// Directory for the IPC sockets of CLI tools (default: abstract sockets); needed to run several
    /// nodes in one network namespace
    #[arg(long, value_name = "DIR")]
    pub ipc_directory: Option<PathBuf>,
    /// Schema version of a newly created CIB
    #[arg(long, value_name = "SCHEMA", default_value = "pacemaker-3.9", value_parser = schema)]
    pub schema: String,
    /// Watchdog device to feed while the node is healthy; ignored where sbd is in use
    #[arg(long, value_name = "DEVICE", env = "SBD_WATCHDOG_DEV", value_parser = device)]
    pub watchdog: Option<PathBuf>,
    /// Watchdog timeout in whole seconds: the host is reset this long after the last keepalive
    #[arg(long, value_name = "DURATION", env = "SBD_WATCHDOG_TIMEOUT", default_value = "5s", value_parser = parse_timeout)]
    pub watchdog_timeout: Duration,
    /// Log level: error, warn, info, debug or trace (default: from corosync.conf, or info)
    #[arg(long, value_name = "LEVEL")]
    pub log_level: Option<log::LevelFilter>,
    /// Log to this file instead of the destinations in corosync.conf
    #[arg(long, value_name = "FILE")]
    pub log_file: Option<PathBuf>,
    /// Syslog facility for the node and its agents (default: from corosync.conf)
    #[arg(long, value_name = "FACILITY", env = "PCMK_logfacility")]
    pub log_facility: Option<String>,
}

fn schema(text: &str) -> Result<String, String> {
    let known = cib_model::schema::Schema::ALL.iter().any(|schema| schema.name() == text);
    let newest = cib_model::schema::Schema::NEWEST.name();
    if known { Ok(text.to_owned()) } else { Err(format!("unknown schema; the newest is {newest}")) }
}

/// Files of settings leave variables empty that are not to count.
fn device(text: &str) -> Result<PathBuf, Infallible> {
    Ok(PathBuf::from(text))
}

impl PlaceArguments {
    /// Converts the options to the type that the libraries use.
    pub fn places(&self) -> Places {
        Places {
            config: self.config.clone(),
            name: self.name.clone(),
            state: self.state.clone(),
            ocf_root: self.ocf_root.clone(),
            fence_agents: self.fence_agents.clone(),
            ipc_directory: self.ipc_directory.clone(),
            schema: self.schema.clone(),
            watchdog: self
                .watchdog
                .clone()
                .filter(|device| !device.as_os_str().is_empty())
                .map(|device| WatchdogSettings { device, timeout: self.watchdog_timeout }),
            log: LogSettings {
                facility: self.log_facility.clone(),
                file: self.log_file.as_ref().and_then(|file| std::path::absolute(file).ok()),
                debug: self.log_level.map(|level| level >= log::LevelFilter::Debug),
            },
        }
    }

    /// What is said of the log.
    pub(super) fn given_for_log(&self) -> Given {
        Given {
            level: self.log_level,
            file: self.log_file.clone(),
            facility: self.log_facility.as_deref().and_then(Facility::from_name),
        }
    }

    /// The same as a command line.
    pub(super) fn command_line(&self) -> Vec<std::ffi::OsString> {
        let mut line: Vec<std::ffi::OsString> = Vec::new();
        let mut add = |flag: &str, value: &std::ffi::OsStr| {
            line.push(flag.into());
            line.push(value.into());
        };
        add("--config", self.config.as_os_str());
        add("--state", self.state.as_os_str());
        add("--ocf-root", self.ocf_root.as_os_str());
        add("--fence-agents", self.fence_agents.as_os_str());
        add("--schema", self.schema.as_ref());
        let timeout = format!("{}s", self.watchdog_timeout.as_secs());
        add("--watchdog-timeout", timeout.as_ref());
        if let Some(device) = &self.watchdog {
            add("--watchdog", device.as_os_str());
        }
        if let Some(directory) = &self.ipc_directory {
            add("--ipc-directory", directory.as_os_str());
        }
        if let Some(name) = &self.name {
            add("--name", name.as_ref());
        }
        if let Some(level) = self.log_level {
            add("--log-level", level.as_str().as_ref());
        }
        if let Some(file) = &self.log_file {
            add("--log-file", file.as_os_str());
        }
        if let Some(facility) = &self.log_facility {
            add("--log-facility", facility.as_ref());
        }
        line
    }
}

/// Options of `run`.
#[derive(Debug, Clone, Args)]
pub struct RunArguments {
    /// Paths, name and other settings of the node.
    #[command(flatten)]
    pub places: PlaceArguments,
    /// Run all subsystems as threads of one process
    #[arg(long)]
    pub single_process: bool,
    /// Run only the messaging layer, for corosync clients such as Pacemaker
    #[arg(long, conflicts_with = "single_process")]
    pub messaging_only: bool,
}

/// The command line of `run`.
#[derive(Debug, Clone, Args)]
pub struct RunCommand {
    #[command(flatten)]
    pub(super) arguments: RunArguments,
    /// If a node with its own messaging is running, report readiness and take over when it stops
    #[arg(long, requires = "messaging_only")]
    pub(super) wait_for_node: bool,
}

/// Options of `subsystem`.
#[derive(Debug, Clone, Args)]
pub struct SubsystemArguments {
    /// Subsystem to run
    pub subsystem: String,
    /// Process id of the supervisor; the subsystem does not run without it
    #[arg(long, hide = true)]
    pub supervisor: Option<u32>,
    /// Paths, name and other settings of the node.
    #[command(flatten)]
    pub places: PlaceArguments,
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        places: PlaceArguments,
    }

    #[test]
    fn a_watchdog_that_is_left_empty_is_none() {
        let line = ["node", "--watchdog", "", "--watchdog-timeout", ""];
        let Line { places } = Line::try_parse_from(line).unwrap();
        assert!(places.places().watchdog.is_none());
        assert_eq!(places.watchdog_timeout, Duration::from_secs(5));
    }
}
