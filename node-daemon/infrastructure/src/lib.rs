//! Decides quorum and fencing in forecasts, with the code of the running cluster. Only fence agents are simulated.
//!
//! **Internal to `node-daemon`.** Programs and commands use it through `cluster_policy::Simulation`.

#![doc(hidden)]
#![forbid(unsafe_code)]

mod agents;
pub mod fence_config;
mod fencers;
mod operation;
mod parameters;
mod votes;

pub use agents::Reach;
pub use fencers::{Attempt, Fencers};
pub use votes::{Voter, Votes, node_list};

use std::collections::BTreeMap;
use std::sync::Arc;

use cib_model::{DateTime, Document};
use policy_engine::forecast::Assumptions;
use policy_engine::forecast::infrastructure::{
    Answer, Decision, Delay, FenceRequest, Infrastructure, Isolation, Model, Partition,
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

    /// The same, but all fencing succeeds.
    pub fn with_perfect_fencing(self) -> Assumptions {
        Assumptions::default().infrastructure(Arc::new(PerfectFencing(self)))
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

    fn isolation(&self, request: &FenceRequest<'_>) -> Option<Isolation> {
        self.fencers.isolation(request)
    }

    fn is_outdated_by(&self, cib: &Document) -> bool {
        self.fencers.is_outdated_by(cib)
    }

    fn decides_race(&self, request: &FenceRequest<'_>) -> bool {
        self.fencers.fence(request).used.first().is_none_or(|device| agents::is_reservation(device))
    }
}

#[derive(Debug)]
struct PerfectFencing<T>(T);

impl Infrastructure for PerfectFencing<Environment> {
    fn model(&self, cib: &Document, now: DateTime) -> Arc<dyn Model> {
        Arc::new(PerfectFencing(self.0.model(cib, now)))
    }
}

impl Model for PerfectFencing<Arc<dyn Model>> {
    fn quorum(&self, partition: &Partition<'_>) -> Answer {
        self.0.quorum(partition)
    }

    fn resets_without_quorum(&self, node: &str) -> bool {
        self.0.resets_without_quorum(node)
    }

    fn fence(&self, _: &FenceRequest<'_>) -> (Answer, Delay) {
        (
            Answer { decision: Decision::Yes, assumed: vec!["all fencing succeeds".to_owned()] },
            Delay::default(),
        )
    }
}
