//! `maintenance`: suspends and resumes monitoring and recovery.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use cluster_admin::maintenance;

use crate::pipeline::Common;

/// The command line of `maintenance`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Args)]
struct Target {
    /// A node or resource [default: the whole cluster]
    #[arg(value_name = "NODE|RESOURCE")]
    name: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Leave resources as they are: do not monitor, start, stop or recover them
    On(Target),
    /// Manage resources again; for a resource, this also undoes is-managed=false
    Off(Target),
}

/// Runs a subcommand.
pub fn run(arguments: &Arguments) -> ExitCode {
    let (command, on, Target { name, common }) = match &arguments.command {
        Command::On(target) => ("maintenance on", true, target),
        Command::Off(target) => ("maintenance off", false, target),
    };
    common.run(command, None, |options, events| {
        maintenance::set(name.as_deref(), on, options, events)
    })
}
