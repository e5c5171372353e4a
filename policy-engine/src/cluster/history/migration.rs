//! Recorded live migrations: complete, in progress, or failed.
//!
//! A complete migration has a `migrate_to` on the source, a `migrate_from` on the target and a stop on the source. If
//! one is missing, the other node's history shows how far the migration got.

use super::entry::{Entry, rc, status};
use super::state::Reading;
use super::{active, sort, status as document};
use crate::cluster::Cluster;
use crate::cluster::resource::Migration;
use crate::model::ids::NodeId;
use crate::model::notes::Level;
use crate::model::role::Role;
use std::cmp::Ordering;

/// Source and target of a migration, by name.
#[derive(Debug, Clone, Copy)]
struct Ends<'d> {
    source: &'d str,
    target: &'d str,
}

impl<'d> Ends<'d> {
    /// Reads both names. The entry is invalid if its own side does not have the name of its node.
    fn read(cluster: &mut Cluster<'d>, reading: &Reading<'d>, entry: &Entry<'d>) -> Option<Self> {
        let ends = entry.migrate_source().zip(entry.migrate_target());
        let own = |(source, target)| if entry.task == "migrate_to" { source } else { target };
        let name = &cluster.node(reading.node).name;
        match ends {
            Some(pair) if own(pair).eq_ignore_ascii_case(name) => {
                Some(Ends { source: pair.0, target: pair.1 })
            }
            _ => {
                let text = format!(
                    "Ignoring resource history entry {} (line {}): migrate_source and \
                     migrate_target must be set and one of them name {name}",
                    entry.id,
                    entry.element.line()
                );
                cluster.message(Level::Error, text);
                None
            }
        }
    }
}

/// Looks into the resource's history on other nodes, by node name and by the resource's own id.
struct Past<'c, 'd> {
    cluster: &'c Cluster<'d>,
    resource: &'c str,
}

