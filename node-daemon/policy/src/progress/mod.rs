//! Follows a running cluster after a change: what is still pending, and what has happened besides the forecast.

mod account;
mod pending;
mod wait;

pub use account::{Account, Unannounced};
pub use pending::{Pending, in_flight, scheduled, summary};
pub use wait::{follow, poll};
