//! Stops removed resources in their former order, and before the start of those that the same change has added. A new
//! id may be the same service, and the start gate knows only ids.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::Document;
use cib_model::records::{Record, Records, Replaced, StopsAfter};
use cluster_types::log;
use policy_engine::StartRules;
use policy_engine::transition::{ActionKind, GraphAction, Transition};

use super::healing::publish;
use super::histories::{History, histories};
use super::passes::precautions::{let_wait, with_followers};
use super::passes::redefined::subject;
use super::passes::without;
use super::run::{base, fence_target, is_probe, task};
use crate::context::Context;
use crate::task::Task;

type Ids = BTreeSet<String>;
/// See [`policy_engine::followers`].
type Followers = BTreeMap<String, Vec<String>>;

/// The DC's memory of the previous configuration. What it derives from that is in the CIB's status, for the next DC.
#[derive(Default)]
pub(super) struct Removals {
    /// With the digest of the configuration.
    configured: Option<(String, Followers)>,
}

/// What the removed resources that are still active require of a transition.
#[derive(Debug, Default)]
pub(super) struct Remnants {
    /// The resources that a change has removed, and those that it has added.
    replacements: Vec<(Ids, Ids)>,
    /// For a resource, those that stop before it.
    stops_after: BTreeMap<String, Ids>,
    /// The removed resources whose stop has failed, or that wait for a probe after the cleanup of that failure.
    failed: Ids,
}

fn all_followers(direct: &Followers, id: &str) -> Ids {
    let (mut found, mut open) = (Ids::new(), vec![id]);
    while let Some(id) = open.pop() {
        let followers = direct.get(id).into_iter().flatten();
        open.extend(followers.filter(|it| found.insert((*it).clone())).map(String::as_str));
    }
    found
}

impl Removals {
    /// Compares the configuration with the previous one, and updates the records.
    pub fn review(&mut self, cx: &mut Context, cib: &Document, rules: &StartRules) -> Remnants {
        let digest = cx.handover.digest();
        let has_changed = self.configured.as_ref().is_none_or(|(known, _)| known != digest);
        if !has_changed && Replaced::read(cib).next().is_none() {
            return Remnants::default();
        }
        let active = Vec::from_iter(
            histories(cib)
                .filter(|it| it.is_service() && (it.may_be_active() || it.element.is_empty())),
        );
        let bases = |is_meant: &dyn Fn(History<'_>) -> bool| -> Ids {
            active.iter().filter(|it| is_meant(**it)).map(|it| it.base().to_owned()).collect()
        };
        let removed = bases(&|history| !rules.contains(history.base()));
        let mut remnants = Remnants {
            replacements: Replaced::read(cib).map(|it| (it.removed, it.added)).collect(),
            stops_after: StopsAfter::read(cib).map(|it| (it.primitive, it.earlier)).collect(),
            failed: &removed
                & &bases(&|history| history.has_failed_stop() || history.element.is_empty()),
        };
        if has_changed {
            let configured = policy_engine::followers(cib, cx.date());
            let recorded = Ids::from_iter(remnants.replacements.iter().flat_map(|it| it.0.clone()));
            let (latest, former) = (&removed - &recorded, self.configured.take().map(|it| it.1));
            // A new DC does not know the former configuration. To it, every resource is new that it has not seen run.
            let known = former
                .as_ref()
                .map_or_else(|| has_run(cib), |former| former.keys().cloned().collect());
            let present = Ids::from_iter(configured.keys().cloned());
            let added = &present - &known;
            // A resource that still waits may have been renamed again.
            for (_, new) in
                remnants.replacements.iter_mut().filter(|(_, new)| !new.is_subset(&present))
            {
                *new = &(&*new & &present) | &added;
            }
            if !latest.is_empty() {
                remnants.add_order(&former.unwrap_or_default(), &latest, &bases(&|_| true));
                remnants.replacements.push((latest, added));
            }
            self.configured = Some((digest.to_owned(), configured));
        }
        remnants.replacements.retain(|(old, _)| !old.is_disjoint(&removed));
        remnants
            .stops_after
            .retain(|id, earlier| removed.contains(id) || !earlier.is_disjoint(&removed));

        let replaced = remnants.replacements.clone().into_iter();
        publish(
            cx,
            cib,
            &Records::of(replaced.map(|(removed, added)| Replaced { removed, added })),
        );
        let order = remnants.stops_after.clone().into_iter();
        publish(
            cx,
            cib,
            &Records::of(order.map(|(primitive, earlier)| StopsAfter { primitive, earlier })),
        );
        remnants
    }
}

