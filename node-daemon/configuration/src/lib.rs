//! What a cluster node is configured with: its `corosync.conf`, where its things are, and what an administrator may
//! change while it runs.
//!
//! **Internal to `node-daemon`.** Released items keep working, but none is supported for new programs.
//!
//! `settings` reads the file, `preflight` checks whether a node can start, and `advice` says what to do if not.
//! `reload` reads it again, `keys` change one by one, and `candidate` validates the result of either. `orders` is
//! the socket at which a running node is told to, built on `desk`.
//! `directories` has the node's paths, and `understood` the feature set and schema that the installed CLI tools accept.
//!
//! # Example
//! `examples/votes.rs` tells who has how many votes.
//!
//! ```
//! use cluster_configuration::orders::Order;
//!
//! // What `give` sends to a running node.
//! let order = Order::Votes { node: "alice".to_owned(), votes: 2 };
//! assert_eq!(serde_json::to_string(&order).unwrap(), r#"{"Votes":{"node":"alice","votes":2}}"#);
//! ```

#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod settings;

mod agent_environment;

mod known_keys;
pub use known_keys::LOG_SUBSYSTEMS;

mod network;

pub mod advice;

pub mod preflight;

pub mod reload;

pub mod candidate;

pub mod keys;

pub mod orders;

pub mod desk;

pub mod directories;

pub mod drift;

pub mod key_descriptions;

pub mod program;

pub mod understood;

pub mod sbd;

pub use settings::{NodeSettings, SettingsError, WatchdogSettings};
