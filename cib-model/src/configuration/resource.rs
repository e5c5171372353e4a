//! Resources and their operations.

use indexmap::IndexMap;
use serde::{Deserialize, Deserializer, Serialize, de};

use super::error::suggestion;
use super::parts::is_resource;
use super::read::Reader;
use super::record::{Forms, Record};
use super::write::{Writer, exactly_one};
use super::{Bundle, Error, KeyPath, OnFail, OneOrMany, Role, ScoreValue, TimeSpan};
use crate::{Element, ElementId};

record! {
    /// A resource. It has one of `agent`, `template`, `group`, `clone` and `bundle`.
    Resource {
        values {
            /// The agent of a primitive: `ocf:PROVIDER:NAME`, `systemd:UNIT`, `stonith:NAME`, `lsb:NAME`, `service:NAME`.
            agent: String,
            /// The id of the resource template that the primitive inherits from.
            template: String = "template",
            /// The primitive or group that this resource clones.
            #[serde(rename = "clone")]
            clone_of: String,
        }
        lists {
            /// The members of a group, in the order in which they start.
            group: String,
        }
        values {
            /// The id that the resource had before. It inherits that resource's run-time state. Not stored in the CIB.
            renamed_from: String,
            /// The containers of a bundle.
            bundle: Bundle,
            /// A comment that is stored in the CIB.
            description: String = "description",
        }
        settings {
            /// Parameters for the agent.
            params = "instance_attributes",
            /// Meta-attributes.
            meta = "meta_attributes",
            /// The capacity that a primitive needs.
            utilization = "utilization",
        }
        values {
            /// Recurring monitors.
            monitor: OneOrMany<Monitor>,
        }
        maps {
            /// Other operations, by action.
            op: OneOrMany<Operation>,
        }
        values {
            /// The id of the `operations` element, needed only to share the operations with another primitive.
            ops_id: String,
            /// The `ops-id` of the primitive whose operations are used.
            ops_ref: String,
            /// Shorthand for mandatory colocation with these resources.
            with: OneOrMany<String>,
            /// Shorthand for mandatory ordering after these resources.
            after: OneOrMany<String>,
            /// Shorthand for ordering only the start after these resources: it keeps running when they move or stop.
            waits_for: OneOrMany<String>,
            /// Shorthand for location constraints that ban the resource from these nodes.
            avoids: OneOrMany<String>,
        }
        maps {
            /// Shorthand for location constraints: a score for each node.
            prefers: ScoreValue,
        }
    }
}

record! {
    /// The settings of an operation.
    Operation {
        values {
            /// Optional XML id of the operation, needed only if something refers to it.
            id: String,
            /// How often the operation recurs. Required for `monitor`; otherwise 0 by default.
            interval: TimeSpan = "interval",
            /// How long the operation may run before it counts as failed.
            timeout: TimeSpan = "timeout",
            /// The resource role in which the operation runs.
            role: Role = "role",
            /// The action to take if the operation fails.
            on_fail: OnFail = "on-fail",
            /// `false` suspends a recurring operation.
            enabled: bool = "enabled",
            /// Whether the operation is recorded in the CIB as pending while it runs.
            record_pending: bool = "record-pending",
            /// The delay before the operation first runs.
            start_delay: TimeSpan = "start-delay",
            /// The date and time to which the recurring interval is aligned.
            interval_origin: String = "interval-origin",
            /// A comment that is stored in the CIB.
            description: String = "description",
        }
        settings {
            /// Parameters for the agent in this operation only.
            params = "instance_attributes",
            /// Meta-attributes.
            meta = "meta_attributes",
        }
    }
}

/// A recurring monitor.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
#[non_exhaustive]
pub enum Monitor {
    /// Short form: only the monitor interval.
    Interval(TimeSpan),
    /// Full form: a table with all operation settings.
    Table(Box<Operation>),
}

impl Forms for Monitor {
    const EXPECTED: &'static str = "an interval such as \"10s\", or a table";

    fn scalar<E: de::Error>(text: String) -> Result<Monitor, E> {
        Ok(Monitor::Interval(text.as_str().into()))
    }

    fn table<'de, D: Deserializer<'de>>(table: D) -> Result<Monitor, D::Error> {
        Operation::deserialize(table).map(Monitor::from)
    }
}
deserialize_by_forms!(Monitor);

impl From<Operation> for Monitor {
    fn from(operation: Operation) -> Monitor {
        match &operation.interval {
            Some(interval @ TimeSpan::Text(_))
                if operation == Operation::default().interval(interval.clone()) =>
            {
                Monitor::Interval(interval.clone())
            }
            _ => Monitor::Table(Box::new(operation)),
        }
    }
}

