//! Drains one node after the other, runs a command on it, and waits until it is back.
//!
//! The caller only plans, stores the `record` and follows its `progress`. A `driver` process on another node than the
//! current one takes the steps that the `machine` decides, and the current node runs the command as a `job`.

pub mod calls;
pub mod cli;
mod driver;
mod error;
pub(crate) mod fencing;
mod files;
mod host;
mod job;
mod machine;
pub(crate) mod plan;
mod progress;
mod record;
pub(crate) mod store;
#[cfg(test)]
mod tests;
mod view;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cib_text::without_number;
use cluster_policy::drill::Method;

use self::calls::{Inspect, Prepare, Task, ask};
pub use self::error::{Error, Refusal};
use self::files::Files;
pub use self::plan::Planned;
use self::plan::Planner;
pub use self::progress::status;
pub use self::record::{Phase, Record, State, Step};
use self::view::View;
pub use self::view::{Job, Report};
use cluster_admin::calls::CallError;

const POLL: Duration = Duration::from_millis(500);

/// Timeouts are in seconds. A resumed roll keeps its command, its nodes, and the timeouts that are not set.
#[derive(Debug, Clone, Copy)]
pub struct Options<'o> {
    pub state: &'o Path,
    /// A single word is a line for `/bin/sh`.
    pub command: &'o [String],
    /// Empty for all nodes.
    pub nodes: &'o [String],
    pub exclude: &'o [String],
    pub expect_reboot: bool,
    /// Resources that may be down while a node is drained.
    pub allow_stop: &'o [String],
    /// Codes of health findings.
    pub ignore: &'o [String],
    pub timeout: Option<u64>,
    pub command_timeout: Option<u64>,
    pub boot_timeout: Option<u64>,
}

/// How a resumed roll treats the node at which it stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resume {
    Continue,
    Retry,
    Skip,
}

#[derive(Debug)]
pub enum Event {
    /// A step as [`status`] finds it. Its node is asked for a report if the command has started.
    Step {
        step: Step,
        report: Option<Result<Report, CallError>>,
    },
    /// A step has entered a phase. Its node is asked for a report if the step is done.
    Entered {
        step: Step,
        report: Option<Result<Report, CallError>>,
    },
    Output {
        node: String,
        line: String,
    },
    /// The driver has stored this revision.
    Advanced(Record),
    ResultNotStored {
        node: String,
        error: CallError,
    },
}

#[derive(Debug)]
pub struct Status {
    pub record: Record,
    /// If the driver runs: the reason why it waits, which may be empty.
    pub driver: Option<String>,
}

/// A roll that the cluster's state allows.
#[derive(Debug)]
pub struct Plan {
    pub steps: Vec<Planned>,
    /// Remote and guest nodes, on which the command does not run.
    pub remote_nodes: Vec<String>,
    pub includes_local_node: bool,
    record: Record,
    members: Vec<String>,
}

impl Plan {
    /// The ways in which a node is fenced, in turn.
    pub fn tests(&self, node: &str) -> impl Iterator<Item = &Method> {
        self.record.steps.iter().filter(move |step| step.node == node).flat_map(|step| &step.tests)
    }
}

impl Options<'_> {
    fn added_to(
        &self,
        mut options: record::Options,
        view: &View,
    ) -> Result<record::Options, Error> {
        let resources = plan::resources(&view.cib);
        if let Some(id) =
            self.allow_stop.iter().find(|id| !resources.contains_key(without_number(id)))
        {
            return Err(Error::UnknownResource(id.clone()));
        }
        if let Some(code) = self.ignore.iter().find(|code| !calls::is_code(code)) {
            return Err(Error::UnknownCode(code.clone()));
        }
        options.timeout = self.timeout.unwrap_or(options.timeout);
        options.command_timeout = self.command_timeout.unwrap_or(options.command_timeout);
        options.boot_timeout = self.boot_timeout.unwrap_or(options.boot_timeout);
        options.expect_reboot |= self.expect_reboot;
        options.allow_stop.extend(self.allow_stop.iter().cloned());
        options.ignore.extend(self.ignore.iter().cloned());
        Ok(options)
    }

    fn nodes(&self, view: &View) -> Result<Vec<String>, Error> {
        let all = || view.membership.nodes.iter().map(|node| &node.name);
        let is_in =
            |list: &[String], name: &str| list.iter().any(|it| it.eq_ignore_ascii_case(name));
        let mut named = self.nodes.iter().chain(self.exclude);
        if let Some(name) = named.find(|name| !all().any(|node| node.eq_ignore_ascii_case(name))) {
            return Err(Error::UnknownNode(name.clone()));
        }
        let chosen = all().filter(|node| self.nodes.is_empty() || is_in(self.nodes, node));
        let chosen: Vec<String> =
            chosen.filter(|node| !is_in(self.exclude, node)).cloned().collect();
        match chosen.iter().find(|node| !view.members().contains(node)) {
            Some(node) => Err(Error::Offline(node.clone())),
            None if chosen.is_empty() => Err(Error::AllExcluded),
            None => Ok(chosen),
        }
    }
}

/// Checks the cluster and chooses the order of the nodes. Changes nothing.
pub fn plan(options: &Options) -> Result<Plan, Error> {
    if options.command.first().is_none_or(|program| program.trim().is_empty()) {
        return Err(Error::EmptyCommand);
    }
    plan_nodes(options)
}

