//! The rules for resources that are Rust code in the process of a node: they end with it, and only it can start them.

use cib_model::scalar::parse_boolean;
use cib_model::settings::MetaAttribute;
use cib_model::{Document, Element};
use cib_text::rust;

use super::Cluster;
use super::resource::Resource;
use super::situation::Situation;

pub(super) fn is_task(element: Element<'_>) -> bool {
    element.attribute("provider") == Some(rust::TASK)
}

/// Whether there are tasks, and besides them only fence devices. The history counts, since a deleted resource may
/// still run.
pub(super) fn has_only_tasks(document: &Document) -> bool {
    let is_agent = |it: &Element<'_>| match it.name() {
        "primitive" => it.attribute("template").is_none(),
        name => matches!(name, "template" | "bundle" | "lrm_resource"),
    };
    let agents = document.elements().filter(is_agent);
    let mut services = agents.filter(|it| it.attribute("class") != Some("stonith")).peekable();
    services.peek().is_some() && services.all(is_task)
}

/// Maintenance leaves a resource to the administrator, who cannot start these. A task is due unless it runs on a node
/// that stays, and a Rust resource if it has ended with its node's process. While any is due, it is managed together
/// with all tasks, which may depend on it, and with the groups and clones that contain them.
pub(super) fn resume_in_maintenance(cluster: &mut Cluster<'_>) {
    let is_due = |r: &Resource<'_>| match r.provider {
        Some(rust::TASK) => {
            r.flags.failed || r.active_on.iter().all(|node| cluster.node(*node).shutdown)
        }
        Some(rust::RESOURCE) if r.active_on.is_empty() => {
            let name = rust::interrupted_attribute(&r.base_id);
            cluster.node_order.iter().any(|node| {
                cluster.node(*node).online && cluster.node_attribute(*node, &name, None).is_some()
            })
        }
        _ => false,
    };
    let is_held = |r: &Resource<'_>| {
        r.flags.maintenance
            && !r.flags.blocked
            && !r.flags.removed
            && r.meta(MetaAttribute::IsManaged).and_then(parse_boolean) != Some(false)
    };
    if !cluster.resources.iter().any(|r| is_held(r) && is_due(r)) {
        return;
    }
    let resumed = cluster
        .resources
        .iter()
        .enumerate()
        .filter(|(_, r)| is_held(r) && (r.is_task() || is_due(r)));
    let manage = |r: &mut Resource<'_>| {
        (r.flags.managed, r.flags.maintenance) = (true, false);
        r.parent
    };
    for index in Vec::from_iter(resumed.map(|(index, _)| index)) {
        let mut next = manage(&mut cluster.resources[index]);
        while let Some(parent) = next {
            next = manage(cluster.resource_mut(parent));
        }
    }
}

impl Resource<'_> {
    pub(crate) fn is_task(&self) -> bool {
        self.provider == Some(rust::TASK)
    }
}
