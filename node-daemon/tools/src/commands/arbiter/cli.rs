//! `arbiter`.

use std::net::IpAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anstream::{print, println};
use clap::{Args, Subcommand};
use cluster_configuration::command_name;
use quorum::device::net::PORT;

use crate::commands::arbiter;
use crate::commands::arbiter::{Joined, Node, Status, Store};
use crate::commands::init::cli::{exit, show};
use crate::commands::join::Contact;
use crate::commands::token::cli as token;
use crate::commands::token::cli::log;

/// Options of `arbiter`.
#[derive(Debug, Clone, Args)]
#[command(args_conflicts_with_subcommands = true)]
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
    },
    /// Print the certificate of the authority, creating it if necessary
    Authority,
    /// Enroll a corosync cluster: print a certificate for its certificate request
    Sign {
        /// The request from `corosync-qdevice-net-certutil -r`, in DER or PEM
        request: PathBuf,
    },
}

/// Runs the server or one of its commands.
pub fn run(arguments: &Arguments) -> ExitCode {
    let store = &Store::new(&arguments.state);
    exit(command_name!("arbiter"), || {
        match (&arguments.command, arguments.join.as_deref()) {
            (Some(Command::Status { json: true }), _) => {
                println!("{:#}", serde_json::json!(arbiter::status(store, log)?))
            }
            (Some(Command::Status { .. }), _) => print_status(arbiter::status(store, log)?),
            (Some(Command::Forget { cluster, force }), _) => {
                arbiter::forget(store, cluster, *force)?;
                println!("Forgot cluster {cluster}. Its certificate is no longer accepted.");
            }
            (Some(Command::Authority), _) => print!("{}", arbiter::authority(store)?),
            (Some(Command::Sign { request }), _) => {
                let signed = arbiter::sign(store, request)?;
                print!("{}", signed.certificate);
                eprintln!("Enrolled cluster {}.", signed.cluster);
                if !signed.is_served? {
                    eprintln!("The server is not running. {}", arbiter::how_to_start(store));
                }
            }
            (None, Some([member, token @ ..])) => {
                let token = match (token, &arguments.token_file) {
                    ([text], None) => token::read(text)?,
                    ([], Some(path)) => token::read_file(path)?.remove(0),
                    _ => clap::Error::raw(
                        clap::error::ErrorKind::WrongNumberOfValues,
                        "--join needs either TOKEN or --token-file\n",
                    )
                    .exit(),
                };
                let (member, address) = (member.clone(), arguments.address.clone());
                let contact = Contact { member, token, wait: arguments.wait };
                match arbiter::join(store, &contact, address, &mut |it| show(it, false))? {
                    Some(joined) => print_joined(joined),
                    None => println!(
                        "This host already serves {}; nothing was changed.",
                        contact.member
                    ),
                }
            }
            (None, _) => {
                let address = (arguments.listen, arguments.port).into();
                arbiter::serve(store, address, arguments.key_from_stdin, log)?;
            }
        }
        Ok(())
    })
}

fn print_joined(Joined { cluster, device_votes, expected_votes }: Joined) {
    println!("This host is now the arbiter of cluster {cluster}.");
    match device_votes {
        0 => println!("It gets its vote when the cluster has a second node."),
        _ => println!("It has {device_votes} of {expected_votes} votes, and all nodes count it."),
    }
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
