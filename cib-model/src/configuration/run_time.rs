//! Run-time state: the parts of a CIB's configuration that operators, agents and the cluster change in daily work.

use std::collections::BTreeSet;

use super::initial::is_initial_default;
use super::ownership::{Key, is_record};
use super::parts::{OPTION_SET, is_resource};
use crate::document::IdIndex;
use crate::settings::hold::Holder;
use crate::settings::{Editor, Scope, Settings};
use crate::{Document, Element, ElementId};

/// Whether a set, a pair or a constraint belongs to a running command.
pub(super) fn is_temporary(element: Element<'_>) -> bool {
    let id = element.xml_id().unwrap_or_default();
    matches!(Holder::of_id(id), Some(Holder::Roll | Holder::Probe))
        || id == super::initial::AWAITS_JOIN
        || id.starts_with("cli-") && id.ends_with(".temporary")
}

/// Whether the cluster or a running command has written a pair or constraint for its own use.
pub(super) fn is_bookkeeping(pair: Element<'_>) -> bool {
    if is_temporary(pair) {
        return true;
    }
    let is_option = pair.parent().is_some_and(|set| set.name() == OPTION_SET);
    is_option
        && match pair.attribute("name") {
            Some("dc-version" | "cluster-infrastructure" | "last-lrm-refresh") => true,
            Some("understudy-roll" | "understudy-roll-summary") => true,
            Some("have-watchdog") => pair.attribute("value") == Some("false"),
            _ => pair.parent().is_some_and(is_record),
        }
}

/// Gives `new` a section for the initial resource defaults of `current`, in its usual place.
fn add_defaults_section(current: &Document, new: &mut Document) -> Option<ElementId> {
    const SECTION: &str = "rsc_defaults";
    current
        .root()
        .child("configuration")?
        .child(SECTION)?
        .descendants()
        .find(|it| is_initial_default(*it))?;
    let parent = new.root().child("configuration").filter(|it| it.child(SECTION).is_none())?;
    let next = parent.children().skip_while(|it| it.name() != "constraints").nth(1);
    Some(match (next.map(|it| it.id()), parent.id()) {
        (Some(next), _) => new.insert_element_before(next, SECTION),
        (None, parent) => new.append_element(parent, SECTION),
    })
}

#[derive(Default)]
pub(super) struct RunTimeState<'c> {
    /// The patterns of the configuration's `keep`.
    pub(super) further: &'c [String],
    /// The state that agents have written.
    pub(super) agents: BTreeSet<Key>,
}

impl RunTimeState<'_> {
    /// Whether a pair or a constraint is run-time state.
    pub(super) fn includes(&self, element: Element<'_>) -> bool {
        if !self.agents.is_empty() && Key::of(element).is_some_and(|key| self.agents.contains(&key))
        {
            return true;
        }
        let is_listed = |name: &str| self.further.iter().any(|pattern| matches(pattern, name));
        let Some(parent) = element.parent() else { return false };
        if parent.name() == "constraints" {
            let id = element.xml_id().unwrap_or_default();
            return ["cli-ban-", "cli-prefer-", "cli-standby-"]
                .iter()
                .any(|start| id.starts_with(start))
                || is_listed(id);
        }
        let (Some(name), Some(owner)) = (element.attribute("name"), parent.parent()) else {
            return false;
        };
        // A setting under a rule, such as a maintenance window, is policy.
        if element.name() != "nvpair" || parent.child("rule").is_some() {
            return false;
        }
        is_listed(name)
            || match (owner.name(), parent.name()) {
                ("crm_config", _) => {
                    matches!(
                        name,
                        "maintenance-mode"
                            | "stop-all-resources"
                            | "cluster-name"
                            | "have-watchdog"
                    ) || is_bookkeeping(element)
                        || parent.xml_id().is_some_and(is_listed)
                }
                ("node", "instance_attributes") => matches!(name, "standby" | "maintenance"),
                (_, "meta_attributes") => is_resource(owner) && RESTRICTIONS.contains(&name),
                _ => false,
            }
    }

    /// Copies the state and the initial defaults in `current` that `new` does not set. Returns a description of the
    /// operators' part of it.
    pub(super) fn carry_over(&self, current: &Document, new: &mut Document) -> Vec<String> {
        add_defaults_section(current, new);
        let mut kept = Vec::new();
        let mut moves = Vec::new();
        let index = IdIndex::build(new);
        let counterpart = |owner: Element<'_>| match owner.xml_id() {
            Some(id) => index.all(id).find(|other| other.name() == owner.name()),
            None => new.root().child("configuration")?.child(owner.name()),
        };
        for element in
            current.root().descendants().filter(|it| self.includes(*it) || is_initial_default(*it))
        {
            let Some(parent) = element.parent() else { continue };
            if let ("nvpair", Some(old_owner)) = (element.name(), parent.parent()) {
                let name = element.attribute("name");
                let Some(owner) = counterpart(old_owner) else { continue };
                let sets =
                    owner.children_named(parent.name()).filter(|set| set.child("rule").is_none());
                let mut pairs = sets
                    .flat_map(Element::children)
                    .filter(|pair| is_temporary(*pair) == is_temporary(element));
                if !pairs.any(|pair| pair.attribute("name") == name) {
                    moves.push((element, owner.id()));
                    kept.extend(describe(element, old_owner));
                }
            } else if let (Some(id), Some(section)) = (element.xml_id(), counterpart(parent)) {
                let members = element
                    .descendants()
                    .filter(|part| part.name() == "resource_ref")
                    .filter_map(Element::xml_id);
                let named = ["rsc", "with-rsc", "first", "then"]
                    .into_iter()
                    .filter_map(|name| element.attribute(name));
                if index.first(id).is_none()
                    && named.chain(members).all(|resource| index.first(resource).is_some())
                {
                    moves.push((element, section.id()));
                    kept.push(format!("constraint {id}"));
                }
            }
        }
        for (element, owner) in moves {
            let parent = match element.parent() {
                Some(set) if element.name() == "nvpair" => set_like(set, new, owner),
                _ => owner,
            };
            new.copy_subtree(parent, element);
        }
        kept
    }
}

