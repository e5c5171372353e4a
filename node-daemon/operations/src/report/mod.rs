//! Reports for troubleshooting.

mod archive;
mod read;

pub use self::read::{Input, Report, open};
