//! Actions that the start gate refuses, as the DC lists them in the CIB.

use cib_model::Document;
use cluster_incident::refusal::{ELEMENT, RefusedAction};
use policy_engine::status::{Action, Instance, Resource};

use super::state::{Shortfall, shortfall, wanted};
use crate::health::Severity::Warning;
use crate::health::{Code, Finding};

/// Skips those of a former DC, which are out of date.
pub(super) fn read(cib: &Document) -> Vec<RefusedAction> {
    let all = cib.root().child("status").into_iter().flat_map(|it| it.children_named(ELEMENT));
    all.filter(|element| element.attribute("dc") == cib.root().attribute("dc-uuid"))
        .filter_map(|element| RefusedAction::decode(element.attribute("record")?))
        .collect()
}

/// A refusal is listed until the action has completed, but is over once the action is in flight.
fn blocks(refused: &RefusedAction, resource: &Resource) -> bool {
    let is_named = |one: &&Instance| [one.name(), &one.id].contains(&&*refused.resource);
    let is_in_flight = |one: &Instance| {
        matches!(one.pending, Some(Action::Start | Action::Promote | Action::Migrate))
            && one.nodes.contains(&refused.node)
    };
    let mut own = wanted(resource).filter(is_named).peekable();
    own.peek().is_some() && !own.any(is_in_flight)
}

pub(super) fn finding(
    all: &[RefusedAction],
    resource: &Resource,
    program: &str,
) -> Option<Finding> {
    let refused = all.iter().find(|refused| blocks(refused, resource))?;
    let (severity, code, state) = match shortfall(resource) {
        Some(Shortfall { severity, code, state, .. }) => (severity.max(Warning), code, state),
        None => (Warning, Code::Transition, "has a refused action".to_owned()),
    };
    let (id, (advice, command)) = (&resource.id, refused.remedy(program));
    let (title, reason) = (format!("Resource {id} {state}"), format!("The {refused}."));
    Some(Finding::new(severity, code, id, title, reason).fix(advice, &command))
}
