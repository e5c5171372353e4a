//! Asks systemd for the details of a unit: why it has failed, and its timeouts.

use std::collections::HashMap;
use std::sync::mpsc::channel;
use std::sync::{Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use cluster_types::threads::inherit;
use zbus::{Array, Connection, OwnedObjectPath, OwnedVariant, Structure, Variant, block_on};

use super::{MANAGER, MANAGER_PATH, PROPERTIES, SYSTEMD, SystemdConfig, builder};
use crate::driver::Driver;
use crate::driver::follow_up::STACK;
use crate::driver::health_check::ServiceRun;
use crate::executor::{RunEnd, RunId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};
use crate::systemd::UnitName;

/// With self-healing, a start or stop has this parameter. It names who enforces the timeout: `cluster` or `systemd`.
pub(in crate::driver) const UNIT_TIMEOUT: &str = "CRM_meta_unit_timeout";
/// How long systemd may take for an answer that only explains a failure, and so delays the recovery.
const BRIEFLY: Duration = Duration::from_secs(1);
const AT_LENGTH: Duration = Duration::from_secs(20);
/// With self-healing, how long a start or stop that the cluster did not request may take.
const CHANGE_LIMIT: Duration = Duration::from_secs(15 * 60);

/// zbus has no timeout for connecting, and a frozen bus accepts a connection but never answers. So a thread waits for it.
fn connect(config: &SystemdConfig, timeout: Duration) -> zbus::Result<Connection> {
    /// The threads that have outlasted their timeout.
    static OVERDUE: Mutex<Vec<JoinHandle<()>>> = Mutex::new(Vec::new());
    const MAX_OVERDUE: usize = 8;
    let overdue = || OVERDUE.lock().unwrap_or_else(PoisonError::into_inner);
    let silence = || zbus::Error::Failure("D-Bus does not answer".to_owned());
    overdue().retain(|thread| !thread.is_finished());
    if overdue().len() >= MAX_OVERDUE {
        return Err(silence());
    }
    let (config, (sender, result)) = (config.clone(), channel());
    let thread = std::thread::Builder::new().name("systemd-connect".into()).stack_size(STACK);
    let thread = thread.spawn(inherit(move || {
        let _ = sender.send(block_on(builder(&config).method_timeout(timeout).build()));
    }))?;
    result.recv_timeout(timeout).map_err(|_| {
        overdue().push(thread);
        silence()
    })?
}

/// A unit's properties at one moment. All methods block.
struct Unit {
    name: UnitName,
    properties: HashMap<String, OwnedVariant>,
}

impl Unit {
    fn read(config: &SystemdConfig, kind: &str, timeout: Duration) -> zbus::Result<Unit> {
        let (connection, name) = (connect(config, timeout)?, UnitName::for_action(kind));
        let loaded = block_on(connection.call_method(
            Some(SYSTEMD),
            MANAGER_PATH,
            Some(MANAGER),
            "LoadUnit",
            &(name.as_str(),),
        ))?;
        let path: OwnedObjectPath = loaded.body().deserialize()?;
        let all = block_on(connection.call_method(
            Some(SYSTEMD),
            path.as_str(),
            Some(PROPERTIES),
            "GetAll",
            &("",),
        ))?;
        Ok(Unit { name, properties: all.body().deserialize()? })
    }

    fn text(&self, property: &str) -> &str {
        self.properties
            .get(property)
            .and_then(|value| value.downcast_ref().ok())
            .unwrap_or_default()
    }

    fn list(&self, property: &str) -> Option<&Array<'_>> {
        self.properties
            .get(property)?
            .downcast_ref::<&Array<'_>>()
            .ok()
            .filter(|list| !list.is_empty())
    }

    /// The time since a timestamp on the monotonic clock.
    fn age(&self, property: &str) -> Option<Duration> {
        let micros = u64::try_from(self.properties.get(property)?).ok().filter(|at| *at > 0)?;
        let now = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
        Duration::try_from(now).ok()?.checked_sub(Duration::from_micros(micros))
    }

    /// Why the unit does not run; `None` if it does. The text reaches the CIB, so it quotes nothing from the log.
    fn error(&self) -> Option<String> {
        let status =
            self.properties.get("ExecMainStatus").and_then(|value| i32::try_from(value).ok());
        let cause = match (self.text("ActiveState"), self.text("Result"), status) {
            ("inactive", ..) => return Some(format!("{} is inactive", self.name)),
            ("failed", "signal" | "core-dump", Some(signal @ 1..)) => {
                format!("was killed by signal {signal}")
            }
            ("failed", "exit-code", Some(status @ 1..)) => format!("exited with status {status}"),
            ("failed", result, _) => format!("failed with result '{result}'"),
            _ => return None,
        };
        Some(format!("{} {cause}", self.name))
    }

    /// Why the unit is degraded, if systemd has been starting or stopping it on request for less than the limit.
    fn change(&self, limit: Duration) -> Option<String> {
        let state = self.text("ActiveState");
        let job =
            self.properties.get("Job").and_then(|it| it.downcast_ref::<&Structure<'_>>().ok());
        let has_job = job.is_some_and(|job| matches!(job.fields(), [Variant::U32(1..), ..]));
        // With another `Restart=`, this may be a crash loop.
        ((matches!(state, "activating" | "deactivating") || state == "inactive" && has_job)
            && matches!(self.text("Restart"), "no" | "")
            && self.age("StateChangeTimestampMonotonic")? < limit)
            .then(|| format!("{} is {state}", self.name))
    }
}

/// How long systemd allows for the `start` and the `stop` of a unit; `None` stands for no limit. A start that waits for
/// no command is left out, and so is a unit that cannot be read. Blocks, so it is for CLI tools.
#[must_use]
pub fn unit_timeouts(config: &SystemdConfig, kind: &str) -> Vec<(&'static str, Option<Duration>)> {
    let unit =
        Unit::read(config, kind, AT_LENGTH).ok().filter(|unit| unit.text("LoadState") == "loaded");
    let Some(unit) = unit else { return Vec::new() };
    let starts_at_once = matches!(unit.text("Type"), "simple" | "exec")
        && ["ExecCondition", "ExecStartPre", "ExecStartPost"]
            .iter()
            .all(|step| unit.list(step).is_none());
    let actions = [("start", "TimeoutStartUSec"), ("stop", "TimeoutStopUSec")];
    let limits =
        actions.into_iter().skip(starts_at_once.into()).filter_map(|(action, property)| {
            let micros = u64::try_from(
                unit.properties.get(property).or(unit.properties.get("TimeoutUSec"))?,
            )
            .ok()?;
            Some((action, (micros < u64::MAX).then(|| Duration::from_micros(micros))))
        });
    limits.collect()
}

impl Driver {
    /// Reports systemd's result for an action on a unit, once it is explained or verified.
    pub(in crate::driver) fn unit_answered(&mut self, run: RunId, kind: &str, outcome: Outcome) {
        let (end, check) = (RunEnd::Answered(outcome.clone()), self.health_check(run));
        let Some((request, _)) = self.executor.request_of(run) else {
            return self.run_ended(run, end);
        };
        let steps = self.unit_steps(request, kind);
        let (config, kind) = (self.config.systemd.clone(), kind.to_owned());
        let read = move |timeout| Unit::read(&config, &kind, timeout);
        let has_failed = match outcome.exit {
            OcfExit::Error => request.action.is("start"),
            _ => request.is_recurring_monitor() && outcome.reason.as_deref() == Some("failed"),
        };
        // A restart leaves a unit inactive while those that are ordered before it restart.
        let may_be_changing =
            outcome.status == ExecStatus::Pending || outcome.reason.as_deref() == Some("inactive");
        if has_failed {
            self.follow_up(run, end, move |_| {
                let unit =
                    read(BRIEFLY).ok().filter(|unit| unit.text("ActiveState") == "failed")?;
                Some(Outcome { reason: unit.error(), ..outcome })
            });
        } else if may_be_changing && request.expects_running() {
            let limit = match check {
                _ if self.executor.self_healing => CHANGE_LIMIT,
                Some(check) => request.timeout + check.startup,
                None => return self.run_ended(run, end),
            };
            self.follow_up(run, end, move |_| {
                let reason = read(BRIEFLY).ok()?.change(limit)?;
                Some(Outcome::new(OcfExit::Degraded, ExecStatus::Done, reason))
            });
        } else if request.action.is("stop") && outcome.is_ok() {
            let Some(steps) = steps else { return self.run_ended(run, end) };
            self.follow_up(run, end, move |allowed| Some(steps.stop(&allowed)));
        } else if outcome.exit == OcfExit::NotRunning && !request.expects_running() {
            let Some(steps) = steps else { return self.run_ended(run, end) };
            self.follow_up(run, end, move |allowed| steps.not_running(&allowed));
        } else if outcome.is_ok() || outcome.exit == OcfExit::Degraded {
            let is_start = request.action.is("start");
            let steps = steps.filter(|it| !it.is_single && (is_start || request.expects_running()));
            if steps.is_none() && check.is_none() {
                return self.run_ended(run, end);
            }
            let service = move || {
                read(BRIEFLY).map_or_else(
                    |_| ServiceRun::default(),
                    |unit| ServiceRun {
                        error: unit.error(),
                        age: unit.age("ActiveEnterTimestampMonotonic"),
                    },
                )
            };
            self.follow_up(run, end, move |allowed| {
                match steps.and_then(|steps| steps.running(is_start, &allowed)) {
                    Some(fault) if fault.exit != OcfExit::Degraded => Some(fault),
                    fault => {
                        check.and_then(|it| allowed.check(&it, OcfExit::Ok, service)).or(fault)
                    }
                }
            });
        } else {
            self.run_ended(run, end);
        }
    }
}
