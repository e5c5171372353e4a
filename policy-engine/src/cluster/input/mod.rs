//! Reads all sections of the CIB except the operation history.

mod blocks;
mod bundle_description;
mod constraints;
pub(super) mod counts;
mod discovery;
mod generate;
mod health;
mod lookups;
mod node_state;
mod nodes;
mod on_fail;
mod operation_meta;
mod operations;
mod options;
mod parameters;
mod resources;
mod sections;
pub(crate) mod self_healing;
mod tags;
mod tickets;

#[cfg(test)]
pub(super) mod fixture;

pub use generate::generate;
pub(crate) use lookups::Lookups;

use crate::cluster::Cluster;
use crate::model::notes::Level;
use cib_model::elements::{Cib, NodeState};
use cib_model::scalar::Version;
use sections::Sections;

/// Pacemaker feature set whose behaviour this crate reproduces.
pub const FEATURE_SET: &str = cib_text::pacemaker::FEATURE_SET;

/// Options, nodes, resources and tags. False, and nothing, for a CIB of a later version than ours.
pub(super) fn configuration(cluster: &mut Cluster<'_>) -> bool {
    let document = cluster.document;
    let theirs = Cib(document.root()).crm_feature_set().text().unwrap_or_default();
    if Version(theirs) > Version(FEATURE_SET) {
        let text = format!(
            "Can't process CIB with feature set '{theirs}' greater than our own '{FEATURE_SET}'"
        );
        cluster.message(Level::Error, text);
        return false;
    }
    let sections = Sections::find(document);
    cluster.lookups.sections = sections;
    cluster.quorate = Cib(document.root()).have_quorum().get() == Some(true);
    cluster.resource_defaults = sections.rsc_defaults;
    cluster.operation_defaults = sections.op_defaults;
    cluster.operation_rules =
        sections.op_defaults.is_some_and(|defaults| cluster.has_rules(defaults, "meta_attributes"));
    options::unpack(cluster, &sections);
    nodes::unpack(cluster, &sections);
    discovery::create_nodes(cluster, &sections);
    resources::unpack(cluster, &sections);
    nodes::check_topology(cluster, &sections);
    tags::unpack(cluster, &sections);
    true
}

/// Tickets and node states. False if the CIB has no status.
pub(super) fn status(cluster: &mut Cluster<'_>) -> bool {
    let Some(status) = cluster.lookups.sections.status else { return false };
    for element in status.children() {
        match element.name() {
            "tickets" => tickets::unpack(cluster, element),
            "node_state" => node_state::unpack(cluster, NodeState(element)),
            _ => {}
        }
    }
    true
}

/// Node health and the constraints section.
pub(super) fn constraints(cluster: &mut Cluster<'_>) {
    health::unpack(cluster);
    self_healing::add_locations(cluster);
    constraints::unpack(cluster);
}

/// Node health and the location constraints alone.
pub(super) fn locations(cluster: &mut Cluster<'_>) {
    health::unpack(cluster);
    self_healing::add_locations(cluster);
    constraints::unpack_locations(cluster);
}
