//! Finds nodes that cannot be fenced, and fencing levels that cannot work.

use super::{Code, Finding, Severity, pairs, primitives};
use crate::cluster::options::NoQuorumPolicy;
use crate::cluster::{Cluster, presumed};
use crate::estimate;
use crate::model::assumptions::Assumptions;
use crate::model::infrastructure::{Decision, FenceRequest, Model, Partition};
use crate::model::nearest::nearest;
use cib_model::Element;

/// A cluster without any device or watchdog has an error of the scheduler instead.
pub(super) fn check(cluster: &Cluster<'_>, assumptions: &Assumptions) -> Vec<Finding> {
    let all: Vec<String> =
        presumed::members(cluster.document).filter_map(presumed::name).map(str::to_owned).collect();
    if !cluster.options.fencing_enabled || all.is_empty() {
        return Vec::new();
    }
    let model = estimate::model(assumptions, cluster.document, cluster.now);
    let has_device = cluster.resources.iter().any(|it| it.flags.fence_device && !it.flags.removed);
    if !has_device && !cluster.options.have_watchdog && !model.resets_without_quorum(&all[0]) {
        return Vec::new();
    }
    let is_target = |node: &&_| {
        let found = cluster.node(**node);
        !cluster.is_guest(**node)
            && (found.connection.is_some() || all.iter().any(|name| *name == found.name))
    };
    let mut need_power = Vec::new();
    let findings = cluster.node_order.iter().filter(is_target).filter_map(|node| {
        let (target, action) = (&*cluster.node(*node).name, &*cluster.options.fencing_action);
        let members =
            &Vec::from_iter(all.iter().filter(|it| *it != target || all.len() == 1).cloned());
        let request = FenceRequest { target, action, members, has_quorum: true };
        let (code, reason) = match model.fence(&request).0.decision {
            Decision::Yes | Decision::If(_) | Decision::Unknown(_) => {
                need_power.extend((all.len() > 1 && model.needs_power(&request)).then_some(target));
                return None;
            }
            Decision::No(reason) => (Code::UnfenceableNode, reason),
            Decision::Harmful(reason) => (Code::WrongFenceTarget, reason),
        };
        Some(Finding::new(code, target, format!("{target} cannot be fenced: {reason}")))
    });
    // The estimate knows no delays.
    let race = assumptions.infrastructure.as_ref().and_then(|_| race(cluster, &*model, &all));
    let mut findings = Vec::from_iter(findings.chain(race));
    if !need_power.is_empty() {
        let text = format!(
            "a power loss of {} is not recovered: its fence device, such as a management board, loses power with it",
            need_power.join(" or ")
        );
        findings.push(Finding::new(Code::PowerLoss, "fencing", text));
    }
    findings
}

/// With more than two nodes, only `no-quorum-policy=ignore` lets both sides fence, and that has its own finding.
fn race(cluster: &Cluster<'_>, model: &dyn Model, all: &[String]) -> Option<Finding> {
    let [first, second] = all else { return None };
    let options = &cluster.options;
    let delay = |members: &[String], rivals: &[String]| {
        let partition = Partition { before: all, had_quorum: true, members, rivals };
        let has_quorum = model.quorum(&partition).decision.is_possible();
        let request = FenceRequest {
            target: &rivals[0],
            action: &options.fencing_action,
            members,
            has_quorum,
        };
        let (answer, delay) = model.fence(&request);
        let acts = has_quorum || options.no_quorum_policy == NoQuorumPolicy::Ignore;
        (acts && answer.decision.is_possible() && !model.decides_race(&request)).then_some(delay)
    };
    let (one, other) = (delay(&all[..1], &all[1..])?, delay(&all[1..], &all[..1])?);
    let has_priorities = options.priority_fencing_delay_ms > 0
        && cluster.resources.iter().any(|it| it.priority != cib_model::Score::ZERO);
    (one == other && one.min == one.max && !has_priorities).then(|| {
        let text = format!("in a network split, {first} and {second} may power each other off");
        Finding::new(Code::FenceRace, "fencing", text)
    })
}

/// A device may serve other clusters too, so an entry is wrong only if its plug is one of our nodes that has no entry.
pub(super) fn reversed_host_maps(cluster: &Cluster<'_>) -> Vec<Finding> {
    let is_node = |name: &str| cluster.find_node(None, Some(name)).is_some();
    let devices = primitives::configured(cluster)
        .into_iter()
        .filter(|id| cluster.resource(*id).flags.fence_device);
    let maps = devices.flat_map(|device| {
        let sets = cluster.definition(device).element.children_named("instance_attributes");
        let maps =
            sets.flat_map(|set| pairs(cluster, set)).filter(|(name, _)| *name == "pcmk_host_map");
        maps.map(move |(_, pair)| (&cluster.resource(device).base_id, pair))
    });
    let findings = maps.filter_map(|(id, pair)| {
        let entries = pair.attribute("value")?.split([';', ' ', '\t']);
        let entries = Vec::from_iter(entries.filter_map(|entry| entry.split_once([':', '='])));
        let has_entry = |node: &str| {
            entries.iter().any(|(key, _)| key.split('.').next() == node.split('.').next())
        };
        let (plug, node) = entries.iter().find(|(_, value)| is_node(value) && !has_entry(value))?;
        let text =
            format!("pcmk_host_map of {id} is reversed: the node comes first, as in {node}:{plug}");
        Some(Finding::new(Code::InvalidValue, id, text).at(pair.xml_id()))
    });
    findings.collect()
}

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
        let known =
            cluster.resources.iter().filter(|it| it.flags.fence_device).map(|it| &*it.base_id);
        let is_missing =
            |device: &&str| *device != "watchdog" && cluster.resource_named(device).is_none();
        out.extend(devices.clone().filter(is_missing).map(|device| {
            let text = format!("{id} names {device}, which is not configured");
            // It may be registered with the fencer directly.
            let finding = Finding {
                severity: Severity::Warning,
                ..Finding::on(Code::InvalidFencingLevel, id, text)
            };
            finding.suggesting(nearest(device, known.clone()))
        }));
        out.extend(devices.filter(is_other).map(|device| {
            let text = format!("{id} always fails: {device} is not a fence device");
            Finding::on(Code::InvalidFencingLevel, id, text)
        }));
    }
    out
}
