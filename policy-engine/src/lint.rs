//! Finds configuration mistakes that schema validation does not catch.
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::lint::{Assumptions, Code, NoAgents, lint};
//!
//! let cib = Document::parse(r#"<cib><configuration>
//!   <crm_config><cluster_property_set id="options">
//!     <nvpair id="quorum" name="no-qourum-policy" value="freeze"/>
//!   </cluster_property_set></crm_config>
//!   <nodes><node id="1" uname="alpha"/></nodes>
//!   <resources><primitive id="fence" class="stonith" type="fence_dummy"/></resources>
//!   <constraints/>
//! </configuration></cib>"#)?;
//! let findings = lint(&cib, DateTime::from_epoch(1_790_000_000, 0), &Assumptions::default(), &NoAgents);
//! assert_eq!((findings[0].code, &*findings[0].subject), (Code::UnknownOption, "no-qourum-policy"));
//! assert!(findings[0].message.ends_with("did you mean no-quorum-policy?"));
//! # Ok::<(), cib_model::ParseError>(())
//! ```

pub use crate::explain::checks::{
    Agent, AgentLookup, Agents, Code, Finding, NoAgents, Severity, UnknownCode, lint,
};
pub use crate::explain::checks::{Suppression, Urgency, lint_all, lint_for};
pub use crate::model::assumptions::Assumptions;
