//! Compares the recorded operations of active resources with the configuration.

use super::digest::{self, Verdict};
use super::entry::Entry;
use super::window::Window;
use super::{sort, status};
use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, DeferredCheck};
use crate::model::duration::duration_text;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::{Level, Notes};
use cib_model::document::Name;
use cib_model::elements::NodeState;
use cib_model::{Element, Score};
use foldhash::{HashMap, HashMapExt};
use std::collections::BTreeSet;

/// A difference between what history records of a resource on a node and its configuration.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Redefinition<'d> {
    pub resource: ResourceId,
    pub node: NodeId,
    /// The `lrm_resource` or `lrm_rsc_op` element that differs from the current configuration.
    pub element: Element<'d>,
    pub remedy: Remedy,
}

/// The action that a [`Redefinition`] requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// The resource's history must be deleted, because the resource was removed from the configuration or its agent
    /// changed.
    CleanUp,
    /// The active resource must be restarted, because its agent changed.
    Replace,
    /// The recurring operation must be cancelled, for this reason.
    Cancel(&'static str),
    /// The recorded operation has to be done again.
    Repeat,
    /// The recurring operation must be rescheduled.
    Reschedule,
    /// The agent must reload the changed parameters. `start_pending` is true if the resource's start is still pending,
    /// which prevents a reload.
    Reload { start_pending: bool },
    /// The recorded failures belong to an old definition and must be cleared. Holds the reason for the summary.
    ClearFailures(&'static str),
}

/// Lists the redefinitions that are known before placement.
pub(in crate::cluster) fn find(cluster: &mut Cluster<'_>) {
    let digests = std::mem::take(&mut cluster.history.digests);
    let mut comparison = Comparison::new(&*cluster, digests);
    for (node, lrm_resource, r) in work_list(cluster) {
        comparison.resource(r, node, lrm_resource);
    }
    let Comparison { found, deferred, replaced, notes, .. } = comparison;
    for r in replaced {
        cluster.resource_mut(r).flags.start_pending = true;
    }
    cluster.redefinitions = found;
    cluster.deferred_checks.extend(deferred);

    cluster.notes.extend(&notes);
}

/// Detects parameter changes of bundle connections that use their host's address. That address is known only after
/// placement, so these connections are checked last.
pub fn of_connections<'d>(placed: &impl Situation<'d>, notes: &mut Notes) -> Vec<Redefinition<'d>> {
    let mut comparison = Comparison::new(placed, digest::Cache::default());
    for &DeferredCheck { resource, node, element, active } in &placed.cluster().deferred_checks {
        let entry = Entry::read(element);
        if active {
            comparison.operation(resource, node, &entry);
        } else if !matches!(
            comparison.verdict(resource, node, &entry),
            Verdict::Match | Verdict::Unknown
        ) {
            let remedy = Remedy::ClearFailures("resource parameters have changed");
            comparison.add(resource, node, element, remedy);
        }
    }
    notes.extend(&comparison.notes);
    comparison.found
}

/// The recorded resources to compare, with their nodes and the resources in the configuration, in
/// order.
fn work_list<'d>(cluster: &Cluster<'d>) -> Vec<(NodeId, Element<'d>, ResourceId)> {
    let mut states: HashMap<&str, Element<'d>> = HashMap::new();
    for state in status::node_states(cluster.document) {
        if let Some(name) = NodeState(state).uname().text() {
            states.entry(name).or_insert(state);
        }
    }
    let mut recorded = Vec::new();
    for node in &cluster.node_order {
        let n = cluster.node(*node);
        if !n.maintenance && !n.presence().available() {
            continue;
        }
        let Some(state) = states.get(&*n.name) else { continue };
        let resources = status::lrm_resources(*state);
        recorded.extend(resources.filter(|r| r.children().next().is_some()).map(|r| (*node, r)));
    }
    if recorded.is_empty() {
        return Vec::new();
    }
    let mut named: HashMap<&str, Vec<ResourceId>> = HashMap::new();
    for top in &cluster.order {
        for r in cluster.leaves(*top) {
            let resource = cluster.resource(r);
            named.entry(&resource.id).or_default().push(r);
            if let Some(id) = resource.history_id.as_deref().filter(|id| *id != &*resource.id) {
                named.entry(id).or_default().push(r);
            }
        }
    }
    let mut out = Vec::new();
    for (node, lrm_resource) in recorded {
        let Some(id) = lrm_resource.xml_id() else { continue };
        let found = named.get(id).map_or(&[][..], Vec::as_slice);
        out.extend(found.iter().rev().map(|r| (node, lrm_resource, *r)));
    }
    out
}

/// How the agent differs from the recorded one, for the log.
pub(super) fn agent_change(
    cluster: &Cluster<'_>,
    r: ResourceId,
    lrm_resource: Element<'_>,
) -> Option<String> {
    let resource = cluster.resource(r);
    let parts = [
        ("type", Name::TYPE, Some(resource.agent)),
        ("class", Name::CLASS, Some(resource.class)),
        ("provider", Name::PROVIDER, resource.provider),
    ];
    parts.into_iter().find_map(|(word, name, now)| {
        let old = lrm_resource.value(name).filter(|v| !v.is_empty());
        let now = now.filter(|v| !v.is_empty());
        (old != now).then(|| {
            format!("{word} changed from '{}' to '{}'", old.unwrap_or(""), now.unwrap_or(""))
        })
    })
}

