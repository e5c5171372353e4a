//! This node's watchdog: whether it must be armed, whether it may be fed, and what the other nodes know of it.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::configuration::watchdog::{Setting, UNARMED};
use cib_model::{DateTime, Document};
use cluster_messages::{
    Ending, Membership, NodeId, Now, Outputs, ToFencer, ToWatchdog, WatchdogDuty, WatchdogState,
};
use cluster_tenure::State;
use cluster_types::log;
use fencing::watchdog::{WatchdogMismatch, check_own_watchdog};

use super::configuration::watchdog_option;
use super::{BootMark, FenceAgents, FencerSubsystem, Reading};

/// Whether this node is among those that may act.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Quorum {
    /// This node is among those that may act.
    Held,
    /// It was, and a new membership is forming.
    Unknown,
    /// It is not, or never was.
    Lost,
}

/// The check that shuts down a node that joins without any means of being fenced.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum JoinCheck {
    #[default]
    AwaitsJoin,
    /// The notice of the synced CIB can arrive after that of the join, so the configuration is read again.
    AwaitsConfiguration,
    Done,
}

#[derive(Default)]
pub(super) struct OwnWatchdog {
    /// The timeout of the watchdog that the host's settings name. It is armed for as long as the node runs.
    pub fixed: Option<Duration>,
    /// What the others must assume in place of `fixed`, for a device that may reset late.
    guaranteed: Option<Duration>,
    /// The watchdog that the CIB has the nodes arm.
    pub wanted: Option<Setting>,
    has_supervisor: bool,
    is_fed_by_sbd: bool,
    /// Whether something is known to be active on this host. Without it, that is assumed.
    activity: Option<Box<dyn Fn() -> bool + Send>>,
    /// Whether the configuration lets a resource start here without quorum, or run unnoticed. So does a remote node with
    /// a watchdog, which is reset only if it loses its connection.
    allows_more_activity: bool,
    has_had_quorum: bool,
    /// The fencers that may have heard this one's reports since its last quorate ring began, and have not shut down.
    pub witnesses: BTreeSet<NodeId>,
    /// The members of the last settled ring, unless it had quorum. They have lost it together with this node.
    minority: Vec<NodeId>,
    /// Whether the [`BootMark`] was set for that.
    is_marked: bool,
    /// Whether another node has a fence device for this one. Known only for the [`JoinCheck`].
    has_device: bool,
    /// What the supervisor was last sent.
    pub duty: Option<WatchdogDuty>,
    /// Its answer to that.
    pub feeding: Option<Option<Duration>>,
    /// What the other nodes were last sent.
    reported: Option<WatchdogState>,
    pub is_report_due: bool,
    join_check: JoinCheck,
    /// The last logged mismatch between the watchdog and the CIB.
    complaint: Option<String>,
}

impl<A: FenceAgents> FencerSubsystem<A> {
    /// Lets the fencer direct the supervisor's watchdog thread. `is_fed_by_sbd`: sbd may feed the watchdog of a node
    /// that has failed.
    #[must_use]
    pub fn with_supervisor(mut self, is_fed_by_sbd: bool) -> Self {
        (self.watchdog.has_supervisor, self.watchdog.is_fed_by_sbd) = (true, is_fed_by_sbd);
        self
    }

    /// Sets the timeout that this node reports for the watchdog that the host's settings name.
    #[must_use]
    pub fn with_guaranteed_timeout(mut self, timeout: Option<Duration>) -> Self {
        self.watchdog.guaranteed = timeout;
        self
    }

    /// Lets a node without quorum keep running while `is_active` returns false. That function must not block.
    #[must_use]
    pub fn with_activity(mut self, is_active: impl Fn() -> bool + Send + 'static) -> Self {
        self.watchdog.activity = Some(Box::new(is_active));
        self
    }

    /// Whether this node's watchdog may still be fed. False when this node must self-fence, because nodes that cannot
    /// reach it assume that nothing runs on it any more.
    pub fn may_live(&self) -> bool {
        let has_quorum = match self.quorum {
            Quorum::Held => true,
            Quorum::Unknown => self.lease.is_held,
            Quorum::Lost => false,
        };
        has_quorum || !self.may_be_counted_as_reset() || !self.may_be_active()
    }

    /// Not before it has had quorum or started a resource, and not while no witness is absent.
    fn may_be_counted_as_reset(&self) -> bool {
        let own = &self.watchdog;
        let has_absent_witness = if own.has_had_quorum {
            self.quorum != Quorum::Lost
                || own.witnesses.iter().any(|node| !own.minority.contains(node))
        } else {
            // The witnesses of an earlier process are not known.
            self.mark.as_ref().is_some_and(BootMark::is_set)
        };
        (!self.is_configured || self.relies_on_watchdog()) && has_absent_witness
    }

