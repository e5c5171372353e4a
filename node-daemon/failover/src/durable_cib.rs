//! The shared cluster state, persisted in a durable log.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::ops::Deref;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::path::Path;
use std::time::{Duration, Instant};

use cib_model::Document;
use cib_model::settings::ClusterOption;
use cluster_member::Cluster;
use cluster_member::durable::{
    Busy, Event, FencingToken, Node, Pending, RequestError, Role, Stall, Status,
};
use fencing::watchdog::{Watchdog, WatchdogError};
use policy_engine::transition::Transition;

use crate::coordinator::{Coordinator, Log};
use crate::ledger::{Change, Command, Ledger};
use crate::watchdog::{self, OwnWatchdog};
use crate::{
    ConfigureError, Error, Location, Order, Report, Shutdown, attributes, configuration, location,
};

/// The future result of an administrator's change, available once the cluster has committed or refused it.
pub type PendingChange = Pending<Result<(), ConfigureError>>;

/// A CIB that all nodes keep on disk, with the status of nodes and resources kept up to date.
///
/// Requests have no timeout: without quorum they wait, and [`DurableCib::next_event`] gives the reason.
pub struct DurableCib {
    coordinator: Coordinator<DiskLog>,
    name: String,
    /// The configuration given to `open`, until it has been compared with the stored one.
    given: Option<String>,
    warnings: VecDeque<String>,
    /// The epoch of the last configuration that was checked for ignored settings.
    checked: Option<u64>,
    opened: Instant,
}

struct DiskLog {
    node: Node<Ledger>,
    proposed: VecDeque<PendingChange>,
}

