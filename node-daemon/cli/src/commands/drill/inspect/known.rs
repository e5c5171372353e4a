//! What the jobs of one call pass on to each other, because it is costly to find and the same for all resources.

use std::collections::BTreeMap;

use lrm::metadata::AgentMetadata;
use serde::{Deserialize, Serialize};

use super::sockets::Sockets;

/// Bytes of JSON. It passes through the executor twice for each job.
const MAX_BYTES: usize = 64 << 10;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Known {
    /// By the name of the agent.
    pub agents: BTreeMap<String, Declared>,
    pub sockets: Option<Sockets>,
}

/// The part of an agent's metadata that a drill uses.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Declared {
    /// Each parameter with its default.
    pub parameters: Vec<(String, String)>,
    pub private: Vec<String>,
    pub lacks_validation: bool,
}

impl Declared {
    pub fn of(metadata: AgentMetadata) -> Declared {
        let all = || metadata.parameters.iter();
        Declared {
            parameters: all()
                .map(|it| (it.name.clone(), it.default.clone().unwrap_or_default()))
                .collect(),
            private: all().filter(|it| it.private).map(|it| it.name.clone()).collect(),
            lacks_validation: metadata.actions.iter().all(|it| it.name != "validate-all"),
        }
    }
}

/// A question or an answer. A process of another release may ignore or omit `known`.
#[derive(Serialize, Deserialize)]
pub(super) struct WithKnown<T> {
    #[serde(flatten)]
    pub content: T,
    #[serde(default)]
    pub known: Known,
}

impl<T> WithKnown<T> {
    pub fn new(content: T, known: Known) -> WithKnown<T> {
        let fits = serde_json::to_vec(&known).is_ok_and(|json| json.len() <= MAX_BYTES);
        WithKnown { content, known: if fits { known } else { Known::default() } }
    }
}

#[cfg(test)]
mod tests {
    use cluster_policy::drill::answer::ResourceAnswer;
    use serde_json::{from_value, to_value};

    use super::*;

    #[test]
    fn a_release_that_passes_nothing_on_has_the_same_format() {
        let answer = ResourceAnswer { is_running: true, ..ResourceAnswer::default() };
        let new: WithKnown<ResourceAnswer> = from_value(to_value(answer).unwrap()).unwrap();
        assert!(from_value::<ResourceAnswer>(to_value(new).unwrap()).unwrap().is_running);
    }
}
