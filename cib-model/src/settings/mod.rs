//! The settings that are in force, and an editor for them.
//!
//! [`Settings`] applies rules, the precedence of sets, references, templates, inheritance, defaults and former names, with
//! the code that the scheduler uses. After a call of the [`Editor`], the value is in force, or the call has failed and names
//! what overrides it.
//!
//! ```
//! use cib_model::settings::{ClusterOption, Editor, Scope, Settings};
//! use cib_model::{DateTime, Document};
//!
//! let cib = Document::parse(r#"<cib><configuration><crm_config>
//!   <cluster_property_set id="window">
//!     <rule id="later"><date_expression id="date" operation="gt" start="2037-01-01"/></rule>
//!     <nvpair id="paused" name="maintenance-mode" value="true"/>
//!   </cluster_property_set>
//! </crm_config></configuration></cib>"#)?;
//! let now = DateTime::from_epoch(1_800_000_000, 0);
//! assert!(!Settings::at(&cib, now).options().flag(ClusterOption::MaintenanceMode));
//!
//! let mut editor = Editor::at(&cib, now);
//! editor.set(Scope::Cluster, ClusterOption::MaintenanceMode.name(), "true")?;
//! assert!(editor.settings().options().flag(ClusterOption::MaintenanceMode));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod editor;
#[doc(hidden)]
pub mod hold;
#[doc(hidden)]
pub mod inheritance;
mod keys;
#[doc(hidden)]
pub mod options;
#[cfg(test)]
mod tests;
mod values;
mod writes;

pub use editor::{EditError, Editor, Scope};
pub use keys::{ClusterOption, Key, MetaAttribute, NodeAttribute};
pub use values::Values;

use std::time::Duration;

use crate::document::References;
use crate::elements::Op;
use crate::nvpair::{BOOTSTRAP_OPTIONS, Blocks, NameValues};
use crate::rule::{Lookup, NextChange, OperationInput, ResourceInput, RuleInput};
use crate::{DateTime, Document, Element};

const OPTIONS: &str = "cluster_property_set";
const META: &str = "meta_attributes";
const ATTRIBUTES: &str = "instance_attributes";

/// The settings of a CIB, or of its `configuration` element. An unknown node or resource has none.
pub struct Settings<'d> {
    references: References<'d>,
    now: Option<DateTime>,
}

impl std::fmt::Debug for Settings<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Settings").field("now", &self.now).finish_non_exhaustive()
    }
}

impl<'d> Settings<'d> {
    /// The settings that are in force at this time.
    pub fn at(cib: &'d Document, now: DateTime) -> Settings<'d> {
        Settings { references: References::new(cib), now: Some(now) }
    }

    /// The settings outside all rules, such as those that the cluster and its commands write.
    pub fn unconditional(cib: &'d Document) -> Settings<'d> {
        Settings { references: References::new(cib), now: None }
    }

    /// The cluster options. Former names are understood, and a missing or invalid value means the default.
    pub fn options(&self) -> Values<'d> {
        Values { are_options: true, ..self.of(self.section("crm_config"), OPTIONS, &self.input()) }
    }

    /// The attributes of the node with this name or id. Transient ones override permanent ones.
    pub fn node(&self, node: &str) -> Values<'d> {
        let transient = self.node_state(node).and_then(|state| state.child("transient_attributes"));
        self.of(transient, ATTRIBUTES, &self.input()).or(self.permanent(node))
    }

