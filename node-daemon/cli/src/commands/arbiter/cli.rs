//! `arbiter`.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anstream::println;
use clap::{Args, Subcommand};
use cluster_configuration::command_name;
use quorum::device::net::PORT;
use understudy_policy::change::{ChangeArguments, Failure, Output};

use crate::commands::arbiter;
use crate::commands::arbiter::{Joined, Node, Status, Store};
use crate::commands::init::cli::{exit, show};
use crate::commands::join::Contact;
use crate::commands::token::cli as token;
use crate::commands::token::cli::log;

/// Options of `arbiter`.
#[derive(Debug, Clone, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    mut_arg("dry_run", |it| it.requires("join")),
    mut_arg("json", |it| it.requires("join"))
)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Become the arbiter of HOST's cluster, with a token from `token --arbiter` (- reads it from standard input)
    #[arg(long, num_args = 1..=2, value_names = ["HOST", "TOKEN"], action = clap::ArgAction::Set)]
    join: Option<Vec<String>>,
    /// With --join: read the token from the first line of this file
    #[arg(long, value_name = "FILE", requires = "join")]
    token_file: Option<PathBuf>,
    /// With --join: the name or address at which the nodes reach this host [default: the one that HOST sees]
    #[arg(long, value_name = "NAME", requires = "join")]
    address: Option<String>,
    /// With --join: how long to wait for HOST to accept joins [default: 10m with a pre-shared token, else not at all]
    #[arg(long, value_name = "DURATION", requires = "join", value_parser = crate::arguments::duration)]
    wait: Option<Duration>,
    #[command(flatten)]
    change: ChangeArguments,
    /// Address to listen on; the default is all IPv4 and IPv6 addresses
    #[arg(long, value_name = "ADDRESS", default_value = "::", conflicts_with = "join")]
    listen: IpAddr,
    /// TCP port to listen on
    #[arg(long, default_value_t = PORT, conflicts_with = "join")]
    port: u16,
    /// Read server.pem from standard input, so that the server needs no access to the file
    #[arg(long, conflicts_with = "join")]
    key_from_stdin: bool,
    /// Directory of the certificate authority and the enrolled clusters
    #[arg(long, value_name = "DIR", global = true, default_value = arbiter::DEFAULT)]
    state: PathBuf,
}

#[derive(Debug, Clone, Subcommand)]
enum Command {
    /// Show the enrolled clusters, their connected nodes, and which have the vote
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Stop serving a cluster, and revoke its certificate
    Forget {
        /// Name of the cluster
        cluster: String,
        /// Do so even if its nodes are connected; they lose the arbiter's vote
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        change: ChangeArguments,
    },
    /// Print the certificate of the authority, creating it if necessary
    Authority(ChangeArguments),
    /// Enroll a corosync cluster: print a certificate for its certificate request
    Sign {
        /// The request from `corosync-qdevice-net-certutil -r`, in DER or PEM
        request: PathBuf,
        #[command(flatten)]
        change: ChangeArguments,
    },
}

/// Runs the server or one of its commands.
pub fn run(arguments: &Arguments) -> ExitCode {
    let (store, name) = (&Store::new(&arguments.state), command_name!("arbiter"));
    match (&arguments.command, arguments.join.as_deref()) {
        (Some(Command::Status { json }), _) => exit(name, || {
            match (json, arbiter::status(store, log)?) {
                (true, status) => println!("{:#}", serde_json::json!(status)),
                (false, status) => print_status(status),
            }
            Ok(())
        }),
        (Some(Command::Forget { cluster, force, change }), _) => {
            change.run(name, |out| forget(store, cluster, *force, out))
        }
        (Some(Command::Authority(change)), _) => change.run(name, |out| {
            match store.has_authority() || out.change() {
                true => print_certificate(&arbiter::authority(store)?, out),
                false => out.result("Would create the authority."),
            }
            Ok(())
        }),
        (Some(Command::Sign { request, change }), _) => {
            change.run(name, |out| sign(store, request, out))
        }
        (None, Some([member, token @ ..])) => {
            arguments.change.run(name, |out| join(store, arguments, member, token, out))
        }
        (None, _) => exit(name, || {
            let address = (arguments.listen, arguments.port).into();
            Ok(arbiter::serve(store, address, arguments.key_from_stdin, log)?)
        }),
    }
}

