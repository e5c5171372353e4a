//! Asks systemd for the details of a unit: why it has failed, whether its processes are gone, and its timeouts.

use std::collections::HashMap;
use std::process::{Command, Stdio};
use std::time::Duration;

use zbus::blocking::Connection;
use zbus::zvariant::{Array, OwnedObjectPath, OwnedValue};

use super::{MANAGER, MANAGER_PATH, PROPERTIES, SYSTEMD, SystemdConfig, builder};
use crate::driver::Driver;
use crate::driver::health_check::HealthCheck;
use crate::executor::{RunEnd, RunId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};
use crate::systemd::UnitName;

/// With self-healing, a start or stop has this parameter. It names who enforces the timeout: `cluster` or `systemd`.
pub(in crate::driver) const UNIT_TIMEOUT: &str = "CRM_meta_unit_timeout";
/// How long systemd may take for an answer that only explains a failure, and so delays the recovery.
const BRIEFLY: Duration = Duration::from_secs(1);
const AT_LENGTH: Duration = Duration::from_secs(20);
/// The most characters that are quoted from the journal.
const QUOTED: usize = 160;

/// A unit's properties at one moment. All methods block.
struct Unit {
    name: UnitName,
    connection: Connection,
    properties: HashMap<String, OwnedValue>,
}

impl Unit {
    fn read(config: &SystemdConfig, kind: &str, timeout: Duration) -> zbus::Result<Unit> {
        let (connection, name) =
            (builder(config)?.method_timeout(timeout).build()?, UnitName::for_action(kind));
        let loaded = connection.call_method(
            Some(SYSTEMD),
            MANAGER_PATH,
            Some(MANAGER),
            "LoadUnit",
            &(name.as_str(),),
        )?;
        let path: OwnedObjectPath = loaded.body().deserialize()?;
        let all = connection.call_method(
            Some(SYSTEMD),
            path.as_str(),
            Some(PROPERTIES),
            "GetAll",
            &("",),
        )?;
        Ok(Unit { name, properties: all.body().deserialize()?, connection })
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

    /// Why the unit does not run; `None` if it does.
    fn error(&self) -> Option<String> {
        let status =
            self.properties.get("ExecMainStatus").and_then(|value| i32::try_from(value).ok());
        let cause = match (self.text("ActiveState"), self.text("Result"), status) {
            ("inactive", ..) => return Some(format!("{} is inactive", self.name)),
            // The process had no chance to log a cause.
            ("failed", "signal", Some(9)) => {
                return Some(format!("{} was killed by signal 9", self.name));
            }
            ("failed", "signal" | "core-dump", Some(signal @ 1..)) => {
                format!("was killed by signal {signal}")
            }
            ("failed", "exit-code", Some(status @ 1..)) => format!("exited with status {status}"),
            ("failed", result, _) => format!("failed with result '{result}'"),
            _ => return None,
        };
        let output = self.last_output().map(|line| format!(": \"{line}\"")).unwrap_or_default();
        Some(format!("{} {cause}{output}", self.name))
    }

    /// The last line that the unit's latest run has logged.
    fn last_output(&self) -> Option<String> {
        let bytes = self.list("InvocationID")?.iter().filter_map(|byte| u8::try_from(byte).ok());
        let id = bytes.fold(0, |id, byte| id << 8 | u128::from(byte));
        let mut command = Command::new("timeout");
        command.args(["--signal=KILL", "3", "journalctl", "--quiet", "--lines=1", "--output=cat"]);
        command.arg(format!("_SYSTEMD_INVOCATION_ID={id:032x}")).stdin(Stdio::null());
        // The journal cannot assign a line to the run if its process has exited before the line is read.
        let main = self.properties.get("ExecMainPID").and_then(|pid| u32::try_from(pid).ok());
        let started = self
            .properties
            .get("InactiveExitTimestamp")
            .and_then(|micros| u64::try_from(micros).ok());
        if let (Some(pid @ 1..), Some(micros @ 1..)) = (main, started) {
            command.args([
                "+".to_owned(),
                format!("_PID={pid}"),
                format!("--since=@{}", (micros / 1_000_000).saturating_sub(1)),
            ]);
        }
        let output = command.output().ok()?.stdout;
        let line = cib_text::secret::mask(String::from_utf8_lossy(&output).trim())
            .replace(char::is_control, " ");
        (!line.is_empty()).then(|| line.chars().take(QUOTED).collect())
    }

    /// systemd completes a stop even if it could not, or was not allowed to, kill the unit's processes.
    fn survivors(&self) -> zbus::Result<usize> {
        let expects_none = matches!(self.text("KillMode"), "control-group" | "mixed")
            || self.text("Result") == "timeout";
        if self.text("ActiveState") != "failed"
            || self.text("ControlGroup").is_empty()
            || !expects_none
        {
            return Ok(0);
        }
        let unit = (self.name.as_str(),);
        let reply = self.connection.call_method(
            Some(SYSTEMD),
            MANAGER_PATH,
            Some(MANAGER),
            "GetUnitProcesses",
            &unit,
        )?;
        Ok(reply.body().deserialize::<Vec<(String, u32, String)>>()?.len())
    }
}

/// How long systemd allows for the `start` and the `stop` of a unit; `None` stands for no limit. A start that waits for
/// no command is left out, and so is a unit that cannot be read. Blocks, so it is for CLI tools.
#[doc(hidden)]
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
        let end = RunEnd::Answered(outcome.clone());
        let Some((request, _)) = self.executor.request_of(run) else {
            return self.run_ended(run, end);
        };
        let (config, kind) = (self.config.systemd.clone(), kind.to_owned());
        let read = move |timeout| Unit::read(&config, &kind, timeout);
        let has_failed = match outcome.exit {
            OcfExit::Error => request.action.is("start"),
            _ => request.is_recurring_monitor() && outcome.reason.as_deref() == Some("failed"),
        };
        if has_failed {
            self.follow_up(run, end, move |_| {
                let unit =
                    read(BRIEFLY).ok().filter(|unit| unit.text("ActiveState") == "failed")?;
                Some(Outcome { reason: unit.error(), ..outcome })
            });
        } else if !outcome.is_ok() {
            self.run_ended(run, end);
        } else if request.action.is("stop") && request.parameters.get(UNIT_TIMEOUT).is_some() {
            self.follow_up(run, end, move |_| {
                let reason = verify_stop(|| read(AT_LENGTH)?.survivors())?;
                Some(Outcome::new(OcfExit::Error, ExecStatus::Error, reason))
            });
        } else if let Some(check) = HealthCheck::after(request) {
            let runs = move || read(BRIEFLY).ok().and_then(|unit| unit.error()).map_or(Ok(()), Err);
            self.follow_up(run, end, move |allowed| allowed.check(&check, OcfExit::Ok, runs));
        } else {
            self.run_ended(run, end);
        }
    }
}

/// Why the stop has failed, if it has. That causes fencing, so a process that is about to exit gets some more time.
fn verify_stop(survivors: impl Fn() -> zbus::Result<usize>) -> Option<String> {
    let started = std::time::Instant::now();
    loop {
        let reason = match survivors() {
            Ok(0) => return None,
            Ok(count) => {
                format!("the unit's stop has timed out, and left processes running ({count})")
            }
            Err(error) => {
                format!("failed to verify that the unit's processes have exited: {error}")
            }
        };
        if started.elapsed() >= AT_LENGTH {
            return Some(reason);
        }
        std::thread::sleep(BRIEFLY);
    }
}
