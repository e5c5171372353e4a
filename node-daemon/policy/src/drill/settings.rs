//! The settings that limit where, and for how long, a drill runs an agent.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::settings::{ClusterOption, MetaAttribute, Settings};
use cib_model::{DateTime, Document};
use policy_engine::{Options, plan};

use crate::drill::scenario::subject;

/// The pairs of resource and node that `resource-discovery` allows: the probes of a cluster without history.
pub(crate) fn discoverable(cib: &Document, now: DateTime) -> BTreeSet<(String, String)> {
    let mut blank = cib.clone();
    let histories = blank.root().descendants().filter(|it| it.name() == "lrm_resources");
    for history in Vec::from_iter(histories.map(|it| it.id())) {
        blank.remove_children(history);
    }
    let transition = plan(&blank, now, &Options::default()).transition;
    let actions = transition.synapses().iter().map(|synapse| &synapse.action);
    let probes = actions.filter(|it| it.head.operation == "monitor" && it.interval().is_zero());
    probes.filter_map(subject).map(|(id, node)| (id.to_owned(), node.to_owned())).collect()
}

/// The timeout of an operation that a primitive or its template defines.
pub(crate) fn timeout(settings: &Settings<'_>, id: &str, operation: &str) -> Option<Duration> {
    let mut defined = settings.operations(id).into_iter().filter(|(name, _)| *name == operation);
    defined.find_map(|(name, interval)| {
        settings.operation(id, name, interval).time(MetaAttribute::Timeout)
    })
}

pub(crate) fn action_limit(settings: &Settings<'_>) -> Option<usize> {
    settings
        .options()
        .number(ClusterOption::NodeActionLimit)?
        .value()
        .try_into()
        .ok()
        .filter(|limit| *limit > 0)
}
