//! What the driver does for a unit beyond its D-Bus calls: it guards the unit against other starts, and treats its
//! parts and leftover processes as belonging to it. This applies to the host's systemd only.

pub mod gate;
pub(super) mod overrides;
mod reconciler;
mod service;
mod stop;
pub(super) mod systemctl;

use std::collections::{BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cluster_types::log;

use self::gate::Permit;
use self::reconciler::Reconciler;
use self::service::Service;
use self::systemctl::Unit;
use super::Driver;
use super::follow_up::{Allowance, STACK};
use crate::agent::{AgentSpec, Standard};
use crate::executor::{OperationResult, RunId, Task};
use crate::operation::{Parameters, Request, ResourceId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};
use crate::systemd::{ManagedUnits, UnitName};

/// How often a start asks whether the parts are up.
const PAUSE: Duration = Duration::from_millis(100);
const SLOW_STOP: Duration = Duration::from_secs(2);
/// How long systemd may delay the exit of the executor.
const AT_EXIT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Units {
    managed: Arc<ManagedUnits>,
    reconciler: Option<Reconciler>,
    /// The instances of anonymous clones. The stop of a deleted one does not show that.
    anonymous: BTreeSet<ResourceId>,
    /// The recent stops, each with the time from which it counts as slow.
    stops: VecDeque<(Duration, RunId, UnitName)>,
}

impl Units {
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.stops.front().map(|(time, ..)| *time)
    }
}

impl Drop for Units {
    /// A stopped node would miss the end of the maintenance. A unit that runs can still be restarted.
    fn drop(&mut self) {
        let is_open = |unit: &&str| self.reconciler.is_some() && Permit::ByHand.is_granted(unit);
        let names = Vec::from_iter(self.managed.iter().map(|(unit, _)| unit).filter(is_open));
        let units = Unit::show(&names, AT_EXIT).unwrap_or_default();
        for (at, name) in names.iter().enumerate() {
            let runs = units.get(at).is_some_and(Unit::is_active);
            let kept = if runs { Permit::Claim.grant(name) } else { Ok(()) };
            if let Err(error) = kept.and_then(|()| Permit::ByHand.revoke(name)) {
                log::error!("failed to update the start gate of {name}: {error}");
            }
        }
    }
}

/// The blocking steps of one operation on a unit. Each returns the outcome that replaces systemd's, if any does.
pub(super) struct Steps {
    unit: UnitName,
    managed: Arc<ManagedUnits>,
    is_anonymous: bool,
    /// Whether the unit is known to need neither [`Steps::before_start`] nor [`Steps::running`].
    pub(super) is_single: bool,
}

impl Steps {
    fn read(&self, limit: Duration) -> Option<Service> {
        Service::read(self.unit.as_str(), &self.managed, limit)
    }

    pub(super) fn before_start(&self, allowed: &Allowance) -> Option<Outcome> {
        let limit = || allowed.left() / 2;
        let service = self.read(limit())?;
        if let Some(reason) = service.refusal(&self.managed, limit()) {
            return Some(Outcome::new(OcfExit::NotInstalled, ExecStatus::Done, reason));
        }
        service.main().revive_triggers(limit());
        None
    }

    /// For a main unit that is active. A start waits for the parts, and has no degraded result.
    pub(super) fn running(&self, is_start: bool, allowed: &Allowance) -> Option<Outcome> {
        loop {
            let service = self.read(allowed.left() / 2)?;
            if !is_start || !service.is_changing() {
                return service
                    .fault()
                    .filter(|fault| !is_start || fault.exit != OcfExit::Degraded);
            } else if allowed.left() <= PAUSE {
                let reason = format!("the parts of {} have not started", self.unit);
                return Some(Outcome::new(OcfExit::Error, ExecStatus::Timeout, reason));
            }
            std::thread::sleep(PAUSE);
        }
    }

    /// For a probe that has found the main unit stopped.
    pub(super) fn not_running(&self, allowed: &Allowance) -> Option<Outcome> {
        let service = self.read(allowed.left()).filter(|_| !self.is_anonymous)?;
        let reason = service.remainder()?;
        Some(match service.own().any(Unit::is_changing) {
            true => Outcome { exit: OcfExit::Unknown, status: ExecStatus::Pending, reason: None },
            false => Outcome::new(OcfExit::Error, ExecStatus::Done, reason),
        })
    }

    pub(super) fn stop(&self, allowed: &Allowance) -> Outcome {
        let left = stop::complete(self.unit.as_str(), &self.managed, self.is_anonymous, allowed);
        left.map_or(Outcome::OK, |reason| Outcome::new(OcfExit::Error, ExecStatus::Error, reason))
    }
}

