//! The messages between a member and a new node, in the order in which they are sent.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use cluster_join::Bytes;
use serde::{Deserialize, Serialize};

pub(super) const RELEASE: &str = env!("CARGO_PKG_VERSION");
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

/// A release forms a ring with the one before it.
pub(super) fn are_compatible(one: &str, other: &str) -> bool {
    let parse = |release: &str| {
        let mut numbers = release.split('.').map(|number| number.parse::<u32>().ok());
        numbers.next()?.zip(numbers.next()?)
    };
    parse(one).zip(parse(other)).is_some_and(|(a, b)| a.0 == b.0 && a.1.abs_diff(b.1) <= 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_neighbouring_releases_are_compatible() {
        for (other, expected) in [
            ("0.3.7", true),
            ("0.2.0", true),
            ("0.4.0", true),
            ("0.5.0", false),
            ("1.3.0", false),
            ("", false),
        ] {
            assert_eq!(are_compatible("0.3.0", other), expected, "{other}");
        }
    }
}
