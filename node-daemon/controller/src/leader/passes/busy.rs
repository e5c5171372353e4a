//! Leaves out the actions that could conflict with those of an overtaken transition. The scheduler does not order its
//! actions after pending ones.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::{Document, Element};
use policy_engine::transition::executor::INFINITY;
use policy_engine::transition::{ActionKind, GraphAction, Synapse, Transition};

use super::precautions::with_followers;
use crate::leader::run::{base, node, task};
use crate::task::Task;

/// The unfinished work of the overtaken transitions.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::leader) struct Busy {
    resources: BTreeSet<String>,
    /// Resources that only have to stay as they are: connections to remote nodes, and clones that await a notification
    /// of a stop.
    in_use: BTreeSet<String>,
    /// Recurring operations that await their first result. Like their later runs, they hold nothing back.
    monitors: BTreeSet<Monitor>,
}

/// The resource, the node and the interval in milliseconds.
type Monitor = (String, String, u128);

impl Busy {
    pub fn new<'a>(
        in_flight: impl Iterator<Item = &'a GraphAction>,
        upcoming: impl Iterator<Item = &'a GraphAction>,
    ) -> Busy {
        let mut busy = Busy::default();
        for (action, runs) in in_flight.map(|it| (it, true)).chain(upcoming.map(|it| (it, false))) {
            busy.in_use.extend(remote_node(action).map(str::to_owned));
            match monitor(action) {
                Some(monitor) if runs => _ = busy.monitors.insert(monitor),
                _ if !runs && notifies_of(action) == "stop" => {
                    busy.in_use.extend(base(action).map(str::to_owned))
                }
                _ => busy.resources.extend(subject(action).map(str::to_owned)),
            }
        }
        busy
    }
}

fn monitor(action: &GraphAction) -> Option<Monitor> {
    let (resource, node, interval) = (base(action)?, node(&action.head)?, action.interval());
    (task(action) == Task::Monitor && !interval.is_zero())
        .then(|| (resource.to_owned(), node.to_owned(), interval.as_millis()))
}

/// The resource of an action, or the guest node that it records as fenced.
fn subject(action: &GraphAction) -> Option<&str> {
    match action.head.kind {
        ActionKind::Pseudo => node(&action.head).filter(|_| task(action) == Task::Fence),
        _ => base(action),
    }
}

fn remote_node(action: &GraphAction) -> Option<&str> {
    node(&action.head).filter(|_| action.head.router_node.is_some() && action.resource.is_some())
}

fn notifies_of(action: &GraphAction) -> &str {
    action.attributes.get("CRM_meta_notify_operation").unwrap_or_default()
}

fn stops(action: &GraphAction) -> bool {
    matches!(task(action), Task::Stop | Task::Demote | Task::MigrateTo | Task::MigrateFrom)
}

fn changes_role(action: &GraphAction) -> bool {
    stops(action) || matches!(task(action), Task::Start | Task::Promote)
}

type Edges = BTreeMap<String, Vec<String>>;

/// The dependencies between resources. The parts of a group, clone, bundle or guest all depend on each other.
#[derive(Debug, Default)]
pub(super) struct Dependencies {
    dependents: Edges,
    prerequisites: Edges,
    bundles: Vec<String>,
    clones: BTreeSet<String>,
}

impl Dependencies {
    pub fn read(cib: &Document) -> Dependencies {
        let section = |name| {
            let section = cib.root().child("configuration").and_then(|it| it.child(name));
            section.into_iter().flat_map(Element::children)
        };
        let mut graph = Dependencies::default();
        // Tags and templates link their resources only through constraints.
        let mut used = BTreeSet::new();
        for constraint in
            section("constraints").filter(|it| matches!(it.name(), "rsc_order" | "rsc_colocation"))
        {
            let ids = || constraint.descendants().flat_map(references);
            used.extend(ids());
            match direction(constraint) {
                Some((prerequisite, dependent)) => graph.add(prerequisite, dependent),
                None => graph.add_mutual(ids()),
            }
        }
        let tags = section("tags").filter(|tag| tag.xml_id().is_some_and(|id| used.contains(id)));
        for top in tags.chain(section("resources")) {
            let templates = top.descendants().filter_map(|it| it.attribute("template"));
            let ids = top.descendants().flat_map(references);
            graph.add_mutual(ids.chain(templates.filter(|id| used.contains(id))));
            graph.clones.extend(top.xml_id().filter(|_| top.name() == "clone").map(Into::into));
            graph.bundles.extend(top.xml_id().filter(|_| top.name() == "bundle").map(Into::into));
        }
        graph
    }

