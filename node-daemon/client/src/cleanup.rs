//! Clearing failures and operation history.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::settings::{ClusterOption, Settings};
use cib_model::{Document, Element};
use cib_text::without_number;

use crate::controller::{Controller, Request};
use crate::fencer::element;
use crate::history::{FailureAttribute, History, failure_attributes, failure_pairs, histories};
use crate::wait::Waiter;
use crate::{Cluster, Error, ErrorKind, Node, Result, Status, TIMEOUT, edit};

/// A request to clear resource failures, for [`Cluster::cleanup`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Cleanup {
    resource: Option<String>,
    node: Option<String>,
    operation: Option<(String, Duration)>,
    refresh: bool,
}

/// One resource on one node that a [`Cleanup`] request was applied to.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Cleaned {
    /// The id of the primitive.
    pub resource: String,
    /// The name of the node.
    pub node: String,
    /// Whether the cleanup requested erasing the resource's operation history on the node, so that it is probed again.
    /// If false, only its fail counts were reset.
    pub erased: bool,
}

impl Cleanup {
    /// Creates a request to clean up the failures of all resources.
    pub fn all() -> Cleanup {
        Cleanup { resource: None, node: None, operation: None, refresh: false }
    }

    /// Creates a request to clean up the failures of one resource, including all its members and instances.
    pub fn resource(resource: &str) -> Cleanup {
        Cleanup { resource: Some(resource.to_owned()), ..Cleanup::all() }
    }

    /// Restricts the cleanup to this node.
    pub fn on(self, node: &str) -> Cleanup {
        Cleanup { node: Some(node.to_owned()), ..self }
    }

    /// Restricts the cleanup to the fail count of this operation. Pass a zero `interval` for a non-recurring operation.
    pub fn operation(self, name: &str, interval: Duration) -> Cleanup {
        Cleanup { operation: Some((name.to_owned(), interval)), ..self }
    }

    /// Also erases the operation history of resources that have not failed, as `crm_resource --refresh` does.
    pub fn refresh(self) -> Cleanup {
        Cleanup { refresh: true, ..self }
    }

    pub(crate) fn execute(&self, cluster: &Cluster) -> Result<Vec<Cleaned>> {
        let mut waiter = Waiter::new(cluster, TIMEOUT)?;
        let before = waiter.status().clone();
        let node = self.node.as_deref().map(|node| before.known_node(node)).transpose()?;
        let node = node.map(|node| node.name.as_str());
        let covers = self.scope(&before)?;
        // As in Pacemaker, only a request that names the node lifts a shutdown lock.
        let keeps_lock =
            |h: History<'_>| node.is_none() && h.has_shutdown_lock() && !is_online(&before, h.node);
        let covered: Vec<_> = histories(before.cib())
            .filter(|h| covers(h.resource, h.node) && !keeps_lock(*h))
            .collect();
        // A retry erases failed operations, and may keep their fail count. That node needs a probe all the same.
        let heals =
            Settings::at(before.cib(), crate::now()).options().flag(ClusterOption::SelfHealing);
        let bans = failure_attributes(before.cib()).filter(|_| heals && !self.refresh);
        let bans = BTreeSet::from_iter(bans.map(|count| (count.resource, count.node)));
        let erases = |history: History<'_>| {
            self.erases(history) || bans.contains(&(history.resource, history.node))
        };
        let erased: Vec<_> = covered.iter().copied().filter(|history| erases(*history)).collect();
        let mut pause = SchedulerPause::begin(cluster)?;
        // Histories go first, for a DC that does not pause. A reset lets the resource start, and erasing
        // the history of that start would leave its failure counted but not listed.
        self.erase(&mut pause.0, &before, node, &erased)?;
        waiter.eventually("the CIB to show the erased history", |now| are_erased(&erased, now))?;

        let between = waiter.status().clone();
        let counts: Vec<_> = failure_attributes(between.cib())
            .filter(|count| covers(count.resource, count.node) && self.resets(count))
            .collect();
        self.reset_counts(cluster, node, &covered, &counts)?;
        let is_done = |now: &Status| are_reset(&counts, &between, now);
        waiter.eventually("the CIB to show the reset fail counts", is_done)?;

