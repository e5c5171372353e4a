//! Integration tests that share one executable, which builds and runs faster than several.

mod daemons;
mod processes;
mod refusals;
mod wrong_transitions;
