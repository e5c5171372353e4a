//! Recomputes the transition of a recorded scheduler input.

use super::changes::Log;
use super::{Change, Operation};
use crate::cluster::input::generate;
use crate::cluster::{Cluster, Switches};
use crate::report::summary::{NodeLine, Summary};
use crate::simulate::{Places, Turn, Working, execute};
use crate::{actions, ordering, placement, transition};
use cib_model::{DateTime, Document};
use std::sync::Arc;

/// The decisions of one transition, with their root causes.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Replay {
    /// Fencing and shutdown.
    pub nodes: Vec<NodeLine>,
    /// The changes to resources, in order.
    pub changes: Vec<Change>,
    /// Changes that are required but cannot run.
    pub blocked: Vec<Change>,
    /// The agent calls, in order; empty if no resource changes.
    pub operations: Vec<Operation>,
}

/// Unlike a forecast, this takes quorum as recorded and assumes that fencing succeeds. With `live` it schedules as
/// Understudy's DC does, and otherwise as Pacemaker does.
pub fn replay(cib: &Arc<Document>, now: DateTime, live: bool) -> Replay {
    let generated = generate(cib);
    let switches = Switches { trace: true, live, replay: true, ..Switches::for_document(cib) };
    let cluster = Cluster::read(cib, &generated, now, switches);
    let places = &Places::of(&cluster);
    let cluster = cluster.for_planning();
    let placement = placement::assign(&cluster);
    let selected = ordering::settle(actions::create(&placement)).select();
    let graph = selected.graph();
    let (mut summary, mut log) = (Summary::of(graph), Log::default());
    if !summary.resources.is_empty() {
        let (transition, _) = transition::build(&selected, 0);
        let mut working = Working::new(Arc::clone(cib), now.epoch());
        let steps = execute(&mut working, &cluster, transition, &[], None).steps;
        log.add(&Turn { graph, places, summary: &summary, steps: Some(&steps), transition: None });
        summary.resources.retain(|line| line.blocked);
        log.add(&Turn { graph, places, summary: &summary, steps: None, transition: None });
    }
    let Log { changes, operations, waiting, .. } = log;
    Replay { nodes: summary.nodes, changes, blocked: waiting, operations }
}
