//! Finds nodes that cannot be fenced, and fencing levels that cannot work.

use super::{Code, Finding};
use crate::cluster::input::generate;
use crate::cluster::{Cluster, presumed};
use cib_model::{DateTime, Document, Element};
use std::cell::OnceCell;
use std::collections::BTreeSet;

/// A fence device that names its targets.
struct Device<'d> {
    id: &'d str,
    targets: Vec<&'d str>,
}

/// The names of the nodes that no other node can fence.
pub fn unfenceable_nodes(document: &Document, now: DateTime) -> Vec<String> {
    let generated = generate(document);
    let findings = check(&Cluster::read_configuration(document, &generated, now));
    findings.into_iter().map(|finding| finding.subject).collect()
}

pub(super) fn check(cluster: &Cluster<'_>) -> Vec<Finding> {
    let (document, now) = (cluster.document, cluster.now);
    if !cluster.options.fencing_enabled || cluster.options.have_watchdog {
        return Vec::new();
    }
    let Some(configuration) = document.root().child("configuration") else { return Vec::new() };
    let elements = || configuration.descendants();
    let primitives = elements().filter(|element| element.name() == "primitive");
    let fences = primitives.filter(|primitive| {
        let resource = primitive.xml_id().and_then(|id| cluster.resource_named(id));
        resource.is_some_and(|r| cluster.resource(r).flags.fence_device)
    });
    let all: Vec<Element<'_>> = fences.collect();
    let devices: Vec<Device<'_>> = all.iter().filter_map(|device| Device::of(*device)).collect();
    // A device that names no targets is asked for them, or fences any node.
    if devices.is_empty() || devices.len() < all.len() {
        return Vec::new();
    }
    let members = presumed::members(document);
    let nodes: Vec<&str> = members.filter_map(|node| node.attribute("uname")).collect();
    // Each node costs a reading of the cluster, and mostly the first two settle the question.
    let usable: Vec<OnceCell<BTreeSet<String>>> = vec![OnceCell::new(); nodes.len()];
    let usable_by = |index: usize| {
        usable[index].get_or_init(|| {
            let devices = crate::fence_devices(document, nodes[index], now).devices;
            devices.into_iter().map(|device| device.id).collect()
        })
    };
    let told = nodes.iter().filter_map(|target| {
        let of_target: Vec<&str> =
            devices.iter().filter(|device| device.can_fence(target)).map(|d| d.id).collect();
        let mut by_others = (0..nodes.len()).filter(|i| nodes[*i] != *target).flat_map(usable_by);
        let text = match &of_target[..] {
            [] => format!("{target} cannot be fenced: no fence device has it among its hosts"),
            known if nodes.len() > 1 && !by_others.any(|id| known.contains(&id.as_str())) => {
                format!("{target} cannot be fenced: no other node may use {}", known.join(", "))
            }
            _ => return None,
        };
        Some(Finding::new(Code::UnfenceableNode, target, text))
    });
    told.collect()
}

/// A device that the CIB lacks is left out: it may be registered with the fencer directly.
pub(super) fn levels(cluster: &Cluster<'_>, configuration: Element<'_>) -> Vec<Finding> {
    let mut out = Vec::new();
    for level in configuration.child("fencing-topology").into_iter().flat_map(Element::children) {
        let Some(id) = level.xml_id() else { continue };
        let is_unknown = |node: &&str| {
            !cluster.nodes.is_empty() && cluster.find_node(None, Some(node)).is_none()
        };
        if let Some(target) = level.attribute("target").filter(is_unknown) {
            let text = format!("{id} has no effect: {}", cluster.no_such_node(target));
            out.push(Finding::on(Code::UnknownNode, id, text));
        }
        let is_other = |device: &&str| {
            cluster.resource_named(device).is_some_and(|r| !cluster.resource(r).flags.fence_device)
        };
        let devices = level.attribute("devices").unwrap_or_default().split(',');
        out.extend(devices.filter(is_other).map(|device| {
            let text = format!("{id} always fails: {device} is not a fence device");
            Finding::on(Code::InvalidFencingLevel, id, text)
        }));
    }
    out
}

impl<'d> Device<'d> {
    fn can_fence(&self, node: &str) -> bool {
        self.targets.iter().any(|target| target.eq_ignore_ascii_case(node))
    }

    /// None if it does not name its targets, or may have others.
    fn of(primitive: Element<'d>) -> Option<Device<'d>> {
        let parameter = |wanted: &str| {
            let pairs = primitive.children_named("instance_attributes").flat_map(Element::children);
            let mut pairs = pairs.filter(|pair| pair.attribute("name") == Some(wanted));
            pairs.next()?.attribute("value")
        };
        let has_rules = primitive.descendants().any(|element| element.name() == "rule");
        if has_rules || parameter("pcmk_host_check").is_some_and(|check| check != "static-list") {
            return None;
        }
        let is_separator = |c: char| c == ';' || c == ',' || c.is_whitespace();
        let map = parameter("pcmk_host_map").unwrap_or_default().split(is_separator);
        let list = parameter("pcmk_host_list").unwrap_or_default().split(is_separator);
        let hosts = map.filter_map(|entry| entry.split([':', '=']).next()).chain(list);
        let targets: Vec<&str> = hosts.filter(|host| !host.is_empty()).collect();
        let id = primitive.xml_id()?;
        (!targets.is_empty()).then_some(Device { id, targets })
    }
}