struct Comparison<'s, 'd, S> {
    at: &'s S,
    digests: digest::Cache<'d>,
    found: Vec<Redefinition<'d>>,
    deferred: Vec<DeferredCheck<'d>>,
    /// Resources that are started anew with another agent.
    replaced: BTreeSet<ResourceId>,
    notes: Notes,
}

impl<'s, 'd, S: Situation<'d>> Comparison<'s, 'd, S> {
    fn new(at: &'s S, digests: digest::Cache<'d>) -> Self {
        Comparison {
            at,
            digests,
            found: Vec::new(),
            deferred: Vec::new(),
            replaced: BTreeSet::new(),
            notes: Notes::default(),
        }
    }

    fn add(&mut self, resource: ResourceId, node: NodeId, element: Element<'d>, remedy: Remedy) {
        self.found.push(Redefinition { resource, node, element, remedy });
    }

    fn verdict(&mut self, r: ResourceId, node: NodeId, entry: &Entry<'d>) -> Verdict {
        self.digests.compare(self.at, r, node, entry, &mut self.notes)
    }

    fn resource(&mut self, r: ResourceId, node: NodeId, lrm_resource: Element<'d>) {
        let cluster = self.at.cluster();
        let resource = cluster.resource(r);
        if resource.flags.removed {
            let top = cluster.resource(cluster.top(r));
            if !top.is_clone() || top.flags.unique {
                self.add(r, node, lrm_resource, Remedy::CleanUp);
            }
            return;
        }
        let active = resource.active_on.contains(&node);
        // A live node keeps the history of the agent that runs. A restart that cannot happen would then be scheduled
        // again and again, and block the promotion of the clone's other instances.
        let must_wait = cluster.switches.live && active && !self.at.is_managed(r);
        if let Some(change) = agent_change(cluster, r, lrm_resource).filter(|_| !must_wait) {
            if active {
                let (id, name) = (&resource.id, &cluster.node(node).name);
                let text = format!("Forcing restart of {id} on {name} because {change}");
                self.notes.message(Level::Notice, text);
                self.replaced.insert(r);
                self.add(r, node, lrm_resource, Remedy::Replace);
            }
            self.add(r, node, lrm_resource, Remedy::CleanUp);
        }
        if active {
            self.entries(r, node, lrm_resource);
        }
    }

    /// Compares what was done since the last start.
    fn entries(&mut self, r: ResourceId, node: NodeId, lrm_resource: Element<'d>) {
        let sorted = sort::sorted(Entry::all(lrm_resource));
        let window = Window::of(&sorted);
        if window.is_closed() {
            return;
        }
        let resource = self.at.resource(r);
        let maintenance = resource.flags.maintenance || self.at.node(node).maintenance;
        for entry in &sorted[window.start.unwrap_or(0)..] {
            let (recurring, element) = (entry.interval_ms > 0, entry.element);
            if recurring && maintenance {
                self.add(r, node, element, Remedy::Cancel("maintenance mode"));
            } else if recurring
                || matches!(entry.task, "monitor" | "start" | "promote" | "migrate_from")
            {
                if resource.address_from_host {
                    self.deferred.push(DeferredCheck { resource: r, node, element, active: true });
                } else {
                    self.operation(r, node, entry);
                }
            }
        }
    }

    /// Compares a recorded operation with its definition.
    fn operation(&mut self, r: ResourceId, node: NodeId, entry: &Entry<'d>) {
        let cluster = self.at.cluster();
        let recurring = entry.interval_ms > 0;
        if recurring && cluster.operation(r, entry.task, entry.interval_ms, false).is_none() {
            if cluster.options.cancel_removed_actions {
                self.add(r, node, entry.element, Remedy::Cancel("removed"));
            }
        } else {
            let start_pending =
                cluster.resource(r).flags.start_pending || self.replaced.contains(&r);
            let remedy = match self.verdict(r, node, entry) {
                Verdict::Match => {
                    if recurring
                        && self.digests.is_monitor_outdated(
                            self.at,
                            r,
                            node,
                            entry,
                            &mut self.notes,
                        )
                    {
                        self.add(r, node, entry.element, Remedy::Reschedule);
                    }
                    return;
                }
                _ if self.is_masked(r, node, entry) => return,
                Verdict::Restart => Remedy::Repeat,
                _ if recurring => Remedy::Reschedule,
                _ if entry.restart_digest().is_some() => Remedy::Reload { start_pending },
                _ => Remedy::Repeat,
            };
            self.add(r, node, entry.element, remedy);
        }
        if cluster.fail_count(r, node, None).count != Score::ZERO {
            self.add(r, node, entry.element, Remedy::ClearFailures("action definition changed"));
        }
    }

    /// Do only private parameters differ, in an input where they may be masked?
    fn is_masked(&mut self, r: ResourceId, node: NodeId, entry: &Entry<'d>) -> bool {
        let masked = self.at.cluster().switches.sanitized
            && self.digests.only_secrets_changed(self.at, r, node, entry, &mut self.notes);
        if masked {
            let text = format!(
                "Only 'private' parameters to {}-interval {} for {} on {} changed: {}",
                duration_text(entry.interval_ms),
                entry.task,
                self.at.resource(r).id,
                self.at.node(node).name,
                entry.magic().unwrap_or("")
            );
            self.notes.message(Level::Info, text.clone());
            self.notes.remarks.push(text);
        }
        masked
    }
}
