//! Corosync clients: their IPC connections and the ring notifications that they receive.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::time::Duration;

use cluster_ipc::server::{ConnectionId, News};
use cluster_ipc::{Place, Transport};
use cluster_types::log;
use cpg::group::ClientId;
use cpg::node::Node;
use cpg::{NodeId, Time};
use mio::{Registry, Token};
use quorum::votes;

use super::view;
use crate::messaging::services::access::Refused;
use crate::messaging::services::quorum::{Members, Verdict};
use crate::messaging::services::{Client, Code, Order, Output, Service, Services};
use crate::messaging::{Messaging, RingReport};

/// Most requests of one client per turn.
const TURN: usize = 64;
/// How often the statistics are sampled while a client tracks them.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// A client with more unread bytes may not send, or a fast sender would never catch up.
const MAX_UNREAD: usize = 16 << 20;
/// Most unread bytes of all clients together.
const MAX_MEMORY: usize = 512 << 20;

/// See the [module](self).
pub(super) struct CorosyncClients {
    me: NodeId,
    services: Services,
    transport: Transport,
    connections: BTreeMap<Client, ConnectionId>,
    /// Clients under backpressure.
    stalled: BTreeSet<Client>,
    orders: VecDeque<(Client, Order)>,
    /// The last sample of the statistics, while a client tracks them.
    counted: Option<Duration>,
}

impl CorosyncClients {
    /// Listens on corosync's sockets, with the tokens from `first_token` on.
    ///
    /// # Errors
    /// When an address is taken, as by corosync itself.
    pub(super) fn open(
        me: NodeId,
        place: &Place,
        registry: &Registry,
        first_token: usize,
    ) -> io::Result<CorosyncClients> {
        let names = Service::ALL.into_iter().map(Service::name);
        let mut transport = Transport::open(place, names, first_token)?.sharing_memory();
        transport.register(registry)?;
        Ok(CorosyncClients {
            me,
            services: Services::new(me, Messaging::groups()),
            transport,
            connections: BTreeMap::new(),
            stalled: BTreeSet::new(),
            orders: VecDeque::new(),
            counted: None,
        })
    }

    pub(super) fn are_connected(&self) -> bool {
        !self.connections.is_empty()
    }

    pub(super) fn note(&mut self, ready: &[Token]) {
        ready.iter().for_each(|token| self.transport.note_token(*token));
    }

    /// Whether [`CorosyncClients::serve`] would do nothing now.
    pub(super) fn is_idle(&self, now: Duration) -> bool {
        self.stalled.is_empty() && self.poll_timeout().is_none_or(|at| at > now)
    }

    /// When to call [`CorosyncClients::serve`] at the latest.
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        let count = self.services.is_counted().then_some(self.count_at());
        let others = [self.transport.poll_timeout(), self.services.poll_timeout(), count];
        others.into_iter().flatten().min()
    }

    /// Accepts connections and handles requests.
    pub(super) fn serve(&mut self, node: &mut Node, time: Time) {
        let now = time.since(Time::ZERO);
        self.services.handle_timeout(now);
        self.services.resume(node, time);
        for client in std::mem::take(&mut self.stalled) {
            match self.connections.get(&client) {
                Some(id) if self.may_send(client, *id) => self.transport.again(*id),
                Some(_) => drop(self.stalled.insert(client)),
                None => {}
            }
        }
        let services = &self.services;
        self.transport.turn_for(now, &|client| services.admits(client) != Err(Refused::Access));
        while let Some(news) = self.transport.poll() {
            match news {
                News::Asks { id, endpoint, client } => {
                    let Some(service) = Service::from_name(endpoint) else { continue };
                    let number = Client(id.number());
                    let services = &mut self.services;
                    let admitted = services.admits(client);
                    if let Err(refused) =
                        admitted.and_then(|()| services.connect(number, service, client, node))
                    {
                        log::info!(
                            "{endpoint}: rejected IPC connection from process {}: {refused}",
                            client.pid
                        );
                        self.transport.refuse(id, refused.errno());
                    } else if self.transport.admit(id, None).is_some() {
                        self.connections.insert(number, id);
                    } else {
                        self.services.disconnect(number, node, time);
                    }
                }
                News::Speaks(id) => self.take(id, node, time),
                News::Gone(id) => self.forget(Client(id.number()), node, time),
            }
        }
        self.flush(node, time);
    }

    fn may_send(&self, client: Client, id: ConnectionId) -> bool {
        self.services.takes(client) && self.transport.held(id) <= MAX_UNREAD
    }

    fn take(&mut self, id: ConnectionId, node: &mut Node, time: Time) {
        let client = Client(id.number());
        for _ in 0..TURN {
            if !self.may_send(client, id) {
                self.stalled.insert(client);
                return;
            }
            let Some(request) = self.transport.take(id) else { return };
            self.services.request(client, request, (node, time));
        }
        self.transport.again(id);
    }

    fn forget(&mut self, client: Client, node: &mut Node, time: Time) {
        self.connections.remove(&client);
        self.services.disconnect(client, node, time);
    }

    /// Sends queued output, and collects administrative requests.
    pub(super) fn flush(&mut self, node: &mut Node, time: Time) {
        while let Some(output) = self.services.poll_output() {
            match output {
                Output::Send { client, channel, packet } => {
                    if let Some(id) = self.connections.get(&client) {
                        self.transport.send_packet(*id, channel, packet);
                    }
                }
                Output::Close(client) => {
                    if let Some(id) = self.connections.get(&client) {
                        self.transport.close(*id);
                    }
                    self.forget(client, node, time);
                }
                Output::Order { client, order } => self.orders.push_back((client, order)),
            }
        }
        self.transport.settle();
        self.transport.relieve(MAX_MEMORY);
    }

    /// Returns the event unless it is for a corosync client.
    pub(super) fn group_event(&mut self, id: ClientId, event: cpg::Event) -> Option<cpg::Event> {
        self.services.group_event(self.me, (id, event))
    }

    pub(super) fn notification(&mut self, notification: votes::Output, has_device: bool) {
        match notification {
            votes::Output::Members { ring, members, joined, left } => {
                self.services.members(Members { ring: Some(ring), members, joined, left });
            }
            votes::Output::Verdict { quorate, ring, members, nodes } => {
                let mut nodes: Vec<_> =
                    nodes.into_iter().map(|(node, state)| (node.get(), state)).collect();
                if has_device {
                    nodes.push((0, votes::NodeState::Member));
                }
                self.services.verdict(Verdict { quorate, ring, members }, nodes);
            }
            votes::Output::ExpectedVotes(expected) => self.services.expected(expected),
            _ => {}
        }
    }

    fn count_at(&self) -> Duration {
        self.counted.map_or(Duration::ZERO, |at| at + SAMPLE_INTERVAL)
    }

    pub(super) fn are_due_to_count(&self, now: Duration) -> bool {
        self.services.is_counted() && self.count_at() <= now
    }

    pub(super) fn show(&mut self, report: &RingReport, now: Duration) {
        if let Some(status) = &report.quorum {
            self.services.status(status.clone());
        }
        self.services.configure(view::configuration(report));
        self.counted = self.services.is_counted().then_some(now);
        if self.counted.is_some() {
            self.services.count(view::statistics(report));
        }
    }

    pub(super) fn poll_order(&mut self) -> Option<(Client, Order)> {
        self.orders.pop_front()
    }

    pub(super) fn show_nodes(&mut self, client: Client, report: &RingReport) {
        self.services.show(client, &view::nodes(report));
    }

    pub(super) fn answer(&mut self, client: Client, result: Code) {
        self.services.answer(client, result);
    }
}
