//! The second half of the scheduler's third stage: decides which actions are executed, and in which order.
//!
//! - Input: the action [`Graph`] that the `actions` module created.
//! - Output: that graph with all orderings applied until no flag changes ([`propagate`], giving [`Settled`]), and then
//!   with the transition's actions chosen ([`Selected`]). Both give read-only access to the graph.
//!
//! This module decides when each ordering is evaluated. The effect of an ordering on an action's flags is defined in
//! [`flags`](crate::actions::flags).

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
pub(crate) use select::Pick;
pub use select::deduplicate;
pub use trigger::{belongs, is_trigger};

use crate::actions::{Graph, adopt_for_summary};

/// An action graph to which all orderings have been applied. It is sufficient for reporting scores and the transition
/// summary.
#[derive(Debug)]
pub(crate) struct Settled<'c, 'd>(Graph<'c, 'd>);

/// The final action graph, with orderings applied and clone notifications added, and the actions selected for the
/// transition.
#[derive(Debug)]
pub(crate) struct Selected<'c, 'd> {
    graph: Graph<'c, 'd>,
    picks: Vec<Pick>,
}

/// Applies all orderings repeatedly until no action's flags change.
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

    /// The actions selected for the transition, in transition graph order.
    pub fn picks(&self) -> &[Pick] {
        &self.picks
    }
}
