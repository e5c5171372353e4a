//! Serves the control socket.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Instant;

use cluster_incident::exchange::{Cursor, Message};
use cluster_ipc::control::admin::StagedOrder;
use cluster_ipc::control::calls::CallError;
use cluster_ipc::control::server::{Caller, Framing, Limits, Server};
use cluster_ipc::control::{Failure, MAX_REQUEST, Request, Response, socket};
use cluster_messages::NodeId;
use cluster_types::log;
use mio::{Registry, Token};

use super::{RingError, RingLoop};
use crate::messaging::calls::MAX_MADE;
use crate::messaging::reload;

const MAX_CONNECTIONS: usize = 128;
/// Most requests that wait for the ring. The other connections stay available for the status.
const MAX_PENDING: usize = 96;

#[derive(Clone, Copy, PartialEq)]
enum Awaited {
    Answer,
    Call,
    Claims,
    Page(Cursor),
}

struct Pending {
    connection: Caller,
    awaited: Awaited,
    deadline: Instant,
}

pub(super) struct ControlSocket {
    server: Server,
    /// By the id of the request, which is also the ticket of a call.
    pending: BTreeMap<Caller, Pending>,
    next: u64,
}

impl ControlSocket {
    /// Uses fewer than 256 tokens from `token` on.
    pub fn open(state: &Path, registry: &Registry, token: Token) -> io::Result<ControlSocket> {
        let limits = Limits { connections: MAX_CONNECTIONS, request: MAX_REQUEST };
        let server =
            Server::open(&socket(state), Framing::EndOfFile, registry, token)?.with_limits(limits);
        // Answers to the calls of an earlier run may still arrive.
        let next = fastrand::u64(super::NO_CALLER + 1..super::admin::FIRST_CLIENT / 2);
        Ok(ControlSocket { server, pending: BTreeMap::new(), next })
    }

    /// Does nothing if the request has expired.
    pub fn respond(&mut self, id: Caller, response: &Response) {
        if let Some(Pending { connection, .. }) = self.pending.remove(&id) {
            self.send(connection, response);
        }
    }

    fn send(&mut self, connection: Caller, response: &Response) {
        let bytes = serde_json::to_vec(response).inspect_err(|error| {
            log::warn!("control socket: failed to encode a response: {error}");
        });
        self.server.answer(connection, &bytes.unwrap_or_default());
    }

    fn admit(&mut self, connection: Caller, bytes: &[u8]) -> Result<(Caller, Request), Failure> {
        if bytes.len() > MAX_REQUEST {
            return Err(Failure::TooLarge);
        }
        let request = Request::decode(bytes).ok_or(Failure::Unsupported)?;
        if request.is_privileged() && !self.server.is_privileged(connection) {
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
        self.pending.insert(id, Pending { connection, awaited, deadline });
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
        self.select(|it| it.deadline <= Instant::now() || !self.server.is_connected(it.connection))
    }
}

impl RingLoop {
    /// Deadlines need no timer, because the health checks run the loop every second.
    pub(super) fn serve_control(&mut self, ready: &[Token]) -> Result<(), RingError> {
        let requests = self.control.server.take(ready);
        for id in self.control.expired() {
            self.messaging.abandon_call(id.0);
            self.control.respond(id, &Response::Failed(Failure::Timeout));
        }
        for (connection, bytes) in requests {
            match self.control.admit(connection, &bytes) {
                Ok((id, request)) => self.start_request(id, request)?,
                Err(failure) => self.control.send(connection, &Response::Failed(failure)),
            }
        }
        Ok(())
    }

    fn start_request(&mut self, id: Caller, request: Request) -> Result<(), RingError> {
        match request {
            Request::Status => {
                let date = jiff::ZonedDateTime::now().strftime("%a %b %e %H:%M:%S %Y").to_string();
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
