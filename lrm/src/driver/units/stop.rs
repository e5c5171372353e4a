//! Completes a stop. systemd reports success while parts of a service still run, and while processes are left that it
//! could not, or was not allowed to, kill.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use cluster_types::log;
use jiff::SignedDuration;

use super::service::{Role, Service};
use super::systemctl::{Unit, run};
use crate::driver::follow_up::Allowance;
use crate::systemd::ManagedUnits;

/// A failed stop causes fencing, so a process that is about to exit gets this long after SIGKILL was due.
const LAST_WAIT: Duration = Duration::from_secs(20);
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// Returns what still runs, if the stop has failed. A unit that `may_run_twice` keeps the processes that its
/// `KillMode` spares. A dependent is awaited, but fails the stop only if the unit is a wrapper for it.
pub(super) fn complete(
    name: &str,
    managed: &ManagedUnits,
    may_run_twice: bool,
    allowed: &Allowance,
) -> Option<String> {
    let mut obstacle = Some("systemd does not answer".to_owned());
    let (mut kill_times, mut pause) = (BTreeMap::new(), FIRST_PAUSE);
    while !allowed.left().is_zero() {
        if let Some(service) = Service::read(name, managed, allowed.left()) {
            let (mut left, mut is_awaited) = (None, false);
            for (role, unit) in &service.units {
                let id = unit.id();
                let is_spared = may_run_twice && matches!(unit.get("KillMode"), "process" | "none");
                let is_own = *role != Role::Dependent;
                let is_running = unit.is_active() || unit.get("ActiveState") == "activating";
                if is_own && is_running && !allowed.left().is_zero() {
                    request(id, allowed.left());
                }
                // A dependent counts only while systemd is stopping it.
                let is_stopping = unit.get("ActiveState") == "deactivating"
                    || unit.is_active() && unit.is_changing();
                if is_stopping && !is_own && !service.is_wrapper {
                    is_awaited = true;
                } else if is_stopping || is_own && is_running {
                    left = Some(format!("{id} has not stopped"));
                } else if is_own && !is_spared && unit.has_processes() {
                    let reason = format!("the stop of {id} has left processes running");
                    if !end_processes(unit, &mut kill_times, allowed) {
                        return Some(reason);
                    }
                    left = Some(reason);
                }
            }
            obstacle = left;
            if obstacle.is_none() && !is_awaited {
                break;
            }
        }
        std::thread::sleep(pause.min(allowed.left()));
        pause = LONGEST_PAUSE.min(pause * 2);
    }
    obstacle
}

/// Requests a stop. At a shutdown, systemd holds it back for the units that are ordered after this one. One of them may
/// be a resource, which stops only after the cluster, so the order is then ignored.
fn request(unit: &str, limit: Duration) {
    let mode = if is_shutting_down(limit) { "ignore-dependencies" } else { "replace" };
    run(&["stop", "--no-block", "--job-mode", mode], &[unit], limit);
}

/// For a stop job that has not completed promptly.
pub(super) fn hasten(unit: &str, limit: Duration) {
    if is_shutting_down(limit) {
        request(unit, limit);
    }
}

fn is_shutting_down(limit: Duration) -> bool {
    run(&["show", "--property=SystemState"], &[], limit).is_some_and(|it| it.contains("=stopping"))
}

/// Signals the processes as systemd does with `KillMode=control-group`. Returns false when that has not helped.
fn end_processes(
    unit: &Unit,
    kill_times: &mut BTreeMap<String, Instant>,
    allowed: &Allowance,
) -> bool {
    let kill = |signal: &str| run(&["kill", "--signal", signal], &[unit.id()], allowed.left());
    let kill_time = *kill_times.entry(unit.id().to_owned()).or_insert_with(|| {
        log::warn!("{} has left processes running; terminating them", unit.id());
        kill(unit.get("KillSignal"));
        let timeout = match unit.get("TimeoutStopUSec").parse::<SignedDuration>() {
            _ if unit.get("Result") == "timeout" => Duration::ZERO,
            parsed => parsed.map_or(Duration::MAX, SignedDuration::unsigned_abs),
        };
        Instant::now() + timeout.min(allowed.left() / 2)
    });
    if Instant::now() >= kill_time && unit.get("SendSIGKILL") == "yes" {
        kill("KILL");
    }
    Instant::now() < kill_time + LAST_WAIT
}
