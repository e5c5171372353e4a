//! The `resources` section.

use std::time::Duration;

use super::bundle::Bundle;
use super::reader::Reader;
use super::sets::ValueSet;
use crate::document::Element;
use crate::elements::{self, OnFail, ResourceClass, Role};

/// A top-level entry of the `resources` section.
#[derive(Clone, Debug, PartialEq)]
pub enum Resource<'d> {
    /// A single resource with an agent.
    Primitive(Primitive<'d>),
    /// A resource template, with settings that primitives can inherit.
    Template(Template<'d>),
    /// Primitives that run on one node and start in order.
    Group(Group<'d>),
    /// Several instances of a primitive or group.
    Clone(Clone<'d>),
    /// Replicas of a container, with a resource inside.
    Bundle(Box<Bundle<'d>>),
}

/// A single resource with its agent and operations (`primitive`).
#[derive(Clone, Debug, PartialEq)]
pub struct Primitive<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// The agent, or the template that names it.
    pub agent: AgentSource<'d>,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// Parameters of the agent.
    pub parameters: Vec<ValueSet<'d>>,
    /// Meta-attributes: options of the resource for the cluster.
    pub meta: Vec<ValueSet<'d>>,
    /// The node capacity that the resource needs.
    pub utilization: Vec<ValueSet<'d>>,
    /// The resource's configured operations.
    pub operations: Option<Operations<'d>>,
}

/// Where the agent of a primitive is named.
#[derive(Clone, Debug, PartialEq)]
pub enum AgentSource<'d> {
    /// The primitive specifies its own agent.
    Agent(Agent<'d>),
    /// The primitive inherits its agent from the template with this id.
    Template(&'d str),
}

/// A resource agent, identified by standard, provider and name.
#[derive(Clone, Debug, PartialEq)]
pub struct Agent<'d> {
    /// Standard, such as `ocf`.
    pub class: ResourceClass,
    /// Provider; only for the standard `ocf`.
    pub provider: Option<&'d str>,
    /// Name, such as `IPaddr2` (attribute `type`).
    pub name: &'d str,
}

/// A definition that several primitives share (`template`).
#[derive(Clone, Debug, PartialEq)]
pub struct Template<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// The agent of the primitives that use the template.
    pub agent: Agent<'d>,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// Parameters of the agent.
    pub parameters: Vec<ValueSet<'d>>,
    /// Meta-attributes: options of the resources for the cluster.
    pub meta: Vec<ValueSet<'d>>,
    /// The node capacity that each resource using the template needs.
    pub utilization: Vec<ValueSet<'d>>,
    /// The operations of the resources that use the template.
    pub operations: Option<Operations<'d>>,
}

/// The `operations` of a resource.
#[derive(Clone, Debug, PartialEq)]
pub struct Operations<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: Option<&'d str>,
    /// Id of the `operations` element that is used instead of this one.
    pub id_ref: Option<&'d str>,
    /// The operations in document order.
    pub operations: Vec<Operation<'d>>,
}

/// An operation with its interval and timeout (`op`).
#[derive(Clone, Debug, PartialEq)]
pub struct Operation<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// Name of the task, such as `monitor`.
    pub name: &'d str,
    /// Time between two runs; zero if it does not recur.
    pub interval: Duration,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// The delay before the operation first runs.
    pub start_delay: Option<Duration>,
    /// The unparsed date and time to which the recurring interval is aligned.
    pub interval_origin: Option<&'d str>,
    /// How long the operation may run before it counts as failed.
    pub timeout: Option<Duration>,
    /// Whether the operation is enabled.
    pub enabled: Option<bool>,
    /// Whether the operation is recorded in the CIB as pending while it runs.
    pub record_pending: Option<bool>,
    /// The role in which a recurring operation runs.
    pub role: Option<Role>,
    /// How a failure is handled.
    pub on_fail: Option<OnFail>,
    /// Parameters of the agent for this operation.
    pub parameters: Vec<ValueSet<'d>>,
    /// The operation's meta-attributes: options for the cluster that are not given as XML attributes of the `op`
    /// element.
    pub meta: Vec<ValueSet<'d>>,
}

/// Resources that run on the same node and start in their order (`group`).
#[derive(Clone, Debug, PartialEq)]
pub struct Group<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// Parameters of all members.
    pub parameters: Vec<ValueSet<'d>>,
    /// Meta-attributes of all members.
    pub meta: Vec<ValueSet<'d>>,
    /// The members in order.
    pub members: Vec<Primitive<'d>>,
}

/// A `clone`, or a legacy `master`.
#[derive(Clone, Debug, PartialEq)]
pub struct Clone<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, unique in the configuration.
    pub id: &'d str,
    /// Whether the element is a legacy `master`, which is always promotable.
    pub is_master: bool,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// Parameters of the cloned resource.
    pub parameters: Vec<ValueSet<'d>>,
    /// Meta-attributes of the clone and its instances.
    pub meta: Vec<ValueSet<'d>>,
    /// The cloned primitive or group.
    pub child: Box<Resource<'d>>,
}

