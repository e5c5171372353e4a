//! The CIB manager of a node: [`cib_model::manager`], connected to a mailbox and to a [`Store`].

pub(crate) mod agents;
pub mod apply;
mod audit;
mod backlog;
mod directory;
mod host;
mod journal;
mod lookups;
mod store;
mod writer;

pub use cib_model::manager::{InvalidQuorateVersion, LocalChanges, MAX_IN_FLIGHT, QuorateVersion};
pub use directory::{Directory, OpenFile, SystemDirectory};
pub use host::{GroupsOf, concerns_one_node};
pub use journal::Record;
pub use store::{CibFiles, Health, LoadError, Loaded, Store};
pub use writer::BackgroundStore;

use std::time::Duration;

use cib_model::Document;
use cib_model::manager::{Input, Manager, Output, Ring, Settings};
use cib_model::schema::Schema;
use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::{
    Address, Body, CibAnswer, CibError, CibOperation, CibOutdated, Ending, Envelope, GroupView,
    Membership, NodeId, Now, Outputs, Stable, Subsystem, SubsystemId, ToController,
};
use cluster_types::log;

use self::backlog::Backlog;
use crate::fencer::WatchdogCheck;

/// The CIB manager subsystem of one node (Pacemaker's `pacemaker-based`). See the [module](self).
pub struct CibManager {
    me: NodeId,
    manager: Manager<host::Node>,
    store: Box<dyn Store>,
    backlog: Backlog,
    /// `None` unless it uses the groups of this host.
    lookups: Option<lookups::Lookups>,
    is_disk_failing: bool,
    /// What the clients subsystem was last sent, with token 0: why it must not multicast changes by itself.
    restriction: Option<CibError>,
    /// When the latest write counts as hung, unless it has completed.
    write_deadline: Option<Duration>,
}

impl std::fmt::Debug for CibManager {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CibManager").field("me", &self.me).finish_non_exhaustive()
    }
}

impl CibManager {
    /// Creates the CIB manager of node `me`, and loads the CIB from `store`.
    pub fn new(me: NodeId, name: &str, mut store: Box<dyn Store>, schema: &str) -> CibManager {
        let (document, quorate_version) = match store.load() {
            Loaded::Found(document, _) if planted(Mutation::ForgetQuorateVersion) => {
                (document, QuorateVersion::default())
            }
            Loaded::Found(document, quorate_version) => (document, quorate_version),
            Loaded::Nothing => (apply::empty(schema), QuorateVersion::default()),
            Loaded::Unusable(error) => {
                log::error!(
                    "cib: no usable CIB on disk: {error}; starting empty until the CIB is synced from the cluster"
                );
                (apply::empty(schema), QuorateVersion::default())
            }
        };
        let mut settings = Settings::new(me, name);
        settings.disk_timeout = writer::WAIT_LIMIT;
        let host = host::Node {
            groups_of: |_| Vec::new(),
            groups: None,
            watchdog: None,
            newest_schema: Schema::NEWEST,
        };
        let mut manager = Manager::new(settings, host, document, quorate_version);
        manager.protect_local_changes(store.load_local_changes().as_ref());
        CibManager {
            me,
            manager,
            store,
            backlog: Backlog::default(),
            lookups: None,
            is_disk_failing: false,
            restriction: Some(CibError::NotConnected),
            write_deadline: None,
        }
    }

    /// This node's replica of the CIB. In a large cluster, the first call after a change decompresses all history.
    pub fn document(&self) -> &Document {
        self.manager.document()
    }

    /// Uses the groups of this host, without blocking.
    pub fn with_system_groups(self) -> CibManager {
        CibManager { lookups: Some(lookups::Lookups::default()), ..self }
    }

    /// Rejects changes that set a watchdog fencing timeout that is incompatible with this node's watchdog.
    pub fn with_watchdog(mut self, check: WatchdogCheck) -> CibManager {
        self.manager.host_mut().watchdog = Some(check);
        self
    }

    /// Sets the newest schema to which an upgrade request on this node may upgrade the CIB.
    pub fn with_newest_schema(mut self, newest_schema: Schema) -> CibManager {
        self.manager.host_mut().newest_schema = newest_schema;
        self
    }

    /// Sets the cluster size above which operation history is compressed in memory; see [`Settings::pack_above`].
    pub fn with_packing_above(mut self, nodes: usize) -> CibManager {
        self.manager.pack_above(nodes);
        self
    }

    fn disk(&self) -> Input<Address> {
        Input::Disk { kept: self.store.kept(), health: self.store.health() }
    }