impl From<&str> for OneOrMany<Monitor> {
    fn from(interval: &str) -> Self {
        Monitor::Interval(interval.into()).into()
    }
}

impl From<Operation> for OneOrMany<Monitor> {
    fn from(operation: Operation) -> Self {
        Monitor::from(operation).into()
    }
}

impl Resource {
    /// A primitive with this agent, such as `ocf:heartbeat:IPaddr2`.
    pub fn primitive(agent: impl Into<String>) -> Resource {
        Resource::default().agent(agent)
    }

    /// The ids of the resources directly inside this one.
    pub fn members(&self) -> impl Iterator<Item = &str> {
        let bundled = self.bundle.as_ref().and_then(|bundle| bundle.resource.as_ref());
        self.group.iter().chain(&self.clone_of).chain(bundled).map(String::as_str)
    }

    /// The XML element, and the key that selects it.
    pub(super) fn kind(&self) -> (&'static str, &'static str) {
        match self {
            Resource { clone_of: Some(_), .. } => ("clone", "clone"),
            Resource { bundle: Some(_), .. } => ("bundle", "bundle"),
            Resource { group, .. } if !group.is_empty() => ("group", "group"),
            _ => ("primitive", "agent"),
        }
    }

    fn has_operations(&self) -> bool {
        self.monitor.is_some()
            || !self.op.is_empty()
            || self.ops_id.is_some()
            || self.ops_ref.is_some()
    }
}

impl Reader<'_> {
    /// One resource or template, without those inside it.
    pub(super) fn resource(&mut self, element: Element<'_>) -> Result<Resource, Error> {
        let mut resource = Resource::read(self, element)?;
        let members = element.children().filter(|child| is_resource(*child));
        let mut members = members.filter_map(Element::xml_id).map(str::to_owned);
        match element.name() {
            "group" => resource.group = members.collect(),
            "clone" => resource.clone_of = members.next(),
            "bundle" => {
                resource.bundle = Some(Bundle { resource: members.next(), ..self.bundle(element)? })
            }
            _ if resource.template.is_some() => {}
            _ => {
                let parts = ["class", "provider", "type"].map(|name| element.attribute(name));
                resource.agent = Some(parts.into_iter().flatten().collect::<Vec<_>>().join(":"));
            }
        }
        let Some(operations) = element.child("operations") else { return Ok(resource) };
        resource.ops_id = self.id(operations);
        resource.ops_ref = self.attribute(operations, "id-ref")?;
        for op in operations.children_named("op") {
            let mut operation = Operation { id: self.id(op), ..Operation::read(self, op)? };
            let name = op.attribute("name").unwrap_or_default();
            operation
                .interval
                .take_if(|interval| interval.duration().is_some_and(|time| time.is_zero()));
            if name == "monitor" {
                operation.interval.get_or_insert("0".into());
                resource.monitor.get_or_insert_default().0.push(operation.into());
            } else {
                resource.op.entry(name.to_owned()).or_default().0.push(operation);
            }
        }
        Ok(resource)
    }
}

/// The resources that are inside no other. Fails unless the others form trees that the CIB allows.
pub(super) fn outermost(resources: &IndexMap<String, Resource>) -> Result<Vec<&str>, Error> {
    let mut parents = std::collections::BTreeMap::new();
    for (id, resource) in resources {
        let (kind, key) = resource.kind();
        for (index, member) in resource.members().enumerate() {
            let path = KeyPath::default().key("resource").key(id).key(key).index(index);
            let Some(inner) = resources.get(member) else {
                let hint = suggestion(member, resources.keys().map(String::as_str));
                return Err(path.error(format!("there is no resource `{member}`{hint}")));
            };
            let (inner_kind, _) = inner.kind();
            if !matches!((kind, inner_kind), (_, "primitive") | ("clone", "group")) {
                return Err(
                    path.error(format!("a {kind} cannot contain the {inner_kind} `{member}`"))
                );
            }
            if let Some(other) = parents.insert(member, id) {
                return Err(path.error(format!("`{member}` is already part of `{other}`")));
            }
        }
    }
    Ok(resources.keys().map(String::as_str).filter(|id| !parents.contains_key(id)).collect())
}

