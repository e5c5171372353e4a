//! Text formats that all cluster components must produce identically: [escaped](escape) XML, and the [`digest`]s of
//! operation parameters.
//!
//! The executor records a digest of the parameters that an operation ran with, and the scheduler compares it with the
//! digest of the configured parameters. If they differ, the resource restarts.
//!
//! ```
//! use cib_text::digest::parameter_digest;
//! use cib_text::escape::{Place, escape};
//!
//! assert_eq!(escape("a < b", Place::Content), "a &lt; b");
//! assert_eq!(parameter_digest([("p", "second")]), "43f6c11aa02820a66584d88ce6d91e08");
//! ```

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod escape;

pub mod digest;
pub mod rust;

#[doc(hidden)]
pub mod health_check;
#[doc(hidden)]
pub mod mounts;
#[doc(hidden)]
pub mod pacemaker;
#[doc(hidden)]
pub mod secret;

/// The primitive of a clone instance: `db` for `db:1`. Any other id is returned as it is.
pub fn without_number(id: &str) -> &str {
    match id.rsplit_once(':') {
        Some((base, n)) if !n.is_empty() && n.bytes().all(|b| b.is_ascii_digit()) => base,
        _ => id,
    }
}
