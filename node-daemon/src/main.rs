//! Understudy's daemon and CLI tools.
//!
//! This is a multi-call binary: under its own name it takes subcommands, and through a link named after a Pacemaker or
//! corosync tool (`crm_simulate`) it acts as that tool.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use cluster_cli::Program;
use cluster_configuration::program;
use cluster_subsystems::cib::{CibFiles, LoadError};
use cluster_subsystems::messaging::calls;
use cluster_tools::internal as tools;
use node_daemon::{remote, supervisor};
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT};

#[cfg(test)]
mod reference;

#[derive(Parser)]
#[command(name = "node-daemon", version, about = "Understudy: a high-availability cluster stack")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Tool(cluster_cli::Command),
    /// Run this host as a cluster node
    Run(supervisor::RunCommand),
    /// Run this host as a Pacemaker Remote node
    Remote(remote::RemoteArguments),
}

/// The line of `subsystem` alone: a node starts eight, and defining all other commands would delay each.
#[derive(Parser)]
struct SubsystemCli {
    #[command(flatten)]
    arguments: supervisor::SubsystemArguments,
}

/// Scripts run these in loops, and defining all other commands would delay each run.
#[derive(Parser)]
struct OfflineCli {
    #[command(subcommand)]
    command: understudy_policy::Command,
}

const PROGRAM: Program<LoadError> = Program {
    command: Cli::command,
    links,
    daemons: tools::daemons,
    run_tool: cluster_tools::run,
    read_versions: CibFiles::versions,
    call: calls::SUBCOMMAND,
};

/// Every name but its own under which this program is a command, with the options of those that have them from `clap`.
fn links() -> Vec<cluster_cli::Link> {
    let mut links = tools::links();
    links.extend(remote::LINK_NAMES.map(|name| (name, Some(remote::command()))));
    links
}

fn parse(args: &[OsString]) -> Cli {
    let subcommand = args.get(1).and_then(|word| word.to_str());
    let parsed = if subcommand.is_some_and(understudy_policy::Command::has_subcommand) {
        OfflineCli::try_parse_from(args).map(|offline| Cli {
            command: Command::Tool(cluster_cli::Command::Offline(offline.command)),
        })
    } else {
        Cli::try_parse_from(args)
    };
    parsed.unwrap_or_else(|_| parse_with_help(args))
}

/// Slower, because it rewrites usage and help for the name by which the binary was called.
fn parse_with_help(args: &[OsString]) -> Cli {
    let matches = cluster_cli::named(Cli::command(), program::name()).try_get_matches_from(args);
    matches.and_then(|matches| Cli::from_arg_matches(&matches)).unwrap_or_else(|error| {
        if error.use_stderr() && args.get(1).is_some_and(|word| word == "status" || word == "drill")
        {
            let _ = error.print();
            std::process::exit(cluster_cli::STATUS_USAGE.into());
        }
        with_nested_command(error, args).exit()
    })
}

/// Suggests `resource move` for `move`.
fn with_nested_command(mut error: clap::Error, args: &[OsString]) -> clap::Error {
    let (cli, word) = (Cli::command(), args.get(1).cloned().unwrap_or_default());
    let parent = cli.get_subcommands().find(|it| it.find_subcommand(&word).is_some());
    if let Some(parent) = parent.filter(|_| cli.find_subcommand(&word).is_none()) {
        let command = format!("{} {}", parent.get_name(), word.display());
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::String(command));
    }
    error
}

fn main() -> ExitCode {
    // `nohup` and a shell's background jobs ignore these on purpose. A daemon installs handlers of its own.
    lrm::driver::reset_signals(&[SIGHUP, SIGINT, SIGQUIT]);
    let args: Vec<OsString> = std::env::args_os().collect();
    let name = args.first().map(Path::new).and_then(Path::file_name).and_then(|n| n.to_str());
    // Processes of a node have the names of classic daemons, some of which are tools, too.
    let is_node = args.get(1).is_some_and(|word| word == "run" || word == "subsystem");
    let name = name.filter(|_| !is_node);
    if let Some(code) = name.and_then(|name| cluster_tools::run(name, &args)) {
        return code;
    }
    match name {
        Some("crm_simulate") => tools::crm_simulate(args),
        Some(name) if remote::LINK_NAMES.contains(&name) => remote::main_as_daemon(&args),
        _ if is_node && args[1] == "subsystem" => {
            supervisor::run_subsystem(&SubsystemCli::parse_from(&args[1..]).arguments)
        }
        _ if args.get(1).is_some_and(|word| word == cluster_postgresql::SUBCOMMAND) => {
            cluster_postgresql::main(&args[2..])
        }
        _ => {
            cluster_cli::run_hidden(&PROGRAM, &args).unwrap_or_else(|| match parse(&args).command {
                Command::Tool(command) => command.run(&PROGRAM),
                Command::Run(command) => supervisor::run_command(&command),
                Command::Remote(arguments) => remote::run(&arguments),
            })
        }
    }
}
