//! The status listing: nodes, resources, and what failed.

mod attributes;
mod brief;
mod bundle;
mod clone;
mod failures;
mod group;
mod history;
mod nodes;
mod primitive;
mod probe;
mod resources;
mod tickets;

pub use attributes::{expected as expected_connectivity, is_shown as is_shown_attribute};
pub use bundle::parts as bundle_parts;
pub use failures::shown as shown_failures;
pub use history::recorded as recorded_operations;
pub use nodes::health as node_health;
pub use primitive::{agent_text, displayable_role, line as primitive_line, pending_word};
pub use probe::is_masked as is_masked_probe;
pub use resources::{active_all, active_any, description, disabled};

use super::selection::Selection;
use super::text::Entry;
use crate::cluster::Cluster;

/// What a listing shows.
#[derive(Debug, Clone, Copy)]
pub struct Display {
    /// Resources that are not active.
    pub inactive: bool,
    /// Operations under way, such as "Starting".
    pub pending: bool,
    /// Failed operations with all their fields instead of a sentence.
    pub failed_detail: bool,
    /// The number of active resources of each agent instead of a line for each.
    pub brief: bool,
    /// A line for each clone instance.
    pub clone_detail: bool,
    /// The id of each node behind its name.
    pub node_id: bool,
    /// Parts of bundles that are not configured by themselves.
    pub implicit: bool,
    /// Feature sets of nodes.
    pub feature_set: bool,
    /// The description of each resource behind its line.
    pub description: bool,
    /// Resources below the node on which they are active.
    pub by_node: bool,
    /// Resource lines without node names.
    pub rsc_only: bool,
    /// Run and queue times of operations.
    pub timing: bool,
    /// The section with node attributes.
    pub attributes: bool,
    /// The section with fail counts, and with it that of failed operations.
    pub failcounts: bool,
    /// The section with recorded operations.
    pub operations: bool,
    /// The section with failed operations.
    pub failures: bool,
    /// The section with tickets.
    pub tickets: bool,
    /// The section with negative location constraints.
    pub bans: bool,
}

impl Display {
    /// What `crm_simulate` shows. `pending` is set only for the listing before the transition.
    pub fn simulator(pending: bool) -> Display {
        Display {
            inactive: true,
            pending,
            failed_detail: true,
            brief: false,
            clone_detail: false,
            node_id: false,
            implicit: false,
            feature_set: false,
            description: false,
            by_node: false,
            rsc_only: false,
            timing: false,
            attributes: false,
            failcounts: false,
            operations: false,
            failures: false,
            tickets: false,
            bans: false,
        }
    }

    /// What `crm_mon` shows by default.
    pub fn monitor() -> Display {
        Display {
            inactive: false,
            failed_detail: false,
            failures: true,
            ..Display::simulator(true)
        }
    }
}

/// The sections of a status listing, separated by empty lines.
#[doc(hidden)]
pub fn listing(cluster: &Cluster<'_>, display: &Display) -> Vec<Entry> {
    selected(cluster, display, &Selection::default())
}

/// As [`listing`], for a cluster that was limited to a selection.
#[doc(hidden)]
pub fn selected(cluster: &Cluster<'_>, display: &Display, selection: &Selection) -> Vec<Entry> {
    let sections = [
        Some(nodes::section(cluster, display, selection)),
        Some(resources::section(cluster, display)),
        display.attributes.then(|| attributes::section(cluster, display)),
        (display.failcounts || display.operations)
            .then(|| history::section(cluster, display, selection)),
        display.failures.then(|| failures::section(cluster, display)),
        display.tickets.then(|| tickets::tickets(cluster)),
        display.bans.then(|| tickets::bans(cluster, display)),
    ];
    let mut out = Vec::new();
    for section in sections.into_iter().flatten().flatten() {
        if !out.is_empty() {
            out.push(Entry::Spacer);
        }
        out.push(section);
    }
    out
}
