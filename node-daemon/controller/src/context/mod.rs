//! The state that all controller roles share, and the requests to other subsystems.

mod calls;
mod handover;
mod load;
mod peers;
mod remotes;
mod tenures;

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::date::Zone;
use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::{
    Body, ControllerPeer, ExecutorPlace, ExecutorRequest, Membership, NodeId, Now, Outputs,
    SubsystemId,
};
use cluster_types::log;
use policy_engine::transition::FEATURE_SET;

use crate::options::Options;
use crate::recorder::Recorder;
use crate::state::State;

pub(crate) use calls::Call;
pub use load::Meter;
pub use peers::{Expected, Peer, Peers, Phase};
pub(crate) use remotes::ago;

use calls::Calls;
use handover::Handover;
use load::Load;
use remotes::Remotes;
use tenures::Tenures;

/// Given to a role with each input.
pub(crate) struct Context {
    /// The time at which the controller received the message or timeout that it is handling.
    pub now: Now,
    /// When this controller was started.
    pub began: Duration,
    /// The messages to send that the controller has queued while handling the current input.
    pub out: Outputs,
    pub me: NodeId,
    pub name: String,
    /// The UUID in this controller's transition keys, which distinguishes its transitions from those of other
    /// controllers.
    pub uuid: String,
    pub has_watchdog: bool,
    /// How long a node may be silent; zero until messaging has reported it.
    pub tolerance: Duration,
    /// The CRM feature set of this release.
    pub feature_set: String,
    /// The feature set that the CLI tools on this node support; the cluster advertises no higher one.
    pub understood: String,
    /// The cluster name, from the messaging layer.
    pub cluster_name: Option<String>,
    /// The local time zone's offset, in seconds east of UTC.
    pub zone: Zone,
    pub options: Options,
    pub membership: Option<Membership>,
    /// When this controller first had quorum.
    pub first_quorum: Option<Duration>,
    /// Since when it has had quorum without a known loss.
    pub quorate_since: Option<Duration>,
    pub inquorate_since: Option<Duration>,
    /// The members that have run no controller since they joined the ring, each with the time of that join or of a
    /// later failure to fence it.
    pub booting: BTreeMap<NodeId, Duration>,
    /// Whether `watchdog on` is in effect.
    pub arms_watchdogs: bool,
    /// The number of the last transition that this controller has executed.
    pub last_transition: i32,
    pub peers: Peers,
    pub tenures: Tenures,
    pub remotes: Remotes,
    pub load: Load,
    /// The current DC, the only node from which actions are accepted.
    pub dc: Option<NodeId>,
    /// The DC that sent the most recently accepted action. Results still go to that DC during an election, because it
    /// keeps waiting for them.
    pub ordered_by: Option<NodeId>,
    /// The last join round that this node started; numbers are not reused in later terms as DC.
    pub round: u32,
    /// The DC and the round of the last join that this controller has confirmed.
    pub confirmed: Option<(NodeId, u32)>,
    /// The cluster size above which the DC lets joining nodes send a digest instead of their full operation history.
    pub summaries_above: usize,
    pub shutting_down: bool,
    /// The number of failed fencing attempts since the last success, by target node.
    pub fence_failures: BTreeMap<String, u32>,
    /// `fencing-max-attempts` if that is set, and otherwise no limit.
    pub fencing_limit: u32,
    pub self_healing: bool,
    pub reports: crate::reports::Reports,
    pub repeats: crate::alerts::Repeats,
    pub deliveries: crate::alerts::Deliveries,
    /// Requests a [`cluster_messages::ToController::Assessed`]. An embedded node has none.
    pub assess: Option<Box<dyn Fn() + Send>>,
    pub handover: Handover,
    pub calls: Calls,
    pub recorder: Recorder,
}

impl Context {
    pub fn date(&self) -> cib_model::DateTime {
        self.zone.at(self.now.epoch())
    }

