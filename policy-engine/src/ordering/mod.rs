//! Third stage, second half: what is done, and in which order.
//!
//! - In: the [`Graph`] that `actions` has made.
//! - Out: that graph [`Settled`] by one fixed point ([`propagate`]), then with the steps of the
//!   transition [`Selected`]. Both lend it out for reading only.
//! - Not here: what a relation does to a flag. This module decides which relation is looked at
//!   when; the rules are in [`flags`](crate::actions::flags).

mod blocking;
mod evaluate;
mod interleave;
mod invalid;
mod materialise;
mod probe_order;
mod propagate;
mod select;
mod trigger;

pub use interleave::is_interleaved;
pub use select::{Pick, deduplicate};
pub use trigger::{belongs, is_trigger};

use crate::actions::{Graph, adopt_for_summary};

/// A graph in which all relations hold. Scores and the summary need no more.
#[derive(Debug)]
pub struct Settled<'c, 'd>(Graph<'c, 'd>);

/// A settled graph with its notifications, and the steps that make the transition.
#[derive(Debug)]
pub struct Selected<'c, 'd> {
    graph: Graph<'c, 'd>,
    picks: Vec<Pick>,
}

/// Applies the relations until no action changes any more.
pub fn settle<'c, 'd>(mut graph: Graph<'c, 'd>) -> Settled<'c, 'd> {
    let deferred = std::mem::take(&mut graph.deferred);
    materialise::materialise(&mut graph, &deferred);
    blocking::block_all(&mut graph);
    probe_order::order_probes(&mut graph, &deferred);
    propagate::propagate(&mut graph);
    invalid::drop_invalid(&mut graph);
    adopt_for_summary(&mut graph);
    Settled(graph)
}

impl<'c, 'd> Settled<'c, 'd> {
    pub fn graph(&self) -> &Graph<'c, 'd> {
        &self.0
    }

    pub fn select(self) -> Selected<'c, 'd> {
        let Settled(mut graph) = self;
        let picks = select::select(&mut graph);
        Selected { graph, picks }
    }
}

impl<'c, 'd> Selected<'c, 'd> {
    pub fn graph(&self) -> &Graph<'c, 'd> {
        &self.graph
    }

    /// The steps in their order.
    pub fn picks(&self) -> &[Pick] {
        &self.picks
    }
}
