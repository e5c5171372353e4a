//! The top-level controller, which dispatches inputs and switches between roles.

mod election;
mod inputs;
mod leaving;
mod members;
mod units;

use std::time::Duration;

use cluster_messages::{
    CibOperation, ControllerPeer, Envelope, ExecutorRequest, Interest, NodeId, Now, Outputs,
    SMALL_CLUSTER, Subsystem, SubsystemId, candidate,
};
use cluster_types::Timers;
use cluster_types::log;
use quorum::election::{Candidate, Election, FeatureSetError};

use crate::context::{Context, Meter};
use crate::joiner::Offer;
use crate::leader::{Leader, Next};
use crate::options::Options;
use crate::requests::Clients;
use crate::resources::{Definitions, Resources};
use crate::role::{Pending, Role, Starting};
use crate::state::State;

/// How often a node looks at its load.
const LOAD_PERIOD: Duration = Duration::from_secs(30);

/// The timers that outlast a change of role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// A node that has come does not know what was fenced before.
    FencingHistory,
    /// An orderly shutdown takes too long.
    Escalation,
    /// Log what a shutdown is waiting for.
    SlowShutdown,
    /// The close of this node's tenure is not confirmed.
    Close,
    /// A member without a controller.
    NodePending(NodeId),
    Load,
}

/// The controller of one node. See the [crate](crate).
pub struct Controller {
    cx: Context,
    role: Role,
    election: Election,
    /// Of a DC that is not in the ring as this node knows it so far.
    early_offer: Option<Offer>,
    resources: Resources,
    clients: Clients,
    timers: Timers<Timer>,
    panics_without_quorum: bool,
    /// The last configuration had `fencing-watchdog-timeout`.
    has_watchdog_option: bool,
    /// As last sent to the executor.
    units: Option<units::Units>,
    /// It leaves without having been led out.
    gives_up: bool,
    /// The token with which messaging will confirm that this node's tenure is closed.
    closing: Option<u64>,
    /// The value that `standby` gets at the first join.
    starts_in_standby: Option<bool>,
}

impl std::fmt::Debug for Controller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Controller").finish_non_exhaustive()
    }
}

impl Controller {
    /// Creates the controller of node `me`. `seed` must differ on each start.
    pub fn new(me: NodeId, name: &str, seed: u64) -> Controller {
        Controller {
            cx: Context::new(me, name, seed),
            role: Role::Starting(Starting::default()),
            election: Election::new(candidate(me, name, Options::default().election_timeout))
                .with_successor_above(SMALL_CLUSTER),
            resources: Resources::default(),
            clients: Clients::default(),
            timers: Timers::default(),
            early_offer: None,
            panics_without_quorum: false,
            has_watchdog_option: false,
            units: None,
            gives_up: false,
            closing: None,
            starts_in_standby: None,
        }
    }

    /// Sets whether this node has an active watchdog.
    #[must_use]
    pub fn with_watchdog(mut self, there: bool) -> Controller {
        self.cx.has_watchdog = there;
        self
    }

    /// Enables alerts about the cluster's health. Each call of `assess` must not block, and must be answered with
    /// [`cluster_messages::ToController::Assessed`].
    #[must_use]
    pub fn with_assessments(mut self, assess: impl Fn() + Send + 'static) -> Controller {
        self.cx.assess = Some(Box::new(assess));
        self
    }

    /// Sets the size above which a cluster counts as large; the default is 16 nodes. In a large cluster, the node with
    /// the lowest id replaces a lost DC, and joining nodes send only a digest of their operation history.
    #[must_use]
    pub fn with_summaries_above(mut self, nodes: usize) -> Controller {
        self.cx.summaries_above = nodes;
        self.election = self.election.with_successor_above(nodes);
        self
    }

