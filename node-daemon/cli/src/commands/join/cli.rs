//! `join`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use cluster_configuration::{command_name, program};
use understudy_policy::change::Output;

use crate::commands::init::cli::{HostArguments, describe, fencing_advice, set_node, show};
use crate::commands::join::{Contact, Options, Outcome, join};
use crate::commands::token::cli as token;

/// Options of `join`.
#[derive(Clone, Args)]
pub struct Arguments {
    /// Name or address of the member that printed or accepts the token
    #[arg(value_name = "HOST")]
    member: String,
    /// A token from `init` or `token`; - reads it from standard input
    #[arg(value_name = "TOKEN", required_unless_present = "token_file")]
    token: Option<String>,
    /// Read the token from the first line of this file
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    token_file: Option<PathBuf>,
    /// How long to wait for the member to accept joins (default: 10m with a pre-shared token, else not at all)
    #[arg(long, value_name = "DURATION", value_parser = crate::arguments::duration)]
    wait: Option<Duration>,
    #[command(flatten)]
    host: HostArguments,
}

/// Runs `join`.
pub fn run(arguments: &Arguments) -> ExitCode {
    arguments.host.change.run(command_name!("join"), |out| {
        let Arguments { member, host, wait, .. } = arguments;
        let token = match &arguments.token_file {
            Some(path) => token::read_file(path)?.remove(0),
            None => token::read(arguments.token.as_deref().unwrap_or_default())?,
        };
        let contact = Contact { member: member.clone(), token, wait: *wait };
        let outcome =
            join(&Options { contact, host: host.options() }, &mut |event| show(event, out))?;
        set_node(&outcome.node, out);
        let name = &outcome.node.node;
        if !outcome.node.changed {
            out.result(format!(
                "Node {name} is already in the cluster of {member}; nothing was changed."
            ));
        } else if out.change() {
            print(&outcome, out);
        } else {
            out.result(format!(
                "This host would join as {name}. A dry run does not contact {member}."
            ));
        }
        Ok(())
    })
}

fn print(Outcome { node, votes, has_fence_device, is_in_standby }: &Outcome, out: &mut Output) {
    let (program, name) = (program::name(), &node.node);
    let cluster = node.cluster.as_deref().unwrap_or("without a name");
    out.result(format!("Node {} has joined cluster {cluster}.", describe(node)));
    match votes {
        Some(votes) if votes.flags.two_node => out.line(format!(
            "With two nodes, either has quorum alone (two_node), and fencing decides a split brain.\n\
             A third node, or an arbiter (`{program} token --arbiter`), is safer."
        )),
        Some(votes) => out.line(format!("Quorum now needs {} of {} votes.", votes.quorum, votes.expected)),
        None => {}
    }
    if *is_in_standby {
        out.line(format!(
            "\nNo fence device covers {name}, so it is in standby. Add one, and run `{program} node online {name}`."
        ));
    } else if *has_fence_device {
        out.line(format!(
            "\nCheck that a fence device covers {name}; `{program} status` warns if none does."
        ));
    } else {
        out.line(format!("\n{}", fencing_advice()));
    }
    out.line(format!("\nTo add another host, use an unused token, or run `{program} token`."));
}