impl Writer {
    pub(super) fn resource(
        &mut self,
        parent: ElementId,
        id: &str,
        resources: &IndexMap<String, Resource>,
    ) -> Result<(), Error> {
        let (resource, path) = (&resources[id], KeyPath::default().key("resource").key(id));
        let forms = [
            ("agent", resource.agent.is_some()),
            ("template", resource.template.is_some()),
            ("group", !resource.group.is_empty()),
            ("clone", resource.clone_of.is_some()),
            ("bundle", resource.bundle.is_some()),
        ];
        exactly_one(&forms, &path)?;
        let (kind, _) = resource.kind();
        if kind != "primitive" && (resource.has_operations() || !resource.utilization.is_empty()) {
            return Err(path.error(format!(
                "a {kind} has no operations or utilization; set them on its primitives"
            )));
        }
        let element = self.definition(parent, kind, id, resource, &path)?;
        if let Some(bundle) = &resource.bundle {
            self.bundle(element, bundle, &path.key("bundle"))?;
        }
        resource.members().try_for_each(|member| self.resource(element, member, resources))
    }

    pub(super) fn template(
        &mut self,
        parent: ElementId,
        id: &str,
        template: &Resource,
    ) -> Result<(), Error> {
        let path = KeyPath::default().key("template").key(id);
        if template.agent.is_none()
            || template.template.is_some()
            || template.kind().0 != "primitive"
        {
            return Err(path.error(
                "a template needs `agent`, and has no `template`, `group`, `clone` or `bundle`",
            ));
        }
        self.definition(parent, "template", id, template, &path).map(drop)
    }

    fn definition(
        &mut self,
        parent: ElementId,
        tag: &str,
        id: &str,
        resource: &Resource,
        path: &KeyPath,
    ) -> Result<ElementId, Error> {
        let element = self.record(parent, tag, Some(id), resource, path)?;
        if let Some(agent) = &resource.agent {
            let path = path.key("agent");
            for (name, text) in agent_attributes(agent).map_err(|message| path.error(message))? {
                self.attribute(element, name, text, &path)?;
            }
        }
        if resource.has_operations() {
            self.operations(element, resource, path)?;
        }
        Ok(element)
    }

    fn operations(
        &mut self,
        primitive: ElementId,
        resource: &Resource,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let list = self.element(primitive, "operations", resource.ops_id.as_deref(), path)?;
        if let Some(id) = &resource.ops_ref {
            self.attribute(list, "id-ref", id, &path.key("ops-ref"))?;
        }
        let item = |path: KeyPath, index, count| if count == 1 { path } else { path.index(index) };
        let monitors = resource.monitor.as_ref().map_or(&[][..], |monitors| &monitors.0);
        for (index, monitor) in monitors.iter().enumerate() {
            let operation = match monitor {
                Monitor::Interval(interval) => &Operation::default().interval(interval.clone()),
                Monitor::Table(operation) => operation,
            };
            self.operation(
                list,
                "monitor",
                operation,
                &item(path.key("monitor"), index, monitors.len()),
            )?;
        }
        for (name, OneOrMany(operations)) in &resource.op {
            for (index, operation) in operations.iter().enumerate() {
                self.operation(
                    list,
                    name,
                    operation,
                    &item(path.key("op").key(name), index, operations.len()),
                )?;
            }
        }
        Ok(())
    }

    fn operation(
        &mut self,
        list: ElementId,
        name: &str,
        operation: &Operation,
        path: &KeyPath,
    ) -> Result<(), Error> {
        if operation.start_delay.is_some() && operation.interval_origin.is_some() {
            return Err(path.error("`start-delay` cannot be combined with `interval-origin`"));
        }
        let element = self.record(list, "op", operation.id.as_deref(), operation, path)?;
        match operation.interval {
            None if name == "monitor" => return Err(path.error("a monitor needs an `interval`")),
            None => self.cib.set_attribute(element, "interval", "0"),
            Some(_) => {}
        }
        self.attribute(element, "name", name, path)
    }
}

fn agent_attributes(agent: &str) -> Result<Vec<(&'static str, &str)>, String> {
    const CLASSES: [&str; 8] =
        ["ocf", "systemd", "stonith", "lsb", "service", "heartbeat", "upstart", "nagios"];
    let malformed = || {
        format!(
            "`{agent}` is not an agent; write for example ocf:heartbeat:IPaddr2, systemd:nginx or stonith:fence_ipmilan"
        )
    };
    let (class, name) = agent.split_once(':').ok_or_else(malformed)?;
    if !CLASSES.contains(&class) {
        return Err(format!("unknown agent class `{class}`{}", suggestion(class, CLASSES)));
    }
    if class != "ocf" {
        return Ok(vec![("class", class), ("type", name)]);
    }
    // `crm_mon` used to print `ocf::heartbeat:Dummy`.
    let name = name.strip_prefix(':').filter(|rest| rest.contains(':')).unwrap_or(name);
    let (provider, name) = name.split_once(':').ok_or_else(malformed)?;
    Ok(vec![("class", class), ("provider", provider), ("type", name)])
}
