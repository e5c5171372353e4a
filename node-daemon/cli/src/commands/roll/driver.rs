//! The process that advances a roll. It runs on a node other than the current one, detached from any terminal.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use cluster_admin::calls;
use cluster_admin::calls::CallError;
use cluster_policy::health::Probe;

use super::calls::{Conclude, Inspect, TIMEOUT, Task, ask, driver_file};
use super::fencing::Test;
use super::files::{Files, WAITING};
use super::machine::{self, Action, Machine};
use super::record::{Driver, Phase, Record, State};
use super::view::{Fencing, Job, View};
use super::{Error, Event, POLL, store};
use crate::commands::status;

/// How long a driver goes on without its own node.
const NODE_MISSING: Duration = Duration::from_secs(120);

/// The local node's facts, without reports.
pub fn view(state: &Path) -> Result<View, Error> {
    fn known<T>(probe: Probe<T>) -> Result<T, Error> {
        match probe {
            Probe::Known(fact) => Ok(fact),
            Probe::Failed(reason) => Err(Error::Query(reason)),
            _ => Err(Error::NotRunning),
        }
    }
    // Each node checks its own corosync.conf.
    let facts = status::live_facts(state, Path::new("/dev/null"));
    Ok(View {
        membership: known(facts.membership)?,
        cib: known(facts.cib)?,
        now: facts.now,
        fencing: known(status::fencing_history(Fencing::of))?,
        reports: BTreeMap::new(),
    })
}

/// The facts, after these nodes have answered their requests.
pub fn view_with(
    state: &Path,
    requests: impl Iterator<Item = (String, Inspect)>,
) -> Result<View, Error> {
    let reports =
        requests.map(|(node, request)| (node.clone(), ask(state, &node, &request))).collect();
    Ok(View { reports, ..view(state)? })
}

/// Makes one of `members` the driver, in place of any other. `next` is the revision after `record`.
pub fn appoint(
    state: &Path,
    record: &Record,
    next: Record,
    members: &[String],
) -> Result<(), Error> {
    let (mut stored, mut next) = (record.clone(), next);
    let mut reason = Error::NoDriver;
    for node in next.drivers(members) {
        let driver = Driver { node: node.clone(), since: next.revision };
        next.state = State::Running(driver.clone());
        store::save(&stored, &next)?;
        match ask(state, &node, &Task::Drive { roll: next.id, driver }) {
            Ok(()) => return Ok(()),
            Err(error) => reason = Error::DriverNotStarted { node, error },
        }
        (stored, next) = (next.clone(), next.with_step(|_| ()));
    }
    store::save(&stored, &Record { state: State::Stopped(reason.to_string()), ..next })?;
    Err(reason)
}

/// Ends a roll with the revision `last`. A node that cannot be reached deletes its command with the next roll.
pub fn conclude(
    state: &Path,
    record: &Record,
    last: &Record,
    members: &[String],
    on_event: &mut dyn FnMut(Event),
) -> Result<(), Error> {
    for node in members {
        if let Err(error) = ask(state, node, &Conclude(last.clone())) {
            on_event(Event::ResultNotStored { node: node.clone(), error });
        }
    }
    store::remove(record, last)
}

struct Driving<'d> {
    state: &'d Path,
    roll: u64,
    driver: &'d Driver,
    machine: Machine,
    began: Instant,
    /// Whether the local CIB has shown the appointment.
    is_appointed: bool,
    /// Turns since the last action.
    waits: u32,
}

/// Drives until the roll stops or is over, or has another driver.
pub fn drive(
    state: &Path,
    roll: u64,
    driver: &Driver,
    on_event: &mut dyn FnMut(Event),
) -> Result<(), Error> {
    let _lock = Files::of(state, roll).lock(&driver_file(driver))?;
    let (machine, began) = (Machine::default(), Instant::now());
    let mut driving =
        Driving { state, roll, driver, machine, began, is_appointed: false, waits: 0 };
    let mut succeeded = began;
    loop {
        match driving.turn(on_event) {
            Ok(None) => return Ok(()),
            Ok(Some(pause)) => {
                succeeded = Instant::now();
                thread::sleep(pause);
            }
            Err(error) if succeeded.elapsed() >= NODE_MISSING => return Err(error),
            Err(error) => {
                driving.note(&error.to_string());
                thread::sleep(POLL);
            }
        }
    }
}

