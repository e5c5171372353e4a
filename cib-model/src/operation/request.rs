//! Requests for CIB operations.

use super::change::Place;
use super::options::CallOptions;
use crate::document::Document;
use crate::schema::Schema;

/// An operation on a CIB.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Operation {
    /// Return a section or the whole CIB.
    Query,
    /// Add objects that do not exist yet.
    Create,
    /// Merge attributes and children into existing objects.
    Modify,
    /// Replace an existing object, or the whole CIB.
    Replace,
    /// Remove the objects that match.
    Delete,
    /// Remove everything but the attributes of the root.
    Erase,
    /// Raise `epoch` and change nothing else.
    Bump,
    /// Upgrade the configuration to a newer schema.
    Upgrade,
    /// Apply a patch that was made for this version of the CIB.
    ApplyPatch,
    /// Carry out a transaction.
    CommitTransaction,
    /// Succeed without doing anything.
    Noop,
}

impl Operation {
    /// Whether the operation can modify the CIB.
    pub fn modifies(self) -> bool {
        !matches!(self, Operation::Query | Operation::Noop)
    }

    /// Whether the operation may be part of a transaction.
    pub fn is_allowed_in_transaction(self) -> bool {
        self.modifies() && self != Operation::CommitTransaction
    }
}

/// A request for an operation.
#[derive(Clone, Debug)]
pub struct Request {
    /// The operation to perform.
    pub operation: Operation,
    /// The section name, or an XPath expression if [`CallOptions::XPATH`] is set; `None` for the whole CIB.
    pub section: Option<String>,
    /// The option flags of the request.
    pub options: CallOptions,
    /// The XML input of the operation.
    pub data: Option<Document>,
    /// The digest the data must have, when a whole CIB is replaced.
    pub digest: Option<String>,
    /// Whether the data is a synchronisation from another replica, in which case its version numbers are kept.
    pub is_sync: bool,
    /// The newest schema an upgrade may lead to.
    pub max_schema: Option<Schema>,
    /// The user whose ACLs apply to the request, if any.
    pub user: Option<String>,
    /// The name of the requesting node.
    pub origin: Option<String>,
    /// The name of the requesting client.
    pub client: Option<String>,
}

impl Request {
    /// Creates a request for `operation` with all other fields unset.
    pub fn new(operation: Operation) -> Request {
        Request {
            operation,
            section: None,
            options: CallOptions::NONE,
            data: None,
            digest: None,
            is_sync: false,
            max_schema: None,
            user: None,
            origin: None,
            client: None,
        }
    }

    /// The section as an XPath expression, if it is one.
    pub(super) fn xpath(&self) -> Option<&str> {
        self.section.as_deref().filter(|_| self.options.has(CallOptions::XPATH))
    }

    /// What it applies to.
    pub(super) fn place(&self) -> Place<'_> {
        match self.xpath() {
            Some(expression) => {
                Place::XPath { expression, multiple: self.options.has(CallOptions::MULTIPLE) }
            }
            None => Place::Section(self.section.as_deref()),
        }
    }

    /// Whether only the status section is concerned.
    pub(super) fn is_status_only(&self) -> bool {
        self.xpath().is_none() && self.section.as_deref() == Some("status")
    }
}

/// The operations and the names by which they travel.
const WIRE_NAMES: [(Operation, &str); 11] = [
    (Operation::Query, "cib_query"),
    (Operation::Create, "cib_create"),
    (Operation::Modify, "cib_modify"),
    (Operation::Replace, "cib_replace"),
    (Operation::Delete, "cib_delete"),
    (Operation::Erase, "cib_erase"),
    (Operation::Bump, "cib_bump"),
    (Operation::Upgrade, "cib_upgrade"),
    (Operation::ApplyPatch, "cib_apply_diff"),
    (Operation::CommitTransaction, "cib_commit_transact"),
    (Operation::Noop, "noop"),
];

impl Operation {
    /// Looks up an operation by its protocol name, such as `cib_modify`.
    pub fn from_wire(name: &str) -> Option<Operation> {
        WIRE_NAMES.into_iter().find(|(_, known)| *known == name).map(|(operation, _)| operation)
    }

    /// The operation's protocol name, such as `cib_modify`.
    pub fn wire_name(self) -> &'static str {
        WIRE_NAMES.into_iter().find(|(known, _)| *known == self).map_or("", |(_, name)| name)
    }
}
