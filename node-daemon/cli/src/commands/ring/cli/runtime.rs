//! The subcommands of `ring` that change the running cluster, and no file.

use std::path::Path;

use clap::Subcommand;
use cluster_client::control::{self, Control, Order, Refused, RingReport};
use understudy_policy::change::{Failure, Kind, Output};

use super::order;
use crate::commands::ring::Ring;

#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub(super) enum Command {
    /// Reload corosync.conf on all nodes
    Reload,
    /// Set the expected votes of the running cluster
    Expected {
        /// New expected votes; refused if below the current total votes or if quorum would be lost
        #[arg(value_parser = order::expected_votes, allow_hyphen_values = true)]
        votes: u32,
    },
    /// Set the votes of a node in the running cluster
    Votes {
        /// Name or id of the node
        #[arg(value_parser = order::node)]
        node: String,
        /// Its new votes; refused if quorum would be lost
        #[arg(value_parser = order::votes, allow_hyphen_values = true)]
        votes: u32,
    },
    /// Stop waiting for all nodes (wait_for_all)
    CancelWaitForAll,
    /// Shut this node down cleanly
    ShutDown,
}

pub(super) fn run(state: &Path, command: Command, out: &mut Output) -> Result<(), Failure> {
    let order = match command {
        Command::Reload => return reload(state, out),
        Command::Expected { votes } => Order::Expected(votes),
        Command::Votes { node, votes } => Order::Votes { node, votes },
        Command::CancelWaitForAll => Order::CancelWaiting,
        Command::ShutDown => Order::ShutDown,
    };
    let changes = match Control::at(state).status() {
        Err(control::Error::NotRunning { .. }) if order == Order::ShutDown && state.is_dir() => {
            false
        }
        report => has_effect(&order, &report?),
    };
    if changes && out.change() {
        order::carry_out(state, &order).map_err(|reason| Failure::new(Kind::Refused, reason))
    } else {
        out.result("Nothing was changed.");
        Ok(())
    }
}

fn has_effect(order: &Order, report: &RingReport) -> bool {
    let Some(status) = &report.quorum else { return true };
    match order {
        Order::Expected(votes) => status.expected != *votes,
        Order::Votes { node, votes } => {
            let named = report.nodes.iter().find(|it| it.name == *node).map(|it| it.node);
            let id = named.or(node.parse().ok());
            !status.nodes.iter().any(|it| Some(it.id.get()) == id && it.votes == *votes)
        }
        Order::CancelWaiting => !status.quorate,
        _ => true,
    }
}

fn reload(state: &Path, out: &mut Output) -> Result<(), Failure> {
    if out.is_dry_run() {
        let ring = Ring::open(state)?;
        if !ring.files()?.iter().all(|file| ring.has_in_effect(file)) {
            out.change();
            out.line("corosync.conf differs from the settings in effect.");
        }
        out.result("Nothing was changed.");
        return Ok(());
    }
    out.line("Reloading corosync.conf...");
    let answer = order::persistently(state, &Order::Reload)?;
    if let Some(Refused { code, reason }) = answer.refused {
        let message = format!("Could not reload configuration. Error {code}\n{reason}");
        return Err(Failure { status: code.number(), ..message.into() });
    }
    for key in answer.changed {
        out.change();
        out.line(format!("changed: {key}"));
    }
    for notice in answer.notices {
        eprintln!("Warning: {notice}");
    }
    if answer.errors.is_empty() {
        out.result("Done");
        return Ok(());
    }
    for error in answer.errors {
        eprintln!("ERROR from reload: {error} - see the node's log for more information");
    }
    let message = "Errors in applying config, corosync.conf might not match the running system";
    Err(Failure::new(Kind::Failed, message))
}
