//! The assumptions, conditions and causes that come with the result of a simulation.

use super::impact::{Affected, Damage};
use super::infrastructure::{Answer, Decision};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub(crate) const OPERATIONS_SUCCEED: &str = "operations succeed, unless the scenario fails them";
pub(crate) const LOST_NODE_IS_OFF: &str = "a lost node is really off, since fencing is disabled";
const OR_SUPPRESS: &str = "; or, if it is true, pass --suppress unconfirmed:";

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
    /// The subject of the suppression of `unconfirmed` that states the fact.
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
}

impl Condition {
    /// A fact that the input lacks.
    pub fn missing(topic: Topic, text: impl Into<String>, remedy: impl Into<String>) -> Condition {
        Condition { topic, text: text.into(), remedy: Some(remedy.into()), subject: None }
    }

    /// Lets the user state the missing fact, by suppressing `unconfirmed` for `subject`.
    #[must_use]
    pub fn about(self, subject: &str) -> Condition {
        let offer = |remedy| format!("{remedy}{OR_SUPPRESS}{subject}");
        Condition { remedy: self.remedy.map(offer), subject: Some(subject.to_owned()), ..self }
    }

    /// The subject `fencing` covers all fence devices.
    pub(crate) fn is_among(&self, confirmed: &BTreeSet<String>) -> bool {
        self.subject.as_ref().is_some_and(|subject| {
            confirmed.contains(subject)
                || self.topic == Topic::Fencing && confirmed.contains("fencing")
        })
    }

    pub(crate) fn assumed(topic: Topic, text: impl Into<String>) -> Condition {
        Condition { topic, text: text.into(), remedy: None, subject: None }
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
    pub fn joined<'c>(conditions: impl IntoIterator<Item = &'c Condition>) -> String {
        Vec::from_iter(conditions.into_iter().map(|condition| &*condition.text)).join(" and ")
    }

    /// The same, followed by the remedies.
    pub fn with_remedies<'c>(conditions: impl IntoIterator<Item = &'c Condition> + Copy) -> String {
        let mut parts = vec![Condition::joined(conditions)];
        parts.extend(conditions.into_iter().filter_map(|condition| condition.remedy.clone()));
        parts.dedup();
        parts.join("; ")
    }

    /// The same, for a command that has no `--suppress`.
    pub fn with_sources<'c>(conditions: impl IntoIterator<Item = &'c Condition> + Copy) -> String {
        let sources = conditions
            .into_iter()
            .filter_map(|condition| condition.remedy()?.split(OR_SUPPRESS).next());
        let joined = Condition::joined(conditions);
        let mut parts = Vec::from_iter([&*joined].into_iter().chain(sources));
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
    /// The resources that stop with the only node that their constraints allow, each with that node. They count as lost
    /// like any other.
    pub pinned: BTreeMap<String, String>,
    /// In a survey, sentences on the first few resources that a single failure leaves stopped or unpromoted.
    pub reasons: Vec<String>,
    /// A sentence on a failed resource that is left where it is.
    pub(crate) unrecovered: Option<String>,
    /// The result for each service that is affected, by id. All other services that ran before are untouched.
    pub affected: Vec<Affected>,
    #[serde(skip)]
    pub(crate) damage: Damage,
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

    /// Turns the conditions that the user has stated into assumptions.
    pub(crate) fn confirm(&mut self, confirmed: &BTreeSet<String>) {
        let (stated, open): (BTreeSet<_>, _) = std::mem::take(&mut self.conditions)
            .into_iter()
            .partition(|condition| condition.is_among(confirmed));
        self.conditions = open;
        self.assumed
            .extend(stated.into_iter().map(|fact| Condition::assumed(fact.topic, fact.text)));
    }

    /// A step rests on all that the steps before it rest on.
    pub(crate) fn inherit(&mut self, earlier: &Basis) {
        self.assumed.extend(earlier.assumed.iter().cloned());
        self.conditions.extend(earlier.conditions.iter().cloned());
        self.unknown = earlier.unknown.clone().or(self.unknown.take());
        if earlier.harm.is_some() {
            let is_limited = self.harm.is_none() || self.damage.is_harm_limited;
            self.damage.is_harm_limited = is_limited && earlier.damage.is_harm_limited;
            self.damage.left_running.extend(earlier.damage.left_running.clone());
            self.harm.clone_from(&earlier.harm);
        }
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
