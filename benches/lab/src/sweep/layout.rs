//! A cluster configuration, and the parts of it that operations and faults refer to.

use super::{Operation, Role};

/// A service for each of [`Role::MEMBERS`], so that every failover has something to do.
pub(super) const UNRELATED: [&str; 3] = ["other-a", "other-b", "other-c"];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Layout {
    pub name: &'static str,
    /// The parameters of the remote node's connection, if there is a remote node.
    pub remote: Option<&'static str>,
    pub guests: Vec<Guest>,
    pub(super) resources: String,
    pub(super) constraints: String,
    pub(super) op_defaults: &'static str,
    /// The resource at the end of the dependency chain. It is the one to crash or be deleted.
    pub(super) dependent: &'static str,
    pub(super) movable: Option<&'static str>,
    /// Its promotion scores are permanent node attributes.
    pub(super) promotable: Option<&'static str>,
    /// Each node has room for one heavy resource.
    pub(super) has_capacity: bool,
    /// Not all resources can run if only one of these nodes is left.
    pub(super) insufficient: &'static [Role],
}

/// A VM or container that is a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Guest {
    pub resource: &'static str,
    pub node: &'static str,
    pub address: &'static str,
}

/// A primitive that uses the player's agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    pub id: String,
    pub is_cloned: bool,
}

impl Layout {
    pub fn operations(&self) -> impl Iterator<Item = Operation> {
        Operation::ALL.into_iter().filter(|operation| match operation {
            Operation::Move => self.movable.is_some(),
            Operation::Switchover => self.promotable.is_some(),
            _ => true,
        })
    }

    /// Without the unrelated ones.
    pub fn services(&self) -> Vec<Service> {
        let xml = format!("<resources>{}</resources>", self.resources.replace("$agent", ""));
        let document = roxmltree::Document::parse(&xml).unwrap();
        let is_clone = |node: roxmltree::Node| matches!(node.tag_name().name(), "clone" | "bundle");
        let primitives = document.descendants().filter(|node| node.has_tag_name("primitive"));
        let service = |node: roxmltree::Node| Service {
            id: node.attribute("id").unwrap().into(),
            is_cloned: node.ancestors().any(is_clone),
        };
        primitives.map(service).collect()
    }
}