    fn add(&mut self, prerequisite: &str, dependent: &str) {
        self.dependents.entry(prerequisite.to_owned()).or_default().push(dependent.to_owned());
        self.prerequisites.entry(dependent.to_owned()).or_default().push(prerequisite.to_owned());
    }

    fn add_mutual<'i>(&mut self, mut ids: impl Iterator<Item = &'i str>) {
        let Some(first) = ids.next() else { return };
        for id in ids {
            self.add(first, id);
            self.add(id, first);
        }
    }

    /// The ids of a bundle's containers, addresses and connections begin with its own.
    fn with_bundles<'i>(&'i self, id: &'i str) -> impl Iterator<Item = &'i str> {
        self.bundles
            .iter()
            .map(String::as_str)
            .filter(move |bundle| id.starts_with(bundle))
            .chain([id])
    }

    fn reachable<'i>(
        &'i self,
        edges: &'i Edges,
        from: impl Iterator<Item = &'i str>,
    ) -> BTreeSet<&'i str> {
        let mut open: Vec<&str> = from.flat_map(|id| self.with_bundles(id)).collect();
        let mut found = BTreeSet::new();
        while let Some(id) = open.pop() {
            if found.insert(id) {
                open.extend(edges.get(id).into_iter().flatten().map(String::as_str));
            }
        }
        found
    }

    /// A clone that only loses instances to fencing need not wait for the stops of its dependents. If one of those is
    /// held back, the clone would miss its post-notification.
    fn detach_unchanged_clones(&self, transition: &mut Transition) {
        let actions = transition.synapses().iter().map(|step| &step.action);
        let changing = self
            .reachable(&self.dependents, actions.filter(|it| changes_role(it)).filter_map(base));
        let unchanged = self.clones.iter().filter(|id| !changing.contains(id.as_str()));
        let keys: BTreeSet<_> = unchanged.map(|id| format!("{id}_stop_0")).collect();
        for step in transition.synapses_mut() {
            if keys.contains(&*step.action.head.operation_key) {
                step.inputs.retain(|input| !matches!(&*input.operation, "stop" | "stopped"));
            }
        }
    }

    /// Holds back the busy resources and their dependents. A prerequisite is held back, with its other dependents, only
    /// if it changes its role: that would affect the busy resource, or skip its restart.
    pub fn omit(&self, busy: &Busy, mut transition: Transition) -> Transition {
        self.detach_unchanged_clones(&mut transition);
        let actions = || transition.synapses().iter().map(|step| &step.action);
        let fences = actions().any(|action| task(action) == Task::Fence);
        let real_stops: BTreeSet<_> =
            actions().filter(|it| stops(it)).map(|it| (base(it), &*it.head.operation)).collect();
        // No later transition would notify a clone of the instances that fencing demotes and stops.
        let reports_fencing = |action: &GraphAction| {
            let operation = notifies_of(action);
            fences
                && matches!(operation, "demote" | "stop")
                && !real_stops.contains(&(base(action), operation))
        };
        let is_in = |ids: &BTreeSet<&str>, id: Option<&str>| {
            id.is_some_and(|id| self.with_bundles(id).any(|id| ids.contains(id)))
        };
        let mut roots: BTreeSet<&str> = busy.resources.iter().map(String::as_str).collect();
        let (held, omitted) = loop {
            let held = self.reachable(&self.dependents, roots.iter().copied());
            let omitted =
                with_followers(&transition, |Synapse { action, .. }| match task(action) {
                    Task::ShutDown => true,
                    Task::Notify if reports_fencing(action) => false,
                    _ => {
                        is_in(&held, subject(action))
                            || is_in(&held, remote_node(action))
                            || monitor(action).is_some_and(|it| busy.monitors.contains(&it))
                    }
                });
            let is_omitted = |action: &GraphAction| omitted.contains(&action.head.id);
            let stopping = actions().filter(|it| stops(it) && is_omitted(it)).filter_map(subject);
            let in_use = busy.resources.iter().chain(&busy.in_use).map(String::as_str);
            let needed = self.reachable(&self.prerequisites, in_use.chain(stopping));
            // A resource is not stopped or notified for the sake of a start that has to wait.
            let waiting = actions()
                .filter(|it| changes_role(it) && (is_omitted(it) || is_in(&needed, subject(it))));
            let known = roots.len();
            roots.extend(waiting.filter_map(subject));
            if roots.len() == known {
                break (held, omitted);
            }
        };
        let steps = transition.synapses().iter().filter(|it| !omitted.contains(&it.action.head.id));
        let mut steps: Vec<Synapse> = steps.cloned().collect();
        // The remaining notifications wait for the slow action, and must survive the aborts until then.
        for step in steps.iter_mut().filter(|step| is_in(&held, base(&step.action))) {
            step.priority = INFINITY;
        }
        Transition::new(transition.attributes.clone(), steps)
    }
}

