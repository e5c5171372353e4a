//! Gives each service its result. Every forecast that says whether a service is lost or interrupted asks here.

use super::services::{Service, Services};
use crate::explain::Record;
use crate::model::basis::Basis;
use crate::model::impact::{Affected, Damage, Impact};
use crate::simulate::damage::listed;
use crate::simulate::{Ending, Places, Round, Step};
use crate::status::Status;
use crate::transition::FenceTask;
use cib_model::{DateTime, Document};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

/// What has happened in a simulation.
pub(crate) struct Course<'c> {
    pub before: &'c Places,
    /// The damage at the start.
    pub earlier: &'c Damage,
    pub rounds: &'c [Round],
    pub ending: &'c Ending,
    pub after: &'c Places,
    pub basis: &'c Basis,
    /// The final CIB and its time. Without them, the scheduler is not asked for its reasons, which is faster.
    pub end: Option<(&'c Document, DateTime)>,
}

/// The lists of names leave out the losses that the user has accepted.
#[derive(Debug, Clone, Default)]
pub(crate) struct Judgement {
    /// By id.
    pub affected: Vec<Affected>,
    /// Resources that ran, and of which no instance or replica runs any more.
    pub lost: Vec<String>,
    /// Resources that had a promoted instance, and have none any more.
    pub unpromoted: Vec<String>,
    /// Resources that have stopped with the only node that they may run on, with that node.
    pub pinned: BTreeMap<String, String>,
}

impl Judgement {
    pub fn of(&self, service: &str) -> Option<&Affected> {
        let found = self.affected.binary_search_by(|it| it.resource.as_str().cmp(service));
        found.ok().map(|index| &self.affected[index])
    }

    /// The worse result of each service, if either course is possible.
    pub fn or_worse(mut self, other: Judgement) -> Judgement {
        self.affected.extend(other.affected);
        self.affected.sort_by(|a, b| a.resource.cmp(&b.resource).then(b.impact.cmp(&a.impact)));
        self.affected.dedup_by(|a, b| a.resource == b.resource);
        for (own, theirs) in
            [(&mut self.lost, other.lost), (&mut self.unpromoted, other.unpromoted)]
        {
            own.extend(theirs);
            own.sort();
            own.dedup();
        }
        self.pinned.extend(other.pinned);
        self
    }
}

impl Services {
    pub fn judge(&self, course: &Course<'_>) -> Judgement {
        let judge = Judge {
            services: self,
            course,
            actions: Actions::of(course),
            explanations: OnceCell::new(),
        };
        let mut out = Judgement::default();
        // The connection to a remote node has that node's name.
        let failed = &course.basis.damage.nodes;
        for service in self.all(course.before) {
            if !service.members.iter().any(|name| failed.contains(name)) {
                judge.add(&service, &mut out);
            }
        }
        out.affected.sort_by(|a, b| a.resource.cmp(&b.resource));
        out.lost.sort();
        out.unpromoted.sort();
        out
    }
}

/// The name of a resource in a placement, and a node.
type Key<'c> = (&'c str, &'c str);

/// What the transitions do to the instances that were active before, by their nodes at that time.
#[derive(Default)]
struct Actions<'c> {
    stopped: BTreeSet<Key<'c>>,
    demoted: BTreeSet<Key<'c>>,
    /// With the last node.
    migrated: BTreeMap<Key<'c>, &'c str>,
    fenced: BTreeSet<&'c str>,
    /// The reasons in the transition summaries.
    reasons: BTreeMap<Key<'c>, &'c str>,
}

impl<'c> Actions<'c> {
    fn of(course: &Course<'c>) -> Actions<'c> {
        let (mut actions, mut sources) = (Actions::default(), BTreeMap::new());
        for step in course.rounds.iter().flat_map(|round| &round.steps) {
            match step {
                Step::Resource { resource, op, node, .. } => {
                    let name = listed(course.before, resource);
                    match op.as_str() {
                        "stop" => actions.stopped.extend(actions.origin(name, node)),
                        "demote" => actions.demoted.extend(actions.origin(name, node)),
                        "migrate_to" => drop(sources.insert(name, actions.origin(name, node))),
                        "migrate_from" => {
                            let origin = sources.remove(name).flatten();
                            actions.migrated.extend(origin.map(|key| (key, node.as_str())));
                        }
                        _ => {}
                    }
                }
                Step::Fencing { target, op } if *op != FenceTask::On => {
                    actions.fenced.insert(target);
                }
                Step::Pseudo { task, node } if task.starts_with("stonith") => {
                    actions.fenced.extend(node.as_deref());
                }
                _ => {}
            }
        }
        for line in course.rounds.iter().flat_map(|round| &round.summary.resources) {
            if let (Some(node), Some(reason)) = (&line.origin, &line.reason) {
                actions
                    .reasons
                    .entry((listed(course.before, &line.resource), node))
                    .or_insert(reason);
            }
        }
        actions
    }

    /// The instance that is on this node now; `None` if it has migrated away.
    fn origin(&self, name: &'c str, node: &'c str) -> Option<Key<'c>> {
        let own = self.migrated.range((name, "")..).take_while(|(key, _)| key.0 == name);
        let arrived = own.filter(|(_, now)| **now == node).map(|(key, _)| *key).next();
        arrived.or(Some((name, node)).filter(|key| !self.migrated.contains_key(key)))
    }
}

