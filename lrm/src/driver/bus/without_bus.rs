//! Monitors and stops a unit with `systemctl` while D-Bus is missing or hangs. For root, that talks to systemd directly.
//!
//! A unit keeps running without the bus, so its state must be asked for, and never assumed.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::driver::Driver;
use crate::driver::follow_up::Allowance;
use crate::driver::health_check::ServiceRun;
use crate::executor::{RunEnd, RunId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};
use crate::systemd::{UnitName, state_outcome};

/// Without both, the host has no units.
const SOCKETS: [&str; 2] = ["/run/systemd/private", "/run/dbus/system_bus_socket"];

fn systemctl(arguments: &[&str], unit: &UnitName, limit: Duration) -> Option<String> {
    let mut command = Command::new("timeout");
    // A limit of zero would mean none.
    let seconds = limit.as_secs_f32().clamp(0.1, 1e6).to_string();
    command.args(["--signal=KILL", &seconds, "systemctl", "--no-ask-password"]).args(arguments);
    let output = command.args(["--", unit.as_str()]).stdin(Stdio::null()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn property(name: &str, unit: &UnitName, limit: Duration) -> Option<String> {
    systemctl(&["show", "--value", "--property", name], unit, limit)
}

/// The result of a monitor; `None` if systemd does not answer.
fn state(unit: &UnitName, limit: Duration) -> Option<Outcome> {
    match SOCKETS.iter().any(|socket| Path::new(socket).exists()) {
        true => property("ActiveState", unit, limit).filter(|state| !state.is_empty()),
        false => Some("inactive".to_owned()),
    }
    .map(state_outcome)
}

fn is_stopped(unit: &UnitName, allowed: &Allowance) -> Option<bool> {
    // It fails for an unknown unit, so only the state counts.
    systemctl(&["stop"], unit, allowed.left());
    let state = state(unit, allowed.left())?;
    // A failed unit keeps its control group while processes are left in it.
    Some(
        state.exit == OcfExit::NotRunning
            && (state.reason.as_deref() == Some("inactive")
                || property("ControlGroup", unit, allowed.left())?.is_empty()),
    )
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
        if request.action.is("stop") {
            self.systemd.remove_override(&unit);
            self.follow_up(run, end, move |allowed| {
                is_stopped(&unit, &allowed)?.then_some(Outcome::OK)
            });
        } else if request.action.asks_status() {
            let (expects_running, self_healing) =
                (request.expects_running(), self.executor.self_healing);
            self.follow_up(run, end, move |allowed| match state(&unit, allowed.left() / 2) {
                Some(state) if !expects_running || !state.is_ok() => Some(state),
                None if !expects_running || !self_healing => None,
                _ => check
                    .and_then(|check| allowed.check(&check, OcfExit::Ok, ServiceRun::default))
                    .or(Some(Outcome::new(
                        OcfExit::Degraded,
                        ExecStatus::Done,
                        "systemd does not answer over D-Bus",
                    ))),
            });
        } else {
            let reason = "this host cannot run units, because systemd cannot be reached over D-Bus";
            let outcome = Outcome::new(OcfExit::NotInstalled, ExecStatus::Done, reason);
            self.run_ended(run, RunEnd::Answered(outcome));
        }
    }
}
