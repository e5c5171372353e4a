//! Serves the control socket.
//!
//! The sockets of release 0.2.0 lead to the same handler, because its `roll` and `page` outlive the upgrade of their
//! node, and a downgrade replaces the CLI before the node.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Instant;

use cluster_control::admin::{Answer, Code, StagedOrder};
use cluster_control::calls::{self, CallError};
use cluster_control::server::{Caller, Framing, Limits, Server};
use cluster_control::{Failure, MAX_REQUEST, Request, Response, Socket};
use cluster_incident::exchange::{Cursor, Message};
use cluster_mailbox::NodeId;
use mio::{Registry, Token};
use serde_json::{from_slice, to_vec};

use super::{RingError, RingLoop};
use crate::calls::MAX_MADE;
use crate::reload;

const MAX_CONNECTIONS: usize = 128;
/// Most requests that wait for the ring. The other connections stay available for the status.
const MAX_PENDING: usize = 96;

/// With the most connections of each.
const SOCKETS: [(Socket, Framing, usize); 4] = [
    (Socket::Control, Framing::EndOfFile, MAX_CONNECTIONS),
    (Socket::LegacyStatus, Framing::Empty, 16),
    (Socket::LegacyAdmin, Framing::EndOfFile, 16),
    (Socket::LegacyCalls, Framing::EndOfFile, 2 * MAX_MADE),
];

#[derive(Clone, Copy, PartialEq)]
enum Awaited {
    Answer,
    Call,
    Claims,
    Page(Cursor),
}

struct Pending {
    /// The index in [`SOCKETS`].
    socket: usize,
    connection: Caller,
    awaited: Awaited,
    deadline: Instant,
}

pub(super) struct ControlSocket {
    servers: Vec<Server>,
    /// By the id of the request, which is also the ticket of a call.
    pending: BTreeMap<Caller, Pending>,
    next: u64,
}

impl ControlSocket {
    /// Uses fewer than 256 tokens from `token` on.
    pub fn open(state: &Path, registry: &Registry, mut token: Token) -> io::Result<ControlSocket> {
        let mut servers = Vec::new();
        for (socket, framing, connections) in SOCKETS {
            let server = Server::open(&socket.path(state), framing, registry, token)?;
            servers.push(server.with_limits(Limits { connections, request: MAX_REQUEST }));
            token.0 += connections + 1;
        }
        // Answers to the calls of an earlier run may still arrive.
        let next = fastrand::u64(super::NO_CALLER + 1..super::admin::FIRST_CLIENT / 2);
        Ok(ControlSocket { servers, pending: BTreeMap::new(), next })
    }

    /// Does nothing if the request has expired.
    pub fn respond(&mut self, id: Caller, response: &Response) {
        if let Some(Pending { socket, connection, .. }) = self.pending.remove(&id) {
            self.send(socket, connection, response);
        }
    }

    fn send(&mut self, socket: usize, connection: Caller, response: &Response) {
        let bytes = encode(SOCKETS[socket].0, response).inspect_err(|error| {
            log::warn!("control socket: failed to encode a response: {error}");
        });
        self.servers[socket].answer(connection, &bytes.unwrap_or_default());
    }

    fn admit(
        &mut self,
        socket: usize,
        connection: Caller,
        bytes: &[u8],
    ) -> Result<(Caller, Request), Failure> {
        if bytes.len() > MAX_REQUEST {
            return Err(Failure::TooLarge);
        }
        let request = decode(SOCKETS[socket].0, bytes).ok_or(Failure::Unsupported)?;
        if request.is_privileged() && !self.servers[socket].is_privileged(connection) {
            return Err(Failure::PermissionDenied);
        }
        let awaited = match request {
            Request::Call(_) | Request::SecretCall(_) => Awaited::Call,
            Request::Claims | Request::Revoke { .. } => Awaited::Claims,
            Request::Events(Message::Read(cursor)) => Awaited::Page(cursor),
            Request::Events(Message::ListNodes) => Awaited::Answer,
            Request::Events(_) => return Err(Failure::Unsupported),
            Request::Status | Request::Admin(_) | Request::Staged(_) => Awaited::Answer,
        };
        // This also bounds the values of cmap keys.
        if awaited != Awaited::Call && bytes.len() > 2 * Limits::DEFAULT.request {
            return Err(Failure::TooLarge);
        }
        let is_full = self.pending.len() >= MAX_PENDING && !matches!(request, Request::Status);
        if is_full || awaited == Awaited::Call && self.awaiting(awaited).len() >= MAX_MADE {
            return Err(Failure::Busy);
        }
        let (id, deadline) = (Caller(self.next), Instant::now() + request.timeout());
        self.next += 1;
        self.pending.insert(id, Pending { socket, connection, awaited, deadline });
        Ok((id, request))
    }

