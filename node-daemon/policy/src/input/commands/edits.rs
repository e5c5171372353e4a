//! The changes that both tools make.

use cib_model::{Element, ElementId};

use super::cib::Cib;
use super::words::Pair;
use super::{Result, is_among};

pub const META: &str = "meta_attributes";
pub const PARAMETERS: &str = "instance_attributes";
pub const OPTIONS: &str = "cib-bootstrap-options";

/// The agents of the provider `pacemaker` that `heartbeat` lacks.
const PACEMAKER_AGENTS: &str = "attribute ClusterMon controld HealthCPU HealthIOWait HealthSMART ifspeed o2cb ping remote SystemHealth";

/// The class, provider and type of an agent. The tools look a short name up among the installed agents.
pub fn agent(name: &str) -> Vec<Pair<'_>> {
    let ocf = |provider, kind| vec![("class", "ocf"), ("provider", provider), ("type", kind)];
    let short =
        |kind| ocf(if is_among(kind, PACEMAKER_AGENTS) { "pacemaker" } else { "heartbeat" }, kind);
    match name.split_once(':') {
        Some(("ocf", rest)) => rest
            .trim_start_matches(':')
            .split_once(':')
            .map_or_else(|| short(rest), |(provider, kind)| ocf(provider, kind)),
        Some((class, kind)) => vec![("class", class), ("type", kind)],
        None if name.starts_with("fence_") => vec![("class", "stonith"), ("type", name)],
        None => short(name),
    }
}