    pub fn new(me: NodeId, name: &str, seed: u64) -> Context {
        let mut random = fastrand::Rng::with_seed(seed);
        let hex = |digits: usize, random: &mut fastrand::Rng| -> String {
            (0..digits).map(|_| char::from_digit(random.u32(0..16), 16).unwrap_or('0')).collect()
        };
        let uuid = [8, 4, 4, 4, 12].map(|digits| hex(digits, &mut random)).join("-");
        let mut peers = Peers::default();
        name.clone_into(&mut peers.entry(me).name);
        Context {
            now: Now::default(),
            began: Duration::ZERO,
            out: Outputs::default(),
            me,
            name: name.to_owned(),
            uuid,
            has_watchdog: false,
            tolerance: Duration::ZERO,
            feature_set: FEATURE_SET.to_owned(),
            understood: FEATURE_SET.to_owned(),
            cluster_name: None,
            zone: Zone::Fixed(0),
            options: Options::default(),
            membership: None,
            first_quorum: None,
            quorate_since: None,
            inquorate_since: None,
            booting: BTreeMap::new(),
            arms_watchdogs: false,
            last_transition: 0,
            peers,
            tenures: Tenures::default(),
            remotes: Remotes::default(),
            load: Load::default(),
            dc: None,
            ordered_by: None,
            round: 0,
            confirmed: None,
            summaries_above: cluster_messages::SMALL_CLUSTER,
            shutting_down: false,
            fence_failures: BTreeMap::new(),
            fencing_limit: u32::MAX,
            self_healing: false,
            reports: Default::default(),
            repeats: Default::default(),
            deliveries: Default::default(),
            assess: None,
            handover: Handover::default(),
            recorder: Recorder::default(),
            calls: Calls::beginning_after(random.u64(..1 << 30)),
        }
    }

    /// Whether any alert gets the summaries of what happens to resources.
    pub fn has_summaries(&self) -> bool {
        self.options.alerts.iter().any(|alert| alert.has_summaries(self.self_healing))
    }

    pub fn is_quorate(&self) -> bool {
        let settled = self.is_ring_settled();
        self.membership.as_ref().is_some_and(|membership| membership.quorate && settled)
    }

    pub fn is_ring_settled(&self) -> bool {
        let early = planted(Mutation::ActBeforeVerdict);
        self.membership.as_ref().is_some_and(|membership| membership.settled || early)
    }

    /// Sequence number of the last membership for which quorum is known.
    pub fn ring(&self) -> u64 {
        self.membership.as_ref().map_or(0, |membership| membership.sequence)
    }

    pub fn tell_all(&mut self, message: ControllerPeer) {
        self.out.all(SubsystemId::Controller, Body::from(Box::new(message)));
    }

    pub fn tell_node(&mut self, node: NodeId, message: ControllerPeer) {
        self.out.node(node, SubsystemId::Controller, Body::from(Box::new(message)));
    }

    /// The name of the node, local or remote, that `place` refers to.
    pub fn name_at<'n>(&'n self, place: &'n ExecutorPlace) -> &'n str {
        match place {
            ExecutorPlace::Here => &self.name,
            ExecutorPlace::Remote(node) => node,
        }
    }

    /// The executor, local or remote, that belongs to a node name.
    pub fn place_of(&self, node: &str) -> ExecutorPlace {
        if node.is_empty() || node.eq_ignore_ascii_case(&self.name) {
            ExecutorPlace::Here
        } else {
            ExecutorPlace::Remote(node.to_owned())
        }
    }

    /// Whether this node can send requests to the executor at `place`: its own, or that of a Pacemaker Remote node
    /// whose connection it hosts.
    pub fn reaches(&self, place: &ExecutorPlace) -> bool {
        match place {
            ExecutorPlace::Here => true,
            ExecutorPlace::Remote(node) => self.remotes.host(node) == Some(self.me),
        }
    }

    pub fn ask_executor(&mut self, place: &ExecutorPlace, request: ExecutorRequest) {
        self.out.here(SubsystemId::Executor, request.at(place.clone()));
    }

    /// Logs a state change. A node that is shutting down repeats its shutdown request whenever it reaches a stable
    /// state under a DC.
    pub fn state_changed(&mut self, before: State, after: State) {
        if before == after {
            return;
        }
        log::info!("controller: State transition {before} -> {after}");
        if self.shutting_down && matches!(after, State::NotDc | State::Idle) {
            self.tell_all(ControllerPeer::ShutdownRequest);
        }
    }
}
