//! `node`: commands that act on one node of the cluster.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use cluster_client::control::Control;
use cluster_configuration::directories::local_state;

use crate::commands::node::{NewAddress, confirm_down, drain, fence, online, replace, set_address};
use crate::pipeline::Common;

/// The command line of `node`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Args)]
struct Target {
    /// A cluster, remote or guest node
    node: String,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Move all resources off a node, and keep them off, also after a reboot
    Standby {
        #[command(flatten)]
        target: Target,
        /// Do it even if that leaves no primary, stops commits, or ends logical replication
        #[arg(long)]
        force: bool,
    },
    /// Take a node out of standby
    Online(Target),
    /// Reboot another node with its fence device
    Fence {
        #[command(flatten)]
        target: Target,
        /// Power it off instead
        #[arg(long)]
        off: bool,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Declare that nodes are powered off, and go on without them, even without quorum
    ConfirmDown {
        /// The nodes that you know to be off; without quorum, all absent ones
        #[arg(value_name = "NODE", required = true)]
        nodes: Vec<String>,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
        #[command(flatten)]
        common: Common,
    },
    /// Give a node that is down a new host, and print the join command for it
    Replace {
        /// A cluster node that is fenced, shut down or confirmed down
        node: String,
        /// Exit after printing the command, without waiting for the new host
        #[arg(long)]
        no_wait: bool,
        #[command(flatten)]
        common: Common,
    },
    /// Change a node's address in the ring, while it runs or after it has lost the old one
    SetAddress {
        /// A cluster node
        node: String,
        /// Its new IP address or host name
        address: String,
        /// Number of the link, if there are several
        #[arg(long, value_name = "NUMBER")]
        link: Option<u8>,
        /// Do not wait until an offline node is back
        #[arg(long)]
        no_wait: bool,
        /// corosync.conf or its directory, if the node on this host is stopped
        #[arg(long, value_name = "PATH", default_value = crate::setup::DEFAULT_DIRECTORY)]
        config: PathBuf,
        #[command(flatten)]
        common: Common,
    },
}

/// Runs a subcommand.
pub fn run(arguments: &Arguments) -> ExitCode {
    match &arguments.command {
        Command::Standby { target: Target { node, common }, force } => {
            common.run("node standby", None, |options, events| drain(node, *force, options, events))
        }
        Command::Online(Target { node, common }) => {
            common.run("node online", None, |options, events| online(node, options, events))
        }
        Command::Fence { target: Target { node, common }, off, yes } => {
            let action = if *off { "Power off" } else { "Reboot" };
            let question = (!yes).then(|| format!("{action} {node} without a clean shutdown?"));
            common.run("node fence", question, |options, events| fence(node, *off, options, events))
        }
        Command::Replace { node, no_wait, common } => {
            common.run("node replace", None, |options, events| {
                replace(node, &local_state(), !no_wait, options, events)
            })
        }
        Command::SetAddress { node, address, link, no_wait, config, common } => {
            let new = NewAddress {
                node,
                address,
                link: *link,
                state: &local_state(),
                config,
                wait: !no_wait,
            };
            common
                .run("node set-address", None, |options, events| set_address(&new, options, events))
        }
        Command::ConfirmDown { nodes, yes, common } => {
            let question = (!yes).then(|| {
                format!(
                    "Confirming a running node can corrupt data. Is the power of {} off?",
                    nodes.join(", ")
                )
            });
            common.run("node confirm-down", question, |options, events| {
                confirm_down(nodes, &Control::at(&local_state()), options, events)
            })
        }
    }
}
