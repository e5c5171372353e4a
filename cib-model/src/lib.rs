#![doc = include_str!("../README.md")]
//!
//! ## Modules
//!
//! - Parsing: [`document`] stores CIB XML in a lossless, mutable arena. [`scalar`] and [`date`] parse attribute values
//!   such as scores, intervals and dates, and [`elements`] gives each attribute its type.
//! - Evaluation: [`rule`] evaluates rules, [`nvpair`] resolves sets of name/value pairs, [`xpath`] selects parts of a
//!   document, and [`digest`] hashes documents and operation parameters.
//! - Schemas: [`validate`] reports schema violations, and [`schema`] upgrades old documents.
//! - Typed access: [`configuration`] is an owned, editable configuration with builders and a TOML format. [`status`]
//!   records node state and resource history. [`settings`] reads and edits the options and attributes that are in force.
//! - Changes: an [`operation`] modifies a CIB, subject to [`acl`] checks, and produces a [`patch`].
//! - Replication: [`manager`] replicates the CIB across nodes, and [`attribute_table`] replicates transient node
//!   attributes. Both are state machines without I/O.

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod document;

pub mod scalar;

pub mod date;

pub mod elements;

// Shared by several of the later modules.
mod cib_version;
mod name_values;
mod schema_version;

pub mod rule;

pub mod nvpair;

pub mod digest;

pub mod xpath;

pub mod validate;

pub mod schema;

pub mod configuration;

pub mod settings;

pub mod status;

#[doc(hidden)]
pub mod agents;
#[doc(hidden)]
pub mod records;
#[doc(hidden)]
pub mod self_healing;

pub mod patch;

pub mod acl;

pub mod operation;

pub mod manager;

pub mod attribute_table;

pub use cib_version::CibVersion;
pub use date::DateTime;
pub use document::{Document, Element, ElementId, NodeId, ParseError};
pub use scalar::{Score, Version};
