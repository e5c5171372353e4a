//! The result of a drill. It contains no parameter values that are secret.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The result of one drill.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Report {
    /// The start of the drill, in seconds since 1970.
    pub time: i64,
    /// The node on which it ran.
    pub node: String,
    /// The version of the CIB, as `admin_epoch.epoch.num_updates`.
    pub cib_version: String,
    /// The worst verdict in this report.
    pub verdict: Verdict,
    /// One entry for each node that is online.
    pub failures: Vec<Failure>,
    /// Findings that belong to no single failure, such as keys that differ between nodes.
    pub findings: Vec<Finding>,
}

/// What would happen if one node died.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Failure {
    /// The node that dies.
    pub node: String,
    /// The worst verdict of `findings` and `takeovers`.
    pub verdict: Verdict,
    /// Findings about quorum and fencing, on which every takeover depends.
    pub findings: Vec<Finding>,
    /// The resources that must be started or promoted, or that would be lost.
    pub takeovers: Vec<Takeover>,
    /// The time until the last takeover is complete; none if the failover would fail, or for a remote node.
    pub duration: Option<Estimate>,
}

/// The recovery of one resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Takeover {
    /// The id of the primitive.
    pub resource: String,
    /// The node that takes over; none if no node can.
    pub target: Option<String>,
    /// The worst verdict of `findings` and of the failure's own findings.
    pub verdict: Verdict,
    /// Findings about this resource on the target.
    pub findings: Vec<Finding>,
    /// The time from the node's death until the resource is back; none if it would fail.
    pub duration: Option<Estimate>,
}

/// The answer of a drill, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Every check passed.
    Ok,
    /// A check could not be made. This is not an alarm.
    Unknown,
    /// The failover may work, but there is a fault that needs fixing.
    AtRisk,
    /// A resource would not come back.
    WouldFail,
    /// The node could not be fenced, so nothing would be recovered.
    CannotFence,
}

impl Verdict {
    /// Every verdict, from best to worst.
    pub const ALL: [Verdict; 5] =
        [Verdict::Ok, Verdict::Unknown, Verdict::AtRisk, Verdict::WouldFail, Verdict::CannotFence];

    /// The name in JSON and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Verdict::Ok => "ok",
            Verdict::Unknown => "unknown",
            Verdict::AtRisk => "at-risk",
            Verdict::WouldFail => "would-fail",
            Verdict::CannotFence => "cannot-fence",
        }
    }

    /// Whether an administrator must act.
    pub fn is_alarm(self) -> bool {
        self >= Verdict::AtRisk
    }
}

/// The reason for a verdict, or with [`Verdict::Ok`] an effect on a service that is no fault.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// Its consequence.
    pub verdict: Verdict,
    /// The kind of check that found it.
    pub check: Check,
    /// The nodes on which it was found; empty if it follows from the CIB.
    pub nodes: Vec<String>,
    /// One line for people. It may quote an agent, so escape it in HTML.
    pub text: String,
}

impl Finding {
    /// A finding that follows from the CIB.
    pub fn new(verdict: Verdict, check: Check, text: impl Into<String>) -> Finding {
        Finding { verdict, check, nodes: Vec::new(), text: text.into() }
    }

    /// The same finding, made on a node.
    #[must_use]
    pub fn on(mut self, node: &str) -> Finding {
        self.nodes.push(node.to_owned());
        self
    }
}

pub(crate) fn worst<'f>(findings: impl IntoIterator<Item = &'f Finding>) -> Verdict {
    findings.into_iter().map(|finding| finding.verdict).max().unwrap_or(Verdict::Ok)
}

/// Joins findings that differ only in their nodes, and puts the worst first.
pub(crate) fn merged(findings: Vec<Finding>) -> Vec<Finding> {
    let mut nodes: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for finding in findings {
        let key = (Reverse(finding.verdict), finding.check, finding.text);
        nodes.entry(key).or_default().extend(finding.nodes);
    }
    let findings = nodes.into_iter().map(|((Reverse(verdict), check, text), nodes)| Finding {
        verdict,
        check,
        nodes: nodes.into_iter().collect(),
        text,
    });
    findings.collect()
}

/// The kinds of checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    /// The remaining nodes keep quorum.
    Quorum,
    /// The node can be fenced.
    Fencing,
    /// The scheduler finds a node for the resource.
    Placement,
    /// The agent, script or unit is installed and usable.
    Agent,
    /// The agent's `validate-all`, or the service's own configuration test.
    Validation,
    /// Secret parameters are present and match their checksums.
    Secret,
    /// Files, users, devices, interfaces and ports that the resource needs.
    Prerequisite,
    /// The service also runs, or starts at boot, outside the cluster's control.
    Unmanaged,
    /// Configuration, keys, versions and agents agree between nodes.
    Agreement,
    /// The node answers, has disk space and would start again.
    Node,
}

/// A predicted duration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Estimate {
    /// The sum of the parts.
    pub seconds: f64,
    /// The steps of the critical path, in order.
    pub parts: Vec<Part>,
}

/// One step of a predicted duration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Part {
    /// Such as `token`, `fencing`, `start` or `promote`.
    pub name: String,
    /// Its duration.
    pub seconds: f64,
    /// False if some of it was never measured, so that `seconds` is probably too low.
    pub measured: bool,
}
