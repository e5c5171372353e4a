//! `cluster`: stops or starts all nodes.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use cluster_configuration::directories::local_state;

use super::start::start;
use super::stop::stop;
use crate::pipeline::Common;

/// The command line of `cluster`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Stop all resources, and then all nodes. The resources stay stopped until `cluster start`
    Stop {
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
        /// corosync.conf or its directory, if the node on this host is stopped
        #[arg(long, value_name = "PATH", default_value = crate::setup::DEFAULT_DIRECTORY)]
        config: PathBuf,
        #[command(flatten)]
        common: Common,
    },
    /// Start all nodes, with ssh where none runs, wait for them, and then start the resources
    Start(Common),
}

/// Runs a subcommand.
pub fn run(arguments: &Arguments) -> ExitCode {
    let state = &local_state();
    match &arguments.command {
        Command::Stop { yes, config, common } => {
            let question = (!yes).then(|| "Stop all resources and all nodes?".to_owned());
            common.run("cluster stop", question, |options, events| {
                stop(state, config, options, events)
            })
        }
        Command::Start(common) => {
            common.run("cluster start", None, |options, events| start(state, options, events))
        }
    }
}
