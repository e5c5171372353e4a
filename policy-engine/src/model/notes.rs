//! Log messages produced by the scheduler's stages.

use cib_model::DateTime;

pub(crate) const NO_FENCE_DEVICE: &str = "Resource start-up disabled since no fencing resources have been defined. \
    Either configure some or disable fencing with the fencing-enabled option. \
    NOTE: Clusters with shared data need fencing to ensure data integrity.";

/// The severity of a scheduler message. A live cluster saves scheduler inputs in separate file series for runs with
/// errors, with warnings, and with neither.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    /// Detail that helps to follow a decision.
    Info,
    /// Unusual but harmless.
    Notice,
    /// Warning about the configuration or the status.
    Warning,
    /// Error in the configuration or the status.
    Error,
}

/// A message for the log, or for the output of a check.
#[derive(Debug, Clone, serde::Serialize)]
#[non_exhaustive]
pub struct Message {
    /// The severity of the message.
    pub level: Level,
    /// The message text, without severity or timestamp.
    pub text: String,
}

/// The log messages of one scheduler stage, and the time at which its result must be recalculated.
#[derive(Debug, Clone, Default)]
pub(crate) struct Notes {
    pub messages: Vec<Message>,
    /// The option or resource, and the text, of each message that is about an invalid value.
    pub invalid_values: Vec<(String, String)>,
    /// Lines that the simulator prints before the scores.
    pub remarks: Vec<String>,
    /// The time at which the scheduler must run again even without a CIB change, in seconds since the epoch.
    pub recheck_by: Option<i64>,
}

impl Notes {
    /// Keeps a message for the caller, who may log it.
    pub fn message(&mut self, level: Level, text: impl Into<String>) {
        self.messages.push(Message { level, text: text.into() });
    }

    /// A message about an invalid value of the cluster option or resource `subject`.
    pub fn invalid_value(&mut self, level: Level, subject: &str, text: String) {
        self.invalid_values.push((subject.to_owned(), text.clone()));
        self.message(level, text);
    }

    /// Requests another scheduler run at `epoch`, in seconds since the epoch. Only the earliest requested time after
    /// `now` is kept.
    pub fn recheck(&mut self, epoch: i64, now: DateTime) {
        if epoch > now.epoch() && self.recheck_by.is_none_or(|by| epoch < by) {
            self.recheck_by = Some(epoch);
        }
    }

    /// Merges in the log messages and recheck time of a later scheduler stage.
    pub fn extend(&mut self, later: &Notes) {
        self.messages.extend_from_slice(&later.messages);
        self.invalid_values.extend_from_slice(&later.invalid_values);
        self.remarks.extend_from_slice(&later.remarks);
        self.recheck_by = self.recheck_by.into_iter().chain(later.recheck_by).min();
    }
}