/// The prerequisite and the dependent of a constraint. `None` for resource sets, and where either may have to wait for
/// the other to make way.
fn direction(constraint: Element<'_>) -> Option<(&str, &str)> {
    let get = |name| constraint.attribute(name);
    let is_mutual = get("kind") == Some("Serialize")
        || get("score").is_some_and(|score| score.trim_start().starts_with('-'));
    get("first").zip(get("then")).or(get("with-rsc").zip(get("rsc"))).filter(|_| !is_mutual)
}

/// The resources and resource sets that an element is or names.
fn references(element: Element<'_>) -> impl Iterator<Item = &str> {
    let names: &[&str] = match (element.name(), element.attribute("name")) {
        ("rsc_order" | "rsc_colocation", _) => &["first", "then", "rsc", "with-rsc"],
        ("nvpair", Some("remote-node" | "container")) => &["value"],
        ("nvpair" | "op", _) => &[],
        ("resource_set", _) => &["id", "id-ref"],
        _ => &["id"],
    };
    names.iter().filter_map(move |name| element.attribute(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_orderings_and_colocations_link_separate_resources() {
        let cib = Document::parse(
            "<cib><configuration><resources>\
               <group id='g'><primitive id='ip'/><primitive id='web' template='t'/></group>\
               <primitive id='db'/><primitive id='other' template='t'/><bundle id='b'><primitive id='inner'/></bundle>\
               <primitive id='vm'><meta_attributes><nvpair name='remote-node' value='guest'/></meta_attributes></primitive>\
             </resources><constraints>\
               <rsc_order first='data' then='g'/><rsc_colocation><resource_set><resource_ref id='b'/>\
               <resource_ref id='vm'/></resource_set></rsc_colocation><rsc_location rsc='all'/>\
             </constraints><tags><tag id='data'><obj_ref id='db'/></tag>\
               <tag id='all'><obj_ref id='db'/><obj_ref id='other'/></tag></tags></configuration></cib>",
        )
        .unwrap();
        for (busy, expected) in [
            ("web", "g ip web"),
            ("db", "data db g ip web"),
            ("other", "other"),
            ("b-podman-0", "b b-podman-0 guest inner vm"),
        ] {
            let graph = Dependencies::read(&cib);
            let held = graph.reachable(&graph.dependents, [busy].into_iter());
            assert_eq!(Vec::from_iter(held).join(" "), expected);
        }
    }
}
