//! Checks whether failover would work, without moving anything.

mod ask;
pub mod cli;
pub mod inspect;
pub(crate) mod proofs;

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cib_model::{Document, acl};
use cluster_client::Place;
use cluster_client::cib::{Cib, CibError};
use cluster_client::control::{self, Control};
use cluster_policy::drill::{Drill, Report, Start};

use self::ask::Asker;
pub use cluster_admin::calls::drill_result::last_result;

#[derive(Debug)]
pub struct Options<'o> {
    pub state: &'o Path,
    /// Primitives that are not checked.
    pub skip: &'o [String],
    /// For one run of an agent, instead of the configured timeouts.
    pub timeout: Option<Duration>,
}

#[derive(Debug)]
pub enum Event {
    ResultNotStored { node: String, reason: String },
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Control(#[from] control::Error),
    #[error("the membership is changing; try again")]
    MembershipChanging,
    #[error("this node has no quorum, so it cannot predict what the cluster would do")]
    NoQuorum,
    #[error("this node failed to answer: {0}")]
    NoAnswer(String),
    #[error("failed to read the CIB: {0}")]
    Cib(#[from] CibError),
    #[error("failed to read the CIB: {0}")]
    InvalidCib(io::Error),
    /// No scenarios can be derived from the CIB and the options.
    #[error("{0}")]
    Scenarios(String),
    #[error(transparent)]
    Encode(#[from] serde_json::Error),
    #[error("failed to read {}: {error}", file.display())]
    Read { file: PathBuf, error: io::Error },
    #[error("this node has no result of an earlier drill")]
    NoResult,
}

/// The stored result of the last drill.
pub fn last(state: &Path) -> Result<Report, Error> {
    let file = last_result(state);
    cluster_policy::drill::load(&file)
        .map_err(|error| Error::Read { file, error })?
        .ok_or(Error::NoResult)
}

/// Runs a drill, and stores its result on every member.
pub fn drill(options: &Options, on_event: &mut dyn FnMut(Event)) -> Result<Report, Error> {
    let ring = Control::at(options.state).status()?;
    let members = &ring.ring.as_ref().ok_or(Error::MembershipChanging)?.members;
    let members = ring.nodes.iter().filter(|node| members.contains(&node.node));
    let local = members.clone().find(|node| node.node == ring.node).map_or("", |node| &node.name);
    let members: Vec<&str> = members.map(|node| node.name.as_str()).collect();
    if !ring.quorate {
        return Err(Error::NoQuorum);
    }

    let (cib, now) = (live_cib()?, cluster_client::now());
    let asker = Asker::new(options.state, options.timeout);
    let hosts = asker.hosts(&members);
    if let Some(Err(cause)) = hosts.get(local) {
        return Err(Error::NoAnswer(cause.0.clone()));
    }
    let votes = cluster_client::store::votes_of_report(&ring);
    let start = Start { cib: &cib, now, node: local, skipped: options.skip, votes: votes.as_ref() };
    let drill = Drill::new(&start, hosts).map_err(Error::Scenarios)?;
    let (answers, latest) = (asker.answers(&drill), live_cib()?);
    let report = drill.judge(&answers, &latest);
    for (node, reason) in asker.store(&members, &report, acl::is_enabled(&latest, now))? {
        on_event(Event::ResultNotStored { node, reason });
    }
    Ok(report)
}

fn live_cib() -> Result<Document, Error> {
    let cib = Cib::connect(&Place::from_environment(), "drill")?.query()?;
    crate::commands::status::upgraded(cib).map_err(Error::InvalidCib)
}
