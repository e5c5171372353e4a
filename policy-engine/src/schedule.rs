//! The steps of one scheduling run, in their order.

use crate::cluster::{Cluster, Switches};
use crate::cluster::{history, input};
use crate::transition::Transition;
use crate::{actions, graph, ordering, placement};
use cib_model::{DateTime, Document};

/// Reads a document with its status, which is all that status listings need.
pub fn unpack<'d>(
    document: &'d Document,
    generated: &'d Document,
    now: DateTime,
    switches: Switches,
) -> Cluster<'d> {
    input::build(document, generated, now, switches)
}

/// Schedules a cluster that has been read, and builds its transition.
pub fn schedule(cluster: &mut Cluster<'_>, transition_id: u32) -> Transition {
    settle(cluster);
    graph::build(cluster, transition_id)
}

/// Decides about all resources and nodes without building the graph. Scores and the summary need no
/// more.
pub fn settle(cluster: &mut Cluster<'_>) {
    input::constraints(cluster);
    input::criteria(cluster);
    ordering::implicit::create(cluster);
    history::definition_changes(cluster);
    placement::assign(cluster);
    history::deferred_checks(cluster);
    if cluster.options.startup_probes {
        actions::probe(cluster);
    }
    actions::clear_removed_failcounts(cluster);
    actions::create(cluster);
    actions::remote::order_connections(cluster);
    actions::fence_and_shut_down(cluster);
    ordering::apply(cluster);
    actions::adopt_for_summary(cluster);
}