    /// Makes the controller announce another CRM feature set, as a different release does during a rolling upgrade.
    ///
    /// # Errors
    /// When `feature_set` is not a valid feature set version.
    pub fn of_release(mut self, feature_set: &str) -> Result<Controller, FeatureSetError> {
        let own = candidate(self.cx.me, &self.cx.name, Options::default().election_timeout);
        let version = feature_set.parse()?;
        self.election = Election::new(Candidate { version, ..own })
            .with_successor_above(self.cx.summaries_above);
        feature_set.clone_into(&mut self.cx.feature_set);
        Ok(self)
    }

    /// Sets the CRM feature set that the CLI tools on this node support.
    #[must_use]
    pub fn with_clients_of(mut self, feature_set: &str) -> Controller {
        feature_set.clone_into(&mut self.cx.understood);
        self
    }

    /// Sets the cluster name.
    #[must_use]
    pub fn with_cluster_name(mut self, name: Option<String>) -> Controller {
        self.cx.cluster_name = name;
        self
    }

    /// Sets a time zone whose offset may change.
    #[must_use]
    pub fn with_zone(mut self, zone: cib_model::date::Zone) -> Self {
        self.cx.zone = zone;
        self
    }

    /// Sets the function that measures the node's load average, for throttling.
    #[must_use]
    pub fn with_meter(mut self, meter: Meter) -> Controller {
        self.cx.load.meter = Some(meter);
        self
    }

    /// Sets the value that the node's permanent attribute `standby` gets when the node first joins; `None` leaves it
    /// unchanged.
    #[must_use]
    pub fn with_start_state(mut self, standby: Option<bool>) -> Controller {
        self.starts_in_standby = standby;
        self
    }

    /// Whether the node's last process has crashed while it ran a Rust resource. The DC then has the node fenced.
    #[must_use]
    pub fn after_crash(mut self, has_crashed: bool) -> Controller {
        self.resources.has_crashed = has_crashed;
        self
    }

    /// Overrides the cluster option `node-action-limit` for this node; 0 keeps the option's value.
    #[must_use]
    pub fn with_action_limit(mut self, limit: u32) -> Controller {
        self.cx.load.own_limit = limit;
        self
    }

    /// Makes the agents and parameters of active resources survive a restart of the controller. `save` stores or
    /// removes the named record, and must not block. `records` are those that are stored.
    #[must_use]
    pub fn with_definitions(
        mut self,
        records: &[Vec<u8>],
        save: impl FnMut(&str, Option<&[u8]>) + Send + 'static,
    ) -> Controller {
        self.resources.definitions = Definitions::restored(records, Box::new(save));
        self
    }

    /// Makes the knowledge of which health checks have passed survive a stop of the whole cluster. `save` replaces the
    /// stored text, and must not block.
    #[must_use]
    pub fn with_health_checks(
        mut self,
        stored: &str,
        save: impl FnMut(String) + Send + 'static,
    ) -> Controller {
        self.cx.reports.health_checks =
            crate::health_checks::HealthChecks::restored(stored, Box::new(save));
        self
    }

    /// The controller state, as `crmadmin` and the log show it.
    pub fn state(&self) -> State {
        self.role.state()
    }

    /// The current DC, if there is one.
    pub fn dc(&self) -> Option<NodeId> {
        self.cx.dc
    }

