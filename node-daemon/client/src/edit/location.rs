//! The location constraints `cli-prefer-*` and `cli-ban-*`, which move and ban resources.

use std::time::SystemTime;

use cib_model::operation::Operation;
use cib_model::{Document, Element};
pub use policy_engine::report::moves::{Existing, select};

use super::Edit;
use crate::fencer::element;

/// Ends the id of a constraint that lasts for one `resource restart` or `resource move`.
const TEMPORARY: &str = ".temporary";

/// A move or a ban, for [`Cluster::constrain`](crate::Cluster::constrain).
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Constraint {
    pub(crate) resource: String,
    pub(crate) node: String,
    is_ban: bool,
    pub(crate) promoted_only: bool,
    end: Option<SystemTime>,
    is_temporary: bool,
}

impl Constraint {
    /// Creates a constraint that runs a resource on `node` whenever possible. It replaces any earlier move of the
    /// resource, and any ban from that node.
    pub fn move_to(resource: &str, node: &str) -> Constraint {
        let (resource, node) = (resource.to_owned(), node.to_owned());
        Constraint {
            resource,
            node,
            is_ban: false,
            promoted_only: false,
            end: None,
            is_temporary: false,
        }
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

    /// A ban from all nodes, which must be made [`temporary`](Constraint::temporary).
    pub fn ban_everywhere(resource: &str) -> Constraint {
        Constraint::ban(resource, "")
    }

    /// Like [`until`](Constraint::until), with an id that differs from those of the administrator's moves and bans.
    pub fn temporary(self, end: SystemTime) -> Constraint {
        Constraint { is_temporary: true, ..self.until(end) }
    }

    pub fn id(&self) -> String {
        match self.is_ban {
            true if self.is_temporary && self.node.is_empty() => {
                format!("cli-ban-{}{TEMPORARY}", self.resource)
            }
            true if self.is_temporary => {
                format!("cli-ban-{}.{}{TEMPORARY}", self.resource, self.node)
            }
            false if self.is_temporary => format!("cli-prefer-{}{TEMPORARY}", self.resource),
            true => format!("cli-ban-{}-on-{}", self.resource, self.node),
            false => format!("cli-prefer-{}", self.resource),
        }
    }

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
        replaced.map(|old| deletion(&old)).chain([self.creation()]).collect()
    }

    /// The edit that adds the constraint, and removes no other.
    pub fn creation(&self) -> Edit {
        let mut constraints = Document::new("constraints");
        constraints.copy_subtree(constraints.root_id(), self.element().root());
        Edit::new(Operation::Modify, "constraints", constraints)
    }

    /// Whether the CIB has exactly this constraint, and not a later one with its id.
    pub fn is_in(&self, cib: &Document) -> bool {
        fn facts(constraint: Element<'_>) -> impl Iterator<Item = (&str, &str)> {
            let all = constraint.descendants().flat_map(Element::attributes);
            all.filter(|(name, _)| matches!(*name, "node" | "value" | "end"))
        }
        let own = self.element();
        cib.get_by_id(&self.id()).is_some_and(|found| facts(found).eq(facts(own.root())))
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
        let [rule, expression, lifetime] = match self.is_ban || self.is_temporary {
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
        if !(self.is_temporary && node.is_empty()) {
            location.copy_subtree(rule, element("expression", &on_node).root());
        }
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
    deletion_by_id(constraint.id)
}

pub fn deletion_by_id(id: &str) -> Edit {
    Edit::new(Operation::Delete, "constraints", element("rsc_location", &[("id", id)]))
}

/// The ids of a resource, of its parts, and of the resources that contain it.
fn related<'d>(cib: &'d Document, resource: &str) -> Vec<&'d str> {
    let all = super::resource::find(cib, resource)
        .into_iter()
        .flat_map(|it| it.descendants().chain(it.ancestors()));
    all.filter_map(Element::xml_id).collect()
}

/// Like [`select`], with the constraints of the resource's members and of the resources that contain it.
pub fn affecting<'d>(cib: &'d Document, resource: &str, node: Option<&str>) -> Vec<Existing<'d>> {
    let ids = related(cib, resource);
    select(cib, None, node).into_iter().filter(|it| ids.contains(&it.resource)).collect()
}

/// The ids of the [temporary](Constraint::temporary) constraints that affect a resource.
pub fn temporary<'d>(cib: &'d Document, resource: &str) -> Vec<&'d str> {
    let ids = related(cib, resource);
    let own = cib.elements().filter(|it| it.attribute("rsc").is_some_and(|id| ids.contains(&id)));
    own.filter_map(Element::xml_id)
        .filter(|id| id.starts_with("cli-") && id.ends_with(TEMPORARY))
        .collect()
}