impl Driving<'_> {
    /// Takes one action. Returns the time until the next, if this process still drives.
    fn turn(&mut self, on_event: &mut dyn FnMut(Event)) -> Result<Option<Duration>, Error> {
        let before = view(self.state)?;
        let Some(record) = self.own_record(&before)? else { return Ok(None) };
        let view = view_with(self.state, requests(&record, before.members()))?;
        if store::read(&view.cib)?.as_ref() != Some(&record) {
            return Ok(Some(Duration::ZERO));
        }
        let (state, members) = (self.state, view.members());
        match (self.machine.next(self.began.elapsed(), &record, &view), record.current()) {
            (Action::Wait(reason), _) => {
                self.note(&reason);
                self.waits = self.waits.saturating_add(1);
                // Each turn runs the scheduler, so a long wait polls less often.
                return Ok(Some(POLL * (1 + self.waits / 20).min(4)));
            }
            (Action::Save(next), _) => {
                store::save(&record, &next)?;
                on_event(Event::Advanced(next));
            }
            (Action::Proven(next), Some(step)) => {
                let test = |method| Test { state, record: &record, step, method, view: &view };
                step.tests.first().map(test).inspect(|test| test.store_proof(true));
                store::save(&record, &next)?;
            }
            (Action::Launch, Some(step)) => match step.tests.first() {
                Some(method) => {
                    self.test(&Test { state, record: &record, step, method, view: &view })?
                }
                None => {
                    let task = Task::Run {
                        roll: self.roll,
                        node: step.node.clone(),
                        attempt: step.attempt,
                    };
                    self.launch(&record, &view, &step.node, &task)?;
                }
            },
            (Action::HandOver, _) => appoint(state, &record, record.with_step(|_| ()), &members)?,
            _ => conclude(state, &record, &record.with_state(State::Finished), &members, on_event)?,
        }
        self.note("");
        self.waits = 0;
        Ok(Some(Duration::ZERO))
    }

    /// The devices run at most once for each attempt, because only the turn that starts its job runs them.
    fn test(&self, test: &Test<'_>) -> Result<(), Error> {
        let Test { record, step, method, view, .. } = *test;
        let boots = test.boots()?;
        test.store_proof(false);
        let task =
            Task::AwaitReset { roll: self.roll, attempt: step.attempt, method: method.clone() };
        self.launch(record, view, &step.node, &task)?;
        if method.devices.is_empty() {
            return Ok(());
        }
        self.note(&format!("{method} fences {}", step.node));
        let next = match test.run_devices(&boots) {
            Ok(took) => record.with_step(|step| step.fenced_in_ms = Some(took)),
            Err(reason) => machine::stop(record, view, reason),
        };
        // The CIB takes no change while the ring still waits for a node that went down.
        let began = Instant::now();
        loop {
            match store::save(record, &next) {
                Err(Error::Cib(_)) if began.elapsed() < NODE_MISSING => thread::sleep(POLL),
                result => return result,
            }
        }
    }

    /// Without an answer, the command may have taken the node down at once. The next report shows that.
    fn launch(&self, record: &Record, view: &View, node: &str, task: &Task) -> Result<(), Error> {
        match calls::ask(self.state, node, task, TIMEOUT) {
            Err(CallError::Failed(error)) if !self.has_started(record, node) => {
                let reason = format!("failed to start the command on {node}: {error}");
                store::save(record, &machine::stop(record, view, reason))
            }
            result => Ok(result?),
        }
    }

    /// True also if the node does not answer.
    fn has_started(&self, record: &Record, node: &str) -> bool {
        let attempt = record.current().map_or(0, |step| step.attempt);
        let report = ask(self.state, node, &Inspect { roll: self.roll, attempt, health: false });
        !report.is_ok_and(|report| report.job == Job::NotStarted)
    }

    fn own_record(&mut self, view: &View) -> Result<Option<Record>, Error> {
        let record = store::read(&view.cib)?.filter(|record| record.id == self.roll);
        self.is_appointed |= record.as_ref().is_some_and(|it| it.revision >= self.driver.since);
        if !self.is_appointed {
            return Err(Error::NotAppointed);
        }
        Ok(record.filter(|record| record.state == State::Running(self.driver.clone())))
    }

    /// Only for display, so a failure does not matter.
    fn note(&self, waiting: &str) {
        let _ = fs::write(Files::of(self.state, self.roll).path(WAITING), waiting);
    }
}

/// The current node is always asked, and the others before it is drained and before its command starts.
fn requests(record: &Record, members: Vec<String>) -> impl Iterator<Item = (String, Inspect)> {
    members.into_iter().filter_map(|node| {
        let step = record.current()?;
        let health = node == step.node;
        let request = Inspect { roll: record.id, attempt: step.attempt, health };
        (health || step.phase <= Phase::Draining).then_some((node, request))
    })
}
