//! The subcommands of `understudy`. In a command's folder, `cli` has its arguments and output, and the rest its work.
//!
//! The work takes options and a callback for its `Event`s, and returns a result or its `Error`. It does not print,
//! prompt or exit.

pub(crate) mod adopt;
pub(crate) mod agent;
pub(crate) mod alert;
pub(crate) mod arbiter;
pub mod check;
pub(crate) mod claims;
pub(crate) mod cluster;
pub(crate) mod demo;
pub(crate) mod drill;
pub(crate) mod force_start;
pub(crate) mod init;
pub(crate) mod install;
pub(crate) mod join;
pub(crate) mod keygen;
pub(crate) mod maintenance;
pub(crate) mod node;
pub(crate) mod page;
pub mod report;
pub mod resource;
pub mod ring;
pub(crate) mod roll;
pub(crate) mod rollback;
pub(crate) mod self_healing;
pub mod status;
pub(crate) mod token;
pub(crate) mod watchdog;
pub(crate) mod why;

use std::ffi::OsString;
use std::fmt::Display;
use std::io;
use std::process::ExitCode;

use self::install::cli::Link;
use self::rollback::ReadVersions;
use crate::host::Native;
use crate::{calls, completion};

/// What the commands need from the binary that contains them.
pub struct Program<E> {
    /// Its whole command line.
    pub command: fn() -> clap::Command,
    /// All names under which it is a tool.
    pub links: fn() -> Vec<Link>,
    /// The names of Pacemaker's daemons, under which it prints their metadata.
    pub daemons: fn() -> Vec<&'static str>,
    /// Runs the tool of this name, if there is one.
    pub run_tool: fn(&str, &[OsString]) -> Option<ExitCode>,
    /// Reads the earlier CIBs that a node has stored.
    pub read_versions: ReadVersions<E>,
    /// The subcommand with which a node starts the process that answers a call.
    pub call: &'static str,
}

#[derive(clap::Subcommand)]
#[expect(missing_docs, reason = "a doc comment would become the binary's description")]
pub enum Command {
    /// Show the health of the cluster, what needs attention, and how to fix it
    Status(status::cli::Arguments),
    /// Start, stop, restart or move a resource, or clear its constraints or failures
    Resource(resource::cli::Arguments),
    /// Put a node in standby or back online, fence it, or confirm that it is down
    Node(node::cli::Arguments),
    /// Suspend or resume monitoring and recovery for the cluster, a node or a resource
    Maintenance(maintenance::Arguments),
    /// Stop or start the whole cluster, without fencing any node
    Cluster(cluster::cli::Arguments),
    /// Turn the retries of failed resources on or off
    SelfHealing(self_healing::cli::Arguments),
    /// Test the alerts
    Alert(alert::cli::Arguments),
    /// Turn watchdog fencing on or off: a lost node resets itself, so its resources recover without a fence device
    Watchdog(watchdog::Arguments),
    /// List the installed agents, or show the parameters of one
    Agent(agent::cli::Arguments),
    #[command(flatten)]
    Offline(understudy_policy::Command),
    /// Check on the nodes whether failover would work and how long it would take, without moving anything
    Drill(drill::cli::Arguments),
    /// List earlier configurations, or plan and apply one of them
    Rollback(rollback::RollbackArguments),
    /// Serve the web UI: health, placement and its reasons, incidents, and simulations
    Page(page::cli::Arguments),
    /// Demonstrate a failover in a three-node cluster on this host
    Demo(demo::cli::Arguments),
    /// Run a resource or fence agent of the demo cluster
    #[command(hide = true)]
    DemoAgent(demo::cli::AgentArguments),
    /// Show membership and links, change votes, or reload corosync.conf
    Ring(ring::cli::Arguments),
    /// List which node may run which resource, or force the release of a claim
    Claims(claims::Arguments),
    /// Start a managed systemd unit on this host while the cluster is down
    ForceStart(force_start::cli::Arguments),
    /// Run a command on one drained node after the other, such as an upgrade and a reboot
    Roll(roll::cli::Arguments),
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
    Install(install::cli::Arguments),
    /// Take over a running corosync and Pacemaker cluster; its resources keep running
    Adopt(adopt::cli::Arguments),
    /// Hand the cluster back to corosync and Pacemaker; its resources keep running
    Release(adopt::cli::Arguments),
    /// Create a cluster with this host as its first node, and print join tokens
    Init(init::cli::Arguments),
    /// Add this host to a cluster, with a token from one of its members
    Join(join::cli::Arguments),
    /// Print a token with which another host can join this cluster
    Token(token::cli::Arguments),
    /// Generate the secret key that all nodes share
    Keygen(keygen::cli::Arguments),
    /// Check whether this node can start, and show how to fix it if not
    Check(check::Arguments),
    /// Run the quorum-device server for two-node clusters, or join one as its arbiter
    Arbiter(arbiter::cli::Arguments),
}