    fn may_be_active(&self) -> bool {
        !self.is_configured
            || self.watchdog.allows_more_activity
            || self.watchdog.activity.as_ref().is_none_or(|is_active| is_active())
    }

    /// Whether an exit would leave resources unmanaged.
    fn runs_resources(&self) -> bool {
        match (&self.watchdog.activity, &self.mark) {
            (Some(is_active), _) => is_active(),
            (None, Some(mark)) => mark.is_set(),
            (None, None) => self.watchdog.has_had_quorum,
        }
    }

    /// Whether others take this node for fenced once the watchdog's time is over.
    fn relies_on_watchdog(&self) -> bool {
        self.fencer.executor().watchdog.covers(self.fencer.local())
    }

    pub(super) fn take_quorum(&mut self, now: Now, membership: &Membership) {
        if membership.settled {
            let decides = membership.quorate && !self.quorum_is_shared;
            self.fencer.set_quorum(now.into(), decides);
            self.watchdog.minority =
                if membership.quorate { Vec::new() } else { membership.members.clone() };
        }
        self.quorum = match self.quorum {
            _ if membership.quorate && membership.settled => Quorum::Held,
            Quorum::Held | Quorum::Unknown if membership.quorate => Quorum::Unknown,
            _ => Quorum::Lost,
        };
        self.is_settled = membership.settled;
        self.may_have_been_lost |= self.watchdog.has_had_quorum
            && membership.members.len() * 2 <= membership.configured.len();
        if self.quorum == Quorum::Held {
            self.watchdog.has_had_quorum = true;
            self.watchdog.witnesses.retain(|node| membership.members.contains(node));
        }
    }

    fn own_timeout(&self) -> Option<Duration> {
        let wanted = self.watchdog.wanted.as_ref().filter(|_| self.watchdog.has_supervisor);
        self.watchdog.fixed.or(wanted.map(|setting| setting.timeout))
    }

    /// The timeout that is assumed for a watchdog; `None` without watchdog fencing.
    pub(super) fn watchdog_timeout(&self) -> Option<Duration> {
        let wait = self.fencer.executor().watchdog.timeout?;
        Some(self.own_timeout().unwrap_or(wait / 2))
    }

    pub(super) fn configure_watchdog(
        &mut self,
        wanted: Option<Setting>,
        configuration: &Document,
        date: DateTime,
        out: &mut Outputs,
    ) {
        let is_relied_on = self.relies_on_watchdog();
        if wanted.is_some() || !is_relied_on {
            self.watchdog.wanted = wanted;
        }
        self.watchdog.allows_more_activity = is_relied_on
            && (policy_engine::allows_activity_without_quorum(configuration, date)
                || !cluster_infrastructure::fence_config::remotes_with_watchdog(
                    configuration,
                    &self.name,
                )
                .is_empty());
        if is_relied_on && self.watchdog.join_check == JoinCheck::AwaitsConfiguration {
            let mut others = self.names.values().filter(|name| **name != self.name);
            self.watchdog.has_device = others.any(|other| {
                cluster_infrastructure::fence_config::has_device(
                    configuration,
                    other,
                    &self.name,
                    date,
                )
            });
        }
        let option = watchdog_option(configuration);
        let mismatch = check_own_watchdog(option, self.own_timeout()).err();
        let Some(mismatch) = mismatch.filter(|_| self.relies_on_watchdog()) else {
            self.watchdog.complaint = None;
            return;
        };
        if !self.runs_resources() && !self.mark.as_ref().is_some_and(BootMark::is_set) {
            log::error!("fencer: Shutting down: {mismatch}");
            return out.end(Ending::Fatal);
        }
        let consequence = match mismatch {
            WatchdogMismatch::NotActive { .. } => "only a fence device can fence this node",
            WatchdogMismatch::TooShort { .. } => "the nodes wait longer",
        };
        let text = format!("{mismatch}: {consequence}");
        if self.watchdog.complaint.as_ref() != Some(&text) {
            log::error!("fencer: {text}");
        }
        self.watchdog.complaint = Some(text);
    }

