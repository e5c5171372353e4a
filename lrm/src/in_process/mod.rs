//! Resource agents that are Rust types. `cluster-node` exports the supported items.
#![expect(clippy::disallowed_methods, reason = "a driver, with threads and a clock")]

mod resource;
mod workers;

pub use resource::{Activity, Context, Failure, Resource};
pub use workers::{Factories, Instance, Workers, call, panic_reason};

use crate::outcome::{ExecStatus, OcfExit, Outcome};

/// The parameter with the [fencing token](Context::fencing_token). A meta attribute is not part of the digest.
pub const FENCING_TOKEN: &str = "CRM_meta_fencing_token";
/// In characters.
const MAX_REASON: usize = 1000;

/// The outcome of a failed operation. The reason is cut to one short line.
pub fn failure(reason: &str) -> Outcome {
    let line = reason.chars().map(|c| if c.is_control() { ' ' } else { c }).take(MAX_REASON);
    Outcome::new(OcfExit::Error, ExecStatus::Done, line.collect::<String>())
}
