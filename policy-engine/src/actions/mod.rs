//! The first half of the scheduler's third stage: creates all candidate actions, both required and optional.
//!
//! - Input: `&`[`Placement`], and through it `&`[`Cluster`].
//! - Output: a [`Graph`] of actions with their orderings ([`relations`]), which the `ordering` module then applies.
//!
//! This stage changes no scores and chooses no nodes. If the actions show that a placement cannot be carried out, the
//! correction is recorded in the graph's [`amendments`]. Only [`flags`] changes an action's flags.

pub mod action;
mod amendments;
mod collective;
mod demanded;
pub mod effective;
mod fence_actions;
mod fencing;
pub mod flags;
mod migration;
pub mod notify;
pub mod order;
mod probes;
mod recurring;
mod redefined;
pub mod relations;
pub mod remote;
mod request;
mod roles;
pub mod sweeps;
pub mod trace;
mod unseen;

pub use roles::adopt_for_summary;

use crate::actions::action::Actions;
use crate::actions::relations::Deferred;
use crate::actions::sweeps::Sweeps;
use crate::cluster::Cluster;
use crate::cluster::history::definition_changes;
use crate::cluster::situation::Situation;
use crate::model::ids::ResourceId;
use crate::model::notes::Notes;
use crate::model::task::Names;
use crate::placement::Placement;
use std::collections::BTreeMap;

/// The action graph: all actions of a scheduler run, required or optional, and the orderings between them.
#[derive(Debug)]
pub(crate) struct Graph<'c, 'd> {
    pub cluster: &'c Cluster<'d>,
    pub placement: &'c Placement<'c, 'd>,
    pub actions: Actions<'d>,
    /// Initial probes, stored as a table instead of as individual actions.
    pub sweeps: Sweeps,
    /// Orderings that have been declared but not yet applied to actions, in order of creation.
    pub deferred: Vec<Deferred>,
    /// Interned task names and operation keys: those read from the CIB, plus those added while creating actions.
    pub names: Names,
    pub trace: trace::Trace,
    pub notes: Notes,
    /// Pseudo-actions for notifications, by clone with `notify=true`.
    notifications: BTreeMap<ResourceId, notify::Notifications>,
    effective: effective::Known,
    amendments: amendments::Amendments<'d>,
}

/// Creates all actions for a placement. Actions are numbered as they are created, so reordering the steps of this
/// function changes the transition.
pub fn create<'c, 'd>(placement: &'c Placement<'c, 'd>) -> Graph<'c, 'd> {
    let cluster = placement.cluster;
    let mut graph = Graph::new(placement);

    demanded::create(&mut graph);
    relations::implicit::create(&mut graph);
    redefined::create(&mut graph, cluster, &cluster.redefinitions);

    placement.left_out().for_each(|r| graph.leave_without_node(r));
    let connections = definition_changes::of_connections(placement, &mut graph.notes);
    redefined::create(&mut graph, placement, &connections);
    if cluster.options.startup_probes {
        probes::create(&mut graph);
    }
    demanded::clear_removed_failcounts(&mut graph);
    // Room for a start, a stop and a monitor of each resource.
    graph.actions.list.reserve(3 * cluster.resources.len());
    for r in placement.order() {
        collective::create(&mut graph, *r);
    }
    remote::order_connections(&mut graph);
    fencing::create(&mut graph);
    graph
}

impl<'c, 'd> Graph<'c, 'd> {
    fn new(placement: &'c Placement<'c, 'd>) -> Self {
        let cluster = placement.cluster;
        Graph {
            cluster,
            placement,
            actions: Actions::default(),
            sweeps: Sweeps::default(),
            deferred: Vec::new(),
            names: cluster.names.clone(),
            trace: trace::Trace { enabled: cluster.switches.trace, ..Default::default() },
            notes: Notes::default(),
            notifications: BTreeMap::new(),
            effective: effective::Known::default(),
            amendments: amendments::Amendments::none(placement),
        }
    }

    /// Asks a question that may have something to note, and keeps that among the graph's notes.
    fn noting<T>(&mut self, ask: impl FnOnce(&Self, &mut Notes) -> T) -> T {
        let mut notes = std::mem::take(&mut self.notes);
        let answer = ask(self, &mut notes);
        self.notes = notes;
        answer
    }

    /// The log messages and recheck time of all scheduler stages up to and including action creation.
    pub fn all_notes(&self) -> Notes {
        let mut notes = self.cluster.notes.clone();
        notes.extend(&self.placement.notes);
        notes.extend(&self.notes);
        notes
    }
}
