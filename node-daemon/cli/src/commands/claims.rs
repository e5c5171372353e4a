//! `claims`: lists the tenures and claims of a running cluster, and forces the release of a claim.

use std::fmt::Write;
use std::process::ExitCode;

use anstream::print;
use clap::{Args, Subcommand};
use cluster_client::control::{self, Claims, Control, Holder, TenureState as State};
use cluster_configuration::{command_name, program};
use understudy_policy::change::{ChangeArguments, Output};

use crate::arguments::StateDirectory;
use crate::commands::init::cli::exit;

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
        #[command(flatten)]
        change: ChangeArguments,
    },
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Control(#[from] control::Error),
    #[error("there is no node '{0}'; `{p} claims` lists the names", p = program::name())]
    UnknownNode(String),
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
    if let Some(Command::Release { resource, node, force, change }) = arguments.command.clone() {
        let release = |out: &mut Output| Ok(release(&control, resource, node, force, out)?);
        return change.run(command_name!("claims"), release);
    }
    exit(command_name!("claims"), || {
        print!("{}", text(&control.claims()?));
        Ok(())
    })
}

fn release(
    control: &Control,
    resource: String,
    node: String,
    force: bool,
    out: &mut Output,
) -> Result<(), Error> {
    let Some(holder) = control.claims()?.holder(&node).cloned() else {
        return Err(Error::UnknownNode(node));
    };
    if !holder.holds(&resource) {
        out.result(format!("{node} holds no claim on {resource}. Nothing was changed."));
        return Ok(());
    } else if !force {
        return Err(Error::NotForced { node, resource });
    } else if !out.change() {
        out.result(format!("Would release the claims of {node} on {resource}"));
        return Ok(());
    }
    if control.revoke(&holder.name, &resource)?.holder(&node).is_some_and(|it| it.holds(&resource))
    {
        return Err(Error::ClaimedAgain { node, resource });
    }
    out.result(format!("Released the claims of {node} on {resource}"));
    if holder.tenure.is_some_and(|(_, is_member)| is_member) {
        out.line(format!(
            "{node} is a member; `crm_resource --refresh -r {resource}` checks that it is stopped there"
        ));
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
