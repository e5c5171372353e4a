//! The location constraints `cli-prefer-*` and `cli-ban-*`, which move and ban resources.

use std::time::SystemTime;

use cib_model::Document;
use cib_model::operation::Operation;
pub use policy_engine::report::moves::{Existing, select};

use super::Edit;
use crate::fencer::element;

/// A move or a ban, for [`Cluster::constrain`](crate::Cluster::constrain).
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Constraint {
    pub(crate) resource: String,
    pub(crate) node: String,
    is_ban: bool,
    pub(crate) promoted_only: bool,
    end: Option<SystemTime>,
}

impl Constraint {
    /// Creates a constraint that runs a resource on `node` whenever possible. It replaces any earlier move of the
    /// resource, and any ban from that node.
    pub fn move_to(resource: &str, node: &str) -> Constraint {
        let (resource, node) = (resource.to_owned(), node.to_owned());
        Constraint { resource, node, is_ban: false, promoted_only: false, end: None }
    }

    /// Creates a constraint that keeps a resource off `node`, even if no other node is left. It replaces any earlier
    /// ban from that node.
    pub fn ban(resource: &str, node: &str) -> Constraint {
        Constraint { is_ban: true, ..Constraint::move_to(resource, node) }
    }

    /// Restricts the move or ban to the promoted role of a promotable clone or bundle.
    pub fn promoted_only(self) -> Constraint {
        Constraint { promoted_only: true, ..self }
    }

    /// Makes the move or ban expire at `end`, with a precision of one second. The expired constraint stays in the
    /// configuration until it is cleared.
    pub fn until(self, end: SystemTime) -> Constraint {
        Constraint { end: Some(end), ..self }
    }

    #[doc(hidden)]
    pub fn id(&self) -> String {
        match self.is_ban {
            true => format!("cli-ban-{}-on-{}", self.resource, self.node),
            false => format!("cli-prefer-{}", self.resource),
        }
    }

    #[doc(hidden)]
    pub fn edits(&self, cib: &Document) -> Vec<Edit> {
        let replaces = |old: &Existing<'_>| match (self.is_ban, old.is_ban) {
            (false, false) => true,
            (false, true) => old.is_on(&self.node),
            // Merging a constraint with a rule and one without would violate the schema.
            (true, true) => {
                old.is_on(&self.node) && old.ends().next().is_some() != self.end.is_some()
            }
            (true, false) => false,
        };
        let replaced = select(cib, Some(&self.resource), None).into_iter().filter(replaces);
        let mut constraints = Document::new("constraints");
        constraints.copy_subtree(constraints.root_id(), self.element().root());
        let create = Edit::new(Operation::Modify, "constraints", constraints);
        replaced.map(|old| deletion(&old)).chain([create]).collect()
    }

    fn element(&self) -> Document {
        let Constraint { resource, node, .. } = self;
        let id = self.id();
        let role = if self.promoted_only { "Promoted" } else { "Started" };
        let score = if self.is_ban { "-INFINITY" } else { "INFINITY" };
        let head = [("id", id.as_str()), ("rsc", resource), ("role", role)];
        let Some(end) = self.end else {
            return element(
                "rsc_location",
                &[&head[..], &[("node", node), ("score", score)]].concat(),
            );
        };
        let [rule, expression, lifetime] = match self.is_ban {
            true => ["rule", "expr", "lifetime"].map(|part| format!("{id}-{part}")),
            false => {
                ["rule", "expr", "lifetime-end"].map(|part| format!("cli-prefer-{part}-{resource}"))
            }
        };
        let mut location = element("rsc_location", &head);
        let rule = element("rule", &[("id", &rule), ("score", score), ("boolean-op", "and")]);
        let rule = location.copy_subtree(location.root_id(), rule.root());
        let on_node = [
            ("id", expression.as_str()),
            ("attribute", "#uname"),
            ("operation", "eq"),
            ("value", node),
            ("type", "string"),
        ];
        location.copy_subtree(rule, element("expression", &on_node).root());
        let before_end = [("id", lifetime.as_str()), ("operation", "lt"), ("end", &date(end))];
        location.copy_subtree(rule, element("date_expression", &before_end).root());
        location
    }
}

/// Formats a time for the date rule of a location constraint, limited to the years 1970 to 9999.
pub fn date(time: SystemTime) -> String {
    let time = jiff::Timestamp::try_from(time.max(SystemTime::UNIX_EPOCH));
    time.unwrap_or(jiff::Timestamp::MAX).strftime("%Y-%m-%d %H:%M:%SZ").to_string()
}

pub fn deletion(constraint: &Existing<'_>) -> Edit {
    Edit::new(Operation::Delete, "constraints", element("rsc_location", &[("id", constraint.id)]))
}
