//! The messages between a member and a new node, in the order in which they are sent.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::join_channel::Bytes;

/// For an answer that needs no more than a few system calls.
pub(crate) const PROMPT: Duration = Duration::from_secs(30);
/// For an answer that needs changes of the ring.
pub(super) const SLOW: Duration = Duration::from_secs(600);

/// From the member.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Welcome {
    pub release: String,
    /// The member's address on each link.
    pub links: Vec<IpAddr>,
    /// The watchdog that every node arms.
    #[serde(default)]
    pub watchdog: Option<cib_model::configuration::watchdog::Setting>,
}

/// From the new node.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Application {
    pub name: String,
    /// One for each link.
    pub addresses: Vec<IpAddr>,
}

/// From the member, which has spent the token but has not changed the cluster yet.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Offer {
    /// The member's `corosync.conf`, with the new node but without its vote.
    pub configuration: Content,
    /// The directory of that file on the member.
    pub directory: PathBuf,
    /// Keys of `corosync.conf` that name a path, with that path relative to `directory`.
    pub relative_paths: Vec<(String, PathBuf)>,
    pub files: Vec<(Place, Content)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Content {
    pub bytes: Bytes,
    pub mode: u32,
}

/// Where a file belongs. Each host has its own paths for these.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Place {
    /// Absolute, or relative to the directory of `corosync.conf`.
    Path(PathBuf),
    /// Relative to the directory of secret parameters.
    Secret(PathBuf),
    /// The key for remote nodes.
    RemoteKey,
}

/// From the new node: its messaging runs.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Started {}

/// From the member: the new node is in the ring. The session lasts until that node closes the connection.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Admitted {
    pub warnings: Vec<String>,
}
