//! Decides which resources a transition may act on while earlier actions are in flight.
//!
//! The scheduler orders nothing after a pending operation, and misreads the history that the operation hides. So a set
//! of related resources gets either all of its actions or none, and none unless it is shown to be independent.
//!
//! The actions of [retries](super::retries) hold up less.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use cib_text::digest::is_digest_parameter;
use cib_text::without_number;
use cluster_messages::SharedDocument;
use policy_engine::transition::{ActionKind, GraphAction, Transition, TransitionKey};

use super::passes::redefined::{self, Active, subject};
use super::passes::without;
use super::retries::Retries;
use super::run::{
    base, connection, fence_target, is_probe, is_same_instance, node, notified_of_stop, repeats,
    task,
};
use crate::task::Task;

/// An action of an earlier transition that is in flight or will still start.
#[derive(Debug, Clone)]
pub(super) struct Unfinished {
    pub action: GraphAction,
    /// Its key, if it was found in flight at a join.
    pub adopted: Option<TransitionKey>,
    /// Whether the resources and their relations are known to be the same as when it was scheduled.
    pub has_same_configuration: bool,
    pub is_retry: bool,
}

impl Unfinished {
    /// Whether `other` is this action again, with the same agent and parameters. Those of an adopted action are unknown.
    fn is_repeated_unchanged_by(&self, other: &GraphAction) -> bool {
        let own = &self.action;
        let [old, new] = [own, other]
            .map(|action| action.attributes.iter().filter(|(name, _)| is_digest_parameter(name)));
        self.adopted.is_none()
            && repeats(other, own)
            && (&other.resource, &other.params) == (&own.resource, &own.params)
            && old.eq(new)
    }
}

/// The unfinished actions at a scheduler run, with that run's input.
#[derive(Debug)]
pub(super) struct InFlight {
    pub actions: Vec<Unfinished>,
    pub cib: SharedDocument,
    /// See [`policy_engine::related_resources`].
    pub sets: BTreeMap<String, usize>,
    pub retries: Retries,
    /// Whether the input shows a rejoined node as lost, which affects the placement of every resource.
    pub hides_member: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    /// Every resource. It stands in for a relation that is unknown.
    All,
    Set(usize),
    /// See [`Retries::groups`].
    Group(usize),
    Action(u32),
}

/// The parts of a transition that wait, each with an action that it waits for.
pub(super) struct Waiting<'f> {
    in_flight: &'f InFlight,
    causes: BTreeMap<Part, &'f Unfinished>,
}

impl InFlight {
    /// A remote node has the name of its connection resource.
    fn set(&self, id: &str) -> Option<Part> {
        self.sets.get(without_number(id)).copied().map(Part::Set)
    }

