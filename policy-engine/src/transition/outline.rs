//! A compact form of a transition, in which initial probes are not yet expanded into steps (synapses). A new cluster
//! has one probe per resource and node, and a resource's probes differ only in action number and node.

use super::{ActionRef, Attributes, GraphAction, Synapse, Values};
use std::ops::Range;
use std::sync::Arc;

/// A node, as probes there show it.
#[derive(Debug, Clone)]
pub(crate) struct Place {
    /// The node's name and id.
    pub node: Option<Arc<(String, String)>>,
    /// The node-specific action attributes of probes on this node.
    pub attributes: Arc<Values>,
    /// Whether probes on this node are included in the transition, that is, whether the node is online and not unclean.
    pub open: bool,
}

/// What the probes of a resource have in common: the step of one of them.
#[derive(Debug, Clone)]
pub(crate) struct Kind {
    /// One of the resource's initial probes, used as the template for its probes on all nodes.
    pub action: GraphAction,
    /// The priority of the transition steps for the resource's probes; higher priorities are started first.
    pub priority: i32,
}

/// Probes of one resource on successive nodes.
#[derive(Debug, Clone)]
pub(crate) struct Run {
    /// The number of ordinary transition steps (other than initial probes) that precede these probes.
    pub after: usize,
    /// The resource's column index in the table of initial probes.
    pub column: usize,
    /// The nodes to probe, as rows of the table of initial probes. The probes are emitted in reverse row order.
    pub rows: Range<usize>,
}

/// Probes that another step waits for.
#[derive(Debug, Clone)]
pub(crate) struct Awaited {
    /// The index in `Outline::steps` of the step that waits for the probes.
    pub step: usize,
    /// The resource's column index in the table of initial probes.
    pub column: usize,
    /// The nodes whose probes must complete before the step starts.
    pub rows: Rows,
}

/// The nodes of some probes, by row.
#[derive(Debug, Clone)]
pub(crate) enum Rows {
    /// Every node.
    All,
    /// The node in this row.
    One(usize),
}

/// Steps, and probes between them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Outline {
    /// The transition's steps (synapses) other than initial probes, with their final ids.
    pub steps: Vec<Synapse>,
    /// The node of each row in the table of initial probes.
    pub places: Vec<Place>,
    /// The probe template of each resource, by column in the table of initial probes; `None` if none of the resource's
    /// probes is in the transition.
    pub kinds: Vec<Option<Kind>>,
    /// The action numbers of the initial probes, grouped by node and then by resource.
    pub numbers: Vec<u32>,
    /// The positions at which initial probes are inserted among the other steps, in ascending order.
    pub runs: Vec<Run>,
    /// The steps that have initial probes as inputs, in step order.
    pub awaited: Vec<Awaited>,
}

impl Outline {
    /// Expands the initial probes, and returns all steps (synapses) in transition graph order.
    pub fn write_out(&self) -> Vec<Synapse> {
        let heads: Vec<Vec<Arc<ActionRef>>> =
            (0..self.kinds.len()).map(|column| self.heads(column)).collect();
        let probes: usize = self.runs.iter().map(|run| run.rows.len()).sum();
        let mut out = Vec::with_capacity(self.steps.len() + probes);
        let mut awaited = self.awaited.iter().peekable();
        let mut runs = self.runs.iter().peekable();
        for (i, step) in self.steps.iter().enumerate() {
            while let Some(run) = runs.next_if(|run| run.after == i) {
                self.write_run(run, &heads, &mut out);
            }
            let mut step = step.clone();
            while let Some(awaited) = awaited.next_if(|awaited| awaited.step == i) {
                let heads = &heads[awaited.column];
                match &awaited.rows {
                    Rows::All => step.inputs.extend(heads.iter().cloned()),
                    Rows::One(row) => step.inputs.push(Arc::clone(&heads[*row])),
                }
            }
            if !step.inputs.is_sorted_by_key(|head| head.id) {
                step.inputs.sort_by_key(|head| head.id);
            }
            out.push(step);
        }
        for run in runs {
            self.write_run(run, &heads, &mut out);
        }
        out
    }

    /// Heads of a resource's probes, by row.
    fn heads(&self, column: usize) -> Vec<Arc<ActionRef>> {
        let Some(kind) = &self.kinds[column] else { return Vec::new() };
        let head = |(row, place): (usize, &Place)| {
            let id = self.numbers[row * self.kinds.len() + column];
            Arc::new(ActionRef { id, node: place.node.clone(), ..(*kind.action.head).clone() })
        };
        self.places.iter().enumerate().map(head).collect()
    }

    fn write_run(&self, run: &Run, heads: &[Vec<Arc<ActionRef>>], out: &mut Vec<Synapse>) {
        let Some(kind) = &self.kinds[run.column] else { return };
        for row in run.rows.clone().rev().filter(|row| self.places[*row].open) {
            let own = Arc::clone(&self.places[row].attributes);
            let attributes = Attributes::new(kind.action.attributes.shared(), own);
            let head = Arc::clone(&heads[run.column][row]);
            out.push(Synapse {
                id: out.len() as u32,
                priority: kind.priority,
                action: GraphAction { head, attributes, ..kind.action.clone() },
                inputs: Vec::new(),
            });
        }
    }
}
