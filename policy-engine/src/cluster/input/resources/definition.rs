//! The configured description of a resource, with its template merged in; the instances of a clone
//! share one.

use crate::cluster::Cluster;
use crate::cluster::resource::{Definition, OperationDefinition};
use crate::model::ids::{DefinitionId, ResourceId};
use cib_model::Element;
use cib_model::elements::{Op, Operations, Primitive};

/// The definition of an element, which is created at first use.
pub(super) fn of<'d>(
    cluster: &mut Cluster<'d>,
    configured: Element<'d>,
    parent: Option<ResourceId>,
) -> Result<DefinitionId, String> {
    let key = cluster.lookups.element_key(configured);
    if let Some(known) = cluster.lookups.definitions.get(&key) {
        return Ok(*known);
    }
    let (element, template) = expanded(cluster, configured)?;
    let operations = Primitive(element).operations().next().map_or_else(Vec::new, |operations| {
        let operations =
            cluster.lookups.references.resolve(*operations).map_or(operations, Operations);
        operations.ops().map(operation).collect()
    });
    let plain_parameters = cluster.plain_parameters(element, parent);
    let id = DefinitionId::from(cluster.definitions.len());
    for op in &operations {
        cluster.operation_rules |= cluster.has_rules(op.element, "meta_attributes");
        cluster.operation_rules |= cluster.has_rules(op.element, "instance_attributes");
    }
    cluster.definitions.push(Definition { element, template, operations, plain_parameters });
    cluster.lookups.definitions.insert(key, id);
    Ok(id)
}

fn operation(op: Op<'_>) -> OperationDefinition<'_> {
    OperationDefinition {
        element: *op,
        name: op.name().text().unwrap_or_default(),
        interval_ms: op.interval().get().map_or(0, |interval| interval.as_millis() as u64),
        enabled: op.enabled().get() != Some(false),
    }
}

/// The primitive with its template merged in, and the template.
fn expanded<'d>(
    cluster: &Cluster<'d>,
    configured: Element<'d>,
) -> Result<(Element<'d>, Option<Element<'d>>), String> {
    let Some(name) =
        Primitive(configured).template().text().filter(|_| configured.name() == "primitive")
    else {
        return Ok((configured, None));
    };
    let made = cluster.lookups.wrapper(configured).and_then(|w| w.child("primitive"));
    let resources = configured.ancestors().find(|e| e.name() == "resources");
    let template =
        resources.and_then(|r| r.children_named("template").find(|t| t.xml_id() == Some(name)));
    match (made, template) {
        (Some(element), Some(template)) => Ok((element, Some(template))),
        _ => Err(format!(
            "Resource '{}' refers to template '{name}', which is not a <template> of this CIB",
            configured.xml_id().unwrap_or_default()
        )),
    }
}

/// Notes a primitive as a user of its template.
pub(super) fn register_template_user(
    cluster: &mut Cluster<'_>,
    definition: DefinitionId,
    resource: ResourceId,
) {
    let template = cluster.definitions[definition.index()].template;
    let Some(template) = template.and_then(|t| t.xml_id()) else { return };
    let base_id: Box<str> = cluster.resource(resource).base_id.as_ref().into();
    let users = cluster.templates.entry(template).or_default();
    if !users.contains(&base_id) {
        users.push(base_id);
    }
}
