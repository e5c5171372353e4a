//! The status listing: nodes, resources and failures.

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

pub(crate) use attributes::{expected as expected_connectivity, is_shown as is_shown_attribute};
pub(crate) use bundle::parts as bundle_parts;
pub(crate) use failures::shown as shown_failures;
pub(crate) use history::recorded as recorded_operations;
pub(crate) use nodes::health as node_health;
pub(crate) use primitive::line as primitive_line;
pub(crate) use primitive::{agent_text, displayable_role, pending_word};
pub use probe::is_masked as is_masked_probe;
pub(crate) use resources::{active_any, description, disabled};

use super::selection::Selection;
use super::text::Entry;
use crate::cluster::Cluster;

/// Options that select the content of a status listing.
#[derive(Debug, Clone, Copy)]
pub struct Display {
    /// Show inactive resources.
    pub inactive: bool,
    /// Show pending operations, such as "Starting".
    pub pending: bool,
    /// Show all fields of a failed operation instead of a sentence.
    pub failed_detail: bool,
    /// Show the number of active resources per agent instead of one line per resource.
    pub brief: bool,
    /// Show one line per clone instance.
    pub clone_detail: bool,
    /// Show each node's id after its name.
    pub node_id: bool,
    /// Show the implicit resources of bundles, such as containers and remote connections.
    pub implicit: bool,
    /// Show each node's feature set.
    pub feature_set: bool,
    /// Show each resource's description.
    pub description: bool,
    /// Group resources by the node on which they are active.
    pub by_node: bool,
    /// Omit node names from resource lines.
    pub rsc_only: bool,
    /// Show the run and queue times of operations.
    pub timing: bool,
    /// Show node attributes.
    pub attributes: bool,
    /// Show fail counts, and also failed operations.
    pub failcounts: bool,
    /// Show the operation history.
    pub operations: bool,
    /// Show failed operations.
    pub failures: bool,
    /// Show tickets.
    pub tickets: bool,
    /// Show negative location constraints (bans).
    pub bans: bool,
}

impl Display {
    /// The options that `crm_simulate` uses. Set `pending` only for the listing before the transition.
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

    /// The default options of `crm_mon`.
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
pub(crate) fn listing(cluster: &Cluster<'_>, display: &Display) -> Vec<Entry> {
    selected(cluster, display, &Selection::default())
}

/// Like [`listing`], but for a cluster that was filtered to the nodes and resources in `selection`.
pub(crate) fn selected(
    cluster: &Cluster<'_>,
    display: &Display,
    selection: &Selection,
) -> Vec<Entry> {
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
