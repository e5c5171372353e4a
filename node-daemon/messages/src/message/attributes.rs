//! The attribute manager's messages. Requests and messages between managers use the XML form of the attribute protocol,
//! [`cib_model::attribute_table::Message`].

use serde::{Deserialize, Serialize};

use super::ElectionBallot;
use crate::SharedDocument;

/// A request to the attribute manager.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AttributesRequest {
    /// The request id, echoed in the answer. Pass 0 if no answer is wanted.
    pub token: u64,
    /// A message of the attribute protocol.
    pub message: SharedDocument,
}

/// The value of an attribute on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributeValue {
    /// The node's name.
    pub node: String,
    /// The value; `None` if it was deleted.
    pub value: Option<String>,
}

/// An attribute value that is written to the CIB.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenValue {
    /// The node's name.
    pub node: String,
    /// The node's id.
    pub node_id: String,
    /// The attribute's name.
    pub name: String,
    /// The value; `None` if the attribute was deleted.
    pub value: Option<String>,
}

/// An answer of the attribute manager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttributesAnswer {
    /// The request has been applied as far as its sync point requires: on the local node, or on all nodes.
    Accepted {
        /// The id of the request that this message answers.
        token: u64,
    },
    /// The request timed out before it was applied on all nodes that its sync point (`local` or `cluster`) requires.
    TimedOut {
        /// The id of the request that this message answers.
        token: u64,
    },
    /// The request was rejected, for example because it is invalid.
    Refused {
        /// The id of the request that this message answers.
        token: u64,
        /// What is wrong with the request.
        reason: String,
    },
    /// Answer to a query for one attribute.
    Values {
        /// The id of the request that this message answers.
        token: u64,
        /// The attribute's name, if the attribute is known.
        name: Option<String>,
        /// One entry for each node that has the attribute.
        values: Vec<AttributeValue>,
    },
    /// A notification to the controller: this node's attribute manager is writing these values to the CIB.
    Written(Vec<WrittenValue>),
}

/// A message between the attribute managers of different nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum AttributesPeer {
    /// A message of the attribute protocol.
    Message(SharedDocument),
    /// A ballot in the election of the attribute writer, the node that writes transient attributes to the CIB.
    Ballot(ElectionBallot),
}