/// The resources that have had any operation but a probe.
fn has_run(cib: &Document) -> Ids {
    let is_more = |entry: cib_model::Element<'_>| {
        (entry.attribute("operation"), entry.attribute("interval")) != (Some("monitor"), Some("0"))
    };
    let used = histories(cib).filter(|history| history.element.children().any(is_more));
    used.map(|history| history.base().to_owned()).collect()
}

fn is_of(action: &GraphAction, ids: &Ids) -> bool {
    base(action).is_some_and(|id| ids.contains(id))
}

fn is_stop(action: &GraphAction) -> bool {
    action.head.kind == ActionKind::Resource && task(action) == Task::Stop
}

impl Remnants {
    /// Keeps the former orderings between active resources of which one is removed.
    fn add_order(&mut self, former: &Followers, removed: &Ids, active: &Ids) {
        for id in active {
            let mut earlier =
                &all_followers(former, id) & if removed.contains(id) { active } else { removed };
            earlier.remove(id);
            if !earlier.is_empty() {
                self.stops_after.entry(id.clone()).or_default().append(&mut earlier);
            }
        }
    }

    /// The added resources that have to wait. If a transition has no stop for a removed resource, and none has failed,
    /// it is left running on purpose.
    pub fn waiting(&self, transition: &Transition) -> Ids {
        let stops = |old: &Ids| {
            transition
                .synapses()
                .iter()
                .any(|step| is_stop(&step.action) && is_of(&step.action, old))
        };
        let unfinished = self
            .replacements
            .iter()
            .filter(|(old, _)| !old.is_disjoint(&self.failed) || stops(old));
        unfinished.flat_map(|(_, new)| new.iter().cloned()).collect()
    }

    /// The stops, with their followers, of resources that restart in place after one that waits. Those that a removed
    /// resource's stop or a shutdown needs are not among them, nor those of clones, which have been notified by then.
    fn premature_stops(&self, transition: &Transition, omitted: &BTreeSet<u32>) -> BTreeSet<u32> {
        let actions = || transition.synapses().iter().map(|step| &step.action);
        let starts =
            actions().filter(|it| task(it) == Task::Start && omitted.contains(&it.head.id));
        let mut restarted = BTreeSet::from_iter(starts.filter_map(subject));
        restarted.retain(|(_, id)| self.stops_after.values().all(|earlier| !earlier.contains(id)));
        let is_premature = |action: &GraphAction| {
            is_stop(action)
                && action.attributes.get("CRM_meta_clone").is_none()
                && subject(action).is_some_and(|it| restarted.contains(&it))
        };
        let stops = with_followers(transition, |step| is_premature(&step.action));
        let is_needed = |action: &GraphAction| {
            is_stop(action) && !is_premature(action) || task(action) == Task::ShutDown
        };
        if actions().any(|it| stops.contains(&it.head.id) && is_needed(it)) {
            BTreeSet::new()
        } else {
            stops
        }
    }

    /// Adds the former orderings, and leaves out the probes and starts of the resources that wait. Also returns whether
    /// another transition must follow.
    pub fn apply(&self, mut transition: Transition) -> (Transition, bool) {
        if self.replacements.is_empty() {
            return (transition, false);
        }
        let waiting = self.waiting(&transition);
        let mut omitted = with_followers(&transition, |step| {
            let activates = match task(&step.action) {
                Task::Monitor => !is_probe(&step.action),
                task => matches!(task, Task::Start | Task::Promote | Task::MigrateTo),
            };
            activates && is_of(&step.action, &waiting)
        });
        omitted.extend(self.premature_stops(&transition, &omitted));
        // A probe could take the service of the removed resource for that of the new one.
        let probes = transition.synapses().iter().map(|step| &step.action);
        let probes = BTreeSet::from_iter(
            probes.filter(|it| is_probe(it) && is_of(it, &waiting)).map(|it| it.head.id),
        );
        transition =
            without(transition, |number| omitted.contains(&number) || probes.contains(&number));
        for (id, earlier) in &self.stops_after {
            let_wait(
                &mut transition,
                |step| {
                    base(&step.action) == Some(id)
                        && matches!(task(&step.action), Task::Stop | Task::Demote)
                },
                |action| is_stop(action) && is_of(action, earlier),
            );
        }
        let advances = |action: &GraphAction| is_stop(action) || fence_target(action).is_some();
        let is_followed =
            !waiting.is_empty() && transition.synapses().iter().any(|step| advances(&step.action));
        if !waiting.is_empty() && !is_followed {
            let [waiting, failed] =
                [&waiting, &self.failed].map(|ids| Vec::from_iter(ids.iter().cloned()).join(", "));
            log::warn!(
                "controller: not starting {waiting}, because the stop of the removed {failed} has failed"
            );
        }
        (transition, is_followed)
    }
}
