//! Bundles: containers with their network and storage.

use super::error::suggestion;
use super::read::Reader;
use super::record::Record;
use super::write::{Writer, exactly_one};
use super::{Error, KeyPath, Runtime};
use crate::{Element, ElementId};

const RUNTIMES: [&str; 3] = ["podman", "docker", "rkt"];

record! {
    /// The containers of a bundle.
    Bundle {
        values {
            /// The container runtime; `podman` by default.
            runtime: Runtime,
            /// The container image.
            image: String = "image",
            /// The id of the primitive that runs inside the containers.
            resource: String,
            /// The number of containers; by default `promoted-max`, and at least 1.
            replicas: i64 = "replicas",
            /// How many containers a node may run; 1 by default.
            replicas_per_host: i64 = "replicas-per-host",
            /// How many replicas may be promoted; 0 by default.
            promoted_max: i64 = "promoted-max",
            /// The name of `promoted-max` before schema 3.0.
            masters: i64 = "masters",
            /// The command that a container runs.
            run_command: String = "run-command",
            /// The runtime's `--net` option.
            container_network: String = "network",
            /// Further options for the runtime.
            options: String = "options",
            /// The IP addresses and port mappings of the containers.
            network: BundleNetwork,
        }
        lists {
            /// Host directories to mount in the containers.
            storage: StorageMapping,
        }
    }
}

record! {
    /// The addresses and ports of a bundle.
    BundleNetwork {
        values {
            /// The address of the first container.
            ip_range_start: String = "ip-range-start",
            /// The port of Pacemaker Remote in a container; 3121 by default.
            control_port: i64 = "control-port",
            /// The host's interface for the addresses.
            host_interface: String = "host-interface",
            /// The prefix length of the addresses; 32 by default.
            host_netmask: i64 = "host-netmask",
            /// Whether the containers get each other's names in `/etc/hosts`; `true` by default.
            add_host: bool = "add-host",
        }
        lists {
            /// Ports that are forwarded.
            ports: PortMapping,
        }
    }
}

record! {
    /// A `port` or a `range` of ports that is forwarded to a container.
    PortMapping {
        values {
            /// Optional XML id of the mapping, needed only if something refers to it.
            id: String,
            /// The host's port.
            port: i64 = "port",
            /// The container's port, if it differs.
            internal_port: i64 = "internal-port",
            /// A range such as `3000-3010`.
            range: String = "range",
        }
    }
}

record! {
    /// A directory of the host that is mounted in a container.
    StorageMapping {
        values {
            /// Optional XML id of the mapping, needed only if something refers to it.
            id: String,
            /// The host directory to mount, shared by all containers.
            source_dir: String = "source-dir",
            /// A host directory under which each container gets its own subdirectory to mount.
            source_dir_root: String = "source-dir-root",
            /// The mount point.
            target_dir: String = "target-dir",
            /// Mount options.
            options: String = "options",
        }
    }
}

impl Reader<'_> {
    pub(super) fn bundle(&mut self, element: Element<'_>) -> Result<Bundle, Error> {
        let Some(container) = element.children().find(|child| RUNTIMES.contains(&child.name()))
        else {
            return Ok(Bundle::default());
        };
        let mut bundle = Bundle::read(self, container)?.runtime(container.name().to_owned());
        if let Some(element) = element.child("network") {
            let mut network = BundleNetwork::read(self, element)?;
            for port in element.children() {
                network
                    .ports
                    .push(PortMapping { id: self.id(port), ..PortMapping::read(self, port)? });
            }
            bundle.network = Some(network);
        }
        for mount in element.child("storage").into_iter().flat_map(Element::children) {
            bundle
                .storage
                .push(StorageMapping { id: self.id(mount), ..StorageMapping::read(self, mount)? });
        }
        Ok(bundle)
    }
}

impl Writer {
    pub(super) fn bundle(
        &mut self,
        element: ElementId,
        bundle: &Bundle,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let runtime = bundle.runtime.as_ref().unwrap_or(&Runtime::Podman).as_str();
        if !RUNTIMES.contains(&runtime) {
            let hint = suggestion(runtime, RUNTIMES);
            return Err(path.key("runtime").error(format!("unknown runtime `{runtime}`{hint}")));
        }
        self.record(element, runtime, None, bundle, path)?;
        if let Some(network) = &bundle.network {
            let path = path.key("network");
            let list = self.record(element, "network", None, network, &path)?;
            for (index, port) in network.ports.iter().enumerate() {
                let path = path.key("ports").index(index);
                exactly_one(
                    &[("port", port.port.is_some()), ("range", port.range.is_some())],
                    &path,
                )?;
                self.record(list, "port-mapping", port.id.as_deref(), port, &path)?;
            }
        }
        if !bundle.storage.is_empty() {
            let list = self.cib.append_element(element, "storage");
            for (index, mount) in bundle.storage.iter().enumerate() {
                self.record(
                    list,
                    "storage-mapping",
                    mount.id.as_deref(),
                    mount,
                    &path.key("storage").index(index),
                )?;
            }
        }
        Ok(())
    }
}
