//! Fetches a node's part of a report over the ring.
//!
//! The process that answers [`Collect`] holds the part in memory, and hands it through a socket to those that answer
//! [`NextPiece`], so an interrupted transfer leaves no file. Only one piece of a node is in flight, which leaves the ring to other
//! messages in between.

use std::io::{self, ErrorKind, Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::Path;
use std::thread;
use std::time::Duration;

use bzip2::Compression;
use bzip2::write::BzEncoder;
use cluster_admin::calls::{Call, CallError, Here, ask_when_free};
use cluster_client::Place;
use cluster_client::cib::Cib;
use cluster_client::control::MAX_TIMEOUT;
use data_encoding::BASE64;
use nix::sys::socket::{getsockopt, setsockopt, sockopt};
use nix::sys::time::TimeVal;
use serde::{Deserialize, Serialize};

use super::collect::{self, Selection};
use crate::peers::append;

/// Only the last piece is shorter.
const PIECE_BYTES: usize = 96 << 10;
/// Of a compressed part.
const MAX_BYTES: usize = 128 << 20;
/// Seconds for one piece, after which either side aborts.
const PIECE_TIMEOUT: u8 = 60;
const POLL: Duration = Duration::from_millis(100);

/// Collects the part, and completes when all its pieces have been fetched.
#[derive(Serialize, Deserialize)]
pub struct Collect {
    transfer: u64,
    selection: Selection,
}

impl Call for Collect {
    const NAME: &'static str = "report-collect";
    const SECRET: bool = true;
    type Answer = ();
    type Error = io::Error;

    fn answer(self, here: &Here) -> io::Result<()> {
        let cib = Cib::connect(&Place::from_environment(), "report").and_then(|mut it| it.query());
        let mut archive = tar::Builder::new(BzEncoder::new(Vec::new(), Compression::fast()));
        let add = &mut |name: &Path, content: &[u8]| {
            append(&mut archive, &Path::new("node").join(name), content)?;
            check_size(archive.get_ref().get_ref()).map_err(io::Error::other)
        };
        collect::node(&self.selection, &here.state, &here.configuration, cib.ok().as_ref(), add)?;
        let part = archive.into_inner()?.finish()?;

        let listener = UnixListener::bind_addr(&address(self.transfer)?)?;
        setsockopt(&listener, sockopt::ReceiveTimeout, &TimeVal::new(PIECE_TIMEOUT.into(), 0))?;
        let readers = listener.incoming().filter(|it| it.as_ref().map_or(true, is_own_user));
        let (pieces, last) = part.as_chunks::<PIECE_BYTES>();
        pieces
            .iter()
            .map(|piece| &piece[..])
            .chain([last])
            .zip(readers)
            .try_for_each(|(piece, reader)| reader?.write_all(piece))
    }
}

/// The answer is in base64, or `None` if the part is not ready.
#[derive(Serialize, Deserialize)]
pub struct NextPiece {
    transfer: u64,
}

impl Call for NextPiece {
    const NAME: &'static str = "report-piece";
    const SECRET: bool = true;
    type Answer = Option<String>;
    type Error = io::Error;

    fn answer(self, _: &Here) -> io::Result<Option<String>> {
        let mut piece = Vec::new();
        match UnixStream::connect_addr(&address(self.transfer)?) {
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => return Ok(None),
            Ok(stream) if !is_own_user(&stream) => return Err(ErrorKind::PermissionDenied.into()),
            stream => stream?.read_to_end(&mut piece)?,
        };
        Ok(Some(BASE64.encode(&piece)))
    }
}

fn address(transfer: u64) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(format!("understudy-report-{transfer:x}"))
}

/// An abstract socket has no permissions.
fn is_own_user(stream: &UnixStream) -> bool {
    let own = rustix::process::geteuid().as_raw();
    getsockopt(stream, sockopt::PeerCredentials).is_ok_and(|peer| peer.uid() == own)
}

fn check_size(part: &[u8]) -> Result<(), CallError> {
    let reason = || format!("its data for this period exceeds {} MiB", MAX_BYTES >> 20);
    if part.len() > MAX_BYTES { Err(CallError::Failed(reason())) } else { Ok(()) }
}

/// The part of a member, as a tar archive that is compressed with bzip2.
pub(super) fn fetch(state: &Path, node: &str, selection: &Selection) -> Result<Vec<u8>, CallError> {
    let (transfer, timeout) = (fastrand::u64(..), Duration::from_secs(PIECE_TIMEOUT.into()));
    let collect = Collect { transfer, selection: selection.clone() };
    thread::scope(|scope| {
        let collecting = scope.spawn(|| ask_when_free(state, node, &collect, MAX_TIMEOUT));
        let mut part = Vec::new();
        while !collecting.is_finished() {
            let Some(piece) = ask_when_free(state, node, &NextPiece { transfer }, timeout)? else {
                thread::sleep(POLL);
                continue;
            };
            let piece = BASE64.decode(piece.as_bytes());
            let piece = piece.map_err(|it| CallError::Failed(format!("invalid answer: {it}")))?;
            part.extend_from_slice(&piece);
            check_size(&part)?;
            if piece.len() < PIECE_BYTES {
                break;
            }
        }
        collecting.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map(|()| part)
    })
}
