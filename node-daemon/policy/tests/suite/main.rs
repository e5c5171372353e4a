//! Integration tests that share one executable, which builds and runs faster than several.

mod agent_state;
mod apply;
mod cluster;
mod history;
mod installed;
mod recorded;
mod secrets;
mod stages;
mod verdicts;
mod verify;
