//! Integration tests that share one executable, which builds and runs faster than several.

mod apply;
mod dependencies;
mod recorded;
mod verdicts;
mod verify;
