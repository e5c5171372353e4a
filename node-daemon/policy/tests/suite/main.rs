//! Integration tests that share one executable, which builds and runs faster than several.

mod agent_state;
mod apply;
mod attributes;
mod cluster;
mod history;
mod impacts;
mod installed;
mod json;
mod recorded;
mod secrets;
mod simulation;
mod stages;
mod verdicts;
mod verify;
