//! Reports: status listings, the transition summary and score lines.
//!
//! Reports only read the scheduler's results and return data or text; the caller does the output.

#[doc(hidden)]
pub mod digests;
#[doc(hidden)]
pub mod inventory;
pub(crate) mod modification;
pub mod monitor;
#[doc(hidden)]
pub mod moves;
#[doc(hidden)]
pub mod profile;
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
