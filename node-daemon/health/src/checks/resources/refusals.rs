//! Actions that the start gate refuses, as the DC lists them in the CIB.

use cib_model::Document;
use cluster_incident::refusal::{ELEMENT, RefusedAction};
use policy_engine::report::snapshot::PrimitiveStatus;

use super::state::{Resource, Shortfall};
use crate::Severity::Warning;
use crate::{Code, Finding};

/// A DC of an older release does not remove those of its predecessor, so they are skipped.
pub(super) fn read(cib: &Document) -> Vec<RefusedAction> {
    let all = cib.root().child("status").into_iter().flat_map(|it| it.children_named(ELEMENT));
    all.filter(|element| element.attribute("dc") == cib.root().attribute("dc-uuid"))
        .filter_map(|element| RefusedAction::decode(element.attribute("record")?))
        .collect()
}

/// A refusal is listed until the action has completed, but is over once the action is in flight.
fn blocks(refused: &RefusedAction, resource: &Resource<'_>) -> bool {
    let is_named =
        |one: &&PrimitiveStatus| [&one.shown_id, &one.facts.id].contains(&&refused.resource);
    let is_in_flight = |one: &PrimitiveStatus| {
        matches!(one.role, "Starting" | "Promoting" | "Migrating")
            && one.nodes.iter().any(|(node, ..)| *node == refused.node)
    };
    let mut own = resource.wanted().filter(is_named).peekable();
    own.peek().is_some() && !own.any(is_in_flight)
}

pub(super) fn finding(
    all: &[RefusedAction],
    resource: &Resource<'_>,
    program: &str,
) -> Option<Finding> {
    let refused = all.iter().find(|refused| blocks(refused, resource))?;
    let (severity, code, state) = match resource.shortfall() {
        Some(Shortfall { severity, code, state, .. }) => (severity.max(Warning), code, state),
        None => (Warning, Code::Transition, "has a refused action".to_owned()),
    };
    let (id, (advice, command)) = (&resource.facts.id, refused.remedy(program));
    let (title, reason) = (format!("Resource {id} {state}"), format!("The {refused}."));
    Some(Finding::new(severity, code, id, title, reason).fix(advice, &command))
}
