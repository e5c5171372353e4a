//! The host that `init` or `join` turns into a node.

pub(crate) mod addresses;
pub(crate) mod files;
pub(crate) mod host;
pub(crate) mod platform;
pub(crate) mod runner;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{io, thread};

use cluster_configuration::edit::EditError;
use cluster_configuration::{NodeSettings, SettingsError};

pub use cluster_types::files::FileError;
pub use host::{DEFAULT_DIRECTORY, InvalidName, Options, name};

use cluster_admin::systemd::REMOTE_UNIT;

/// Progress of `init`, `join` and `arbiter --join`.
#[derive(Debug)]
pub enum Event {
    /// An interrupted run is being finished.
    Resuming,
    /// The files of an interrupted run are being removed.
    Discarding,
    /// The member does not accept connections yet.
    WaitingForMember(Duration),
    /// The configuration and the key are in this directory.
    Installed(PathBuf),
    WaitingForRing,
    /// A file that was in the way now has this name.
    MovedAside(PathBuf),
    /// The address is leased, temporary or deprecated.
    AddressMayChange(IpAddr),
    /// Nothing starts the node at boot.
    NoSystemd,
    /// From a preflight check or from a node.
    Warning(String),
}

/// The node that this host is afterwards.
#[derive(Debug)]
pub struct Node {
    /// `false` if it was that node before.
    pub changed: bool,
    pub cluster: Option<String>,
    pub node: String,
    pub addresses: Vec<IpAddr>,
}

impl Node {
    /// The result of a dry run.
    pub(crate) fn planned(host: &host::Host, cluster: Option<&String>) -> Node {
        let (node, addresses) = (host.node.clone(), host.addresses.clone());
        Node { changed: true, cluster: cluster.cloned(), node, addresses }
    }

    pub(crate) fn new(settings: &NodeSettings, changed: bool) -> Node {
        let cluster = settings.cluster();
        let addresses = cluster.local_node().addresses.values().copied().collect();
        Node {
            changed,
            cluster: cluster.cluster_name.clone(),
            node: settings.name.clone(),
            addresses,
        }
    }
}

/// A failure on this host.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the host name {0:?} cannot be a node's name; change it, or use --node")]
    HostName(String),
    #[error("this host would take itself for node {0}, because of its host name; change that")]
    MistakenIdentity(String),
    #[error("{0} is not an address of a running interface of this host")]
    ForeignAddress(IpAddr),
    #[error(
        "this host has no network address that is neither temporary nor deprecated; configure one, or use --address"
    )]
    NoAddress,
    #[error("choose this node's address with --address: {}", .0.join(", "))]
    AmbiguousAddress(Vec<String>),
    #[error(
        "no route to the member's {0}: {1}; give this host's address on each link with --address"
    )]
    NoRoute(IpAddr, io::Error),
    #[error("this host reaches two links from {0}; give its address on each link with --address")]
    SharedAddress(IpAddr),
    #[error("cannot write to {0}{advice}", advice = if rustix::process::geteuid().is_root() { "" } else { "; run this as root" })]
    NotWritable(FileError),
    #[error("the systemd units are missing; run `understudy install` first")]
    NotInstalled,
    #[error("this host is a remote node; stop and disable {REMOTE_UNIT} first")]
    RemoteNode,
    #[error("another init or join is running on this host")]
    Busy,
    #[error(
        "this host is already a running cluster node, of another cluster or with other options; \
         `understudy token` adds others to its cluster"
    )]
    OtherCluster,
    #[error("this host already has the files of a cluster; nothing was changed. To take over a running \
         Pacemaker cluster, use `understudy adopt`. If the files are no longer needed, stop any \
         corosync and Pacemaker here, and delete them:\n    rm -r {}", .0.join(" "))]
    ExistingFiles(Vec<String>),
    #[error("{}", cluster_admin::preflight::with_next_step(.0))]
    Settings(#[from] SettingsError),
    #[error("this node cannot start: {}", .0.join("; "))]
    Preflight(Vec<String>),
    #[error("{0}; see `journalctl -u 'understudy*'`")]
    Systemd(io::Error),
    #[error("messaging did not start; see {log}")]
    NotStarted { log: String },
    #[error("messaging did not stop; see {log}")]
    NotStopped { log: String },
    #[error("node {node} is configured, but is not online; see `understudy status` and {log}")]
    NotOnline { node: String, log: String },
    #[error("{0}\nThis host is unchanged.")]
    RolledBack(Box<Error>),
    #[error("{cause}\nFailed to remove the new files: {rollback}")]
    NotRolledBack { cause: Box<Error>, rollback: Box<Error> },
    #[error(transparent)]
    Channel(#[from] crate::join_channel::Error),
    #[error(transparent)]
    Edit(#[from] EditError),
    #[error(transparent)]
    File(#[from] FileError),
}

/// The interval of all polling.
pub(crate) const POLL: Duration = Duration::from_millis(50);

/// The first `Some` of `attempt`, or `None` after `timeout`.
pub(crate) fn wait_for<T>(timeout: Duration, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + timeout;
    loop {
        match attempt() {
            None if Instant::now() < deadline => thread::sleep(POLL),
            result => return result,
        }
    }
}
