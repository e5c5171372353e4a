//! `resource`: starts, stops, restarts and moves resources, and clears their constraints and failures.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use crate::commands::resource::{cleanup, clear, relocate, restart, start, stop};
use crate::pipeline::Common;

/// The command line of `resource`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Args)]
struct Target {
    /// A primitive, group, clone or bundle
    resource: String,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start a resource that was stopped
    Start(Target),
    /// Stop a resource and all that depends on it, until it is started again
    Stop(Target),
    /// Stop a resource and all that depends on it, and start them again
    Restart {
        #[command(flatten)]
        target: Target,
        /// Of a clone or bundle, restart only the instances on this node
        #[arg(long)]
        node: Option<String>,
    },
    /// Move a resource, or switch the primary of a promotable one, without leaving a constraint
    Move {
        #[command(flatten)]
        target: Target,
        /// The destination [default: the best other node]
        node: Option<String>,
        /// Keep a constraint that prefers the destination, until `resource clear`
        #[arg(long)]
        pin: bool,
        /// Do it even if that stops commits, or ends logical replication
        #[arg(long)]
        force: bool,
    },
    /// Remove the constraints that moves and bans have left on a resource
    Clear {
        #[command(flatten)]
        target: Target,
        /// Remove only the constraints that name this node
        #[arg(long)]
        node: Option<String>,
    },
    /// Forget the failures of a resource, so that the cluster tries again
    Cleanup {
        /// A primitive, group, clone or bundle [default: all]
        resource: Option<String>,
        /// Only on this node
        #[arg(long)]
        node: Option<String>,
        /// Also probe resources that have not failed, such as one that was started by hand
        #[arg(long)]
        refresh: bool,
        #[command(flatten)]
        common: Common,
    },
}

/// Runs a subcommand.
pub fn run(arguments: &Arguments) -> ExitCode {
    match &arguments.command {
        Command::Start(Target { resource, common }) => {
            common.run("resource start", None, |options, events| start(resource, options, events))
        }
        Command::Stop(Target { resource, common }) => {
            common.run("resource stop", None, |options, events| stop(resource, options, events))
        }
        Command::Restart { target: Target { resource, common }, node } => {
            common.run("resource restart", None, |options, events| {
                restart(resource, node.as_deref(), options, events)
            })
        }
        Command::Move { target: Target { resource, common }, node, pin, force } => {
            common.run("resource move", None, |options, events| {
                relocate(resource, node.as_deref(), *pin, *force, options, events)
            })
        }
        Command::Clear { target: Target { resource, common }, node } => {
            common.run("resource clear", None, |options, events| {
                clear(resource, node.as_deref(), options, events)
            })
        }
        Command::Cleanup { resource, node, refresh, common } => {
            common.run("resource cleanup", None, |options, events| {
                cleanup(resource.as_deref(), node.as_deref(), *refresh, options, events)
            })
        }
    }
}
