//! `force-start`: starts a managed systemd unit while the cluster is down.

use std::process::ExitCode;

use anstream::println;
use clap::Args;
use cluster_configuration::program;

use crate::commands::force_start::force_start;

/// Options of `force-start`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// The unit, such as nginx. First check that it is stopped on all other nodes
    unit: String,
}

/// Runs the command.
pub fn run(arguments: &Arguments) -> ExitCode {
    match force_start(&arguments.unit) {
        Ok(unit) => {
            println!(
                "Started {unit} outside the cluster, which takes it over when this node joins."
            );
            println!(
                "Later, start all nodes at the same time: a node without quorum would stop it."
            );
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{} force-start: {error}", program::name());
            ExitCode::FAILURE
        }
    }
}
