//! The daemon as real processes. These suites share one binary, because linking is slow.

mod bed;

mod arbiter;
mod programs;
mod remote;
mod ring;
mod watchdog;
mod watchdog_command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_node-daemon");
