//! Simulates events and then transitions until the cluster is stable.

use super::TicketChange;
use super::places::Places;
use super::rounds::{Run, read};
use super::working::Working;
use crate::model::infrastructure::{Basis, Model};
use crate::report::step::Step;
use crate::report::summary::Summary;
use crate::transition::FenceTask;
use cib_model::{DateTime, Document};
use serde::Serialize;
use std::sync::Arc;

/// A cluster event to simulate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Event {
    /// A node becomes a full member.
    NodeUp(String),
    /// A node shuts down cleanly.
    NodeDown(String),
    /// A node fails and becomes unclean.
    NodeFails(String),
    /// Quorum is gained (`true`) or lost (`false`).
    Quorum(bool),
    /// A ticket is granted, withdrawn or put in standby, or leaves standby.
    Ticket {
        /// The id of the ticket.
        ticket: String,
        /// What happens to the ticket.
        change: TicketChange,
    },
    /// Records an operation result, such as a failed monitor, given as `RESOURCE_TASK_INTERVALMS@NODE=RC`.
    Result(String),
    /// An operation will fail whenever it is executed: `RESOURCE_TASK_INTERVALMS@NODE=RC`.
    Fails(String),
}

/// Limits that stop a simulation that does not become stable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Bounds {
    /// The maximum number of transitions to execute.
    pub transitions: usize,
    /// The maximum number of actions to execute, across all transitions.
    pub actions: usize,
}

impl Default for Bounds {
    /// 32 transitions, a million actions.
    fn default() -> Bounds {
        Bounds { transitions: 32, actions: 1_000_000 }
    }
}

/// Why a simulation stopped.
#[doc(alias = "exit reason")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Ending {
    /// The cluster is stable: the scheduler has no more actions.
    Stable,
    /// The cluster returned to an earlier state and would repeat the same transitions forever.
    Loop {
        /// The zero-based index of the first transition of the loop.
        first: usize,
        /// The number of transitions in the loop.
        length: usize,
    },
    /// The limit on transitions ([`Bounds::transitions`]) was reached.
    TransitionBound(usize),
    /// The next transition would exceed the limit on actions ([`Bounds::actions`]).
    ActionBound(usize),
    /// All remaining actions are blocked, for example by a resource on a lost node that cannot be fenced.
    Stuck,
    /// An event or action names a node, resource or operation that does not exist.
    Invalid(String),
}

impl Ending {
    /// Whether the simulation was cut short, so that its last state is no result.
    pub fn is_bound(&self) -> bool {
        matches!(self, Ending::TransitionBound(_) | Ending::ActionBound(_))
    }
}

/// One transition of a simulation.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Round {
    /// The transition summary.
    pub summary: Summary,
    /// The executed actions, in order.
    pub steps: Vec<Step>,
    /// The number of actions in the transition, excluding pseudo-actions.
    pub actions: usize,
}

/// The result of simulating events: the executed transitions and the final state.
#[derive(Debug, Clone)]
pub(crate) struct Simulation {
    /// Transitions that were executed.
    pub rounds: Vec<Round>,
    /// Why the simulation stopped: stable, blocked, in a loop or at a limit.
    pub ending: Ending,
    /// The placement of resources before the first event.
    pub before: Places,
    /// The placement of resources at the end of the simulation.
    pub after: Places,
    /// Results that could not be recorded, and operations that could not be executed, with the reason.
    pub skipped: Vec<String>,
    /// The CIB at the end of the simulation.
    pub cib: Arc<Document>,
}

impl Simulation {
    /// The transitions that repeat for ever; none unless it ended in a loop.
    pub fn repeating(&self) -> &[Round] {
        match self.ending {
            Ending::Loop { first, .. } => self.rounds.get(first..).unwrap_or_default(),
            _ => &[],
        }
    }

    /// Nodes that were fenced, in order.
    pub(crate) fn fenced(&self) -> Vec<String> {
        let mut out: Vec<String> = Vec::new();
        for step in self.rounds.iter().flat_map(|round| &round.steps) {
            if let Step::Fencing { target, op } = step
                && *op != FenceTask::On
                && !out.contains(target)
            {
                out.push(target.clone());
            }
        }
        out
    }
}

/// Simulates transitions until the cluster is stable or a limit is reached.
pub(crate) fn play(
    document: Document,
    now: DateTime,
    bounds: &Bounds,
    model: Arc<dyn Model>,
) -> (Simulation, Basis) {
    let document = Arc::new(document);
    let before = Places::of(&read(&document, &crate::cluster::input::generate(&document), now));
    let run = Run::new(Working::live(document, now.epoch()), now, model);
    let (simulation, membership) = run.finish(Ok(()), before, bounds, &mut |_| {});
    (simulation, membership.basis)
}
