//! `alert`: tests the configured alerts.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use crate::pipeline::Common;

/// The command line of `alert`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Send a test from each node to every recipient, and report the deliveries that fail
    Test(Common),
}

/// Runs a subcommand.
pub fn run(arguments: &Arguments) -> ExitCode {
    let Command::Test(common) = &arguments.command;
    common.run("alert test", None, crate::commands::alert::test)
}
