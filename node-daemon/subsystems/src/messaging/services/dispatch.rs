//! One state machine that serves all five corosync IPC services: cpg, cmap, cfg, quorum and votequorum.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_ipc::Credentials;
use cluster_types::log;
use cpg::group::ClientId;
use cpg::node::Node;
use cpg::{GroupName, NodeId, Time};
use quorum::status::Status;
use quorum::votes::NodeState;

use crate::messaging::services::access::{Refused, is_allowed};
use crate::messaging::services::configuration::{Configuration, NodeLinks};
use crate::messaging::services::fields::{Fields, HEADER, Layout, Malformed};
use crate::messaging::services::groups::Groups;
use crate::messaging::services::map::{Entries, Map, Value};
use crate::messaging::services::quorum::{Members, Quorum, Verdict};
use crate::messaging::services::votes::Votes;
use crate::messaging::services::{
    Code, Output, Outputs, configuration, groups, map, quorum as quorum_service, votes,
};

/// The request by which a client says that it goes.
const DISCONNECT: u32 = -3_i32 as u32;
/// How long those who follow may take to say whether this node may stop, unless `cfg.shutdown_timeout` says otherwise.
const WAIT_LIMIT: Duration = Duration::from_secs(5);

/// Identifies a client of the IPC services. The embedding daemon assigns the numbers, and must not reuse them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Client(pub u64);

/// One of corosync's IPC services.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Service {
    /// cmap: the key-value store of configuration and runtime state.
    #[doc(alias = "cmap")]
    Map,
    /// cfg: node and link status, reload and shutdown.
    #[doc(alias = "cfg")]
    Configuration,
    /// cpg: closed process groups.
    #[doc(alias = "cpg")]
    Groups,
    /// quorum: whether the partition is quorate.
    Quorum,
    /// votequorum: vote counts and the quorum device.
    #[doc(alias = "votequorum")]
    Votes,
}

impl Service {
    /// All five corosync IPC services, in declaration order.
    pub const ALL: [Service; 5] =
        [Service::Map, Service::Configuration, Service::Groups, Service::Quorum, Service::Votes];

    /// The name of the service's IPC endpoint, such as `cpg`.
    pub const fn name(self) -> &'static str {
        match self {
            Service::Map => "cmap",
            Service::Configuration => "cfg",
            Service::Groups => "cpg",
            Service::Quorum => "quorum",
            Service::Votes => "votequorum",
        }
    }

    /// The service whose IPC endpoint has this name.
    pub fn from_name(name: &str) -> Option<Service> {
        Service::ALL.into_iter().find(|service| service.name() == name)
    }
}

/// The state machine that serves cpg, cmap, cfg, quorum and votequorum clients. See the [module](self).
#[derive(Debug)]
pub struct Services {
    clients: BTreeMap<Client, Service>,
    groups: Groups,
    quorum: Quorum,
    votes: Votes,
    map: Map,
    configuration: Configuration,
    status: Option<Status>,
    outputs: Outputs,
}

impl Services {
    /// Creates the IPC services of node `me`. `hidden` lists the daemon's own process groups, which clients can neither
    /// see nor join.
    pub fn new(me: NodeId, hidden: impl IntoIterator<Item = GroupName>) -> Services {
        Services {
            clients: BTreeMap::new(),
            groups: Groups::new(hidden),
            quorum: Quorum::default(),
            votes: Votes::default(),
            map: Map::default(),
            configuration: Configuration::new(me),
            status: None,
            outputs: Outputs::default(),
        }
    }

    /// Checks whether a client may connect now.
    ///
    /// # Errors
    /// When quorum has not been calculated for any membership yet, or the client lacks permission.
    pub fn admits(&self, client: Credentials) -> Result<(), Refused> {
        match () {
            () if self.status.as_ref().is_none_or(|status| status.ring.is_none()) => {
                Err(Refused::NotReady)
            }
            () if !is_allowed(client, self.map.configuration()) => Err(Refused::Access),
            () => Ok(()),
        }
    }

    /// Registers a new client.
    ///
    /// # Errors
    /// When too many clients are connected.
    pub fn connect(
        &mut self,
        client: Client,
        service: Service,
        credentials: Credentials,
        node: &mut Node,
    ) -> Result<(), Refused> {
        match service {
            Service::Map => self.map.connect(client),
            Service::Configuration => self.configuration.connect(client),
            Service::Groups => {
                let connected = self.groups.connect(client, credentials.pid as u32, node);
                connected.map_err(|_| Refused::TooMany)?;
            }
            Service::Quorum => self.quorum.connect(client),
            Service::Votes => self.votes.connect(client),
        }
        self.clients.insert(client, service);
        Ok(())
    }

    /// Removes a client that has disconnected. The other members of its group see its process go down.
    pub fn disconnect(&mut self, client: Client, node: &mut Node, time: Time) {
        self.outputs.ordering.remove(&client);
        match self.clients.remove(&client) {
            Some(Service::Map) => self.map.disconnect(client),
            Some(Service::Configuration) => {
                self.configuration.disconnect(client, &mut self.outputs)
            }
            Some(Service::Groups) => self.groups.disconnect(client, node, time),
            Some(Service::Quorum) => self.quorum.disconnect(client),
            Some(Service::Votes) => self.votes.disconnect(client),
            None => {}
        }
    }

