//! Tests of the `understudy-policy` binary.

mod commands;
mod dependencies;
mod history;
mod inputs;
