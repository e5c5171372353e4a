//! The subcommands of `ring` that change `corosync.conf` or the key on all nodes.

use std::path::Path;

use clap::Subcommand;
use cluster_client::control::Control;
use cluster_configuration::edit::Edit;
use cluster_configuration::program;
use understudy_policy::change::{Failure, Kind, Output};

use crate::commands::arbiter::REVOKE_CERTIFICATE;
use crate::commands::ring;
use crate::commands::ring::{Difference, Outcome, Request, Ring, removal};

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
    },
    /// Remove a link on all nodes; another link must work between all of them
    RemoveLink {
        /// Number of the link
        link: u8,
    },
    /// Replace the ring's encryption key on all nodes, and revoke their join tokens
    RotateKey,
    /// Set the token timeout on all nodes
    SetToken {
        /// New totem.token, such as 5s; a bare number is milliseconds. Each node beyond two adds totem.token_coefficient to it
        #[arg(value_name = "DURATION", value_parser = crate::arguments::milliseconds_in(1..=u32::MAX))]
        milliseconds: u32,
        /// Go on although a node warns, for example that its watchdog may expire first
        #[arg(long)]
        force: bool,
    },
    /// Choose whether a silent node is excluded after the token timeout alone, on all nodes
    SetFastExclusion {
        /// With no, the nodes also wait for totem.consensus, as corosync does; yes removes that key
        #[arg(value_parser = ["yes", "no"])]
        value: String,
    },
    /// Remove the quorum device on all nodes
    RemoveDevice,
}

fn address(text: &str) -> Result<(String, String), String> {
    let (node, address) = text.split_once('=').ok_or("expected NODE=ADDRESS")?;
    Ok((node.to_owned(), address.to_owned()))
}

pub(crate) fn run(state: &Path, command: Command, out: &mut Output) -> Result<(), Failure> {
    execute(state, command, out).map_err(|error| match error.is_in_doubt() {
        true => {
            out.change();
            error.into()
        }
        false => Failure::new(Kind::Refused, error),
    })
}

fn execute(state: &Path, command: Command, out: &mut Output) -> Result<(), ring::Error> {
    let removes_device = command == Command::RemoveDevice;
    let changes_tolerance =
        matches!(command, Command::SetToken { .. } | Command::SetFastExclusion { .. });
    let dry_run = out.is_dry_run();
    let request = match command {
        Command::RemoveNode { nodes, force } => {
            let (state, place) = (state.to_owned(), cluster_client::Place::from_environment());
            let options = removal::Options { state, place, nodes, force, dry_run };
            match removal::remove(&options, &mut |event| show_removal(event, out))? {
                true => _ = out.change(),
                false => out.result("Nothing was changed."),
            }
            return Ok(());
        }
        Command::AddLink { addresses, link, port } => Request::AddLink { addresses, link, port },
        Command::RemoveLink { link } => Request::Edit(Edit::RemoveLink(link)),
        Command::RotateKey => Request::RotateKey,
        Command::SetToken { milliseconds, force } => Request::SetToken { milliseconds, force },
        Command::SetFastExclusion { value } => {
            Request::Edit(Edit::SetFastExclusion(value == "yes"))
        }
        Command::RemoveDevice => Request::Edit(Edit::RemoveDevice),
    };
    let ring = Ring::open(state)?;
    if ring.has(&request)? {
        out.result("The cluster is already configured that way. Nothing was changed.");
        return Ok(());
    }
    let outcome = ring.change(&request, dry_run, &mut |event| out.line(format!("{event}.")))?;
    print(&outcome, out);
    if !out.change() {
        return Ok(());
    }
    if changes_tolerance
        && let Some(tolerance) =
            Control::at(state).status().ok().and_then(|report| report.tolerance())
    {
        out.line(format!("Now {}.", cluster_policy::health::describe_tolerance(tolerance)));
    }
    if removes_device {
        let (program, name) = (program::name(), outcome.cluster);
        out.line(format!(
            "If the server is an arbiter, run `{program} arbiter forget {name}` there."
        ));
    }
    Ok(())
}

fn show_removal(event: removal::Event, out: &mut Output) {
    use removal::Event;
    let text = match event {
        Event::Changed(outcome) => return print(&outcome, out),
        Event::RemovedFromCib(name) => return out.result(format!("Removed {name} from the CIB.")),
        Event::Unknown(name) => format!("The cluster has no node {name}."),
        Event::ShuttingDown(name) => format!("Shutting down {name}; its resources move away."),
        Event::WasOffline(name) => format!(
            "{name} was offline: if it still has its corosync.conf, delete that before it starts."
        ),
        Event::HasKey => format!(
            "Removed nodes still have the key; `{} ring rotate-key` replaces it.",
            program::name()
        ),
        Event::HasCertificate => format!(
            "A removed node may still have the quorum device's certificate. {REVOKE_CERTIFICATE}"
        ),
        Event::StillNamed { node, ids } => {
            format!("These CIB elements still name {node}: {}", ids.join(", "))
        }
    };
    out.line(text);
}

fn print(outcome: &Outcome, out: &mut Output) {
    for difference in &outcome.differences {
        out.line(match difference {
            Difference::Key => "~ the key".to_owned(),
            Difference::Removed { key, value } => format!("- {key}: {value}"),
            Difference::Added { key, value } => format!("+ {key}: {value}"),
            Difference::Changed { key, from, to } => format!("~ {key}: {from} -> {to}"),
        });
    }
    outcome.warnings.iter().for_each(|warning| eprintln!("Warning: {warning}"));
    out.result(match outcome.dry_run {
        true => "Valid on all nodes. Nothing was changed.",
        false => "Applied on all nodes.",
    });
}
