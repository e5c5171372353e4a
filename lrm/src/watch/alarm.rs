//! When a loss leads to early monitors, and the limit on their rate.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use super::LAST_CHANCE;
use crate::operation::{Parameters, ResourceId};

/// A daemon that removed its pid file has shut down cleanly, and may be restarting, as with `pg_ctl restart`.
const RESTART_GRACE: Duration = Duration::from_secs(1);
/// The pauses between monitors that still succeed after a process has exited. An agent takes a zombie for a running
/// process, and workers may outlive their parent.
const FOLLOW_UPS: [Duration; 4] = [
    Duration::from_millis(100),
    Duration::from_millis(300),
    Duration::from_secs(1),
    Duration::from_secs(3),
];

/// Early monitors that a resource may have in quick succession.
const BURST: u32 = 10;
/// The part of the burst that follow-ups leave for new events.
const RESERVED: u32 = 3;
/// After a burst, the time between two early monitors.
const SPACING: Duration = Duration::from_secs(5);

/// The reason for an early monitor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Loss {
    /// The process that the pid file names has exited.
    Process(i32),
    /// A process that the agent left running has exited.
    Daemon(i32),
    /// The pid file is missing or unusable, for this reason.
    PidFile(String),
    Unit {
        name: String,
        state: String,
    },
    Address(IpAddr),
    /// The address's link is down, deleted or no longer configured.
    Link(String),
    Mount(String),
}

impl Loss {
    /// Whether the monitor with these parameters runs early. If its failure leads to more than a restart in place, it
    /// does so only for a crash: an administrator may undo any other loss before the regular run.
    pub(super) fn calls_for(&self, monitor: &Parameters) -> bool {
        let is_crash = match self {
            // No restart can succeed until the link is back.
            Self::Link(_) => return false,
            Self::Process(_) | Self::Daemon(_) => true,
            Self::Unit { state, .. } => state == "failed",
            Self::PidFile(_) | Self::Address(_) | Self::Mount(_) => false,
        };
        let on_fail = monitor.get("CRM_meta_on_fail").unwrap_or("restart");
        is_crash || on_fail.eq_ignore_ascii_case("restart") && monitor.get(LAST_CHANCE).is_none()
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Process(pid) | Self::Daemon(pid) => write!(f, "process {pid} has exited"),
            Self::PidFile(reason) => f.write_str(reason),
            Self::Unit { name, state } => write!(f, "unit {name} is {state}"),
            Self::Address(address) => write!(f, "no interface has address {address}"),
            Self::Link(name) => write!(f, "link {name} is down"),
            Self::Mount(path) => write!(f, "{path} is not mounted"),
        }
    }
}

/// The early monitors that are outstanding for one loss.
#[derive(Debug)]
pub(super) struct Alarm {
    pub(super) loss: Loss,
    due: Duration,
    /// Monitors that were started for this loss.
    pub(super) monitors: usize,
}

impl Alarm {
    pub(super) fn new(now: Duration, loss: Loss) -> Self {
        let grace = match loss {
            Loss::PidFile(_) => RESTART_GRACE,
            _ => Duration::ZERO,
        };
        Self { loss, due: now + grace, monitors: 0 }
    }

    /// Whether an inspection can show that the loss is over. A remaining daemon may be an orphaned worker, so it does
    /// not prove that the service is intact.
    pub(super) fn is_revocable(&self) -> bool {
        !matches!(self.loss, Loss::Daemon(_))
    }

    /// The earliest time for the next monitor.
    pub(super) fn due(&self, budgets: &Budgets, id: &ResourceId) -> Duration {
        let burst = if self.monitors == 0 { BURST } else { BURST - RESERVED };
        let refilled = budgets.0.get(id).copied().unwrap_or_default();
        self.due.max(refilled.saturating_sub(SPACING * (burst - 1)))
    }

    /// Records a monitor. Returns the alarm if a follow-up remains.
    pub(super) fn after_monitor(self, now: Duration) -> Option<Self> {
        let may_lag = matches!(self.loss, Loss::Process(_) | Loss::Daemon(_));
        let pause = FOLLOW_UPS.get(self.monitors).filter(|_| may_lag)?;
        Some(Self { due: now + *pause, monitors: self.monitors + 1, ..self })
    }
}

/// A token bucket for each resource, stored as the time at which it is full again. It outlasts a restart of the
/// resource, so that it also slows down a daemon that crashes after every start.
#[derive(Debug, Default)]
pub(super) struct Budgets(BTreeMap<ResourceId, Duration>);

impl Budgets {
    pub(super) fn spend(&mut self, now: Duration, id: &ResourceId) {
        self.0.retain(|_, refilled| *refilled > now);
        *self.0.entry(id.clone()).or_insert(now) += SPACING;
    }
}
