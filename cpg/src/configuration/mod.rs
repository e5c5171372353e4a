//! The cluster's configuration file, corosync.conf.
//!
//! There are two steps. [`ConfigurationMap::parse`] reads the text into typed keys without
//! interpreting them. [`ClusterConfiguration::resolve`] checks them, in corosync's order so that a
//! mistake gives the message that operators know, and derives the settings of ring, links, quorum
//! and logging.

mod logging;
#[doc(hidden)]
pub mod mistake;
mod nodes;
mod quorum;
mod resolve;
mod timing;

#[doc(hidden)]
pub use corosync_conf::decode;
pub use corosync_conf::{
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
    /// The exit status of a daemon that fails to start because of this error.
    pub fn exit_status(&self) -> i32 {
        match self {
            ConfigurationError::Logging(_) => 7,
            ConfigurationError::Placed { source, .. } => source.exit_status(),
            _ => 8,
        }
    }
}

#[cfg(test)]
mod tests;
