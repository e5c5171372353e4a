//! What must hold for a cluster, at rest and after failures.
//!
//! [`check`] simulates each failure scenario once for all expectations, smallest first, so a broken
//! expectation comes with its shortest scenario.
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

use serde::Serialize;
use std::fmt::{self, Display, Formatter};

/// The failures under which an expectation must hold. It must always hold at rest, too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Failures {
    /// Up to so many cluster nodes or remote nodes are lost at once.
    Nodes(usize),
    /// All nodes with the same value of this node attribute are lost at once.
    Domain(String),
}

/// Something that must hold.
///
/// A resource is a primitive, group, clone or bundle. It *runs* if each of its primitives has an active
/// instance and, if it is promotable, a promoted one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Expectation {
    #[serde(flatten)]
    claim: Claim,
    failures: Failures,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum Claim {
    Survives { resource: String },
    Together { resources: [String; 2] },
    Apart { resources: [String; 2] },
    RunsOn { resource: String, nodes: Vec<String> },
    RestartsOnly { resources: Vec<String> },
}

impl Expectation {
    /// The resource runs, and runs again after each of these failures.
    pub fn survives(resource: &str, failures: Failures) -> Expectation {
        Expectation { claim: Claim::Survives { resource: resource.to_owned() }, failures }
    }

    /// Whenever both run, the one with fewer nodes is only on nodes of the other. Of a promotable clone
    /// the promoted instances count. Checked under any one node failure.
    pub fn together(first: &str, second: &str) -> Expectation {
        let resources = [first.to_owned(), second.to_owned()];
        Expectation { claim: Claim::Together { resources }, failures: Failures::Nodes(1) }
    }

    /// The two never share a node. Of a promotable clone the promoted instances count. Checked under any
    /// one node failure.
    pub fn apart(first: &str, second: &str) -> Expectation {
        let resources = [first.to_owned(), second.to_owned()];
        Expectation { claim: Claim::Apart { resources }, failures: Failures::Nodes(1) }
    }

    /// The resource runs at rest, and no instance is on another node than these. Checked without
    /// failures.
    pub fn runs_on(resource: &str, nodes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let (resource, nodes) = (resource.to_owned(), nodes.into_iter().map(Into::into).collect());
        Expectation { claim: Claim::RunsOn { resource, nodes }, failures: Failures::Nodes(0) }
    }

    /// The configuration change [interrupts](crate::forecast::ChangeKind::interrupts) nothing but these
    /// resources and their members. Failures play no part.
    pub fn restarts_only(resources: impl IntoIterator<Item = impl Into<String>>) -> Expectation {
        let resources = resources.into_iter().map(Into::into).collect();
        Expectation { claim: Claim::RestartsOnly { resources }, failures: Failures::Nodes(0) }
    }

    /// Checks it under these failures instead.
    #[must_use]
    pub fn under(self, failures: Failures) -> Expectation {
        Expectation { failures, ..self }
    }
}

/// The result for one expectation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Checked {
    /// What was checked.
    pub expectation: Expectation,
    /// What came of it.
    #[serde(flatten)]
    pub status: Status,
}

/// Whether an expectation holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "status", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Status {
    /// It holds.
    Holds {
        /// The states in which it was checked, including the one at rest.
        scenarios: usize,
    },
    /// It does not hold.
    Broken {
        /// The fewest failures that break it; empty if it takes none.
        scenario: Vec<Fault>,
        /// What is the case instead.
        observed: String,
        /// The deciding reason, as a sentence.
        reason: Option<String>,
    },
    /// Nothing was checked against it, which is an error.
    Unchecked {
        /// Why not, such as an unknown name.
        cause: String,
    },
    /// It is about a configuration change, and the forecast has none.
    NoChange,
}

impl Checked {
    /// False if it is broken or unchecked.
    pub fn holds(&self) -> bool {
        matches!(self.status, Status::Holds { .. } | Status::NoChange)
    }
}

impl Display for Failures {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Failures::Nodes(0) => f.write_str("no failure"),
            Failures::Nodes(1) => f.write_str("any 1 node failure"),
            Failures::Nodes(count) => write!(f, "any {count} node failures"),
            Failures::Domain(attribute) => write!(f, "the loss of any {attribute}"),
        }
    }
}

impl Display for Expectation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let at_rest = self.failures == Failures::Nodes(0);
        match &self.claim {
            Claim::Survives { resource } if at_rest => return write!(f, "{resource} runs"),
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
            Status::Unchecked { cause } => write!(f, "not checked: {expectation}\n  {cause}"),
            Status::NoChange => write!(f, "skipped: {expectation} (no change to check)"),
            Status::Broken { scenario, observed, reason } => {
                write!(f, "broken: {expectation}\n  ")?;
                let faults: Vec<String> = scenario.iter().map(Fault::to_string).collect();
                match faults.as_slice() {
                    [] => {}
                    [one] => write!(f, "when {one} fails, ")?,
                    several => write!(f, "when {} fail, ", several.join(" and "))?,
                }
                f.write_str(observed)?;
                reason.iter().try_for_each(|reason| write!(f, "\n  {reason}"))
            }
        }
    }
}
