//! The typed model of the `cib` root element, the `configuration` section, nodes, fencing levels and tags.

use super::access::AccessControl;
use super::alerts::Alert;
use super::constraints::Constraint;
use super::error::ModelError;
use super::reader::Reader;
use super::resources::Resource;
use super::sets::ValueSet;
use super::status::Status;
use crate::cib_version::CibVersion;
use crate::document::{Document, Element};
use crate::elements::{self, NodeKind};
use crate::scalar::{Score, Version};
use crate::schema::Schema;

/// The result of [`Cib::read`]: the typed CIB, and the errors found while reading it.
#[derive(Clone, Debug)]
pub struct Reading<'d> {
    /// The typed CIB. Invalid parts are omitted or have their default values.
    pub cib: Cib<'d>,
    /// The errors for the invalid parts, in the order in which they were found.
    pub errors: Vec<ModelError>,
}

/// The root element `cib`, with the configuration and the status.
#[derive(Clone, Debug)]
pub struct Cib<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The CIB version. An absent field counts as 0.
    pub version: CibVersion,
    /// The schema named by `validate-with`; `None` if that is absent or unknown.
    pub schema: Option<Schema>,
    /// The CRM feature set of the cluster that last wrote the CIB.
    pub feature_set: Option<Version<'d>>,
    /// Whether the partition that wrote the CIB had quorum.
    pub have_quorum: Option<bool>,
    /// The id of the node that was the designated controller.
    pub dc_uuid: Option<&'d str>,
    /// The time of the last configuration change, as human-readable local time.
    pub last_written: Option<&'d str>,
    /// On which node the configuration was changed last.
    pub update_origin: Option<&'d str>,
    /// The client that last changed the configuration.
    pub update_client: Option<&'d str>,
    /// The user who changed the configuration last.
    pub update_user: Option<&'d str>,
    /// The time that the scheduler should use as the current time, in seconds since the epoch.
    pub execution_date: Option<i64>,
    /// Legacy: panic when quorum is lost.
    pub no_quorum_panic: Option<bool>,
    /// The TCP port for remote CIB clients using TLS; 0 disables it.
    pub remote_tls_port: Option<u16>,
    /// The TCP port for unencrypted remote CIB clients; 0 disables it.
    pub remote_clear_port: Option<u16>,
    /// The `configuration` section; empty if the document has none.
    pub configuration: Configuration<'d>,
    /// The `status` section, with the state of nodes, resources and tickets; empty if the document has none.
    pub status: Status<'d>,
}

/// The sections of `configuration`; a section that is absent is empty here.
#[derive(Clone, Debug, Default)]
pub struct Configuration<'d> {
    /// Cluster options (`crm_config`).
    pub options: Vec<ValueSet<'d>>,
    /// Nodes in document order, remote ones included if they are listed.
    pub nodes: Vec<Node<'d>>,
    /// Top-level resources and templates in document order.
    pub resources: Vec<Resource<'d>>,
    /// Constraints of all kinds in document order.
    pub constraints: Vec<Constraint<'d>>,
    /// Default meta-attributes for resources (`rsc_defaults`).
    pub resource_defaults: Vec<ValueSet<'d>>,
    /// Default meta-attributes for operations (`op_defaults`).
    pub operation_defaults: Vec<ValueSet<'d>>,
    /// The fencing topology: which devices fence which nodes, and in which order.
    pub fencing_levels: Vec<FencingLevel<'d>>,
    /// The access control lists; `None` if there is no `acls` section.
    pub acls: Option<AccessControl<'d>>,
    /// Tags: named lists of configuration objects.
    pub tags: Vec<Tag<'d>>,
    /// Alert agents, which are run on cluster events.
    pub alerts: Vec<Alert<'d>>,
}

/// A node as it is configured (`node`).
#[derive(Clone, Debug)]
pub struct Node<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// The name of the node, such as `node1`.
    pub uname: &'d str,
    /// The node type; a full cluster member by default.
    pub kind: NodeKind,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// The base score that every resource gets on this node.
    pub score: Option<Score>,
    /// The node's permanent attributes (`instance_attributes`).
    pub attributes: Vec<ValueSet<'d>>,
    /// The node's capacity, such as memory or CPUs (`utilization`).
    pub utilization: Vec<ValueSet<'d>>,
}

/// Devices that are used together to fence a node (`fencing-level`).
#[derive(Clone, Debug)]
pub struct FencingLevel<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// The nodes that this level applies to.
    pub target: FencingTarget<'d>,
    /// The level number, starting at 1. Levels are tried in ascending order.
    pub index: u32,
    /// The ids of the level's fence devices, all of which must succeed.
    pub devices: Vec<&'d str>,
}

/// The nodes that a fencing level applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FencingTarget<'d> {
    /// The node of this name.
    Node(&'d str),
    /// Nodes whose name matches this regular expression.
    Pattern(&'d str),
    /// Nodes on which a node attribute has a given value.
    Attribute {
        /// The name of the attribute.
        name: &'d str,
        /// The value that the attribute must have.
        value: &'d str,
    },
}

/// A named list of configuration objects (`tag`).
#[derive(Clone, Debug)]
pub struct Tag<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The tag's `id`, which a constraint can use to refer to all tagged objects.
    pub id: &'d str,
    /// The ids of the tagged objects.
    pub objects: Vec<&'d str>,
}

