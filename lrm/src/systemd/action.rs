//! One action on a systemd unit: the D-Bus calls to make, and the interpretation of their replies.

use std::collections::VecDeque;

use super::UnitName;
use super::state::Active;
use crate::outcome::{ExecStatus, OcfExit, Outcome};

/// A method call to systemd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Load a unit and return its D-Bus object path.
    LoadUnit(UnitName),
    /// Read a string property of the unit object at `path`.
    Property {
        /// The unit's object path.
        path: String,
        /// Name of the property.
        name: &'static str,
    },
    /// Reload the unit files (`daemon-reload`). No reply is awaited.
    Reload,
    /// Queue a start job.
    Start(UnitName),
    /// Queue a stop job.
    Stop(UnitName),
    /// Queue a restart job.
    Restart(UnitName),
}

/// The next step of a systemd unit action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Send a call. All but [`Call::Reload`] are answered with [`UnitAction::reply`].
    Call(Call),
    /// Write the unit's override file, and answer with [`UnitAction::override_written`].
    WriteOverride(UnitName),
    /// Remove the unit's override file, and answer with [`UnitAction::override_removed`].
    RemoveOverride(UnitName),
}

/// An answer to a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// Object path of a unit or a job.
    Path(String),
    /// The value of a text property.
    Text(String),
    /// An error, by its D-Bus name.
    Error {
        /// Name of the D-Bus error.
        name: String,
        /// The human-readable error message.
        message: String,
    },
    /// A reply of an unexpected type.
    Unexpected,
    /// The call could not be sent.
    NotSent,
}

/// The progress of a unit action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// Perform these steps in sequence, then wait for replies.
    Steps(Vec<Step>),
    /// The action has ended with this outcome.
    Over(Outcome),
    /// No systemd unit has this name. For the `service` standard, run it as an init script instead.
    NoSuchUnit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Status,
    Start,
    Stop,
    Restart,
}

/// Where the conversation is.
#[derive(Debug)]
enum Phase {
    /// Is it a unit at all? Asked for the `service` standard.
    Finding,
    /// The unit's load state is awaited.
    Judging,
    /// `LoadUnit` is in flight.
    Loading,
    /// The active state is awaited.
    Reading,
    /// The `Restart` of a running service is awaited.
    ReadingRestart,
    /// The `Type` of a service that is to start is awaited, and for `oneshot` its `RemainAfterExit`.
    ReadingType,
    /// The override file is being changed.
    Overriding,
    /// A job is being queued; jobs that were removed meanwhile may be it.
    Queueing { removed: VecDeque<(String, String)> },
    /// The job is queued or runs.
    Working { job: String },
    /// The job is over; the active state it has led to is awaited.
    Confirming,
}

/// The properties that belong to the interface of services, not of all units.
pub(crate) const SERVICE_PROPERTIES: [&str; 3] = ["Restart", "Type", "RemainAfterExit"];
const RESTART: &str = SERVICE_PROPERTIES[0];
const TYPE: &str = SERVICE_PROPERTIES[1];
const REMAINS: &str = SERVICE_PROPERTIES[2];

/// The most removed jobs that are kept while a call is in flight.
const MOST_REMOVED: usize = 256;

/// The state of one resource action on a systemd unit. Create it with [`begin`](Self::begin), then pass in the result
/// of each step until it returns [`Progress::Over`].
#[derive(Debug)]
pub struct UnitAction {
    kind: Kind,
    action: String,
    agent: String,
    unit: UnitName,
    /// The unit's object, once it is known.
    object: String,
    phase: Phase,
    verifies: bool,
}

impl UnitAction {
    /// Starts an action on the unit for an agent type, and returns its first step. With `may_be_script`, it first
    /// checks whether such a unit exists.
    ///
    /// # Errors
    /// Returns the operation's result if systemd does not support the action.
    pub fn begin(
        action: &str,
        agent: &str,
        may_be_script: bool,
    ) -> Result<(Self, Vec<Step>), Outcome> {
        let kind = match action {
            "monitor" | "status" => Kind::Status,
            "start" => Kind::Start,
            "stop" => Kind::Stop,
            "restart" => Kind::Restart,
            _ => {
                return Err(Outcome::new(
                    OcfExit::Unimplemented,
                    ExecStatus::Error,
                    format!("Action {action} not implemented for systemd resources"),
                ));
            }
        };
        let unit = UnitName::for_action(agent);
        if !unit.is_plain() {
            return Err(not_found(agent));
        }
        let (phase, name) = if may_be_script {
            (Phase::Finding, UnitName::for_existence(agent))
        } else {
            (Phase::Loading, unit.clone())
        };
        let (action, agent) = (action.into(), agent.into());
        let this =
            Self { kind, action, agent, unit, object: String::new(), phase, verifies: false };
        Ok((this, vec![Step::Call(Call::LoadUnit(name))]))
    }

