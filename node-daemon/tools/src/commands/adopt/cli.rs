//! `adopt` and `release`: replace corosync and Pacemaker with Understudy, or the reverse, while the resources run.

use std::process::ExitCode;

use anstream::println;
use clap::Args;

use crate::commands::adopt;
use crate::commands::adopt::{Error, Event, Options, Outcome};

/// Options of both commands.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Only check whether all nodes are ready, and say what would be done
    #[arg(long)]
    dry_run: bool,
}

/// Runs `adopt`.
pub fn adopt(&Arguments { dry_run }: &Arguments) -> ExitCode {
    print_result("adopt", adopt::adopt(&Options { dry_run }, &mut print_event))
}

/// Runs `release`.
pub fn release(&Arguments { dry_run }: &Arguments) -> ExitCode {
    print_result("release", adopt::release(&Options { dry_run }, &mut print_event))
}

fn print_event(event: Event) {
    match event {
        Event::Warning { nodes, text } if nodes.is_empty() => println!("Note: {text}"),
        Event::Warning { nodes, text } => println!("Note ({}): {text}", nodes.join(", ")),
        Event::Resuming => println!("An earlier move was interrupted."),
        Event::Found { stack, nodes, resources } => {
            println!("{nodes} nodes run {stack}, with {resources} resources.")
        }
        Event::EnteringMaintenance => println!("Turning maintenance mode on."),
        Event::Stopping(stack) => println!("Stopping {stack} on all nodes."),
        Event::Starting(stack) => println!("Starting {stack} on all nodes."),
        Event::WaitingUntil(condition) => println!("Waiting until {condition}."),
        Event::RollingBack { stack, reason } => println!("{reason}\nGoing back to {stack}."),
        Event::Managed { stack, resources } => {
            println!("{stack} now manages all {resources} resources.")
        }
    }
}

fn print_result(command: &str, result: Result<Outcome, Error>) -> ExitCode {
    match result {
        Ok(Outcome::AlreadyRuns(stack)) => println!("{stack} already runs on all nodes."),
        Ok(Outcome::Ready(stack)) => println!("They are ready for {stack}. Nothing was changed."),
        Ok(Outcome::Resumable(stack)) => {
            println!("It would be finished with {stack} on all nodes. Nothing was changed.")
        }
        Ok(Outcome::Migrated) => {}
        Err(error) => {
            eprintln!("{} {command}: {error}", cluster_configuration::program::name());
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}