        let cleaned = covered.into_iter().map(|history| Cleaned {
            resource: history.resource.to_owned(),
            node: history.node.to_owned(),
            erased: erases(history),
        });
        Ok(cleaned.collect())
    }

    /// The CIB without the failures that this request clears. Other history stays, in place of the probes' results.
    pub fn preview(&self, status: &Status) -> Result<Document> {
        let (covers, mut cib) = (self.scope(status)?, status.cib().clone());
        let entries = histories(status.cib())
            .filter(|it| covers(it.resource, it.node))
            .flat_map(History::failed_entries);
        let counts = failure_pairs(status.cib())
            .filter(|(it, _)| covers(it.resource, it.node) && self.resets(it));
        entries.map(Element::id).chain(counts.map(|(_, pair)| pair)).for_each(|it| cib.remove(it));
        Ok(cib)
    }

    /// Tests whether the request covers a primitive on a node.
    fn scope(&self, status: &Status) -> Result<impl Fn(&str, &str) -> bool> {
        let node = self.node.as_deref().map(|node| status.known_node(node)).transpose()?;
        let primitives = self.primitives(status)?;
        Ok(move |resource: &str, on: &str| {
            node.is_none_or(|node| node.name.eq_ignore_ascii_case(on))
                && primitives.as_ref().is_none_or(|ids| ids.contains(&without_number(resource)))
        })
    }

    /// The ids of the primitives that are meant; `None` for all.
    fn primitives<'s>(&self, status: &'s Status) -> Result<Option<Vec<&'s str>>> {
        let Some(resource) = &self.resource else { return Ok(None) };
        let primitives = status.primitives(resource);
        if primitives.is_empty() && edit::resource::find(status.cib(), resource).is_none() {
            return Err(Error::new(
                ErrorKind::NotFound,
                format!("resource '{resource}' not found"),
            ));
        }
        Ok(Some(primitives))
    }

    /// One request makes the controllers erase everything but the connections to remote nodes.
    fn is_reprobe(&self) -> bool {
        self.refresh && self.resource.is_none()
    }

    fn erases(&self, history: History<'_>) -> bool {
        match self.refresh {
            true => !(self.is_reprobe() && history.is_connection()),
            false => history.failed_runs().next().is_some(),
        }
    }

    fn resets(&self, count: &FailureAttribute<'_>) -> bool {
        let key =
            |(name, interval): &(String, Duration)| format!("{name}_{}", interval.as_millis());
        self.operation.as_ref().is_none_or(|operation| key(operation) == count.operation)
    }

    fn reset_counts(
        &self,
        cluster: &Cluster,
        node: Option<&str>,
        histories: &[History<'_>],
        counts: &[FailureAttribute<'_>],
    ) -> Result<()> {
        let mut attributes = cluster.connect_attributes()?;
        let operation = self.operation.as_ref().map(|(name, interval)| (name.as_str(), *interval));
        // Without a resource, the attribute manager would disregard the operation.
        if self.resource.is_none() && operation.is_none() {
            return attributes.clear_failures(&cluster.name, None, node, None);
        }
        // The fail count of a recent failure may not be in the CIB yet.
        let failed = histories.iter().filter(|history| history.failed_runs().next().is_some());
        let recorded = failed.map(|history| (history.resource, history.node));
        let counted = counts.iter().map(|count| (count.resource, count.node));
        for (resource, node) in recorded.chain(counted).collect::<BTreeSet<_>>() {
            attributes.clear_failures(&cluster.name, Some(resource), Some(node), operation)?;
        }
        Ok(())
    }

    fn erase(
        &self,
        controller: &mut Controller,
        status: &Status,
        node: Option<&str>,
        histories: &[History<'_>],
    ) -> Result<()> {
        if self.is_reprobe() {
            let payload = element("data_for_probe_again", node.map(|n| ("on_node", n)).as_slice());
            let request =
                Request { system: "crmd", host: node, payload: Some(&payload), attributes: &[] };
            controller.ask("probe_again", &request)?;
            return Ok(());
        }
        for history in histories {
            match history.request(controller, "lrm_delete") {
                Err(error)
                    if error.kind() == ErrorKind::Rejected && !is_online(status, history.node) => {}
                other => other?,
            }
        }
        Ok(())
    }
}

/// While this exists, the DC does not run the scheduler, which therefore sees all of a cleanup or none of it.
struct SchedulerPause(Controller);

impl SchedulerPause {
    fn begin(cluster: &Cluster) -> Result<SchedulerPause> {
        let mut pause = SchedulerPause(cluster.connect_controller()?);
        pause.announce("begin")?;
        Ok(pause)
    }

    /// Uses a ping, because controllers that do not know the attribute answer that too.
    fn announce(&mut self, phase: &str) -> Result<()> {
        let attributes = &[("understudy_cleanup", phase)];
        self.0.ask("ping", &Request { system: "crmd", attributes, ..Request::default() })?;
        Ok(())
    }
}

impl Drop for SchedulerPause {
    fn drop(&mut self) {
        // On failure the pause times out.
        let _ = self.announce("end");
    }
}

fn is_online(status: &Status, node: &str) -> bool {
    status.node(node).is_some_and(Node::is_online)
}

/// Compares single runs, because a probe soon creates a new history.
fn are_erased(histories: &[History<'_>], now: &Status) -> bool {
    let current = index(now);
    histories.iter().filter(|old| is_online(now, old.node)).all(|old| {
        let mut runs =
            current.get(&(old.node, old.resource)).into_iter().flat_map(|new| new.runs());
        !runs.any(|run| old.runs().any(|old| old == run))
    })
}

/// A resource that is still broken may bring the same count back before the reset is seen, or even
/// written, so a new failure also counts as done.
fn are_reset(counts: &[FailureAttribute<'_>], before: &Status, now: &Status) -> bool {
    let (old, new) = (index(before), index(now));
    let failed_again = |key| {
        let known: Vec<_> = old.get(&key).into_iter().flat_map(|old| old.runs()).collect();
        new.get(&key).is_some_and(|new| new.failed_runs().any(|run| !known.contains(&run)))
    };
    let current: BTreeSet<_> = failure_attributes(now.cib()).collect();
    let mut unchanged = counts.iter().filter(|count| current.contains(count));
    unchanged.all(|count| failed_again((count.node, count.resource)) || !is_online(now, count.node))
}

fn index(status: &Status) -> BTreeMap<(&str, &str), History<'_>> {
    histories(status.cib()).map(|history| ((history.node, history.resource), history)).collect()
}
