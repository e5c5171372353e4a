//! Faults in mid-operation, as data for both the simulated cluster and real processes.
//!
//! To play a [`History`], form a cluster of [`History::nodes`] nodes with a fence device and [`OPTIONS`], assign the
//! roles with [`Names::new`], and execute [`History::steps`].

mod enumerate;
mod history;
mod layout;
mod layouts;
mod steps;
mod xml;

pub use enumerate::{REGRESSIONS, is_shared_with_pacemaker};
pub use history::{Fault, Held, History, Operation, Role};
pub use layout::{Guest, Layout, Service};
pub use layouts::LAYOUTS;
pub use steps::{Names, OPTIONS, Step};