fn forget(store: &Store, cluster: &str, force: bool, out: &mut Output) -> Result<(), Failure> {
    if !store.has_authority() {
        return Err(arbiter::Error::NotEnrolled(cluster.to_owned()).into());
    } else if !store.is_enrolled(cluster) {
        out.result(format!("Cluster {cluster} is not enrolled. Nothing was changed."));
        return Ok(());
    }
    arbiter::forget(store, cluster, force, out.is_dry_run())?;
    match out.change() {
        true => {
            out.result(format!("Forgot cluster {cluster}. Its certificate is no longer accepted."))
        }
        false => out.result(format!("Would forget cluster {cluster}.")),
    }
    Ok(())
}

fn sign(store: &Store, request: &Path, out: &mut Output) -> Result<(), Failure> {
    let signed = arbiter::sign(store, request, out.is_dry_run())?;
    out.change();
    let Some(signed) = signed else {
        out.result("Would sign the request.");
        return Ok(());
    };
    print_certificate(&signed.certificate, out);
    eprintln!("Enrolled cluster {}.", signed.cluster);
    if !signed.is_served? {
        eprintln!("The server is not running. {}", arbiter::how_to_start(store));
    }
    Ok(())
}

fn print_certificate(pem: &str, out: &mut Output) {
    out.set("certificate", pem);
    if !out.is_json() {
        out.line(pem.trim_end());
    }
}

fn join(
    store: &Store,
    arguments: &Arguments,
    member: &str,
    token: &[String],
    out: &mut Output,
) -> Result<(), Failure> {
    let token = match (token, &arguments.token_file) {
        ([text], None) => token::read(text)?,
        ([], Some(path)) => token::read_file(path)?.remove(0),
        _ => clap::Error::raw(
            clap::error::ErrorKind::WrongNumberOfValues,
            "--join needs either TOKEN or --token-file\n",
        )
        .exit(),
    };
    let contact = Contact { member: member.to_owned(), token, wait: arguments.wait };
    if arbiter::has_joined(store, &contact)? {
        out.result(format!("This host already serves {member}; nothing was changed."));
        return Ok(());
    } else if !out.change() {
        out.result(format!(
            "This host would become the arbiter. A dry run does not contact {member}."
        ));
        return Ok(());
    }
    let Joined { cluster, device_votes, expected_votes } =
        arbiter::join(store, &contact, arguments.address.clone(), &mut |it| show(it, out))?;
    out.result(format!("This host is now the arbiter of cluster {cluster}."));
    out.line(match device_votes {
        0 => "It gets its vote when the cluster has a second node.".to_owned(),
        _ => format!("It has {device_votes} of {expected_votes} votes, and all nodes count it."),
    });
    Ok(())
}

fn print_status(Status { port, clusters, nodes }: Status) {
    println!("Listening on TCP port {port}.");
    if clusters.is_empty() {
        println!("No cluster is enrolled.");
    }
    for cluster in &clusters {
        let nodes: Vec<&Node> = nodes.iter().filter(|node| node.cluster == *cluster).collect();
        match nodes.first() {
            None => println!("\nCluster {cluster}: no node is connected"),
            Some(node) => println!("\nCluster {cluster} ({})\n{}", node.algorithm, table(&nodes)),
        }
    }
}

fn table(nodes: &[&Node]) -> String {
    let word = |value: Option<bool>, [yes, no, none]: [&str; 3]| {
        value.map_or(none, |value| if value { yes } else { no }).to_owned()
    };
    let rows = nodes.iter().map(|node| {
        let heuristics = word(node.heuristics, ["pass", "fail", "-"]);
        let vote = word(node.vote, ["yes", "no", "pending"]);
        [node.id.to_string(), node.address.to_string(), node.ring.clone(), heuristics, vote]
    });
    let header = ["Node", "Address", "Ring", "Heuristics", "Vote"].map(str::to_owned);
    let rows: Vec<[String; 5]> = [header].into_iter().chain(rows).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
    let line = |row: &[String; 5]| {
        let cells = row.iter().enumerate().map(|(at, cell)| format!("  {cell:<0$}", width(at)));
        cells.collect::<String>().trim_end().to_owned()
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}
