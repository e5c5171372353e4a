//! The assumptions, conditions and causes that come with the result of a simulation.

use super::infrastructure::{Answer, Decision};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub(crate) const OPERATIONS_SUCCEED: &str = "operations succeed, unless the scenario fails them";
pub(crate) const LOST_NODE_IS_OFF: &str = "a lost node is really off, since fencing is disabled";

/// The part of a cluster that a [`Condition`] is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Topic {
    /// The votes, or the quorum device.
    Quorum,
    /// A fence device or a watchdog.
    Fencing,
    /// A resource agent, or the attributes and promotion scores that it sets.
    Agent,
}

/// A statement that a prediction takes to be true. It is displayed as a clause, such as `the fence devices work`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Condition {
    topic: Topic,
    text: String,
    remedy: Option<String>,
}

impl Condition {
    /// A fact that the input lacks.
    #[doc(hidden)]
    pub fn missing(topic: Topic, text: impl Into<String>, remedy: impl Into<String>) -> Condition {
        Condition { topic, text: text.into(), remedy: Some(remedy.into()) }
    }

    pub(crate) fn assumed(topic: Topic, text: impl Into<String>) -> Condition {
        Condition { topic, text: text.into(), remedy: None }
    }

    /// The part of the cluster that it is about.
    pub fn topic(&self) -> Topic {
        self.topic
    }

    /// For a fact that the input lacks, the option or setting that supplies it.
    pub fn remedy(&self) -> Option<&str> {
        self.remedy.as_deref()
    }

    /// A clause that can follow "if".
    #[doc(hidden)]
    pub fn joined<'c>(conditions: impl IntoIterator<Item = &'c Condition>) -> String {
        Vec::from_iter(conditions.into_iter().map(|condition| &*condition.text)).join(" and ")
    }

    /// The same, followed by the remedies.
    #[doc(hidden)]
    pub fn with_remedies<'c>(conditions: impl IntoIterator<Item = &'c Condition> + Copy) -> String {
        let mut parts = vec![Condition::joined(conditions)];
        parts.extend(conditions.into_iter().filter_map(|condition| condition.remedy.clone()));
        parts.dedup();
        parts.join("; ")
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.text)
    }
}

/// What the result of a simulation rests on, and the causes of its losses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Basis {
    /// What the result assumes.
    pub assumed: BTreeSet<Condition>,
    /// The facts that the input lacks. The result is that of the favourable case.
    pub conditions: BTreeSet<Condition>,
    /// Why a good result is not certain even then, such as a race.
    pub unknown: Option<String>,
    /// Why the result is bad wherever the resources end up, such as a split brain.
    pub harm: Option<String>,
    /// Why quorum was lost.
    pub quorum_lost: Option<String>,
    /// A sentence on a node that could not be fenced.
    pub unfenced: Option<String>,
    /// The resources that stop with the only node that they are configured for, each with that node. They do not count
    /// as lost.
    pub pinned: BTreeMap<String, String>,
    /// In a survey, sentences on the first few resources that a single failure leaves stopped or unpromoted.
    pub reasons: Vec<String>,
    /// A sentence on a failed resource that is left where it is.
    pub(crate) unrecovered: Option<String>,
}

impl Basis {
    /// Whether the result depends on no missing fact and no race.
    pub fn is_certain(&self) -> bool {
        self.conditions.is_empty() && self.unknown.is_none()
    }

    pub(crate) fn add(&mut self, condition: Condition) {
        let set = if condition.remedy.is_some() { &mut self.conditions } else { &mut self.assumed };
        set.insert(condition);
    }

    /// A step rests on all that the steps before it rest on.
    pub(crate) fn inherit(&mut self, earlier: &Basis) {
        self.assumed.extend(earlier.assumed.iter().cloned());
        self.conditions.extend(earlier.conditions.iter().cloned());
        self.unknown = earlier.unknown.clone().or(self.unknown.take());
        self.harm = earlier.harm.clone().or(self.harm.take());
    }

    /// Returns the reason if the answer is no.
    pub(crate) fn record(&mut self, topic: Topic, answer: Answer) -> Option<String> {
        self.assumed.extend(answer.assumed.into_iter().map(|text| Condition::assumed(topic, text)));
        match answer.decision {
            Decision::Yes => {}
            Decision::If(conditions) => {
                // What fencing needs of the votes includes what quorum needs.
                if topic == Topic::Fencing
                    && conditions.iter().any(|new| new.topic == Topic::Quorum)
                {
                    self.conditions.retain(|old| old.topic != Topic::Quorum);
                }
                self.conditions.extend(conditions);
            }
            Decision::Unknown(reason) => _ = self.unknown.get_or_insert(reason),
            Decision::No(reason) => return Some(reason),
            Decision::Harmful(reason) => return Some(self.harm.insert(reason).clone()),
        }
        None
    }
}
