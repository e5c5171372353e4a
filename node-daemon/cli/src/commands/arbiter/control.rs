//! The server's control socket. A request is one line, and the answer is a `Result<Report, String>` in JSON.

use std::io::{self, Write};
use std::net::IpAddr;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use cluster_admin::files::at;
use quorum::device::Heuristics;
use quorum::device::net::NetAlgorithm;
use quorum::device::net::server::NodeReport;
use serde::{Deserialize, Serialize};

use super::Error;
use super::store::Store;

pub(super) const STATUS: &[u8] = b"status\n";
/// Reads the enrolled clusters again.
pub(super) const RELOAD: &[u8] = b"reload\n";
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Report {
    pub port: u16,
    pub nodes: Vec<Node>,
}

/// A connected node, also as `status --json` prints it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Node {
    pub cluster: String,
    pub algorithm: String,
    pub id: u32,
    pub address: IpAddr,
    pub ring: String,
    /// Whether they pass; `None` without heuristics.
    pub heuristics: Option<bool>,
    /// `None` while undecided.
    pub vote: Option<bool>,
}

impl From<NodeReport> for Node {
    fn from(report: NodeReport) -> Node {
        let algorithm = match report.algorithm {
            NetAlgorithm::FiftyFifty => "ffsplit",
            NetAlgorithm::LastManStanding => "lms",
        };
        let has_heuristics = report.heuristics != Heuristics::Disabled;
        Node {
            cluster: report.cluster,
            algorithm: algorithm.to_owned(),
            id: report.node.get(),
            address: report.address,
            ring: report.ring.to_string(),
            heuristics: has_heuristics.then_some(report.heuristics == Heuristics::Pass),
            vote: report.vote,
        }
    }
}

/// `None` if the server is not running.
pub(super) fn status(store: &Store) -> Result<Option<Report>, Error> {
    ask(store, STATUS)
}

/// Applies a change of the enrolled clusters; `None` if the server is not running.
pub(super) fn reload(store: &Store) -> Result<Option<Report>, Error> {
    ask(store, RELOAD)
}

fn ask(store: &Store, request: &[u8]) -> Result<Option<Report>, Error> {
    use io::ErrorKind::{ConnectionRefused, NotFound};
    let path = store.socket();
    let exchange = || -> io::Result<Result<Report, String>> {
        let mut stream = UnixStream::connect(&path)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(request)?;
        Ok(serde_json::from_reader(io::BufReader::new(stream))?)
    };
    match exchange() {
        Err(error) if matches!(error.kind(), NotFound | ConnectionRefused) => Ok(None),
        answer => answer.map_err(at(&path))?.map(Some).map_err(Error::Refused),
    }
}
