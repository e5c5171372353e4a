//! Probes that are kept together (see [`crate::model::sweeps`]) go into the outline of the transition.

use super::element::Elements;
use super::trigger::is_trigger;
use crate::actions::sweep::stand_in;
use crate::cluster::Cluster;
use crate::model::action::{Order, Relation};
use crate::model::ids::{ActionId, ResourceId};
use crate::transition::{Awaited, Kind, Outline, Place, Rows, Run};
use std::ops::Range;
use std::sync::Arc;

/// Adds probes to an outline.
pub struct Sweeper {
    /// Stands for one probe after the other, once there is one.
    stand_in: Option<ActionId>,
    /// How many steps there are of such probes.
    pub steps: usize,
}

impl Sweeper {
    /// Nothing added yet.
    pub fn new(cluster: &Cluster<'_>, outline: &mut Outline) -> Sweeper {
        outline.kinds = vec![None; cluster.sweeps.columns()];
        Sweeper { stand_in: None, steps: 0 }
    }

    /// Has an action stand for a probe.
    fn stand_for(
        &mut self,
        cluster: &mut Cluster<'_>,
        r: ResourceId,
        column: usize,
        row: usize,
    ) -> ActionId {
        let id = *self.stand_in.get_or_insert_with(|| stand_in(cluster));
        let (node, number) = (cluster.sweeps.nodes()[row], cluster.sweeps.number(column, row));
        let action = &mut cluster.actions[id];
        (action.resource, action.node, action.number) = (Some(r), Some(node), number);
        id
    }

    /// Adds what a resource's probes look like, and with the first one what the nodes look like.
    fn describe<'d>(
        &mut self,
        cluster: &mut Cluster<'d>,
        elements: &mut Elements<'d>,
        outline: &mut Outline,
        r: ResourceId,
        column: usize,
    ) {
        let rows = if outline.places.is_empty() { cluster.sweeps.nodes().len() } else { 1 };
        for row in 0..rows {
            let id = self.stand_for(cluster, r, column, row);
            let head = Arc::new(elements.new_head(cluster, id));
            let action = elements.full(cluster, id, head);
            if outline.places.len() < rows {
                let node = cluster.node(cluster.sweeps.nodes()[row]);
                outline.places.push(Place {
                    node: action.head.node.clone(),
                    attributes: action.attributes.own(),
                    open: node.online && !node.unclean,
                });
            }
            let priority = cluster.resource(r).priority.value().max(0);
            outline.kinds[column] = Some(Kind { action, priority });
        }
    }

    /// Adds a resource's probes on some nodes behind the steps that are there.
    pub fn add<'d>(
        &mut self,
        cluster: &mut Cluster<'d>,
        elements: &mut Elements<'d>,
        outline: &mut Outline,
        r: ResourceId,
        rows: Range<usize>,
    ) {
        let Some(column) = cluster.sweeps.column(r).filter(|_| !rows.is_empty()) else { return };
        if outline.kinds[column].is_none() {
            self.describe(cluster, elements, outline, r, column);
        }
        self.steps += outline.places[rows.clone()].iter().filter(|place| place.open).count();
        outline.runs.push(Run { after: outline.steps.len(), column, rows });
    }

    /// Notes for which such probes the step of `then` waits, which is about to be added.
    pub fn await_probes(
        &mut self,
        cluster: &mut Cluster<'_>,
        outline: &mut Outline,
        then: ActionId,
    ) {
        let step = outline.steps.len();
        let relations = cluster.sweeps.before(then).to_vec();
        for (at, (r, _)) in relations.iter().enumerate() {
            if relations[..at].iter().any(|(earlier, _)| earlier == r) {
                continue;
            }
            let Some(column) = cluster.sweeps.column(*r) else { continue };
            let kinds = relations.iter().filter(|(other, _)| other == r);
            let kinds: Vec<Order> = kinds.map(|(_, flags)| *flags).collect();
            let local = Order::SAME_NODE | Order::REQ_SAME_NODE | Order::LOAD;
            let alike = !kinds.iter().any(|flags| flags.intersects(local));
            let nodes = cluster.sweeps.nodes().len();
            let mut rows: Vec<usize> = (0..if alike { nodes.min(1) } else { nodes }).collect();
            rows.retain(|row| {
                let probe = self.stand_for(cluster, *r, column, *row);
                let flags = holding(cluster, &kinds, probe, then);
                let relation =
                    Relation { other: probe, flags, in_graph: false, other_is_plain: true };
                is_trigger(cluster, &relation, then)
            });
            if !rows.is_empty() {
                let rows = if alike { Rows::All } else { Rows::These(rows) };
                outline.awaited.push(Awaited { step, column, rows });
            }
        }
    }
}

/// The kinds of relation between a probe and a later action that hold between their nodes.
fn holding(cluster: &Cluster<'_>, kinds: &[Order], probe: ActionId, then: ActionId) -> Order {
    let nodes = (cluster.actions[probe].node, cluster.actions[then].node);
    let apart = matches!(nodes, (Some(first), Some(then)) if first != then);
    let holding = kinds.iter().filter(|flags| !apart || !flags.has(Order::SAME_NODE));
    holding.fold(Order::NONE, |all, flags| all | *flags)
}
