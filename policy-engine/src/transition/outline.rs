//! A transition whose steps are decided, but not all written out: the probes of a new cluster are as many as
//! resources times nodes, and differ in number and node alone.

use super::{ActionRef, Attributes, GraphAction, Synapse, Values};
use std::ops::Range;
use std::sync::Arc;

/// A node, as probes there show it.
#[derive(Debug, Clone)]
pub(crate) struct Place {
    /// Name and id.
    pub node: Option<Arc<(String, String)>>,
    /// Attributes that tell of the node.
    pub attributes: Arc<Values>,
    /// Are steps there part of the transition?
    pub open: bool,
}

/// What the probes of a resource have in common: the step of one of them.
#[derive(Debug, Clone)]
pub(crate) struct Kind {
    /// The action of that probe, as the graph writes it.
    pub action: GraphAction,
    /// The priority of its step; higher ones are started first.
    pub priority: i32,
}

/// Probes of one resource on successive nodes.
#[derive(Debug, Clone)]
pub(crate) struct Run {
    /// How many other steps come before.
    pub after: usize,
    /// The column of the resource.
    pub column: usize,
    /// The nodes; they are gone through backwards.
    pub rows: Range<usize>,
}

/// Probes that another step waits for.
#[derive(Debug, Clone)]
pub(crate) struct Awaited {
    /// Which of the other steps.
    pub step: usize,
    /// The column of the resource.
    pub column: usize,
    /// The nodes whose probes are awaited.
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
    /// Steps that are no probes of this kind, with their final ids.
    pub steps: Vec<Synapse>,
    /// The nodes, by row.
    pub places: Vec<Place>,
    /// By column; none where nothing is shown.
    pub kinds: Vec<Option<Kind>>,
    /// Numbers of the probes, row by row.
    pub numbers: Vec<u32>,
    /// Where the probes go, in order.
    pub runs: Vec<Run>,
    /// Who waits for them, in order of steps.
    pub awaited: Vec<Awaited>,
}

impl Outline {
    /// All steps in the order of the graph, the probes included.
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
