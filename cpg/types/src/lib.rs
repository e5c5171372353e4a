//! Types shared by all layers of the cluster stack: [`NodeId`], the current time ([`Now`]) and [`Timers`].
//!
//! Where a layer has its own equivalent type, `into()` converts to it.
//!
//! ```
//! use cluster_types::{NodeId, Now};
//! use std::time::Duration;
//!
//! assert_eq!("7".parse().ok(), NodeId::new(7));
//! let now = Now { wall: Duration::from_millis(61_900), ..Now::default() };
//! assert_eq!(now.epoch(), 61);
//! ```

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod corosync_conf;
#[cfg(feature = "files")]
#[doc(hidden)]
pub mod files;
#[doc(hidden)]
pub mod log;
mod node;
mod now;
pub mod threads;
mod timers;

pub use node::NodeId;
pub use now::Now;
pub use timers::Timers;
