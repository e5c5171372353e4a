//! Cluster policy as code: [`verify()`] a configuration without a cluster, [`plan()`] what it would do to one, and
//! [apply](Plan::apply) it as one change. The commands of the same names print these results.
//!
//! ```
//! use cib_model::DateTime;
//! use cluster_policy::{Context, Policy, plan, verify};
//!
//! let file = r#"
//!     nodes = ["anna", "bert", "cleo"]
//!     resource.power = { agent = "stonith:fence_dummy", monitor = "60s" }
//!     resource.web = { agent = "systemd:nginx", monitor = "10s", prefers = { bert = 10 } }
//!     expect = [{ survives = "web" }]
//! "#;
//! let context = Context::at(DateTime::from_epoch(1_790_000_000, 0));
//! let policy = Policy::parse(file.as_bytes())?;
//! assert!(verify(&policy, &context)?.passes());
//!
//! let changed = Policy::parse(file.replace("bert = 10", "cleo = 10").as_bytes())?;
//! let plan = plan(&changed, &policy.at_rest(&context)?, &context)?;
//! assert_eq!(plan.forecast.unwrap().changes[0].to_string(), "move web from bert to cleo");
//! # Ok::<(), cluster_policy::Error>(())
//! ```

#![forbid(unsafe_code)]

mod apply;
mod checks;
mod context;
mod error;
mod outcome;
mod plan;
mod policy;
mod verify;

pub use apply::Store;
pub use context::Context;
pub use error::Error;
pub use outcome::{Applied, Outcome};
pub use plan::{Plan, Stranded, plan};
pub use policy::{Policy, is_xml};
pub use verify::{Finding, Verification, verify};

// Crates whose types appear in public signatures.
pub use {cib_model, cluster_client, policy_engine};
