//! The configuration of a `bundle` element.

use crate::cluster::resource::ContainerAgent;
use cib_model::Element;
use cib_model::elements::{Bundle, Container, Network, Storage};
use cib_model::scalar::integer_at_least;

/// Limit for the number of replicas. Every container is told the addresses of all others, so the
/// generated text grows with the square of the number.
const MAX_REPLICAS: i32 = 1000;

/// A mount of host storage in the container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mount<'a> {
    pub source: &'a str,
    pub target: &'a str,
    pub options: Option<&'a str>,
    /// Whether each replica mounts its own subdirectory of the source directory (`source-dir-root`).
    pub per_replica: bool,
}

/// A bundle as described.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BundleDescription<'a> {
    pub agent: ContainerAgent,
    pub promoted_max: u32,
    pub replicas: u32,
    pub replicas_per_host: u32,
    /// Whether the bundle is configured with more than one replica per host.
    pub unique: bool,
    pub run_command: Option<&'a str>,
    pub options: Option<&'a str>,
    pub image: &'a str,
    pub network: Option<&'a str>,
    pub ip_range_start: Option<&'a str>,
    pub netmask: Option<&'a str>,
    pub interface: Option<&'a str>,
    pub control_port: Option<&'a str>,
    pub add_host: bool,
    /// The port mappings, as pairs of host port and container port.
    pub ports: Vec<(&'a str, &'a str)>,
    pub mounts: Vec<Mount<'a>>,
    pub primitive: Option<Element<'a>>,
    /// An error in the configuration that does not prevent the use of the bundle.
    pub complaint: Option<String>,
}

impl<'a> BundleDescription<'a> {
    /// Parses a `bundle` element. The error describes why the bundle cannot be used.
    pub fn read(bundle: Element<'a>) -> Result<BundleDescription<'a>, String> {
        let bundle = Bundle(bundle);
        let id = bundle.xml_id().unwrap_or_default();
        let (agent, container) = [ContainerAgent::Docker, ContainerAgent::Podman]
            .into_iter()
            .find_map(|agent| Some((agent, Container(bundle.child(agent.name())?))))
            .ok_or_else(|| format!("bundle '{id}' has neither <docker> nor <podman>"))?;
        let promoted_max = integer_at_least(0, container.promoted_max().text());
        let replicas = match container.replicas().text() {
            None if promoted_max > 0 => promoted_max,
            text => integer_at_least(1, text),
        };
        let per_host = integer_at_least(1, container.replicas_per_host().text());
        let network = bundle.networks().next();
        let mut description = BundleDescription {
            agent,
            promoted_max: promoted_max as u32,
            replicas: replicas.min(MAX_REPLICAS) as u32,
            replicas_per_host: per_host as u32,
            unique: per_host > 1,
            run_command: container.run_command().text(),
            options: container.options().text(),
            image: container.image().text().unwrap_or_default(),
            network: container.network().text(),
            ip_range_start: network.and_then(|n| n.ip_range_start().text()),
            netmask: network.and_then(|n| n.host_netmask().text()),
            interface: network.and_then(|n| n.host_interface().text()),
            control_port: network.and_then(|n| n.control_port().text()),
            add_host: network.and_then(|n| n.add_host().get()).unwrap_or(true),
            ports: network.map(ports).unwrap_or_default(),
            mounts: bundle.storages().next().map(mounts).unwrap_or_default(),
            primitive: bundle.primitives().next().map(|primitive| *primitive),
            complaint: (replicas > MAX_REPLICAS)
                .then(|| format!("Using {MAX_REPLICAS} as number of replicas of {id}")),
        };
        description.prepare_for_primitive(id)?;
        Ok(description)
    }

    /// Checks that the resource inside can be controlled, which needs an address or a port, and
    /// adds the mounts and the port that it takes.
    fn prepare_for_primitive(&mut self, id: &str) -> Result<(), String> {
        let Some(primitive) = self.primitive else { return Ok(()) };
        if self.ip_range_start.is_none() {
            if self.control_port.is_none() {
                let inner = primitive.xml_id().unwrap_or_default();
                return Err(format!(
                    "Cannot control {inner} inside {id} without either ip-range-start or control-port"
                ));
            }
            if self.replicas_per_host > 1 {
                self.complaint = Some(format!(
                    "Specifying the 'control-port' for {id} requires 'replicas-per-host=1'"
                ));
                self.replicas_per_host = 1;
            }
        }
        self.mounts.push(Mount {
            source: "/etc/pacemaker/authkey",
            target: "/etc/pacemaker/authkey",
            options: None,
            per_replica: false,
        });
        if self.mounts.iter().all(|m| m.target != "/var/log") {
            self.mounts.push(Mount {
                source: "/var/log/pacemaker/bundles",
                target: "/var/log",
                options: None,
                per_replica: true,
            });
        }
        self.ports.push((self.port(), self.port()));
        Ok(())
    }

    /// The TCP port of the Pacemaker Remote connection to the bundle's containers.
    pub fn port(&self) -> &'a str {
        self.control_port.unwrap_or("3121")
    }

