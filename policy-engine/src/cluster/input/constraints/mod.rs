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
use cib_model::elements::{self, Constraint, RscLocation};

/// Reads all constraints in document order.
pub(super) fn unpack(cluster: &mut Cluster<'_>) {
    let Some(section) = cluster.lookups.sections.constraints else { return };
    for constraint in section.children() {
        let name = constraint.name();
        if constraint.xml_id().is_none() {
            cluster.message(Level::Error, format!("Ignoring <{name}> constraint without id"));
            continue;
        }
        match Constraint::of(constraint) {
            Some(Constraint::Location(constraint)) => location::unpack(cluster, constraint),
            Some(Constraint::Colocation(constraint)) => {
                let from = cluster.colocations.len();
                colocation::unpack(cluster, constraint);
                cluster.demands.push(Demand::Colocations(from..cluster.colocations.len()));
            }
            Some(Constraint::Order(constraint)) => order::unpack(cluster, constraint),
            Some(Constraint::Ticket(constraint)) => ticket::unpack(cluster, constraint),
            None => cluster.message(Level::Error, format!("Unsupported constraint type: {name}")),
        }
    }
}

/// Reads only the location constraints.
pub(super) fn unpack_locations(cluster: &mut Cluster<'_>) {
    let Some(section) = cluster.lookups.sections.constraints else { return };
    for constraint in section.children_named("rsc_location").filter(|c| c.xml_id().is_some()) {
        location::unpack(cluster, RscLocation(constraint));
    }
}

/// A role as filter: `Unknown` if every role passes, `None` if the text is not a role.
fn role_filter(text: Option<&str>) -> Option<Role> {
    match text.map_or(Some(elements::Role::Started), elements::Role::parse)? {
        elements::Role::Started => Some(Role::Unknown),
        role => Some(Role::configured(role)),
    }
}

fn ignored(cluster: &mut Cluster<'_>, id: &str, because: &str) {
    cluster.message(Level::Error, format!("Ignoring constraint '{id}' because {because}"));
}