    /// Makes a start or monitor of a service also read the settings in force that defeat monitoring.
    #[cfg(any(feature = "dbus", test))]
    pub(crate) fn verifying(self, verifies: bool) -> Self {
        Self { verifies: verifies && self.unit.as_str().ends_with(".service"), ..self }
    }

    /// Processes systemd's reply to the last D-Bus call, and returns the next step.
    pub fn reply(&mut self, reply: Reply) -> Progress {
        let disconnected = self.is_disconnected(&reply);
        match (&mut self.phase, reply) {
            (Phase::Finding, Reply::Path(path)) => {
                self.phase = Phase::Judging;
                property(path, "LoadState")
            }
            (Phase::Judging, Reply::Text(state)) if state == "loaded" || state == "masked" => {
                self.phase = Phase::Loading;
                call(Call::LoadUnit(self.unit.clone()))
            }
            (Phase::Finding | Phase::Judging, _) => Progress::NoSuchUnit,
            (Phase::Loading, Reply::Path(path)) => self.loaded(path),
            (Phase::Loading | Phase::Reading | Phase::Confirming, _) if disconnected => pending(),
            (Phase::Loading, _) => {
                failed(format!("No DBus object found for systemd unit {}", self.agent))
            }
            (Phase::Reading, Reply::Text(state))
                if self.verifies && Active::of(&state) == Active::Yes =>
            {
                self.phase = Phase::ReadingRestart;
                property(self.object.clone(), RESTART)
            }
            (Phase::ReadingRestart, Reply::Text(restart)) if restart != "no" => {
                let reason = format!(
                    "{} has Restart={restart} in force, which hides its crashes; let the cluster restart it",
                    self.unit
                );
                Progress::Over(Outcome::new(OcfExit::Degraded, ExecStatus::Done, reason))
            }
            (Phase::ReadingRestart, _) => Progress::Over(Outcome::OK),
            (Phase::ReadingType, Reply::Text(kind)) if kind == "oneshot" => {
                property(self.object.clone(), REMAINS)
            }
            (Phase::ReadingType, Reply::Text(remains)) if remains == "false" => {
                let reason = format!(
                    "{} has Type=oneshot without RemainAfterExit=yes, so it would never stay active",
                    self.unit
                );
                Progress::Over(Outcome::new(OcfExit::NotInstalled, ExecStatus::Done, reason))
            }
            (Phase::ReadingType, _) => self.queue(false, Call::Start(self.unit.clone())),
            (Phase::Reading, Reply::Text(state)) => Progress::Over(state_outcome(state)),
            (Phase::Confirming, Reply::Text(state)) => Progress::Over(self.reached(state)),
            (Phase::Reading | Phase::Confirming, _) => {
                failed(format!("Could not get state for unit {} from DBus", self.agent))
            }
            (Phase::Queueing { removed }, Reply::Path(job)) => {
                if self.kind == Kind::Restart {
                    return Progress::Over(Outcome::OK);
                }
                let over = removed.iter().find(|(path, _)| *path == job);
                let over = over.map(|(_, result)| result.clone());
                self.phase = Phase::Working { job };
                match over {
                    Some(result) => self.judge(&result),
                    None => Progress::Steps(Vec::new()),
                }
            }
            (_, Reply::Error { name, .. }) => Progress::Over(self.error_outcome(&name)),
            (_, Reply::NotSent) => failed("Unable to send DBus message".into()),
            (_, _) => failed("systemd DBus method had unexpected reply".into()),
        }
    }

    /// Reports the result of writing the override file.
    pub fn override_written(&mut self, written: Result<(), OcfExit>) -> Progress {
        if let Err(exit) = written {
            return Progress::Over(Outcome::new(
                exit,
                ExecStatus::Error,
                format!("Failed to create systemd override file for {}", self.agent),
            ));
        }
        if self.verifies {
            self.phase = Phase::ReadingType;
            let question = Call::Property { path: self.object.clone(), name: TYPE };
            return Progress::Steps(vec![Step::Call(Call::Reload), Step::Call(question)]);
        }
        self.queue(true, Call::Start(self.unit.clone()))
    }

