//! The cache of agent metadata, and the requests that wait for it.

use std::collections::{BTreeMap, VecDeque};

use cluster_messages::{ExecutorPlace, ExecutorRequest};
use lrm::agent::AgentSpec;
use lrm::metadata::AgentMetadata;

/// Requests that wait, and where they are to be carried out.
pub(super) type Waiting = VecDeque<(ExecutorPlace, ExecutorRequest)>;

/// What is known of one agent.
#[derive(Debug)]
enum Metadata {
    /// Asked for; what needs it waits for the answer.
    Asked(Waiting),
    /// It was read and can be used.
    Known(AgentMetadata),
    /// Read, and asked for again; only starts wait for the answer.
    Refreshed(AgentMetadata, Waiting),
}

/// The agents whose metadata is known or asked for.
#[derive(Debug, Default)]
pub(super) struct Agents(BTreeMap<AgentSpec, Metadata>);

impl Agents {
    /// An agent's metadata, as far as it is known.
    pub(super) fn known(&self, agent: &AgentSpec) -> Option<&AgentMetadata> {
        match self.0.get(agent)? {
            Metadata::Known(metadata) | Metadata::Refreshed(metadata, _) => Some(metadata),
            Metadata::Asked(_) => None,
        }
    }

    /// The queue in which something for the same resource waits already: what comes later may not
    /// overtake it.
    pub(super) fn ahead_of(
        &mut self,
        place: &ExecutorPlace,
        request: &ExecutorRequest,
    ) -> Option<&mut Waiting> {
        let resource = resource_of(request)?;
        let waits = |waiting: &Waiting| {
            waiting.iter().any(|(at, ahead)| at == place && resource_of(ahead) == Some(resource))
        };
        self.0.values_mut().find_map(|metadata| match metadata {
            Metadata::Asked(waiting) | Metadata::Refreshed(_, waiting) => {
                waits(waiting).then_some(waiting)
            }
            Metadata::Known(_) => None,
        })
    }

    /// The queue in which an operation has to wait for its agent's metadata. With `refresh` the metadata is read again,
    /// since the agent may have been replaced. `ask` returns whether an answer will come.
    pub(super) fn queue_for(
        &mut self,
        agent: &AgentSpec,
        refresh: bool,
        ask: impl FnOnce() -> bool,
    ) -> Option<&mut Waiting> {
        let asked = match self.0.get(agent) {
            None => ask().then(|| Metadata::Asked(Waiting::new())),
            Some(Metadata::Known(known)) if refresh => {
                let known = known.clone();
                ask().then(|| Metadata::Refreshed(known, Waiting::new()))
            }
            Some(_) => None,
        };
        if let Some(asked) = asked {
            self.0.insert(agent.clone(), asked);
        }
        match self.0.get_mut(agent)? {
            Metadata::Asked(waiting) => Some(waiting),
            Metadata::Refreshed(_, waiting) if refresh => Some(waiting),
            Metadata::Refreshed(..) | Metadata::Known(_) => None,
        }
    }

    /// Takes an agent's answer; returns what waited for it. Of an agent without an answer nothing is
    /// remembered: it may be installed by the next time.
    pub(super) fn learn(&mut self, agent: &AgentSpec, answer: Option<AgentMetadata>) -> Waiting {
        let before = match answer {
            Some(metadata) => self.0.insert(agent.clone(), Metadata::Known(metadata)),
            None => self.0.remove(agent),
        };
        match before {
            Some(Metadata::Asked(waiting) | Metadata::Refreshed(_, waiting)) => waiting,
            Some(Metadata::Known(_)) | None => Waiting::new(),
        }
    }
}

fn resource_of(request: &ExecutorRequest) -> Option<&str> {
    match request {
        ExecutorRequest::Execute(operation) => Some(&operation.resource),
        ExecutorRequest::Cancel { resource, .. } | ExecutorRequest::Unregister { resource } => {
            Some(resource)
        }
        ExecutorRequest::Alert(_) | ExecutorRequest::Recall | ExecutorRequest::Echo(_) => None,
    }
}
