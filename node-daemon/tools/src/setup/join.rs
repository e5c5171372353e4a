//! `join`: the new node's side of a join.

use std::net::{IpAddr, ToSocketAddrs};
use std::process::ExitCode;

use anstream::println;
use clap::Args;
use cluster_configuration::edit::{Document, Edit};
use cluster_configuration::settings::secrets_of;
use cluster_configuration::staged::Vote;
use cluster_configuration::{NodeSettings, command_name, program};
use cluster_join::{Channel, Kind, Token};
use cluster_messaging::report_socket::look;

use super::files::Journal;
use super::host::{self, Host, HostArguments};
use super::messages::{
    Admitted, Application, Offer, PROMPT, Place, RELEASE, SLOW, Started, Welcome, are_compatible,
};
use super::{addresses, admit, init, read_token, runner, warn};
use crate::ring::change::{self, Change};

/// Options of `join`.
#[derive(Clone, Args)]
pub struct JoinArguments {
    /// Name or address of the member that printed the token
    #[arg(value_name = "HOST")]
    member: String,
    /// A token from `init` or `token`; - reads it from standard input
    #[arg(value_name = "TOKEN")]
    token: String,
    #[command(flatten)]
    host: HostArguments,
}

/// Runs `join`.
pub fn join(arguments: &JoinArguments) -> ExitCode {
    super::exit(command_name!("join"), run(arguments))
}

fn run(arguments: &JoinArguments) -> Result<(), String> {
    let token = read_token(&arguments.token)?;
    let host = Host::new(&arguments.host)?;
    if let Some(journal) = Journal::resume(&host.state)? {
        if was_admitted(&host) {
            println!("Finishing an interrupted join.");
            return finish(&host, journal, None);
        }
        println!("Removing the files of an interrupted join.");
        runner::stop_messaging(&host)?;
        journal.undo()?;
    }
    let (node, member) = (&host.node, &arguments.member);
    if host.running_node().is_some_and(|settings| has_node(&settings, member)) {
        println!("Node {node} is already in the cluster of {member}; nothing was changed.");
        return Ok(());
    }
    host.check_vacant()?;
    let (mut channel, offer) = apply(&host, &arguments.member, &token)?;
    let mut journal = Journal::create(&host.state)?;
    let started =
        install(&host, &mut journal, &offer).and_then(|()| runner::start_messaging(&host));
    let admitted = match started.inspect_err(|error| channel.refuse(error)) {
        Ok(()) => await_admission(&host, &mut channel),
        Err(error) => Err(error),
    };
    match admitted {
        Ok(()) => finish(&host, journal, Some(channel)),
        Err(error) => Err(format!(
            "{} The token is used up; `{} token` on a member prints a new one.",
            host.roll_back(journal, &error),
            program::name()
        )),
    }
}

/// Whether this host name or address is that of a configured node.
fn has_node(settings: &NodeSettings, host: &str) -> bool {
    let nodes = &settings.cluster().nodes;
    let is_listed =
        |address| nodes.iter().flat_map(|it| it.addresses.values()).any(|it| *it == address);
    nodes.iter().any(|node| node.name.as_deref() == Some(host))
        || (host.trim_matches(['[', ']']), 0)
            .to_socket_addrs()
            .is_ok_and(|mut all| all.any(|it| is_listed(it.ip())))
}

/// The part of the exchange that changes nothing on either side.
fn apply(host: &Host, member: &str, token: &Token) -> Result<(Channel, Offer), String> {
    let mut channel = cluster_join::connect(member, token, Kind::Node)?;
    let Welcome { release, links } = channel.receive(PROMPT)?;
    let application = if are_compatible(&release, RELEASE) {
        own_addresses(host, &links)
            .map(|addresses| Application { name: host.node.clone(), addresses })
    } else {
        Err(format!("the member runs release {release}, which forms no ring with {RELEASE}"))
    };
    let application = application.inspect_err(|error| channel.refuse(error))?;
    channel.send(&application)?;
    let offer = channel.receive(SLOW)?;
    Ok((channel, offer))
}

