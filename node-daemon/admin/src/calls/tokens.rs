//! The client of the process that holds a node's join tokens.
//!
//! It listens on a Unix socket in the state directory: one JSON request, ended by the end of the stream, and one JSON
//! answer.

use std::convert::Infallible;
use std::io::{self, Read};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_types::files::FileError;
use serde::{Deserialize, Serialize};

use super::{Call, Here};
use crate::files::at;

/// The listener may itself wait 30 s for the node.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The text of an error in the listener's process.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    File(#[from] FileError),
}

/// The longest request or answer, in bytes.
pub const MAX_MESSAGE: u64 = 1 << 20;

#[derive(Default, Serialize, Deserialize)]
pub struct Issued {
    /// This node's address on its first link.
    pub address: String,
    pub port: u16,
    pub tokens: Vec<String>,
    pub revoked: usize,
}

/// Asks a node for its name and paths.
#[derive(Serialize, Deserialize)]
pub struct Locate;

impl Call for Locate {
    const NAME: &'static str = "locate";
    type Answer = Here;
    type Error = Infallible;

    fn answer(self, here: &Here) -> Result<Here, Infallible> {
        Ok(here.clone())
    }
}

pub fn socket_of(state: &Path) -> PathBuf {
    state.join("join.socket")
}

/// Sends a request. The outer error means that no listener answered.
pub fn ask(state: &Path, request: &impl Serialize) -> io::Result<Result<Issued, String>> {
    let stream = UnixStream::connect(socket_of(state))?;
    serde_json::to_writer(&stream, request)?;
    stream.shutdown(Shutdown::Write)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(serde_json::from_reader(io::BufReader::new(stream.take(MAX_MESSAGE)))?)
}

/// Invalidates the tokens of the node on this host. Returns how many were valid.
pub fn revoke(state: &Path) -> Result<usize, Error> {
    use io::ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, NotFound};
    let is_absent =
        |kind| matches!(kind, NotFound | ConnectionRefused | ConnectionReset | BrokenPipe);
    match ask(state, &"Revoke") {
        Ok(answer) => Ok(answer.map_err(Error::Refused)?.revoked),
        Err(error) if is_absent(error.kind()) && state.is_dir() => Ok(0),
        Err(error) => Err(at(state)(error).into()),
    }
}

/// [`revoke`] on another node.
#[derive(Serialize, Deserialize)]
pub struct Revoke;

impl Call for Revoke {
    const NAME: &'static str = "token-revoke";
    type Answer = usize;
    type Error = Error;

    fn answer(self, here: &Here) -> Result<usize, Error> {
        revoke(&here.state)
    }
}
