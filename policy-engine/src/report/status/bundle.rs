//! Status of a bundle, with a line for each replica.

use super::group::described;
use super::{Display, primitive};
use crate::cluster::Cluster;
use crate::cluster::resource::Replica;
use crate::cluster::situation::Situation;
use crate::model::ids::ResourceId;
use crate::report::text::Entry;

/// The component resources of a bundle (IP addresses, containers and so on), replica by replica.
pub(crate) fn parts(cluster: &Cluster<'_>, b: ResourceId) -> Vec<ResourceId> {
    let Some(bundle) = cluster.resource(b).as_bundle() else {
        return Vec::new();
    };
    bundle.replicas.iter().flat_map(Replica::parts).collect()
}

/// The status listing entries for a bundle.
pub fn entries(cluster: &Cluster<'_>, b: ResourceId, display: &Display) -> Vec<Entry> {
    let res = cluster.resource(b);
    let Some(bundle) = res.as_bundle() else {
        return Vec::new();
    };
    let mut lines = Vec::new();
    let several = bundle.replicas.len() > 1;
    for replica in &bundle.replicas {
        let is_listed = |part: &ResourceId| !cluster.filtered.unlisted.contains(part);
        let listed: Vec<ResourceId> = replica.parts().filter(is_listed).collect();
        if listed.is_empty() {
            continue;
        }
        if !display.implicit && listed.len() == replica.parts().count() {
            lines.push(Entry::item(replica_line(cluster, replica, display)));
            continue;
        }
        let details = listed.into_iter().map(|p| Entry::item(primitive::line(cluster, p, display)));
        if several {
            lines.push(Entry::item(format!("Replica[{}]", replica.offset)));
            lines.push(Entry::list("", details.collect()));
        } else {
            lines.extend(details);
        }
    }
    let state = if res.flags.maintenance {
        " (maintenance)"
    } else if !res.flags.managed {
        " (unmanaged)"
    } else {
        ""
    };
    let title = format!(
        "Container bundle{}: {} [{}]{}{}{state}",
        if several { " set" } else { "" },
        res.id,
        bundle.image,
        if res.flags.unique { " (unique)" } else { "" },
        described(cluster, b, display)
    );
    vec![Entry::list(title, lines)]
}

fn replica_line(cluster: &Cluster<'_>, replica: &Replica, display: &Display) -> String {
    let shown = replica.child.unwrap_or(replica.container);
    let named = replica.connection.unwrap_or(replica.container);
    let mut name = cluster.resource(named).printable_id().to_owned();
    if let Some(address) = &replica.address {
        name.push_str(&format!(" ({address})"));
    }
    let node = cluster.current_node(replica.container);
    primitive::line_as(cluster, shown, &name, node, display)
}
