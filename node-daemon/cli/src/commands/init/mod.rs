//! `init`: makes this host the first node of a new cluster.

pub mod cli;

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use cib_model::configuration::initial::AWAITS_JOIN;
use cib_model::operation::Operation;
use cluster_admin::files::at;
use cluster_client::cib::{Cib, CibError};
use cluster_client::edit::Edit;
use cluster_configuration::edit::Document;
use cluster_configuration::{DEFAULT_PORT, NodeSettings};

use crate::commands::{keygen, token};
use crate::join_channel::{Scope, Token};
pub use crate::setup::Event;
use crate::setup::files::Journal;
use crate::setup::host::{DEFAULT_DIRECTORY, Host};
use crate::setup::{self, Node, addresses, platform, runner};

#[derive(Debug)]
pub struct Options {
    /// The cluster's name.
    pub name: String,
    pub port: Option<u16>,
    /// In milliseconds.
    pub token_timeout: Option<u32>,
    /// How many tokens to issue.
    pub tokens: u16,
    /// Tokens to accept.
    pub preshared: Vec<Token>,
    pub host: setup::Options,
}

pub struct Outcome {
    pub node: Node,
    pub issued: Option<cluster_admin::calls::tokens::Issued>,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("a join of this host was interrupted; run `understudy join` again")]
    UnfinishedJoin,
    #[error(
        "a running cluster lists this host: {0} sends to its ring port. A second cluster would run the same services. \
         To take this host's place again, run `understudy node replace {1}` on a member; to leave, `understudy ring remove-node {1}`"
    )]
    StillListed(IpAddr, String),
    #[error("init needs a token from `understudy token --generate`")]
    NotPreshared,
    #[error("the token is for port {0}; give `token --generate` and `init` the same --port")]
    TokenPort(u16),
    #[error("failed to set the cluster's defaults: {0}; run this command again")]
    Defaults(#[from] CibError),
    #[error("the cluster is running, but accepts no joins: {0}")]
    Listener(#[from] token::Error),
    #[error(transparent)]
    Host(#[from] setup::Error),
}

/// Returns when the node is online. A repeat finishes an interrupted run, and otherwise changes nothing.
pub fn init(options: &Options, report: &mut dyn FnMut(Event)) -> Result<Outcome, Error> {
    let host = Host::new(&options.host)?;
    let is_requested = |settings: &NodeSettings| {
        let cluster = settings.cluster();
        let port = cluster.interfaces.values().next().map(|link| link.port);
        cluster.cluster_name.as_ref() == Some(&options.name)
            && options.port.or(port) == port
            && options
                .token_timeout
                .is_none_or(|ms| settings.map().number("totem.token") == Some(ms.into()))
    };
    if let Some(journal) = Journal::resume(&host.state)? {
        if host.settings().is_ok_and(|settings| settings.cluster().nodes.len() > 1) {
            return Err(Error::UnfinishedJoin);
        }
        if options.host.dry_run {
            return Ok(Outcome { node: Node::planned(&host, Some(&options.name)), issued: None });
        } else if host.stored_cib().is_none() {
            report(Event::Discarding);
            runner::stop_messaging(&host)?;
            journal.undo()?;
        } else if host.existing_node(true).is_some_and(|it| is_requested(&it)) {
            check_tokens(options)?;
            report(Event::Resuming);
            return finish(options, &host, journal, report);
        }
    }
    if let Some(settings) = host.existing_node(options.host.if_needed).filter(is_requested) {
        return Ok(Outcome { node: Node::new(&settings, false), issued: None });
    }
    host.check_vacant()?;
    check_tokens(options)?;
    let addresses = match &host.addresses[..] {
        [] => vec![addresses::first()?],
        given => given.to_vec(),
    };
    if let Some(member) = addresses::caller(addresses[0], options.port.unwrap_or(DEFAULT_PORT)) {
        return Err(Error::StillListed(member, host.node.clone()));
    }
    let texts: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
    let configuration = configuration(options, &host, &texts)?;
    if options.host.dry_run {
        let node = Node { addresses, ..Node::planned(&host, Some(&options.name)) };
        return Ok(Outcome { node, issued: None });
    }

    let mut journal = Journal::create(&host.state)?;
    if let Err(error) = install(&host, &mut journal, &configuration, report) {
        return Err(host.roll_back(journal, error).into());
    }
    report(Event::Installed(host.directory.clone()));
    finish(options, &host, journal, report)
}

/// How long a node of the new cluster may be silent, and what that risks or costs if this host can be paused.
pub fn tolerance(options: &Options) -> Result<(Duration, Option<String>), Error> {
    let tolerance = Host::new(&options.host)?.settings()?.cluster().timing.tolerance();
    Ok((tolerance, platform::advice(Path::new("/"), tolerance)))
}

fn check_tokens(options: &Options) -> Result<(), Error> {
    options.preshared.iter().try_for_each(|token| match token.time_left() {
        _ if !token.is_preshared() => Err(Error::NotPreshared),
        _ if token.port() != options.port.unwrap_or(DEFAULT_PORT) => {
            Err(Error::TokenPort(token.port()))
        }
        None => Err(Error::Host(crate::join_channel::Error::Expired.into())),
        Some(_) => Ok(()),
    })
}

fn finish(
    options: &Options,
    host: &Host,
    journal: Journal,
    report: &mut dyn FnMut(Event),
) -> Result<Outcome, Error> {
    runner::start_messaging(host)?;
    runner::enable(host, report)?;
    let status = runner::start_node(host, &host.node)?;
    set_defaults(host, status.cib(), options.preshared.iter().any(Token::is_for_nodes))?;
    journal.commit()?;
    let node = Node::new(&host.settings()?, true);
    let member = token::Member { state: host.state.clone(), has_systemd: host.has_systemd };
    if !options.preshared.is_empty() {
        member.accept(&options.preshared)?;
    }
    let issue = || member.issue(options.tokens, token::DEFAULT_LIFETIME, Scope::Any);
    Ok(Outcome { node, issued: (options.tokens > 0).then(issue).transpose()? })
}

/// A provisioning tool also runs `init` on a rebuilt host, whose cluster may be out of reach. Nobody joins that host, so
/// with `awaits_join` it never runs a resource.
fn set_defaults(host: &Host, cib: &cib_model::Document, awaits_join: bool) -> Result<(), CibError> {
    // An administrator may have set one since an interrupted run.
    let mut data = cib_model::configuration::initial::missing_in(cib);
    let own = cib.root().descendants().find(|it| it.name() == "node").and_then(|it| it.xml_id());
    if let Some(id) = own.filter(|_| awaits_join) {
        let mut parent = data.append_element(data.root_id(), "nodes");
        for (name, id) in
            [("node", id), ("instance_attributes", &format!("nodes-{id}")), ("nvpair", AWAITS_JOIN)]
        {
            parent = data.append_element(parent, name);
            data.set_attribute(parent, "id", id);
        }
        data.set_attribute(parent, "name", "standby");
        data.set_attribute(parent, "value", "on");
    }
    Cib::connect(&runner::place(host), "init")?.apply(&[Edit::new(
        Operation::Modify,
        "configuration",
        data,
    )])
}

/// Ends the standby of a first node that has waited for a join.
pub(crate) fn release_first_node(host: &Host, cib: &cib_model::Document) -> Result<(), CibError> {
    let Some(pair) = cib.get_by_id(AWAITS_JOIN) else { return Ok(()) };
    let edit = Edit::new(Operation::Delete, "nodes", cib_model::Document::from_subtree(pair));
    Cib::connect(&runner::place(host), "join")?.apply(&[edit])
}

fn configuration(
    options: &Options,
    host: &Host,
    addresses: &[String],
) -> Result<String, setup::Error> {
    let key_file = (host.directory != Path::new(DEFAULT_DIRECTORY)).then(|| host.key_file());
    let pause = || u32::try_from(platform::pause(Path::new("/"))?.1.as_millis()).ok();
    let mut document =
        Document::for_one_node(&options.name, &host.node, addresses, key_file.as_deref())?
            .with_initial_timing(options.token_timeout.or_else(pause))?;
    let ports = options.port.into_iter().flat_map(|first| first..=u16::MAX);
    for (link, port) in ports.take(addresses.len()).enumerate() {
        let key = format!("totem.interface.{link}.mcastport");
        document = document.with_key(&key, Some(&port.to_string()))?;
    }
    Ok(document.text())
}

fn install(
    host: &Host,
    journal: &mut Journal,
    configuration: &str,
    report: &mut dyn FnMut(Event),
) -> Result<(), setup::Error> {
    let key = keygen::generate().map_err(at(&host.key_file()))?;
    journal.put(&host.key_file(), &key, 0o400, report)?;
    journal.put(&host.configuration(), configuration.as_bytes(), 0o644, report)?;
    host.check_start(report)?;
    runner::start_messaging(host)
}
