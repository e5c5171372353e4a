//! Status of a group.

use super::resources::{active_all, active_any, description, disabled, resource, suffix};
use super::{Display, brief};
use crate::cluster::Cluster;
use crate::model::ids::ResourceId;
use crate::report::text::Entry;

/// The status listing entries for a group; empty if no member is shown.
pub fn entries(cluster: &Cluster<'_>, g: ResourceId, display: &Display) -> Vec<Entry> {
    let res = cluster.resource(g);
    let filtered = &cluster.filtered;
    let listed = res.children.iter().filter(|member| !filtered.unlisted.contains(*member));
    let mut members = Vec::new();
    if display.brief {
        let listed: Vec<ResourceId> = listed.copied().collect();
        members = brief::counts(cluster, &listed, display, true);
    } else {
        for member in listed {
            let named = filtered.named.contains(member) && active_any(cluster, g);
            if display.inactive || named || active_any(cluster, *member) {
                members.extend(resource(cluster, *member, display));
            }
        }
    }
    if members.is_empty() {
        return Vec::new();
    }
    let mut words = Vec::new();
    let partly = active_any(cluster, g) && !active_all(cluster, g);
    if !display.inactive && partly {
        let n = res.children.iter().filter(|m| !active_any(cluster, **m)).count();
        words.push(format!("{n} member{} inactive", if n == 1 { "" } else { "s" }));
    }
    if disabled(cluster, g) {
        words.push("disabled".to_owned());
    }
    if res.flags.maintenance {
        words.push("maintenance".to_owned());
    } else if !res.flags.managed {
        words.push("unmanaged".to_owned());
    }
    let title =
        format!("Resource Group: {}{}{}", res.id, suffix(&words), described(cluster, g, display));
    vec![Entry::list(title, members)]
}

/// The suffix ` (DESCRIPTION)` for a resource's status line; empty unless the resource has a description and `display`
/// enables descriptions.
pub fn described(cluster: &Cluster<'_>, r: ResourceId, display: &Display) -> String {
    match description(cluster, r) {
        Some(text) if display.description => format!(" ({text})"),
        _ => String::new(),
    }
}
