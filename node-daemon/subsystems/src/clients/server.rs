//! Connects [`Clients`] to sockets, with one listener per endpoint.
//!
//! [`Server`] is a [`Subsystem`] that runs in the daemon's event loop.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use cluster_ipc::accounts::{self, Account, Accounts, Key};
use cluster_ipc::endpoint::{Endpoint, Place};
use cluster_ipc::frame::{DISCONNECT, Frame};
use cluster_ipc::parts::Assembly;
pub use cluster_ipc::server::{Authority, CLUSTER_USER, MAX_CONNECTIONS, groups_of};
use cluster_ipc::server::{ConnectionId, News, Transport};
use cluster_messages::{Envelope, NodeId, Now, Outputs, Subsystem, SubsystemId};
use cluster_types::log;
use mio::Registry;
use mio::event::Event;

use super::{Action, Clients, SessionId};

/// The limit on buffered data from and to all clients together, in bytes.
pub const MAX_MEMORY: usize = 256 << 20;
/// Messages of one client that are taken before it is another's turn.
const TURN: usize = 32;
/// "Permission denied", as a refusal says it.
const EACCES: i32 = 13;

/// A client that was let in.
struct Guest {
    session: SessionId,
    endpoint: Endpoint,
    privileged: bool,
    assembly: Assembly,
    /// Bytes that are held for it, as they were counted last.
    held: usize,
}

/// A client that waits for the lookup of its user.
struct Applicant {
    endpoint: &'static str,
    client: super::Credentials,
    asked: Duration,
}

/// The subsystem that serves local clients over IPC. See the [module](self).
pub struct Server {
    clients: Clients,
    authority: Authority,
    accounts: Accounts,
    applicants: BTreeMap<ConnectionId, Applicant>,
    /// When they were last examined.
    examined_at: Duration,
    transport: Transport,
    guests: BTreeMap<ConnectionId, Guest>,
    sessions: BTreeMap<SessionId, ConnectionId>,
    /// Sum of what is held for all.
    total: usize,
    most: usize,
}

impl Server {
    /// Listens on the IPC endpoints of a node, using `mio` tokens from `first_token` upwards.
    ///
    /// # Errors
    /// When an address is in use, for example by another daemon, or listening fails.
    pub fn new(me: NodeId, node: &str, place: &Place, first_token: usize) -> io::Result<Server> {
        let names = Endpoint::ALL.into_iter().map(Endpoint::name);
        let authority = Authority::of_system();
        Ok(Server {
            clients: Clients { groups_of: None, ..Clients::new(me, node, |_| Vec::new()) },
            transport: Transport::open(place, names, first_token)?
                .with_candidates(authority.group()),
            authority,
            accounts: Accounts::default(),
            applicants: BTreeMap::new(),
            examined_at: Duration::ZERO,
            guests: BTreeMap::new(),
            sessions: BTreeMap::new(),
            total: 0,
            most: MAX_MEMORY,
        })
    }

    /// Configures the server for a Pacemaker Remote node.
    pub fn on_remote_node(self) -> Server {
        Server { clients: self.clients.on_remote_node(), ..self }
    }

    /// If `awaits` is true, makes the server report the state `wait_for_ping` until sbd has pinged it.
    pub fn awaiting_sbd(mut self, awaits: bool) -> Server {
        self.clients.sbd.awaits_ping = awaits;
        self
    }

    /// Sets the limit on buffered data in bytes; the default is [`MAX_MEMORY`].
    pub fn with_memory(self, most: usize) -> Server {
        Server { most, ..self }
    }

