//! `self-healing`: chooses how the cluster handles failed resources.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use crate::pipeline::Common;

/// The command line of `self-healing`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Retry failed resources, move them after three failures or off a dead link, and use units' own timeouts
    On(Common),
    /// Handle failures as Pacemaker does: a resource that has failed on all nodes waits for a cleanup
    Off(Common),
}

/// Runs a subcommand.
pub fn run(arguments: &Arguments) -> ExitCode {
    let (command, on, common) = match &arguments.command {
        Command::On(common) => ("self-healing on", true, common),
        Command::Off(common) => ("self-healing off", false, common),
    };
    common.run(command, None, |options, events| {
        crate::commands::self_healing::set(on, options, events)
    })
}