impl DiskLog {
    fn collect(&mut self) -> Result<(), Error> {
        while let Some(result) = self.proposed.front_mut().and_then(Pending::take) {
            self.proposed.pop_front();
            match result {
                Ok(_) | Err(RequestError::ResultLost) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

impl Log for DiskLog {
    fn ledger(&self) -> impl Deref<Target = Ledger> {
        self.node.state()
    }

    fn leads(&self) -> bool {
        self.node.leadership().is_some()
    }

    fn is_current(&self) -> bool {
        self.node.status().stall.is_none()
    }

    fn is_idle(&self) -> bool {
        self.proposed.is_empty()
    }

    fn reachable(&self) -> impl Iterator<Item = u32> {
        self.node.status().nodes.iter().filter(|node| node.reachable).map(|node| node.id)
    }

    fn has_majority(&self) -> bool {
        has_majority(self.node.status())
    }

    fn barrier(&mut self) -> Option<Pending<()>> {
        Some(self.node.barrier())
    }

    fn propose(&mut self, command: &Command) -> Result<(), Error> {
        let mut pending = self.node.propose(command);
        pending.take().transpose()?;
        self.proposed.push_back(pending);
        Ok(())
    }
}

pub(crate) fn has_majority(status: &Status) -> bool {
    let voters = || status.nodes.iter().filter(|node| node.role != Role::Joining);
    2 * voters().filter(|node| node.reachable).count() > voters().count()
}

struct DocumentOf<G>(G);

impl<G: Deref<Target = Ledger>> Deref for DocumentOf<G> {
    type Target = Document;

    fn deref(&self) -> &Document {
        &self.0.cib
    }
}

fn prepare(cib: &mut Document) -> Result<BTreeMap<u32, String>, String> {
    let names = configuration::prepare(cib)?;
    if watchdog::is_enabled(cib) {
        // Without it the scheduler fences only if a device is configured.
        configuration::set_option(cib, ClusterOption::HaveWatchdog.name(), "true");
    }
    // Once it is stored, a configuration that the agents refuse would stop every daemon.
    for name in names.values() {
        fencing::name::NodeName::new(name).map_err(|error| error.to_string())?;
        configuration::fencing(cib, name).map_err(|error| match error {
            Error::Cib(reason) => reason,
            error => error.to_string(),
        })?;
    }
    Ok(names)
}

fn configuration_text(cib: &Document) -> String {
    cib.root().child("configuration").map(|section| section.to_xml_compact()).unwrap_or_default()
}

impl DurableCib {
    /// Opens node `me`; see [`Node::open`]. A new cluster starts with the `cib` passed on the node with the lowest id.
    ///
    /// From then on the stored CIB is used, and passing a different `cib` only causes an [`Event::Warning`]. So does a
    /// cluster of two nodes, which cannot fail over.
    ///
    /// # Errors
    /// When the CIB is invalid or lists other nodes than the cluster, or the log cannot be opened.
    pub fn open(
        cluster: &Cluster,
        me: u32,
        directory: impl AsRef<Path>,
        mut cib: Document,
    ) -> Result<DurableCib, Error> {
        let names = prepare(&mut cib).map_err(Error::Cib)?;
        configuration::check_nodes(&names, cluster).map_err(Error::Cib)?;
        let name = names.get(&me).cloned().unwrap_or_default();
        let given = Some(configuration_text(&cib));
        let warnings = VecDeque::from_iter(configuration::size_warning(names.len()));
        warnings.iter().for_each(|text| log::warn!("failover: {text}"));
        let mut node = Node::open(cluster, me, directory, Ledger::new(cib, names))?;
        node.set_request_timeout(Duration::MAX);
        let timeout = Some(node.failure_timeout());
        let coordinator =
            Coordinator::new(DiskLog { node, proposed: VecDeque::new() }, me, timeout);
        let opened = Instant::now();
        Ok(DurableCib { coordinator, name, given, warnings, checked: None, opened })
    }

    pub(crate) fn busy(&self) -> Busy {
        self.coordinator.log.node.busy()
    }

    fn node(&mut self) -> &mut Node<Ledger> {
        &mut self.coordinator.log.node
    }

    /// This node's copy of the CIB.
    pub fn document(&self) -> impl Deref<Target = Document> {
        DocumentOf(self.coordinator.log.ledger())
    }

    /// How often the configuration has changed. Call [`Agents::configure`](crate::Agents::configure) when it rises.
    pub fn epoch(&self) -> u64 {
        self.coordinator.log.ledger().epoch
    }

    /// The name of this node in the CIB.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// A transient attribute of a node; see [`Report::attribute`].
    pub fn attribute(&self, node: u32, name: &str) -> Option<String> {
        attributes::get(&self.document(), node, name).map(str::to_owned)
    }

    /// Where a primitive, group or clone is active, by this node's copy of the CIB, which can lag behind the leader's.
    /// `None` if there is no such resource. Each call runs the scheduler.
    pub fn locate(&self, resource: &str) -> Option<Location> {
        let reachable = self.coordinator.is_informed().then(|| self.coordinator.members());
        location::locate(&self.coordinator.log.ledger(), resource, reachable.as_deref())
    }

    /// Whether a node is known to run nothing: it is in standby with all resources probed and stopped, or it has left
    /// cleanly or was fenced. False without quorum. A drained node is not fenced when its daemon exits.
    pub fn is_drained(&self, node: u32) -> bool {
        let ledger = self.coordinator.log.ledger();
        self.coordinator.is_informed()
            && ledger.names.contains_key(&node)
            && (ledger.is_down(node) || location::is_drained(&ledger, node))
    }

    /// Begins a [shutdown](crate::Daemon::shutdown), unless one has begun. Keep the loop running until there is a
    /// [`DurableCib::shutdown_result`], then call [`DurableCib::close`].
    pub fn begin_shutdown(&mut self, timeout: Duration) {
        self.coordinator.begin_shutdown(self.opened.elapsed(), timeout);
    }

    /// The result of the shutdown, once it is over. The node then takes no more actions, and must exit.
    pub fn shutdown_result(&self) -> Option<Shutdown> {
        self.coordinator.shutdown_result()
    }

    /// Hands over leadership and closes the log; see [`Node::shutdown`]. It stops no resource.
    ///
    /// # Errors
    /// When the log fails.
    pub fn close(self) -> Result<(), Error> {
        Ok(self.coordinator.log.node.shutdown()?)
    }

    /// Gives this node a watchdog, which is armed while the cluster option `stonith-watchdog-timeout` is set. It resets
    /// the host within twice `timeout` when the daemon hangs, crashes, loses quorum or is being fenced.
    ///
    /// `arm` opens the device with the timeout that it is passed, as
    /// [`HardwareWatchdog::arm`](fencing::watchdog::HardwareWatchdog::arm) does.
    ///
    /// # Errors
    /// Unless `timeout` is whole seconds and at least four failure timeouts, which outlasts an election; and on a
    /// second call.
    pub fn use_watchdog<W: Watchdog + Send + 'static>(
        &mut self,
        timeout: Duration,
        arm: impl FnMut(Duration) -> Result<W, WatchdogError> + Send + 'static,
    ) -> Result<(), Error> {
        let least = self.node().failure_timeout() * 4;
        let reason = if self.coordinator.watchdog.is_some() {
            "this node already has a watchdog".to_owned()
        } else if timeout < least || timeout.subsec_nanos() != 0 {
            format!("expected whole seconds, and at least {least:?} (four failure timeouts)")
        } else {
            self.coordinator.watchdog = Some(OwnWatchdog::new(timeout, arm));
            let seconds = timeout.as_secs().to_string();
            return self.report(Report::attribute(watchdog::TIMEOUT, Some(&seconds)));
        };
        Err(WatchdogError::Timeout { timeout, error: std::io::Error::other(reason) }.into())
    }

    /// This node's view of the cluster: the leader and the nodes.
    pub fn status(&self) -> &Status {
        self.coordinator.log.node.status()
    }

    /// The fencing token of the current leadership period, if this node is the leader now; see [`Node::leadership`].
    pub fn leadership(&self) -> Option<FencingToken> {
        self.coordinator.log.node.leadership()
    }

    /// The next event of the cluster, such as a new leader or a lack of quorum.
    pub fn next_event(&mut self) -> Option<Event> {
        self.warnings.pop_front().map(Event::Warning).or_else(|| self.node().next_event())
    }

    /// How long an event loop may wait for this value's file descriptor to become readable before it must call
    /// [`DurableCib::turn`].
    pub fn timeout(&self) -> Duration {
        self.coordinator.log.node.timeout().min(self.coordinator.timeout())
    }

    /// Handles received messages, and blocks only to sync the log. The leader also records lost nodes and issues
    /// actions.
    ///
    /// # Errors
    /// When the log fails, or this node was removed. The process must then exit.
    pub fn turn(&mut self) -> Result<(), Error> {
        self.node().turn(Some(Duration::ZERO))?;
        self.coordinator.log.collect()?;
        if self.status().stall == Some(Stall::Removed) {
            return Err(RequestError::Removed.into());
        }
        if self.coordinator.has_joined() && self.checked != Some(self.epoch()) {
            self.check_settings();
        }
        if self.coordinator.has_joined()
            && let Some(given) = self.given.take()
        {
            self.compare_with_stored(&given)?;
        }
        self.coordinator.turn(self.opened.elapsed())
    }

    fn check_settings(&mut self) {
        self.checked = Some(self.epoch());
        let mut warnings = configuration::warnings(&self.document());
        if watchdog::is_enabled(&self.document()) && self.coordinator.watchdog.is_none() {
            let text = "stonith-watchdog-timeout is ignored for this node; it needs `use_watchdog`";
            warnings.push(text.to_owned());
        }
        for (id, name) in &self.coordinator.log.ledger().names {
            if self.status().nodes.iter().all(|node| node.id != *id) {
                warnings.push(format!("{name} is in the CIB but not a member, so it may be fenced; call add_node first"));
            }
        }
        warnings.retain(|text| !self.warnings.contains(text));
        warnings.iter().for_each(|text| log::warn!("failover: {text}"));
        self.warnings.extend(warnings);
    }

    fn compare_with_stored(&mut self, given: &str) -> Result<(), Error> {
        let ledger = self.coordinator.log.ledger();
        let (me, name) = (self.coordinator.me, &self.name);
        if let Some(stored) = ledger.names.get(&me).filter(|stored| *stored != name) {
            return Err(Error::Cib(format!("the cluster knows node {me} as {stored}, not {name}")));
        }
        if configuration_text(&ledger.cib) != given {
            let text = "the CIB given at the start is ignored because the cluster has stored another; \
                        change that with `configure`";
            log::warn!("failover: {text}");
            self.warnings.push_back(text.to_owned());
        }
        Ok(())
    }

    /// The next action that the leader has assigned to this node. Each action is returned once, and its result must be
    /// passed to `report`.
    pub fn next_order(&mut self) -> Option<Order> {
        self.coordinator.next_order()
    }

    /// Records an action's result or a node attribute change in the CIB of all nodes.
    ///
    /// # Errors
    /// When 4,096 reports are already waiting for quorum.
    pub fn report(&mut self, report: Report) -> Result<(), Error> {
        self.coordinator.report(report)
    }

    /// Whether a new transition is needed: this node is the leader, no action is in flight, and the last transition is
    /// out of date.
    pub fn wants_plan(&self) -> bool {
        self.coordinator.wants_plan()
    }

    /// Starts executing a transition. It must have been calculated from the current [`DurableCib::document`], with no
    /// call to `turn` or `report` since. The transition is discarded unless [`DurableCib::wants_plan`] is still true.
    ///
    /// # Errors
    /// As [`DurableCib::report`].
    pub fn carry_out(&mut self, transition: Transition) -> Result<(), Error> {
        self.coordinator.carry_out(transition)
    }

    /// Makes the leader calculate a new transition once the actions in flight have completed. Any node may request it.
    ///
    /// # Errors
    /// As [`DurableCib::report`].
    pub fn request_plan(&mut self) -> Result<(), Error> {
        self.coordinator.propose(Change::Replan)
    }

    /// Forgets the failures of a resource and its members on all nodes, and probes them again.
    pub fn clean_up(&mut self, resource: &str) -> PendingChange {
        let command = Command::new(self.coordinator.me, Change::CleanUp(resource.to_owned()));
        self.node().propose(&command)
    }

    /// Replaces the configuration with that of `cib`, which may have up to 1 MiB without its status.
    ///
    /// Removed resources stop, in no particular order, before new ones start. Resources that leave maintenance are probed
    /// first.
    ///
    /// # Errors
    /// When `cib` is invalid.
    pub fn configure(&mut self, cib: Document) -> Result<PendingChange, ConfigureError> {
        self.propose_configuration(cib, None)
    }

    /// Edits this node's copy of the configuration, and submits the result to the cluster. The change fails with
    /// [`ConfigureError::Conflict`] if that copy was out of date.
    ///
    /// # Errors
    /// When the edited CIB is invalid.
    pub fn edit(
        &mut self,
        edit: impl FnOnce(&mut Document),
    ) -> Result<PendingChange, ConfigureError> {
        let mut cib = self.document().clone();
        edit(&mut cib);
        self.propose_configuration(cib, Some(self.epoch()))
    }

    fn propose_configuration(
        &mut self,
        mut cib: Document,
        epoch: Option<u64>,
    ) -> Result<PendingChange, ConfigureError> {
        let names = prepare(&mut cib).map_err(ConfigureError::Invalid)?;
        watchdog::check_change(&self.coordinator.log.ledger(), &cib)
            .map_err(ConfigureError::Invalid)?;
        let command = Command::new(self.coordinator.me, Change::Configure { cib, names, epoch });
        Ok(self.node().propose(&command))
    }

    /// Adds a node to the cluster; see [`Node::add_node`]. Add the node to the CIB only afterwards, because a node that
    /// is in the CIB is fenced while it is absent.
    ///
    /// # Errors
    /// When an earlier node with this id has neither left cleanly nor been fenced.
    pub fn add_node(
        &mut self,
        id: u32,
        address: SocketAddr,
    ) -> Result<Pending<()>, ConfigureError> {
        self.check_fenced(id)?;
        Ok(self.node().add_node(id, address))
    }

    /// Replaces a cluster node with a process that has an empty state directory; see [`Node::replace_node`].
    ///
    /// # Errors
    /// When the node has neither left cleanly nor been fenced: its old host could still be running resources.
    pub fn replace_node(
        &mut self,
        id: u32,
        address: SocketAddr,
    ) -> Result<Pending<()>, ConfigureError> {
        self.check_fenced(id)?;
        Ok(self.node().replace_node(id, address))
    }

    /// Removes a node from the cluster; see [`Node::remove_node`].
    ///
    /// # Errors
    /// When the node has neither left cleanly nor been fenced.
    pub fn remove_node(&mut self, id: u32) -> Result<Pending<()>, ConfigureError> {
        self.check_fenced(id)?;
        Ok(self.node().remove_node(id))
    }

    fn check_fenced(&self, node: u32) -> Result<(), ConfigureError> {
        let ledger = self.coordinator.log.ledger();
        match ledger.names.get(&node).filter(|_| ledger.may_be_active(node)) {
            Some(name) => Err(ConfigureError::NodeInUse(name.clone())),
            None => Ok(()),
        }
    }
}

impl std::fmt::Debug for DurableCib {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DurableCib")
            .field("name", &self.name)
            .field("status", self.status())
            .finish_non_exhaustive()
    }
}

impl AsFd for DurableCib {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.coordinator.log.node.as_fd()
    }
}

impl AsRawFd for DurableCib {
    fn as_raw_fd(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}
