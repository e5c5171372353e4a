//! Constraints, which are read in document order once the status is known.

mod colocation;
mod location;
mod order;
mod references;
mod ticket;

use crate::cluster::Cluster;
use crate::cluster::demand::Demand;
use crate::model::notes::Level;
use crate::model::role::Role;

/// Reads all constraints in document order.
pub(super) fn unpack(cluster: &mut Cluster<'_>) {
    let Some(section) = cluster.lookups.sections.constraints else { return };
    for constraint in section.children() {
        let name = constraint.name();
        if constraint.xml_id().is_none() {
            cluster.message(Level::Error, format!("Ignoring <{name}> constraint without id"));
            continue;
        }
        match name {
            "rsc_location" => location::unpack(cluster, constraint),
            "rsc_colocation" => {
                let from = cluster.colocations.len();
                colocation::unpack(cluster, constraint);
                cluster.demands.push(Demand::Colocations(from..cluster.colocations.len()));
            }
            "rsc_order" => order::unpack(cluster, constraint),
            "rsc_ticket" => ticket::unpack(cluster, constraint),
            _ => cluster.message(Level::Error, format!("Unsupported constraint type: {name}")),
        }
    }
}

/// Reads only the location constraints.
pub(super) fn unpack_locations(cluster: &mut Cluster<'_>) {
    let Some(section) = cluster.lookups.sections.constraints else { return };
    for constraint in section.children_named("rsc_location").filter(|c| c.xml_id().is_some()) {
        location::unpack(cluster, constraint);
    }
}

/// Reads a role as filter: `Unknown` if every role passes, `None` if the text is not a role.
fn role_filter(text: Option<&str>) -> Option<Role> {
    match text {
        None => Some(Role::Unknown),
        Some(text) => match Role::parse(text)? {
            Role::Unknown => None,
            Role::Started => Some(Role::Unknown),
            role => Some(role),
        },
    }
}
