//! The `constraints` section.

use super::attribute::elements;
use super::configuration::Member;
use super::keywords::{Action, Discovery, LossPolicy, OrderKind, Role, SetOrdering};
use super::rules::Rule;
use crate::document::Element;
use crate::scalar::Score;

elements! {
    /// An `rsc_location` element: a location constraint.
    RscLocation {
        rsc = "rsc",
        rsc_pattern = "rsc-pattern",
        role: Role = "role",
        node = "node",
        score: Score = "score",
        resource_discovery: Discovery = "resource-discovery",
    } => {
        rules: Rule = "rule",
    }

    /// An `rsc_colocation` element: a colocation constraint.
    RscColocation {
        rsc = "rsc",
        rsc_role: Role = "rsc-role",
        with_rsc = "with-rsc",
        with_rsc_role: Role = "with-rsc-role",
        score: Score = "score",
        influence: bool = "influence",
        node_attribute = "node-attribute",
    }

    /// An `rsc_order` element: an ordering constraint.
    RscOrder {
        first = "first",
        first_action: Action = "first-action",
        then = "then",
        then_action: Action = "then-action",
        kind: OrderKind = "kind",
        score: Score = "score",
        symmetrical: bool = "symmetrical",
        require_all: bool = "require-all",
    }

    /// An `rsc_ticket` element: a ticket constraint.
    RscTicket {
        ticket = "ticket",
        rsc = "rsc",
        rsc_role: Role = "rsc-role",
        loss_policy: LossPolicy = "loss-policy",
    }

    /// A `resource_set`.
    ResourceSet {
        id_ref = "id-ref",
        sequential: bool = "sequential",
        require_all: bool = "require-all",
        symmetrical: bool = "symmetrical",
        ordering: SetOrdering = "ordering",
        action: Action = "action",
        role: Role = "role",
        kind: OrderKind = "kind",
        score: Score = "score",
    } => {
        members: Member = "resource_ref",
    }
}

impl<'d> ResourceSet<'d> {
    /// The sets of a constraint of any kind.
    pub fn of(constraint: Element<'d>) -> impl Iterator<Item = ResourceSet<'d>> {
        constraint.children_named("resource_set").map(ResourceSet)
    }
}

/// A child of the `constraints` section.
#[derive(Clone, Copy, Debug)]
pub enum Constraint<'d> {
    /// A location constraint.
    Location(RscLocation<'d>),
    /// A colocation constraint.
    Colocation(RscColocation<'d>),
    /// An ordering constraint.
    Order(RscOrder<'d>),
    /// A ticket constraint.
    Ticket(RscTicket<'d>),
}

impl<'d> Constraint<'d> {
    /// Wraps a constraint element; `None` if the element is not a constraint.
    pub fn of(element: Element<'d>) -> Option<Constraint<'d>> {
        Some(match element.name() {
            "rsc_location" => Constraint::Location(RscLocation(element)),
            "rsc_colocation" => Constraint::Colocation(RscColocation(element)),
            "rsc_order" => Constraint::Order(RscOrder(element)),
            "rsc_ticket" => Constraint::Ticket(RscTicket(element)),
            _ => return None,
        })
    }
}