    /// The attributes of a node that the configuration has.
    pub fn permanent(&self, node: &str) -> Values<'d> {
        self.of(self.node_entry(node), ATTRIBUTES, &self.input())
    }

    /// The meta attributes of a resource or instance, with those that it inherits.
    pub fn meta(&self, resource: &str) -> Values<'d> {
        self.resource(resource).map(|element| self.meta_of(element)).unwrap_or_default()
    }

    /// The parameters of a resource or instance. Rules see the attributes of `node`, with `#uname` and `#id`.
    pub fn parameters(&self, resource: &str, node: Option<&str>) -> Values<'d> {
        let attributes = node.map(|node| {
            let mut table: NameValues<'_> = self.node(node).table;
            let entry = self.node_entry(node);
            for (name, source) in [("#uname", "uname"), ("#id", "id")] {
                table.insert(name, entry.and_then(|entry| entry.attribute(source)).unwrap_or(node));
            }
            table
        });
        let node_attributes = attributes.as_ref().map(|table| table as &dyn Lookup);
        let owners = self.resource(resource).into_iter().flat_map(with_ancestors);
        self.of(owners, ATTRIBUTES, &RuleInput { node_attributes, ..self.input() })
    }

    /// The name and interval of each enabled operation that a primitive or its template defines.
    pub fn operations(&self, resource: &str) -> Vec<(&'d str, Duration)> {
        let all = self.resource(resource).into_iter().flat_map(|found| self.definitions(found));
        all.filter(is_enabled).map(|op| identity(&op)).collect()
    }

    /// Whether a primitive or its template defines any `monitor`. A disabled one states that the user wants none.
    pub fn defines_monitor(&self, resource: &str) -> bool {
        let mut all = self.resource(resource).into_iter().flat_map(|found| self.definitions(found));
        all.any(|op| identity(&op).0 == "monitor")
    }

    /// The meta attributes of an operation, such as `timeout`, with those of `op_defaults`.
    pub fn operation(&self, resource: &str, name: &str, interval: Duration) -> Values<'d> {
        let Some(resource) = self.resource(resource) else { return Values::default() };
        let all = self.definitions(resource);
        let find = |wanted| all.iter().find(|op| identity(op) == wanted).map(|op| **op);
        let legacy = find(("migrate", Duration::ZERO)).filter(|_| name.starts_with("migrate_"));
        let monitors = all.iter().filter(|op| {
            matches!(identity(op), ("monitor", every) if !every.is_zero()) && is_enabled(op)
        });
        let frequent = monitors.min_by_key(|op| identity(op).1).and_then(|op| op.timeout().text());
        let interval_ms = interval.as_millis().try_into().unwrap_or(u64::MAX);
        let operation = Some(OperationInput { name, interval_ms });
        let input = RuleInput { resource: self.agent_of(resource), operation, ..self.input() };
        let mut values = Values::default();
        values.table = inheritance::operation(
            find((name, interval)).or(legacy),
            frequent.filter(|_| name == "monitor" && interval.is_zero()),
            self.section("op_defaults"),
            |owner, table| self.fill(owner, META, &input, table, &mut values.pairs),
        );
        values
    }

    /// The agent of a primitive, which its template may name.
    pub fn agent(&self, resource: &str) -> Option<ResourceInput<'d>> {
        self.agent_of(self.resource(resource)?)
    }

    /// The element of a resource, by its id or the name of an instance such as `web:1`.
    pub fn resource(&self, resource: &str) -> Option<Element<'d>> {
        let id = cib_text::without_number(resource);
        self.resources().find(|element| element.xml_id() == Some(id))
    }

    pub(crate) fn cib(&self) -> &'d Document {
        self.references.document()
    }

    pub(crate) fn resources(&self) -> impl Iterator<Item = Element<'d>> + use<'d> {
        self.section("resources").into_iter().flat_map(Element::descendants).filter(is_resource)
    }

    pub(crate) fn meta_of(&self, resource: Element<'d>) -> Values<'d> {
        let input = RuleInput { resource: self.agent_of(resource), ..self.input() };
        let mut values = Values::default();
        values.table = inheritance::meta(
            resource,
            with_ancestors(resource).skip(1),
            self.section("rsc_defaults"),
            |owner, table| self.fill(owner, META, &input, table, &mut values.pairs),
        );
        match resource.parent().filter(is_resource) {
            Some(parent) => values.or(self.meta_of(parent)),
            None => values,
        }
    }

    fn section(&self, name: &str) -> Option<Element<'d>> {
        let root = self.cib().root();
        root.child("configuration").unwrap_or(root).child(name)
    }

    fn node_entry(&self, node: &str) -> Option<Element<'d>> {
        find_node(self.section("nodes")?, node)
    }

    fn node_state(&self, node: &str) -> Option<Element<'d>> {
        find_node(self.cib().root().child("status")?, node)
    }

    fn template(&self, primitive: Element<'d>) -> Option<Element<'d>> {
        let id = primitive.attribute("template")?;
        self.references.index().all(id).find(|element| element.name() == "template")
    }

    pub(crate) fn agent_of(&self, resource: Element<'d>) -> Option<ResourceInput<'d>> {
        let source = self.template(resource).unwrap_or(resource);
        let [class, provider, agent] =
            ["class", "provider", "type"].map(|name| source.attribute(name));
        Some(ResourceInput { class: class?, provider, agent: agent? })
    }

    fn definitions(&self, primitive: Element<'d>) -> Vec<Op<'d>> {
        let own = primitive.child("operations");
        let inherited = self.template(primitive).and_then(|template| template.child("operations"));
        let list = own.or(inherited).and_then(|list| self.references.resolve(list).ok());
        // A reference replaces all operations of the template.
        let merged = own.filter(|_| own == list).zip(inherited).into_iter();
        let further =
            merged.flat_map(|(own, inherited)| inheritance::template_operations(own, inherited));
        list.into_iter().flat_map(|list| list.children_named("op")).chain(further).map(Op).collect()
    }

    /// Without a time, no rule is evaluated, so any will do.
    fn input(&self) -> RuleInput<'static> {
        RuleInput::at(self.now.unwrap_or_else(|| DateTime::from_epoch(0, 0)))
    }

    fn of(
        &self,
        owners: impl IntoIterator<Item = Element<'d>>,
        kind: &str,
        input: &RuleInput<'_>,
    ) -> Values<'d> {
        let mut values = Values::default();
        for owner in owners {
            self.fill(owner, kind, input, &mut values.table, &mut values.pairs);
        }
        values
    }

    fn fill(
        &self,
        owner: Element<'d>,
        kind: &str,
        input: &RuleInput<'_>,
        table: &mut NameValues<'d>,
        pairs: &mut Vec<Element<'d>>,
    ) {
        let parents = self.template(owner).into_iter().chain([owner]);
        let sets = parents.flat_map(|parent| parent.children_named(kind));
        let first = (kind == OPTIONS).then_some(BOOTSTRAP_OPTIONS);
        let mut blocks = Blocks::of(sets, first, &self.references, input.now);
        blocks.retain_active(self.now.map(|_| input));
        blocks.fill(input, table, &mut NextChange::default());
        pairs.extend(blocks.pairs());
    }
}

fn is_resource(element: &Element<'_>) -> bool {
    matches!(element.name(), "primitive" | "group" | "clone" | "master" | "bundle")
}

fn with_ancestors(resource: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    resource.ancestors().take_while(is_resource)
}

fn find_node<'d>(section: Element<'d>, node: &str) -> Option<Element<'d>> {
    ["uname", "id"].into_iter().find_map(|key| {
        let mut entries = section.children();
        entries
            .find(|entry| entry.attribute(key).is_some_and(|text| text.eq_ignore_ascii_case(node)))
    })
}

fn identity<'d>(op: &Op<'d>) -> (&'d str, Duration) {
    (op.name().text().unwrap_or_default(), op.interval().get().unwrap_or_default())
}

fn is_enabled(op: &Op<'_>) -> bool {
    op.enabled().get() != Some(false)
}
