//! Ends failures together with the definition that caused them. The scheduler does that only for new parameters.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::settings::{MetaAttribute, Settings};
use cib_model::{DateTime, Document};
use policy_engine::healing::failure_attributes;
use policy_engine::status::{NodeState, Status};
use policy_engine::trial::without_failures;

/// The failures that a change clears.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retry {
    /// None, for a store that cannot clear them.
    Never,
    /// Those of the resources whose agent, parameters, health check or operations change.
    Redefined,
    /// Also those of the resources that run nowhere, because a rollback cannot know which change has broken them.
    RedefinedOrDown,
}

/// The fail counts and failure times, by primitive and node.
pub(crate) type Failures = BTreeMap<(String, String), BTreeSet<String>>;

/// The failures that a cleanup may clear. The history of a blocked or unmanaged resource must stay.
pub(crate) fn clearable(cib: &Document, status: &Status) -> Failures {
    let mut found = Failures::new();
    for attribute in failure_attributes(cib) {
        let parts = status.resource(attribute.primitive);
        if parts.is_some_and(|parts| {
            parts.instances().all(|part| part.managed && !part.blocked && !part.removed)
        }) && status.node(attribute.node).is_some_and(|node| node.state == NodeState::Online)
        {
            let place = (attribute.primitive.to_owned(), attribute.node.to_owned());
            found
                .entry(place)
                .or_default()
                .insert(format!("{}={}", attribute.name, attribute.value));
        }
    }
    found
}

/// All that decides how a primitive's agent is called on a node.
fn definition<'d>(settings: &Settings<'d>, id: &str, node: &str) -> impl PartialEq + use<'d> {
    let implied =
        ["start", "stop", "promote", "demote", "monitor"].map(|name| (name, Duration::ZERO));
    let timeouts = settings.operations(id).into_iter().chain(implied).map(|(name, interval)| {
        (name, interval, settings.operation(id, name, interval).time(MetaAttribute::Timeout))
    });
    (
        settings.agent(id),
        settings.meta(id).text(MetaAttribute::HealthCheck),
        BTreeSet::from_iter(settings.parameters(id, Some(node)).iter()),
        BTreeSet::from_iter(timeouts),
    )
}

fn waits_for_operator(settings: &Settings<'_>, id: &str) -> bool {
    let mut operations = settings.operations(id).into_iter();
    operations.any(|(name, interval)| {
        settings.operation(id, name, interval).text(MetaAttribute::OnFail) == Some("stop")
    })
}

impl Retry {
    /// The failures of `before` to clear, of those that are left in `after`, the predicted result of the change.
    pub(crate) fn select(self, before: &Document, after: &Document, now: DateTime) -> Failures {
        if self == Retry::Never || failure_attributes(before).next().is_none() {
            return Failures::new();
        }
        let status = Status::of_current(after, now);
        let [old, new] = [before, after].map(|cib| Settings::at(cib, now));
        let (mut selected, left) = (clearable(before, &status), clearable(after, &status));
        selected.retain(|place @ (id, node), _| {
            let is_down = || {
                status
                    .resource(id)
                    .is_some_and(|parts| parts.instances().all(|part| !part.is_running()))
            };
            left.contains_key(place)
                && (definition(&old, id, node) != definition(&new, id, node)
                    || self == Retry::RedefinedOrDown && is_down() && !waits_for_operator(&new, id))
        });
        selected
    }
}

/// The CIB after a cleanup whose probes find nothing new.
pub(crate) fn cleared(cib: &Document, selected: &Failures) -> Document {
    without_failures(cib, |id, node| selected.contains_key(&(id.to_owned(), node.to_owned())))
}
