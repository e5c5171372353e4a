//! The first stage of a change that deletes or replaces resources: they stop while their old definitions still apply.
//!
//! The stage only adds sets whose ids start with [`ID`]. Removing them undoes it, and a configuration is always read
//! without them.

use std::collections::{BTreeMap, BTreeSet};

use super::records;
use crate::settings::ClusterOption;
use crate::settings::Settings;
use crate::{Document, Element, ElementId};

pub const ID: &str = "understudy-stage";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stage {
    /// The primitives and bundles that stop.
    pub resources: BTreeSet<String>,
    /// The node on which `command` has to run; empty if it is unknown.
    pub node: String,
    /// The shell command that finishes the change; empty if there is none.
    pub command: String,
}

fn section<'d>(cib: &'d Document, name: &str) -> impl Iterator<Item = Element<'d>> {
    let section = cib.root().child("configuration").and_then(|it| it.child(name));
    section.into_iter().flat_map(Element::descendants)
}

/// The class, provider and type of each primitive, and the container runtime of each bundle.
fn agents(cib: &Document) -> BTreeMap<&str, [Option<&str>; 3]> {
    let all = section(cib, "resources")
        .filter(|it| matches!(it.name(), "primitive" | "template" | "bundle"));
    let by_id = BTreeMap::from_iter(all.filter_map(|it| Some((it.xml_id()?, it))));
    let resources = by_id.iter().filter(|(_, it)| it.name() != "template");
    resources
        .map(|(id, resource)| {
            let runtime = resource
                .children()
                .map(Element::name)
                .find(|tag| matches!(*tag, "docker" | "podman"));
            let source =
                resource.attribute("template").and_then(|id| by_id.get(id)).unwrap_or(resource);
            (*id, ["class", "provider", "type"].map(|name| source.attribute(name).or(runtime)))
        })
        .collect()
}

/// The parameters of each primitive that has any.
fn parameters(cib: &Document) -> BTreeMap<&str, BTreeSet<(&str, &str)>> {
    let all = section(cib, "resources").filter(|it| it.name() == "primitive").filter_map(|it| {
        let pairs = it.children_named("instance_attributes").flat_map(Element::children);
        let pairs = pairs.filter_map(|pair| pair.attribute("name").zip(pair.attribute("value")));
        Some((it.xml_id()?, BTreeSet::from_iter(pairs)))
    });
    all.filter(|(_, pairs)| !pairs.is_empty()).collect()
}

/// The primitives and bundles that `after` deletes or gives another agent, or whose agent and parameters it hands to
/// another id. Fence devices are left out, because a stopped one cannot fence.
pub fn retired_by(before: &Document, after: &Settings<'_>) -> BTreeSet<String> {
    let (leaves_running, after) =
        (!after.options().flag(ClusterOption::StopRemovedResources), after.cib());
    let (new, [old_values, new_values]) = (agents(after), [before, after].map(parameters));
    let changed = new_values.iter().filter(|(id, values)| old_values.get(*id) != Some(values));
    let taken = BTreeSet::from_iter(changed.map(|(id, values)| (new.get(id), Some(values))));
    let old = agents(before).into_iter().filter(|(id, agent)| {
        let values = old_values.get(id);
        let is_handed_over = values != new_values.get(id) && taken.contains(&(Some(agent), values));
        agent[0] != Some("stonith")
            && new.get(id).map_or(!leaves_running, |new| new != agent || is_handed_over)
    });
    old.map(|(id, _)| id.to_owned()).collect()
}

/// The primitives whose own parameters differ.
pub fn reconfigured(before: &Document, after: &Document) -> BTreeSet<String> {
    let [old, new] = [before, after].map(parameters);
    old.keys()
        .chain(new.keys())
        .filter(|id| old.get(*id) != new.get(*id))
        .map(|id| (*id).to_owned())
        .collect()
}

fn override_meta(cib: &mut Document, owner: ElementId, id: &str, name: &str, value: &str) {
    let set = cib.append_element(owner, "meta_attributes");
    cib.set_attribute(set, "id", id);
    cib.set_attribute(set, "score", "INFINITY");
    let pair = cib.append_element(set, "nvpair");
    for (attribute, text) in [("id", &*format!("{id}.{name}")), ("name", name), ("value", value)] {
        cib.set_attribute(pair, attribute, text);
    }
}

impl Stage {
    /// The unfinished stage of a CIB.
    pub fn read(cib: &Document) -> Option<Stage> {
        let set = records::find(cib, ID)?;
        let text = |name| records::value(set, name).unwrap_or_default().to_owned();
        let resources = text("resources").split_whitespace().map(str::to_owned).collect();
        Some(Stage { resources, node: text("node"), command: text("command") })
    }

    /// Puts the stage into a CIB, in place of any other.
    pub fn write(&self, cib: &mut Document) {
        remove(cib);
        let Some(configuration) = cib.root().child("configuration") else { return };
        let (configuration, defaults) =
            (configuration.id(), configuration.child("rsc_defaults").map(Element::id));
        let stopping = section(cib, "resources")
            .filter_map(|it| Some((it.id(), self.resources.get(it.xml_id()?)?)));
        for (resource, id) in Vec::from_iter(stopping) {
            override_meta(cib, resource, &format!("{ID}-stop-{id}"), "target-role", "Stopped");
        }
        // Otherwise resources would move into the gap, and back after the next stage.
        let defaults =
            defaults.unwrap_or_else(|| cib.append_element(configuration, "rsc_defaults"));
        override_meta(cib, defaults, &format!("{ID}-hold"), "resource-stickiness", "INFINITY");
        let resources = Vec::from_iter(self.resources.iter().cloned()).join(" ");
        records::write(
            cib,
            ID,
            [
                ("resources", resources),
                ("node", self.node.clone()),
                ("command", self.command.clone()),
            ],
        );
    }
}

/// Removes an unfinished stage from a CIB.
pub fn remove(cib: &mut Document) {
    records::remove(cib, ID);
    let sets = section(cib, "resources").chain(section(cib, "rsc_defaults")).filter(|set| {
        set.name() == "meta_attributes" && set.xml_id().is_some_and(|id| id.starts_with(ID))
    });
    let is_spent = |it: &Element<'_>| it.name() == "rsc_defaults" && it.children().count() == 1;
    for element in Vec::from_iter(sets.map(|set| set.parent().filter(is_spent).unwrap_or(set).id()))
    {
        cib.remove(element);
    }
}
