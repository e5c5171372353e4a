//! Decides quorum and fencing in forecasts, with the code of the running cluster. Only fence agents are simulated.
//!
//! **Internal to `node-daemon`.** Every tool that predicts passes [`Environment::assumptions`] to `policy-engine`.

#![doc(hidden)]
#![forbid(unsafe_code)]

mod agents;
mod fencers;
mod operation;
mod votes;

pub use agents::Reach;
pub use fencers::{Attempt, Fencers};
pub use votes::{Voter, Votes};

use std::collections::BTreeMap;
use std::sync::Arc;

use cib_model::{DateTime, Document};
use policy_engine::forecast::Assumptions;
use policy_engine::forecast::infrastructure::{
    Answer, Delay, FenceRequest, Infrastructure, Model, Partition,
};

/// What is known of a cluster beyond its CIB. The default knows nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Environment {
    /// Without them, each node is taken to have one vote.
    pub votes: Option<Votes>,
    /// Whether the nodes have watchdogs. They lack them also if the CIB's `have-watchdog` is false.
    pub watchdog: Option<bool>,
    /// The tested fence devices, by executing node, device and target.
    pub devices: BTreeMap<(String, String, String), Reach>,
}

impl Environment {
    /// Knows only the votes, if any.
    pub fn of(votes: Option<Votes>) -> Environment {
        Environment { votes, ..Environment::default() }
    }

    /// The argument for `policy-engine`.
    pub fn assumptions(self) -> Assumptions {
        Assumptions::default().infrastructure(Arc::new(self))
    }
}

impl Infrastructure for Environment {
    fn model(&self, cib: &Document, now: DateTime) -> Arc<dyn Model> {
        let votes =
            self.votes.clone().map_or_else(|| Votes::guess(cib), |votes| votes.named_by(cib));
        Arc::new(Stack { votes, fencers: Fencers::read(cib, now, self) })
    }
}

#[derive(Debug)]
struct Stack {
    votes: Votes,
    fencers: Fencers,
}

impl Model for Stack {
    fn quorum(&self, partition: &Partition<'_>) -> Answer {
        self.votes.quorum(partition)
    }

    fn resets_without_quorum(&self, node: &str) -> bool {
        self.fencers.relies_on_watchdog(node)
    }

    fn fence(&self, request: &FenceRequest<'_>) -> (Answer, Delay) {
        let Attempt { answer, delay, .. } = self.fencers.fence(request);
        (answer, delay)
    }

    fn needs_power(&self, request: &FenceRequest<'_>) -> bool {
        self.fencers.needs_power(request)
    }
}
