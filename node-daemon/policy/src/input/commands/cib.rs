//! The CIB that the commands build, with an index of its ids.

use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};

use cib_model::document::is_name;
use cib_model::schema::Schema;
use cib_model::validate::{conforming, validate};
use cib_model::{Document, Element, ElementId};

use super::words::{self, Pair};
use super::{Commands, Error, Result, is_among};

/// Elements that all commands together may search through. It limits the time that repeated changes take.
const MAX_SEARCHED: usize = 100_000_000;
const MAX_NOTES: usize = 20;
const RESOURCES: &str = "primitive group clone master bundle template";
/// The tag of a resource that a group or clone names before its definition.
const UNDEFINED: &str = "undefined";
pub(super) const NEED_IDS: &str = "instance_attributes meta_attributes utilization nvpair op rule expression date_expression \
    date_spec duration rsc_expression op_expression resource_set fencing-level acl_permission recipient attribute \
    port-mapping storage-mapping";
/// Their ids refer to other elements, or are in a namespace of their own.
const NOT_INDEXED: &str = "node resource_ref obj_ref role acl_target acl_group";

pub struct Cib {
    document: Document,
    ids: HashMap<String, ElementId>,
    /// The last number that was appended to each generated id.
    suffixes: HashMap<String, usize>,
    nodes: BTreeMap<String, ElementId>,
    searched: Cell<usize>,
    /// Of the current command.
    pub line: u32,
    /// Whether a definition replaces an earlier one with its id.
    pub replaces: bool,
    /// Whether a command has listed the nodes, rather than mentioned some.
    pub has_node_list: bool,
    /// Whether a group or clone takes the place of its first member, as in crmsh. The order breaks ties.
    pub orders_by_members: bool,
    /// The primitives whose only monitor is the default of `pcs`.
    pub default_monitors: Vec<String>,
    pub notes: Vec<String>,
}

impl Default for Cib {
    fn default() -> Cib {
        let mut document = Document::new("cib");
        let root = document.root_id();
        for name in ["admin_epoch", "epoch", "num_updates"] {
            document.set_attribute(root, name, "0");
        }
        let configuration = document.append_element(root, "configuration");
        for section in ["crm_config", "nodes", "resources", "constraints"] {
            document.append_element(configuration, section);
        }
        Cib {
            document,
            ids: HashMap::new(),
            suffixes: HashMap::new(),
            nodes: BTreeMap::new(),
            searched: Cell::new(0),
            line: 0,
            replaces: false,
            has_node_list: false,
            orders_by_members: false,
            default_monitors: Vec::new(),
            notes: Vec::new(),
        }
    }
}

impl Cib {
    pub fn note(&mut self, text: &str) {
        if self.notes.len() < MAX_NOTES {
            self.notes.push(format!("line {}: {text}", self.line));
        }
    }