    /// Whether this node is the DC.
    pub fn leads(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Whether the controller is idle, with no work or request pending.
    pub fn is_settled(&self) -> bool {
        match &self.role {
            Role::Follower => true,
            Role::Leader(leader) => leader.is_settled(&self.cx),
            _ => false,
        }
    }

    fn take_role(&mut self, role: Role) {
        let before = self.state();
        self.early_offer = None;
        if let Role::Leader(leader) = std::mem::replace(&mut self.role, role) {
            leader.release(&mut self.cx);
        }
        self.cx.state_changed(before, self.role.state());
    }

    /// Does something if this node is the DC.
    fn as_leader(&mut self, act: impl FnOnce(&mut Leader, &mut Context)) {
        if let Role::Leader(leader) = &mut self.role {
            act(leader, &mut self.cx);
        }
    }

    /// Leaves the first role once all it waits for is there.
    fn begin(&mut self) {
        if matches!(&self.role, Role::Starting(starting) if starting.is_ready(&self.cx)) {
            self.take_role(Role::Pending(Pending::new(&self.cx)));
            self.greet();
            self.cx.tell_all(ControllerPeer::JoinAnnounce);
            self.measure_load();
        }
    }

    /// Does whatever has become possible.
    fn proceed(&mut self) {
        match &mut self.role {
            Role::Leader(leader) if self.cx.out.ended.is_none() => {
                let next = leader.proceed(&mut self.cx);
                self.follow_up(next);
            }
            Role::Stopping if !self.resources.is_busy() => self.close_tenure(),
            _ => {}
        }
    }

    fn follow_up(&mut self, next: Next) {
        match next {
            Next::Stay => {}
            Next::Elect => self.start_election(),
            Next::Leave => self.stop_now(),
        }
    }

    fn measure_load(&mut self) {
        if let Some(report) = self.cx.load.measure(&self.cx.options) {
            self.cx.tell_all(report);
        }
        if self.cx.load.meter.is_some() {
            self.timers.arm(Timer::Load, self.cx.now.elapsed + LOAD_PERIOD);
        }
    }

    /// Handles one timeout. False if none is due.
    fn next_timeout(&mut self) -> bool {
        let now = self.cx.now.elapsed;
        if self.role.poll_timeout().is_some_and(|at| at <= now) {
            let next = self.role.handle_timeout(&mut self.cx);
            self.follow_up(next);
            return true;
        }
        let Some(timer) = self.timers.pop_due(now) else { return false };
        match timer {
            Timer::Load => self.measure_load(),
            Timer::FencingHistory => self.share_fencing_history(),
            Timer::Escalation => {
                log::error!(
                    "controller: shutdown timed out (shutdown-escalation); exiting although resources may still run here, so this node may be fenced"
                );
                self.give_up();
            }
            Timer::SlowShutdown => self.report_slow_shutdown(),
            Timer::Close => {
                log::error!(
                    "controller: timeout waiting for the cluster to confirm this node's shutdown; it may be fenced"
                );
                self.exit();
            }
            Timer::NodePending(_) => {
                self.as_leader(|leader, cx| leader.restart_transition(cx, "Node pending timed out"))
            }
        }
        true
    }

    /// Lends the time and the outputs to the context while `work` runs.
    fn turn(&mut self, now: Now, out: &mut Outputs, work: impl FnOnce(&mut Controller)) {
        self.cx.now = now;
        std::mem::swap(&mut self.cx.out, out);
        work(self);
        if self.is_settled() {
            let is_dc = self.leads();
            self.cx.recorder.idle(is_dc);
        }
        std::mem::swap(&mut self.cx.out, out);
    }
}

impl Subsystem for Controller {
    fn id(&self) -> SubsystemId {
        SubsystemId::Controller
    }

    fn start(&mut self, now: Now, out: &mut Outputs) {
        self.turn(now, out, |Controller { cx, .. }| {
            cx.began = now.elapsed;
            cx.out.here(SubsystemId::Executor, ExecutorRequest::Recall);
            cx.cib(CibOperation::Subscribe(Interest::Options), None);
            cx.ask_options();
        });
    }

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        self.turn(now, out, |controller| {
            crate::recorder::observe(&mut controller.cx, &envelope);
            controller.input(envelope);
            controller.proceed();
        });
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        self.turn(now, out, |controller| {
            while controller.next_timeout() {
                controller.proceed();
            }
            controller.election_timeout();
            controller.clients.refresh.write_if_due(&mut controller.cx);
            let Context { deliveries, out, .. } = &mut controller.cx;
            crate::alerts::deliver(deliveries, now.elapsed, out);
        });
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let refresh = self.clients.refresh.poll_timeout();
        [self.timers.next(), self.role.poll_timeout(), self.election.poll_timeout(), refresh]
            .into_iter()
            .chain([self.cx.deliveries.poll_timeout()])
            .flatten()
            .min()
    }
}
