//! With self-healing, stops a second copy of a service without restarting the one that the cluster has started.
//!
//! The scheduler stops both, and starts one. Of its transition, only the stops of the copies that probes have found are
//! executed. The next one then finds a single copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cib_model::agents::AgentKind;
use cib_model::settings::{MetaAttribute, Settings};
use cib_model::{DateTime, Document};
use cluster_types::log;
use policy_engine::related_resources;
use policy_engine::transition::{ActionKind, Transition};

use super::redefined::{Active, subject};
use crate::leader::histories::{History, histories};
use crate::leader::run::{base, is_probe, task};
use crate::task::Task;

#[derive(Debug, Default)]
pub(in crate::leader) struct SecondCopies {
    copies: Active,
    /// Their resources, and all that are related to those.
    related: BTreeSet<String>,
}

impl SecondCopies {
    pub fn find(cib: &Document, now: DateTime) -> SecondCopies {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for history in histories(cib).filter(|it| it.is_service() && it.may_be_active()) {
            all.entry(history.id).or_default().push(history);
        }
        let settings = Settings::at(cib, now);
        all.retain(|_, copies| copies.len() > 1 && copies.iter().any(|it| it.was_only_found()));
        all.retain(|id, _| settings.resource(id).is_some_and(|it| !is_cloned(it)));
        if all.is_empty() {
            return SecondCopies::default();
        }
        let sets = related_resources(cib, now);
        let (spared, restarted): (Vec<_>, Vec<_>) =
            all.values().partition(|it| has_own_copy(it, &settings));
        let sets_of = |all: &[&Vec<History<'_>>]| {
            BTreeSet::from_iter(all.iter().filter_map(|it| sets.get(it[0].id)))
        };
        // The restart of an address or of storage interrupts the service anyway.
        let chosen = &sets_of(&spared) - &sets_of(&restarted);
        let related = sets.iter().filter(|(_, set)| chosen.contains(set));
        let related = BTreeSet::from_iter(related.map(|(id, _)| id.clone()));
        let copies = spared
            .into_iter()
            .flatten()
            .filter(|it| it.was_only_found() && related.contains(it.id));
        SecondCopies { copies: copies.map(|it| it.place()).collect(), related }
    }

    /// Turns the other actions of the related resources into pseudo-actions, which keep the order. Returns whether it has.
    pub fn stop_alone(&self, transition: &mut Transition) -> bool {
        if self.copies.is_empty() {
            return false;
        }
        let actions = || transition.synapses().iter().map(|step| &step.action);
        let stops = actions().filter(|action| task(action) == Task::Stop);
        // Fencing and shutdowns rely on the other actions.
        if !self.copies.is_subset(&stops.filter_map(subject).collect())
            || actions().any(|action| matches!(task(action), Task::Fence | Task::ShutDown))
        {
            return false;
        }
        for (node, id) in &self.copies {
            log::warn!(resource = &**id, node = &**node; "controller: stopping a second copy of {id} on {node}, which the cluster has not started");
        }
        for action in transition.synapses_mut().iter_mut().map(|step| &mut step.action) {
            let stops_copy = task(action) == Task::Stop
                && subject(action).is_some_and(|it| self.copies.contains(&it));
            if base(action).is_some_and(|id| self.related.contains(id))
                && !stops_copy
                && !is_probe(action)
            {
                (Arc::make_mut(&mut action.head).kind, action.resource) =
                    (ActionKind::Pseudo, None);
            }
        }
        true
    }
}

fn is_cloned(resource: cib_model::Element<'_>) -> bool {
    resource.ancestors().any(|it| matches!(it.name(), "clone" | "master" | "bundle"))
}

/// Whether exactly one copy is known to be the cluster's, and may keep running.
fn has_own_copy(copies: &[History<'_>], settings: &Settings<'_>) -> bool {
    let [own] = Vec::from_iter(copies.iter().filter(|it| !it.was_only_found()))[..] else {
        return false;
    };
    let meta = settings.meta(own.id);
    own.last_result().is_some_and(|(name, exit)| {
        matches!(name, "start" | "monitor" | "migrate_from") && exit == "0"
    }) && AgentKind::of(own.element.attribute("type").unwrap_or_default()) == AgentKind::Service
        && !own.element.attribute("type").is_some_and(|unit| unit.ends_with(".mount"))
        && [MetaAttribute::MultipleActive, MetaAttribute::RemoteNode]
            .into_iter()
            .all(|key| meta.text(key).is_none())
}
