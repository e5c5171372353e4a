//! A cluster node's configuration: its `corosync.conf`, its paths, and the changes that an administrator can make at
//! run time.
//!
//! **Internal to `node-daemon`.**
//!
//! `settings` reads the file, `node_list` checks its addresses, and `advice` suggests fixes for errors. `reload`
//! rereads the file, `keys` changes single cmap keys, and `candidate` validates the result of either. `edit` changes
//! the text of the file, and `staged` holds the result until all nodes have agreed. `directories` has the node's paths, and `understood` the feature
//! set and schema that the installed CLI tools accept.
//!
//! # Example
//! `examples/votes.rs` tells who has how many votes.

#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod settings;

mod agent_environment;

mod known_keys;
pub use known_keys::LOG_SUBSYSTEMS;

mod network;

pub mod advice;

pub mod environment;

pub mod findings;

pub mod node_list;

pub mod reload;

mod remote_nodes;
pub use remote_nodes::makes_remote_node;

pub mod candidate;

pub mod edit;

pub mod staged;

pub mod keys;

pub mod dialect;

pub mod directories;

pub mod drift;

pub mod key_descriptions;

pub mod program;

pub mod understood;

pub mod sbd;
pub mod service_manager;

pub use settings::{NodeSettings, SettingsError, WatchdogSettings};

/// corosync's port for the first link.
pub const DEFAULT_PORT: u16 = 5405;
