//! Assertions about a cluster, checked by simulation in its stable state and after failures.
//!
//! [`check`] simulates each failure scenario once for all expectations, starting with the fewest failures, so a
//! violated expectation is reported with its smallest counterexample.
//!
//! A forecast of this crate estimates quorum and fencing. `cluster_policy::Simulation::check` uses the real ones.
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::expect::{Expectation, Failures, check};
//! use policy_engine::forecast::{Assumptions, settle};
//!
//! let cib = Document::parse(r#"<cib><configuration><crm_config/>
//!   <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
//!   <resources>
//!     <primitive id="fence" class="stonith" type="fence_dummy"/>
//!     <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
//!   </resources>
//!   <constraints><rsc_location id="no-beta" rsc="web" node="beta" score="-INFINITY"/></constraints>
//! </configuration></cib>"#)?;
//! let at_rest = settle(&cib, DateTime::from_epoch(1_790_000_000, 0), &Assumptions::default())?;
//!
//! let wanted = [Expectation::runs_on("web", ["alpha"]), Expectation::survives("web", Failures::Nodes(1))];
//! let results = check(&at_rest, &wanted, &|_done, _total| {});
//! assert!(results[0].holds());
//! assert!(results[1].to_string().contains("when alpha fails, web does not run"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod check;
mod condition;
mod scenarios;
mod subject;

pub use crate::survey::Fault;
pub use check::check;

use crate::model::basis::Condition;
use serde::Serialize;
use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

/// The failures under which an expectation must hold. The expectation must also hold without any failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Failures {
    /// Up to this many cluster nodes or remote nodes fail at the same time.
    Nodes(usize),
    /// All nodes with the same value of this node attribute are lost at once.
    Domain(String),
    /// A network split cuts up to this many cluster nodes off from the others.
    SplitNodes(usize),
    /// A network split cuts off the cluster nodes with the same value of this node attribute.
    SplitDomain(String),
    /// An active primitive fails, and then cannot be started on that node.
    Start,
    /// An active primitive fails, and then cannot be stopped.
    Stop,
}

/// An assertion about where resources run, checked by simulation.
///
/// A resource may be a primitive, group, clone or bundle. It counts as *running* if each of its primitives has an
/// active instance and, if the resource is promotable, a promoted one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Expectation {
    #[serde(flatten)]
    claim: Claim,
    failures: Failures,
    #[serde(skip_serializing_if = "Option::is_none")]
    days: Option<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum Claim {
    Survives { resource: String },
    Untouched { resource: String },
    UntouchedByOthers { resource: String },
    Together { resources: [String; 2] },
    Apart { resources: [String; 2] },
    RunsOn { resource: String, nodes: Vec<String> },
    RestartsOnly { resources: Vec<String> },
}

impl Expectation {
    /// Expects the resource to be running, and to be recovered after each of the given failures.
    pub fn survives(resource: &str, failures: Failures) -> Expectation {
        Expectation {
            claim: Claim::Survives { resource: resource.to_owned() },
            failures,
            days: None,
        }
    }

    /// Expects the resource to be running, and to be [untouched](crate::forecast::Impact::Untouched) by each of the given
    /// failures. Only a clone or bundle can be untouched by the failure of its own node.
    pub fn untouched(resource: &str, failures: Failures) -> Expectation {
        Expectation {
            claim: Claim::Untouched { resource: resource.to_owned() },
            failures,
            days: None,
        }
    }

    /// As [`Expectation::untouched`], but the resource may be interrupted if it or its own node fails.
    pub fn untouched_by_others(resource: &str, failures: Failures) -> Expectation {
        let claim = Claim::UntouchedByOthers { resource: resource.to_owned() };
        Expectation { claim, failures, days: None }
    }

    /// Expects two resources to be colocated: whenever both run, the one on fewer nodes runs only on nodes that also
    /// run the other. For a promotable clone, only promoted instances count. Checked under every single node failure.
    pub fn together(first: &str, second: &str) -> Expectation {
        let resources = [first.to_owned(), second.to_owned()];
        Expectation {
            claim: Claim::Together { resources },
            failures: Failures::Nodes(1),
            days: None,
        }
    }

    /// Expects two resources never to share a node. For a promotable clone, only promoted instances count. Checked
    /// under every single node failure.
    pub fn apart(first: &str, second: &str) -> Expectation {
        let resources = [first.to_owned(), second.to_owned()];
        Expectation { claim: Claim::Apart { resources }, failures: Failures::Nodes(1), days: None }
    }

    /// Expects the resource to be running, and only on the given nodes. Checked without failures.
    pub fn runs_on(resource: &str, nodes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let (resource, nodes) = (resource.to_owned(), nodes.into_iter().map(Into::into).collect());
        Expectation {
            claim: Claim::RunsOn { resource, nodes },
            failures: Failures::Nodes(0),
            days: None,
        }
    }

    /// Expects a configuration change to [interrupt](crate::forecast::ChangeKind::interrupts) only these resources and
    /// their members. No failures are simulated.
    pub fn restarts_only(resources: impl IntoIterator<Item = impl Into<String>>) -> Expectation {
        let resources = resources.into_iter().map(Into::into).collect();
        Expectation {
            claim: Claim::RestartsOnly { resources },
            failures: Failures::Nodes(0),
            days: None,
        }
    }

    /// Replaces the failures under which this expectation is checked.
    #[must_use]
    pub fn under(self, failures: Failures) -> Expectation {
        Expectation { failures, ..self }
    }

