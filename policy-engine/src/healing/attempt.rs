//! A retry, from its cleanup until the scheduler has nothing more to do for it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::records::{Names, RetryState};
use serde::{Deserialize, Serialize};

use super::cleanup::{self, Places};
use super::view::{Change, Verb, View};
use super::{SHORT_PAUSE, Step};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Attempt {
    /// Those that it has probed, less those that serve by now.
    pub places: Places,
    /// Those of them that were active at the last review, each with whether it ran.
    active: BTreeMap<(String, String), bool>,
    /// When it began, in seconds since 1970.
    epoch: i64,
    /// The nodes whose failures it has cleared.
    cleared: Vec<String>,
    /// Whether it only adds an instance to a clone that is up.
    pub is_optional: bool,
    probed_at: Duration,
    is_confirmed: bool,
}

impl Attempt {
    pub fn new(view: &View<'_>, id: &str, nodes: &[&str], places: Places) -> Attempt {
        let cleared =
            view.failures_of(id).map(|(node, _)| node).filter(|node| nodes.contains(node));
        Attempt {
            places,
            active: BTreeMap::new(),
            epoch: view.now.date.epoch(),
            cleared: cleared.map(str::to_owned).collect(),
            is_optional: view.is_up(id),
            probed_at: view.now.elapsed,
            is_confirmed: false,
        }
    }

    pub fn state(&self, id: &str) -> RetryState {
        let own = self.places.iter().filter(|(primitive, _)| primitive == id);
        RetryState::Running {
            since: self.epoch,
            nodes: own.map(|(_, node)| node.clone()).collect(),
        }
    }

    /// Continues the attempt of an earlier DC.
    pub fn resume(view: &View<'_>, id: &str, nodes: &Names) -> Attempt {
        let places = nodes.iter().map(|node| (id.to_owned(), node.clone()));
        let cleared =
            nodes.iter().filter(|node| view.online_node(node).is_some()).cloned().collect();
        Attempt { cleared, ..Attempt::new(view, id, &[], places.collect()) }
    }

