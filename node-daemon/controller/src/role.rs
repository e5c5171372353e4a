//! The roles of a controller.

use std::time::Duration;

use cluster_messages::ControllerPeer;
use cluster_types::log;

use crate::context::Context;
use crate::joiner::Joiner;
use crate::leader::{Leader, Next};
use crate::state::State;

/// How often a node that waits for a DC announces itself again.
const ANNOUNCE_AGAIN: Duration = Duration::from_secs(2);

/// A busy DC answers each announcement with an offer, which must come before `dc-deadtime` is over.
fn announce_period(cx: &Context) -> Duration {
    (cx.options.dc_deadtime / 3).clamp(Duration::from_millis(100), ANNOUNCE_AGAIN)
}

pub(crate) enum Role {
    Starting(Starting),
    Pending(Pending),
    /// In, under another node's lead.
    Follower,
    /// Stands in an election.
    Candidate,
    Leader(Box<Leader>),
    /// Waits for operations in flight to end.
    Stopping,
    Ended,
}

impl Role {
    pub fn state(&self) -> State {
        match self {
            Role::Starting(_) => State::Starting,
            Role::Pending(_) => State::Pending,
            Role::Follower => State::NotDc,
            Role::Candidate => State::Election,
            Role::Leader(leader) => leader.state(),
            Role::Stopping => State::Stopping,
            Role::Ended => State::Terminate,
        }
    }

    /// Whether a controller in this role takes part in DC elections and joins.
    pub fn takes_part(&self) -> bool {
        !matches!(self, Role::Starting(_)) && !self.has_left()
    }

    pub fn has_left(&self) -> bool {
        matches!(self, Role::Stopping | Role::Ended)
    }

    pub fn joiner(&mut self) -> Option<&mut Joiner> {
        match self {
            Role::Pending(pending) => Some(&mut pending.joiner),
            Role::Leader(leader) => Some(&mut leader.joiner),
            _ => None,
        }
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        match self {
            Role::Starting(starting) => starting.ask_again,
            Role::Pending(pending) => Some(pending.announce_at.min(pending.elect_at)),
            Role::Leader(leader) => leader.poll_timeout(),
            _ => None,
        }
    }

    /// Handles the expiry of the deadline that [`Role::poll_timeout`] returned.
    pub fn handle_timeout(&mut self, cx: &mut Context) -> Next {
        match self {
            Role::Starting(starting) => {
                starting.ask_again = None;
                cx.ask_options();
            }
            Role::Pending(pending) if pending.elect_at <= cx.now.elapsed => {
                log::info!(
                    "controller: no DC found within {:?} (dc-deadtime); starting an election",
                    cx.options.dc_deadtime
                );
                return Next::Elect;
            }
            Role::Pending(pending) => pending.announce(cx),
            Role::Leader(leader) => return leader.handle_timeout(cx),
            _ => {}
        }
        Next::Stay
    }
}

/// Waits for the other subsystems of its node.
#[derive(Debug, Default)]
pub(crate) struct Starting {
    /// Whether the starting controller has received the cluster options from the CIB manager.
    pub configured: bool,
    /// Whether the executor has reported this node's completed and pending operations to the starting controller.
    pub recalled: bool,
    ask_again: Option<Duration>,
}

impl Starting {
    pub fn options_refused(&mut self, cx: &Context) {
        self.ask_again = Some(cx.now.elapsed + Duration::from_millis(200));
    }

    pub fn is_ready(&self, cx: &Context) -> bool {
        let in_group = cx.peers.get(cx.me).is_some_and(|me| me.online);
        self.configured && self.recalled && in_group && cx.membership.is_some()
    }
}

/// Waits for a DC to let it in.
#[derive(Debug)]
pub(crate) struct Pending {
    joiner: Joiner,
    /// This node has lost an election, and has no join offer from the winner yet.
    pub awaits_winner: bool,
    elect_at: Duration,
    announce_at: Duration,
}

impl Pending {
    pub fn new(cx: &Context) -> Pending {
        Pending {
            joiner: Joiner::default(),
            awaits_winner: false,
            elect_at: cx.now.elapsed + cx.options.dc_deadtime,
            announce_at: cx.now.elapsed + announce_period(cx),
        }
    }

    pub fn after_election(cx: &Context) -> Pending {
        Pending { awaits_winner: true, ..Pending::new(cx) }
    }

    /// Asks to be let in.
    fn announce(&mut self, cx: &mut Context) {
        cx.tell_all(ControllerPeer::JoinAnnounce);
        self.announce_at = cx.now.elapsed + announce_period(cx);
    }

    /// Starts this node's shutdown. If no DC is available to shut it down, it must become the DC itself.
    pub fn shut_down(&mut self, cx: &Context) {
        if cx.peers.active().len() <= 1 {
            self.elect_at = cx.now.elapsed + Duration::from_millis(1);
        }
    }

    /// Whether this node may start a DC election without waiting for `dc-deadtime`: the partition has quorum, all
    /// configured nodes are active, none has a DC, and this node has the lowest id.
    pub fn may_elect_at_once(&self, cx: &Context) -> bool {
        let Some(membership) = &cx.membership else { return false };
        let complete = membership.configured.iter().all(|node| cx.peers.is_active(node.id));
        let mut online = cx.peers.iter().filter(|(_, peer)| peer.online);
        let none_leads =
            cx.dc.is_none() && online.all(|(_, peer)| matches!(peer.hello, Some((None, _))));
        cx.is_quorate() && complete && none_leads && cx.peers.active().first() == Some(&cx.me)
    }
}
