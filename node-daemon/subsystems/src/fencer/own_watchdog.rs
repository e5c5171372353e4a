//! This node's watchdog: whether it must be armed, whether it may be fed, and what the other nodes know of it.

use std::time::Duration;

use cib_model::configuration::watchdog::Setting;
use cluster_mailbox::internal::{ToFencer, ToWatchdog, WatchdogDuty, WatchdogState};
use cluster_mailbox::{Ending, Membership, Now, Outputs};
use cluster_tenure::State;
use fencing::watchdog::{WatchdogMismatch, check_own_watchdog};

use super::lease::Timeouts;
use super::{FenceAgents, FencerRoom, Reading};

/// Whether this node is among those that may act.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Quorum {
    /// It never was, and began on a node where nothing had been started.
    Never,
    /// This node is among those that may act.
    Held,
    /// It was, and a new membership is forming.
    Unknown,
    /// It was, and now is not: the others may already count on its end.
    Lost,
}

/// The check that shuts down a node that joins without an armed watchdog.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum JoinCheck {
    #[default]
    AwaitsJoin,
    /// The notice of the synced CIB can arrive after that of the join, so the configuration is read again.
    AwaitsConfiguration,
    Done,
}

#[derive(Debug, Default)]
pub(super) struct OwnWatchdog {
    /// The timeout of the watchdog that the host's settings name. It is armed for as long as the node runs.
    pub fixed: Option<Duration>,
    /// The watchdog that the CIB has the nodes arm.
    pub wanted: Option<Setting>,
    has_supervisor: bool,
    is_fed_by_sbd: bool,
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

impl<A: FenceAgents> FencerRoom<A> {
    /// Lets the fencer direct the supervisor's watchdog thread. `is_fed_by_sbd`: sbd may feed the watchdog of a node
    /// that has failed.
    #[doc(hidden)]
    #[must_use]
    pub fn with_supervisor(mut self, is_fed_by_sbd: bool) -> Self {
        (self.watchdog.has_supervisor, self.watchdog.is_fed_by_sbd) = (true, is_fed_by_sbd);
        self
    }

    /// Whether this node's watchdog may still be fed. False when this node must self-fence, because nodes that cannot
    /// reach it assume that it will.
    pub fn may_live(&self) -> bool {
        let has_lost = match self.quorum {
            _ if self.lease.is_overdue => true,
            Quorum::Held => false,
            Quorum::Unknown => !self.lease.is_held,
            Quorum::Lost => true,
            // Without quorum services run where `no-quorum-policy` is `ignore`.
            Quorum::Never => self.may_run_services(),
        };
        !has_lost || (self.is_configured && !self.relies_on_watchdog())
    }

    /// Whether services may run here that others may start elsewhere.
    fn may_run_services(&self) -> bool {
        match &self.mark {
            Some(mark) => mark.is_set(),
            None => self.quorum != Quorum::Never,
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
        }
        self.quorum = match self.quorum {
            _ if membership.quorate && membership.settled => Quorum::Held,
            Quorum::Never => Quorum::Never,
            Quorum::Held | Quorum::Unknown if membership.quorate => Quorum::Unknown,
            Quorum::Held | Quorum::Unknown | Quorum::Lost => Quorum::Lost,
        };
    }

    fn own_timeout(&self) -> Option<Duration> {
        let wanted = self.watchdog.wanted.as_ref().filter(|_| self.watchdog.has_supervisor);
        self.watchdog.fixed.or(wanted.map(|setting| setting.timeout))
    }

    pub(super) fn watchdog_timeouts(&self) -> Option<Timeouts> {
        let wait = self.fencer.executor().watchdog.timeout?;
        Some(Timeouts { own: self.own_timeout().unwrap_or(wait / 2), wait })
    }

    pub(super) fn lease_deadline(&self) -> Option<Duration> {
        self.lease.deadline(self.watchdog_timeouts()?)
    }

    /// `option` is the value of `fencing-watchdog-timeout`.
    pub(super) fn configure_watchdog(
        &mut self,
        wanted: Option<Setting>,
        option: Option<&str>,
        out: &mut Outputs,
    ) {
        if wanted.is_some() || !self.relies_on_watchdog() {
            self.watchdog.wanted = wanted;
        }
        let mismatch = check_own_watchdog(option, self.own_timeout()).err();
        let Some(mismatch) = mismatch.filter(|_| self.relies_on_watchdog()) else {
            self.watchdog.complaint = None;
            return;
        };
        // If resources run here, an exit would leave them unmanaged.
        if !self.may_run_services() {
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
        self.direct_supervisor(out);
        let own = &self.watchdog;
        let armed = match own.feeding {
            _ if own.fixed.is_some() || !own.has_supervisor => own.fixed,
            Some(timeout) => timeout,
            None if own.wanted.is_some() => return,
            None => None,
        };
        let state = match armed {
            _ if !self.relies_on_watchdog() => WatchdogState::Unused,
            Some(_) if own.is_fed_by_sbd => WatchdogState::FedBySbd,
            Some(timeout) => WatchdogState::Armed(timeout),
            // It exits, and has started nothing.
            None if out.ended == Some(Ending::Fatal) => return,
            None => WatchdogState::Disarmed,
        };
        // A cluster without watchdogs sends no reports.
        let is_relevant = armed.is_some() || state != WatchdogState::Unused;
        let has_changed = own.reported.map_or(is_relevant, |reported| reported != state);
        if !self.members.is_empty() && (has_changed || is_relevant && own.is_report_due) {
            (self.watchdog.reported, self.watchdog.is_report_due) = (Some(state), false);
            let states = self.peers.unguarded().chain([(self.me, state)]);
            out.broadcast(ToFencer::Watchdogs(states.collect()));
        }
        self.check_join(state, out);
    }

    fn direct_supervisor(&mut self, out: &mut Outputs) {
        let is_relied_on = self.relies_on_watchdog();
        let mut absent = self.names.keys().filter(|node| !self.peers.ring.contains(node));
        let is_awaited = is_relied_on
            && self.quorum == Quorum::Lost
            && absent.any(|node| self.tenure(*node) == State::Open);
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
        if state == WatchdogState::Disarmed && !self.may_run_services() {
            log::error!(
                "fencer: shutting down this node: watchdog fencing is on, but its watchdog is not armed. Repair the \
                 device, or run `understudy watchdog off` on another node"
            );
            out.send(ToWatchdog::ShutDown);
        }
    }
}
