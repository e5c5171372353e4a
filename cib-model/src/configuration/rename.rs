//! Renames. They are made in a copy of the current CIB, so that a resource inherits its run-time state.

use std::collections::{BTreeMap, BTreeSet};

use cib_text::without_number;

use super::error::suggestion;
use super::ownership::{Key, Owners, digest, entries};
use super::parts::is_resource;
use super::run_time::RunTimeState;
use super::{Configuration, Error, KeyPath};
use crate::{Document, Element};

impl Configuration {
    /// The new ids by the old ones, for the renames that `current` has yet to undergo.
    pub fn renames_in(&self, current: &Document) -> Result<BTreeMap<String, String>, Error> {
        let owners = Owners::of(current);
        let error = |table, id, message: String| {
            Err(KeyPath::default().key(table).key(id).key("renamed-from").error(message))
        };
        if let Some((id, _)) = self.template.iter().find(|(_, it)| it.renamed_from.is_some()) {
            return error("template", id, "a template has no run-time state".to_owned());
        }
        let existing = BTreeSet::from_iter(
            current.elements().filter(|it| is_resource(*it)).filter_map(Element::xml_id),
        );
        let gone = existing.iter().copied().filter(|id| !self.resource.contains_key(*id));
        let mut renames = BTreeMap::new();
        for (new, resource) in &self.resource {
            let Some(old) = &resource.renamed_from else { continue };
            if self.resource.contains_key(old) {
                return error("resource", new, format!("`{old}` is still defined"));
            }
            if let Some(other) = renames.insert(old.clone(), new.clone()) {
                return error("resource", new, format!("`{old}` is also renamed to `{other}`"));
            }
            if existing.contains(&**old) && existing.contains(&**new) {
                return error("resource", new, format!("the cluster has both `{old}` and `{new}`"));
            }

            if !existing.contains(&**old) && !existing.contains(&**new) {
                let hint = suggestion(old, gone.clone());
                if !hint.is_empty() && !owners.renamed.contains_key(new) {
                    return error(
                        "resource",
                        new,
                        format!("the cluster has no resource `{old}`{hint}"),
                    );
                }
            }
        }
        renames.retain(|old, _| existing.contains(&**old));
        let (gone, added) = (
            BTreeSet::from_iter(gone),
            self.resource.keys().filter(|id| !existing.contains(&***id)),
        );
        let infer = |renames: &mut BTreeMap<String, String>, old: &str, new: &String| {
            if gone.contains(old) && !renames.values().any(|id| id == new) {
                renames.entry(old.to_owned()).or_insert_with(|| new.clone());
            }
        };
        for new in added.clone() {
            owners.renamed.get(new).inspect(|old| infer(&mut renames, old, new));
        }
        // The members of a group or clone keep running when only its id changes, so its bans have to stay.
        for tag in ["group", "clone"] {
            let parents = added.clone().filter(|id| self.resource[*id].kind().0 == tag);
            let parents = BTreeMap::from_iter(
                parents.flat_map(|id| self.resource[id].members().map(move |it| (it, id))),
            );
            for old in current.root().descendants().filter(|it| it.name() == tag) {
                let members =
                    old.children().filter(|it| is_resource(*it)).filter_map(Element::xml_id);
                let new =
                    BTreeSet::from_iter(members.filter_map(|id| {
                        parents.get(renames.get(id).map_or(id, |it| it)).copied()
                    }));
                if let (Some(old), Some(new), 1) = (old.xml_id(), new.first(), new.len()) {
                    infer(&mut renames, old, new);
                }
            }
        }
        Ok(renames)
    }
}

/// The name with `new` in place of `old`, if it has that between separators.
fn with_id(name: &str, old: &str, new: &str) -> Option<String> {
    let is_boundary = |next: Option<char>| next.is_none_or(|c| !c.is_alphanumeric());
    let mut parts = name.match_indices(old).map(|(at, _)| (&name[..at], &name[at + old.len()..]));
    let (start, end) = parts.find(|(start, end)| {
        is_boundary(start.chars().next_back()) && is_boundary(end.chars().next())
    })?;
    Some(format!("{start}{new}{end}"))
}

/// Renames a resource and its run-time state, and adds the new keys to the agents' state.
pub(super) fn rename(
    cib: &mut Document,
    old: &str,
    new: &str,
    state: &mut RunTimeState<'_>,
    owners: &mut Owners,
) {
    owners.note_rename(old, new);
    let mut agents = Vec::from_iter(
        entries(cib).filter(|(key, _)| state.agents.contains(key)).map(|(_, it)| it.id()),
    );
    let (mut edits, mut copies) = (Vec::new(), Vec::new());
    for element in cib.elements() {
        let is_named = is_resource(element) || element.name() == "resource_ref";
        for name in ["rsc", "with-rsc", "first", "then"].into_iter().chain(is_named.then_some("id"))
        {
            edits.extend(
                (element.attribute(name) == Some(old))
                    .then(|| (element.id(), name, new.to_owned())),
            );
        }
        if !state.includes(element) {
            continue;
        }
        if element.attribute("rsc") == Some(old) {
            // Tools and handlers find their constraints by ids that contain the resource's.
            let renamed =
                |part: Element<'_>| Some((part.id(), "id", with_id(part.xml_id()?, old, new)?));
            edits.extend(element.descendants().filter_map(renamed));
        } else if !element.ancestors().any(is_resource)
            && !RunTimeState::default().includes(element)
        {
            let name = element.attribute("name").unwrap_or_default();
            match (name.strip_prefix("master-"), element.parent()) {
                (Some(id), _) if without_number(id) == old => {
                    edits.push((element.id(), "name", format!("master-{new}{}", &id[old.len()..])));
                }
                // The original stays, because its name may contain the id by chance.
                (None, Some(set)) => copies
                    .extend(with_id(name, old, new).map(|name| (set.id(), element.id(), name))),
                _ => {}
            }
        }
    }
    let mut stale = BTreeSet::new();
    for (set, original, name) in copies {
        let digest_of = |cib: &Document, pair| {
            Key::of(cib.element(pair)).map(|key| digest(&key, cib.element(pair)))
        };
        let existing = cib.element(set).children().find(|it| it.attribute("name") == Some(&name));
        if let Some(existing) = existing.map(Element::id) {
            // A copy that no agent has changed is not newer than the value that it was made from.
            let is_unused = digest_of(cib, original).is_some_and(|it| owners.copies.contains(&it));
            stale.insert(if is_unused { original } else { existing });
            if is_unused {
                continue;
            }
        }
        let copy = cib.duplicate(set, original);
        cib.remove_attribute(copy, "id");
        cib.set_attribute(copy, "name", &name);
        owners.copies.extend(digest_of(cib, copy));
        agents.push(copy);
    }
    edits.iter().for_each(|(element, name, value)| cib.set_attribute(*element, name, value));
    state.agents.extend(agents.into_iter().filter_map(|it| Key::of(cib.element(it))));
    stale.into_iter().for_each(|pair| cib.remove(pair));
}
