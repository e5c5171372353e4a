//! Asks the nodes, within the limits of calls.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use cluster_admin::calls::agents::Terms;
use cluster_admin::calls::{Call, drill_result};
use cluster_policy::drill::answer::{NoAnswer, ResourceAnswer};
use cluster_policy::drill::question::ResourceQuestion;
use cluster_policy::drill::{Answers, Drill, Hosts, Report};

use super::inspect::{InspectDevice, InspectHost, InspectResources};
use crate::parallel::in_parallel;

/// Calls in flight to different nodes, and to any. A node makes 16 and serves 8, and other commands need some too.
const NODES: usize = 12;
const CALLS: usize = 6;
/// The bounds of one request, with which its answer fits into a call too.
const BATCH: usize = 8;
const BATCH_BYTES: usize = 96 << 10;
/// The time for a call, apart from its agents.
const OVERHEAD: Duration = Duration::from_secs(30);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(20);
const LONGEST_CALL: Duration = Duration::from_secs(600);

pub(super) struct Asker<'a> {
    state: &'a Path,
    terms: Terms,
}

impl Asker<'_> {
    pub fn new(state: &Path, timeout: Option<Duration>) -> Asker<'_> {
        let terms = Terms {
            salt: format!("{:032x}", fastrand::u128(..)),
            timeout: timeout.unwrap_or(DEFAULT_TIMEOUT),
            prefers_configured: timeout.is_none(),
        };
        Asker { state, terms }
    }

    /// `agents` is how long the call's agents may take.
    fn ask<C: Call>(&self, node: &str, call: &C, agents: Duration) -> Result<C::Answer, NoAnswer> {
        let timeout = OVERHEAD.saturating_add(agents).min(LONGEST_CALL);
        cluster_admin::calls::ask_when_free(self.state, node, call, timeout)
            .map_err(|error| NoAnswer(error.to_string()))
    }

    pub fn hosts(&self, members: &[&str]) -> Hosts {
        let call = InspectHost { terms: self.terms.clone() };
        let ask = |node: &&str| ((*node).to_owned(), self.ask(node, &call, Duration::ZERO));
        in_parallel(NODES, members, ask).collect()
    }

    /// Each node inspects one resource at a time, and each device is queried by one node at a time: many allow only
    /// one session.
    pub fn answers(&self, drill: &Drill) -> Answers {
        let inspect = |questions: BTreeMap<&str, Vec<ResourceQuestion>>| {
            let answers = in_parallel(NODES, questions, |(node, questions)| {
                let batches = batches(questions).into_iter();
                Vec::from_iter(batches.flat_map(|batch| self.resources(node, batch)))
            });
            answers.flatten().collect()
        };
        let mut answers =
            Answers { resources: inspect(drill.resource_questions()), ..Answers::default() };
        answers.controls = inspect(drill.control_questions(&answers));
        let mut by_device: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for (node, question) in drill.device_questions() {
            by_device.entry(question.id.clone()).or_default().push((node, question));
        }
        let devices = in_parallel(CALLS, by_device, |(id, questions)| {
            let answers = questions.into_iter().map(|(node, question)| {
                let call = InspectDevice { terms: self.terms.clone(), question };
                ((node.to_owned(), id.clone()), self.ask(node, &call, LONGEST_CALL))
            });
            Vec::from_iter(answers)
        });
        Answers { devices: devices.flatten().collect(), ..answers }
    }

    fn resources(&self, node: &str, questions: Vec<ResourceQuestion>) -> Vec<ResourceEntry> {
        let call = InspectResources { terms: self.terms.clone(), questions };
        let mut answers = self.ask(node, &call, call.timeout());
        let entries = call.questions.into_iter().map(|question| {
            let missing = || NoAnswer("the answer is incomplete".to_owned());
            let answers = answers.as_mut().map_err(|cause| cause.clone());
            let answer = answers.and_then(|all| all.remove(&question.id).ok_or_else(missing));
            ((node.to_owned(), question.id), answer)
        });
        entries.collect()
    }

    /// Returns the nodes that failed to store the report, with the reasons.
    pub fn store(
        &self,
        members: &[&str],
        report: &Report,
        is_private: bool,
    ) -> serde_json::Result<Vec<(String, String)>> {
        let json = serde_json::to_string(report)?;
        let pieces = drill_result::pieces(&json, is_private);
        let failures = in_parallel(CALLS, members, |node| {
            let stored = pieces.iter().try_for_each(|piece| self.ask(node, piece, Duration::ZERO));
            stored.err().map(|cause| ((*node).to_owned(), cause.0))
        });
        Ok(failures.flatten().collect())
    }
}

type ResourceEntry = ((String, String), Result<ResourceAnswer, NoAnswer>);

/// Similar questions stay together, because those of one batch share an agent's metadata and the list of sockets.
fn batches(mut questions: Vec<ResourceQuestion>) -> Vec<Vec<ResourceQuestion>> {
    questions.sort_by(|a, b| (&a.agent, a.role).cmp(&(&b.agent, b.role)));
    let (mut batches, mut bytes) = (Vec::<Vec<_>>::new(), 0);
    for question in questions {
        let size = serde_json::to_vec(&question).map_or(0, |json| json.len());
        bytes += size;
        match batches.last_mut() {
            Some(batch) if batch.len() < BATCH && bytes <= BATCH_BYTES => batch.push(question),
            _ => {
                bytes = size;
                batches.push(vec![question]);
            }
        }
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_are_bounded_by_count_and_size() {
        let question = |bytes| ResourceQuestion {
            id: "r".into(),
            agent: "ocf:p:T".into(),
            parameters: [("text".to_owned(), "x".repeat(bytes))].into(),
            role: cluster_policy::drill::question::Role::Standby,
            timeout: None,
        };
        let sizes = [[1; 10].as_slice(), &[60_000, 60_000, 1]].concat();
        let batches = batches(sizes.into_iter().map(question).collect());
        assert_eq!(batches.iter().map(Vec::len).collect::<Vec<_>>(), [8, 3, 2]);
    }
}
