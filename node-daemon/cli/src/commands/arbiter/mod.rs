//! `arbiter`: the quorum-device server, and the commands that enroll clusters with it.

mod admit;
mod authority;
pub mod cli;
mod control;
mod join;
mod messages;
mod request;
mod serve;
mod store;

use std::io::{self, Read};
use std::path::Path;

pub(crate) use admit::admit;
pub use control::Node;
pub use join::{Joined, has_joined, join};
use serde::Serialize;
pub use serve::{how_to_start, serve};
pub use store::{DEFAULT, Store};

use cluster_admin::files::at;

use crate::setup::FileError;

/// Advice for when a former node has the cluster's certificate.
pub const REVOKE_CERTIFICATE: &str = "To revoke it, run `understudy ring remove-device` if the cluster has \
    the device, then `understudy arbiter forget` on the arbiter, and join the arbiter again.";

/// The most bytes that are read of a certificate request or a key.
const MAX_INPUT: u64 = 1 << 16;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the server is not running (enrolled clusters: {}). {advice}", if clusters.is_empty() { "none".to_owned() } else { clusters.join(", ") })]
    NotRunning { clusters: Vec<String>, advice: String },
    #[error("the server is already running; see `understudy arbiter status`")]
    AlreadyRunning,
    #[error("another arbiter command is running on this host")]
    Busy,
    #[error("cluster {0:?} is not enrolled")]
    NotEnrolled(String),
    #[error(
        "this arbiter already serves a cluster named {0}, and names must be unique. If that cluster \
         no longer uses it, first run `understudy arbiter forget {0}` on the arbiter"
    )]
    AlreadyEnrolled(String),
    #[error(
        "nodes of cluster {0} are connected and would lose the vote. First run `understudy ring \
         remove-device` on one of them, or use --force"
    )]
    Connected(String),
    #[error("the cluster name {0:?} is reserved")]
    ReservedName(String),
    #[error("invalid cluster name {0:?}: expected 1 to {max} bytes without control characters", max = authority::MAX_NAME)]
    InvalidName(String),
    #[error(
        "this host is node {node} of cluster {cluster}; the arbiter must run on a host outside the cluster"
    )]
    IsNode { node: String, cluster: String },
    #[error(
        "{reason}. The cluster may use this arbiter, so it stays enrolled; see `understudy arbiter \
         status`. To start over, run `understudy ring remove-device` on a node and `understudy \
         arbiter forget {cluster}` here"
    )]
    InDoubt { cluster: String, reason: String },
    #[error("{cause}. Undoing the changes on this host failed: {rollback}")]
    NotRolledBack { cause: Box<Error>, rollback: Box<Error> },
    #[error("{0}\nAnother server, such as corosync-qnetd, may be using the port")]
    NotStarted(io::Error),
    #[error(transparent)]
    Systemd(io::Error),
    #[error("cannot listen on TCP port {0}: {1}")]
    Listen(u16, io::Error),
    #[error("the event loop failed: {0}")]
    EventLoop(io::Error),
    #[error("the running server does not know this request; restart it")]
    UnknownRequest,
    /// The text of an error in the server's process.
    #[error("{0}")]
    Refused(String),
    #[error("failed to create a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    #[error(transparent)]
    Channel(#[from] crate::join_channel::Error),
    #[error(transparent)]
    File(#[from] FileError),
}

/// As `arbiter status --json` prints it.
#[derive(Debug, Serialize)]
pub struct Status {
    pub port: u16,
    pub clusters: Vec<String>,
    pub nodes: Vec<Node>,
}

/// `log` receives a line for each damaged file.
pub fn status(store: &Store, log: fn(&str)) -> Result<Status, Error> {
    let clusters = store.clusters(log)?.into_keys().collect();
    match control::status(store)? {
        Some(report) => Ok(Status { port: report.port, clusters, nodes: report.nodes }),
        None => Err(Error::NotRunning { clusters, advice: how_to_start(store) }),
    }
}

/// Revokes the certificate of an enrolled cluster; without `force` only if none of its nodes is connected.
pub fn forget(store: &Store, cluster: &str, force: bool, dry_run: bool) -> Result<(), Error> {
    let locked = store.lock()?;
    let mut nodes = control::status(store)?.into_iter().flat_map(|server| server.nodes);
    if !force && nodes.any(|node| node.cluster == cluster) {
        return Err(Error::Connected(cluster.to_owned()));
    } else if dry_run {
        return Ok(());
    }
    locked.forget(cluster)?;
    control::reload(store).map(drop)
}

/// The authority's certificate in PEM. The authority is created if necessary.
pub fn authority(store: &Store) -> Result<String, Error> {
    Ok(store.lock()?.authority()?.certificate_pem().to_owned())
}

pub struct Signed {
    pub cluster: String,
    /// In PEM.
    pub certificate: String,
    /// Whether a running server has learned of it. The cluster is enrolled even after an error.
    pub is_served: Result<bool, Error>,
}

/// Enrolls the cluster whose certificate request is in this file. `None` after a dry run.
pub fn sign(store: &Store, path: &Path, dry_run: bool) -> Result<Option<Signed>, Error> {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path);
    file.and_then(|file| file.take(MAX_INPUT).read_to_end(&mut bytes)).map_err(at(path))?;
    let request = request::parse(&bytes).map_err(|error| at(path)(io::Error::other(error)))?;
    if dry_run {
        return store.check_new(&request.name).map(|()| None);
    }
    let (cluster, locked) = (&request.name, store.lock()?);
    store.check_new(cluster)?;
    let certificate = locked.authority()?.certify(cluster, &request)?;
    locked.enroll(cluster, certificate.der())?;
    let is_served = control::reload(store).map(|report| report.is_some());
    Ok(Some(Signed { cluster: request.name, certificate: certificate.pem(), is_served }))
}

/// Whether the server of the systemd unit runs; `None` if this host is no arbiter.
pub fn is_running() -> Option<Result<bool, Error>> {
    let store = Store::new(Path::new(store::DEFAULT));
    store.has_authority().then(|| control::status(&store).map(|report| report.is_some()))
}
