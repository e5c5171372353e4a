//! Command line of the remote daemon. Options and environment variables match `pacemaker-remoted`.

use std::ffi::OsString;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use cluster_configuration::settings::default_state;
use cluster_ipc::Place;
use cluster_ipc::endpoint::DIRECTORY_VARIABLE;
use lrm::invocation::{daemon_environment, log_environment};
use lrm::protocol::REMOTE_PORT;
use lrm::remote::{KEY_FILE, KeyError, PresharedKey};

/// Options of `remote`.
#[derive(Debug, Clone, Args)]
pub struct RemoteArguments {
    /// TCP port to listen on for cluster nodes
    #[arg(short, long, env = "PCMK_remote_port", default_value_t = REMOTE_PORT)]
    pub port: u16,
    /// Address to listen on (default: all addresses of this host)
    #[arg(long, env = "PCMK_remote_address")]
    pub address: Option<IpAddr>,
    /// File with the cluster's pre-shared key; must not be world-readable
    #[arg(long, value_name = "FILE", env = "PCMK_authkey_location", default_value = KEY_FILE)]
    pub key: PathBuf,
    /// Allowed ciphers, as a GnuTLS priority string
    #[arg(long, value_name = "LIST", env = "PCMK_tls_priorities", default_value = "NORMAL")]
    pub tls_priorities: String,
    /// State directory
    #[arg(long, value_name = "DIR", default_value_os_t = default_state().to_owned())]
    pub state: PathBuf,
    /// Root of OCF agents
    #[arg(long, value_name = "DIR", env = "OCF_ROOT", default_value = "/usr/lib/ocf")]
    pub ocf_root: PathBuf,
    /// Directory for the IPC sockets of CLI tools (default: abstract sockets)
    #[arg(long, value_name = "DIR")]
    pub ipc_directory: Option<PathBuf>,
    /// Initial state of the node: standby or online
    #[arg(long, value_name = "STATE", env = "PCMK_node_start_state")]
    pub start_state: Option<String>,
    /// Log level: error, warn, info, debug or trace
    #[arg(long, value_name = "LEVEL")]
    pub log_level: Option<log::LevelFilter>,
    /// Log to this file instead of syslog, standard error and PCMK_logfile
    #[arg(short = 'l', long = "logfile", alias = "log-file", value_name = "FILE")]
    pub log_file: Option<PathBuf>,
    /// Increase the log level; repeat for maximum detail
    #[arg(short = 'V', long, action = clap::ArgAction::Count)]
    pub verbose: u8,
}

impl RemoteArguments {
    /// The key, with the ciphers that it may be used with.
    pub(super) fn read_key(&self) -> Result<Arc<PresharedKey>, KeyError> {
        Ok(Arc::new(PresharedKey::read(&self.key)?.with_priorities(&self.tls_priorities)?))
    }

    pub(super) fn level(&self) -> Option<log::LevelFilter> {
        self.log_level.or(match self.verbose {
            0 => None,
            1 => Some(log::LevelFilter::Debug),
            _ => Some(log::LevelFilter::Trace),
        })
    }

    /// The file to log to; `none` is none.
    pub(super) fn log_file(&self) -> Option<&Path> {
        self.log_file.as_deref().filter(|file| *file != Path::new("none"))
    }

    pub(super) fn place(&self) -> Place {
        self.ipc_directory.clone().map_or_else(Place::from_environment, Place::Directory)
    }

    /// Variables for every agent.
    pub(super) fn environment(&self) -> Vec<(String, Option<OsString>)> {
        let inherited = std::env::var("PCMK_logfile").ok();
        let file = self.log_file().and_then(Path::to_str).or(inherited.as_deref());
        let debug = self.level().is_some_and(|level| level >= log::LevelFilter::Debug);
        let facility = std::env::var("PCMK_logfacility").ok();
        let usual = (self.place() == Place::Namespace).then_some("daemon");
        let mut variables = log_environment(facility.as_deref().or(usual), file, debug);
        let is_inherited = |name: &str| std::env::var_os(name).is_some();
        variables.extend(daemon_environment("pacemaker-remoted", debug, is_inherited));
        if let Place::Directory(path) = self.place() {
            variables.push((DIRECTORY_VARIABLE.to_owned(), Some(path.into_os_string())));
        }
        variables
    }
}
