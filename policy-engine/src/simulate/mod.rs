//! Offline simulation, as in `crm_simulate`: injects events, runs the scheduler, and executes the transition on a copy
//! of the CIB.

mod agents;
pub(crate) mod attributes;
pub(crate) mod damage;
mod execute;
pub(crate) mod faults;
mod healing;
mod inject;
pub(crate) mod membership;
mod opspec;
mod places;
mod report;
mod rounds;
mod signature;
mod story;
mod unmatched;
mod upkeep;
mod working;

pub use crate::report::modification::{Modification, NodeChange, TicketChange};
pub use crate::report::step::Step;
pub(crate) use execute::execute;
pub use inject::Injections;
pub(crate) use opspec::OperationSpec;
pub use places::{Overload, Place, Places};
pub use report::{Artifacts, End, Request, RunData, SimulationReport, replay, run};
pub(crate) use rounds::{Run, Turn, read};
pub use story::{Bounds, Ending, Event, Round};
pub(crate) use story::{Simulation, play};
pub use unmatched::unmatched_operations;
pub(crate) use working::Working;
pub use working::WorkingError;