fn is_anonymous(request: &Request) -> bool {
    request.parameters.get("CRM_meta_globally_unique") == Some("false")
}

impl Driver {
    /// Makes this executor responsible for the start gate of the host's units.
    pub fn set_managed_units(&mut self, managed: ManagedUnits) {
        let has_work = managed != ManagedUnits::default() || !gate::read_list().is_empty();
        let units = &mut self.host_units;
        if units.reconciler.is_none() && has_work && Path::new(overrides::RUN_DIRECTORY).exists() {
            let report = |error: &_| log::error!("executor: failed to start a thread: {error}");
            units.reconciler = Reconciler::start().inspect_err(report).ok();
        }
        units.managed = Arc::new(managed);
        units.reconciler.iter().for_each(|it| it.configure(Arc::clone(&units.managed)));
    }

    pub(super) fn unit_files_changed(&self) {
        self.host_units.reconciler.iter().for_each(Reconciler::unit_files_changed);
    }

    /// `None` unless the unit is one of the host's systemd.
    pub(super) fn unit_steps(&self, request: &Request, kind: &str) -> Option<Steps> {
        let (unit, units) = (UnitName::for_action(kind), &self.host_units);
        (self.config.systemd.is_of_host() && unit.is_valid()).then(|| Steps {
            is_single: units.reconciler.as_ref().is_some_and(|it| it.is_single(unit.as_str())),
            is_anonymous: is_anonymous(request) || units.anonymous.contains(&request.resource),
            managed: Arc::clone(&units.managed),
            unit,
        })
    }

    /// An init script counts too, because systemd has a unit for it, to which the script may hand over. So does a file
    /// system, which systemd mounts for a unit that requires it, even if it then skips that unit.
    fn unit_of(&self, agent: &AgentSpec, parameters: &Parameters) -> Option<UnitName> {
        let unit = match agent.standard() {
            Standard::Systemd | Standard::Service | Standard::Lsb => {
                UnitName::for_action(agent.kind())
            }
            _ if agent.kind() == "Filesystem" => UnitName::for_mount(parameters.get("directory")?),
            _ => return None,
        };
        (self.config.systemd.is_of_host() && unit.is_valid()).then_some(unit)
    }

    /// The permit ends when the stop begins, so that no socket or timer starts the unit again.
    pub(super) fn unit_run_begins(&mut self, run: RunId, task: &Task) {
        let Task::Resource { agent, .. } = task else { return };
        let Some((request, _)) = self.executor.request_of(run) else { return };
        let Some(unit) = self.unit_of(agent, &request.parameters) else { return };
        let is_start = request.action.is("start");
        if is_anonymous(request) {
            self.host_units.anonymous.insert(request.resource.clone());
        } else if is_start || request.is_recurring_monitor() {
            self.host_units.anonymous.remove(&request.resource);
        }
        if is_start || request.action.is("stop") {
            set_permit(&unit, is_start);
        }
        if request.action.is("stop") {
            self.host_units.stops.push_back((self.began.elapsed() + SLOW_STOP, run, unit));
        }
    }

    pub(super) fn hasten_slow_stops(&mut self) {
        while self.host_units.poll_timeout().is_some_and(|time| time <= self.began.elapsed()) {
            let stop = self.host_units.stops.pop_front();
            if let Some((.., unit)) = stop.filter(|(_, run, _)| self.units.contains_key(run)) {
                let thread = std::thread::Builder::new().name("slow-stop".into()).stack_size(STACK);
                if let Err(error) = thread.spawn(move || stop::hasten(unit.as_str(), gate::LIMIT)) {
                    log::error!("executor: failed to start a thread: {error}");
                }
            }
        }
    }

    /// Like the claim, the permit follows what a probe finds.
    pub(super) fn unit_run_completed(&mut self, result: &OperationResult) {
        let is_finding = result.action.asks_status() && result.outcome.status == ExecStatus::Done;
        let Some(unit) = self.unit_of(&result.agent, &result.parameters).filter(|_| is_finding)
        else {
            return;
        };
        match result.outcome.exit.healthy() {
            OcfExit::Ok => set_permit(&unit, true),
            OcfExit::NotRunning if !result.interval.recurs() => {
                set_permit(&unit, false);
                self.systemd.end_override(&unit);
            }
            _ => {}
        }
    }
}

fn set_permit(unit: &UnitName, may_start: bool) {
    let change = if may_start { Permit::grant } else { Permit::revoke };
    if let Err(error) = change(Permit::Claim, unit.as_str()) {
        log::error!("failed to update the start gate of {unit}: {error}");
    }
}