    /// The id of the bundle's implicit clone: `id` followed by `-clone`, or by `-master` if replicas can be promoted.
    pub fn clone_id(&self, id: &str) -> String {
        format!("{id}-{}", if self.promoted_max > 0 { "master" } else { "clone" })
    }

    /// The IP address of each replica: `ip-range-start` as written for the first, then consecutive addresses.
    pub fn addresses(&self) -> Vec<Option<String>> {
        let mut address = self.ip_range_start.map(str::to_owned);
        (0..self.replicas)
            .map(|_| {
                let this = address.take();
                address = this.as_deref().and_then(next_address);
                this
            })
            .collect()
    }
}

fn ports(network: Network<'_>) -> Vec<(&str, &str)> {
    let mut out = Vec::new();
    for mapping in network.mappings() {
        let pair = match mapping.port().text() {
            Some(port) => Some((port, mapping.internal_port().text().unwrap_or(port))),
            None => mapping.range().text().map(|range| (range, range)),
        };
        out.extend(pair.filter(|(source, _)| !source.is_empty()));
    }
    out
}

fn mounts(storage: Storage<'_>) -> Vec<Mount<'_>> {
    let mut out = Vec::new();
    for mapping in storage.mappings() {
        let directory = mapping.source_dir().text();
        let source = directory.or(mapping.source_dir_root().text());
        if let (Some(source), Some(target)) = (source, mapping.target_dir().text()) {
            let options = mapping.options().text();
            out.push(Mount { source, target, options, per_replica: directory.is_none() });
        }
    }
    out
}

/// The address after this one, within the last two bytes.
fn next_address(address: &str) -> Option<String> {
    let parts: Vec<u32> = address.split('.').map(|p| p.parse().ok()).collect::<Option<_>>()?;
    match parts.as_slice() {
        [_, _, c, _] if *c > 253 => None,
        [a, b, c, d] if *d > 253 => Some(format!("{a}.{b}.{}.1", c + 1)),
        [a, b, c, d] => Some(format!("{a}.{b}.{c}.{}", d + 1)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_model::Document;

    #[test]
    fn addresses_count_up() {
        for (address, next) in [
            ("10.0.0.1", Some("10.0.0.2")),
            ("10.0.0.254", Some("10.0.1.1")),
            ("10.0.254.9", None),
            ("host", None),
        ] {
            assert_eq!(next_address(address).as_deref(), next);
        }
    }

    #[test]
    fn a_control_port_without_addresses_allows_one_replica_per_host() {
        let text = "<bundle id='b'><podman image='i' replicas='3' replicas-per-host='2'/>
            <network control-port='9'/><primitive id='p' class='ocf' provider='x' type='y'/></bundle>";
        let document = Document::parse(text).unwrap();
        let read = BundleDescription::read(document.root()).unwrap();
        assert_eq!((read.replicas, read.replicas_per_host, read.unique), (3, 1, true));
        assert!(read.complaint.is_some());
        let text = "<bundle id='b'><docker image='i'/><primitive id='p'/></bundle>";
        let document = Document::parse(text).unwrap();
        assert!(BundleDescription::read(document.root()).is_err());
    }
}