    /// Checks it also at the times within this many days at which date rules change.
    #[must_use]
    pub fn for_days(self, days: u16) -> Expectation {
        Expectation { days: Some(days), ..self }
    }
}

/// The result for one expectation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Checked {
    /// The expectation that was checked.
    pub expectation: Expectation,
    /// The result of the check.
    #[serde(flatten)]
    pub status: Status,
    /// The time and scenario in which it is broken, such as `when anna is cut off`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when: Option<String>,
    /// What the result assumes, as clauses.
    pub assumed: BTreeSet<String>,
    /// If there are any, the result is *conditional*: it holds provided that these facts, which the input lacks, are
    /// true. The status is then [`Status::Unchecked`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    #[serde(skip)]
    is_inconclusive: bool,
}

/// Whether an expectation holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "status", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Status {
    /// The expectation holds in every scenario.
    Holds {
        /// The number of scenarios checked, including the one without failures.
        scenarios: usize,
    },
    /// The expectation is violated.
    Broken {
        /// The smallest set of failures that violates the expectation; empty if it is violated without any failure.
        scenario: Vec<Fault>,
        /// A description of the state that violates the expectation.
        observed: String,
        /// A one-sentence explanation of why the scheduler produced that state.
        reason: Option<String>,
    },
    /// The expectation could not be checked. That is an error unless it is [inconclusive](Checked::is_inconclusive).
    Unchecked {
        /// Why the expectation could not be checked, such as an unknown resource name.
        cause: String,
    },
    /// The expectation was skipped: it applies to a configuration change, and the forecast contains none.
    NoChange,
}

impl Checked {
    /// Returns `false` if the expectation is violated or could not be checked.
    pub fn holds(&self) -> bool {
        matches!(self.status, Status::Holds { .. } | Status::NoChange)
    }

    /// Whether it is not checked only because a fact about the cluster is unknown, and holds in the favourable case.
    pub fn is_inconclusive(&self) -> bool {
        self.is_inconclusive
    }
}

impl Display for Failures {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Failures::Nodes(0) => f.write_str("no failure"),
            Failures::Nodes(1) => f.write_str("any 1 node failure"),
            Failures::Nodes(count) => write!(f, "any {count} node failures"),
            Failures::Domain(attribute) => write!(f, "the loss of any {attribute}"),
            Failures::SplitNodes(1) => f.write_str("any split that cuts off 1 node"),
            Failures::SplitNodes(count) => write!(f, "any split that cuts off up to {count} nodes"),
            Failures::SplitDomain(attribute) => {
                write!(f, "any split that cuts off one {attribute}")
            }
            Failures::Start => f.write_str("any failed start"),
            Failures::Stop => f.write_str("any failed stop"),
        }
    }
}

impl Display for Expectation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.describe(f)?;
        match self.days {
            None => Ok(()),
            Some(1) => f.write_str(", for 1 day"),
            Some(days) => write!(f, ", for {days} days"),
        }
    }
}

impl Expectation {
    fn describe(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let at_rest = self.failures == Failures::Nodes(0);
        match &self.claim {
            Claim::Survives { resource }
            | Claim::Untouched { resource }
            | Claim::UntouchedByOthers { resource }
                if at_rest =>
            {
                return write!(f, "{resource} runs");
            }
            Claim::Untouched { resource } => {
                return write!(f, "{resource} is untouched by {}", self.failures);
            }
            Claim::UntouchedByOthers { resource } => {
                return write!(f, "{resource} is untouched by {} elsewhere", self.failures);
            }
            Claim::Survives { resource } => {
                return write!(f, "{resource} survives {}", self.failures);
            }
            Claim::RestartsOnly { resources } if resources.is_empty() => {
                return f.write_str("the change restarts nothing");
            }
            Claim::RestartsOnly { resources } => {
                return write!(f, "the change restarts only {}", resources.join(", "));
            }
            Claim::Together { resources: [a, b] } => write!(f, "{a} and {b} are together")?,
            Claim::Apart { resources: [a, b] } => write!(f, "{a} and {b} are apart")?,
            Claim::RunsOn { resource, nodes } => {
                write!(f, "{resource} runs on {}", nodes.join(" or "))?;
            }
        }
        if at_rest { Ok(()) } else { write!(f, ", also after {}", self.failures) }
    }
}

impl Display for Checked {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let expectation = &self.expectation;
        match &self.status {
            Status::Holds { scenarios: 1 } => write!(f, "ok: {expectation}"),
            Status::Holds { scenarios } => write!(f, "ok: {expectation} ({scenarios} scenarios)"),
            Status::Unchecked { .. } if !self.conditions.is_empty() => {
                write!(
                    f,
                    "conditional: {expectation}, if {}",
                    Condition::joined(&self.conditions)
                )?;
                let mut remedies =
                    Vec::from_iter(self.conditions.iter().filter_map(Condition::remedy));
                remedies.dedup();
                remedies.iter().try_for_each(|remedy| write!(f, "\n  to confirm: {remedy}"))
            }
            Status::Unchecked { cause } => write!(f, "not checked: {expectation}\n  {cause}"),
            Status::NoChange => write!(f, "skipped: {expectation} (no change to check)"),
            Status::Broken { observed, reason, .. } => {
                write!(f, "broken: {expectation}\n  ")?;
                self.when.iter().try_for_each(|when| write!(f, "{when}, "))?;
                f.write_str(observed)?;
                reason.iter().try_for_each(|reason| write!(f, "\n  {reason}"))
            }
        }
    }
}
