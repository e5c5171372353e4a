//! Applies the undo patch of a trial without deleting or rewinding what agents and operators have written since the commit.

use std::collections::{BTreeMap, BTreeSet};

use cluster_types::log;

use super::ownership::{AGENTS, Key, Owners, content, entries, short_digest};
use super::rename::rename;
use super::run_time::{RunTimeState, is_bookkeeping, keep_inherited};
use super::trial::{Baseline, without_status};
use super::{conflicts, ids};
use crate::patch::Patch;
use crate::schema::claimed;
use crate::validate::validate;
use crate::{Document, Element};

pub(super) fn revert(
    cib: &Document,
    undo: &Patch,
    baseline: &Baseline,
) -> Result<Document, String> {
    let current = without_status(cib);
    let mut cib = current.clone();
    // The patch goes on after a change whose element has been deleted since.
    if let Err(error) = undo.apply_changes(&mut cib) {
        log::warn!("part of the change on trial was overwritten and is not reverted: {error}");
    }
    merge_recreated(&mut cib);
    keep_operators_state(&current, &mut cib, baseline);
    let state = keep_agent_state(current, &mut cib, baseline);
    // A move, a ban or an agent's constraint may name a resource that the revert deletes.
    let orphans = keys(&cib, |_, it| {
        state.includes(it) && it.attribute("rsc").is_some_and(|id| cib.get_by_id(id).is_none())
    });
    conflicts::remove(&mut cib, &orphans);
    match validate(&cib, claimed(&cib).map_err(|error| error.to_string())?).first() {
        Some(finding) => {
            Err(format!("a later change conflicts with the revert: {}", finding.problem))
        }
        None => Ok(cib),
    }
}

fn keys(cib: &Document, is_meant: impl Fn(&Key, Element<'_>) -> bool) -> BTreeSet<Key> {
    entries(cib).filter(|(key, it)| is_meant(key, *it)).map(|(key, _)| key).collect()
}

/// A digest of each stop, move, standby and maintenance.
pub(super) fn operators_state(cib: &Document) -> BTreeMap<Key, String> {
    let state = entries(cib)
        .filter(|(_, entry)| RunTimeState::default().includes(*entry) && !is_bookkeeping(*entry));
    let digests = state.map(|(key, entry)| {
        let values = content(entry).into_iter().map(|(name, value)| format!(" {name}={value}"));
        let digest = short_digest(&format!("{key}{}", String::from_iter(values)));
        (key, digest)
    });
    digests.collect()
}

/// Repeats in `reverted` what operators have done since the commit. The patch may have deleted the set with their value,
/// or recreated a resource with an older one.
fn keep_operators_state(current: &Document, reverted: &mut Document, baseline: &Baseline) {
    let Some(committed) = &baseline.state else { return };
    let (now, patched) = (operators_state(current), operators_state(reverted));
    let lifted = patched
        .iter()
        .filter(|(key, digest)| !now.contains_key(key) && committed.contains(*digest));
    conflicts::remove(reverted, &lifted.map(|(key, _)| key.clone()).collect());
    let mut later = current.clone();
    let is_later = |key: &Key| now.get(key).is_some_and(|digest| !committed.contains(digest));
    conflicts::remove(&mut later, &keys(current, |key, _| !is_later(key)));
    let (mut state, mut owners) = (RunTimeState::default(), Owners::default());
    baseline
        .renames
        .iter()
        .for_each(|(old, new)| rename(&mut later, new, old, &mut state, &mut owners));
    let differing = operators_state(&later)
        .into_iter()
        .filter(|(key, digest)| patched.get(key) != Some(digest));
    conflicts::remove(reverted, &differing.map(|(key, _)| key).collect());
    state.carry_over(&later, reverted);
    ids::generate(reverted);
    keep_inherited(&later, &Document::new("cib"), reverted);
}

/// A tool may have recreated a constraint, a set or a pair that the patch restores, with the same id.
fn merge_recreated(cib: &mut Document) {
    let constraints = cib.root().child("configuration").and_then(|it| it.child("constraints"));
    let mut constraints = Vec::from_iter(constraints.into_iter().flat_map(Element::children));
    // The elements that the patch has added come last.
    constraints.sort_by_key(|constraint| constraint.id().index());
    let mut ids = BTreeSet::new();
    constraints.retain(|constraint| constraint.xml_id().is_some_and(|id| !ids.insert(id)));
    Vec::from_iter(constraints.iter().map(|it| it.id())).into_iter().for_each(|it| cib.remove(it));

    let (mut sets, mut pairs, mut strays) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
    for (key, pair) in entries(cib).filter(|(_, it)| it.name() == "nvpair") {
        let Some(set) = pair.parent().filter(|set| set.xml_id().is_some()) else { continue };
        let identity = (set.parent().map(Element::id), set.name(), set.xml_id());
        let first = *sets.entry(identity).or_insert(set.id());
        let is_new = pairs.insert((first, key, pair.xml_id()));
        if first != set.id() || !is_new {
            strays.push((pair.id(), set.id(), is_new.then_some(first)));
        }
    }
    for (pair, set, target) in strays {
        target.map(|target| cib.duplicate(target, pair));
        cib.remove(if cib.element(set).children().count() == 1 { set } else { pair });
    }
}

/// Gives `reverted` the agents' state of `current`, under the former names of resources.
fn keep_agent_state(
    mut current: Document,
    reverted: &mut Document,
    baseline: &Baseline,
) -> RunTimeState<'static> {
    let mut owners = Owners::of(&current);
    let mut state = RunTimeState { further: &[], agents: owners.agent_state(&current) };
    baseline
        .renames
        .iter()
        .for_each(|(old, new)| rename(&mut current, new, old, &mut state, &mut owners));

    if owners.is_recorded() {
        // The commit carried over all state that still had an owner. If it is missing now, an agent has deleted it.
        let known = &Owners::of(reverted).agent_state(reverted) | &state.agents;
        let missing = RunTimeState { further: &[], agents: &known - &keys(&current, |_, _| true) };
        let mut carried = current.clone();
        missing.carry_over(reverted, &mut carried);
        conflicts::remove(reverted, &keys(&carried, |key, _| missing.agents.contains(key)));
    }

    let patched = BTreeSet::from_iter(entries(reverted).map(|(key, it)| (key, content(it))));
    let lost = keys(&current, |key, it| {
        (state.agents.contains(key) || it.parent().and_then(Element::xml_id) == Some(AGENTS))
            && !patched.contains(&(key.clone(), content(it)))
    });
    if !lost.is_empty() {
        let others = keys(&current, |key, _| !lost.contains(key));
        conflicts::remove(&mut current, &others);
        conflicts::remove(reverted, &lost);
        state.carry_over(&current, reverted);
        ids::generate(reverted);
    }

    // The patch has also restored the record of owners, or removed the first one.
    let former = Owners::of(reverted);
    let recognised = former.agent_state(reverted);
    let all = keys(reverted, |key, _| recognised.contains(key) || state.agents.contains(key));
    if all != recognised {
        let applied = keys(reverted, |key, _| !all.contains(key));
        former.after(reverted, &applied, &all).write(reverted, true);
    }
    state
}