impl Command {
    /// Runs the command, and prints its result.
    pub fn run(self, program: &Program<impl Display>) -> ExitCode {
        match self {
            Command::Status(arguments) => status::cli::run(&arguments),
            Command::Resource(arguments) => resource::cli::run(&arguments),
            Command::Node(arguments) => node::cli::run(&arguments),
            Command::Cluster(arguments) => cluster::cli::run(&arguments),
            Command::SelfHealing(arguments) => self_healing::cli::run(&arguments),
            Command::Alert(arguments) => alert::cli::run(&arguments),
            Command::Watchdog(arguments) => watchdog::run(&arguments),
            Command::Maintenance(arguments) => maintenance::run(&arguments),
            Command::Agent(arguments) => agent::cli::run(&arguments),
            Command::Offline(command) => command.run(&Native),
            Command::Drill(arguments) => drill::cli::run(&arguments),
            Command::Rollback(arguments) => rollback::rollback(&arguments, program.read_versions),
            Command::Page(arguments) => page::cli::run(&arguments),
            Command::Demo(arguments) => {
                let links: Vec<&str> = (program.links)().iter().map(|(name, _)| *name).collect();
                demo::cli::run(&arguments, &links)
            }
            Command::DemoAgent(arguments) => demo::cli::agent(&arguments),
            Command::Ring(arguments) => ring::cli::run(&arguments),
            Command::Claims(arguments) => claims::run(&arguments),
            Command::ForceStart(arguments) => force_start::cli::run(&arguments),
            Command::Roll(arguments) => roll::cli::run(&arguments),
            Command::Why(arguments) => why::run(&arguments),
            Command::Report { mut options } => {
                options.insert(0, "crm_report".into());
                (program.run_tool)("crm_report", &options).unwrap_or(ExitCode::FAILURE)
            }
            Command::Install(arguments) => install::cli::run(
                &arguments,
                (program.command)(),
                (program.links)(),
                (program.daemons)(),
            ),
            Command::Adopt(arguments) => adopt::cli::adopt(&arguments),
            Command::Release(arguments) => adopt::cli::release(&arguments),
            Command::Init(arguments) => init::cli::run(&arguments),
            Command::Join(arguments) => join::cli::run(&arguments),
            Command::Token(arguments) => token::cli::run(&arguments),
            Command::Keygen(arguments) => keygen::cli::run(&arguments),
            Command::Check(arguments) => check::run(&arguments),
            Command::Arbiter(arguments) => arbiter::cli::run(&arguments),
        }
    }
}

/// Runs a subcommand that only programs call, if `arguments` names one. They start with the program's name.
pub fn run_hidden<E>(program: &Program<E>, arguments: &[OsString]) -> Option<ExitCode> {
    Some(match arguments.get(1)?.to_str()? {
        word if word == program.call => calls::serve(io::stdin().lock(), io::stdout())
            .inspect_err(|error| eprintln!("{error}"))
            .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS),
        cluster_ipc::check::SUBCOMMAND => drill::cli::check(),
        completion::SUBCOMMAND => completion::run((program.command)(), &arguments[1..]),
        _ => return None,
    })
}
