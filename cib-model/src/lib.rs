//! The cluster information base (CIB): the XML document that holds a cluster's configuration and status.
//!
//! - Parsing: [`document`] stores CIB XML in a lossless, mutable arena. [`scalar`] and [`date`] parse attribute values
//!   such as scores, intervals and dates, and [`elements`] gives each attribute its type.
//! - Evaluation: [`rule`] evaluates rules, [`nvpair`] resolves sets of name/value pairs, [`xpath`] selects parts of a
//!   document, and [`digest`] hashes documents and operation parameters.
//! - Schemas: [`validate`] reports schema violations, and [`schema`] upgrades old documents.
//! - Typed access: [`model`] is a read-only view of the whole CIB. [`configuration`] is an owned, editable
//!   configuration with builders and a TOML format. [`status`] records node state and resource history.
//! - Changes: an [`operation`] modifies a CIB, subject to [`acl`] checks, and produces a [`patch`].
//! - Replication: [`manager`] replicates the CIB across nodes, and [`attribute_table`] replicates transient node
//!   attributes. Both are state machines without I/O.
//!
//! This crate never reads a clock, a file or a socket: the current time is always an argument.
//!
//! ```
//! use cib_model::date::DateTime;
//! use cib_model::document::{Document, References};
//! use cib_model::nvpair::{BOOTSTRAP_OPTIONS, Blocks, NameValues};
//! use cib_model::rule::{NextChange, RuleInput};
//!
//! let cib = Document::parse(
//!     r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0">
//!          <configuration>
//!            <crm_config>
//!              <cluster_property_set id="cib-bootstrap-options">
//!                <nvpair id="option-1" name="no-quorum-policy" value="freeze"/>
//!              </cluster_property_set>
//!              <cluster_property_set id="night">
//!                <rule id="night-rule">
//!                  <date_expression id="night-hours" operation="date_spec">
//!                    <date_spec id="night-spec" hours="22-"/>
//!                  </date_expression>
//!                </rule>
//!                <nvpair id="option-2" name="maintenance-mode" value="true"/>
//!              </cluster_property_set>
//!            </crm_config>
//!          </configuration>
//!        </cib>"#,
//! )?;
//! let crm_config = cib.root().descendants().find(|e| e.name() == "crm_config").unwrap();
//! let now = DateTime::parse("2024-02-29 23:15 +01:00", DateTime::from_epoch(0, 0))?;
//!
//! let references = References::new(&cib);
//! let first = Some(BOOTSTRAP_OPTIONS);
//! let blocks = Blocks::read(crm_config, "cluster_property_set", first, &references, now);
//! let mut options = NameValues::default();
//! blocks.fill(&RuleInput::at(now), &mut options, &mut NextChange::default());
//! assert_eq!(options.get("no-quorum-policy"), Some("freeze"));
//! assert_eq!(options.get("maintenance-mode"), Some("true"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![forbid(unsafe_code)]

pub mod document;

pub mod scalar;

pub mod date;

pub mod elements;

// What several of the later modules share; `nvpair`, `schema` and `model` export it.
mod cib_version;
mod name_values;
mod schema_version;

pub mod rule;

pub mod nvpair;

pub mod digest;

pub mod xpath;

pub mod validate;

pub mod schema;

pub mod model;

pub mod configuration;

pub mod status;

pub mod patch;

pub mod acl;

pub mod operation;

pub mod manager;

#[deprecated(since = "0.2.0", note = "use `cib_model::manager`, which the daemon runs")]
pub mod replica;

pub mod attribute_table;

pub use date::DateTime;
pub use document::{Document, Element, ElementId, NodeId, ParseError};
pub use scalar::{Score, Version};