#[derive(Clone, Copy)]
struct Instance<'c> {
    name: &'c str,
    node: &'c str,
    is_promoted: bool,
}

/// The instances that work.
fn working<'c>(service: &Service<'c>, places: &'c Places, damage: &Damage) -> Vec<Instance<'c>> {
    let all = service.members.iter().flat_map(|name| {
        places.running.get(name).into_iter().flatten().map(move |place| Instance {
            name,
            node: &place.node,
            is_promoted: place.is_promoted(),
        })
    });
    all.filter(|instance| !damage.is_broken(instance.name, instance.node)).collect()
}

struct Judge<'j, 'c> {
    services: &'j Services,
    course: &'j Course<'c>,
    actions: Actions<'c>,
    explanations: OnceCell<(Record, Status)>,
}

impl Judge<'_, '_> {
    fn add(&self, service: &Service<'_>, out: &mut Judgement) {
        let Course { before, earlier, after, basis, ending, .. } = *self.course;
        let (was, is) = (working(service, before, earlier), working(service, after, &basis.damage));
        let needs_promotion = was.iter().any(|instance| instance.is_promoted);
        let serves = |instance: &&Instance<'_>| instance.is_promoted || !needs_promotion;
        let Some(first) = was.iter().find(serves) else { return };
        let successor = is.iter().find(serves);
        if ending.is_bound() && service.id.is_none_or(|id| self.harm(id, service).is_none()) {
            return;
        }
        let is_accepted = self.services.is_accepted(first.name);
        let pin = self.services.pinned.get(first.name).filter(|pin| !after.up.contains(&pin.node));
        if successor.is_none() {
            let names = |only_promoted: bool| {
                let counted = was.iter().filter(|instance| instance.is_promoted || !only_promoted);
                BTreeSet::from_iter(counted.map(|instance| instance.name.to_owned()))
            };
            if let Some(pin) = pin {
                out.pinned.extend(names(false).into_iter().map(|name| (name, pin.node.clone())));
            }
            if !is_accepted {
                out.unpromoted.extend(names(true));
                out.lost.extend(names(false).into_iter().filter(|_| is.is_empty()));
            }
        }
        let Some(id) = service.id else { return };

        let is_served_throughout = was.iter().filter(serves).any(|it| self.keeps_role(it, &is));
        let kept = was.iter().filter(|instance| self.keeps_running(instance, &is)).count();
        let settles = !matches!(ending, Ending::Loop { .. });
        let harm = self.harm(id, service).or_else(|| self.blockage(id, successor?));
        let (impact, reason) = match (&harm, successor, pin) {
            (Some(harm), ..) => (Impact::Down, harm.clone()),
            (_, None, Some(pin)) => {
                (Impact::Down, format!("{id} is stopped because {}.", pin.cause))
            }
            (_, None, None) => (Impact::Down, self.why_down(id, first, is.is_empty())),
            _ if is_served_throughout && kept == was.len() => return,
            _ if is_served_throughout => (
                Impact::Untouched,
                format!("{id} keeps {kept} of its {} instances running.", was.len()),
            ),
            _ if !settles => {
                (Impact::Down, format!("{id} is stopped, and the cluster does not become stable."))
            }
            (_, Some(successor), _) => {
                // The restart of a healthy instance is what interrupts a clone.
                let old =
                    was.iter().filter(serves).find(|it| !self.has_failed(it)).unwrap_or(first);
                let new =
                    is.iter().filter(serves).find(|it| it.node == old.node).unwrap_or(successor);
                (Impact::Interrupted, self.why_interrupted(id, old, new))
            }
        };
        out.affected.push(Affected {
            resource: id.to_owned(),
            impact,
            reduced_redundancy: impact == Impact::Untouched
                || impact == Impact::Interrupted && is.len() < was.len(),
            collateral: impact > Impact::Untouched
                && !was.iter().filter(serves).all(|it| self.has_failed(it)),
            accepted: is_accepted && successor.is_none() && harm.is_none(),
            reason,
        });
    }

