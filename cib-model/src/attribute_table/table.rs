//! The attribute manager's table of node attributes and their per-node values.

use std::collections::BTreeMap;
use std::time::Duration;

/// The type of attribute set that holds an attribute in the CIB.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum SetType {
    /// `instance_attributes`, which rules and agents read.
    #[default]
    InstanceAttributes,
    /// `utilization`, the capacity of the node.
    Utilization,
}

impl SetType {
    /// The XML element name of this set type.
    pub fn as_str(self) -> &'static str {
        match self {
            SetType::InstanceAttributes => "instance_attributes",
            SetType::Utilization => "utilization",
        }
    }

    /// Parses an XML element name; `None` if it is not a set type.
    pub fn parse(text: &str) -> Option<SetType> {
        [SetType::InstanceAttributes, SetType::Utilization]
            .into_iter()
            .find(|kind| kind.as_str() == text)
    }
}

/// One attribute with its value on each node.
#[derive(Clone, Debug, Default)]
pub struct Attribute {
    /// The type of attribute set that the attribute is written to.
    pub set_type: SetType,
    /// The id of the attribute set; `None` for the default id.
    pub set_id: Option<String>,
    /// The user whose ACLs apply when the attribute is written to the CIB.
    pub user: Option<String>,
    /// Whether the attribute is private, that is, never written to the CIB.
    pub is_private: bool,
    /// Dampening: how long changes are held back before they are written to the CIB.
    pub dampening: Duration,
    pub(super) changed: bool,
    pub(super) unknown_id: bool,
    pub(super) force_write: bool,
    /// The number of the write that is not complete yet.
    pub(super) pending: Option<u64>,
    /// When its timer runs out, if it runs.
    pub(super) deadline: Option<Duration>,
    pub(super) values: BTreeMap<NodeKey, Value>,
}

/// The value of an attribute on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// The name of the node.
    pub node: String,
    /// The current value; `None` if it was deleted.
    pub current: Option<String>,
    /// Whether the node is a Pacemaker Remote node.
    pub is_remote: bool,
    /// Whether a peer mentioned it in the current synchronisation.
    pub(super) seen: bool,
    /// When it last changed without dampening, or when a table or snapshot showed that it is published.
    pub(super) changed_at: Option<Duration>,
    /// Whether the node had a value at the end of the last dampening period, so that the CIB should have one.
    pub(super) is_published: bool,
}

impl Attribute {
    /// The attribute's value on each node.
    pub fn values(&self) -> impl Iterator<Item = &Value> {
        self.values.values()
    }

    /// The value on a node. Names of nodes are compared without regard to case.
    pub fn value(&self, node: &str) -> Option<&Value> {
        self.values.get(&NodeKey::new(node))
    }

    /// The entries that a table or snapshot has for one of this attribute's values: the current value, after an unset one
    /// if the node has no published value yet. A reader that applies them in order gets the current value.
    pub fn entries(&self, value: &Value) -> impl Iterator<Item = Option<String>> + use<> {
        let is_first = self.is_being_dampened() && !value.is_published && value.current.is_some();
        is_first.then_some(None).into_iter().chain([value.current.clone()])
    }

    /// The timer also runs between the writes of an attribute without dampening.
    pub(super) fn is_being_dampened(&self) -> bool {
        self.deadline.is_some() && !self.dampening.is_zero()
    }
}

/// The name of a node, in lower case.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeKey(String);

impl NodeKey {
    pub(super) fn new(name: &str) -> NodeKey {
        NodeKey(name.to_ascii_lowercase())
    }
}