    /// The resources that an action is about. A pseudo-action names its resource only in its key.
    fn subjects<'a>(&self, action: &'a GraphAction) -> Vec<&'a str> {
        let key = &action.head.operation_key;
        let splits = key.match_indices('_').map(|(at, _)| (&key[..at], &key[at + 1..]));
        let is_task = |rest: &str| rest.matches('_').count() == 1 || rest.contains("_notify_");
        let ids = match base(action).or(fenced_guest(action)) {
            Some(id) => vec![id],
            None => splits.filter(|(_, rest)| is_task(rest)).map(|(id, _)| id).collect(),
        };
        ids.into_iter().map(without_number).filter(|id| self.sets.contains_key(*id)).collect()
    }

    fn sets_of(&self, action: &GraphAction) -> Vec<Part> {
        self.subjects(action).into_iter().filter_map(|id| self.set(id)).collect()
    }

    fn group(&self, id: &str) -> Option<Part> {
        self.retries.groups.get(without_number(id)).copied().map(Part::Group)
    }

    /// The action of a retry on which a resource depends.
    fn retry_before(&self, id: &str) -> Option<&Unfinished> {
        self.actions.iter().find(|work| self.retries.blocks(work, id))
    }

    /// For each part, the parts that must wait if it does, behind a retry or behind another action.
    fn dependents(&self, transition: &Transition, is_retry: bool) -> BTreeMap<Part, Vec<Part>> {
        let mut edges: BTreeMap<Part, Vec<Part>> = BTreeMap::new();
        let mut link = |from, to| edges.entry(from).or_default().push(to);
        let (mut fenced, mut fenced_guests) = (BTreeSet::new(), BTreeSet::new());
        let actions = transition.synapses().iter().map(|step| &step.action);
        let reconnected: BTreeSet<_> =
            actions.filter(|action| task(action) == Task::Start).filter_map(connection).collect();
        let optional = transition.synapses().iter().map(|step| &step.action).filter(|action| {
            is_retry && self.retries.is_optional_input(action, &self.subjects(action))
        });
        let optional = BTreeSet::from_iter(optional.map(|action| action.head.id));
        for step in transition.synapses() {
            let (action, part) = (&step.action, Part::Action(step.action.head.id));
            if let Some(target) = fence_target(action) {
                fenced.insert(target);
                // The whole transition assumes that the target is down.
                link(part, Part::All);
                continue;
            }
            fenced_guests.extend(fenced_guest(action));
            link(Part::All, part);
            for input in &step.inputs {
                if task(action) != Task::Start || !optional.contains(&input.id) {
                    link(Part::Action(input.id), part);
                }
            }
            nodes(action).filter_map(|node| self.set(node)).for_each(|remote| link(remote, part));
            for id in self.subjects(action) {
                let Some(set) = self.set(id) else { continue };
                link(set, part);
                let whole = self.group(id).filter(|_| is_retry).unwrap_or(set);
                link(whole, part);
                if !is_retry || self.retry_before(id).is_none() {
                    link(part, whole);
                }
            }
            // A reconnection erases the node's history, so no later transition would notify its instances.
            if let Some(node) = notified_of_stop(action).and(node(&action.head))
                && let Some(remote) = self.set(node).filter(|_| reconnected.contains(node))
            {
                link(part, remote);
            }
            if base(action).is_some_and(|id| self.set(id).is_none()) {
                link(part, Part::All);
            }
        }
        for (node, id) in redefined::active(&self.cib) {
            let Some((connection, resource)) = self.set(&node).zip(self.set(&id)) else { continue };
            if !fenced.contains(&*node) {
                link(connection, resource);
            }
            if fenced_guests.contains(&*node) {
                link(resource, connection);
            }
        }
        edges
    }

    pub fn waiting(&self, transition: &Transition) -> Waiting<'_> {
        let dependents = [false, true]
            .map(|is_retry| LazyCell::new(move || self.dependents(transition, is_retry)));
        let actions = || transition.synapses().iter().map(|step| &step.action);
        let fences: Vec<_> =
            actions().filter_map(|fence| Some((fence.head.id, fence_target(fence)?))).collect();
        let shutdowns = Vec::from_iter(actions().filter(|action| task(action) == Task::ShutDown));
        // While a dead remote node is being reconnected, the scheduler would place the waiting resources on it.
        let mut open = Vec::from_iter(fences.iter().filter_map(|(_, target)| self.set(target)));
        open.extend(self.hides_member.then_some(Part::All));
        let subjects = actions()
            .flat_map(|action| self.subjects(action).into_iter().map(move |id| (action, id)));
        let subjects = Vec::from_iter(subjects);
        let mut causes = BTreeMap::new();
        // A part is visited once, so the actions that hold up more come first.
        let (retries, others): (Vec<_>, Vec<_>) =
            self.actions.iter().partition(|work| self.retries.covers(work));
        for work @ Unfinished { action, has_same_configuration, .. } in
            others.into_iter().chain(retries)
        {
            let own = self.sets_of(action).pop();
            let in_conflict = self.retries.covers(work).then(|| {
                let others =
                    subjects.iter().filter(|(other, id)| self.retries.collides(work, other, id));
                Vec::from_iter(others.map(|it| it.0))
            });
            // An edit may replace a resource by another, which must wait for its stop. Retries never end, so they hold up
            // all resources only if they do delay a stop. What starts again as it was has not been replaced.
            let is_stop = |other: &&GraphAction| matches!(task(other), Task::Stop | Task::Demote);
            let is_kept = |stop: &GraphAction| {
                is_same_instance(stop, action)
                    && actions().any(|other| work.is_repeated_unchanged_by(other))
            };
            // The stop of a group or a clone is a pseudo-action, which counts only by the stops of its members.
            let has_stop = |set| {
                let mut stops = actions().filter(is_stop).filter(|stop| stop.resource.is_some());
                stops.any(|stop| self.sets_of(stop).pop() == set && !is_kept(stop))
            };
            let delays_stop = || match &in_conflict {
                Some(others) => others
                    .iter()
                    .copied()
                    .filter(is_stop)
                    .any(|it| has_stop(self.sets_of(it).pop())),
                None => has_stop(own),
            };
            let is_harmless = *has_same_configuration
                || work.is_retry && task(action) == Task::Start && !delays_stop();
            match &in_conflict {
                _ if !is_harmless => open.push(Part::All),
                Some(others) => open.extend(others.iter().map(|other| Part::Action(other.head.id))),
                None => open.push(own.unwrap_or(Part::All)),
            }
            open.extend(nodes(action).filter_map(|node| self.set(node)));
            let route = [node(&action.head), action.head.router_node.as_deref()];
            // If the DC leaves before a retry has ended elsewhere, its successor adopts that action.
            let is_held = |shutdown: &&&GraphAction| {
                in_conflict.is_none() || route.contains(&node(&shutdown.head))
            };
            open.extend(shutdowns.iter().filter(is_held).map(|it| Part::Action(it.head.id)));
            // The reason for such fencing may pass: an old failure whose recovery a pending entry hides, or a
            // connection that cannot be placed yet. A lost node has no unfinished actions.
            let premature = fences.iter().filter(|(_, target)| {
                route.contains(&Some(target)) || own.is_some() && own == self.set(target)
            });
            open.extend(premature.map(|(number, _)| Part::Action(*number)));
            while let Some(part) = open.pop() {
                causes.entry(part).or_insert_with(|| {
                    open.extend(
                        dependents[usize::from(in_conflict.is_some())]
                            .get(&part)
                            .into_iter()
                            .flatten(),
                    );
                    work
                });
            }
        }
        Waiting { in_flight: self, causes }
    }
}