/// Describes the standby and maintenance of some nodes.
pub(super) fn of_nodes<'d>(cib: &'d Document, is_meant: impl Fn(&'d str) -> bool) -> Vec<String> {
    let state = cib.root().descendants().filter(|pair| RunTimeState::default().includes(*pair));
    let described = state.filter_map(|pair| {
        let owner = pair.parent()?.parent()?;
        describe(pair, owner).filter(|_| owner.attribute("uname").is_some_and(&is_meant))
    });
    described.collect()
}

/// The meta attributes with which an administrator stops a resource or leaves it alone.
const RESTRICTIONS: [&str; 3] = ["target-role", "is-managed", "maintenance"];

/// The value and the id of the resource that sets it, if it is one of the [`RESTRICTIONS`].
fn restriction<'d>(
    settings: &Settings<'d>,
    resource: Element<'d>,
    name: &str,
) -> Option<(&'d str, &'d str)> {
    let values = settings.meta_of(resource);
    let (value, owner) = (values.get(name)?, values.source(name)?.parent()?.parent()?);
    let restricts = match name {
        "target-role" => {
            ["Stopped", "Unpromoted"].iter().any(|role| role.eq_ignore_ascii_case(value))
        }
        _ => crate::scalar::is_true(values.get(name)) == (name == "maintenance"),
    };
    (restricts && is_resource(owner)).then_some((value, owner.xml_id()?))
}

/// Keeps the stop or maintenance of resources that leave the group or clone from which they inherit it. `stated` is `new`
/// without the state that was carried over. Returns descriptions of the kept settings.
pub(super) fn keep_inherited(
    current: &Document,
    stated: &Document,
    new: &mut Document,
) -> Vec<String> {
    let [before, stated, after] = [current, stated, new].map(Settings::unconditional);
    let mut lost = Vec::new();
    for old in before
        .resources()
        .filter(|old| old.name() == "primitive" && old.parent().is_some_and(is_resource))
    {
        for name in RESTRICTIONS {
            let (Some(id), Some((value, from))) = (old.xml_id(), restriction(&before, old, name))
            else {
                continue;
            };
            let is_free = |settings: &Settings<'_>, id| {
                settings
                    .resource(id)
                    .is_some_and(|found| restriction(settings, found, name).is_none())
            };
            let is_lifted = |id| {
                let owner = stated.meta(id).source(name).and_then(|pair| pair.parent()?.parent());
                owner.is_some_and(is_resource) && is_free(&stated, id)
            };
            if is_free(&after, id) && !is_lifted(id) && !is_lifted(from) {
                lost.push([id, name, value].map(str::to_owned));
            }
        }
    }
    if lost.is_empty() {
        return Vec::new();
    }
    let mut editor = Editor::unconditional(new);
    lost.retain(|[id, name, value]| editor.set(Scope::Resource(id), name, value).is_ok());
    *new = editor.into_cib();
    lost.iter().map(|[id, name, value]| format!("{name}={value} of {id}")).collect()
}

/// The owner's set that stands for `old`; a new one in the same place among the sets if there is none.
fn set_like(old: Element<'_>, new: &mut Document, owner: ElementId) -> ElementId {
    let sets: Vec<Element<'_>> = new.element(owner).children_named(old.name()).collect();
    let same = sets.iter().find(|set| set.xml_id() == old.xml_id());
    if let Some(set) = same.filter(|set| set.child("rule").is_none()) {
        return set.id();
    }
    let is_id_taken = same.is_some();
    let place = old
        .parent()
        .and_then(|parent| parent.children_named(old.name()).position(|set| set == old));
    let set = match place.and_then(|place| sets.get(place)).map(|set| set.id()) {
        Some(next) => new.insert_element_before(next, old.name()),
        None => new.append_element(owner, old.name()),
    };
    for (name, value) in old.attributes().filter(|(name, _)| *name != "id" || !is_id_taken) {
        new.set_attribute(set, name, value);
    }
    set
}

/// Values that `keep` selects may be secret, and the cluster's own are of no interest.
fn describe(pair: Element<'_>, owner: Element<'_>) -> Option<String> {
    let name = pair.attribute("name")?;
    if is_bookkeeping(pair)
        || is_initial_default(pair)
        || matches!(name, "cluster-name" | "have-watchdog")
    {
        return None;
    }
    let value = pair.attribute("value").filter(|_| RunTimeState::default().includes(pair));
    let setting = value.map_or_else(|| name.to_owned(), |value| format!("{name}={value}"));
    Some(match owner.attribute("uname").or(owner.xml_id()) {
        Some(owner) => format!("{setting} of {owner}"),
        None => setting,
    })
}

/// `*` in the pattern matches any text.
pub(super) fn matches(pattern: &str, name: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == name };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let between = name.strip_prefix(start).and_then(|name| name.strip_suffix(end));
    between
        .and_then(|text| {
            middle.split('*').try_fold(text, |text, part| Some(text.split_once(part)?.1))
        })
        .is_some()
}
