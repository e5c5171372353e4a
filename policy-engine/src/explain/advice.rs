//! Warnings about configuration that is valid but probably will not work as intended.
//!
//! The messages of a [`Plan`](crate::Plan) report configuration that the scheduler cannot use. [`advise`] reports
//! configuration that it can use, but with a surprising effect. It returns the subset of [`lint`](crate::lint) findings
//! that have a [`Topic`].
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::explain::advice::{Topic, advise};
//!
//! let cib = Document::parse(r#"<cib><configuration><crm_config/>
//!   <nodes><node id="1" uname="alpha"/></nodes>
//!   <resources>
//!     <primitive id="fence" class="stonith" type="fence_dummy"/>
//!     <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
//!   </resources>
//!   <constraints><rsc_location id="nowhere" rsc="web" node="alpha" score="-INFINITY"/></constraints>
//! </configuration></cib>"#)?;
//! let advice = advise(&cib, DateTime::from_epoch(1_790_000_000, 0), &Default::default(), &|_, _| None);
//! let place = advice.iter().find(|advice| advice.topic == Topic::Placement).unwrap();
//! assert_eq!(place.text, "web can run on no node, even if all are up: location of web [nowhere]");
//! # Ok::<(), cib_model::ParseError>(())
//! ```

use super::checks::{self, Code};
use crate::model::assumptions::Assumptions;
use cib_model::{DateTime, Document};

/// A warning about configuration that is valid but probably will not work as intended.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Advice {
    /// The category of the problem.
    pub topic: Topic,
    /// The id of the configuration element at fault, if there is exactly one.
    pub element: Option<String>,
    /// A description of the problem.
    pub text: String,
}

/// The category of a piece of [`Advice`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// A resource that no node can run.
    Placement,
    /// A constraint that never has an effect, or contradicts another one.
    Constraint,
    /// Ordering constraints that form a dependency cycle.
    Order,
    /// Nodes that no other node can fence.
    Fencing,
    /// An operation timeout that is shorter than the agent's metadata advises.
    Timeout,
    /// An option or meta-attribute that is set under a deprecated name.
    Name,
}

impl Topic {
    /// The topic for a lint finding code; `None` if [`advise`] does not report that code.
    pub fn of(code: Code) -> Option<Topic> {
        Some(match code {
            Code::NoNode => Topic::Placement,
            Code::IneffectiveConstraint | Code::Contradiction | Code::UnknownNode => {
                Topic::Constraint
            }
            Code::DependencyCycle => Topic::Order,
            Code::UnfenceableNode | Code::WrongFenceTarget | Code::FenceRace | Code::PowerLoss => {
                Topic::Fencing
            }
            Code::ShortTimeout => Topic::Timeout,
            Code::FormerName => Topic::Name,
            _ => return None,
        })
    }
}

/// Returns all advice for a CIB of the current schema.
///
/// `advised` returns the minimum timeout in milliseconds that an agent (such as `ocf:heartbeat:IPaddr2`) advises for an
/// operation (such as `monitor`), or `None` if it is unknown.
pub fn advise(
    document: &Document,
    now: DateTime,
    assumptions: &Assumptions,
    advised: &dyn Fn(&str, &str) -> Option<u64>,
) -> Vec<Advice> {
    let findings = checks::with_topic(document, now, assumptions, advised).into_iter();
    let advice = findings.filter_map(|finding| {
        let topic = Topic::of(finding.code)?;
        Some(Advice { topic, element: finding.element, text: finding.message })
    });
    advice.collect()
}