impl<'d> Resource<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>) -> Option<Resource<'d>> {
        match element.name() {
            "primitive" => Primitive::read(reader, element).map(Resource::Primitive),
            "template" => Template::read(reader, element).map(Resource::Template),
            "group" => Some(Resource::Group(Group::read(reader, element))),
            "clone" | "master" => Clone::read(reader, element).map(Resource::Clone),
            "bundle" => {
                Bundle::read(reader, element).map(|bundle| Resource::Bundle(Box::new(bundle)))
            }
            _ => {
                reader.unknown(element, "primitive, template, group, clone and bundle");
                None
            }
        }
    }

    /// `id` of the resource, of whatever kind it is.
    pub fn id(&self) -> &'d str {
        match self {
            Resource::Primitive(primitive) => primitive.id,
            Resource::Template(template) => template.id,
            Resource::Group(group) => group.id,
            Resource::Clone(clone) => clone.id,
            Resource::Bundle(bundle) => bundle.id,
        }
    }
}

impl<'d> Agent<'d> {
    /// Reads `class`, `provider` and `type`. None if the class is absent or not known.
    fn read(reader: &mut Reader, element: Element<'d>) -> Option<Agent<'d>> {
        let xml = elements::Primitive(element);
        reader.required(xml.class());
        let class = reader.value(xml.class())?;
        let name = reader.required(xml.r#type());
        let provider = match class {
            ResourceClass::Ocf => Some(reader.required(xml.provider())),
            _ => xml.provider().text(),
        };
        Some(Agent { class, provider, name })
    }
}

impl<'d> Primitive<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>) -> Option<Primitive<'d>> {
        let xml = elements::Primitive(element);
        let agent = match xml.template().text() {
            Some(template) => AgentSource::Template(template),
            None => AgentSource::Agent(Agent::read(reader, element)?),
        };
        Some(Primitive {
            element,
            id: reader.id(element),
            agent,
            description: xml.description().text(),
            parameters: ValueSet::read_all(reader, element, "instance_attributes"),
            meta: ValueSet::read_all(reader, element, "meta_attributes"),
            utilization: ValueSet::read_all(reader, element, "utilization"),
            operations: xml.operations().next().map(|child| Operations::read(reader, *child)),
        })
    }
}

impl<'d> Template<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Option<Template<'d>> {
        let xml = elements::Primitive(element);
        Some(Template {
            element,
            id: reader.id(element),
            agent: Agent::read(reader, element)?,
            description: xml.description().text(),
            parameters: ValueSet::read_all(reader, element, "instance_attributes"),
            meta: ValueSet::read_all(reader, element, "meta_attributes"),
            utilization: ValueSet::read_all(reader, element, "utilization"),
            operations: xml.operations().next().map(|child| Operations::read(reader, *child)),
        })
    }
}

impl<'d> Operations<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Operations<'d> {
        let xml = elements::Operations(element);
        Operations {
            element,
            id: element.xml_id(),
            id_ref: xml.id_ref().text(),
            operations: xml.ops().map(|op| Operation::read(reader, *op)).collect(),
        }
    }
}

impl<'d> Operation<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Operation<'d> {
        let xml = elements::Op(element);
        Operation {
            element,
            id: reader.id(element),
            name: reader.required(xml.name()),
            interval: reader.required_value(xml.interval()),
            description: xml.description().text(),
            start_delay: reader.value(xml.start_delay()),
            interval_origin: xml.interval_origin().text(),
            timeout: reader.value(xml.timeout()),
            enabled: reader.value(xml.enabled()),
            record_pending: reader.value(xml.record_pending()),
            role: reader.value(xml.role()),
            on_fail: reader.value(xml.on_fail()),
            parameters: ValueSet::read_all(reader, element, "instance_attributes"),
            meta: ValueSet::read_all(reader, element, "meta_attributes"),
        }
    }
}

impl<'d> Group<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Group<'d> {
        let xml = elements::Collective(element);
        let id = reader.id(element);
        let mut members = Vec::new();
        for member in xml.primitives() {
            members.extend(Primitive::read(reader, *member));
        }
        if xml.primitives().next().is_none() {
            reader.form(element, "at least one primitive in the group");
        }
        Group {
            element,
            id,
            description: xml.description().text(),
            parameters: ValueSet::read_all(reader, element, "instance_attributes"),
            meta: ValueSet::read_all(reader, element, "meta_attributes"),
            members,
        }
    }
}

impl<'d> Clone<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Option<Clone<'d>> {
        let xml = elements::Collective(element);
        let id = reader.id(element);
        let mut children =
            element.children().filter(|child| matches!(child.name(), "primitive" | "group"));
        let (Some(child), None) = (children.next(), children.next()) else {
            reader.form(element, "exactly one primitive or group in the clone");
            return None;
        };
        Some(Clone {
            element,
            id,
            is_master: element.name() == "master",
            description: xml.description().text(),
            parameters: ValueSet::read_all(reader, element, "instance_attributes"),
            meta: ValueSet::read_all(reader, element, "meta_attributes"),
            child: Box::new(Resource::read(reader, child)?),
        })
    }
}
