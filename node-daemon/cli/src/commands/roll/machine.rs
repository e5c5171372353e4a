//! Decides the next action of a roll, without I/O.

use std::time::Duration;

use cluster_client::{in_flight, scheduled, summary};
use cluster_policy::drill::Method;

use super::plan::Planner;
use super::record::{Baseline, Options, Phase, Record, Standby, State, Step};
use super::view::{self, Job, Kind, Report, View};
use super::{Error, Refusal};

/// Seconds that a problem may last before it stops the roll: agents set scores and attributes after a delay.
const GRACE: u64 = 30;

#[derive(Debug, PartialEq, Eq)]
pub enum Action {
    /// With the reason.
    Wait(String),
    /// Store this revision, together with the changes of standby that it implies.
    Save(Record),
    /// Start the command on the current node, unless this attempt has started.
    Launch,
    /// The current test has passed. Store its proof, and this revision.
    Proven(Record),
    /// The current node is the driver's own.
    HandOver,
    Finish,
}

/// Why a step cannot advance.
enum Obstacle {
    /// Expected for as long as the phase may take.
    Pending(String),
    /// Tolerated for this many seconds in a row.
    Problem(String, u64),
}

use Obstacle::{Pending, Problem};

/// The timers of one driver. They restart when a roll is resumed.
#[derive(Debug, Default)]
pub struct Machine {
    /// The revision that began the phase, and when it was first seen.
    phase: Option<(u32, Duration)>,
    problem_since: Option<Duration>,
}

impl Machine {
    /// `now` is monotonic. `record` is the one in the CIB of `view`.
    pub fn next(&mut self, now: Duration, record: &Record, view: &View) -> Action {
        let Some(step) = record.current() else { return Action::Finish };
        if step.node == view.membership.local {
            return Action::HandOver;
        }
        if self.phase.is_none_or(|(revision, _)| revision != record.revision) {
            *self = Machine { phase: Some((record.revision, now)), problem_since: None };
        }
        let (reason, since, limit) = match advance(record, step, view) {
            Ok(action) => return action,
            Err(Problem(reason, limit)) => (reason, *self.problem_since.get_or_insert(now), limit),
            Err(Pending(reason)) => {
                self.problem_since = None;
                let (since, limit) =
                    (self.phase.map_or(now, |it| it.1), timeout(&record.options, step));
                if now - since >= Duration::from_secs(limit) {
                    let reason = format!("timed out after {limit} s: {reason}");
                    return Action::Save(stop(record, view, reason));
                }
                return Action::Wait(reason);
            }
        };
        match now - since >= Duration::from_secs(limit) {
            true => Action::Save(stop(record, view, reason)),
            false => Action::Wait(reason),
        }
    }
}

fn timeout(options: &Options, step: &Step) -> u64 {
    match step.phase {
        Phase::Running => options.command_timeout,
        Phase::Returning => options.boot_timeout,
        _ => options.timeout,
    }
}

/// Stops the roll. A node that the command has not touched gets its resources back.
pub fn stop(record: &Record, view: &View, reason: String) -> Record {
    let next = record.with_step(|step| {
        if is_untouched(step) {
            (step.phase, step.standby) = (Phase::Waiting, None);
        }
        // To resume is to accept these.
        step.baseline.fencings = view.fencings(&step.node).count();
        step.baseline.time = view.now.epoch();
        step.baseline
            .failures
            .extend(view.report(&step.node).into_iter().flat_map(Report::failures));
    });
    Record { state: State::Stopped(reason), ..next }
}

fn is_untouched(step: &Step) -> bool {
    step.phase <= Phase::Draining && step.attempt == 0
}

/// The revision that runs the command once more on the current node.
pub fn retry(record: &Record) -> Result<Record, Error> {
    match record.current().map(|step| step.phase) {
        Some(Phase::Running | Phase::Returning) => Ok(record.with_step(|step| {
            (step.phase, step.attempt) = (Phase::Draining, step.attempt.saturating_add(1));
            (step.accepted, step.fenced_in_ms) = (false, None);
        })),
        _ => Err(Error::NothingToRetry),
    }
}

/// The revision that passes over what has stopped the roll. A node that may be rebooting is still waited for.
pub fn skip(record: &Record) -> Record {
    record.with_step(|step| match step.phase {
        _ if is_untouched(step) => (step.phase, step.standby) = (Phase::Skipped, None),
        Phase::Recovering => step.phase = Phase::Done,
        _ => (step.phase, step.accepted) = (Phase::Returning, true),
    })
}

/// Whether an abort may undo the roll's standby of a node, which must not get resources if it may go down.
pub fn may_release(step: &Step, report: Option<&Report>) -> bool {
    let is_over = |report: &Report| {
        report.unsettled.is_none() && !matches!(report.job, Job::NotStarted | Job::Running)
    };
    is_untouched(step) || report.is_some_and(is_over)
}

