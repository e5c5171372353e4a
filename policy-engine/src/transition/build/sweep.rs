//! Adds the compactly stored initial probes (see [`crate::actions::sweeps`]) to a transition without expanding them
//! into individual steps.

use super::element::Elements;
use crate::actions::Graph;
use crate::actions::action::Action;
use crate::actions::order::Order;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::ordering::is_trigger;
use crate::transition::{Awaited, Kind, Outline, Place, Rows, Run};
use std::ops::Range;
use std::sync::Arc;

/// Adds initial probes in compact form to a transition that is being built.
pub(crate) struct Sweeper {
    /// The number of transition steps (synapses) that the initial probes added so far will expand to.
    pub steps: usize,
}

impl Sweeper {
    /// Prepares `outline` to receive the graph's initial probes. No probes are added yet.
    pub fn new(graph: &Graph<'_, '_>, outline: &mut Outline) -> Sweeper {
        outline.kinds = vec![None; graph.sweeps.columns()];
        Sweeper { steps: 0 }
    }

    /// Adds what a resource's probes look like, and with the first one what the nodes look like.
    fn describe<'d>(
        &self,
        graph: &Graph<'_, 'd>,
        elements: &mut Elements<'d>,
        outline: &mut Outline,
        r: ResourceId,
        column: usize,
    ) {
        let rows = if outline.places.is_empty() { graph.sweeps.nodes().len() } else { 1 };
        for row in 0..rows {
            let probe = graph.sweeps.probe(r, column, row);
            let head = Arc::new(elements.new_head(graph, &probe));
            let action = elements.full(graph, &probe, head);
            if outline.places.len() < rows {
                outline.places.push(Place {
                    node: action.head.node.clone(),
                    attributes: action.attributes.own(),
                    open: graph.presence(graph.sweeps.nodes()[row]).is_sound(),
                });
            }
            let priority = graph.priority(r).value().max(0);
            outline.kinds[column] = Some(Kind { action, priority });
        }
    }

    /// Appends a resource's initial probes on the nodes in `rows` after the transition's existing steps.
    pub fn add<'d>(
        &mut self,
        graph: &Graph<'_, 'd>,
        elements: &mut Elements<'d>,
        outline: &mut Outline,
        r: ResourceId,
        rows: Range<usize>,
    ) {
        let Some(column) = graph.sweeps.column(r) else { return };
        if outline.kinds[column].is_none() {
            self.describe(graph, elements, outline, r, column);
        }
        self.steps += outline.places[rows.clone()].iter().filter(|place| place.open).count();
        outline.runs.push(Run { after: outline.steps.len(), column, rows });
    }

    /// Records the initial probes that are inputs of the action `then`. Call it just before the step for `then` is
    /// added to `outline`.
    pub fn await_probes(&self, graph: &Graph<'_, '_>, outline: &mut Outline, then: ActionId) {
        let (step, nodes) = (outline.steps.len(), graph.sweeps.nodes());
        let (relations, then) = (graph.sweeps.before(then), &graph.actions[then]);
        for kinds in relations.chunk_by(|a, b| a.0 == b.0) {
            let r = kinds[0].0;
            let Some(column) = graph.sweeps.column(r).filter(|_| !nodes.is_empty()) else {
                continue;
            };
            let mut probe = graph.sweeps.probe(r, column, 0);
            let mut is_awaited = |row: &usize| {
                probe.node = Some(nodes[*row]);
                is_trigger(graph, &probe, holding(kinds, &probe, then), then)
            };
            let local = Order::SAME_NODE | Order::REQ_SAME_NODE | Order::LOAD;
            if kinds.iter().any(|(_, flags)| flags.intersects(local)) {
                let rows = (0..nodes.len()).filter(is_awaited).map(Rows::One);
                outline.awaited.extend(rows.map(|rows| Awaited { step, column, rows }));
            } else if is_awaited(&0) {
                outline.awaited.push(Awaited { step, column, rows: Rows::All });
            }
        }
    }
}

/// The kinds of relation between a probe and a later action that hold between their nodes.
fn holding(kinds: &[(ResourceId, Order)], probe: &Action<'_>, then: &Action<'_>) -> Order {
    let nodes = (probe.node, then.node);
    let apart = matches!(nodes, (Some(first), Some(then)) if first != then);
    let holding = kinds
        .iter()
        .map(|(_, flags)| flags)
        .filter(|flags| !apart || !flags.contains(Order::SAME_NODE));
    holding.fold(Order::empty(), |all, flags| all | *flags)
}
