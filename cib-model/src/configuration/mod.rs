//! An owned, editable cluster configuration, and its conversion to and from the CIB.
//!
//! A [`Configuration`] mirrors the TOML format (feature `toml`): ids are optional, and common cases have short forms.
//! Each field has a builder method of the same name. A second call extends a list; for any other field or key it
//! replaces the value, and `cluster-policy` then warns. The types work with any self-describing serde format.
//! [`Configuration::render`] applies a configuration to the CIB of a running cluster and preserves run-time state such
//! as standby and target roles.
//!
//! ```
//! use cib_model::configuration::{Configuration, Location, Resource};
//!
//! let address = Resource::primitive("ocf:heartbeat:IPaddr2").params("ip", "192.0.2.10").monitor("10s");
//! let configuration = Configuration::default()
//!     .nodes(["anna", "bert"])
//!     .resource("address", address)
//!     .location([Location::default().resource("address").node("bert").score(50)]);
//!
//! let cib = configuration.to_cib()?;
//! assert_eq!(cib.get_by_id("address-on-bert").unwrap().attribute("score"), Some("50"));
//! assert_eq!(Configuration::from_cib(&cib)?.resource, configuration.resource);
//! # Ok::<(), cib_model::configuration::Error>(())
//! ```
//!
//! [`Configuration::render`] puts a configuration into the CIB of a running cluster, and leaves its run-time state alone.

#[macro_use]
mod record;

mod bundle;
mod checks;
mod conflicts;
mod constraint;
mod error;
mod ids;
#[doc(hidden)]
pub mod initial;
mod keywords;
#[doc(hidden)]
pub mod ownership;
mod parts;
#[doc(hidden)]
pub mod policy_version;
mod read;
mod records;
mod rename;
mod resource;
mod revert;
mod rule;
mod rule_text;
mod run_time;
mod secrets;
mod sections;
mod sets;
#[doc(hidden)]
pub mod stage;
mod suppressions;
mod time_span;
#[cfg(feature = "toml")]
mod toml;
#[doc(hidden)]
pub mod trial;
mod value;
#[doc(hidden)]
pub mod versions;
#[doc(hidden)]
pub mod watchdog;
mod write;

#[cfg(feature = "toml")]
pub use self::toml::{Difference, DifferenceKind, Positions};
pub use bundle::{Bundle, BundleNetwork, PortMapping, StorageMapping};
pub use checks::{Assumptions, Expectation, Suppression};
pub use conflicts::OnConflict;
pub use constraint::{Colocation, Location, Order, ResourceSet, ResourceSetTable, Ticket};
pub use error::{Error, KeyPath, Position};
pub use indexmap::IndexMap;
pub use keywords::*;
pub use read::{Export, ExportOptions};
pub use record::OneOrMany;
pub use resource::{Monitor, Operation, Resource};
pub use rule::{AgentTest, AttributeTest, DateTest, OperationTest, Rule, RuleTable};
#[doc(hidden)]
pub use secrets::Secrets;
pub use sections::{
    Acl, AclRole, AclSubject, Alert, AlertFilter, FencingLevel, Node, Permission, Recipient,
};
pub use sets::{Pair, Set, Settings};
pub use time_span::TimeSpan;
pub use value::{ScoreValue, Text, Value, ValueSource, is_secret_name};
pub use write::{Rendered, SecretLookup, UnresolvedSecret};

record! {
    /// The configuration of a cluster, with the checks that it has to pass.
    Configuration {
        values {
            /// `false` turns validation against the CIB's schema off, as `validate-with="none"` does.
            validate: bool,
        }
        lists {
            /// Names of nodes that have no settings.
            nodes: String,
            /// Additional run-time state to preserve when the configuration is applied: names of options, node
            /// attributes, meta-attributes and parameters, and ids of constraints and option sets. `*` matches any
            /// text.
            keep: String,
        }
        settings {
            /// Cluster options.
            options = "cluster_property_set",
            /// Default meta-attributes for all resources (`rsc_defaults`).
            resource_defaults = "meta_attributes",
            /// Default meta-attributes for all operations (`op_defaults`).
            op_defaults = "meta_attributes",
        }
        maps {
            /// Nodes with settings, by name.
            node: Node,
            /// Templates for primitives, by id.
            template: Resource,
            /// Resources by id. Their order breaks ties in placement.
            resource: Resource,
            /// Tags: named lists of ids that constraints can refer to.
            tags: Vec<String>,
            /// Alert agents by id.
            alert: Alert,
        }
        lists {
            /// Location constraints.
            location: Location,
            /// Colocation constraints.
            colocation: Colocation,
            /// Ordering constraints.
            order: Order,
            /// Ticket constraints.
            ticket: Ticket,
            /// The fencing topology.
            fencing_level: FencingLevel,
            /// Assertions that the configuration must satisfy in simulation. They are not stored in the CIB.
            expect: Expectation,
            /// Lint findings to suppress. They are stored in the CIB, so that all tools honour them.
            suppress: Suppression,
        }
        values {
            /// Access control lists.
            acl: Acl,
            /// Cluster status to assume in simulations when the CIB records none. It is not stored in the CIB.
            assume: Assumptions,
        }
    }
}

#[cfg(test)]
mod tests;
