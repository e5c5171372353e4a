//! The differential test: plays one history on Understudy and on Pacemaker, and compares them after each step.

mod tables;

mod generate;

mod facts;

mod evidence;
mod lists;
mod schedulers;

mod compare;

mod shrink;

pub use compare::{Comparison, Difference, compare};
pub use generate::generate;
pub use lists::{Entry, INTENDED};
pub use schedulers::disagreements;
pub use shrink::shrink;

#[cfg(test)]
mod tests;
