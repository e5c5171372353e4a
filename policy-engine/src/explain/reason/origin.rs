//! Describes where a resource's settings and the node attributes in rules are defined, for explanations.

use crate::actions::Graph;
use crate::cluster::Cluster;
use crate::model::ids::{LocationId, NodeId, ResourceId};
use crate::model::role::Role;
use cib_model::Element;
use cib_model::scalar::is_true;
use cib_model::settings::MetaAttribute;

/// A meta attribute in effect and its source, such as `target-role=Stopped is set on group shop`.
pub fn of_meta<'d>(cluster: &Cluster<'d>, r: ResourceId, key: MetaAttribute) -> String {
    let (name, value) = (key.name(), cluster.resource(r).meta(key).unwrap_or_default());
    let resolve = |element| cluster.lookups.references.resolve(element).ok();
    let sets = |owner: &Element<'d>| {
        let blocks = owner.children_named("meta_attributes").filter_map(resolve);
        let mut pairs = blocks.flat_map(Element::children).filter_map(resolve);
        pairs.any(|p| p.attribute("name") == Some(name) && p.attribute("value") == Some(value))
    };
    let lineage = std::iter::successors(Some(r), |r| cluster.resource(*r).parent);
    let definitions = lineage.map(|r| cluster.definition(r));
    let mut owners = definitions.flat_map(|d| d.template.into_iter().chain([d.element]));
    match owners.find(sets) {
        Some(owner) => {
            let id = owner.xml_id().unwrap_or_default();
            format!("{name}={value} is set on {} {id}", owner.name())
        }
        None if cluster.resource_defaults.as_ref().is_some_and(sets) => {
            format!("{name}={value} is set in the resource defaults")
        }
        None => format!("{name} is {value} by default"),
    }
}

/// Describes the setting that requires a resource to be stopped on all nodes.
pub fn of_stop(graph: &Graph<'_, '_>, r: ResourceId) -> String {
    let cluster = graph.cluster;
    let resource = cluster.resource(r);
    let node =
        cluster.find_node(None, Some(&resource.id)).filter(|_| resource.flags.remote_connection);
    if cluster.target_role(r) == Some(Role::Stopped) {
        of_meta(cluster, r, MetaAttribute::TargetRole)
    } else if node.is_some_and(|node| cluster.node(node).shutdown) {
        format!("node {} is shutting down", resource.id)
    } else if resource.flags.removed {
        "it is no longer configured".to_owned()
    } else if resource.flags.failed || cluster.failed_operations.iter().any(|f| f.resource == r) {
        "it failed, and on-fail or its reconnect interval keeps it stopped".to_owned()
    } else if resource.active_on.len() > 1 {
        format!(
            "it is active on several nodes, and {}",
            of_meta(cluster, r, MetaAttribute::MultipleActive)
        )
    } else {
        "a resource that it depends on must stop".to_owned()
    }
}

/// Describes why a resource is unmanaged.
pub fn of_unmanaged(cluster: &Cluster<'_>, r: ResourceId) -> String {
    let resource = cluster.resource(r);
    let in_maintenance =
        resource.active_on.iter().map(|n| cluster.node(*n)).find(|n| n.maintenance);
    if cluster.options.maintenance_mode {
        "the cluster option maintenance-mode is true".to_owned()
    } else if is_true(resource.meta(MetaAttribute::Maintenance)) {
        of_meta(cluster, r, MetaAttribute::Maintenance)
    } else if resource.meta(MetaAttribute::IsManaged).is_some_and(|text| !is_true(Some(text))) {
        of_meta(cluster, r, MetaAttribute::IsManaged)
    } else if let Some(node) = in_maintenance {
        format!("{} is in maintenance", node.name)
    } else if resource.flags.blocked {
        "a failure blocks it until it is cleaned up".to_owned()
    } else if cluster.options.fencing_enabled && !cluster.fence_device_exists {
        "fencing is enabled and no fence device is configured".to_owned()
    } else {
        "the cluster cannot manage it in its present state".to_owned()
    }
}

/// The configured constraint that a location comes from; none for an implicit one, as from node health.
pub fn constraint<'d>(cluster: &Cluster<'d>, location: LocationId) -> Option<Element<'d>> {
    cluster.lookups.location(&cluster.location(location).id)
}

/// Describes the node attributes that a location constraint's rule reads on `node`, such as `pingd is 0`; `None` if the
/// rule reads none.
pub fn rule_inputs(cluster: &Cluster<'_>, location: LocationId, node: NodeId) -> Option<String> {
    let attributes = &cluster.node(node).attributes;
    let mut names: Vec<&str> = match constraint(cluster, location) {
        Some(constraint) => {
            let rule = cluster.lookups.rule_of(constraint)?;
            let read = rule.descendants().filter_map(|element| element.attribute("attribute"));
            read.chain(rule.attribute("score-attribute")).filter(|name| *name != "#uname").collect()
        }
        None => {
            attributes.keys().map(|name| &**name).filter(|n| n.starts_with("#health")).collect()
        }
    };
    names.sort_unstable();
    names.dedup();
    let value = |name: &str| attributes.get(name).map_or("not set", |value| value);
    let values: Vec<String> =
        names.iter().map(|name| format!("{name} is {}", value(name))).collect();
    (!values.is_empty()).then(|| values.join(" and "))
}
