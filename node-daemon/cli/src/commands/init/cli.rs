//! `init`, and the options and output that it shares with `join`.

use std::net::IpAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use cluster_configuration::settings::default_state;
use cluster_configuration::{command_name, program};
use understudy_policy::change::{ChangeArguments, Output};

use crate::commands::init::{Options, Outcome, init, tolerance};
use crate::commands::token::{DEFAULT_LIFETIME, cli as token};
use crate::setup;
use crate::setup::{DEFAULT_DIRECTORY, Event, Node, name};

/// Options of `init`.
#[derive(Clone, Args)]
pub struct Arguments {
    /// Name of the cluster
    #[arg(long, value_name = "NAME", value_parser = name)]
    name: String,
    /// Number of join tokens to print, one for each further host (default: 2, or 0 with a pre-shared token)
    #[arg(long, value_name = "COUNT",  value_parser = token::count(0))]
    tokens: Option<u16>,
    /// Accept a pre-shared token from `token --generate`; - reads it from standard input. May be repeated
    #[arg(long, value_name = "TOKEN")]
    token: Vec<String>,
    /// Accept the pre-shared tokens in this file, one per line. May be repeated
    #[arg(long, value_name = "FILE")]
    token_file: Vec<PathBuf>,
    /// UDP port of the first link, and TCP port for joins; each further link has the next one (default: 5405)
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..=65528))]
    port: Option<u16>,
    /// Time after which a silent node is declared lost; a bare number is milliseconds. Each node beyond two adds 50 ms (default: 2s; 10s to 30s on a VM)
    #[arg(long, value_name = "DURATION", value_parser = crate::arguments::milliseconds_in(200..=600_000))]
    token_timeout: Option<u32>,
    #[command(flatten)]
    host: HostArguments,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct HostArguments {
    /// This node's name (default: the host name)
    #[arg(long, value_name = "NAME", value_parser = name)]
    node: Option<String>,
    /// This node's address; repeat it for each further link (default: chosen automatically)
    #[arg(long = "address", value_name = "IP")]
    addresses: Vec<IpAddr>,
    /// Run the node as background processes instead of systemd units
    #[arg(long)]
    no_systemd: bool,
    /// Directory of corosync.conf; needs --no-systemd
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIRECTORY, requires = "no_systemd")]
    config: PathBuf,
    /// State directory; needs --no-systemd
    #[arg(long, value_name = "DIR", default_value_os_t = default_state().to_owned(), requires = "no_systemd")]
    state: PathBuf,
    /// Directory for the IPC sockets of CLI tools, as for `run`; needs --no-systemd
    #[arg(long, value_name = "DIR", requires = "no_systemd")]
    ipc_directory: Option<PathBuf>,
    /// Succeed without a change if this host already is that node of that cluster, even while it is stopped
    #[arg(long)]
    if_needed: bool,
    #[command(flatten)]
    pub change: ChangeArguments,
}

impl HostArguments {
    pub fn options(&self) -> setup::Options {
        let HostArguments {
            node,
            addresses,
            no_systemd,
            config,
            state,
            ipc_directory,
            if_needed,
            change: ChangeArguments { dry_run, .. },
        } = self.clone();
        setup::Options {
            node,
            addresses,
            no_systemd,
            config,
            state,
            ipc_directory,
            if_needed,
            dry_run,
        }
    }
}

/// Runs `init`.
pub fn run(arguments: &Arguments) -> ExitCode {
    arguments.host.change.run(command_name!("init"), |out| {
        let mut preshared = Vec::new();
        for path in &arguments.token_file {
            preshared.extend(token::read_file(path)?);
        }
        for text in &arguments.token {
            preshared.push(token::read(text)?);
        }
        let options = Options {
            name: arguments.name.clone(),
            port: arguments.port,
            token_timeout: arguments.token_timeout,
            tokens: arguments.tokens.unwrap_or(if preshared.is_empty() { 2 } else { 0 }),
            preshared,
            host: arguments.host.options(),
        };
        let Outcome { node, issued } = init(&options, &mut |event| show(event, out))?;
        set_node(&node, out);
        out.set("tokens", issued.as_ref().map_or(&[][..], |issued| &issued.tokens));
        let name = &options.name;
        if node.changed && !out.change() {
            out.result(format!("Would create cluster {name}, with node {}.", describe(&node)));
            return Ok(());
        }
        let (tolerance, advice) = tolerance(&options)?;
        out.set("tolerance_seconds", tolerance.as_secs_f64());
        out.set("tolerance_advice", &advice);
        if !node.changed {
            let node = node.node;
            out.result(format!("Node {node} is already in cluster {name}; nothing was changed."));
            return Ok(());
        }
        out.result(format!("Cluster {name} is running, with node {}.", describe(&node)));
        if options.preshared.iter().any(|token| token.is_for_nodes()) {
            out.line("It is in standby until another node has joined.");
        }
        let tolerance = cluster_policy::health::describe_tolerance(tolerance);
        out.line(format!("Before it is excluded, {tolerance}."));
        advice.inspect(|advice| out.line(advice));
        out.line(format!("\n{}\n", fencing_advice()));
        issued.inspect(|issued| token::invite(issued, DEFAULT_LIFETIME, false, out));
        Ok(())
    })
}

/// Runs a command whose exit status is 1 for every error.
pub(crate) fn exit(
    command: &str,
    run: impl FnOnce() -> Result<(), Box<dyn std::error::Error>>,
) -> ExitCode {
    run()
        .inspect_err(|error| eprintln!("{command}: {error}"))
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

pub(crate) fn describe(node: &Node) -> String {
    let addresses: Vec<String> = node.addresses.iter().map(IpAddr::to_string).collect();
    format!("{} at {}", node.node, addresses.join(" and "))
}

pub(crate) fn set_node(node: &Node, out: &mut Output) {
    out.set("cluster", &node.cluster);
    out.set("node", &node.node);
    out.set("addresses", &node.addresses);
}

pub(crate) fn show(event: Event, out: &mut Output) {
    if matches!(event, Event::Resuming | Event::Discarding | Event::Installed(_)) {
        out.change();
    }
    let step = |text: &str| out.line(text);
    let program = program::name();
    match event {
        Event::Resuming => step("Finishing an interrupted join or init."),
        Event::Discarding => step("Removing the files of an interrupted join or init."),
        Event::WaitingForMember(time) => {
            step(&format!("Waiting up to {} s for the member to accept joins.", time.as_secs()))
        }
        Event::Installed(directory) => {
            step(&format!("Wrote the configuration and the key to {}.", directory.display()))
        }
        Event::WaitingForRing => step("Waiting to be added to the ring."),
        Event::MovedAside(path) => {
            eprintln!("Warning: renamed an existing file to {}", path.display())
        }
        Event::AddressMayChange(ip) => eprintln!(
            "Warning: {ip} is leased or temporary, and the node leaves the cluster if it changes. \
             Reserve it, or switch to a static address with `{program} node set-address`"
        ),
        Event::NoSystemd => eprintln!(
            "Warning: without systemd, start the node after each boot with `{program} run`"
        ),
        Event::Warning(text) => eprintln!("Warning: {text}"),
    }
}

pub(crate) fn fencing_advice() -> String {
    format!(
        "Fencing is still to be set up; without it, the cluster cannot recover from a node failure.\n\
         Put a fence device for each node into a policy file, and run `{0} apply FILE`.\n\
         `{0} agent list` lists the agents; the manual's how-to/fencing.md has an example.\n\
         With three nodes, or two and an arbiter, `{0} watchdog on` works without a device.",
        program::name()
    )
}
