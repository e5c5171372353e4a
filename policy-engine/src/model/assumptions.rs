//! Assumed run-time state, such as node attributes and tickets, for simulating a configuration that has no live status.

use super::infrastructure::Infrastructure;
use cib_model::Score;
use std::sync::Arc;

/// Run-time state to assume in a simulation: node attributes, promotion scores and tickets that agents or
/// administrators would set in a live cluster.
///
/// A value recorded in the CIB overrides an assumption. An assumption for a named node overrides one for every node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Assumptions {
    pub(crate) attributes: Vec<Assumed>,
    /// Named by resource.
    pub(crate) promotion_scores: Vec<Assumed>,
    pub(crate) tickets: Vec<String>,
    pub(crate) infrastructure: Option<Shared>,
}

/// Equal only to its clones.
#[derive(Debug, Clone)]
pub(crate) struct Shared(pub Arc<dyn Infrastructure>);

impl PartialEq for Shared {
    fn eq(&self, other: &Shared) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Shared {}

/// A value on one node, or on all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Assumed {
    pub node: Option<String>,
    pub name: String,
    pub value: String,
}

impl Assumed {
    fn new(node: Option<&str>, name: &str, value: String) -> Assumed {
        Assumed { node: node.map(str::to_owned), name: name.to_owned(), value }
    }
}

impl Assumptions {
    /// Lets `infrastructure` decide quorum and fencing, which are otherwise estimated.
    #[must_use]
    pub fn infrastructure(self, infrastructure: Arc<dyn Infrastructure>) -> Self {
        Assumptions { infrastructure: Some(Shared(infrastructure)), ..self }
    }

    /// Whether the scores and attributes of other agents get favourable values. A recorded status is complete, and
    /// programs that use the estimate do not expect conditional results.
    pub(crate) fn presumes_agents(&self, has_status: bool) -> bool {
        self.infrastructure.is_some() && !has_status
    }

    pub(crate) fn has_status(&self) -> bool {
        !(self.attributes.is_empty() && self.promotion_scores.is_empty() && self.tickets.is_empty())
    }

    /// Assumes a node attribute, such as `pingd`, on one node or on every node.
    #[must_use]
    pub fn attribute(mut self, node: Option<&str>, name: &str, value: &str) -> Self {
        self.attributes.push(Assumed::new(node, name, value.to_owned()));
        self
    }

    /// Assumes the promotion score of a promotable clone, or of its primitive, on one node or on every
    /// node.
    #[must_use]
    pub fn promotion_score(mut self, resource: &str, node: Option<&str>, score: Score) -> Self {
        self.promotion_scores.push(Assumed::new(node, resource, score.to_string()));
        self
    }

    /// Assumes that a ticket is granted.
    #[must_use]
    pub fn ticket(mut self, id: &str) -> Self {
        self.tickets.push(id.to_owned());
        self
    }
}
