//! Reports: status listings, the transition summary, score lines.
//!
//! Everything here reads the cluster (and for the summary, the settled graph) by shared reference and
//! changes nothing; the callers choose where it goes.

#[doc(hidden)]
pub mod digests;
pub(crate) mod modification;
pub mod monitor;
#[doc(hidden)]
pub mod relations;
pub mod scores;
pub mod selection;
pub mod settings;
pub mod snapshot;
pub mod status;
pub(crate) mod step;
pub mod summary;
#[doc(hidden)]
pub mod tables;
pub mod text;
pub mod xml;
