//! How a running cluster's costs grow with its nodes.
//!
//! The nodes are those of [`crate::live`], connected by a [`router`] that can delay packets. [`trials`] measures
//! Understudy, [`corosync`] the ring of corosync.

pub mod corosync;
pub mod router;
pub mod trials;
