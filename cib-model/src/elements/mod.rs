//! Typed views of CIB elements: the attributes and children of each element, and the types of their values.
//!
//! Each type wraps an [`Element`](crate::Element) and reads attributes on demand, without checking the tag name.
//! [`rule`](crate::rule), [`nvpair`](crate::nvpair), [`acl`](crate::acl) and the scheduler all
//! read the CIB through these types; each has its own handling of absent and invalid values.
//!
//! ```
//! use cib_model::Document;
//! use cib_model::elements::{OrderKind, RscOrder};
//!
//! let document = Document::parse(r#"<rsc_order first="ip" kind="optional" symmetrical="perhaps"/>"#)?;
//! let order = RscOrder(document.root());
//! assert_eq!(order.first().text(), Some("ip"));
//! assert_eq!((order.kind().get(), order.kind().exact()), (Some(OrderKind::Optional), None));
//! assert_eq!(order.symmetrical().checked(), Err("perhaps"));
//! assert_eq!(order.require_all().checked(), Ok(None));
//! # Ok::<(), cib_model::ParseError>(())
//! ```

mod attribute;
mod configuration;
mod constraints;
mod keywords;
mod resources;
mod rules;
mod status;
mod transition;

pub use attribute::{Attribute, FromAttribute, Text};
pub use configuration::{
    AclPermission, AclRole, AclSubject, Alert, AlertAttribute, Cib, FencingLevel, Member, Node,
    Recipient, Tag,
};
pub use constraints::{Constraint, ResourceSet, RscColocation, RscLocation, RscOrder, RscTicket};
pub use keywords::{
    Access, Action, BooleanOp, Comparison, ComparisonType, DateOperation, Discovery, LossPolicy,
    NodeKind, OnFail, OrderKind, ResourceClass, Role, SetOrdering, ValueSource,
};
pub use resources::{
    Bundle, Collective, Container, Network, Op, Operations, PortMapping, Primitive, Storage,
    StorageMapping,
};
pub use rules::{Block, DateExpression, Expression, Nvpair, OpExpression, RscExpression, Rule};
pub use status::{
    InCluster, Lrm, LrmResource, LrmResources, LrmRscOp, NodeState, Online, Presence, Status,
    TicketState, Tickets,
};
pub use transition::{TransitionKey, TransitionKeyRef, TransitionMagic};