    fn select(&self, wanted: impl Fn(&Pending) -> bool) -> Vec<Caller> {
        self.pending.iter().filter(|(_, it)| wanted(it)).map(|(id, _)| *id).collect()
    }

    fn awaiting(&self, awaited: Awaited) -> Vec<Caller> {
        self.select(|pending| pending.awaited == awaited)
    }

    fn respond_to_all(&mut self, awaited: Awaited, response: &Response) {
        self.awaiting(awaited).into_iter().for_each(|id| self.respond(id, response));
    }

    /// The requests that are overdue, or whose clients have gone.
    fn expired(&self) -> Vec<Caller> {
        self.select(|it| {
            it.deadline <= Instant::now() || !self.servers[it.socket].is_connected(it.connection)
        })
    }
}

fn decode(socket: Socket, bytes: &[u8]) -> Option<Request> {
    match socket {
        Socket::Control => Request::decode(bytes),
        Socket::LegacyStatus => Some(Request::Status),
        Socket::LegacyAdmin => {
            let staged = from_slice(bytes).map(Request::Staged);
            staged.or_else(|_| from_slice(bytes).map(Request::Admin)).ok()
        }
        Socket::LegacyCalls => cluster_mailbox::decode(bytes).map(Request::Call).ok(),
    }
}

fn encode(socket: Socket, response: &Response) -> io::Result<Vec<u8>> {
    let call = |answer: &calls::Answer| cluster_mailbox::encode(answer).map_err(io::Error::other);
    Ok(match (socket, response) {
        (Socket::Control, _) => to_vec(response)?,
        (_, Response::Status(report)) => to_vec(report)?,
        (_, Response::Admin(answer)) => to_vec(answer)?,
        (_, Response::Call(answer)) => call(answer)?,
        (Socket::LegacyCalls, Response::Failed(failure)) => call(&Err((*failure).into()))?,
        // A refusal would promise that nothing has changed.
        (_, Response::Failed(Failure::Timeout)) => Vec::new(),
        (_, Response::Failed(failure)) => to_vec(&Answer::refused(Code::InvalidParam, failure))?,
        (_, Response::Claims(_) | Response::Events(_)) => Vec::new(),
    })
}

impl RingLoop {
    /// Deadlines need no timer, because the health checks run the loop every second.
    pub(super) fn serve_control(&mut self, ready: &[Token]) -> Result<(), RingError> {
        for socket in 0..SOCKETS.len() {
            let requests = self.control.servers[socket].take(ready);
            for id in self.control.expired() {
                self.messaging.abandon_call(id.0);
                self.control.respond(id, &Response::Failed(Failure::Timeout));
            }
            for (connection, bytes) in requests {
                match self.control.admit(socket, connection, &bytes) {
                    Ok((id, request)) => self.start_request(id, request)?,
                    Err(failure) => {
                        self.control.send(socket, connection, &Response::Failed(failure))
                    }
                }
            }
        }
        Ok(())
    }

    fn start_request(&mut self, id: Caller, request: Request) -> Result<(), RingError> {
        match request {
            Request::Status => {
                let date = jiff::Zoned::now().strftime("%a %b %e %H:%M:%S %Y").to_string();
                self.control.respond(id, &Response::Status(Box::new(self.report(&date))));
            }
            Request::Admin(order) => self.execute(id, order)?,
            Request::Staged(StagedOrder { change, trial, required }) => {
                let required = required.into_iter().filter_map(NodeId::new).collect();
                let change = reload::Change { id: change, trial, required };
                self.reload_input(reload::Input::RequestChange(id.0, change));
            }
            Request::Call(call) => self.messaging.call(id.0, call),
            Request::SecretCall(call) => {
                match self.driver.act_on_endpoint(|it, _| it.active_key())? {
                    Some(_) => self.messaging.call(id.0, call),
                    None => self.control.respond(id, &Response::Call(Err(CallError::NotEncrypted))),
                }
            }
            Request::Claims => {}
            Request::Revoke { node, resource } => self.messaging.revoke(node, resource),
            Request::Events(query) => {
                if let Some(answer) = self.messaging.query_events(&query) {
                    self.control.respond(id, &Response::Events(answer));
                }
            }
        }
        Ok(())
    }

    /// Answers the queries whose results the ring has delivered.
    pub(super) fn finish_queries(&mut self) {
        while let Some(page) = self.messaging.poll_page() {
            self.control
                .respond_to_all(Awaited::Page(page.cursor), &Response::Events(Message::Page(page)));
        }
        if !self.control.awaiting(Awaited::Claims).is_empty()
            && let Some(claims) = self.messaging.synced_claims()
        {
            self.control.respond_to_all(Awaited::Claims, &Response::Claims(claims));
        }
    }
}