    /// Registers the listeners with `mio`.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn register(&mut self, registry: &Registry) -> io::Result<()> {
        self.transport.register(registry)
    }

    /// Records a readiness event, which the next [`Subsystem::handle_timeout`] processes.
    pub fn note(&mut self, event: &Event) {
        self.transport.note(event);
    }

    /// Takes note of how much is held for a client. If it is too much for all together, the one for which the
    /// most is held has to go; unprivileged clients go before any other.
    fn account(&mut self, id: ConnectionId) {
        let Some(guest) = self.guests.get_mut(&id) else { return };
        let now = guest.assembly.held() + self.transport.held(id);
        self.total = self.total + now - std::mem::replace(&mut guest.held, now);
        while self.total > self.most {
            let holding = self.guests.iter().filter(|(_, guest)| guest.held > 0);
            let largest = holding.max_by_key(|(_, guest)| (!guest.privileged, guest.held));
            let Some(largest) = largest.map(|(id, _)| *id) else { return };
            log::warn!(
                "ipc: client buffers exceed {} bytes in total; disconnecting the client with the largest backlog",
                self.most
            );
            self.close(largest);
        }
    }

    /// Admits or refuses the clients whose users are known by now.
    fn examine_applicants(&mut self, now: Duration) {
        self.examined_at = now;
        for (id, applicant) in std::mem::take(&mut self.applicants) {
            let Applicant { endpoint, client, asked } = applicant;
            let has_group = self.transport.has_group(id);
            let access = |account: &Account| {
                // The groups of a process outlast the removal of its user from them.
                self.authority.access_with(client, account, has_group && account.groups.is_none())
            };
            let suffices = |account: &Account| account.name.is_some() && access(account).is_some();
            match self.accounts.get(now, asked, &Key::Id(client.uid), suffices) {
                Some(account) => {
                    self.receive_client(id, endpoint, client, access(&account), account.groups);
                }
                None => drop(self.applicants.insert(id, applicant)),
            }
        }
    }

    /// Admits a client, unless it has no access.
    fn receive_client(
        &mut self,
        id: ConnectionId,
        endpoint: &str,
        client: super::Credentials,
        access: Option<cluster_ipc::Access>,
        groups: Option<Vec<String>>,
    ) {
        let Some(access) = access else {
            let (pid, uid) = (client.pid, client.uid);
            log::warn!(
                "ipc: {endpoint}: permission denied: process {pid} of user {uid} may not connect"
            );
            return self.transport.refuse(id, EACCES);
        };
        let known = Endpoint::ALL.into_iter().find(|known| known.name() == endpoint);
        let known = known.filter(|endpoint| self.clients.sbd.serves(*endpoint));
        let Some(endpoint) = known else { return self.transport.close(id) };
        let Some(size) = self.transport.admit(id, self.authority.group()) else { return };
        let privileged = access.privileged;
        let session = self.clients.connected(endpoint, access, size);
        if let Some(session) = self.clients.sessions.get_mut(&session) {
            session.groups = groups;
            session.is_agent = matches!(endpoint, Endpoint::CibWrite | Endpoint::CibShared)
                && is_run_by_agent(session.access.pid);
        }
        self.sessions.insert(session, id);
        let assembly = Assembly::default();
        self.guests.insert(id, Guest { session, endpoint, privileged, assembly, held: 0 });
    }

    /// Takes a part of what a client has sent.
    fn take(&mut self, now: Now, id: ConnectionId, out: &mut Outputs) {
        let Some(guest) = self.guests.get_mut(&id) else { return };
        let (session, mut messages, mut more) = (guest.session, Vec::new(), true);
        for _ in 0..TURN {
            let Some(bytes) = self.transport.receive(id) else {
                more = false;
                break;
            };
            if Frame::id_of(bytes) == Some(DISCONNECT) {
                return self.close(id);
            }
            match guest.assembly.take(bytes) {
                Ok(message) => messages.extend(message),
                Err(error) => {
                    log::warn!(
                        "ipc: {}: invalid message: {error}; disconnecting the client",
                        guest.endpoint
                    );
                    return self.close(id);
                }
            }
        }
        if more {
            self.transport.again(id);
        }
        self.account(id);
        for message in messages {
            self.clients.received(now, session, message, out);
            self.carry_out();
        }
    }

    /// Does what the clients' protocols call for.
    fn carry_out(&mut self) {
        while let Some(action) = self.clients.poll_action() {
            match action {
                Action::Send { session, channel, frames } => {
                    let Some(id) = self.sessions.get(&session).copied() else { continue };
                    self.transport.send(id, channel, frames);
                    self.account(id);
                }
                Action::Close(session) => {
                    if let Some(id) = self.sessions.get(&session).copied() {
                        self.transport.hang_up(id);
                        self.close(id);
                    }
                }
            }
        }
    }

    fn close(&mut self, id: ConnectionId) {
        self.transport.close(id);
        self.applicants.remove(&id);
        if let Some(guest) = self.guests.remove(&id) {
            self.total -= guest.held;
            self.sessions.remove(&guest.session);
            self.clients.closed(guest.session);
        }
    }
}

impl Subsystem for Server {
    fn id(&self) -> SubsystemId {
        SubsystemId::Clients
    }

    fn start(&mut self, _: Now, out: &mut Outputs) {
        self.clients.relay.send(out);
    }

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        self.clients.handle(now, envelope, out);
        self.carry_out();
        self.clients.relay.send(out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        let unknown = Account::default();
        self.transport.turn_for(now.elapsed, &|client| {
            let is_member = |known| self.authority.access_with(client, known, false).is_some();
            self.authority.privileged_access(client).is_some()
                || is_member(self.accounts.last_known(&Key::Id(client.uid)).unwrap_or(&unknown))
        });
        while let Some(news) = self.transport.poll() {
            match news {
                News::Asks { id, endpoint, client } => {
                    match self.authority.privileged_access(client) {
                        None => {
                            let applicant = Applicant { endpoint, client, asked: now.elapsed };
                            self.applicants.entry(id).or_insert(applicant);
                        }
                        access => self.receive_client(id, endpoint, client, access, None),
                    }
                }
                News::Speaks(id) => self.take(now, id, out),
                News::Gone(id) => self.close(id),
            }
        }
        self.examine_applicants(now.elapsed);
        self.clients.handle_timeout(now);
        self.clients.sbd.exit_if_due(now, out);
        self.carry_out();
        self.clients.relay.send(out);
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let lookups = (!self.applicants.is_empty()).then(|| self.examined_at + accounts::POLL);
        [self.transport.poll_timeout(), self.clients.poll_timeout(), lookups]
            .into_iter()
            .flatten()
            .min()
    }
}

/// `sudo` and `env -i` clear the environment, so ancestors count. Those in another session do not: an agent may have started
/// the daemon through which an administrator has logged in.
fn is_run_by_agent(pid: i32) -> bool {
    const MAX_ANCESTORS: usize = 16;
    let read = |pid: i32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let mut fields = stat.rsplit_once(") ")?.1.split(' ').map(|it| it.parse::<i32>().ok());
        let (parent, session) = (fields.nth(1)??, fields.nth(1)??);
        Some((pid, parent, session))
    };
    let lineage = std::iter::successors(read(pid), |(_, parent, session)| {
        read(*parent).filter(|it| it.2 == *session)
    });
    lineage.take(MAX_ANCESTORS).any(|(pid, ..)| has_agents_environment(pid))
}

fn has_agents_environment(pid: i32) -> bool {
    let environment = std::fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
    let mut variables = environment.split(|byte| *byte == 0);
    variables
        .any(|it| it.starts_with(b"OCF_RESOURCE_INSTANCE=") || it.starts_with(b"CRM_alert_kind="))
}
