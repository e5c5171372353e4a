//! The cluster's configuration file, corosync.conf.
//!
//! There are two steps. [`ConfigurationMap::parse`] reads the text into typed keys without
//! interpreting them. [`ClusterConfiguration::resolve`] checks them, in corosync's order so that a
//! mistake gives the message that operators know, and derives the settings of ring, links, quorum
//! and logging.

mod logging;
mod nodes;
mod quorum;
mod resolve;
mod timing;

use std::net::IpAddr;

#[doc(hidden)]
pub use cluster_types::corosync_conf::decode;
pub use cluster_types::corosync_conf::{
    ConfigurationMap, Entry, FIXED_KEYS, ParseError, Reload, Value, ValueError, WrittenAddress,
    reload,
};
pub use logging::{
    Debug, Facility, LogTarget, Logging, LoggingError, Priority, Subsystem, Timestamp,
};
pub use nodes::{ConfiguredNode, IpVersion, LocalHost, Names};
pub use quorum::{QuorumDevice, QuorumSection};
pub use resolve::{ClusterConfiguration, Crypto, Interface, Transport};
pub use timing::TotemTiming;

/// A configuration that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigurationError {
    /// A syntax error, or a value of the wrong type (exit status 8).
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// A value failed one of the early checks, which run before the configuration is validated as a whole (exit status
    /// 8).
    #[error("{0}")]
    Refused(String),
    /// A value was rejected when the configuration was validated as a whole (exit status 8).
    #[error("parse error in config: {0}")]
    Invalid(String),
    /// The node list is empty (exit status 8).
    #[error("No interfaces defined")]
    NoNodes,
    /// No entry of the node list is this host (exit status 8).
    #[error("parse error in config: No valid name found for local host")]
    Unlisted,
    /// A node's address, as it is written, cannot be resolved (exit status 8).
    #[error("failed to parse node address '{0}'")]
    Unresolved(String),
    /// A link has both IPv4 and IPv6 addresses (exit status 8).
    #[error(
        "parse error in config: Nodes for link {link} have different IP families (compared {other} with {first})"
    )]
    MixedFamilies {
        /// The number of the link.
        link: u8,
        /// The address of the first node.
        first: IpAddr,
        /// An address of the other family.
        other: IpAddr,
    },
    /// The `logging` section is invalid (exit status 7).
    #[error("parse error in config: {0}.")]
    Logging(#[from] LoggingError),
    /// Another configuration error, together with its location in the file.
    #[error("{source} ({place})")]
    Placed {
        /// The location of the error, as `file:line`.
        place: String,
        /// The underlying configuration error.
        source: Box<ConfigurationError>,
    },
}

/// Says which key is to blame.
trait Blame {
    /// With the place of the first of these keys that is in the file.
    fn blame(self, map: &ConfigurationMap, keys: &[&str]) -> Self;
}

impl<T> Blame for Result<T, ConfigurationError> {
    fn blame(self, map: &ConfigurationMap, keys: &[&str]) -> Self {
        self.map_err(|error| match keys.iter().find(|key| map.get(key).is_some()) {
            Some(key) if !matches!(error, ConfigurationError::Placed { .. }) => {
                ConfigurationError::Placed { place: map.place(key), source: Box::new(error) }
            }
            _ => error,
        })
    }
}

impl ConfigurationError {
    /// The error without its location in the file.
    pub fn unplaced(&self) -> &ConfigurationError {
        match self {
            ConfigurationError::Placed { source, .. } => source.unplaced(),
            _ => self,
        }
    }

    /// The exit status of a daemon that fails to start because of this error.
    pub fn exit_status(&self) -> i32 {
        match self.unplaced() {
            ConfigurationError::Logging(_) => 7,
            _ => 8,
        }
    }
}

#[cfg(test)]
mod tests;