impl<'d> Past<'_, 'd> {
    fn entries(&self, node: &str) -> Vec<Entry<'d>> {
        document::find_entries(self.cluster.document, node, self.resource)
    }

    /// The only entry that matches. If there are several, none counts.
    fn only(&self, node: &str, fits: impl Fn(&Entry<'d>) -> bool) -> Option<Entry<'d>> {
        let mut found = self.entries(node).into_iter().filter(fits);
        let first = found.next()?;
        found.next().is_none().then_some(first)
    }

    fn migrate_from(&self, ends: Ends<'d>) -> Option<Entry<'d>> {
        self.only(ends.target, |e| {
            e.task == "migrate_from" && e.migrate_source() == Some(ends.source)
        })
    }

    fn migrate_to(&self, ends: Ends<'d>) -> Option<Entry<'d>> {
        self.only(ends.source, |e| {
            e.task == "migrate_to" && e.migrate_target() == Some(ends.target)
        })
    }

    /// Has the node an entry for a start, stop or migration that is newer?
    fn has_newer_operation(&self, node: &str, than: &Entry<'d>) -> bool {
        let document = self.cluster.document;
        document::find(document, node, self.resource).len() == 1
            && self.entries(node).iter().any(|e| {
                matches!(e.task, "start" | "stop" | "migrate_to" | "migrate_from")
                    && e.element != than.element
                    && sort::compare(e, than) == Ordering::Greater
            })
    }

    /// Has the node a newer monitor which found that the resource is not running?
    fn is_known_stopped(&self, node: &str, than: &Entry<'d>) -> bool {
        self.only(node, |e| e.task == "monitor").is_some_and(|e| {
            e.rc == Some(rc::NOT_RUNNING)
                && e.status == Some(status::DONE)
                && sort::compare(&e, than) == Ordering::Greater
        })
    }

    fn is_unknown(&self, node: &str) -> bool {
        !self.entries(node).iter().any(|e| e.rc_text().is_some_and(|rc| rc != "193"))
    }

    /// Has the node any entry that is newer than the migration and shows its state?
    fn has_newer_state(
        &self,
        node: &str,
        to: Option<&Entry<'d>>,
        from: Option<&Entry<'d>>,
    ) -> bool {
        let mut than = from.or(to);
        if let (Some(to), Some(from)) = (to, from)
            && from.migrate_source() == Some(node)
        {
            than = Some(to);
        }
        than.is_some_and(|t| self.has_newer_operation(node, t) || self.is_known_stopped(node, t))
    }
}

fn past<'c, 'd>(cluster: &'c Cluster<'d>, reading: &Reading<'_>) -> Past<'c, 'd> {
    Past { cluster, resource: &cluster.resource(reading.resource).id }
}

fn online(cluster: &Cluster<'_>, node: Option<NodeId>) -> Option<NodeId> {
    node.filter(|n| cluster.node(*n).online)
}

/// Marks the resource as failed and excludes a migration.
fn fail_for_good(cluster: &mut Cluster<'_>, reading: &Reading<'_>) {
    let flags = &mut cluster.resource_mut(reading.resource).flags;
    flags.fail(true);
    flags.migratable = false;
}

/// Handles a `migrate_to` that succeeded on the source.
pub(super) fn to_succeeded<'d>(
    cluster: &mut Cluster<'d>,
    reading: &Reading<'d>,
    entry: &Entry<'d>,
) {
    let Some(ends) = Ends::read(cluster, reading, entry) else { return };
    let (r, here) = (reading.resource, reading.node);
    let past = past(cluster, reading);
    let source_newer = past.has_newer_operation(ends.source, entry);
    let from = past.migrate_from(ends);
    if from.is_some() && source_newer {
        return;
    }
    let target_newer = past.has_newer_state(ends.target, Some(entry), from.as_ref());
    if source_newer && target_newer {
        return;
    }
    let target_unknown = past.is_unknown(ends.target);
    if from.is_some_and(|f| f.succeeded()) {
        let resource = cluster.resource_mut(r);
        resource.current_role = Role::Stopped;
        resource.dangling_sources.insert(0, here);
        return;
    }
    cluster.resource_mut(r).current_role = Role::Started;
    let target_node = cluster.find_node(None, Some(ends.target));
    let target = online(cluster, target_node);
    let active_target = target.filter(|_| !target_newer);
    if from.is_some_and(|f| f.status != Some(status::PENDING)) {
        match active_target {
            Some(target) => active::add(cluster, r, target, true),
            None => fail_for_good(cluster, reading),
        }
        return;
    }
    if target.is_some() && target_unknown {
        return;
    }
    if let Some(target) = active_target {
        active::add(cluster, r, target, false);
        let source_node = cluster.find_node(None, Some(ends.source));
        if let Some(source) = online(cluster, source_node) {
            cluster.resource_mut(r).partial_migration = Some(Migration { source, target });
        }
    } else if !source_newer {
        fail_for_good(cluster, reading);
    }
}

/// Handles a `migrate_to` that failed on the source. The resource may be active on both nodes.
pub(super) fn to_failed<'d>(cluster: &mut Cluster<'d>, reading: &Reading<'d>, entry: &Entry<'d>) {
    let Some(ends) = Ends::read(cluster, reading, entry) else { return };
    let r = reading.resource;
    let past = past(cluster, reading);
    let from = past.migrate_from(ends).filter(Entry::succeeded);
    let at_target = !past.is_unknown(ends.target)
        && !past.has_newer_state(ends.target, Some(entry), from.as_ref());
    let source_newer = past.has_newer_operation(ends.source, entry);
    cluster.resource_mut(r).current_role = Role::Started;
    if at_target {
        let target = cluster.find_node(None, Some(ends.target));
        if let Some(target) = online(cluster, target) {
            active::add(cluster, r, target, false);
        }
    } else if !source_newer {
        cluster.resource_mut(r).dangling_sources.insert(0, reading.node);
    }
}

/// Handles a `migrate_from` that failed on the target. The resource may still be active on the
/// source.
pub(super) fn from_failed<'d>(cluster: &mut Cluster<'d>, reading: &Reading<'d>, entry: &Entry<'d>) {
    let Some(ends) = Ends::read(cluster, reading, entry) else { return };
    let r = reading.resource;
    let past = past(cluster, reading);
    let to = past.migrate_to(ends).filter(Entry::succeeded);
    let at_source = !past.is_unknown(ends.source)
        && !past.has_newer_state(ends.source, to.as_ref(), Some(entry));
    cluster.resource_mut(r).current_role = Role::Started;
    if at_source {
        let source = cluster.find_node(None, Some(ends.source));
        if let Some(source) = online(cluster, source) {
            active::add(cluster, r, source, true);
        }
    }
}
