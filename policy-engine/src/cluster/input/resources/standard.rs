//! The capabilities of each resource agent standard, such as `ocf` or `systemd`.

use super::flags::is_in_clone;
use crate::cluster::Cluster;
use crate::model::ids::ResourceId;
use crate::model::notes::Level;
use cib_model::settings::MetaAttribute;

pub(super) fn is_fence_device(class: &str) -> bool {
    class.eq_ignore_ascii_case("stonith")
}

/// Returns true if several instances may have an identity of their own (`globally-unique`).
fn supports_unique(class: &str) -> bool {
    class.eq_ignore_ascii_case("ocf") || is_fence_device(class)
}

fn supports_promotion(class: &str) -> bool {
    class.eq_ignore_ascii_case("ocf")
}

/// Checks that a primitive inside a clone can do what the clone asks for.
pub(super) fn check(cluster: &mut Cluster<'_>, id: ResourceId) -> Result<(), String> {
    if !is_in_clone(cluster, id) {
        return Ok(());
    }
    let top = cluster.top(id);
    let class = cluster.resource(id).class;
    if cluster.resource(id).flags.unique && !supports_unique(class) {
        let text = format!(
            "Ignoring globally-unique for {} because {class} resources such as {} can be used only \
             as anonymous clones",
            cluster.resource(top).id,
            cluster.resource(id).id
        );
        cluster.message(Level::Warning, text);
        force_anonymous(cluster, top, id);
    }
    if cluster.resource(top).flags.promotable && !supports_promotion(class) {
        return Err(format!(
            "Resource {} is of type {class} and therefore cannot be used as a promotable clone resource",
            cluster.resource(id).id
        ));
    }
    Ok(())
}

/// Makes a clone anonymous although unique instances were asked for: the clone, the descendants
/// created so far, and the primitive whose agent does not support them.
fn force_anonymous(cluster: &mut Cluster<'_>, clone: ResourceId, primitive: ResourceId) {
    let nodes = cluster.nodes.len() as u32;
    if let Some(variant) = cluster.resource_mut(clone).as_clone_mut() {
        variant.clone_node_max = 1;
        variant.clone_max = variant.clone_max.min(nodes);
    }
    let mut affected = vec![primitive, clone];
    while let Some(id) = affected.pop() {
        let r = cluster.resource_mut(id);
        r.flags.unique = false;
        r.meta.insert(MetaAttribute::GloballyUnique.name().into(), "false".into());
        affected.extend(&r.children);
    }
}
