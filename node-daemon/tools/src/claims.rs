//! `claims`: lists the tenures and claims of a running cluster, and forces the release of a claim.

use crate::arguments::StateDirectory;

use std::fmt::Write;
use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anstream::{print, println};
use clap::{Args, Subcommand};
use cluster_mailbox::internal::{Message, ToMessaging, ToObserver};
use cluster_mailbox::tenure::{HolderListing, Listing, TenureRequest};
use cluster_mailbox::{Address, Envelope, NodeId, Room, Target};
use cluster_tenure::State;
use cluster_transport::connection::Connection;

/// The ring may have to form again before it agrees on anything.
const TIMEOUT: Duration = Duration::from_secs(30);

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

/// Does what the arguments say.
pub fn run(arguments: &Arguments) -> ExitCode {
    let result = Session::open(&arguments.state).and_then(|mut session| match &arguments.command {
        None | Some(Command::List) => session.list().map(|listing| print!("{}", text(&listing))),
        Some(Command::Release { resource, node, force }) => session.release(resource, node, *force),
    });
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{} claims: {error}", cluster_configuration::program::name());
            ExitCode::FAILURE
        }
    }
}

struct Session(Connection);

impl Session {
    fn open(state: &Path) -> io::Result<Session> {
        let connection = Connection::open(state, Room::Observer).map_err(|error| {
            io::Error::other(format!(
                "failed to connect to the node in {}: {error}; is it running, and may you open its state directory?",
                state.display()
            ))
        })?;
        connection.set_patience(TIMEOUT)?;
        Ok(Session(connection))
    }

    fn send(&mut self, request: TenureRequest) -> io::Result<()> {
        // Messaging replaces the sender's node id.
        let from = Address { node: NodeId::from(std::num::NonZeroU32::MIN), room: Room::Observer };
        let body = Message::from(ToMessaging::Tenure(request))
            .into_body()
            .ok_or(io::ErrorKind::InvalidInput)?;
        self.0.send(&Envelope { from, to: Target::Here(Room::Messaging), body })
    }

    fn ask(&mut self, request: TenureRequest) -> io::Result<ToObserver> {
        let no_answer = |error| {
            io::Error::other(format!(
                "no answer from the node: {error}; it may run an older release, or serve another `claims` command"
            ))
        };
        self.send(request).map_err(no_answer)?;
        loop {
            let envelope = self.0.receive().map_err(no_answer)?;
            if let Some(Message::Observer(event)) =
                Message::from_body(envelope.from.room, Room::Observer, envelope.body)
            {
                return Ok(event);
            }
        }
    }

    fn list(&mut self) -> io::Result<Listing> {
        self.ask(TenureRequest::Sync(1))?;
        match self.ask(TenureRequest::List)? {
            ToObserver::Listing(listing) => Ok(listing),
            _ => Err(io::Error::other("unexpected answer from the node")),
        }
    }

    fn release(&mut self, resource: &str, node: &str, force: bool) -> io::Result<()> {
        let holds = |holder: &HolderListing| {
            holder.name.eq_ignore_ascii_case(node)
                && holder.claims.iter().any(|claim| claim.resource == resource)
        };
        let Some(holder) = self.list()?.holders.into_iter().find(holds) else {
            return Err(io::Error::other(format!(
                "node '{node}' holds no claim on resource '{resource}'; `{} claims` lists the names",
                cluster_configuration::program::name()
            )));
        };
        if !force {
            return Err(io::Error::other(format!(
                "if {resource} is running on {node}, releasing the claim lets it run twice; \
                 check that it is stopped there, then repeat with --force"
            )));
        }
        self.send(TenureRequest::Revoke { node: holder.name, resource: resource.to_owned() })?;
        if self.list()?.holders.iter().any(holds) {
            return Err(io::Error::other(format!("{node} has claimed {resource} again")));
        }
        println!("Released the claims of {node} on {resource}");
        if holder.tenure.is_some_and(|(_, is_member)| is_member) {
            println!(
                "{node} is a member; `crm_resource --refresh -r {resource}` checks that it is stopped there"
            );
        }
        Ok(())
    }
}

fn text(listing: &Listing) -> String {
    let mut out = match listing.not_upgraded.as_slice() {
        [] => "Start gate: on\n".to_owned(),
        nodes => format!("Start gate: off until all nodes are upgraded ({})\n", nodes.join(", ")),
    };
    for HolderListing { name, tenure, claims } in &listing.holders {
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
