//! `join`: adds this host to a cluster.
//!
//! A join has two steps, so that quorum never depends on a host that has not come up. The member adds the new node
//! without a vote (`admit`). Once the node is in the ring, it gives itself its vote and starts the resource manager.

pub(crate) mod admit;
pub mod cli;
pub(crate) mod messages;
pub(crate) mod standby;

use std::net::{IpAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use cib_model::configuration::watchdog::{self, Setting};
use cluster_client::control::Control;
use cluster_configuration::NodeSettings;
use cluster_configuration::edit::{Document, Edit};
use cluster_configuration::environment::Environment;
use cluster_configuration::sbd::Sbd;
use cluster_configuration::settings::secrets_of;
use cluster_configuration::staged::Vote;
use cluster_ipc::control::release::{RELEASE, is_compatible};

use self::messages::{Admitted, Application, Offer, PROMPT, Place, SLOW, Started, Welcome};
use crate::commands::ring;
use crate::join_channel::{Channel, Kind, Token};
pub use crate::setup::Event;
use crate::setup::files::Journal;
use crate::setup::host::{self, Host};
use crate::setup::{self, Node, addresses, runner};

const DEFAULT_WAIT: Duration = Duration::from_secs(600);
const RETRY: Duration = Duration::from_secs(1);

/// How a new node or arbiter reaches its cluster.
#[derive(Debug)]
pub struct Contact {
    /// A name or address.
    pub member: String,
    pub token: Token,
    /// How long the member may be unreachable; by default 10 minutes with a pre-shared token, and else not at all.
    pub wait: Option<Duration>,
}

#[derive(Debug)]
pub struct Options {
    pub contact: Contact,
    pub host: setup::Options,
}

pub struct Outcome {
    pub node: Node,
    /// This and the next are only determined for a change.
    pub votes: Option<quorum::status::Status>,
    pub has_fence_device: bool,
    /// Nothing can fence the node, so it has joined in standby.
    pub is_in_standby: bool,
}

impl Outcome {
    fn of(node: Node) -> Outcome {
        Outcome { node, votes: None, has_fence_device: false, is_in_standby: false }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to end the standby of the first node: {0}; run this command again")]
    Standby(cluster_client::cib::CibError),
    #[error("the member runs release {0}, which forms no ring with {RELEASE}")]
    Release(String),
    #[error(
        "{0} This counts as a use of the token; repeat `understudy token` or `node replace` on a member for a new one."
    )]
    TokenSpent(setup::Error),
    #[error(
        "this node is configured, but reaches no other node; repair that, and run this command again"
    )]
    NotInRing,
    #[error("this host runs that node with another key than the cluster's, as after `node replace`. To join again, \
         stop understudy-messaging here, and delete its files:\n    rm -r {}", .0.join(" "))]
    LockedOut(Vec<String>),
    #[error("this node is in the ring, but has no vote yet: {0}\nRun this command again.")]
    NoVote(ring::Error),
    #[error(transparent)]
    Channel(#[from] crate::join_channel::Error),
    #[error(transparent)]
    Host(#[from] setup::Error),
}

impl Contact {
    pub(crate) fn connect(
        &self,
        kind: Kind,
        report: &mut dyn FnMut(Event),
    ) -> Result<Channel, crate::join_channel::Error> {
        let wait =
            self.wait.or(self.token.is_preshared().then_some(DEFAULT_WAIT)).unwrap_or_default();
        let (start, mut notice) = (Instant::now(), Some(Event::WaitingForMember(wait)));
        loop {
            match crate::join_channel::connect(&self.member, &self.token, kind) {
                Err(crate::join_channel::Error::Connect { .. }) if start.elapsed() < wait => {}
                result => return result,
            }
            notice.take().into_iter().for_each(&mut *report);
            std::thread::sleep(RETRY);
        }
    }
}

/// Returns when the node is online. A repeat finishes an interrupted run, and otherwise changes nothing.
pub fn join(options: &Options, report: &mut dyn FnMut(Event)) -> Result<Outcome, Error> {
    let host = Host::new(&options.host)?;
    if let Some(journal) = Journal::resume(&host.state)? {
        if options.host.dry_run {
            return Ok(Outcome::of(Node::planned(&host, None)));
        } else if was_admitted(&host) {
            report(Event::Resuming);
            return finish(&host, journal, None, report);
        }
        report(Event::Discarding);
        runner::stop_messaging(&host)?;
        journal.undo()?;
    }
    let existing = host.existing_node(options.host.if_needed);
    if let Some(settings) = existing.filter(|it| has_node(it, &options.contact.member)) {
        let report = Control::at(&host.state).status().ok().filter(|it| !it.quorate);
        if report.is_some_and(|it| {
            crate::commands::status::host::of_report(&it)
                == cluster_policy::health::Host::RejectsPeers
        }) {
            return Err(Error::LockedOut(host.cluster_files()));
        }
        return Ok(Outcome::of(Node::new(&settings, false)));
    }
    host.check_vacant()?;
    // Contact with the member would use up the token.
    if options.host.dry_run {
        return Ok(Outcome::of(Node::planned(&host, None)));
    }
    let mut channel = options.contact.connect(Kind::Node, report)?;
    let offer = apply(&host, &mut channel)?;
    let mut journal = Journal::create(&host.state)?;
    let admitted = install(&host, &mut journal, &offer, report)
        .and_then(|()| runner::start_messaging(&host))
        .inspect_err(|error| channel.refuse(error))
        .and_then(|()| await_admission(&host, &mut channel, report));
    match admitted {
        Ok(()) => finish(&host, journal, Some(channel), report),
        Err(error) => Err(Error::TokenSpent(host.roll_back(journal, error))),
    }
}

/// Whether this host name or address is that of a configured node.
fn has_node(settings: &NodeSettings, host: &str) -> bool {
    let nodes = &settings.cluster().nodes;
    let is_listed =
        |address| nodes.iter().flat_map(|it| it.addresses.values()).any(|it| *it == address);
    nodes.iter().any(|node| node.name.as_deref() == Some(host)) || resolve(host).any(is_listed)
}

pub(crate) fn resolve(host: &str) -> impl Iterator<Item = IpAddr> {
    (host.trim_matches(['[', ']']), 0).to_socket_addrs().into_iter().flatten().map(|it| it.ip())
}

/// The part of the exchange that changes nothing on this host.
fn apply(host: &Host, channel: &mut Channel) -> Result<Offer, Error> {
    let Welcome { release, links, watchdog } = channel.receive(PROMPT)?;
    let application = if is_compatible(&release) {
        watchdog
            .map_or(Ok(()), |wanted| check_watchdog(host, &wanted))
            .and_then(|()| own_addresses(host, &links))
            .map(|addresses| Application { name: host.node.clone(), addresses })
            .map_err(Error::Host)
    } else {
        Err(Error::Release(release))
    };
    let application = application.inspect_err(|error| channel.refuse(error))?;
    channel.send(&application)?;
    Ok(channel.receive(SLOW)?)
}

fn check_watchdog(host: &Host, wanted: &Setting) -> Result<(), setup::Error> {
    let place = host
        .ipc_directory
        .clone()
        .map_or(cluster_ipc::Place::Namespace, cluster_ipc::Place::Directory);
    if Sbd::in_use(&place).is_some() || Environment::of_unit().get("SBD_WATCHDOG_DEV").is_some() {
        return Ok(());
    }
    cluster_admin::watchdog::Host::new(&host.state, &place).check(wanted).map_err(|error| {
        setup::Error::Preflight(vec![format!(
            "the cluster uses watchdog fencing, but this host {error}"
        )])
    })
}

fn own_addresses(host: &Host, links: &[IpAddr]) -> Result<Vec<IpAddr>, setup::Error> {
    if host.addresses.is_empty() { addresses::towards(links) } else { Ok(host.addresses.clone()) }
}

/// Writes `corosync.conf` last: if it exists, so does everything else.
fn install(
    host: &Host,
    journal: &mut Journal,
    offer: &Offer,
    report: &mut dyn FnMut(Event),
) -> Result<(), setup::Error> {
    for (place, content) in &offer.files {
        let path = match place {
            Place::Path(path) => host.directory.join(path),
            Place::Secret(path) => secrets_of(&host.state).join(path),
            Place::RemoteKey => host::remote_key(),
        };
        journal.put(&path, &content.bytes.0, content.mode, report)?;
    }
    let mut document = Document::parse(&offer.configuration.bytes.0);
    for (key, path) in offer.relative_paths.iter().filter(|_| offer.directory != host.directory) {
        let path = host.directory.join(path);
        document = document.and_then(|it| it.with_key(key, Some(&path.to_string_lossy())));
    }
    let text = document?.text();
    journal.put(&host.configuration(), text.as_bytes(), offer.configuration.mode, report)?;
    host.check_start(report)
}

fn await_admission(
    host: &Host,
    channel: &mut Channel,
    report: &mut dyn FnMut(Event),
) -> Result<(), setup::Error> {
    report(Event::Installed(host.directory.clone()));
    report(Event::WaitingForRing);
    match channel.send(&Started {}).and_then(|()| channel.receive(SLOW)) {
        Ok(Admitted { warnings }) => {
            warnings.into_iter().map(Event::Warning).for_each(report);
            Ok(())
        }
        Err(error @ crate::join_channel::Error::Refused(_)) => Err(error.into()),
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
fn finish(
    host: &Host,
    journal: Journal,
    session: Option<Channel>,
    report: &mut dyn FnMut(Event),
) -> Result<Outcome, Error> {
    let settings = host.settings()?;
    runner::start_messaging(host)?;
    // A replacement has its vote from the start, and must not become the DC of an empty CIB.
    if host.stored_cib().is_none() && !admit::await_ring(&host.state, |members| members.len() > 1) {
        return Err(Error::NotInRing);
    }
    runner::enable(host, report)?;
    if settings.cluster().local_node().quorum_votes == Some(0) {
        let applied = ring::apply(&host.state, &Edit::GiveVote(settings.name.clone()).into());
        applied.map_err(Error::NoVote)?.warnings.into_iter().map(Event::Warning).for_each(report);
    }
    drop(session);
    let (id, name) = (settings.id.get(), settings.name.clone());
    let call = standby::StandbyIfUnfenceable { id, name };
    let mut others = settings.node_names().into_iter().filter(|node| node.id != settings.id);
    let ask = |node: &str| cluster_admin::calls::ask(&host.state, node, &call, PROMPT).ok();
    let is_in_standby = others.find_map(|node| ask(&node.name)) == Some(true);
    let status = runner::start_node(host, &settings.name)?;
    crate::commands::init::release_first_node(host, status.cib()).map_err(Error::Standby)?;
    journal.commit()?;
    Ok(Outcome {
        node: Node::new(&settings, true),
        is_in_standby,
        votes: Control::at(&host.state).status().ok().and_then(|report| report.quorum),
        has_fence_device: watchdog::is_on(status.cib())
            || status.resources().iter().any(|it| it.agent.starts_with("stonith:")),
    })
}
