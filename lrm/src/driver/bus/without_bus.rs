//! Monitors and stops a unit with `systemctl` while D-Bus is missing or hangs. For root, that talks to systemd directly.
//!
//! A unit keeps running without the bus, so its state must be asked for, and never assumed.

use std::path::Path;
use std::time::Duration;

use crate::driver::Driver;
use crate::driver::health_check::ServiceRun;
use crate::driver::units::systemctl::{self, Unit};
use crate::executor::{RunEnd, RunId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};
use crate::systemd::{UnitName, state_outcome};

/// Without both, the host has no units.
const SOCKETS: [&str; 2] = ["/run/systemd/private", "/run/dbus/system_bus_socket"];

fn has_systemd() -> bool {
    SOCKETS.iter().any(|socket| Path::new(socket).exists())
}

/// The result of a monitor; `None` if systemd does not answer.
fn state(unit: &UnitName, limit: Duration) -> Option<Outcome> {
    let state = match has_systemd() {
        true => Unit::show(&[unit.as_str()], limit)?.pop()?.get("ActiveState").to_owned(),
        false => "inactive".to_owned(),
    };
    (!state.is_empty()).then(|| state_outcome(state))
}

impl Driver {
    /// Reports the result of an action that has failed on the bus with this `outcome`.
    pub(in crate::driver) fn unit_unanswered(
        &mut self,
        run: RunId,
        kind: &str,
        outcome: Outcome,
        has_bus: bool,
    ) {
        let (check, unit) = (self.health_check(run), UnitName::for_action(kind));
        let request = self.executor.request_of(run).map(|(request, _)| request);
        let Some(request) = request.filter(|request| {
            // No stop is certain while the bus may still deliver a start.
            let may_stop = request.action.is("stop") && !self.systemd.may_still_start(&unit);
            self.config.systemd.is_of_host()
                && (!has_bus || may_stop || request.action.asks_status())
        }) else {
            return self.unit_answered(run, kind, outcome);
        };
        let end = RunEnd::Answered(outcome);
        let steps = self.unit_steps(request, kind).filter(|_| has_systemd());
        if request.action.is("stop") {
            let had_override = self.systemd.end_override(&unit);
            self.follow_up(run, end, move |allowed| {
                if had_override {
                    // During a shutdown, its ordering would hold the stop back.
                    systemctl::run(&["daemon-reload"], &[], allowed.left() / 2);
                }
                Some(steps.map_or(Outcome::OK, |steps| steps.stop(&allowed)))
            });
        } else if request.action.asks_status() {
            let (expects_running, self_healing) =
                (request.expects_running(), self.executor.self_healing);
            // With self-healing, a health check stands in for a silent systemd, and needs time too.
            let shares = if expects_running && self_healing && check.is_some() { 2 } else { 1 };
            self.follow_up(run, end, move |allowed| {
                let parts = match state(&unit, allowed.left() / shares) {
                    Some(state) if state.exit == OcfExit::NotRunning && !expects_running => {
                        return steps.and_then(|steps| steps.not_running(&allowed)).or(Some(state));
                    }
                    Some(state) if !expects_running || !state.is_ok() => return Some(state),
                    None if !expects_running || !self_healing => return None,
                    state => steps.filter(|steps| state.is_some() && !steps.is_single),
                };
                let reason = "systemd does not answer over D-Bus";
                (parts.and_then(|steps| steps.running(false, &allowed)))
                    .or_else(|| allowed.check(&check?, OcfExit::Ok, ServiceRun::default))
                    .or(Some(Outcome::new(OcfExit::Degraded, ExecStatus::Done, reason)))
            });
        } else {
            let reason = "this host cannot run units, because systemd cannot be reached over D-Bus";
            let outcome = Outcome::new(OcfExit::NotInstalled, ExecStatus::Done, reason);
            self.run_ended(run, RunEnd::Answered(outcome));
        }
    }
}
