//! Removes the secrets that an agent was given from what it prints, before the text is logged or reported.

use std::sync::Arc;

use cib_text::secret::{MASK, find};

use crate::executor::{RunEnd, Task};
use crate::operation::{PRIVATE_PARAMETERS, Parameters};
use crate::outcome::EXIT_REASON_PREFIX;

/// A shorter secret would also match unrelated text.
const SHORTEST_SECRET: usize = 3;

/// The secrets of one run.
#[derive(Default)]
pub(super) struct Redactor {
    /// Searched only if the agent prints something, which most monitors do not.
    parameters: Arc<Parameters>,
    others: Vec<String>,
}

impl Redactor {
    /// `stored` are the values that replaced the task's placeholders.
    pub(super) fn new(task: &Task, stored: Vec<String>) -> Self {
        match task {
            // Metadata is parsed, and does not depend on the parameters.
            Task::Metadata { .. } => Self::default(),
            Task::Resource { key, .. } if key.action.is("meta-data") => Self::default(),
            Task::Resource { parameters, .. } => {
                Self { parameters: parameters.clone(), others: stored }
            }
            // A recipient's URL often contains a token.
            Task::Alert(alert) => {
                let values = alert.environment.iter().filter_map(|(_, value)| value.clone());
                let others = values.filter(|value| value.contains("://")).collect();
                Self { others, ..Self::default() }
            }
        }
    }

    pub(super) fn redact(&self, text: &str) -> String {
        let private = self.parameters.get(PRIVATE_PARAMETERS).unwrap_or_default();
        let is_private = |name: &str| private.split_whitespace().any(|it| it == name);
        let secrets = self.parameters.iter().flat_map(|(name, value)| {
            find(name, value, &is_private).into_iter().map(|at| &value[at])
        });
        let lines = secrets.chain(self.others.iter().map(String::as_str)).flat_map(str::lines);
        let mut lines = Vec::from_iter(lines.map(str::trim));
        lines.retain(|line| line.len() >= SHORTEST_SECRET);
        // One secret may contain another.
        lines.sort_by_key(|line| std::cmp::Reverse(line.len()));
        // The prefix stays whole, even if a secret is part of it.
        let parts = text
            .split(EXIT_REASON_PREFIX)
            .map(|part| lines.iter().fold(part.to_owned(), |part, line| part.replace(line, MASK)));
        Vec::from_iter(parts).join(EXIT_REASON_PREFIX)
    }

    pub(super) fn redact_end(&self, end: &mut RunEnd) {
        match end {
            RunEnd::Process { stdout, stderr, .. } => {
                for stream in [stdout, stderr].into_iter().filter(|stream| !stream.is_empty()) {
                    *stream = self.redact(&String::from_utf8_lossy(stream)).into_bytes();
                }
            }
            RunEnd::Answered(outcome) => {
                outcome.reason = outcome.reason.as_deref().map(|reason| self.redact(reason));
            }
            RunEnd::NotStarted(_) => {}
        }
    }
}

impl std::fmt::Debug for Redactor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Redactor").finish_non_exhaustive()
    }
}
