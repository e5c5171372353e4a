//! The settings that limit where, and for how long, a drill runs an agent.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::scalar::parse_timeout_ms;
use cib_model::{DateTime, Document, Element};
use policy_engine::{Options, plan};

use crate::scenario::subject;

const DEFAULT_FENCING_TIMEOUT: Duration = Duration::from_secs(60);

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

/// The timeout that a primitive or its template sets for an operation.
pub(crate) fn timeout(cib: &Document, id: &str, operation: &str) -> Option<Duration> {
    let resources = cib.root().child("configuration")?.child("resources")?;
    let find = |id: &str| resources.descendants().find(|it| it.xml_id() == Some(id));
    let primitive = find(id.split(':').next()?)?;
    let owners = [primitive].into_iter().chain(primitive.attribute("template").and_then(find));
    (owners.filter_map(|it| it.child("operations")).flat_map(Element::children))
        .filter(|it| it.attribute("name") == Some(operation))
        .find_map(|it| duration(it.attribute("timeout").or_else(|| value(it, "timeout"))?))
}

pub(crate) fn fencing_timeout(cib: &Document) -> Duration {
    let text = option(cib, "fencing-timeout").or_else(|| option(cib, "stonith-timeout"));
    text.and_then(duration).unwrap_or(DEFAULT_FENCING_TIMEOUT)
}

pub(crate) fn action_limit(cib: &Document) -> Option<usize> {
    option(cib, "node-action-limit")?.parse().ok().filter(|limit| *limit > 0)
}

fn option<'d>(cib: &'d Document, name: &str) -> Option<&'d str> {
    value(cib.root().child("configuration")?.child("crm_config")?, name)
}

fn value<'d>(owner: Element<'d>, name: &str) -> Option<&'d str> {
    owner.descendants().find(|pair| pair.attribute("name") == Some(name))?.attribute("value")
}

fn duration(text: &str) -> Option<Duration> {
    parse_timeout_ms(text).ok()?.try_into().ok().map(Duration::from_millis)
}