    pub fn element(&self, id: ElementId) -> Element<'_> {
        self.document.element(id)
    }

    pub fn find(&self, id: &str) -> Option<Element<'_>> {
        self.ids.get(id).map(|it| self.element(*it))
    }

    /// The element with this id, which must have one of these tags.
    pub fn get(&self, id: &str, tags: &str, what: &str) -> Result<ElementId> {
        let found = self.find(id).filter(|it| is_among(it.name(), tags));
        found
            .map(Element::id)
            .ok_or_else(|| format!("no earlier line defines the {what} {}", id.escape_debug()))
    }

    pub fn resource(&self, id: &str) -> Result<ElementId> {
        self.get(id, RESOURCES, "resource")
    }

    pub fn search<'d>(
        &self,
        among: impl Iterator<Item = Element<'d>>,
        accepts: impl Fn(Element<'d>) -> bool,
    ) -> Result<Vec<ElementId>> {
        let counted = among.inspect(|_| self.searched.set(self.searched.get() + 1));
        let found = counted.filter(|it| accepts(*it)).map(Element::id).collect();
        let too_many = || {
            format!("the commands search more than {} million elements", MAX_SEARCHED / 1_000_000)
        };
        (self.searched.get() <= MAX_SEARCHED).then_some(found).ok_or_else(too_many)
    }

    pub fn children(
        &self,
        parent: ElementId,
        accepts: impl Fn(Element<'_>) -> bool,
    ) -> Result<Vec<ElementId>> {
        self.search(self.element(parent).children(), accepts)
    }

    pub fn section(&mut self, tag: &str) -> ElementId {
        let configuration = self.child(self.document.root_id(), "configuration");
        self.child(configuration, tag)
    }

    /// The first child with this tag, which is added if there is none.
    pub fn child(&mut self, parent: ElementId, tag: &str) -> ElementId {
        self.element(parent).child(tag).map(Element::id).unwrap_or_else(|| self.append(parent, tag))
    }

    fn append(&mut self, parent: ElementId, tag: &str) -> ElementId {
        let element = self.document.append_element(parent, tag);
        self.document.set_line(element, self.line);
        element
    }

    /// Without an `id` among the attributes, [`Cib::finish`] generates one if the element needs it.
    pub fn add(
        &mut self,
        parent: ElementId,
        tag: &str,
        attributes: &[Pair<'_>],
    ) -> Result<ElementId> {
        let element = self.append(parent, tag);
        self.set(element, attributes).map(|()| element)
    }

    /// Defines an object in a section. A resource stays in the group or clone that has named it already.
    pub fn define(&mut self, section: &str, tag: &str, id: &str) -> Result<ElementId> {
        let is_replaced = |it: &Element<'_>| {
            it.name() == UNDEFINED && is_among(tag, RESOURCES) || self.replaces && it.name() == tag
        };
        let Some(element) = self.find(id).filter(is_replaced).map(Element::id) else {
            let section = self.section(section);
            return self.add(section, tag, &[("id", id)]);
        };
        let resources = self.section("resources");
        for child in self.children(element, |_| true)? {
            match self.is_resource(child) {
                true => self.place(child, resources, usize::MAX),
                false => self.remove(child),
            }
        }
        self.document.clear_attributes(element);
        self.document.set_attribute(element, "id", id);
        self.document.rename(element, tag);
        self.document.set_line(element, self.line);
        Ok(element)
    }

    /// A resource that a later line may define.
    pub fn member(&mut self, id: &str) -> Result<ElementId> {
        let resources = self.section("resources");
        match self.find(id) {
            None => self.add(resources, UNDEFINED, &[("id", id)]),
            Some(known) if known.name() == UNDEFINED => Ok(known.id()),
            Some(_) => self.resource(id),
        }
    }

    pub fn is_resource(&self, element: ElementId) -> bool {
        let tag = self.element(element).name();
        tag == UNDEFINED || is_among(tag, RESOURCES)
    }

    /// Sets XML attributes. Both tools accept keywords in any case.
    pub fn set(&mut self, element: ElementId, attributes: &[Pair<'_>]) -> Result {
        for (name, value) in attributes {
            if !is_name(name) {
                return Err("an option has an invalid name".into());
            }
            let spelt = match *name {
                "role" | "rsc-role" | "with-rsc-role" => words::role(value),
                "kind" => words::kind(value),
                "score" => words::score(value),
                "symmetrical" | "sequential" | "require-all" => {
                    words::spelling(value, "true false")
                }
                "id" => self.index(element, value).map(|()| None)?,
                _ => None,
            };
            self.document.set_attribute(element, name, spelt.unwrap_or(value));
        }
        Ok(())
    }

    fn index(&mut self, element: ElementId, id: &str) -> Result {
        if is_among(self.element(element).name(), NOT_INDEXED) {
            return Ok(());
        }
        if let Some(other) = self.find(id) {
            return Err(format!(
                "the id {} is already used in line {}",
                id.escape_debug(),
                other.line()
            ));
        }
        if let Some(former) = self.document.element(element).xml_id() {
            self.ids.remove(former);
        }
        self.ids.insert(id.to_owned(), element);
        Ok(())
    }

    /// An unused id, from the characters of `base` that are valid.
    pub fn unique(&mut self, base: &str) -> String {
        let valid = base.chars().filter(|it| it.is_ascii_alphanumeric() || "-_.".contains(*it));
        let base = String::from_iter(valid.take(200));
        let mut id = base.clone();
        while self.ids.contains_key(&id) {
            let suffix = self.suffixes.entry(base.clone()).or_default();
            *suffix += 1;
            id = format!("{base}-{suffix}");
        }
        id
    }

    /// Adds a copy of XML to a section.
    pub fn copy(&mut self, section: &str, source: Element<'_>) -> Result {
        let copy = match source.xml_id().filter(|_| source.name() != "node") {
            Some(id) => self.define(section, source.name(), id)?,
            None if source.name() == "node" => {
                self.node(source.attribute("uname").unwrap_or_default())
            }
            None => self.section(section),
        };
        let is_known = |name: &str| name == "id" && source.name() != "node";
        self.set(copy, &Vec::from_iter(source.attributes().filter(|(name, _)| !is_known(name))))?;
        let mut pending = vec![(copy, source)];
        while let Some((parent, source)) = pending.pop() {
            for child in source.children() {
                // crmsh prints the primitive of a bundle on its own too.
                let is_twin = |it: &Element<'_>| {
                    it.name() == child.name()
                        && it.id() != copy
                        && it.parent().is_some_and(|it| it.name() == "resources")
                };
                let twin = child
                    .xml_id()
                    .and_then(|id| self.find(id))
                    .filter(is_twin)
                    .map(|it| (it.id(), it.line()));
                twin.inspect(|(twin, _)| self.remove(*twin));
                let added = self.add(parent, child.name(), &Vec::from_iter(child.attributes()))?;
                twin.inspect(|(_, line)| self.document.set_line(added, *line));
                self.orders_by_members |= twin.is_some();
                pending.push((added, child));
            }
        }
        Ok(())
    }

    pub fn place(&mut self, element: ElementId, parent: ElementId, index: usize) {
        self.document.move_child(element, parent, index);
    }

    pub fn remove(&mut self, element: ElementId) {
        for part in self.document.element(element).descendants() {
            if let Some(id) = part.xml_id().filter(|id| self.ids.get(*id) == Some(&part.id())) {
                self.ids.remove(id);
            }
        }
        self.document.remove(element);
    }

    /// It is added if it is new.
    pub fn node(&mut self, name: &str) -> ElementId {
        if let Some(known) = self.nodes.get(name) {
            return *known;
        }
        let is_remote = self.find(name).is_some_and(|it| it.attribute("type") == Some("remote"));
        let section = self.section("nodes");
        let node = self.append(section, "node");
        self.document.set_attribute(node, "uname", name);
        if is_remote {
            self.document.set_attribute(node, "type", "remote");
        }
        self.nodes.insert(name.to_owned(), node);
        node
    }

    pub fn nodes(&self) -> Vec<ElementId> {
        self.nodes.values().copied().collect()
    }

    pub fn is_empty(&self) -> bool {
        self.document.elements().all(|it| it.line() == 0)
    }

    /// `None` if nothing was added.
    pub fn finish(mut self) -> Result<Option<Commands>, Error> {
        if self.is_empty() {
            return Ok(None);
        }
        super::pcs::monitor_promoted_roles(&mut self)
            .map_err(|reason| Error::Line(self.line, reason))?;
        self.number_nodes();
        if self.orders_by_members {
            let section = self.section("resources");
            let mut resources = Vec::from_iter(self.element(section).children().map(Element::id));
            resources
                .sort_by_cached_key(|it| self.element(*it).descendants().map(Element::line).min());
            resources.into_iter().for_each(|it| self.place(it, section, usize::MAX));
        }
        let all = Vec::from_iter(self.document.elements().map(Element::id));
        all.iter().for_each(|element| self.generate_id(*element));
        for element in all {
            self.resolve(element)
                .map_err(|reason| Error::Line(self.element(element).line(), reason))?;
        }
        // Each tool writes the syntax of Pacemaker 2, or options that only Pacemaker 1 had.
        let schemas = conforming(&self.document).iter().filter(|it| *it <= Schema::V3_10);
        let schema = schemas.max().unwrap_or(Schema::V3_10);
        if let Some(finding) = validate(&self.document, schema).first() {
            let subject = finding.xml_id.as_ref().unwrap_or(&finding.name).escape_debug();
            return Err(Error::Line(finding.line, format!("{subject}: {}", finding.problem)));
        }
        self.document.set_attribute(self.document.root_id(), "validate-with", schema.name());
        if !self.has_node_list {
            let known =
                if self.nodes.is_empty() { "names no nodes" } else { "may not name all nodes" };
            self.notes.push(format!(
                "the text {known}; add a first line such as `pcs cluster setup mycluster anna bert cleo`, or a line such as `node anna` for each"
            ));
        }
        Ok(Some(Commands { cib: self.document, notes: self.notes }))
    }

    /// crmsh would take the name for a missing id, but the nodes of a running cluster have numbers.
    fn number_nodes(&mut self) {
        let section = self.section("nodes");
        let nodes = || self.element(section).children();
        let mut last =
            nodes().filter_map(|it| it.xml_id()?.parse::<u32>().ok()).max().map_or(0, u64::from);
        let numbered = nodes().filter(|it| it.xml_id().is_none()).map(|node| {
            let is_remote = node.attribute("type") == Some("remote");
            last += u64::from(!is_remote);
            (
                node.id(),
                node.attribute("uname")
                    .filter(|_| is_remote)
                    .map_or(last.to_string(), str::to_owned),
            )
        });
        for (node, id) in Vec::from_iter(numbered) {
            self.document.set_attribute(node, "id", &id);
        }
    }

    fn generate_id(&mut self, id: ElementId) {
        let element = self.element(id);
        if !is_among(element.name(), NEED_IDS)
            || element.xml_id().or(element.attribute("id-ref")).is_some()
        {
            return;
        }
        let owner = element.ancestors().find(|it| it.xml_id().is_some());
        let prefix = match owner.and_then(|it| Some((it.name(), it.xml_id()?))) {
            Some(("node", id)) => format!("nodes-{id}"),
            Some((_, id)) => id.to_owned(),
            None => element.parent().map_or("", Element::name).to_owned(),
        };
        let interval = element.attribute("interval").map(|it| format!("-{it}")).unwrap_or_default();
        let base =
            format!("{prefix}-{}{interval}", element.attribute("name").unwrap_or(element.name()));
        let generated = self.unique(&base);
        self.document.set_attribute(id, "id", &generated);
        self.ids.insert(generated, id);
    }

    /// In crmsh, `$id-ref` may name the owner of what it refers to.
    fn resolve(&mut self, id: ElementId) -> Result {
        let element = self.element(id);
        if element.name() == UNDEFINED {
            return Err(format!(
                "the resource {} is not defined",
                element.xml_id().unwrap_or_default().escape_debug()
            ));
        }
        let target = element
            .attribute("id-ref")
            .and_then(|it| self.find(it))
            .filter(|it| it.name() != element.name());
        if let Some(part) = target.and_then(|it| it.child(element.name())) {
            let (part, owner) = (part.id(), element.attribute("id-ref").unwrap_or_default());
            let known = self.element(part).xml_id().map(str::to_owned);
            let base = format!("{owner}-{}", element.name());
            let target = known.unwrap_or_else(|| self.unique(&base));
            self.document.set_attribute(part, "id", &target);
            self.document.set_attribute(id, "id-ref", &target);
        }
        Ok(())
    }
}
