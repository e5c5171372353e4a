//! Understudy's daemon and command lines.
//!
//! One program: called under its own name it takes subcommands, called through a link named like a
//! classic tool (`crm_simulate`) it is that tool.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use cluster_tools::{check, claims, install, keygen, moving, page, policy, ring, simulate, survey};
use node_daemon::{demo, remote, supervisor};

#[derive(Parser)]
#[command(name = "node-daemon", version, about = "Understudy: a high-availability cluster stack")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Plan and simulate a cluster offline (options of crm_simulate)
    Simulate(Box<simulate::Arguments>),
    /// Tell what would come of every failure, and every pair of failures
    Survey(survey::Invocation),
    /// Print the configuration of a cluster or a CIB as a TOML policy file
    Export(policy::ExportArguments),
    /// Lint a policy file and check its expectations, without a cluster
    Verify(policy::VerifyArguments),
    /// Show what applying a policy file would change, stop, restart and move
    Plan(policy::PlanArguments),
    /// Apply a policy file to the running cluster as one change
    Apply(policy::ApplyArguments),
    /// Show the cluster on a page in the browser, which answers: why there, what if
    Page(page::Arguments),
    /// Show a cluster of three nodes on this machine that survives the death of one
    Demo(demo::Arguments),
    /// An agent of the demonstration
    #[command(hide = true)]
    DemoAgent(demo::AgentArguments),
    /// Look at the ring of a running node, change its votes, have its configuration read again
    Ring(ring::Arguments),
    /// List which node may run which resource, or force the release of a claim
    Claims(claims::Arguments),
    /// Install this program, with its unit, links for the classic commands, manual pages and completions
    Install(install::Arguments),
    /// Take the place of a running cluster of corosync and Pacemaker; its services go on
    Adopt(moving::Arguments),
    /// Give the cluster back to corosync and Pacemaker; its services go on
    Release(moving::Arguments),
    /// Make the secret key that all nodes share
    Keygen(keygen::Arguments),
    /// Say whether a node can start with its corosync.conf and key, and what to do if not
    Check(check::Arguments),
    /// Run this machine as a cluster node
    Run(supervisor::RunCommand),
    /// Run this machine as a Pacemaker Remote node
    Remote(remote::RemoteArguments),
}

/// The line of `subsystem` alone: a node starts eight, and defining all other commands would delay each.
#[derive(Parser)]
struct SubsystemCli {
    #[command(flatten)]
    arguments: supervisor::SubsystemArguments,
}

/// Every name but its own under which this program is a command, with the options of those that have them from `clap`.
fn links() -> Vec<install::Link> {
    let mut links = cluster_tools::links();
    links.extend(remote::LINK_NAMES.map(|name| (name, Some(remote::command()))));
    links
}

fn main() -> ExitCode {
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
        _ if is_node && args[1] == "subsystem" => {
            supervisor::run_subsystem(&SubsystemCli::parse_from(&args[1..]).arguments)
        }
        _ => match Cli::parse_from(args).command {
            Command::Simulate(arguments) => policy::refuse_in_place(&arguments)
                .unwrap_or_else(|| simulate::run("node-daemon simulate", *arguments)),
            Command::Survey(arguments) => survey::invoke(&arguments),
            Command::Export(arguments) => policy::export(&arguments),
            Command::Verify(arguments) => policy::verify(&arguments),
            Command::Plan(arguments) => policy::plan(&arguments),
            Command::Apply(arguments) => policy::apply(&arguments),
            Command::Page(arguments) => page::run(&arguments),
            Command::Demo(arguments) => {
                let links: Vec<&str> =
                    cluster_tools::links().iter().map(|(name, _)| *name).collect();
                demo::run_with_links(&arguments, &links)
            }
            Command::DemoAgent(arguments) => demo::agent(&arguments),
            Command::Ring(arguments) => ring::run(&arguments),
            Command::Claims(arguments) => claims::run(&arguments),
            Command::Install(arguments) => install::run(&arguments, Cli::command(), links()),
            Command::Adopt(arguments) => moving::adopt(&arguments),
            Command::Release(arguments) => moving::release(&arguments),
            Command::Keygen(arguments) => keygen::run(&arguments),
            Command::Check(arguments) => check::run(&arguments),
            Command::Run(command) => supervisor::run_command(&command),
            Command::Remote(arguments) => remote::run(&arguments),
        },
    }
}
