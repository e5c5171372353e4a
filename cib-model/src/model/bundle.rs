//! Bundles: a container image, its network and storage, and the resource inside.

use super::reader::Reader;
use super::resources::Primitive;
use super::sets::ValueSet;
use crate::document::Element;
use crate::elements;

/// Replicas of a container, with a resource inside if one is configured (`bundle`).
#[derive(Clone, Debug, PartialEq)]
pub struct Bundle<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// The container runtime, image and replica counts.
    pub container: Container<'d>,
    /// The network settings of the containers.
    pub network: Option<Network<'d>>,
    /// Host directories to mount in the containers.
    pub storage: Vec<StorageMapping<'d>>,
    /// Instance attributes.
    pub parameters: Vec<ValueSet<'d>>,
    /// Meta-attributes: options of the bundle for the cluster.
    pub meta: Vec<ValueSet<'d>>,
    /// The resource that runs inside the containers.
    pub primitive: Option<Primitive<'d>>,
}

/// The container runtime of a bundle.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ContainerKind {
    /// The container is written as a `docker` element.
    Docker,
    /// The container is written as a `podman` element.
    Podman,
    /// Legacy: rkt.
    Rkt,
}

/// The `docker` or `podman` of a bundle.
#[derive(Clone, Debug, PartialEq)]
pub struct Container<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The container runtime, given by the element's tag name.
    pub kind: ContainerKind,
    /// The image to run.
    pub image: &'d str,
    /// How many containers run.
    pub replicas: Option<i32>,
    /// The maximum number of containers on one node.
    pub replicas_per_host: Option<i32>,
    /// The maximum number of promoted instances (`promoted-max`, or legacy `masters`).
    pub promoted_max: Option<i32>,
    /// The command to run in the container.
    pub run_command: Option<&'d str>,
    /// The network that the container runtime attaches the container to.
    pub network: Option<&'d str>,
    /// Extra command-line options for the container runtime.
    pub options: Option<&'d str>,
}

/// The `network` of a bundle.
#[derive(Clone, Debug, PartialEq)]
pub struct Network<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The first address given to the containers.
    pub ip_range_start: Option<&'d str>,
    /// The TCP port of Pacemaker Remote inside the container.
    pub control_port: Option<u16>,
    /// The host network interface on which the containers' IP addresses are configured.
    pub host_interface: Option<&'d str>,
    /// The prefix length of the containers' IP addresses.
    pub host_netmask: Option<u8>,
    /// Whether each container's `/etc/hosts` lists the names of all replicas.
    pub add_host: Option<bool>,
    /// Host ports that are forwarded to the container.
    pub ports: Vec<PortMapping<'d>>,
}

/// A host port or port range that is forwarded to a container (`port-mapping`).
#[derive(Clone, Debug, PartialEq)]
pub struct PortMapping<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// One port or a range.
    pub ports: Ports<'d>,
}

/// The ports of a mapping.
#[derive(Clone, Debug, PartialEq)]
pub enum Ports<'d> {
    /// A single host port, forwarded to a container port.
    One {
        /// The port on the host.
        port: u16,
        /// The port in the container; `None` means the same as the host port.
        internal_port: Option<u16>,
    },
    /// A range of host ports, each forwarded to the same port in the container.
    Range(&'d str),
}

/// A host directory that is mounted in the containers (`storage-mapping`).
#[derive(Clone, Debug, PartialEq)]
pub struct StorageMapping<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// The host directory to mount. If `per_container` is set, this is the parent of one directory per container.
    pub source_dir: &'d str,
    /// Whether the source holds a directory for each container (`source-dir-root`).
    pub per_container: bool,
    /// The mount point in the container.
    pub target_dir: &'d str,
    /// Options of the mount.
    pub options: Option<&'d str>,
}

impl<'d> Bundle<'d> {
    pub(super) fn read(reader: &mut Reader, element: Element<'d>) -> Option<Bundle<'d>> {
        let xml = elements::Bundle(element);
        let id = reader.id(element);
        let mut containers =
            element.children().filter_map(|child| Some((container_kind(child.name())?, child)));
        let (Some((kind, container)), None) = (containers.next(), containers.next()) else {
            reader.form(element, "exactly one docker or podman in the bundle");
            return None;
        };
        let storage = xml
            .storages()
            .flat_map(elements::Storage::mappings)
            .filter_map(|mapping| StorageMapping::read(reader, *mapping))
            .collect();
        Some(Bundle {
            element,
            id,
            description: xml.description().text(),
            container: Container::read(reader, kind, container),
            network: xml.networks().next().map(|network| Network::read(reader, *network)),
            storage,
            parameters: ValueSet::read_all(reader, element, "instance_attributes"),
            meta: ValueSet::read_all(reader, element, "meta_attributes"),
            primitive: xml.primitives().next().and_then(|child| Primitive::read(reader, *child)),
        })
    }
}

fn container_kind(name: &str) -> Option<ContainerKind> {
    Some(match name {
        "docker" => ContainerKind::Docker,
        "podman" => ContainerKind::Podman,
        "rkt" => ContainerKind::Rkt,
        _ => return None,
    })
}

impl<'d> Container<'d> {
    fn read(reader: &mut Reader, kind: ContainerKind, element: Element<'d>) -> Container<'d> {
        let xml = elements::Container(element);
        let promoted = reader.value(xml.promoted_max());
        Container {
            element,
            kind,
            image: reader.required(xml.image()),
            replicas: reader.value(xml.replicas()),
            replicas_per_host: reader.value(xml.replicas_per_host()),
            promoted_max: promoted.or_else(|| reader.value(xml.masters())),
            run_command: xml.run_command().text(),
            network: xml.network().text(),
            options: xml.options().text(),
        }
    }
}

impl<'d> Network<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Network<'d> {
        let xml = elements::Network(element);
        Network {
            element,
            ip_range_start: xml.ip_range_start().text(),
            control_port: reader.value(xml.control_port()),
            host_interface: xml.host_interface().text(),
            host_netmask: reader.value(xml.host_netmask()),
            add_host: reader.value(xml.add_host()),
            ports: xml
                .mappings()
                .filter_map(|mapping| PortMapping::read(reader, *mapping))
                .collect(),
        }
    }
}

impl<'d> PortMapping<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Option<PortMapping<'d>> {
        let xml = elements::PortMapping(element);
        let id = reader.id(element);
        let ports = match (xml.port().text(), xml.range().text()) {
            (Some(_), None) => Ports::One {
                port: reader.value(xml.port())?,
                internal_port: reader.value(xml.internal_port()),
            },
            (None, Some(range)) => Ports::Range(range),
            _ => {
                reader.form(element, "either port or range");
                return None;
            }
        };
        Some(PortMapping { element, id, ports })
    }
}

impl<'d> StorageMapping<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Option<StorageMapping<'d>> {
        let xml = elements::StorageMapping(element);
        let id = reader.id(element);
        let target_dir = reader.required(xml.target_dir());
        let sources = (xml.source_dir().text(), xml.source_dir_root().text());
        let (source_dir, per_container) = match sources {
            (Some(directory), None) => (directory, false),
            (None, Some(directory)) => (directory, true),
            _ => {
                reader.form(element, "either source-dir or source-dir-root");
                return None;
            }
        };
        let options = xml.options().text();
        Some(StorageMapping { element, id, source_dir, per_container, target_dir, options })
    }
}