    pub fn observe<'c>(&mut self, view: &View<'c>, id: &'c str) -> Vec<Step> {
        let mut steps = self.probe_before_next_start(view);
        self.places.retain(|(id, node)| {
            !(view.serves(id) && view.instances_on(id, node).any(|part| view.runs(part)))
        });
        if view.instances(id).all(|instance| view.runs(instance)) && view.is_up(id) {
            // It has succeeded. If it has to move now, it needs those nodes.
            self.cleared.clear();
        }
        steps.extend(self.give_way(view, id));
        steps
    }

    pub fn has_old_probes(&self, now: Duration) -> bool {
        now >= self.probed_at + SHORT_PAUSE
    }

    /// Call it while the primitive is not [busy](View::is_busy). Returns when to call again, unless the attempt is over.
    pub fn finish(&mut self, view: &View<'_>, id: &str, steps: &mut Vec<Step>) -> Option<Duration> {
        // The last steps may not have reached the CIB yet.
        if self.has_old_probes(view.now.elapsed) {
            if !view.is_up(id) {
                // Something has prevented a start. A later one must be another retry, which probes.
                let unused = self.cleared.iter().filter(|node| {
                    view.instances_on(id, node).next().is_none()
                        && view.failures_of(id).all(|(failed, _)| failed != *node)
                });
                steps.extend(unused.flat_map(|node| ban_instances(view, id, node)));
                return None;
            } else if std::mem::replace(&mut self.is_confirmed, true) {
                return None;
            }
            steps.extend(self.probe_again(view, |_| true));
        }
        Some(self.probed_at + SHORT_PAUSE)
    }

    /// The bans that keep a copy which a probe has found from moving to a node where it has failed. Call it before
    /// [`Attempt::observe`].
    pub fn adopt(&self, view: &View<'_>, id: &str) -> Vec<Step> {
        let found = self.places.iter().find(|(primitive, node)| {
            primitive == id
                && view
                    .instances_on(id, node)
                    .any(|part| part.instance.is_none() && view.runs(part))
        });
        let is_stop = |change: &Change| change.verb == Verb::Stop && change.subject == id;
        let Some((_, node)) =
            found.filter(|_| view.serves(id) && view.scheduled().iter().any(is_stop))
        else {
            return Vec::new();
        };
        self.cleared
            .iter()
            .filter(|other| *other != node)
            .map(|other| cleanup::ban(id, other))
            .collect()
    }

    /// Someone may have started a copy during a slow start or stop, so the starts that follow one need new probes.
    fn probe_before_next_start(&mut self, view: &View<'_>) -> Vec<Step> {
        let active = self.places.iter().filter_map(|place| {
            Some((place.clone(), view.runs(view.instances_on(&place.0, &place.1).next()?)))
        });
        let earlier = std::mem::replace(&mut self.active, active.collect());
        let has_completed = |place: &&_| {
            let state = self.active.get(*place);
            state != earlier.get(*place) && state != Some(&false)
        };
        let completed = Places::from_iter(self.places.iter().filter(has_completed).cloned());
        if completed.is_empty() || !self.has_old_probes(view.now.elapsed) {
            return Vec::new();
        }
        let starts = |id: &str| {
            view.instances(id).any(|part| part.active_on.is_empty())
                && view.scheduled().iter().any(|change| change.activates() && change.subject == id)
        };
        self.probe_again(view, |place| !completed.contains(place) && starts(&place.0))
    }

    /// A probe that has failed is not repeated. It would fail again, and the scheduler would restart the resource.
    fn probe_again(
        &mut self,
        view: &View<'_>,
        is_wanted: impl Fn(&(String, String)) -> bool,
    ) -> Vec<Step> {
        self.probed_at = view.now.elapsed;
        let places = self.places.iter().filter(|place @ (id, node)| {
            let mut failures = view.entries_of(id);
            view.is_exclusive(id)
                && !failures.any(|failure| failure.node == node && failure.operation == "probe")
                && is_wanted(place)
        });
        cleanup::probe(view, &places.cloned().collect(), &Places::new())
    }

    /// Bans the primitive again where its start would hold up other work. A shutdown waits for every start, and a
    /// promotion or a dependent for those of all instances of a clone.
    fn give_way<'c>(&mut self, view: &View<'c>, id: &'c str) -> Vec<Step> {
        if self.cleared.is_empty() || view.instances(id).all(|instance| view.runs(instance)) {
            return Vec::new();
        }
        let dependents = view.dependencies.restarted_with(id);
        let waits = |Change { verb, subject, node }: &Change| {
            (*verb == Verb::Promote || *verb == Verb::Start && subject != id)
                && dependents.contains(&**subject)
                && !self.places.contains(&(subject.clone(), node.clone()))
        };
        // The scheduler may choose the retried instance as the next primary, although another is ready.
        let is_ready =
            view.instances(id).any(|instance| view.runs(instance) && view.is_replica(instance));
        let loses_primary = || {
            !view.is_up(id)
                || view
                    .scheduled()
                    .iter()
                    .any(|change| change.verb == Verb::Demote && change.subject == id)
        };
        let delays_recovery =
            self.is_optional && (view.scheduled().iter().any(waits) || is_ready && loses_primary());
        let delays_shutdown = view.cluster.nodes.iter().any(|node| node.online && node.shutdown)
            && view.scheduled().iter().any(|change| change.verb == Verb::ShutDown);
        let can_cancel = view
            .cluster
            .resource_named(id)
            .is_some_and(|resource| view.cluster.start_may_wait(resource));
        let banned = self.cleared.extract_if(.., |node| match view.instances_on(id, node).next() {
            None => delays_recovery || delays_shutdown,
            Some(instance) => delays_recovery && instance.flags.start_pending && can_cancel,
        });
        banned.flat_map(|node| ban_instances(view, id, &node)).collect()
    }
}

/// Bans the instances that do not run from a node.
fn ban_instances(view: &View<'_>, id: &str, node: &str) -> Vec<Step> {
    let stopped = view.instances(id).filter(|instance| !view.runs(instance));
    let names = BTreeSet::from_iter(stopped.map(|instance| instance.printable_id()));
    names.into_iter().map(|name| cleanup::ban(name, node)).collect()
}