    /// Whether the client's next request may be read, because none of its requests is pending.
    pub fn takes(&self, client: Client) -> bool {
        !self.outputs.ordering.contains(&client) && !self.groups.is_waiting(client)
    }

    /// Handles a client's request, and queues the resulting outputs.
    pub fn request(&mut self, client: Client, request: Vec<u8>, (node, time): (&mut Node, Time)) {
        let Some(service) = self.clients.get(&client).copied() else { return };
        if Fields(&request).u32(0) == Ok(DISCONNECT) {
            return self.outputs.queue.push_back(Output::Close(client));
        }
        match self.dispatch((client, service), request, (node, time)) {
            Ok(true) => {}
            Ok(false) => {
                self.outputs.answer(client, Layout::new(0, HEADER, Code::InvalidParam));
            }
            Err(error) => {
                log::warn!("{}: {error}; disconnecting the client", service.name());
                self.outputs.queue.push_back(Output::Close(client));
            }
        }
    }

    /// False if there is no such request.
    fn dispatch(
        &mut self,
        (client, service): (Client, Service),
        request: Vec<u8>,
        (node, time): (&mut Node, Time),
    ) -> Result<bool, Malformed> {
        let out = &mut self.outputs;
        let known = match service {
            Service::Groups => groups::Request::decode(request)?
                .map(|request| self.groups.request(client, request, (node, time), out)),
            Service::Map => map::Request::decode(&request)?
                .map(|request| self.map.request(client, request, out)),
            Service::Quorum => quorum_service::Request::decode(&request)?
                .map(|request| self.quorum.request(client, request, out)),
            Service::Votes => votes::Request::decode(&request)?
                .map(|request| self.votes.request(client, request, self.status.as_ref(), out)),
            Service::Configuration => {
                let wait_limit = match self.map.configuration().get("cfg.shutdown_timeout") {
                    Some(Value::U32(millis)) => Duration::from_millis((*millis).into()),
                    _ => WAIT_LIMIT,
                };
                let now = time.since(Time::ZERO);
                configuration::Request::decode(&request)?.map(|request| {
                    self.configuration.request(client, request, (now, wait_limit), out)
                })
            }
        };
        Ok(known.is_some())
    }

    /// Retries the requests that are waiting for the ring. Call it when the ring may accept more messages.
    pub fn resume(&mut self, node: &mut Node, time: Time) {
        if self.groups.are_waiting() {
            self.groups.resume(node, time, &mut self.outputs);
        }
    }

    /// Delivers a process group event to the IPC client that it is for. Returns the event if it is for another
    /// connection, such as the daemon's own.
    pub fn group_event(&mut self, me: NodeId, event: (ClientId, cpg::Event)) -> Option<cpg::Event> {
        self.groups.event(me, event, &mut self.outputs)
    }

    /// Notifies quorum clients of a new ring membership, once it is synchronised. Report its quorum state afterwards.
    pub fn members(&mut self, members: Members) {
        self.quorum.take_members(members.clone(), &mut self.outputs);
        self.votes.take_members(members, &mut self.outputs);
    }

    /// Notifies clients of the quorum state of the current ring. `nodes` has the id and state of every node ever seen;
    /// id 0 stands for a registered quorum device.
    pub fn verdict(&mut self, verdict: Verdict, nodes: Vec<(u32, NodeState)>) {
        self.quorum.take_verdict(verdict.clone(), &mut self.outputs);
        self.votes.take_verdict(verdict, nodes, &mut self.outputs);
    }

    /// Reports that the expected votes have changed.
    pub fn expected(&mut self, expected: u32) {
        self.votes.take_expected(expected, &mut self.outputs);
    }

    /// Updates the votequorum status. Call it after every change.
    pub fn status(&mut self, status: Status) {
        self.status = Some(status);
    }

    /// Replaces the whole configuration map. Call it after every change; clients that track keys are notified of the
    /// differences.
    pub fn configure(&mut self, entries: Entries) {
        self.map.configure(entries, &mut self.outputs);
    }

    /// Whether any client is using the cmap statistics map. If so, the daemon must refresh that map every second.
    pub fn is_counted(&self) -> bool {
        self.map.is_counted()
    }

    /// Replaces the whole statistics map.
    pub fn count(&mut self, entries: Entries) {
        self.map.count(entries, &mut self.outputs);
    }

    /// Sends a client the result of its [`Order`](crate::messaging::services::Order).
    pub fn answer(&mut self, client: Client, result: Code) {
        if !self.outputs.ordering.remove(&client) {
            return;
        }
        match self.clients.get(&client) {
            Some(Service::Map) => self.map.answer(client, result, &mut self.outputs),
            Some(Service::Configuration) => {
                self.configuration.answer(client, result, &mut self.outputs);
            }
            Some(Service::Votes) => Votes::answer(client, result, &mut self.outputs),
            Some(Service::Groups | Service::Quorum) | None => {}
        }
    }

    /// Answers a client's query for the configured nodes and their links, in order of node id.
    pub fn show(&mut self, client: Client, nodes: &[NodeLinks]) {
        if self.outputs.ordering.remove(&client) {
            self.configuration.show(client, nodes, &mut self.outputs);
        }
    }

    /// The next output to execute.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.queue.pop_front()
    }

    /// Handles the timeout for clients' answers to a shutdown request.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.configuration.handle_timeout(now, &mut self.outputs);
    }

    /// When to call [`Services::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.configuration.poll_timeout()
    }
}
