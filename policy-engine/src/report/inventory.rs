//! Resources as the scheduler holds them, for `crm_resource`.

use cib_model::{DateTime, Document};

use crate::cluster::resource::{Resource, Variant};
use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, Switches, input};
use crate::model::ids::ResourceId;

/// The lines of `crm_resource --list-cts`: each resource and instance, then each colocation.
pub fn lines(document: &Document, now: DateTime) -> Vec<String> {
    let generated = input::generate(document);
    let cluster = Cluster::read(document, &generated, now, Switches::default());
    let mut lines = Vec::new();
    cluster.order.iter().for_each(|id| describe(&cluster, *id, &mut lines));
    let constraints = document.root().child("configuration").and_then(|c| c.child("constraints"));
    for colocation in constraints.into_iter().flat_map(|all| all.children_named("rsc_colocation")) {
        let names = ["id", "rsc", "with-rsc", "score", "rsc-role", "with-rsc-role"];
        let values = names.map(|name| colocation.attribute(name).unwrap_or("NA"));
        lines.push(format!("Constraint rsc_colocation {}", values.join(" ")));
    }
    lines
}

fn describe(cluster: &Cluster<'_>, id: ResourceId, lines: &mut Vec<String>) {
    let resource = cluster.resource(id);
    let (kind, class, agent) = match resource.variant {
        Variant::Primitive => ("primitive", resource.class, resource.agent),
        Variant::Group(_) => ("group", "(null)", "(null)"),
        Variant::Clone(_) => ("clone", "(null)", "(null)"),
        Variant::Bundle(_) => ("bundle", "(null)", "(null)"),
    };
    let own = &*resource.id;
    let recorded = resource.history_id.as_deref().unwrap_or(own);
    let parent = resource.parent.map_or("NA", |parent| &*cluster.resource(parent).id);
    let provider = resource.provider.unwrap_or("NA");
    let node = cluster.current_node(id).map(|node| cluster.node(node).name.to_string());
    let node = node.as_deref().unwrap_or("NA");
    let (needs_quorum, flags) = (u8::from(!resource.flags.fence_device), flags(resource));
    lines.push(format!(
        "Resource: {kind} {own} {recorded} {parent} {provider} {class} {agent} {node} \
         {needs_quorum} {flags} {flags:#018x}"
    ));
    resource.children.iter().for_each(|child| describe(cluster, *child, lines));
}

/// The bits that Pacemaker 2.1 was seen to print for these properties.
fn flags(resource: &Resource<'_>) -> u64 {
    const ALWAYS: u64 = 0x4_0100;
    let (flags, requires) = (&resource.flags, &resource.requires);
    let bits = [
        (flags.removed, 0x1),
        (flags.managed, 0x2),
        (flags.notify, 0x10),
        (flags.unique, 0x20),
        (flags.fence_device, 0x40),
        (flags.promotable, 0x80),
        (flags.stop_if_failed, 0x1000),
        (flags.critical, 0x8000),
        (flags.failed, 0x1_0000),
        (flags.migratable, 0x80_0000),
        (flags.maintenance, 0x400_0000),
        (requires.quorum && !requires.fencing, 0x1000_0000),
        (requires.fencing, 0x2000_0000),
        (requires.unfencing, 0x4000_0000),
    ];
    bits.iter().filter(|(is_set, _)| *is_set).fold(ALWAYS, |all, (_, bit)| all | bit)
}

/// The meta-attributes of a resource, including inherited ones. For a cloned resource, returns those of its first
/// instance.
pub fn meta_attributes(document: &Document, now: DateTime, id: &str) -> Vec<(String, String)> {
    fn find<'c, 'd>(
        cluster: &'c Cluster<'d>,
        among: &[ResourceId],
        id: &str,
    ) -> Option<&'c Resource<'d>> {
        among.iter().map(|resource| cluster.resource(*resource)).find_map(|resource| {
            let own = (resource.base_id == id).then_some(resource);
            own.or_else(|| find(cluster, &resource.children, id))
        })
    }
    let generated = input::generate(document);
    let cluster = Cluster::read_configuration(document, &generated, now);
    let pairs = find(&cluster, &cluster.order, id).into_iter().flat_map(|found| found.meta.iter());
    pairs.map(|(name, value)| (name.to_string(), value.to_string())).collect()
}
