//! Understudy's daemon and CLI tools.
//!
//! This is a multi-call binary: under its own name it takes subcommands, and through a link named after a Pacemaker or
//! corosync tool (`crm_simulate`) it acts as that tool.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use cluster_configuration::program;
use cluster_tools::host::Native;
use cluster_tools::{
    adopt, check, claims, completion, demo, drill, init, install, join, keygen, manual, page, ring,
    rollback, simulate, status, token, why,
};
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
    /// Show the health of the cluster, what needs attention, and how to fix it
    Status(status::Arguments),
    /// Start, stop, restart or move a resource, or clear its constraints or failures
    Resource(cluster_tools::resource::Arguments),
    /// Put a node in standby or back online, fence it, or confirm that it is down
    Node(cluster_tools::node::Arguments),
    /// Suspend or resume monitoring and recovery for the cluster, a node or a resource
    Maintenance(cluster_tools::maintenance::Arguments),
    /// Turn the retries of failed resources on or off
    SelfHealing(cluster_tools::self_healing::Arguments),
    /// Test the alerts
    Alert(cluster_tools::alert::Arguments),
    /// Turn watchdog fencing on or off: a lost node resets itself, so its resources recover without a fence device
    Watchdog(cluster_tools::watchdog::Arguments),
    /// List the installed agents, or show the parameters of one
    Agent(cluster_tools::agent::Arguments),
    #[command(flatten)]
    Offline(understudy_policy::Command),
    /// Check on the nodes whether failover would work and how long it would take, without moving anything
    Drill(drill::Arguments),
    /// List earlier configurations, or plan and apply one of them
    Rollback(rollback::RollbackArguments),
    /// Serve the web UI: health, placement and its reasons, incidents, and simulations
    Page(page::Arguments),
    /// Demonstrate a failover in a three-node cluster on this host
    Demo(demo::Arguments),
    /// Run a resource or fence agent of the demo cluster
    #[command(hide = true)]
    DemoAgent(demo::AgentArguments),
    /// Show membership and links, change votes, or reload corosync.conf
    Ring(ring::Arguments),
    /// List which node may run which resource, or force the release of a claim
    Claims(claims::Arguments),
    /// Start a managed systemd unit on this host while the cluster is down
    ForceStart(cluster_tools::force_start::Arguments),
    /// Run a command on one drained node after the other, such as an upgrade and a reboot
    Roll(cluster_tools::roll::Arguments),
    /// Explain the last incident of a node or resource: cause, timeline and outage
    Why(why::Arguments),
    /// Collect logs, configuration and incident records from all nodes (options of crm_report)
    #[command(disable_help_flag = true)]
    Report {
        /// Options of crm_report; --help lists them
        #[arg(allow_hyphen_values = true, trailing_var_arg = true)]
        options: Vec<OsString>,
    },
    /// Install this binary, its systemd units, links for the Pacemaker and corosync tools, manual pages and completions
    Install(install::Arguments),
    /// Take over a running corosync and Pacemaker cluster; its resources keep running
    Adopt(adopt::Arguments),
    /// Hand the cluster back to corosync and Pacemaker; its resources keep running
    Release(adopt::Arguments),
    /// Create a cluster with this host as its first node, and print join tokens
    Init(init::Arguments),
    /// Add this host to a cluster, with a token from one of its members
    Join(join::Arguments),
    /// Print a token with which another host can join this cluster
    Token(token::Arguments),
    /// Generate the secret key that all nodes share
    Keygen(keygen::Arguments),
    /// Check whether this node can start, and show how to fix it if not
    Check(check::Arguments),
    /// Run the quorum-device server for two-node clusters, or join one as its arbiter
    Arbiter(cluster_tools::arbiter::Arguments),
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

/// Every name but its own under which this program is a command, with the options of those that have them from `clap`.
fn links() -> Vec<install::Link> {
    let mut links = cluster_tools::links();
    links.extend(remote::LINK_NAMES.map(|name| (name, Some(remote::command()))));
    links
}

fn parse(args: &[OsString]) -> Cli {
    let subcommand = args.get(1).and_then(|word| word.to_str());
    let parsed = if subcommand.is_some_and(understudy_policy::Command::has_subcommand) {
        OfflineCli::try_parse_from(args)
            .map(|offline| Cli { command: Command::Offline(offline.command) })
    } else {
        Cli::try_parse_from(args)
    };
    parsed.unwrap_or_else(|_| parse_with_help(args))
}

