//! `init`: makes this host the first node of a new cluster.

use std::net::IpAddr;
use std::path::Path;
use std::process::ExitCode;

use anstream::println;
use clap::Args;
use cluster_configuration::edit::Document;
use cluster_configuration::{command_name, program};

use super::files::Journal;
use super::host::{self, DEFAULT_DIRECTORY, Host, HostArguments};
use super::{addresses, runner, token};
use crate::keygen;

/// Options of `init`.
#[derive(Debug, Clone, Args)]
pub struct InitArguments {
    /// Name of the cluster
    #[arg(long, value_name = "NAME", value_parser = host::name)]
    name: String,
    /// Number of join tokens to print, one for each further host
    #[arg(long, value_name = "COUNT", default_value_t = 2, value_parser = token::count(0))]
    tokens: u16,
    /// UDP port of the first link, and TCP port for joins; each further link has the next one (default: 5405)
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..=65528))]
    port: Option<u16>,
    #[command(flatten)]
    host: HostArguments,
}

/// Runs `init`.
pub fn init(arguments: &InitArguments) -> ExitCode {
    super::exit(command_name!("init"), run(arguments))
}

fn run(arguments: &InitArguments) -> Result<(), String> {
    let host = Host::new(&arguments.host)?;
    if let Some(journal) = Journal::resume(&host.state)? {
        discard(&host, journal)?;
    }
    if let Some(settings) = host.running_node() {
        let (cluster, name) = (settings.cluster(), &arguments.name);
        let port = cluster.interfaces.values().next().map(|link| link.port);
        if cluster.cluster_name.as_ref() == Some(name) && arguments.port.or(port) == port {
            println!("Node {} is already in cluster {name}; nothing was changed.", host.node);
            return Ok(());
        }
    }
    host.check_vacant()?;
    let addresses = match &host.addresses[..] {
        [] => vec![addresses::first()?],
        given => given.to_vec(),
    };
    let addresses: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
    let configuration = configuration(arguments, &host, &addresses)?;

    let mut journal = Journal::create(&host.state)?;
    if let Err(error) = install(&host, &mut journal, &configuration) {
        return Err(host.roll_back(journal, &error));
    }
    journal.commit()?;
    println!("Wrote {} and {}.", host.configuration().display(), host.key_file().display());
    runner::enable(&host)?;
    runner::start_node(&host, &host.node)?;
    let (cluster, node) = (&arguments.name, &host.node);
    println!("Cluster {cluster} is running, with node {node} at {}.", addresses.join(" and "));
    println!("\n{}", fencing_advice());
    if arguments.tokens > 0 {
        println!();
        token::invite(&host.state, arguments.tokens, token::DEFAULT_LIFETIME, host.has_systemd)?;
    }
    Ok(())
}

/// Removes what an interrupted `init` or `join` has left, unless a cluster may count on this node.
fn discard(host: &Host, journal: Journal) -> Result<(), String> {
    if host.settings().is_ok_and(|settings| settings.cluster().nodes.len() > 1) {
        let program = program::name();
        return Err(format!("a join of this host was interrupted; run `{program} join` again"));
    }
    if host.stored_cib().is_some() {
        return journal.commit();
    }
    runner::stop_messaging(host)?;
    journal.undo()
}

fn configuration(
    arguments: &InitArguments,
    host: &Host,
    addresses: &[String],
) -> Result<String, String> {
    let key_file = (host.directory != Path::new(DEFAULT_DIRECTORY)).then(|| host.key_file());
    let mut document =
        Document::for_one_node(&arguments.name, &host.node, addresses, key_file.as_deref());
    let ports = arguments.port.into_iter().flat_map(|first| first..=u16::MAX);
    for (link, port) in ports.take(addresses.len()).enumerate() {
        let key = format!("totem.interface.{link}.mcastport");
        document = document.and_then(|document| document.with_key(&key, Some(&port.to_string())));
    }
    document.map(|document| document.text()).map_err(|error| error.to_string())
}

fn install(host: &Host, journal: &mut Journal, configuration: &str) -> Result<(), String> {
    let key = keygen::generate().map_err(|error| format!("cannot generate a key: {error}"))?;
    journal.put(&host.key_file(), &key, 0o400)?;
    journal.put(&host.configuration(), configuration.as_bytes(), 0o644)?;
    host.check_start()?;
    runner::start_messaging(host)
}

pub(super) fn fencing_advice() -> String {
    format!(
        "Fencing is still to be set up; without it, the cluster cannot recover from a node failure.\n\
         Put a fence device for each node into a policy file, and run `{} apply FILE`.\n\
         `stonith_admin --list-installed` lists the agents; the manual's how-to/fencing.md has an example.",
        program::name()
    )
}
