//! Tests of the `understudy-policy` binary.

mod agents;
mod commands;
mod dependencies;
mod history;
mod inputs;
mod layouts;
mod target;