fn advance(record: &Record, step: &Step, view: &View) -> Result<Action, Obstacle> {
    let (node, options) = (step.node.as_str(), &record.options);
    let pending = |refusal: Refusal| Pending(refusal.to_string());
    let problem = |refusal: Refusal| Problem(refusal.to_string(), GRACE.min(options.timeout));
    let enter = |phase| Ok(Action::Save(record.with_step(|step| step.phase = phase)));
    if step.phase != Phase::Waiting {
        check_incidents(step, view, options)?;
    }
    let idle = || check_idle(view).and_then(|()| Planner::new(view, options).map_err(problem));
    match step.phase {
        Phase::Waiting => {
            let planner = idle()?;
            planner.check_node(node, &[Kind::Fault, Kind::Outage]).map_err(problem)?;
            planner.check_ready(node).map_err(pending)?;
            planner.step(&planner.settled, node).map_err(problem)?;
            Ok(Action::Save(record.with_step(|step| begin(step, &planner, view))))
        }
        Phase::Draining => {
            check_drained(step, &idle()?).map_err(problem)?;
            enter(Phase::Running)
        }
        Phase::Running => {
            let report =
                view.report(node).map_err(|why| Problem(why.to_string(), options.boot_timeout))?;
            if report.job == Job::NotStarted {
                // The roll may have been stopped for a long time.
                check_drained(step, &idle()?).map_err(problem)?;
                return Ok(Action::Launch);
            }
            match step.tests.first() {
                Some(method) => check_test(step, method, report)?,
                None => check_job(node, report)?,
            }
            enter(Phase::Returning)
        }
        Phase::Returning => {
            let report = view.report(node).map_err(pending)?;
            if options.expect_reboot && !report.rebooted && !step.accepted {
                return Err(Pending(format!("{node} has not rebooted")));
            }
            idle()?.check_health(node, &[Kind::Fault]).map_err(pending)?;
            let next = record.with_step(|step| {
                step.tests.drain(..step.tests.len().min(1));
                if step.tests.is_empty() {
                    (step.phase, step.standby) = (Phase::Recovering, None);
                } else {
                    (step.phase, step.attempt) = (Phase::Draining, step.attempt.saturating_add(1));
                    (step.accepted, step.fenced_in_ms) = (false, None);
                }
            });
            Ok(if step.tests.is_empty() || step.accepted {
                Action::Save(next)
            } else {
                Action::Proven(next)
            })
        }
        Phase::Recovering | Phase::Done | Phase::Skipped => {
            check_recovered(step, &idle()?).map_err(pending)?;
            enter(Phase::Done)
        }
    }
}

fn begin(step: &mut Step, planner: &Planner<'_>, view: &View) {
    let previous = view::standby(&view.cib, &step.node);
    step.phase = Phase::Draining;
    step.standby = Some(Standby { previous });
    step.baseline = Baseline {
        instances: planner.instances(planner.places()),
        failures: view.report(&step.node).map(Report::failures).unwrap_or_default(),
        fencings: view.fencings(&step.node).count(),
        time: view.now.epoch(),
    };
}

fn check_idle(view: &View) -> Result<(), Obstacle> {
    let mut pending = scheduled(&view.cib, view.now);
    pending.extend(in_flight(&view.cib));
    match pending.is_empty() {
        true => Ok(()),
        false => Err(Pending(format!("the cluster is busy with {}", summary(&pending)))),
    }
}

/// Fencing and failures since the step began.
fn check_incidents(step: &Step, view: &View, options: &Options) -> Result<(), Obstacle> {
    if view.was_fenced_since(&step.node, &step.baseline) {
        return Err(Problem(format!("the cluster has fenced {}, or tried to", step.node), 0));
    }
    let Ok(report) = view.report(&step.node) else { return Ok(()) };
    let mut failures = report.concerns(&[Kind::Failure], &options.ignore);
    let new = failures.find(|failure| !step.baseline.failures.contains(&failure.subject));
    new.map_or(Ok(()), |failure| Err(Problem(failure.to_string(), 0)))
}

fn check_drained(step: &Step, planner: &Planner<'_>) -> Result<(), Refusal> {
    let (node, places) = (&step.node, planner.places());
    planner.check_empty(places, node)?;
    if let Some((id, state)) = planner.lost(&step.baseline.instances, places) {
        return Err(Refusal::Lost { node: node.clone(), id, state });
    }
    planner.check_node(node, &[Kind::Fault])
}

fn check_job(node: &str, report: &Report) -> Result<(), Obstacle> {
    let how = match report.job {
        Job::Exited(0) | Job::EndedByShutdown => return Ok(()),
        Job::NotStarted | Job::Running => {
            return Err(Pending(format!("the command still runs on {node}")));
        }
        Job::Exited(status) => format!("exited with status {status}"),
        Job::Signaled(signal) => format!("was killed by signal {signal}"),
        Job::Vanished if report.rebooted => "was cut off by a reset of the node".to_owned(),
        Job::Vanished => "left no exit status".to_owned(),
    };
    Err(Problem(format!("the command on {node} {how}"), 0))
}

fn check_test(step: &Step, method: &Method, report: &Report) -> Result<(), Obstacle> {
    let (node, is_reported) =
        (&step.node, method.devices.is_empty() || step.fenced_in_ms.is_some());
    let fault = match report.job {
        Job::NotStarted | Job::Running => {
            return Err(Pending(format!("{node} has not been reset yet")));
        }
        _ if !is_reported => "it has not reported success",
        Job::Exited(0) if method.takes_disks => return Ok(()),
        Job::Vanished if report.rebooted => return Ok(()),
        Job::EndedByShutdown => "the host shut down, and did not lose power",
        Job::Exited(0) => "the host was not reset",
        _ => "the test could not be made",
    };
    Err(Problem(format!("fencing of {node} by {method}: {fault}"), 0))
}

fn check_recovered(step: &Step, planner: &Planner<'_>) -> Result<(), Refusal> {
    let places = planner.places();
    if let Some((id, state)) =
        planner.shortfalls(&step.baseline.instances, places, usize::MAX).next()
    {
        return Err(Refusal::NotRecovered { id, state });
    }
    planner.check_health(&step.node, &[Kind::Fault, Kind::Outage])?;
    planner.check_ready(&step.node)
}
