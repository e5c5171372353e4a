//! `watchdog`: turns watchdog fencing on and off.

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use cluster_admin::watchdog;
use cluster_admin::watchdog::Choices;
use cluster_configuration::directories::local_state;
use cluster_configuration::sbd::parse_timeout;

use crate::pipeline::Common;

/// The command line of `watchdog`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Args)]
struct Confirmed {
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Arm the watchdog of every node, and rely on it when no fence device answers
    On {
        /// The device on every node [default: the present one, or /dev/watchdog]
        #[arg(long, value_name = "PATH")]
        device: Option<String>,
        /// Load the kernel's software watchdog on nodes that lack the device
        #[arg(long)]
        softdog: bool,
        /// Whole seconds; the others wait twice as long [default: the present one or 10s, or more if corosync.conf needs it]
        #[arg(long, value_name = "DURATION", value_parser = parse_timeout)]
        watchdog_timeout: Option<Duration>,
        #[command(flatten)]
        confirmed: Confirmed,
    },
    /// Stop relying on the watchdogs, and disarm them
    Off(Confirmed),
}

/// Runs a subcommand.
pub fn run(arguments: &Arguments) -> ExitCode {
    let question = |yes: bool, state| (!yes).then(|| format!("Turn watchdog fencing {state}?"));
    match &arguments.command {
        Command::On { device, softdog, watchdog_timeout, confirmed: Confirmed { yes, common } } => {
            let mut choices = Choices::default();
            (choices.device, choices.softdog, choices.timeout) =
                (device.clone(), *softdog, *watchdog_timeout);
            common.run("watchdog on", question(*yes, "on"), |options, events| {
                watchdog::on(&choices, &local_state(), options, events)
            })
        }
        Command::Off(Confirmed { yes, common }) => {
            common.run("watchdog off", question(*yes, "off"), |options, events| {
                watchdog::off(&local_state(), options, events)
            })
        }
    }
}
