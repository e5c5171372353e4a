//! Where each top-level resource runs.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::Document;
use policy_engine::status::{Resource, Role, State, Status};

use super::reports::Reports;
use crate::health::Placement;

/// Fence devices come last, because their node rarely matters.
pub(crate) fn placement(cib: &Document, status: &Status) -> Vec<Placement> {
    let reports = Reports::read(cib);
    let is_gone = |it: &&Resource| it.instances().all(|one| one.removed && !one.may_be_active());
    let mut resources: Vec<_> = status.resources().filter(|it| !is_gone(it)).collect();
    resources.sort_by_key(|resource| resource.instances().all(|one| one.is_fence_device()));
    resources.into_iter().map(|resource| of(status, &reports, resource)).collect()
}

fn of(status: &Status, reports: &Reports<'_>, resource: &Resource) -> Placement {
    let (mut nodes, mut promoted) = (BTreeSet::new(), BTreeSet::new());
    for instance in resource.instances() {
        // A resource in a bundle is shown on the container's host.
        let host = |node| instance.bundle.as_ref().and(status.node(node))?.host.as_ref();
        let own = instance.nodes.iter().map(|node| host(node).unwrap_or(node).clone());
        promoted.extend(own.clone().filter(|_| instance.runs_as(Role::Promoted)));
        nodes.extend(own);
    }
    let state = match resource.state() {
        State::Running => "running",
        State::Partial => "partial",
        State::Starting => "starting",
        State::Stopping => "stopping",
        State::Failed => "failed",
        State::Stopped => "stopped",
        _ => "unknown",
    };
    let mut summaries = BTreeMap::<String, String>::new();
    for (_, node, text) in reports.of(resource, "summary") {
        summaries
            .entry(node.to_owned())
            .and_modify(|all| *all += &format!("; {text}"))
            .or_insert(text);
    }
    Placement { resource: resource.id.clone(), state, nodes, promoted, summaries }
}
