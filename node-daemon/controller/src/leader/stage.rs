//! The phases of a DC, each with its own state.

use std::sync::Arc;
use std::time::Duration;

use cib_model::schema::Schema;
use cluster_messages::recent::Recent;
use cluster_messages::{CibOperation, JoinGeneration, NodeId, QuorateVersion, SharedDocument};
use policy_engine::StartRules;

use crate::context::{Call, Context, Phase};
use crate::state::State;

/// How long the choice of the CIB waits for a controller that is started anew.
const UNHEARD: Duration = Duration::from_secs(5);

/// The phase of the DC. How far another node has come in joining is its `Phase`.
pub(super) enum Stage {
    /// An election decides whether it goes on leading.
    Contested,
    Integration(Integration),
    Finalization(Finalization),
    Planning(Planning),
    Executing,
    Idle,
}

impl Stage {
    pub fn state(&self) -> State {
        match self {
            Stage::Contested => State::Election,
            Stage::Integration(_) => State::Integration,
            Stage::Finalization(_) => State::FinalizeJoin,
            Stage::Planning(_) => State::PolicyEngine,
            Stage::Executing => State::TransitionEngine,
            Stage::Idle => State::Idle,
        }
    }

    /// Whether no election or join is in progress.
    pub fn is_joined(&self) -> bool {
        matches!(self, Stage::Planning(_) | Stage::Executing | Stage::Idle)
    }
}

/// Collects requests to join, and finds the newest CIB.
pub(super) struct Integration {
    /// The ring in which the offers were made.
    ring: u64,
    best: Option<(NodeId, (QuorateVersion, [i64; 2]))>,
}

impl Integration {
    pub fn new(cx: &Context) -> Integration {
        Integration { ring: cx.ring(), best: None }
    }

    /// Compares a joining node's CIB version with the best one so far, and remembers the better. Returns false if the
    /// node's CIB is better but uses a schema that this node does not know.
    pub fn weigh(&mut self, cx: &Context, from: NodeId, generation: &JoinGeneration) -> bool {
        // Changes of the status that a node has made alone say nothing: between equals this node's CIB is taken. It
        // has run longest, and one that has begun anew since has forgotten what ran where.
        let [admin_epoch, epoch, _] = generation.version;
        let rank = (generation.quorate_version, [admin_epoch, epoch]);
        if self.best.is_some_and(|(_, best)| rank < best || (rank == best && from != cx.me)) {
            return true;
        }
        let known = generation.schema.as_deref().is_some_and(|name| name.parse::<Schema>().is_ok());
        if known {
            self.best = Some((from, rank));
        }
        known
    }

    pub fn finish(&self, cx: &Context) -> Finalization {
        Finalization {
            ring: self.ring,
            source: self.best.map_or(cx.me, |(node, _)| node),
            synchronising: false,
            began: cx.now.elapsed,
        }
    }
}

/// Has the newest CIB sent to all, and waits for them to confirm.
pub(super) struct Finalization {
    ring: u64,
    /// The node whose CIB the cluster takes.
    source: NodeId,
    began: Duration,
    /// Whether the CIB that the DC chose in this join round is being synced to all nodes.
    pub synchronising: bool,
}

impl Finalization {
    /// Whether the DC's choice of the newest CIB is stale, so that it must ask all nodes for their CIB versions again.
    pub fn is_outdated(&self, cx: &Context) -> bool {
        // Whoever came with a new ring was not asked for its CIB, and it may be the better one.
        let unasked = self.ring != cx.ring();
        // Another node's CIB may lack what those who are in already have told since.
        unasked || (self.source != cx.me && cx.peers.any_in(Phase::Confirmed))
    }

    /// The deadline until which the DC waits for cluster members whose controller has not requested to join; `None` if
    /// it need not wait. When quorum depends on such members, only they may have acknowledged CIB changes, which
    /// syncing another node's CIB would overwrite.
    pub fn waits_until(&self, cx: &Context) -> Option<Duration> {
        let configured = cx.membership.as_ref()?.configured.len();
        let members = || cx.peers.iter().filter(|(_, peer)| peer.member);
        let heard = members().filter(|(_, peer)| peer.phase >= Phase::Integrated).count();
        let too_few = cx.is_quorate() && 2 * heard < configured && heard < members().count();
        Some(self.began + UNHEARD.max(cx.tolerance))
            .filter(|until| too_few && cx.now.elapsed < *until)
    }

    pub fn synchronise(&mut self, cx: &mut Context) {
        self.synchronising = true;
        let (from, ring) = (self.source, self.ring);
        cx.cib(
            CibOperation::Synchronise { from, ring },
            Some(Call::Synchronised { round: cx.round, from }),
        );
    }
}

/// How far the next calculation is. Answers with another token are for one that was called off.
pub(super) enum Planning {
    /// It may not begin yet.
    Waiting,
    /// Waits until the tenures show all that this node has reported.
    Syncing { token: u64 },
    /// Asks for the attributes that have just changed, then for the CIB.
    Gathering { token: u64, recent: Recent },
    /// The scheduler reviews the CIB for self-healing.
    Reviewing { token: u64, cib: SharedDocument },
    /// The scheduler has the CIB.
    Calculating { token: u64, rules: Arc<StartRules>, input: Box<super::passes::InputFacts> },
}
