//! The result of an assessment. Its JSON form is the output of `status --json`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::health::Code;

/// The health of a cluster, and the findings that determine it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Assessment {
    /// Follows from the most severe finding.
    pub health: Health,
    /// One line for each area that was checked.
    pub summary: Vec<Summary>,
    /// Where the top-level resources run; empty if that is unknown.
    pub resources: Vec<Placement>,
    /// The most severe first; among equals, causes before their effects.
    pub findings: Vec<Finding>,
    /// The areas about which `health` says nothing.
    pub not_checked: Vec<&'static str>,
}

impl Assessment {
    /// Adds a warning for each sentence on a broken expectation. Only a policy file has expectations, not a cluster.
    pub fn with_broken_expectations(mut self, sentences: Vec<String>) -> Assessment {
        self.findings.extend(sentences.into_iter().map(|reason| {
            let title = "An expectation does not hold";
            Finding::new(Severity::Warning, Code::BrokenExpectation, "cluster", title, reason)
        }));
        self.ranked()
    }

    /// Sorts the findings, and takes the health from the first.
    pub(crate) fn ranked(mut self) -> Assessment {
        self.findings.sort_by_key(|finding| (Reverse(finding.severity), finding.code));
        self.health = self.findings.first().map_or(Health::Ok, |worst| worst.severity.health());
        self
    }
}

/// The states of a monitoring plugin, with their exit statuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// Nothing needs attention.
    Ok = 0,
    /// See [`Severity::Warning`].
    Warning = 1,
    /// See [`Severity::Critical`].
    Critical = 2,
    /// See [`Severity::Unknown`].
    Unknown = 3,
}

/// How urgent a finding is. A failed check outranks a warning, because it may hide an outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Intended or harmless.
    Note,
    /// Redundancy or protection is reduced.
    Warning,
    /// Something could not be checked.
    Unknown,
    /// A resource is down, or the cluster cannot recover one.
    Critical,
}

impl Severity {
    /// The health of a cluster whose worst finding has this severity.
    pub fn health(self) -> Health {
        match self {
            Severity::Note => Health::Ok,
            Severity::Warning => Health::Warning,
            Severity::Unknown => Health::Unknown,
            Severity::Critical => Health::Critical,
        }
    }
}

/// The state of one area in a line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Summary {
    /// `cluster`, `quorum`, `fencing` or `resources`.
    pub area: &'static str,
    /// Such as `3 of 3 votes, 2 needed`.
    pub text: String,
}

/// Where a resource runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Placement {
    /// Its id.
    pub resource: String,
    /// `running`, `partial`, `starting`, `stopping`, `failed`, `stopped` or `unknown`.
    pub state: &'static str,
    /// The nodes on which any part of it is active.
    pub nodes: BTreeSet<String>,
    /// Those on which it is promoted.
    pub promoted: BTreeSet<String>,
    /// By node, how its agent describes the instance there.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub summaries: BTreeMap<String, String>,
}

/// Something that needs attention.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Finding {
    /// How urgent it is.
    pub severity: Severity,
    /// Its kind.
    pub code: Code,
    /// The node, resource or constraint that it is about, or else the area.
    pub subject: String,
    /// What is wrong.
    pub title: String,
    /// Its cause or consequence.
    pub reason: String,
    /// What to do about findings of this kind.
    pub remedy: &'static str,
    /// The next step, unless it is to wait.
    pub fix: Option<Fix>,
}

/// A command that fixes a finding, or shows more about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Fix {
    /// When and where to run the command, or what it shows.
    pub advice: String,
    /// The command, quoted for a POSIX shell.
    pub command: String,
}

impl Finding {
    pub(crate) fn new(
        severity: Severity,
        code: Code,
        subject: &str,
        title: impl Into<String>,
        reason: impl Into<String>,
    ) -> Finding {
        let (subject, title, reason) = (subject.to_owned(), title.into(), reason.into());
        Finding {
            severity,
            code,
            subject,
            title,
            reason,
            remedy: code.in_catalogue().remedy(),
            fix: None,
        }
    }

    pub(crate) fn fix(self, advice: impl Into<String>, words: &[&str]) -> Finding {
        let command =
            crate::health::standalone::command(words).and_then(|words| shlex::try_join(words).ok());
        Finding { fix: command.map(|command| Fix { advice: advice.into(), command }), ..self }
    }
}
