//! The TOML form of a configuration.

mod difference;
mod parse;
mod print;

pub use difference::{Difference, DifferenceKind};
pub use parse::Positions;