/// Like [`plan()`], for a roll that fences each node in place of a command.
pub fn plan_fencing(options: &Options) -> Result<Plan, Error> {
    let (mut plan, view) = (plan_nodes(options)?, driver::view(options.state)?);
    for step in &mut plan.record.steps {
        let node = &step.node;
        let watchdog =
            ask(options.state, node, &cluster_admin::watchdog::inspect::Inspect { wanted: None })?;
        step.tests = Method::all(&view.cib, view.now, node);
        // sbd keeps its device open.
        step.tests.retain(|method| !method.devices.is_empty() || watchdog.fixed.is_none());
        if step.tests.is_empty() {
            return Err(Error::NothingToTest(node.clone()));
        }
        if step.tests.iter().any(|method| !method.takes_disks)
            && !cluster_admin::systemd::is_booted()
        {
            return Err(Error::NoSystemd);
        }
    }
    Ok(plan)
}

fn plan_nodes(options: &Options) -> Result<Plan, Error> {
    let (state, id) = (options.state, fastrand::u64(..));
    let view = driver::view(state)?;
    if let Some(record) = store::read(&view.cib)? {
        return Err(Error::AnotherRoll(record.into()));
    }
    let (nodes, options) = (options.nodes(&view)?, options.added_to(Default::default(), &view)?);
    let requests = view.members().into_iter().map(|node| {
        let request = Inspect { roll: id, attempt: 0, health: nodes.contains(&node) };
        (node, request)
    });
    let view = driver::view_with(state, requests)?;
    let steps = Planner::new(&view, &options)?.plan(&nodes)?;
    let status = cluster_client::Status::from_cib(view.cib.clone());
    let remote = status.iter().flat_map(|status| status.nodes()).filter(|node| node.remote);
    Ok(Plan {
        record: Record::new(id, options, steps.iter().map(|step| step.node.clone())),
        steps,
        remote_nodes: remote.map(|node| node.name.clone()).collect(),
        includes_local_node: nodes.contains(&view.membership.local),
        members: view.members(),
    })
}

/// Starts a roll and follows it until it has finished. Setting `interrupted` stops it.
pub fn start(
    &Options { state, command, .. }: &Options,
    Plan { record, members, .. }: Plan,
    interrupted: &AtomicBool,
    on_event: &mut dyn FnMut(Event),
) -> Result<Record, Error> {
    // First, because only the one roll that has the record may replace the files on the nodes.
    store::create(&record)?;
    let prepare = Prepare { roll: record.id, command: command.to_vec() };
    for Step { node, .. } in &record.steps {
        if let Err(error) = ask(state, node, &prepare) {
            let last = record.with_state(State::Aborted);
            driver::conclude(state, &record, &last, &members, on_event)?;
            return Err(Error::CommandNotStored { node: node.clone(), error });
        }
    }
    driver::appoint(state, &record, record.with_step(|_| ()), &members)?;
    progress::follow(state, &record, interrupted, on_event)
}

/// Like [`start`], for the unfinished roll.
pub fn resume(
    options: &Options,
    how: Resume,
    interrupted: &AtomicBool,
    on_event: &mut dyn FnMut(Event),
) -> Result<Record, Error> {
    let (state, view) = (options.state, driver::view(options.state)?);
    let record = store::read(&view.cib)?.ok_or(Error::NoRoll)?;
    let mut next = match how {
        _ if interrupted.load(Ordering::Relaxed) => return Err(Error::Interrupted),
        Resume::Continue => record.with_step(|_| ()),
        _ if matches!(record.state, State::Running(_)) => return Err(Error::NotStopped),
        Resume::Retry => machine::retry(&record)?,
        Resume::Skip => machine::skip(&record),
    };
    next.options = options.added_to(next.options, &view)?;
    driver::appoint(state, &record, next.clone(), &view.members())?;
    progress::follow(state, &next, interrupted, on_event)
}

/// Aborts the unfinished roll. Returns its last revision, or nothing if its record was invalid.
pub fn abort(state: &Path, on_event: &mut dyn FnMut(Event)) -> Result<Option<Record>, Error> {
    let view = driver::view(state)?;
    let Ok(record) = store::read(&view.cib) else { return store::discard().map(|()| None) };
    let mut record = record.ok_or(Error::NoRoll)?;
    // The driver may take a step meanwhile, but none after this.
    let stopped = loop {
        let stopped = record.with_state(State::Stopped("an abort was not completed".to_owned()));
        match store::save(&record, &stopped) {
            Err(Error::Conflict) => {
                let newer = store::load()?.filter(|it| it.id == record.id && *it != record);
                record = newer.ok_or(Error::Conflict)?;
            }
            result => break result.map(|()| stopped)?,
        }
    };
    let last = stopped.with_step(|step| {
        let request = Inspect { roll: stopped.id, attempt: step.attempt, health: false };
        if machine::may_release(step, ask(state, &step.node, &request).ok().as_ref()) {
            step.standby = None;
        }
    });
    let last = Record { state: State::Aborted, ..last };
    driver::conclude(state, &stopped, &last, &view.members(), on_event)?;
    Ok(Some(last))
}

/// The work of a detached process.
pub fn serve(state: &Path, task: &Task, on_event: &mut dyn FnMut(Event)) -> Result<(), Error> {
    // It fails under systemd, which has made the session already.
    let _ = rustix::process::setsid();
    match task {
        Task::Drive { roll, driver } => driver::drive(state, *roll, driver, on_event),
        Task::Run { roll, node, attempt } => {
            let files = &Files::of(state, *roll);
            Ok(job::once(files, *attempt, |output, terminated| {
                job::run_command(files, node, output, terminated)
            })?)
        }
        Task::AwaitReset { roll, attempt, method } => {
            let files = &Files::of(state, *roll);
            Ok(job::once(files, *attempt, |_, terminated| {
                fencing::await_reset(state, files, *attempt, method, terminated)?;
                Ok(if terminated.load(Ordering::Relaxed) {
                    Job::EndedByShutdown
                } else {
                    Job::Exited(0)
                })
            })?)
        }
    }
}
