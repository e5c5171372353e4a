//! `force-start`: starts a managed systemd unit while the cluster is down.

use std::process::ExitCode;

use clap::Args;
use cluster_configuration::command_name;
use understudy_policy::change::ChangeArguments;

use crate::commands::force_start::{force_start, stopped_unit};

/// Options of `force-start`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// The unit, such as nginx. First check that it is stopped on all other nodes
    unit: String,
    #[command(flatten)]
    change: ChangeArguments,
}

/// Runs the command.
pub fn run(arguments: &Arguments) -> ExitCode {
    arguments.change.run(command_name!("force-start"), |out| {
        match stopped_unit(&arguments.unit)? {
            None => out.result(format!("{} already runs. Nothing was changed.", arguments.unit)),
            Some(unit) if out.change() => {
                force_start(&unit)?;
                out.result(format!(
                    "Started {unit} outside the cluster, which takes it over when this node joins."
                ));
                out.line(
                    "Later, start all nodes at the same time: a node without quorum would stop it.",
                );
            }
            Some(unit) => out.result(format!("Would start {unit} outside the cluster.")),
        }
        Ok(())
    })
}