impl Cib {
    /// Sets values in a set of pairs. An empty value removes the pair.
    pub fn update_set(&mut self, set: ElementId, pairs: &[Pair<'_>]) -> Result {
        for (name, value) in pairs {
            match self.children(set, |it| it.attribute("name") == Some(name))?.first() {
                Some(pair) if value.is_empty() => self.remove(*pair),
                Some(pair) => self.set(*pair, &[("value", value)])?,
                None if value.is_empty() => {}
                None => _ = self.add(set, "nvpair", &[("name", name), ("value", value)])?,
            }
        }
        Ok(())
    }

    /// The same in the owner's first set with this tag that has neither a rule nor a reference.
    pub fn update(&mut self, owner: ElementId, tag: &str, pairs: &[Pair<'_>]) -> Result {
        let is_plain = |it: Element<'_>| {
            it.name() == tag
                && it.attribute("id-ref").is_none()
                && it.children().next().is_none_or(|first| first.name() != "rule")
        };
        let set = match self.children(owner, is_plain)?.first() {
            Some(set) => *set,
            None if pairs.iter().all(|(_, value)| value.is_empty()) => return Ok(()),
            None => self.add(owner, tag, &[])?,
        };
        self.update_set(set, pairs)
    }

    /// The set with this id in a section, which is added if it is new.
    pub fn option_set(&mut self, section: &str, id: &str) -> Result<ElementId> {
        let tag = if section == "crm_config" { "cluster_property_set" } else { META };
        let known = self
            .find(id)
            .filter(|it| !self.replaces && it.parent().is_some_and(|it| it.name() == section));
        known.map(Element::id).map_or_else(|| self.define(section, tag, id), Ok)
    }

    /// The resources themselves, or the members of tags.
    pub fn resources(&self, ids: &[&str]) -> Result<Vec<ElementId>> {
        let members = |id| match self.find(id).filter(|it| it.name() == "tag") {
            Some(tag) => Vec::from_iter(tag.children().filter_map(Element::xml_id)),
            None => vec![id],
        };
        ids.iter().copied().flat_map(members).map(|id| self.resource(id)).collect()
    }

    /// Moves a resource into a group, clone or bundle.
    pub fn adopt(&mut self, parent: ElementId, member: ElementId, index: usize) -> Result {
        let (whole, part) = (self.element(parent), self.element(member));
        let id = part.xml_id().unwrap_or_default().escape_debug();
        if let Some(owner) = part.parent().and_then(Element::xml_id) {
            return Err(format!("{id} is already a part of {}", owner.escape_debug()));
        }
        if parent == member
            || whole.ancestors().any(|it| it.id() == member)
            || whole.ancestors().count() > 5
        {
            return Err(format!(
                "{id} cannot be a part of {}",
                whole.xml_id().unwrap_or_default().escape_debug()
            ));
        }
        self.place(member, parent, index);
        Ok(())
    }

    /// Removes an object, the references to it, and the group or clone that this leaves empty.
    pub fn delete(&mut self, object: ElementId) -> Result {
        let is_only_member = |cib: &Cib, it: Element<'_>| {
            it.children().filter(|child| cib.is_resource(child.id())).nth(1).is_none()
        };
        let parent =
            self.element(object).parent().filter(|it| is_among(it.name(), "group clone master"));
        if let Some(parent) =
            parent.filter(|it| self.is_resource(object) && is_only_member(self, *it))
        {
            return self.delete(parent.id());
        }
        let parts = self.element(object).descendants().filter(|it| self.is_resource(it.id()));
        let ids = std::collections::BTreeSet::from_iter(
            parts.filter_map(Element::xml_id).map(str::to_owned),
        );
        self.remove(object);
        let refers = |it: Element<'_>| {
            let own = is_among(it.name(), "resource_ref obj_ref").then_some("id");
            let mut targets = ["rsc", "with-rsc", "first", "then"]
                .into_iter()
                .chain(own)
                .filter_map(|name| it.attribute(name));
            targets.any(|id| ids.contains(id))
        };
        let constraints = self.section("constraints");
        let configuration = self.element(constraints).parent().into_iter();
        let sections = configuration
            .flat_map(Element::children)
            .filter(|it| is_among(it.name(), "constraints tags"));
        for mut reference in self.search(sections.flat_map(Element::descendants), refers)? {
            let is_last = |it: Element<'_>, parent: Element<'_>| {
                parent.xml_id().is_some() && parent.children_named(it.name()).nth(1).is_none()
            };
            while let Some(parent) =
                self.element(reference).parent().filter(|it| is_last(self.element(reference), *it))
            {
                reference = parent.id();
            }
            self.remove(reference);
        }
        let section = self.section("fencing-topology");
        for level in self.children(section, |_| true)? {
            let devices = self.element(level).attribute("devices").unwrap_or_default().split(',');
            match Vec::from_iter(devices.filter(|it| !ids.contains(*it))).join(",") {
                rest if rest.is_empty() => self.remove(level),
                rest => self.set(level, &[("devices", &rest)])?,
            }
        }
        Ok(())
    }

    /// Replaces a group or clone with its members.
    pub fn dissolve(&mut self, whole: ElementId) -> Result {
        let resources = self.section("resources");
        for member in self.children(whole, |it| self.is_resource(it.id()))? {
            self.place(member, resources, usize::MAX);
        }
        self.delete(whole)
    }

    /// Adds the constraint of `crm_resource --ban` or `--move`.
    pub fn relocate(&mut self, resource: &str, node: &str, is_ban: bool, role: &str) -> Result {
        self.resource(resource)?;
        let (ban, preference) =
            (format!("cli-ban-{resource}-on-{node}"), format!("cli-prefer-{resource}"));
        let contradicts = |it: &Element<'_>| !is_ban || it.attribute("node") == Some(node);
        let former = self.find(&preference).filter(contradicts).into_iter().chain(self.find(&ban));
        Vec::from_iter(former.map(Element::id)).into_iter().for_each(|it| self.remove(it));
        let (id, score) = if is_ban { (ban, "-INFINITY") } else { (preference, "INFINITY") };
        let constraint = self.define("constraints", "rsc_location", &id)?;
        self.set(constraint, &[("rsc", resource), ("role", role), ("node", node), ("score", score)])
    }

    /// Removes those constraints.
    pub fn clear(&mut self, resource: &str, node: Option<&str>) -> Result {
        self.remove_constraints(|it| {
            it.xml_id().is_some_and(|id| id.starts_with("cli-"))
                && it.attribute("rsc") == Some(resource)
                && node.is_none_or(|node| it.attribute("node") == Some(node))
        })
        .map(drop)
    }

    /// Makes the constraints of a resource name another one, and removes those that then relate that to itself.
    /// crmsh also does so `in_sets`, and pcs does not.
    pub fn redirect_constraints(&mut self, resource: &str, to: ElementId, in_sets: bool) -> Result {
        let (section, id) =
            (self.section("constraints"), self.element(to).xml_id().unwrap_or_default().to_owned());
        let names = ["rsc", "with-rsc", "first", "then", "id"];
        let refers = |it: Element<'_>| {
            (in_sets || it.name() != "resource_ref")
                && it.attributes().any(|(name, value)| value == resource && names.contains(&name))
        };
        for reference in self.search(self.element(section).descendants(), refers)? {
            let has = |cib: &Cib, name: &str, id: &str| {
                cib.element(reference).attribute(name) == Some(id)
            };
            let named = Vec::from_iter(
                names.into_iter().filter(|name| has(self, name, resource)).map(|name| (name, &*id)),
            );
            self.set(reference, &named)?;
            if names.iter().filter(|name| has(self, name, &id)).count() > 1 {
                self.remove(reference);
            }
        }
        Ok(())
    }

    /// Returns whether there was any.
    pub fn remove_constraints(&mut self, matches: impl Fn(Element<'_>) -> bool) -> Result<bool> {
        let section = self.section("constraints");
        let found = self.children(section, matches)?;
        found.iter().for_each(|it| self.remove(*it));
        Ok(!found.is_empty())
    }

    /// Adds elements such as `resource_ref`.
    pub fn refer(&mut self, parent: ElementId, tag: &str, ids: &[&str]) -> Result {
        ids.iter().try_for_each(|id| self.add(parent, tag, &[("id", id)]).map(drop))
    }
}