    /// The instance at the end, if it has run all the time.
    fn survivor<'i>(
        &self,
        old: &Instance<'_>,
        now: &'i [Instance<'i>],
    ) -> Option<&'i Instance<'i>> {
        let key = (old.name, old.node);
        let node = self.actions.migrated.get(&key).copied().unwrap_or(old.node);
        let is_hit = self.actions.stopped.contains(&key)
            || self.actions.fenced.contains(node)
            || self.is_killed(old);
        now.iter().find(|new| !is_hit && new.name == old.name && new.node == node)
    }

    fn keeps_running<'i>(&self, old: &Instance<'_>, now: &'i [Instance<'i>]) -> bool {
        self.survivor(old, now).is_some()
    }

    fn keeps_role<'i>(&self, old: &Instance<'_>, now: &'i [Instance<'i>]) -> bool {
        let is_demoted = self.actions.demoted.contains(&(old.name, old.node));
        self.survivor(old, now)
            .is_some_and(|new| !old.is_promoted || new.is_promoted && !is_demoted)
    }

    fn is_killed(&self, instance: &Instance<'_>) -> bool {
        let addresses = &self.services.addresses;
        self.course.basis.damage.killed.iter().any(|(name, node)| {
            name == instance.name && node == instance.node
                || [instance.name, instance.node].iter().any(|it| addresses.get(*it) == Some(name))
        })
    }

    /// Whether the scenario fails the instance, its node, or the machine that runs its guest node.
    fn has_failed(&self, instance: &Instance<'_>) -> bool {
        let is_hit = |instance: &Instance<'_>| {
            self.is_killed(instance) || self.course.basis.damage.nodes.contains(instance.node)
        };
        is_hit(instance)
            || self.services.launchers.get(instance.node).is_some_and(|name| {
                let mut hosts = self.course.before.nodes_of(name).into_iter();
                hosts.any(|node| is_hit(&Instance { name, node, is_promoted: false }))
            })
    }

    /// Why the service is not safe, wherever the status shows it.
    fn harm(&self, id: &str, service: &Service<'_>) -> Option<String> {
        let Basis { harm, damage, .. } = self.course.basis;
        let left = service.members.iter().find_map(|name| damage.left_running.get(name));
        match (harm, left) {
            (Some(_), Some(left)) => Some(left.harm(id) + "."),
            (Some(harm), None) if !damage.is_harm_limited => {
                Some(format!("{id} is not safe: {harm}."))
            }
            _ => None,
        }
    }

    /// Why a service that runs cannot work.
    fn blockage(&self, id: &str, instance: &Instance<'_>) -> Option<String> {
        let Course { before, after, .. } = *self.course;
        if let Some(shortfall) = self.services.replication.shortfall(instance.name, before, after) {
            return Some(shortfall + ".");
        }
        let Basis { unfenced, quorum_lost, .. } = self.course.basis;
        let awaited =
            quorum_lost.as_ref().map(|_| "quorum").or(unfenced.as_ref().map(|_| "fencing"))?;
        let uses_locks = self.services.lock_users.contains(instance.name);
        uses_locks.then(|| format!("{id} is frozen, because DLM waits for {awaited}."))
    }

    fn why_interrupted(&self, id: &str, old: &Instance<'_>, new: &Instance<'_>) -> String {
        let (key, node) = ((old.name, old.node), old.node);
        let cause = if self.is_killed(old) {
            format!("fails on {node}")
        } else if self.has_failed(old) {
            format!("is lost with {node}")
        } else if self.actions.fenced.contains(node) {
            format!("is lost in the fencing of {node}")
        } else {
            let action = if self.actions.stopped.contains(&key) { "stopped" } else { "demoted" };
            let reason = self.actions.reasons.get(&key).map(|reason| format!(" due to {reason}"));
            format!("is {action} on {node}{}", reason.unwrap_or_default())
        };
        let recovery = if new.is_promoted { "is promoted" } else { "starts" };
        match new.node == node {
            true => format!("{id} {cause}, and {recovery} there again."),
            false => format!("{id} {cause}, and {recovery} on {}.", new.node),
        }
    }

    fn why_down(&self, id: &str, old: &Instance<'_>, is_stopped: bool) -> String {
        let Course { basis, after, end, .. } = *self.course;
        let state = if is_stopped { "does not run" } else { "is not promoted" };
        let mut broken = after.nodes_of(old.name).into_iter();
        let broken = broken.find(|node| basis.damage.is_broken(old.name, node));
        // The scheduler expects fencing to succeed, and does not know why quorum is lost.
        match (&basis.quorum_lost, &basis.unfenced, broken) {
            (Some(reason), ..) => format!("{id} {state}, because there is no quorum: {reason}."),
            (_, Some(sentence), _) => format!("{id} {state}. {sentence}"),
            (.., Some(node)) => format!("{id} has failed on {node}, and is not recovered."),
            _ => end
                .and_then(|(cib, now)| self.scheduler_reason(cib, now, id))
                .unwrap_or_else(|| format!("{id} {state}.")),
        }
    }

    fn scheduler_reason(&self, cib: &Document, now: DateTime, id: &str) -> Option<String> {
        let (record, status) = self
            .explanations
            .get_or_init(|| (Record::of_document(cib, now), Status::of_current(cib, now)));
        let mut parts = status.resource(id).into_iter().flat_map(|whole| whole.instances());
        match parts.any(|part| !part.managed && !part.blocked) {
            true => {
                Some(format!("{id} is not recovered because it is unmanaged or in maintenance."))
            }
            false => record.reason(id).map(str::to_owned),
        }
    }
}
