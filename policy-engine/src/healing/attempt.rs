//! A retry, from its cleanup until the scheduler has nothing more to do for it.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::self_healing::Record;

use super::cleanup::{self, Places};
use super::view::{Change, Verb, View};
use super::{SHORT_PAUSE, Step};

#[derive(Debug)]
pub(super) struct Attempt {
    /// Those that it has probed, less those that serve by now.
    pub places: Places,
    /// Those of them that were active at the last review.
    active: Places,
    /// When it began, in seconds since 1970.
    epoch: i64,
    /// The nodes whose failures it has cleared.
    cleared: Vec<String>,
    /// Whether it only adds an instance to a clone that is up.
    is_optional: bool,
    probed_at: Duration,
    is_confirmed: bool,
}

impl Attempt {
    pub fn new(view: &View<'_>, id: &str, nodes: &[&str], places: Places) -> Attempt {
        let cleared =
            view.failures_of(id).map(|(node, _)| node).filter(|node| nodes.contains(node));
        Attempt {
            places,
            active: Places::new(),
            epoch: view.now.date.epoch(),
            cleared: cleared.map(str::to_owned).collect(),
            is_optional: view.is_up(id),
            probed_at: view.now.elapsed,
            is_confirmed: false,
        }
    }

    pub fn record(&self, id: &str) -> Record {
        let nodes =
            self.places.iter().filter(|(primitive, _)| primitive == id).map(|(_, node)| &**node);
        Record::new(id, "", Some(self.epoch), &Vec::from_iter(nodes).join(" "))
    }

    pub fn resume(view: &View<'_>, record: &Record) -> Attempt {
        let places = record.text.split(' ').map(|node| (record.subject.clone(), node.to_owned()));
        let cleared = record
            .text
            .split(' ')
            .filter(|node| view.online_node(node).is_some())
            .map(str::to_owned)
            .collect();
        Attempt { cleared, ..Attempt::new(view, &record.subject, &[], places.collect()) }
    }

    pub fn observe<'c>(&mut self, view: &View<'c>, id: &'c str) -> Vec<Step> {
        let mut steps = self.adopt(view, id);
        self.places.retain(|(id, node)| {
            !(view.serves(id) && view.instances_on(id, node).any(|part| view.runs(part)))
        });
        steps.extend(self.confine_fatal_probes(view, id));
        steps.extend(self.give_way(view, id));
        steps.extend(self.probe_after_stop(view));
        steps
    }

    /// Call it while no related resource has an action. Returns when to call again, unless the attempt is over.
    pub fn finish(&mut self, view: &View<'_>, id: &str, steps: &mut Vec<Step>) -> Option<Duration> {
        // The last steps may not have reached the CIB yet.
        if view.now.elapsed >= self.probed_at + SHORT_PAUSE {
            if self.is_confirmed || !view.is_up(id) {
                return None;
            }
            self.is_confirmed = true;
            steps.extend(self.probe_again(view, &Places::new()));
        }
        Some(self.probed_at + SHORT_PAUSE)
    }

    /// Keeps a copy that a probe has found from moving to a node where it has failed, unless others would have to follow.
    fn adopt(&self, view: &View<'_>, id: &str) -> Vec<Step> {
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
        let bans =
            self.cleared.iter().filter(|other| *other != node).map(|other| cleanup::ban(id, other));
        let steps = Vec::from_iter(bans.chain(cleanup::clear(view, id, node)));
        view.if_it_helps(steps, |changes| !changes.iter().any(is_stop))
    }

    /// A probe with a fatal error bans the primitive from all nodes, and would do so in each attempt. Once it is stopped
    /// on that node, it is banned only from there.
    fn confine_fatal_probes(&mut self, view: &View<'_>, id: &str) -> Vec<Step> {
        let failed = Vec::from_iter(view.entries_of(id).filter(|failure| {
            (failure.operation == "probe" && failure.is_hard)
                && view.instances_on(id, failure.node).next().is_none()
                && cleanup::is_clearable(view, id, failure.node)
        }));
        let steps = failed.iter().flat_map(|failure| {
            [cleanup::ban(failure.resource, failure.node), cleanup::remove(failure)]
        });
        let steps = view.if_it_helps(steps.collect(), |changes| {
            changes.difference(view.scheduled()).any(|change| change.subject == id)
        });
        for failure in failed.iter().filter(|_| !steps.is_empty()) {
            self.places.remove(&(id.to_owned(), failure.node.to_owned()));
        }
        steps
    }

    /// Someone may have started a copy during a slow start or stop, so the next start needs new probes.
    fn probe_after_stop(&mut self, view: &View<'_>) -> Vec<Step> {
        let is_active =
            |(id, node): &(String, String)| view.instances_on(id, node).next().is_some();
        let (active, idle): (Places, Places) = self.places.iter().cloned().partition(is_active);
        let stopped = &std::mem::replace(&mut self.active, active) & &idle;
        let is_own_start = |change: &Change| {
            change.verb == Verb::Start
                && idle.contains(&(change.subject.clone(), change.node.clone()))
        };
        let is_needed = !stopped.is_empty()
            && view.now.elapsed > self.probed_at + SHORT_PAUSE
            && view.scheduled().iter().any(is_own_start);
        if is_needed { self.probe_again(view, &stopped) } else { Vec::new() }
    }

    /// Probes the resources that must not run twice.
    fn probe_again(&mut self, view: &View<'_>, except: &Places) -> Vec<Step> {
        self.probed_at = view.now.elapsed;
        let exclusive = self.places.difference(except).filter(|(id, _)| {
            view.instances(id).any(|part| {
                part.flags.unique && !part.flags.fence_device && !part.flags.remote_connection
            })
        });
        cleanup::probe(view, &exclusive.cloned().collect(), &Places::new())
    }

    /// Bans the primitive again where its start would hold up other work. A shutdown waits for every start, and a
    /// promotion or a dependent for those of all instances of a clone.
    fn give_way<'c>(&mut self, view: &View<'c>, id: &'c str) -> Vec<Step> {
        let starting = view.instances(id).filter(|instance| !view.runs(instance));
        let starting = BTreeSet::from_iter(starting.map(|instance| instance.printable_id()));
        if starting.is_empty() || self.cleared.is_empty() {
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
        banned.flat_map(|node| starting.iter().map(move |name| cleanup::ban(name, &node))).collect()
    }
}