    fn step(&mut self, now: Now, input: Input<Address>, out: &mut Outputs) {
        // A store whose write hangs cannot report that.
        self.manager.handle(now, self.disk());
        let backlog = self.backlog.take().into_iter();
        for input in backlog.map(|(from, change)| Input::Delivered(from, change)).chain([input]) {
            let author = audit::author(&input);
            let by_agent = author.as_ref().is_some_and(|it| agents::is_local_agent(it, self.me));
            let before = by_agent.then(|| self.manager.configuration());
            self.manager.handle(now, input);
            if let Some(request) =
                before.and_then(|it| agents::record(&it, &self.manager.configuration()))
            {
                self.manager.handle(
                    now,
                    Input::Request(Address { node: self.me, subsystem: SubsystemId::Cib }, request),
                );
            }
            loop {
                while let Some(operation) = self.manager.poll_local_changes() {
                    self.store.store_local_changes(operation);
                }
                let Some(output) = self.manager.poll_output() else { break };
                if let (Some(author), Output::Save { patch: Some(patch), .. }) = (&author, &output)
                    && let Some(event) = audit::event(author, patch)
                {
                    out.record(event);
                }
                self.carry_out(now, output, out);
            }
        }
        self.store.begin();
        let restriction = match self.is_disk_failing {
            true => Some(CibError::Unusable),
            false => self.manager.has_lost_quorum().then_some(CibError::NoQuorum),
        };
        if restriction != self.restriction {
            self.restriction.clone_from(&restriction);
            out.here(
                SubsystemId::Clients,
                CibAnswer { token: 0, result: restriction.map_or(Ok(None), Err) },
            );
        }
    }

    fn carry_out(&mut self, now: Now, output: Output<Address>, out: &mut Outputs) {
        match output {
            Output::Broadcast(message) => out.all(SubsystemId::Cib, message),
            Output::Send(node, message) => out.node(node, SubsystemId::Cib, message),
            Output::Answer(client, answer) => out.reply(client, answer),
            Output::Changed(client, changed) => out.here(client.subsystem, changed),
            Output::Outdated(client) => out.here(client.subsystem, CibOutdated),
            Output::Save { document, patch, quorate_version } => match patch {
                Some(patch) => {
                    self.write_deadline =
                        Some(now.elapsed + writer::WAIT_LIMIT + Duration::from_secs(1));
                    self.store.save(&document, &patch, quorate_version);
                }
                None => self.store.certify(&document, quorate_version),
            },
            Output::Flush => {
                self.store.announce();
                // The store does not report what was durable before it was asked.
                self.manager.handle(now, self.disk());
            }
            Output::DiskDoubted(doubted) => {
                self.is_disk_failing = doubted;
                out.send(ToController::DiskFailing(doubted));
            }
        }
    }
}

impl Subsystem for CibManager {
    fn id(&self) -> SubsystemId {
        SubsystemId::Cib
    }

    fn start(&mut self, _: Now, _: &mut Outputs) {}

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        let from = envelope.from;
        let input = match envelope.body {
            Body::CibRequest(request) => {
                // A controller subscribes when it starts.
                if self.is_disk_failing && matches!(request.operation, CibOperation::Subscribe(_)) {
                    out.send(ToController::DiskFailing(true));
                }
                // A clients subsystem that has just started sends all changes here.
                if from.subsystem == SubsystemId::Clients
                    && matches!(
                        request.operation,
                        CibOperation::Update { .. } | CibOperation::Transaction(_)
                    )
                {
                    self.restriction = Some(CibError::NotConnected);
                }
                if let Some(lookups) = self.lookups.as_mut().filter(|_| request.user.is_some()) {
                    lookups.waiting.push((now.elapsed, from, request));
                    return self.resume_requests(now, out);
                }
                Input::Request(from, request)
            }
            Body::CibPeer(message)
                if from.node == self.me && from.subsystem != SubsystemId::Cib =>
            {
                Input::DeliveredFromClient(from, message)
            }
            Body::CibPeer(message) if from.node != self.me && self.manager.may_lag() => {
                let Some(message) = self.backlog.keep(now.elapsed, from.node, message) else {
                    return;
                };
                Input::Delivered(from.node, message)
            }
            Body::CibPeer(message) => Input::Delivered(from.node, message),
            Body::CibKept(_) => self.disk(),
            Body::Stable(Stable(messages)) => Input::Stable(messages),
            Body::GroupView(GroupView { members, left, .. }) => Input::Group { members, left },
            Body::Membership(Membership { sequence, members, quorate, settled, configured }) => {
                let configured = configured.len();
                Input::Ring(Ring { sequence, members, configured, quorate, settled })
            }
            Body::Stop => {
                self.step(now, self.disk(), out);
                return out.end(Ending::Done);
            }
            other => return log::warn!("cib: ignoring unexpected message {other:?}"),
        };
        self.step(now, input, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        self.write_deadline.take_if(|at| *at <= now.elapsed);
        self.resume_requests(now, out);
        self.step(now, Input::Timeout, out);
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let lookups = self.lookups.as_ref().and_then(lookups::Lookups::poll_timeout);
        [self.manager.poll_timeout(), self.backlog.until(), lookups, self.write_deadline]
            .into_iter()
            .flatten()
            .min()
    }
}