    /// Reports that the override file was removed; `existed` is whether there was one.
    pub fn override_removed(&mut self, existed: bool) -> Progress {
        self.queue(existed, Call::Stop(self.unit.clone()))
    }

    /// Reports that a systemd job finished. Call it on every pending [`UnitAction`]; only the action that started the
    /// job returns a next step.
    pub fn job_ended(&mut self, path: &str, result: &str) -> Option<Progress> {
        self.is_over(path, result).then(|| self.judge(result))
    }

    /// Whether it is the job of this action. One that is being queued remembers it.
    fn is_over(&mut self, path: &str, result: &str) -> bool {
        match &mut self.phase {
            Phase::Queueing { removed } => {
                if removed.len() >= MOST_REMOVED {
                    removed.pop_front();
                }
                removed.push_back((path.into(), result.into()));
                false
            }
            Phase::Working { job } => job == path,
            _ => false,
        }
    }

    /// What a job's result means. Some say only that systemd has nothing left to do: a start whose conditions are
    /// not met is `done`, too. Then the unit's state counts.
    fn judge(&mut self, result: &str) -> Progress {
        if !matches!(result, "done" | "skipped" | "canceled" | "collected") {
            return Progress::Over(self.job_outcome(result));
        }
        self.phase = Phase::Confirming;
        property(self.object.clone(), "ActiveState")
    }

    /// The outcome of a job that has left the unit in a state. One that is neither here nor there is pending: the
    /// action is to be taken again.
    fn reached(&self, state: String) -> Outcome {
        match (self.kind, Active::of(&state)) {
            (Kind::Stop, Active::No) | (Kind::Start, Active::Yes) => Outcome::OK,
            (Kind::Start, Active::No) => Outcome::new(OcfExit::Error, ExecStatus::Done, state),
            _ => PENDING,
        }
    }

    fn loaded(&mut self, path: String) -> Progress {
        self.object.clone_from(&path);
        match self.kind {
            Kind::Status => {
                self.phase = Phase::Reading;
                property(path, "ActiveState")
            }
            Kind::Start => {
                self.phase = Phase::Overriding;
                Progress::Steps(vec![Step::WriteOverride(self.unit.clone())])
            }
            Kind::Stop => {
                self.phase = Phase::Overriding;
                Progress::Steps(vec![Step::RemoveOverride(self.unit.clone())])
            }
            Kind::Restart => self.queue(false, Call::Restart(self.unit.clone())),
        }
    }

    fn queue(&mut self, reload: bool, job: Call) -> Progress {
        self.phase = Phase::Queueing { removed: VecDeque::new() };
        let reload = reload.then_some(Step::Call(Call::Reload));
        Progress::Steps(reload.into_iter().chain([Step::Call(job)]).collect())
    }

    /// systemd is executing itself anew: the state will be known soon.
    fn is_disconnected(&self, reply: &Reply) -> bool {
        let Reply::Error { name, message } = reply else { return false };
        self.kind == Kind::Status && name.ends_with(".NoReply") && message.contains("disconnected")
    }

    fn job_outcome(&self, result: &str) -> Outcome {
        let about = format!("systemd {} job for {}", self.action, self.unit);
        match result {
            "done" => Outcome::OK,
            "timeout" => {
                Outcome::new(OcfExit::Error, ExecStatus::Timeout, format!("{about} timed out"))
            }
            other => Outcome::new(
                OcfExit::Error,
                ExecStatus::Error,
                format!("{about} failed with result '{other}'"),
            ),
        }
    }

    fn error_outcome(&self, name: &str) -> Outcome {
        let unknown = [".InvalidName", ".LoadFailed", ".NoSuchUnit"];
        if !unknown.iter().any(|suffix| name.ends_with(suffix)) {
            return Outcome::new(
                OcfExit::Error,
                ExecStatus::Error,
                "Unable to invoke systemd DBus method",
            );
        }
        match self.kind {
            Kind::Stop => Outcome::OK,
            _ => not_found(&self.agent),
        }
    }
}

fn call(call: Call) -> Progress {
    Progress::Steps(vec![Step::Call(call)])
}

fn property(path: String, name: &'static str) -> Progress {
    call(Call::Property { path, name })
}

fn failed(reason: String) -> Progress {
    Progress::Over(Outcome::new(OcfExit::Error, ExecStatus::Error, reason))
}

