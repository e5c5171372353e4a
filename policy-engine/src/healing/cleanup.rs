//! Which failures may be cleared, and the steps that clear them.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::Score;
use cib_model::records::{NoFailback, Records};
use cib_text::without_number;

use super::view::View;
use super::{Decision, Failure, Step, holds, per_node};
use crate::cluster::situation::Situation;
use crate::transition::ActionResource;

/// Primitives with nodes.
pub(super) type Places = BTreeSet<(String, String)>;

/// Failures stay until their recovery is complete, and where an administrator has chosen another reaction.
pub(super) fn is_clearable(view: &View<'_>, id: &str, node: &str) -> bool {
    let is_kept = view.entries_of(id).any(|failure| match failure.on_fail(&view.settings) {
        "stop" => true,
        _ if failure.node != node => false,
        "block" | "standby" | "ignore" => true,
        _ => matches!(failure.operation, "stop" | "migrate_to" | "migrate_from"),
    });
    !is_kept
        && view.online_node(node).is_some()
        && view
            .instances_on(id, node)
            .all(|instance| !instance.flags.failed && instance.flags.managed)
        && view
            .instances(id)
            .any(|instance| instance.flags.managed && instance.reconnect_interval_ms == 0)
}

/// Has the effect of a failed start.
pub fn ban(resource: &str, node: &str) -> Step {
    let name = format!("fail-count-{resource}#start_0");
    Step::SetAttribute { node: node.to_owned(), name, value: Some("INFINITY".to_owned()) }
}

pub(super) fn remove(failure: &Failure<'_>) -> Step {
    Step::RemoveFailure { resource: failure.resource.to_owned(), node: failure.node.to_owned() }
}

pub(super) fn clear(view: &View<'_>, id: &str, node: &str) -> Vec<Step> {
    let Some((_, failures)) = view.failures_of(id).find(|(on, _)| *on == node) else {
        return Vec::new();
    };
    // A history can hold the same failure under two ids.
    let entries = failures.entries.chunk_by(|one, next| one.resource == next.resource);
    let entries = entries.map(|same| remove(&same[0]));
    let counts = failures.attributes.iter().map(|count| Step::SetAttribute {
        node: node.to_owned(),
        name: count.name.to_owned(),
        value: None,
    });
    entries.chain(counts).collect()
}

/// Clears the failures of a primitive that needs no start.
pub(super) fn forget(view: &View<'_>, id: &str, node: &str) -> Vec<Step> {
    let mut steps = clear(view, id, node);
    steps.push(Step::Report(Decision::Forget { resource: id.to_owned(), node: node.to_owned() }));
    steps
}

/// Clears the infinite fail counts on the nodes where a primitive runs all the same, so that its next crash is not
/// treated as a failed start.
pub(super) fn outdated_bans(view: &View<'_>) -> Vec<Step> {
    let places = view.failures.iter().flat_map(|(id, nodes)| nodes.iter().map(move |it| (id, it)));
    let outdated = places.filter(|(id, (node, failures))| {
        let mut counts = failures.attributes.iter().filter(|it| it.name.starts_with("fail-count-"));
        counts.any(|count| Score::parse(count.value).is_ok_and(Score::is_infinity))
            && view.instances_on(id, node).any(|instance| view.runs(instance))
            // The instances of a globally unique clone have their own fail counts.
            && view.instances(id).all(|instance| !instance.flags.unique || view.runs(instance))
            && is_clearable(view, id, node)
    });
    outdated.flat_map(|(id, (node, _))| forget(view, id, node)).collect()
}

