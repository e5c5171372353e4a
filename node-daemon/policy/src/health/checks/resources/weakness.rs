//! Resources that run, but are degraded or could not fail over.

use std::collections::BTreeMap;

use cib_model::Element;
use cib_model::settings::Settings;
use policy_engine::status::{Instance, Resource, Role};

use crate::health::Severity::Warning;
use crate::health::checks::Cluster;
use crate::health::{Code, Finding};
use crate::{Event, Simulation};

pub(super) fn degraded(cluster: &Cluster<'_>) -> Vec<Finding> {
    let findings = policy_engine::trial::degraded(cluster.cib).filter_map(|(id, node, entry)| {
        cluster
            .typed
            .resource(id)?
            .instances()
            .find(|instance| instance.is_running() && instance.nodes.iter().any(|on| on == node))?;
        let reason = entry.attribute("exit-reason").and_then(cluster_incident::event::agent_text);
        let reason = reason.map_or("Its agent gives no reason.".to_owned(), |text| {
            format!("Its monitor reports: {}.", text.trim_end_matches('.'))
        });
        let finding = Finding::new(
            Warning,
            Code::AgentDegraded,
            id,
            format!("Resource {id} is degraded on {node}"),
            reason,
        );
        Some(finding.fix(
            "Show its operations",
            &["crm_resource", "--list-all-operations", "--resource", id],
        ))
    });
    findings.collect()
}

/// The promotable clones that would have no primary if its node were in standby.
pub(super) fn without_replica(cluster: &Cluster<'_>) -> Vec<Finding> {
    let facts = cluster.facts;
    let (settings, mut suspects) =
        (Settings::at(cluster.cib, facts.now), BTreeMap::<_, Vec<_>>::new());
    for resource in cluster
        .typed
        .resources()
        .filter(|resource| resource.managed && resource.replicas().len() > 1)
    {
        let primary = resource.instances().find(|instance| instance.runs_as(Role::Promoted));
        if let Some(node) = primary
            .filter(|_| is_suspect(cluster, &settings, resource))
            .and_then(|instance| instance.nodes.first())
        {
            suspects.entry(node).or_default().push(resource);
        }
    }
    let start = (!suspects.is_empty() && cluster.typed.has_quorum()).then(|| {
        Simulation::new(cluster.cib.clone(), facts.now, facts.environment.clone()).without_reasons()
    });
    let Some(start) = start else { return Vec::new() };
    let mut findings = Vec::new();
    for (node, resources) in suspects {
        let Ok(forecast) = start.inject(&[Event::Standby { node: node.clone(), on: true }]) else {
            continue;
        };
        let after = forecast.status();
        for Resource { id, .. } in resources
            .into_iter()
            .filter(|resource| !after.resource(&resource.id).is_some_and(Resource::has_primary))
        {
            let reason = format!(
                "Without {node}, it would have no primary. The forecast for its standby: {}",
                forecast.reason(id).unwrap_or_default()
            );
            let finding = Finding::new(
                Warning,
                Code::NoPromotableReplica,
                id,
                format!("Resource {id} has no promotable replica"),
                reason,
            );
            findings.push(
                finding
                    .fix("Show the promotion scores", &["crm_mon", "-1", "--show-node-attributes"]),
            );
        }
    }
    findings
}

/// Spares a healthy cluster the forecast: it has a replica with a promotion score, and no ban of that role.
fn is_suspect(cluster: &Cluster<'_>, settings: &Settings<'_>, resource: &Resource) -> bool {
    let has_score = |replica: &Instance| {
        let score = |node: &String| {
            cib_model::Score::parse(settings.node(node).get(&format!("master-{}", replica.name()))?)
                .ok()
        };
        replica.runs_as(Role::Unpromoted)
            && replica.nodes.iter().filter_map(score).any(|score| score.value() > 0)
    };
    let is_ban = |element: Element<'_>| {
        element.attribute("score").is_some_and(|score| score.starts_with('-'))
    };
    let mut constraints = cluster
        .configured("constraints")
        .filter(|element| element.attribute("rsc") == Some(&resource.id));
    !resource.instances().any(has_score)
        || constraints.any(|constraint| constraint.descendants().any(is_ban))
}
