//! Groups.

use super::flags::unless_false;
use super::{Place, ignore, unpack_one};
use crate::cluster::Cluster;
use crate::cluster::resource::{GroupVariant, Variant};
use crate::model::ids::ResourceId;
use cib_model::Element;
use cib_model::settings::MetaAttribute;

/// Adds the members. Those of a cloned group get the instance number of their group.
pub(super) fn unpack<'d>(
    cluster: &mut Cluster<'d>,
    id: ResourceId,
    element: Element<'d>,
    instance: Option<u32>,
) -> Result<(), String> {
    let group = cluster.resource_mut(id);
    group.variant = Variant::Group(GroupVariant {
        ordered: unless_false(group.meta(MetaAttribute::Ordered)),
        colocated: unless_false(group.meta(MetaAttribute::Collocated)),
    });
    for member in element.children_named("primitive") {
        let place = Place { parent: Some(id), instance, ..Place::default() };
        match unpack_one(cluster, member, place) {
            Ok(child) => cluster.resource_mut(id).children.push(child),
            Err(reason) => ignore(cluster, member, &reason),
        }
    }
    if cluster.resource(id).children.is_empty() {
        return Err(format!("Group {} has no valid members", cluster.resource(id).id));
    }
    Ok(())
}
