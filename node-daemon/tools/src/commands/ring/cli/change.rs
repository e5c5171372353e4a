//! The subcommands of `ring` that change `corosync.conf` or the key on all nodes.

use std::path::Path;

use anstream::println;
use clap::{Args, Subcommand};
use cluster_client::control::Control;
use cluster_configuration::edit::Edit;
use cluster_configuration::program;

use crate::commands::arbiter::REVOKE_CERTIFICATE;
use crate::commands::ring;
use crate::commands::ring::{Difference, Outcome, Request, removal};

#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub(crate) enum Command {
    /// Shut nodes down cleanly, and remove them from corosync.conf and the CIB
    RemoveNode {
        /// Names or ids of the nodes; all offline nodes must be removed together
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<String>,
        /// Go on although a resource would stay stopped, or an offline node may still run one or could have quorum
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Add a link on all nodes
    AddLink {
        /// The address of each node on the new link
        #[arg(required = true, value_name = "NODE=ADDRESS", value_parser = address)]
        addresses: Vec<(String, String)>,
        /// Number of the link (default: the lowest unused one)
        #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u8).range(0..8))]
        link: Option<u8>,
        /// UDP port (default: 5405 plus the link's number)
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
        port: Option<u16>,
        #[command(flatten)]
        options: Options,
    },
    /// Remove a link on all nodes; another link must work between all of them
    RemoveLink {
        /// Number of the link
        link: u8,
        #[command(flatten)]
        options: Options,
    },
    /// Replace the ring's encryption key on all nodes, and revoke their join tokens
    RotateKey {
        #[command(flatten)]
        options: Options,
    },
    /// Set the token timeout on all nodes
    SetToken {
        /// New totem.token, such as 5s; a bare number is milliseconds. Each node beyond two adds totem.token_coefficient to it
        #[arg(value_name = "DURATION", value_parser = crate::arguments::milliseconds_in(1..=u32::MAX))]
        milliseconds: u32,
        /// Go on although a node warns, for example that its watchdog may expire first
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Choose whether a silent node is excluded after the token timeout alone, on all nodes
    SetFastExclusion {
        /// With no, the nodes also wait for totem.consensus, as corosync does; yes removes that key
        #[arg(value_parser = ["yes", "no"])]
        value: String,
        #[command(flatten)]
        options: Options,
    },
    /// Remove the quorum device on all nodes
    RemoveDevice {
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Args)]
pub(crate) struct Options {
    /// Only validate and show the changes
    #[arg(long)]
    pub dry_run: bool,
}

fn address(text: &str) -> Result<(String, String), String> {
    let (node, address) = text.split_once('=').ok_or("expected NODE=ADDRESS")?;
    Ok((node.to_owned(), address.to_owned()))
}

/// Runs a command, and returns its exit status.
pub(crate) fn run(state: &Path, command: &Command) -> u8 {
    let report = |error: &ring::Error| eprintln!("{} ring: {error}", program::name());
    execute(state, command.clone()).inspect_err(report).map_or(1, |()| 0)
}

fn execute(state: &Path, command: Command) -> Result<(), ring::Error> {
    let removes_device = matches!(command, Command::RemoveDevice { .. });
    let changes_tolerance =
        matches!(command, Command::SetToken { .. } | Command::SetFastExclusion { .. });
    let (request, Options { dry_run }) = match command {
        Command::RemoveNode { nodes, force, options: Options { dry_run } } => {
            let (state, place) = (state.to_owned(), cluster_client::Place::from_environment());
            let options = removal::Options { state, place, nodes, force, dry_run };
            return removal::remove(&options, &mut show_removal);
        }
        Command::AddLink { addresses, link, port, options } => {
            (Request::AddLink { addresses, link, port }, options)
        }
        Command::RemoveLink { link, options } => (Request::Edit(Edit::RemoveLink(link)), options),
        Command::RotateKey { options } => (Request::RotateKey, options),
        Command::SetToken { milliseconds, force, options } => {
            (Request::SetToken { milliseconds, force }, options)
        }
        Command::SetFastExclusion { value, options } => {
            (Request::Edit(Edit::SetFastExclusion(value == "yes")), options)
        }
        Command::RemoveDevice { options } => (Request::Edit(Edit::RemoveDevice), options),
    };
    let options = ring::Options { state: state.to_owned(), request, dry_run };
    let outcome = ring::change(&options, &mut |event| println!("{event}."))?;
    print(&outcome);
    if changes_tolerance
        && !dry_run
        && let Some(tolerance) =
            Control::at(state).status().ok().and_then(|report| report.tolerance())
    {
        println!("Now {}.", cluster_policy::health::describe_tolerance(tolerance));
    }
    if removes_device && !dry_run {
        let (program, name) = (program::name(), outcome.cluster);
        println!("If the server is an arbiter, run `{program} arbiter forget {name}` there.");
    }
    Ok(())
}

fn show_removal(event: removal::Event) {
    use removal::Event;
    match event {
        Event::ShuttingDown(name) => println!("Shutting down {name}; its resources move away."),
        Event::Changed(outcome) => print(&outcome),
        Event::WasOffline(name) => println!(
            "{name} was offline: if it still has its corosync.conf, delete that before it starts."
        ),
        Event::HasKey => println!(
            "Removed nodes still have the key; `{} ring rotate-key` replaces it.",
            program::name()
        ),
        Event::HasCertificate => println!(
            "A removed node may still have the quorum device's certificate. {REVOKE_CERTIFICATE}"
        ),
        Event::RemovedFromCib(name) => println!("Removed {name} from the CIB."),
        Event::StillNamed { node, ids } => {
            println!("These CIB elements still name {node}: {}", ids.join(", "))
        }
    }
}

fn print(outcome: &Outcome) {
    for difference in &outcome.differences {
        match difference {
            Difference::Key => println!("~ the key"),
            Difference::Removed { key, value } => println!("- {key}: {value}"),
            Difference::Added { key, value } => println!("+ {key}: {value}"),
            Difference::Changed { key, from, to } => println!("~ {key}: {from} -> {to}"),
        }
    }
    outcome.warnings.iter().for_each(|warning| eprintln!("Warning: {warning}"));
    match outcome.dry_run {
        true => println!("Valid on all nodes. Nothing was changed."),
        false => println!("Applied on all nodes."),
    }
}