/// Has the scheduler probe these places, as far as nothing is active there. Except in the `allowed` ones, a ban by a hard
/// error becomes a fail count, because it would go with the history.
pub(super) fn probe(view: &View<'_>, places: &Places, allowed: &Places) -> Vec<Step> {
    let mut steps = Vec::new();
    if places.is_empty() {
        return steps;
    }
    for (node, history) in per_node(view.cib, "lrm_resource") {
        let text = |name| history.attribute(name).unwrap_or_default().to_owned();
        let name = text("id");
        let (id, place) =
            (without_number(&name), (without_number(&name).to_owned(), node.to_owned()));
        if !places.contains(&place)
            || view
                .instances_on(id, node)
                .any(|instance| !instance.flags.unique || *instance.id == *name)
            || !is_clearable(view, id, node)
        {
            continue;
        }
        if !allowed.contains(&place)
            && view.entries_of(id).any(|failure| failure.node == node && failure.is_hard)
        {
            steps.push(ban(&name, node));
        }
        let provider = history.attribute("provider").map(str::to_owned);
        let resource = ActionResource {
            id: name,
            long_id: None,
            class: text("class"),
            provider,
            agent: text("type"),
        };
        steps.push(Step::Probe { resource, node: node.to_owned() });
    }
    steps
}

/// The stopped primitives without a failure that may be waiting for this one: through any constraint, or for a node
/// attribute that its agent sets.
fn may_follow<'c>(view: &View<'c>, id: &str) -> impl Iterator<Item = &'c str> {
    let cluster = view.cluster;
    let conditional = cluster.locations.iter().filter(|location| {
        cluster.lookups.location(&location.id).is_some() && !cluster.is_fixed(location)
    });
    let leaves = conditional.flat_map(|location| cluster.leaves(location.resource));
    leaves.map(|leaf| &*cluster.resource(leaf).base_id).chain(view.related(id)).filter(|other| {
        view.is_exclusive(other)
            && !view.failures.contains_key(other)
            && !view.is_disabled(other)
            && view.instances(other).all(|part| part.active_on.is_empty())
    })
}

/// What one or more retries change.
#[derive(Default)]
pub(super) struct Cleanup {
    /// Their failures are cleared.
    pub allowed: Places,
    pub probed: Places,
    pub holds: Vec<NoFailback>,
}

impl Cleanup {
    pub fn add(&mut self, other: &Cleanup) {
        self.allowed.extend(other.allowed.iter().cloned());
        self.probed.extend(other.probed.iter().cloned());
        self.holds.extend(other.holds.iter().cloned());
    }

    pub fn steps(&self, view: &View<'_>) -> Vec<Step> {
        let mut steps = probe(view, &self.probed, &self.allowed);
        if !self.holds.is_empty() {
            let all = holds::current(view).into_iter().chain(self.holds.iter().cloned());
            let latest =
                BTreeMap::from_iter(all.map(|it| ((it.resource.clone(), it.node.clone()), it)));
            steps.push(Step::Record(Records::of(latest.into_values())));
        }
        steps.extend(self.allowed.iter().flat_map(|(id, node)| clear(view, id, node)));
        steps
    }
}

/// Allows a primitive on these nodes again. The primitives that start or move with it are included, unless they serve.
pub(super) fn retry<'c>(view: &View<'c>, id: &'c str, nodes: &[&str]) -> Cleanup {
    let (mut allowed, mut probed, own) =
        (Places::new(), Places::new(), view.dependencies.dependents(id));
    for member in
        view.dependencies.moved_with(id).into_iter().filter(|member| !view.is_disabled(member))
    {
        let place = |node: &str| (member.to_owned(), node.to_owned());
        if view.serves(member)
            && (!own.contains(member) || view.instances(member).all(|part| view.runs(part)))
        {
            continue;
        }
        // A dependent that is broken too must not ride on this retry to nodes that would disturb others.
        if member == id || !view.serves(member) && !view.is_tied(member) {
            let clearable = nodes.iter().filter(|node| is_clearable(view, member, node));
            allowed.extend(clearable.map(|node| place(node)));
        }
        let may_run_twice =
            view.serves(member) && view.instances(member).all(|instance| !instance.flags.unique);
        let all = view.cluster.nodes.iter().map(|node| &*node.name);
        probed.extend(all.filter(|node| !may_run_twice || nodes.contains(node)).map(place));
    }
    for other in may_follow(view, id) {
        probed.extend(
            view.cluster.nodes.iter().map(|node| (other.to_owned(), node.name.to_string())),
        );
    }
    Cleanup { allowed, probed, holds: holds::for_retry(view, id, nodes) }
}