    /// Brings the supervisor and the other fencers up to date.
    pub(super) fn report_watchdog(&mut self, out: &mut Outputs) {
        if !self.is_configured {
            return;
        }
        // Before the report, so that a restarted fencer keeps what it promises.
        if self.watchdog.has_had_quorum
            && self.watchdog.activity.is_some()
            && self.relies_on_watchdog()
            && !std::mem::replace(&mut self.watchdog.is_marked, true)
        {
            self.mark.iter().for_each(BootMark::set);
        }
        self.direct_supervisor(out);
        let own = &self.watchdog;
        let armed = match own.feeding {
            _ if own.fixed.is_some() || !own.has_supervisor => own.guaranteed.or(own.fixed),
            Some(timeout) => timeout,
            None if own.wanted.is_some() => return,
            None => None,
        };
        let state = match armed {
            _ if !self.relies_on_watchdog() => WatchdogState::Unused,
            Some(_) if own.is_fed_by_sbd => WatchdogState::FedBySbd,
            // Only a node that has quorum knows its witnesses.
            Some(_) if self.quorum != Quorum::Held => return,
            Some(timeout) => WatchdogState::Armed(timeout),
            // It exits, and has started nothing.
            None if out.ended == Some(Ending::Fatal) => return,
            None => WatchdogState::Disarmed,
        };
        // A cluster without watchdogs sends no reports.
        let is_relevant = armed.is_some() || state != WatchdogState::Unused;
        let has_changed = own.reported.map_or(is_relevant, |reported| reported != state);
        if !self.members.is_empty() && (has_changed || is_relevant && own.is_report_due) {
            let is_unarmed = state == WatchdogState::Disarmed;
            if is_unarmed || own.reported.is_none_or(|last| last == WatchdogState::Disarmed) {
                publish_unarmed(&self.name, is_unarmed, out);
            }
            (self.watchdog.reported, self.watchdog.is_report_due) = (Some(state), false);
            if let Some(tolerance) = self.lease.tolerances.get(&self.me) {
                out.broadcast(ToFencer::Tolerance(*tolerance));
            }
            out.broadcast(ToFencer::Watchdogs([(self.me, state)].into()));
        }
        self.check_join(state, out);
    }

    /// Before a shutdown, which disarms this node and ends it as a witness.
    pub(super) fn leave(&mut self, out: &mut Outputs) {
        // The last resource may have stopped only just now.
        if self.is_configured {
            self.direct_supervisor(out);
        }
        if self.watchdog_timeout().is_some() {
            out.broadcast(ToFencer::Watchdogs([(self.me, WatchdogState::Disarmed)].into()));
            out.broadcast(ToFencer::Leaving);
        }
    }

    fn direct_supervisor(&mut self, out: &mut Outputs) {
        let is_relied_on = self.relies_on_watchdog();
        let is_awaited =
            self.quorum == Quorum::Lost && self.may_be_counted_as_reset() && self.may_be_active();
        let own = &mut self.watchdog;
        let duty = WatchdogDuty { wanted: own.wanted.clone(), is_relied_on, is_awaited };
        if own.has_supervisor && own.duty.as_ref() != Some(&duty) {
            (own.duty, own.feeding) = (Some(duty.clone()), None);
            out.send(ToWatchdog::Duty(duty));
        }
    }

    /// Before the join, the CIB may be outdated: watchdog fencing may have been turned off for the sake of this node.
    fn check_join(&mut self, state: WatchdogState, out: &mut Outputs) {
        let has_joined = self.quorum == Quorum::Held && self.tenure(self.me) == State::Open;
        if !has_joined || self.reading != Reading::Current || !self.watchdog.has_supervisor {
            return;
        }
        match self.watchdog.join_check {
            JoinCheck::AwaitsJoin => {
                (self.watchdog.join_check, self.reading) =
                    (JoinCheck::AwaitsConfiguration, Reading::Asked);
                return super::ask(out);
            }
            JoinCheck::AwaitsConfiguration => self.watchdog.join_check = JoinCheck::Done,
            JoinCheck::Done => return,
        }
        if state != WatchdogState::Disarmed {
            return;
        }
        // Its loss would block all recovery. But the cluster must be able to run without it.
        if self.watchdog.has_device
            || self.runs_resources()
            || self.peers.armed_members() * 2 <= self.names.len()
        {
            log::warn!(
                "fencer: this node's watchdog is not armed; only a fence device can fence it"
            );
        } else {
            log::error!(
                "fencer: this node cannot be fenced: its watchdog is not armed, and no fence device covers it"
            );
            out.send(ToWatchdog::ShutDown);
        }
    }
}

/// For `status` on all nodes. Fencing does not depend on it.
fn publish_unarmed(node: &str, is_unarmed: bool, out: &mut Outputs) {
    crate::attributes::update(node, UNARMED, is_unarmed.then_some("true"), out);
}
