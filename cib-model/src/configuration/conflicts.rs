//! The settings and constraints of a file that contradict the state of agents.

use std::collections::{BTreeMap, BTreeSet};

use super::ownership::{Key, Owners, content, entries};
use crate::Document;

/// What happens when a configuration contradicts a value that an agent has written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnConflict {
    /// The configuration is not applied. Its plan shows the effects of overwriting the value.
    #[default]
    Refuse,
    /// The cluster's value stays.
    Keep,
    /// The configuration's value replaces the cluster's.
    Overwrite,
}

/// The keys in `new` whose values agents have changed or deleted in `current`.
pub(super) fn find(
    current: &Document,
    new: &Document,
    owners: &Owners,
    state: &BTreeSet<Key>,
) -> BTreeSet<Key> {
    let old = BTreeMap::from_iter(entries(current));
    let conflicting = entries(new).filter(|(key, new)| match old.get(key) {
        Some(old) => state.contains(key) && content(*old) != content(*new),
        None => {
            let owner = || new.parent()?.parent()?.xml_id();
            let has_owner = || {
                owner().or(new.attribute("rsc")).is_none_or(|id| current.get_by_id(id).is_some())
            };
            owners.reserves(key) && has_owner()
        }
    });
    conflicting.map(|(key, _)| key).collect()
}

pub(super) fn remove(cib: &mut Document, keys: &BTreeSet<Key>) {
    let listed = entries(cib).filter(|(key, _)| keys.contains(key)).map(|(_, it)| it.id());
    Vec::from_iter(listed).into_iter().for_each(|element| cib.remove(element));
}