const PENDING: Outcome =
    Outcome { exit: OcfExit::Unknown, status: ExecStatus::Pending, reason: None };

fn pending() -> Progress {
    Progress::Over(PENDING)
}

pub(crate) fn not_found(agent: &str) -> Outcome {
    Outcome::new(
        OcfExit::NotInstalled,
        ExecStatus::NotInstalled,
        format!("systemd unit {agent} not found"),
    )
}

pub(crate) fn state_outcome(state: String) -> Outcome {
    match Active::of(&state) {
        Active::Yes => Outcome::OK,
        Active::Changing => PENDING,
        Active::No => Outcome::new(OcfExit::NotRunning, ExecStatus::Done, state),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATH: &str = "/u";
    const NO_UNIT: &str = "org.freedesktop.systemd1.NoSuchUnit";

    fn loaded(action: &str) -> (UnitAction, Progress) {
        let (mut unit, steps) = UnitAction::begin(action, "web", false).unwrap();
        assert_eq!(steps, [Step::Call(Call::LoadUnit(UnitName::for_action("web")))]);
        let progress = unit.reply(Reply::Path(PATH.into()));
        (unit, progress)
    }

    fn error(name: &str, message: &str) -> Reply {
        Reply::Error { name: name.into(), message: message.into() }
    }

    #[test]
    fn a_monitor_reads_the_active_state() {
        let cases = [
            ("active", 0, ExecStatus::Done),
            ("reloading", 0, ExecStatus::Done),
            ("refreshing", 0, ExecStatus::Done),
            ("activating", 193, ExecStatus::Pending),
            ("deactivating", 193, ExecStatus::Pending),
            ("inactive", 7, ExecStatus::Done),
            ("failed", 7, ExecStatus::Done),
            ("maintenance", 7, ExecStatus::Done),
        ];
        for (state, exit, status) in cases {
            let (mut unit, progress) = loaded("monitor");
            assert_eq!(progress, property(PATH.into(), "ActiveState"));
            let Progress::Over(outcome) = unit.reply(Reply::Text(state.into())) else {
                panic!("{state}: not over");
            };
            assert_eq!((outcome.exit.code(), outcome.status), (exit, status), "{state}");
            assert_eq!(outcome.reason.as_deref(), (exit == 7).then_some(state));
        }
    }

    #[test]
    fn the_settings_in_force_are_read_back() {
        let last = |action, replies: &[&str]| {
            let mut unit = loaded(action).0.verifying(true);
            if action == "start" {
                unit.override_written(Ok(()));
            }
            let steps = replies.iter().map(|text| unit.reply(Reply::Text((*text).into())));
            format!("{:?}", Vec::from_iter(steps).pop().unwrap())
        };
        assert_eq!(
            last("monitor", &["active", "no"]),
            format!("{:?}", Progress::Over(Outcome::OK))
        );
        assert!(last("monitor", &["active", "always"]).contains("Degraded"));
        assert!(last("start", &["oneshot", "false"]).contains("RemainAfterExit=yes"));
        let start = format!("{:?}", call(Call::Start(UnitName::for_action("web"))));
        assert_eq!([last("start", &["oneshot", "true"]), last("start", &["exec"])], [&*start; 2]);
    }

    #[test]
    fn a_start_waits_for_its_own_job() {
        let name = UnitName::for_action("web");
        let (mut unit, progress) = loaded("start");
        assert_eq!(progress, Progress::Steps(vec![Step::WriteOverride(name.clone())]));
        let queued = unit.override_written(Ok(()));
        let expected = vec![Step::Call(Call::Reload), Step::Call(Call::Start(name))];
        assert_eq!(queued, Progress::Steps(expected));
        assert_eq!(unit.job_ended("/j/other", "failed"), None);
        assert_eq!(unit.reply(Reply::Path("/j/1".into())), Progress::Steps(vec![]));
        assert_eq!(unit.job_ended("/j/2", "failed"), None);
        let look = property(PATH.into(), "ActiveState");
        assert_eq!(unit.job_ended("/j/1", "done"), Some(look));
        assert_eq!(unit.reply(Reply::Text("active".into())), Progress::Over(Outcome::OK));
    }

    #[test]
    fn the_state_that_a_job_has_led_to_counts() {
        let cases = [
            ("start", "done", "refreshing", 0, ExecStatus::Done),
            ("start", "skipped", "active", 0, ExecStatus::Done),
            ("start", "done", "inactive", 1, ExecStatus::Done),
            ("start", "done", "failed", 1, ExecStatus::Done),
            ("start", "canceled", "activating", 193, ExecStatus::Pending),
            ("stop", "done", "inactive", 0, ExecStatus::Done),
            ("stop", "collected", "failed", 0, ExecStatus::Done),
            ("stop", "done", "active", 193, ExecStatus::Pending),
            ("stop", "canceled", "deactivating", 193, ExecStatus::Pending),
        ];
        for (action, result, state, exit, status) in cases {
            let (mut unit, _) = loaded(action);
            let _ = match action {
                "start" => unit.override_written(Ok(())),
                _ => unit.override_removed(true),
            };
            unit.reply(Reply::Path("/j".into()));
            assert_eq!(unit.job_ended("/j", result), Some(property(PATH.into(), "ActiveState")));
            let Progress::Over(outcome) = unit.reply(Reply::Text(state.into())) else {
                panic!("{action} {result} {state}: not over");
            };
            let found = (outcome.exit.code(), outcome.status);
            assert_eq!(found, (exit, status), "{action} {result} {state}");
        }
    }

    #[test]
    fn a_job_that_is_over_before_its_call_is_answered_counts() {
        let (mut unit, _) = loaded("stop");
        assert_eq!(unit.override_removed(false), call(Call::Stop(UnitName::for_action("web"))));
        assert_eq!(unit.job_ended("/j/1", "done"), None);
        let look = property(PATH.into(), "ActiveState");
        assert_eq!(unit.reply(Reply::Path("/j/1".into())), look);
    }

    #[test]
    fn jobs_that_fail_say_how() {
        for (result, status, text) in [
            ("timeout", ExecStatus::Timeout, "systemd start job for web.service timed out"),
            (
                "dependency",
                ExecStatus::Error,
                "systemd start job for web.service failed with result 'dependency'",
            ),
        ] {
            let (mut unit, _) = loaded("start");
            unit.override_written(Ok(()));
            unit.reply(Reply::Path("/j".into()));
            let expected = Progress::Over(Outcome::new(OcfExit::Error, status, text));
            assert_eq!(unit.job_ended("/j", result), Some(expected));
        }
    }

    #[test]
    fn an_unknown_unit_is_not_installed_but_stopped() {
        let (mut unit, _) = loaded("start");
        unit.override_written(Ok(()));
        assert_eq!(unit.reply(error(NO_UNIT, "")), Progress::Over(not_found("web")));
        let (mut unit, _) = loaded("stop");
        unit.override_removed(true);
        assert_eq!(unit.reply(error(NO_UNIT, "")), Progress::Over(Outcome::OK));
    }

    #[test]
    fn a_monitor_while_systemd_restarts_is_pending() {
        let lost = || error("org.freedesktop.DBus.Error.NoReply", "remote peer disconnected");
        let (mut unit, _) = UnitAction::begin("monitor", "web", false).unwrap();
        assert_eq!(unit.reply(lost()), pending());
        let (mut unit, _) = UnitAction::begin("start", "web", false).unwrap();
        let Progress::Over(outcome) = unit.reply(lost()) else { panic!("not over") };
        assert_eq!(outcome.reason.as_deref(), Some("No DBus object found for systemd unit web"));
    }

    #[test]
    fn a_service_that_is_no_unit_is_a_script() {
        let (mut unit, _) = UnitAction::begin("start", "web", true).unwrap();
        assert_eq!(unit.reply(Reply::Path(PATH.into())), property(PATH.into(), "LoadState"));
        assert_eq!(unit.reply(Reply::Text("not-found".into())), Progress::NoSuchUnit);
        let (mut unit, _) = UnitAction::begin("start", "web", true).unwrap();
        unit.reply(Reply::Path(PATH.into()));
        let next = unit.reply(Reply::Text("masked".into()));
        assert_eq!(next, call(Call::LoadUnit(UnitName::for_action("web"))));
    }

    #[test]
    fn other_actions_and_names_with_slashes_are_refused() {
        let outcome = UnitAction::begin("promote", "web", false).unwrap_err();
        assert_eq!(outcome.exit, OcfExit::Unimplemented);
        let outcome = UnitAction::begin("start", "../../etc/x", false).unwrap_err();
        assert_eq!(outcome.exit, OcfExit::NotInstalled);
    }
}
