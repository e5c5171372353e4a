//! What is valid in a configuration, and will not work as it is meant.
//!
//! The messages of a [`Plan`](crate::Plan) tell what cannot be used of a configuration. [`advise`] tells what can be
//! used and has another effect than whoever wrote it will expect. It is the part of [`lint`](crate::lint)
//! that has a [`Topic`].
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
//! let advice = advise(&cib, DateTime::from_epoch(1_790_000_000, 0), &|_, _| None);
//! let place = advice.iter().find(|advice| advice.topic == Topic::Placement).unwrap();
//! assert_eq!(place.text, "web can run on no node, even if all are up: location of web [nowhere]");
//! # Ok::<(), cib_model::ParseError>(())
//! ```

use super::checks::{self, Code};
use cib_model::{DateTime, Document};

/// Something that will not work as it is meant.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Advice {
    /// What it is about.
    pub topic: Topic,
    /// Id of the element, if it is a single one.
    pub element: Option<String>,
    /// What is wrong with it.
    pub text: String,
}

/// What advice is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// A resource that no node can run.
    Placement,
    /// A constraint that never has an effect, or contradicts another one.
    Constraint,
    /// Orderings that form a circle.
    Order,
    /// Nodes that nobody can fence.
    Fencing,
    /// An operation that gets less time than its agent asks for.
    Timeout,
    /// Something that has another name by now.
    Name,
}

impl Topic {
    /// The topic of a kind of finding, if it has one.
    pub fn of(code: Code) -> Option<Topic> {
        Some(match code {
            Code::NoNode => Topic::Placement,
            Code::IneffectiveConstraint | Code::Contradiction | Code::UnknownNode => {
                Topic::Constraint
            }
            Code::DependencyCycle => Topic::Order,
            Code::UnfenceableNode => Topic::Fencing,
            Code::ShortTimeout => Topic::Timeout,
            Code::FormerName => Topic::Name,
            _ => return None,
        })
    }
}

/// Looks for everything of that kind in a CIB of the current schema.
///
/// `advised` gives the least time in ms that an agent, such as `ocf:heartbeat:IPaddr2`, asks for an operation, such as
/// `monitor`; none if that is not known.
pub fn advise(
    document: &Document,
    now: DateTime,
    advised: &dyn Fn(&str, &str) -> Option<u64>,
) -> Vec<Advice> {
    let findings = checks::with_topic(document, now, advised).into_iter();
    let advice = findings.filter_map(|finding| {
        let topic = Topic::of(finding.code)?;
        Some(Advice { topic, element: finding.element, text: finding.message })
    });
    advice.collect()
}
