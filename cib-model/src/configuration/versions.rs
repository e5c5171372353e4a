//! Compares versions of a CIB by what administrators have set.

use std::collections::BTreeSet;

use super::ownership::{Key, Owners, entries};
use super::parts::OPTION_SET;
use super::run_time::{RunTimeState, is_bookkeeping};
use super::trial::without_status;
use crate::digest::md5_hex;
use crate::settings::hold::Holder;
use crate::{Document, Element};

fn without(cib: &Document, is_agents: impl Fn(&Key) -> bool) -> Document {
    let mut cib = without_status(cib);
    Vec::from_iter(Holder::Probe.sets(&cib).map(Element::id))
        .into_iter()
        .for_each(|set| cib.remove(set));
    let state = entries(&cib).filter(|(key, it)| is_agents(key) || is_bookkeeping(*it));
    Vec::from_iter(state.map(|(_, it)| it.id())).into_iter().for_each(|it| cib.remove(it));
    let referenced = BTreeSet::from_iter(cib.elements().filter_map(|it| it.attribute("id-ref")));
    let empty = cib.root().descendants().filter(|set| {
        matches!(set.name(), OPTION_SET | "instance_attributes" | "meta_attributes" | "utilization")
            && set.children().next().is_none()
            && set.xml_id().is_some_and(|id| !referenced.contains(id))
    });
    Vec::from_iter(empty.map(Element::id)).into_iter().for_each(|it| cib.remove(it));
    cib
}

pub(super) fn text(cib: &Document) -> String {
    cib.root().child("configuration").map(|it| it.to_xml_compact()).unwrap_or_default()
}

/// A digest of the configuration without all that a rollback leaves as it is: run-time state, bookkeeping, a trial
/// and a stop stage.
pub fn digest(cib: &Document) -> String {
    md5_hex(text(&settings(cib)))
}

pub(super) fn settings(cib: &Document) -> Document {
    let mut state = Owners::of(cib).agent_state(cib);
    state.extend(
        entries(cib)
            .filter(|(_, entry)| RunTimeState::default().includes(*entry))
            .map(|(key, _)| key),
    );
    without(cib, |key| state.contains(key))
}

/// Two versions without agents' state and bookkeeping; `None` if they are then equal. The record of the `current` CIB
/// counts too, because an agent's write is recorded only afterwards.
pub fn differing(old: &Document, new: &Document, current: &Document) -> Option<[Document; 2]> {
    let [before, after] = [old, new].map(|cib| Owners::of(cib).agent_state(cib));
    let deleted = &before - &entries(new).map(|(key, _)| key).collect();
    let owners = Owners::of(current);
    let is_agents =
        |key: &Key| after.contains(key) || deleted.contains(key) || owners.reserves(key);
    Some([old, new].map(|cib| without(cib, is_agents))).filter(|[old, new]| text(old) != text(new))
}
