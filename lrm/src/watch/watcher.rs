//! The state machine that turns events into early monitors, without I/O.
//!
//! An event is only a hint to inspect a target's current state. Lost, repeated and unrelated events therefore cause no
//! monitor. After every call, drain [`Watcher::poll_command`], then wait until [`Watcher::poll_timeout`]. A resource has
//! at most one inspection in flight.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cluster_types::log;

use super::alarm::{Alarm, Budgets, Loss};
use super::target::{Setting, Target};
use crate::executor::Monitored;
use crate::operation::ResourceId;

/// Identifies one period of watching a resource. Ids are never reused, so late findings are recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WatchId(u64);

impl WatchId {
    pub(crate) fn new(number: u64) -> Self {
        Self(number)
    }
}

/// The result of an inspection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Finding {
    /// The target exists, and its changes will be reported.
    Present,
    Lost(Loss),
    /// There is no trace of the target. This is a loss only if it was present before.
    Missing(Loss),
    /// The target cannot be watched.
    Unavailable,
}

/// An action that the driver must perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Command {
    /// Subscribe to the target's changes, then report its state with [`Watcher::inspected`].
    Inspect(WatchId, ResourceId, Target),
    /// End all subscriptions of this watch.
    Release(WatchId),
    /// Run the resource's recurring monitor now.
    Monitor(ResourceId),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum State {
    /// The current candidate has not been seen yet.
    Searching,
    Present,
    Lost(Loss),
    /// No candidate was found.
    Polling,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Inspection {
    Idle,
    InFlight,
    /// In flight, and its finding may be out of date.
    Overtaken,
}

#[derive(Debug)]
struct Watch {
    resource: ResourceId,
    monitored: Monitored,
    setting: Setting,
    candidates: Vec<Target>,
    /// An index into `candidates`.
    current: usize,
    state: State,
    inspection: Inspection,
    alarm: Option<Alarm>,
    /// Whether an unusable pid file in the setting was logged.
    reported: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Watcher {
    watches: BTreeMap<WatchId, Watch>,
    by_resource: BTreeMap<ResourceId, WatchId>,
    timers: BTreeMap<WatchId, Duration>,
    budgets: Budgets,
    commands: VecDeque<Command>,
    last_id: u64,
}

impl Watcher {
    /// Takes the current value of [`Executor::monitored`](crate::executor::Executor::monitored).
    pub(crate) fn update(&mut self, now: Duration, resource: &ResourceId, new: Option<Monitored>) {
        let known =
            self.by_resource.get(resource).and_then(|id| Some((*id, self.watches.get_mut(id)?)));
        match (known, new) {
            (Some((id, watch)), Some(new)) if watch.describes(&new) => {
                let has_passed = new.ready && !watch.monitored.ready;
                watch.monitored = new;
                if has_passed && watch.alarm.is_none() && watch.may_change_unnoticed() {
                    self.changed(id);
                }
                self.advance(now, id, false);
            }
            (_, new) => {
                self.release(resource);
                if let Some(new) = new {
                    self.begin(resource, new);
                }
            }
        }
    }

    /// Reports an event that may concern the watch's target.
    pub(crate) fn changed(&mut self, id: WatchId) {
        let Some(watch) = self.watches.get_mut(&id) else { return };
        if watch.inspection != Inspection::Idle {
            watch.inspection = Inspection::Overtaken;
            return;
        }
        if watch.state == State::Polling {
            (watch.state, watch.current) = (State::Searching, 0);
        }
        match watch.candidates.get(watch.current) {
            Some(target) => {
                watch.inspection = Inspection::InFlight;
                let inspect = Command::Inspect(id, watch.resource.clone(), target.clone());
                self.commands.push_back(inspect);
            }
            None => watch.state = State::Polling,
        }
    }

    /// Reports that a watched process has exited.
    pub(crate) fn exited(&mut self, now: Duration, id: WatchId, pid: i32) {
        let Some(watch) = self.watches.get_mut(&id) else { return };
        if watch.target() == Some(&Target::Daemons) {
            watch.alarm = Some(Alarm::new(now, Loss::Daemon(pid)));
        }
        self.changed(id);
        self.advance(now, id, false);
    }

    pub(crate) fn inspected(&mut self, now: Duration, id: WatchId, finding: Finding) {
        let Some(watch) = self.watches.get_mut(&id) else { return };
        let overtaken = watch.inspection == Inspection::Overtaken;
        watch.inspection = Inspection::Idle;
        let is_lost = match finding {
            Finding::Present => {
                watch.found();
                false
            }
            Finding::Missing(loss) if watch.state == State::Searching => {
                watch.report(&loss);
                watch.skip(overtaken);
                false
            }
            Finding::Unavailable => {
                watch.skip(overtaken);
                false
            }
            Finding::Lost(loss) | Finding::Missing(loss) => {
                if watch.state != State::Lost(loss.clone()) {
                    watch.alarm = loss
                        .calls_for(&watch.monitored.parameters)
                        .then(|| Alarm::new(now, loss.clone()));
                    watch.state = State::Lost(loss);
                }
                true
            }
        };
        if !is_lost {
            watch.alarm.take_if(|alarm| alarm.is_revocable());
        }
        if overtaken || watch.state == State::Searching {
            self.changed(id);
        }
        self.advance(now, id, is_lost);
    }

    pub(crate) fn handle_timeout(&mut self, now: Duration) {
        let due = self.timers.iter().filter(|(_, at)| **at <= now);
        for id in due.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.advance(now, id, false);
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.timers.values().min().copied()
    }

    pub(crate) fn poll_command(&mut self) -> Option<Command> {
        self.commands.pop_front()
    }

    pub(crate) fn is_watching(&self, resource: &ResourceId) -> bool {
        let watch = self.by_resource.get(resource).and_then(|id| self.watches.get(id));
        watch.is_some_and(|watch| watch.state == State::Present)
    }

    fn begin(&mut self, resource: &ResourceId, monitored: Monitored) {
        let setting = Setting::of(&monitored.parameters);
        if let Setting::Invalid(value) = &setting {
            log::warn!(
                resource = resource.as_str();
                "monitor-watch of {resource} is {value:?}, but must be true, false or the absolute path of a pid file; using true"
            );
        }
        self.last_id += 1;
        let id = WatchId::new(self.last_id);
        let watch = Watch {
            resource: resource.clone(),
            candidates: setting.targets(resource, &monitored.agent, &monitored.parameters),
            monitored,
            setting,
            current: 0,
            state: State::Searching,
            inspection: Inspection::Idle,
            alarm: None,
            reported: false,
        };
        self.watches.insert(id, watch);
        self.by_resource.insert(resource.clone(), id);
        self.changed(id);
    }

    fn release(&mut self, resource: &ResourceId) {
        if let Some(id) = self.by_resource.remove(resource) {
            self.watches.remove(&id);
            self.timers.remove(&id);
            self.commands.push_back(Command::Release(id));
        }
    }

    /// Starts the monitor of an alarm that is due, or the inspection that must confirm the loss first.
    fn advance(&mut self, now: Duration, id: WatchId, just_confirmed: bool) {
        self.timers.remove(&id);
        let Some(watch) = self.watches.get_mut(&id) else { return };
        let Some(alarm) = watch.alarm.as_ref().filter(|_| watch.monitored.ready) else { return };
        let resource = &watch.resource;
        let due = alarm.due(&self.budgets, resource);
        if due > now {
            self.timers.insert(id, due);
        } else if just_confirmed || !alarm.is_revocable() {
            let level = if alarm.monitors == 0 { log::Level::Info } else { log::Level::Debug };
            log::log!(
                level, resource = resource.as_str();
                "running the monitor of {resource} early: {}", alarm.loss
            );
            self.budgets.spend(now, resource);
            self.commands.push_back(Command::Monitor(resource.clone()));
            watch.monitored.ready = false;
            watch.alarm = watch.alarm.take().and_then(|alarm| alarm.after_monitor(now));
        } else if watch.inspection == Inspection::Idle {
            self.changed(id);
        }
    }
}

impl Watch {
    fn target(&self) -> Option<&Target> {
        self.candidates.get(self.current)
    }

    /// Whether the candidates are still right. The monitors of one resource differ in other parameters.
    fn describes(&self, new: &Monitored) -> bool {
        let old = &self.monitored;
        let targets = |it: &Monitored| {
            Setting::of(&it.parameters).targets(&self.resource, &it.agent, &it.parameters)
        };
        Arc::ptr_eq(&old.parameters, &new.parameters) && Arc::ptr_eq(&old.agent, &new.agent)
            || Setting::of(&new.parameters) == self.setting && targets(old) == targets(new)
    }

    /// Whether to inspect after every monitor. No event reports that a pid file appeared or names another process.
    fn may_change_unnoticed(&self) -> bool {
        match self.target() {
            Some(Target::PidFile(_)) => true,
            Some(Target::Daemons) => false,
            _ => self.state != State::Present,
        }
    }

    fn found(&mut self) {
        if let (State::Searching, Some(target)) = (&self.state, self.target()) {
            log::info!(resource = self.resource.as_str(); "{}: watching {target}", self.resource);
        }
        self.state = State::Present;
    }

    /// Moves on from a candidate that cannot be watched, unless that may have changed since.
    fn skip(&mut self, overtaken: bool) {
        self.state = State::Searching;
        if overtaken {
            return;
        }
        // Only an action that ends this watch can leave new daemons, and searching for them is expensive.
        if self.target() == Some(&Target::Daemons) {
            self.candidates.remove(self.current);
        } else {
            self.current += 1;
        }
    }

    fn report(&mut self, loss: &Loss) {
        if matches!(self.setting, Setting::PidFile(_)) && self.monitored.ready && !self.reported {
            self.reported = true;
            log::warn!(
                resource = self.resource.as_str();
                "cannot use monitor-watch of {}: {loss}; the resource is monitored at its interval only",
                self.resource
            );
        }
    }
}
