//! `claims`: lists the tenures and claims of a running cluster, and forces the release of a claim.

use std::fmt::Write;
use std::process::ExitCode;

use anstream::{print, println};
use clap::{Args, Subcommand};
use cluster_client::control::{self, Claims, Control, Holder, TenureState as State};
use cluster_configuration::program;

use crate::arguments::StateDirectory;

/// Options of `claims`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    state: StateDirectory,
}

#[derive(Debug, Clone, Subcommand)]
enum Command {
    /// List each node's tenure and claims (the default)
    List,
    /// Release a node's claims on a resource, so that it may start elsewhere
    Release {
        /// Id of the resource, as listed
        resource: String,
        /// Name of the node that holds the claim
        node: String,
        /// Confirm that the resource is not running on that node; if it is, it will run twice
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Control(#[from] control::Error),
    #[error(
        "node '{node}' holds no claim on resource '{resource}'; `{} claims` lists the names",
        program::name()
    )]
    NoClaim { node: String, resource: String },
    #[error(
        "if {resource} is running on {node}, releasing the claim lets it run twice; \
         check that it is stopped there, then repeat with --force"
    )]
    NotForced { node: String, resource: String },
    #[error("{node} has claimed {resource} again")]
    ClaimedAgain { node: String, resource: String },
}

/// Runs the command.
pub fn run(arguments: &Arguments) -> ExitCode {
    let control = Control::at(&arguments.state);
    let result = match arguments.command.clone() {
        None | Some(Command::List) => {
            control.claims().map(|claims| print!("{}", text(&claims))).map_err(Error::from)
        }
        Some(Command::Release { resource, node, force }) => {
            release(&control, resource, node, force)
        }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{} claims: {error}", program::name());
            ExitCode::FAILURE
        }
    }
}

fn release(control: &Control, resource: String, node: String, force: bool) -> Result<(), Error> {
    let holder_in = |claims: Claims| claims.holder(&node).filter(|it| it.holds(&resource)).cloned();
    let Some(holder) = holder_in(control.claims()?) else {
        return Err(Error::NoClaim { node, resource });
    };
    if !force {
        return Err(Error::NotForced { node, resource });
    }
    if holder_in(control.revoke(&holder.name, &resource)?).is_some() {
        return Err(Error::ClaimedAgain { node, resource });
    }
    println!("Released the claims of {node} on {resource}");
    if holder.tenure.is_some_and(|(_, is_member)| is_member) {
        println!(
            "{node} is a member; `crm_resource --refresh -r {resource}` checks that it is stopped there"
        );
    }
    Ok(())
}

fn text(listing: &Claims) -> String {
    let mut out = "Start gate: on\n".to_owned();
    for Holder { name, tenure, claims } in &listing.holders {
        // Writing to a string does not fail.
        let _ = writeln!(out, "\n{name}: {}", describe(*tenure, claims.is_empty()));
        for claim in claims {
            let _ = writeln!(out, "  {:<9}  {}", claim.role, claim.resource);
        }
    }
    out
}

fn describe(tenure: Option<(State, bool)>, is_idle: bool) -> &'static str {
    match tenure {
        None => "remote node",
        Some((State::Open, true)) => "member, tenure open",
        Some((State::Open, false)) => "absent, tenure open: must be fenced",
        Some((State::Closed, true)) => "member, tenure closed",
        Some((State::Closed, false)) if is_idle => "absent, shut down cleanly",
        Some((State::Closed, false)) => "absent, shut down with resources running",
        Some((State::Fenced, _)) => "fenced",
        Some((_, true)) => "member, tenure unknown",
        Some((_, false)) => "absent, tenure unknown: counts as open",
    }
}
