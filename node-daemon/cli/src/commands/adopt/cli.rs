//! `adopt` and `release`: replace corosync and Pacemaker with Understudy, or the reverse, while the resources run.

use std::process::ExitCode;

use clap::Args;
use cluster_configuration::command_name;
use understudy_policy::change::{ChangeArguments, Output};

use crate::commands::adopt;
use crate::commands::adopt::{Error, Event, Options, Outcome};

/// Options of both commands.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    #[command(flatten)]
    change: ChangeArguments,
}

/// Runs `adopt`.
pub fn adopt(arguments: &Arguments) -> ExitCode {
    run(command_name!("adopt"), arguments, adopt::adopt)
}

/// Runs `release`.
pub fn release(arguments: &Arguments) -> ExitCode {
    run(command_name!("release"), arguments, adopt::release)
}

fn run(
    command: &str,
    arguments: &Arguments,
    migrate: impl FnOnce(&Options, &mut dyn FnMut(Event)) -> Result<Outcome, Error>,
) -> ExitCode {
    arguments.change.run(command, |out| {
        let options = Options { dry_run: out.is_dry_run() };
        match migrate(&options, &mut |event| print_event(event, out))? {
            Outcome::AlreadyRuns(stack) => {
                out.result(format!("{stack} already runs on all nodes."));
                return Ok(());
            }
            Outcome::Ready(stack) => {
                out.result(format!("They are ready for {stack}. Nothing was changed."))
            }
            Outcome::Resumable(stack) => out.result(format!(
                "It would be finished with {stack} on all nodes. Nothing was changed."
            )),
            Outcome::Migrated => {}
        }
        out.change();
        Ok(())
    })
}

fn print_event(event: Event, out: &mut Output) {
    if matches!(event, Event::EnteringMaintenance | Event::Stopping(_) | Event::Starting(_)) {
        out.change();
    }
    let text = match event {
        Event::Warning { nodes, text } if nodes.is_empty() => format!("Note: {text}"),
        Event::Warning { nodes, text } => format!("Note ({}): {text}", nodes.join(", ")),
        Event::Resuming => "An earlier move was interrupted.".to_owned(),
        Event::Found { stack, nodes, resources } => {
            format!("{nodes} nodes run {stack}, with {resources} resources.")
        }
        Event::EnteringMaintenance => "Turning maintenance mode on.".to_owned(),
        Event::Stopping(stack) => format!("Stopping {stack} on all nodes."),
        Event::Starting(stack) => format!("Starting {stack} on all nodes."),
        Event::WaitingUntil(condition) => format!("Waiting until {condition}."),
        Event::RollingBack { stack, reason } => format!("{reason}\nGoing back to {stack}."),
        Event::Managed { stack, resources } => {
            return out.result(format!("{stack} now manages all {resources} resources."));
        }
    };
    out.line(text);
}
