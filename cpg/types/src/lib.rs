//! What all layers of a cluster take as arguments: a [`NodeId`], and the present time, [`Now`].
//!
//! Where a layer has a type of its own for one of them, `into()` converts to it.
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

mod node;
mod now;

pub use node::NodeId;
pub use now::Now;
