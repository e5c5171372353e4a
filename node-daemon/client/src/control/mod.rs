//! The client of a node's control socket: ring status, administration, claims, events, and calls to other nodes.

mod calls;

use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use cluster_incident::exchange::{Message, Records, Transport, collect};
pub use cluster_ipc::control::admin::{
    Answer, Code, Counters, KeyChange, Order, Refused, StagedOrder,
};
pub use cluster_ipc::control::calls::{
    CallError, Here, MAX_PAYLOAD, MAX_TIMEOUT, Request as CallRequest,
};
pub use cluster_ipc::control::report::{GroupReport, LinkReport, NodeReport, RingName, RingReport};
pub use cluster_ipc::control::{Claim, Claims, Failure, Holder, TenureState};
use cluster_ipc::control::{Request, Response, TRANSFER_TIMEOUT, exchange, socket};
use nix::sys::socket::{getsockopt, sockopt};

pub use self::calls::{Reply, retry_while_busy};

/// Why a request to the local node has no result.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No node listens, or it stopped during the request.
    #[error("no node is running with the state directory {}", state.display())]
    NotRunning {
        /// The state directory.
        state: PathBuf,
        /// False if no node has run there, or the last one stopped cleanly.
        has_socket: bool,
    },
    /// The request was refused, or timed out.
    #[error(transparent)]
    Failed(#[from] Failure),
    /// A system call failed, or the response is invalid.
    #[error("failed to query the node: {0}")]
    Io(io::Error),
}

impl From<Error> for CallError {
    fn from(error: Error) -> CallError {
        match error {
            Error::NotRunning { .. } => CallError::NoLocalNode,
            Error::Failed(failure) => failure.into(),
            Error::Io(_) => CallError::Failed(error.to_string()),
        }
    }
}

/// The control socket of one node. Each request has a connection of its own.
#[derive(Debug, Clone)]
pub struct Control {
    state: PathBuf,
}

impl Control {
    /// For the node with this state directory.
    pub fn at(state: &Path) -> Control {
        Control { state: state.to_owned() }
    }

    /// The state of the ring and of quorum.
    pub fn status(&self) -> Result<RingReport, Error> {
        match self.request(&Request::Status)? {
            Response::Status(report) => Ok(*report),
            other => Err(unexpected(&other)),
        }
    }

    /// The process id of messaging; `None` if it is not visible in this PID namespace.
    pub fn process_id(&self) -> Result<Option<u32>, Error> {
        let ask = || {
            let stream = UnixStream::connect(socket(&self.state))?;
            let peer = getsockopt(&stream, sockopt::PeerCredentials)?;
            Ok(Some(peer.pid().unsigned_abs()).filter(|pid| *pid != 0))
        };
        ask().map_err(|error| self.classify(error))
    }

    /// Makes an administrative request. The answer may be a refusal.
    pub fn order(&self, order: &Order) -> Result<Answer, Error> {
        self.administer(&Request::Admin(order.clone()))
    }

    /// Validates or applies a staged change on all nodes. [`Code::TryAgain`] means that the outcome is unknown.
    pub fn staged(&self, order: &StagedOrder) -> Result<Answer, Error> {
        self.administer(&Request::Staged(order.clone()))
    }

    /// Runs a call on a member, and returns its output. A secret one needs an encrypted ring, even for the local node.
    pub fn call(&self, call: CallRequest, is_secret: bool) -> Result<String, CallError> {
        if call.payload.len() > MAX_PAYLOAD {
            return Err(CallError::TooLarge);
        }
        let request = if is_secret { Request::SecretCall(call) } else { Request::Call(call) };
        match self.request(&request)? {
            Response::Call(answer) => answer,
            other => Err(unexpected(&other).into()),
        }
    }

    /// All tenures and claims.
    pub fn claims(&self) -> Result<Claims, Error> {
        self.claims_after(&Request::Claims)
    }

    /// Forces the release of a node's claims on a resource. The result shows whether the node has claimed it again.
    pub fn revoke(&self, node: &str, resource: &str) -> Result<Claims, Error> {
        self.claims_after(&Request::Revoke { node: node.to_owned(), resource: resource.to_owned() })
    }

    /// The recorded events of all members.
    pub fn events(&self) -> Result<Records, Error> {
        let (began, wall) = (Instant::now(), UNIX_EPOCH.elapsed().unwrap_or_default());
        let mut query = EventQuery { control: self, answer: None, began, wall };
        collect(&mut query).map_err(|error| error.downcast().unwrap_or_else(|it| self.classify(it)))
    }

    fn administer(&self, request: &Request) -> Result<Answer, Error> {
        match self.request(request)? {
            Response::Admin(answer) => Ok(answer),
            other => Err(unexpected(&other)),
        }
    }

    fn claims_after(&self, request: &Request) -> Result<Claims, Error> {
        match self.request(request)? {
            Response::Claims(claims) => Ok(claims),
            other => Err(unexpected(&other)),
        }
    }

    fn request(&self, request: &Request) -> Result<Response, Error> {
        let timeout = request.timeout() + TRANSFER_TIMEOUT;
        let ask = || {
            let stream = UnixStream::connect(socket(&self.state))?;
            Ok(serde_json::from_slice(&exchange(&stream, &request.encode(), timeout)?)?)
        };
        ask().map_err(|error| self.classify(error))
    }

    fn classify(&self, error: io::Error) -> Error {
        let not_running = |has_socket| Error::NotRunning { state: self.state.clone(), has_socket };
        match error.kind() {
            ErrorKind::NotFound => not_running(false),
            ErrorKind::ConnectionRefused | ErrorKind::UnexpectedEof => not_running(true),
            ErrorKind::PermissionDenied => Failure::PermissionDenied.into(),
            ErrorKind::WouldBlock | ErrorKind::TimedOut => Failure::Timeout.into(),
            _ => Error::Io(error),
        }
    }
}

struct EventQuery<'c> {
    control: &'c Control,
    answer: Option<Message>,
    began: Instant,
    wall: Duration,
}

impl Transport for EventQuery<'_> {
    fn send(&mut self, query: &Message) -> io::Result<()> {
        self.answer = match self.control.request(&Request::Events(query.clone())) {
            Ok(Response::Events(answer)) => Some(answer),
            Ok(Response::Failed(Failure::Timeout)) | Err(Error::Failed(Failure::Timeout)) => None,
            Ok(other) => return Err(io::Error::other(unexpected(&other))),
            Err(error) => return Err(io::Error::other(error)),
        };
        Ok(())
    }

    fn receive(&mut self) -> io::Result<Option<Message>> {
        Ok(self.answer.take())
    }

    fn now(&self) -> Duration {
        self.wall + self.began.elapsed()
    }
}

fn unexpected(response: &Response) -> Error {
    match response {
        Response::Failed(failure) => Error::Failed(*failure),
        _ => Error::Io(io::Error::new(ErrorKind::InvalidData, "it answered another request")),
    }
}