/// Slower, because it rewrites usage and help for the name by which the binary was called.
fn parse_with_help(args: &[OsString]) -> Cli {
    let matches = manual::named(Cli::command(), program::name()).try_get_matches_from(args);
    matches.and_then(|matches| Cli::from_arg_matches(&matches)).unwrap_or_else(|error| {
        if error.use_stderr() && args.get(1).is_some_and(|word| word == "status" || word == "drill")
        {
            let _ = error.print();
            std::process::exit(status::USAGE.into());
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
        Some("crm_simulate") => simulate::main_as_tool(args),
        Some(name) if remote::LINK_NAMES.contains(&name) => remote::main_as_daemon(&args),
        _ if args
            .get(1)
            .is_some_and(|word| word == cluster_subsystems::messaging::calls::SUBCOMMAND) =>
        {
            cluster_operations::calls::answer::serve(io::stdin().lock(), io::stdout())
                .inspect_err(|error| eprintln!("{error}"))
                .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
        }
        _ if args.get(1).is_some_and(|word| word == cluster_ipc::check::SUBCOMMAND) => {
            drill::check()
        }
        _ if args.get(1).is_some_and(|word| word == cluster_postgresql::SUBCOMMAND) => {
            cluster_postgresql::main(&args[2..])
        }
        _ if args.get(1).is_some_and(|word| word == completion::SUBCOMMAND) => {
            completion::run(Cli::command(), &args[1..])
        }
        _ if is_node && args[1] == "subsystem" => {
            supervisor::run_subsystem(&SubsystemCli::parse_from(&args[1..]).arguments)
        }
        _ => match parse(&args).command {
            Command::Status(arguments) => status::run(&arguments),
            Command::Resource(arguments) => cluster_tools::resource::run(&arguments),
            Command::Node(arguments) => cluster_tools::node::run(&arguments),
            Command::SelfHealing(arguments) => cluster_tools::self_healing::run(&arguments),
            Command::Alert(arguments) => cluster_tools::alert::run(&arguments),
            Command::Watchdog(arguments) => cluster_tools::watchdog::run(&arguments),
            Command::Maintenance(arguments) => cluster_tools::maintenance::run(&arguments),
            Command::Agent(arguments) => cluster_tools::agent::run(&arguments),
            Command::Offline(command) => command.run(&Native),
            Command::Drill(arguments) => drill::run(&arguments),
            Command::Rollback(arguments) => {
                rollback::rollback(&arguments, cluster_subsystems::cib::CibFiles::versions)
            }
            Command::Page(arguments) => page::run(&arguments),
            Command::Demo(arguments) => {
                let links: Vec<&str> =
                    cluster_tools::links().iter().map(|(name, _)| *name).collect();
                demo::run(&arguments, &links)
            }
            Command::DemoAgent(arguments) => demo::agent(&arguments),
            Command::Ring(arguments) => ring::run(&arguments),
            Command::Claims(arguments) => claims::run(&arguments),
            Command::ForceStart(arguments) => cluster_tools::force_start::run(&arguments),
            Command::Roll(arguments) => cluster_tools::roll::run(&arguments),
            Command::Why(arguments) => why::run(&arguments),
            Command::Report { mut options } => {
                options.insert(0, "crm_report".into());
                cluster_tools::run("crm_report", &options).unwrap_or(ExitCode::FAILURE)
            }
            Command::Install(arguments) => install::run(&arguments, Cli::command(), links()),
            Command::Adopt(arguments) => adopt::adopt(&arguments),
            Command::Release(arguments) => adopt::release(&arguments),
            Command::Init(arguments) => init::run(&arguments),
            Command::Join(arguments) => join::run(&arguments),
            Command::Token(arguments) => token::run(&arguments),
            Command::Keygen(arguments) => keygen::run(&arguments),
            Command::Check(arguments) => check::run(&arguments),
            Command::Arbiter(arguments) => cluster_tools::arbiter::run(&arguments),
            Command::Run(command) => supervisor::run_command(&command),
            Command::Remote(arguments) => remote::run(&arguments),
        },
    }
}