impl Waiting<'_> {
    pub fn holds(&self, action: &GraphAction) -> bool {
        self.causes.contains_key(&Part::Action(action.head.id))
    }

    /// The action that a resource waits for.
    pub fn cause(&self, resource: &str) -> Option<&Unfinished> {
        let parts = [self.in_flight.set(resource), self.in_flight.group(resource), Some(Part::All)]
            .into_iter()
            .flatten();
        let cause = parts.filter_map(|part| self.causes.get(&part)).copied().next();
        cause.or_else(|| self.in_flight.retry_before(without_number(resource)))
    }

    /// The resources that would start or be promoted, by a description of the action that they wait for.
    pub fn delayed(&self, transition: &Transition) -> BTreeMap<String, BTreeSet<String>> {
        let mut delayed: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for action in transition.synapses().iter().map(|step| &step.action) {
            if matches!(task(action), Task::Start | Task::Promote)
                && let Some(resource) = &action.resource
                && let Some(cause) = self.cause(&resource.id)
                && (task(&cause.action), base(&cause.action)) != (task(action), base(action))
            {
                delayed.entry(describe(cause)).or_default().insert(resource.id.clone());
            }
        }
        delayed
    }

    /// A node whose executor has restarted is probed at once for the resources that it had started. If it were lost
    /// without their history, its fencing would imply no stops and no notifications.
    pub fn independent_part(&self, transition: Transition, forgotten: &Active) -> Transition {
        let busy: Active =
            self.in_flight.actions.iter().filter_map(|work| subject(&work.action)).collect();
        let urgent = transition.synapses().iter().filter(|step| {
            step.inputs.is_empty()
                && is_probe(&step.action)
                && step.action.head.router_node.is_none()
                && subject(&step.action)
                    .is_some_and(|key| forgotten.contains(&key) && !busy.contains(&key))
        });
        let urgent: BTreeSet<u32> = urgent.map(|step| step.action.head.id).collect();
        without(transition, |number| {
            self.causes.contains_key(&Part::Action(number)) && !urgent.contains(&number)
        })
    }
}

/// A guest node is fenced by the stop of its VM or container; this pseudo-action records that.
pub(super) fn fenced_guest(action: &GraphAction) -> Option<&str> {
    node(&action.head)
        .filter(|_| action.head.kind == ActionKind::Pseudo && task(action) == Task::Fence)
}

/// The nodes that a resource action needs.
fn nodes(action: &GraphAction) -> impl Iterator<Item = &str> {
    let ends = ["CRM_meta_migrate_source", "CRM_meta_migrate_target"];
    let ends = ends.into_iter().filter_map(|name| action.attributes.get(name));
    ends.chain(node(&action.head)).filter(|_| action.head.kind == ActionKind::Resource)
}

fn describe(Unfinished { action, has_same_configuration, .. }: &Unfinished) -> String {
    let node = node(&action.head).unwrap_or_default();
    let reason = if *has_same_configuration {
        ""
    } else {
        ", because resources may have been edited since it began"
    };
    match base(action) {
        Some(resource) => format!("{} of {resource} on {node}{reason}", action.head.operation),
        None => format!("fencing of {node}{reason}"),
    }
}

#[cfg(test)]
mod tests;