impl<'d> Cib<'d> {
    /// Reads a document into the typed model. Invalid parts are omitted and reported as errors.
    pub fn read(document: &'d Document) -> Reading<'d> {
        let element = document.root();
        let xml = elements::Cib(element);
        let mut reader = Reader::default();
        if element.name() != "cib" {
            reader.form(element, "a <cib> as the root element");
        }
        let r = &mut reader;
        for part in [xml.admin_epoch(), xml.epoch(), xml.num_updates()] {
            r.required_value(part);
        }
        let cib = Cib {
            element,
            version: CibVersion::of(element, 0),
            schema: xml.validate_with().text().and_then(|name| name.parse().ok()),
            feature_set: xml.crm_feature_set().text().map(Version),
            have_quorum: r.value(xml.have_quorum()),
            dc_uuid: xml.dc_uuid().text(),
            last_written: xml.cib_last_written().text(),
            update_origin: xml.update_origin().text(),
            update_client: xml.update_client().text(),
            update_user: xml.update_user().text(),
            execution_date: r.value(xml.execution_date()),
            no_quorum_panic: r.value(xml.no_quorum_panic()),
            remote_tls_port: r.value(xml.remote_tls_port()),
            remote_clear_port: r.value(xml.remote_clear_port()),
            configuration: element
                .child("configuration")
                .map(|configuration| Configuration::read(r, configuration))
                .unwrap_or_default(),
            status: element
                .child("status")
                .map(|status| Status::read(r, status))
                .unwrap_or_default(),
        };
        Reading { cib, errors: reader.errors }
    }
}

impl<'d> Configuration<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Configuration<'d> {
        let mut configuration = Configuration::default();
        for section in element.children() {
            configuration.section(reader, section);
        }
        configuration
    }

    fn section(&mut self, reader: &mut Reader, section: Element<'d>) {
        match section.name() {
            "crm_config" => {
                self.options = ValueSet::read_all(reader, section, "cluster_property_set");
            }
            "nodes" => self.nodes = section.children().map(|e| Node::read(reader, e)).collect(),
            "resources" => {
                self.resources =
                    section.children().filter_map(|e| Resource::read(reader, e)).collect();
            }
            "constraints" => {
                self.constraints =
                    section.children().filter_map(|e| Constraint::read(reader, e)).collect();
            }
            "rsc_defaults" => {
                self.resource_defaults = ValueSet::read_all(reader, section, "meta_attributes");
            }
            "op_defaults" => {
                self.operation_defaults = ValueSet::read_all(reader, section, "meta_attributes");
            }
            "fencing-topology" => {
                self.fencing_levels =
                    section.children().filter_map(|e| FencingLevel::read(reader, e)).collect();
            }
            "acls" => self.acls = Some(AccessControl::read(reader, section)),
            "tags" => self.tags = section.children().map(|e| Tag::read(reader, e)).collect(),
            "alerts" => self.alerts = section.children().map(|e| Alert::read(reader, e)).collect(),
            _ => reader.unknown(
                section,
                "crm_config, nodes, resources, constraints, rsc_defaults, op_defaults, \
                 fencing-topology, acls, tags and alerts",
            ),
        }
    }
}

impl<'d> Node<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Node<'d> {
        let xml = elements::Node(element);
        Node {
            element,
            id: reader.id(element),
            uname: reader.required(xml.uname()),
            kind: reader.value(xml.r#type()).unwrap_or(NodeKind::Member),
            description: xml.description().text(),
            score: reader.value(xml.score()),
            attributes: ValueSet::read_all(reader, element, "instance_attributes"),
            utilization: ValueSet::read_all(reader, element, "utilization"),
        }
    }
}

impl<'d> FencingLevel<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Option<FencingLevel<'d>> {
        let xml = elements::FencingLevel(element);
        let named = [xml.target(), xml.target_pattern(), xml.target_attribute()];
        let target = match named.map(|name| name.text()) {
            [Some(node), None, None] => FencingTarget::Node(node),
            [None, Some(pattern), None] => FencingTarget::Pattern(pattern),
            [None, None, Some(name)] => {
                FencingTarget::Attribute { name, value: reader.required(xml.target_value()) }
            }
            _ => {
                reader.form(
                    element,
                    "exactly one of target, target-pattern and target-attribute with target-value",
                );
                return None;
            }
        };
        let devices = reader.required(xml.devices()).split(',');
        Some(FencingLevel {
            element,
            id: reader.id(element),
            target,
            index: reader.required_value(xml.index()),
            devices: devices.map(str::trim).filter(|device| !device.is_empty()).collect(),
        })
    }
}

impl<'d> Tag<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Tag<'d> {
        let xml = elements::Tag(element);
        Tag {
            element,
            id: reader.id(element),
            objects: xml.members().map(|object| reader.id(*object)).collect(),
        }
    }
}
