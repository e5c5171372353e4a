//! The whole CIB as Rust types that borrow from the document, read at once from its
//! [`elements`](crate::elements).
//!
//! Reading never fails as a whole. Invalid parts are left out or treated as absent, and are
//! reported with line, element and accepted values. What the types do not contain, such as unknown
//! attributes, can be found in the document: each record has its [`Element`](crate::Element).
//! References (`id-ref`) are not resolved.
//!
//! ```
//! use cib_model::Document;
//! use cib_model::model::{Cib, Resource};
//!
//! let document = Document::parse(
//!     r#"<cib admin_epoch="0" epoch="4" num_updates="0"><configuration><crm_config/><nodes/>
//!        <resources><primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"/></resources>
//!        <constraints/></configuration><status/></cib>"#,
//! )?;
//! let reading = Cib::read(&document);
//! assert!(reading.errors.is_empty());
//! let Resource::Primitive(ip) = &reading.cib.configuration.resources[0] else { panic!() };
//! assert_eq!((ip.id, reading.cib.version.epoch), ("ip", 4));
//! # Ok::<(), cib_model::ParseError>(())
//! ```

mod access;
mod alerts;
mod bundle;
mod configuration;
mod constraints;
mod error;
mod history;
mod reader;
mod resources;
mod rules;
mod sets;
mod status;

pub use crate::cib_version::CibVersion;
pub use crate::elements::{
    Access, Action, BooleanOp, Comparison, ComparisonType, DateOperation, Discovery, LossPolicy,
    NodeKind, OnFail, OrderKind, Presence, ResourceClass, Role, SetOrdering, TransitionKey,
    TransitionMagic, ValueSource,
};
pub use access::{AccessControl, Permission, PermissionRole, Selector, Subject};
pub use alerts::{Alert, AlertSelection, Recipient};
pub use bundle::{Bundle, Container, ContainerKind, Network, PortMapping, Ports, StorageMapping};
pub use configuration::{Cib, Configuration, FencingLevel, FencingTarget, Node, Reading, Tag};
pub use constraints::{
    Colocation, Constraint, ConstraintSubject, Location, Order, OrderStrength,
    Pair as ConstraintPair, Placement, ResourceSet, ResourceSetBody, Ticket,
};
pub use error::{ModelError, ModelProblem};
pub use history::HistoryEntry;
pub use resources::{
    Agent, AgentSource, Clone, Group, Operation, Operations, Primitive, Resource, Template,
};
pub use rules::{Condition, DateFields, Rule, RuleBody, RuleScore};
pub use sets::{NameValue, ValueSet};
pub use status::{NodeState, ResourceHistory, Status, TicketState};

#[cfg(test)]
mod tests;