fn own_addresses(host: &Host, links: &[IpAddr]) -> Result<Vec<IpAddr>, String> {
    if host.addresses.is_empty() { addresses::towards(links) } else { Ok(host.addresses.clone()) }
}

/// Writes `corosync.conf` last: if it exists, so does everything else.
fn install(host: &Host, journal: &mut Journal, offer: &Offer) -> Result<(), String> {
    for (place, content) in &offer.files {
        let path = match place {
            Place::Path(path) => host.directory.join(path),
            Place::Secret(path) => secrets_of(&host.state).join(path),
            Place::RemoteKey => host::remote_key(),
        };
        journal.put(&path, &content.bytes.0, content.mode)?;
    }
    let mut document = Document::parse(&offer.configuration.bytes.0);
    for (key, path) in offer.relative_paths.iter().filter(|_| offer.directory != host.directory) {
        let path = host.directory.join(path);
        document = document.and_then(|it| it.with_key(key, Some(&path.to_string_lossy())));
    }
    let text = document.map_err(|error| error.to_string())?.text();
    journal.put(&host.configuration(), text.as_bytes(), offer.configuration.mode)?;
    host.check_start()
}

fn await_admission(host: &Host, channel: &mut Channel) -> Result<(), String> {
    println!("Received the configuration and the key. Waiting to be added to the ring.");
    match channel.send(&Started {}).and_then(|()| channel.receive(SLOW)) {
        Ok(Admitted { warnings }) => {
            warn(&warnings);
            Ok(())
        }
        Err(cluster_join::Error::Refused(reason)) => Err(reason),
        // The member may have added this node before the connection failed.
        Err(_) if was_admitted(host) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Whether the cluster may count on this node, so that its files must stay.
fn was_admitted(host: &Host) -> bool {
    let has_others = |members: &[u32]| members.len() > 1;
    let Ok(settings) = host.settings() else { return host.stored_cib().is_some() };
    let has_vote = settings.cluster().local_node().quorum_votes != Some(0);
    host.stored_cib().is_some()
        || Vote::read(&host.configuration()).is_some()
        || has_vote && settings.cluster().nodes.len() > 1
        || runner::start_messaging(host).is_ok() && admit::await_ring(&host.state, has_others)
}

/// Takes the vote and starts the resource manager. The member begins no other join while `session` is open.
fn finish(host: &Host, journal: Journal, session: Option<Channel>) -> Result<(), String> {
    let settings = host.settings()?;
    let name = &settings.name;
    runner::start_messaging(host)?;
    runner::enable(host)?;
    if settings.cluster().local_node().quorum_votes == Some(0) {
        let applied = change::apply(&host.state, &Change::from(Edit::GiveVote(name.clone())));
        warn(&applied.map_err(|error| {
            format!("node {name} is in the ring, but has no vote yet: {error}\nRun this command again.")
        })?.warnings);
    }
    drop(session);
    let status = runner::start_node(host, name)?;
    journal.commit()?;

    let cluster = settings.cluster().cluster_name.as_deref().unwrap_or("without a name");
    let addresses = settings.cluster().local_node().addresses.values().map(IpAddr::to_string);
    let addresses = addresses.collect::<Vec<_>>().join(" and ");
    println!("Node {name} at {addresses} has joined cluster {cluster}.");
    describe_votes(host);
    if status.resources().iter().any(|resource| resource.agent.starts_with("stonith:")) {
        let program = program::name();
        println!(
            "\nCheck that a fence device covers {name}; `{program} status` warns if none does."
        );
    } else {
        println!("\n{}", init::fencing_advice());
    }
    println!("\nTo add another host, use an unused token, or run `{} token`.", program::name());
    Ok(())
}

fn describe_votes(host: &Host) {
    let Some(votes) = look(&host.state).ok().and_then(|report| report.quorum) else { return };
    if votes.flags.two_node {
        println!(
            "With two nodes, either has quorum alone (two_node), and fencing decides a split brain.\n\
             A third node, or an arbiter (`{} arbiter --join`), is safer.",
            program::name()
        );
    } else {
        println!("Quorum now needs {} of {} votes.", votes.quorum, votes.expected);
    }
}
