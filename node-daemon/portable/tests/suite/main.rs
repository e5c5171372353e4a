//! Tests of the `understudy-policy` binary.

mod agents;
mod commands;
mod history;
mod inputs;
mod layouts;
mod target;
