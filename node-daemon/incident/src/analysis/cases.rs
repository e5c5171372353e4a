//! Walks the timeline once, and assigns each relevant entry to an incident.

use std::collections::{BTreeMap, BTreeSet};

use super::links::Links;
use super::loss;
use super::nodes::NodeState;
use super::resources::Resources;
use super::timeline::Timeline;
use crate::event::Event;
use crate::report::{Cause, Unavailable};

/// An incident, as indices into the timeline.
pub(super) struct Case {
    pub cause: Cause,
    /// The entry that opened it. Later cases are more recent.
    pub opened: usize,
    /// The nodes that it is about, besides those with an outage.
    pub nodes: Vec<String>,
    /// Likewise, the resources.
    pub resources: Vec<String>,
    pub steps: BTreeSet<usize>,
    /// Indices into [`Cases::outages`]. An outage may belong to two cases: a ban, and the fencing after a failed stop.
    pub outages: BTreeSet<usize>,
    /// The nodes that were reset while they did not feed their watchdogs, each with its reason.
    pub resets: BTreeMap<String, String>,
}

pub(super) struct Downtime {
    pub of: Unavailable,
    pub node: String,
    pub began_ms: i64,
    pub is_upper_bound: bool,
    /// By how much it may have begun before `began_ms`.
    pub unnoticed_ms: Option<u64>,
    /// The entry that shows the recovery.
    pub end: Option<usize>,
    pub steps: Vec<usize>,
}

#[derive(Default)]
pub(super) struct Cases {
    pub all: Vec<Case>,
    pub outages: Vec<Downtime>,
    /// Cases by the entry of their cause.
    pub by_root: BTreeMap<usize, usize>,
    /// The entries of decisions, by transition.
    pub decisions: BTreeMap<String, usize>,
    pub nodes: BTreeMap<String, NodeState>,
    pub resources: Resources,
    pub links: Links,
}

impl Cases {
    pub fn find(timeline: &Timeline<'_>) -> Cases {
        let mut cases = Cases::default();
        let mut losses = loss::find(timeline);
        for (index, entry) in timeline.iter() {
            for loss in losses.remove(&index).unwrap_or_default() {
                cases.node_lost(index, loss);
            }
            match &entry.event {
                Event::Decision(decision) => {
                    cases.decisions.insert(decision.transition.clone(), index);
                    for fencing in &decision.fencing {
                        cases.fencing_planned(timeline, index, decision, fencing);
                    }
                }
                Event::Operation(operation) => cases.operation(timeline, index, operation),
                Event::Refused(refused) => cases.refused(index, refused),
                Event::Delayed { resources, .. } => cases.delayed(index, resources),
                Event::Link { .. } => cases.link(timeline, index),
                _ => cases.node_event(timeline, index),
            }
            if let Some(blackout) = timeline.blackouts.get(&index) {
                cases.cluster_down(timeline, index, blackout);
            }
        }
        cases
    }

    pub fn open(&mut self, cause: Cause, opened: usize) -> usize {
        let (nodes, resources, steps, outages, resets) = Default::default();
        self.all.push(Case { cause, opened, nodes, resources, steps, outages, resets });
        self.all.len() - 1
    }

    /// The case whose cause is this entry.
    pub fn rooted_at(&mut self, root: usize, cause: Cause) -> usize {
        if let Some(case) = self.by_root.get(&root) {
            return *case;
        }
        let case = self.open(cause, root);
        self.all[case].steps.insert(root);
        self.by_root.insert(root, case);
        case
    }

    pub fn begin_outage(
        &mut self,
        case: usize,
        of: Unavailable,
        node: &str,
        began_ms: i64,
    ) -> usize {
        let outage = self.outages.len();
        self.outages.push(Downtime {
            of,
            node: node.to_owned(),
            began_ms,
            is_upper_bound: false,
            unnoticed_ms: None,
            end: None,
            steps: Vec::new(),
        });
        self.all[case].outages.insert(outage);
        outage
    }
}
