//! `apply`, and the steps that it shares with `rollback`.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anstream::eprintln;
use cib_model::configuration::OnConflict;
use cluster_policy::time::now;
use cluster_policy::{Applied, ApplyOptions, Outcome, Plan, Policy, Report, Store};
use signal_hook::flag;

use super::arguments::{ApplyArguments, CommitArguments, PolicyArguments};
use super::{CommandError, connect, text};
use crate::change::{Failure, Kind, Output};
use crate::host::Host;
use crate::interrupt;

/// Shows the plan, asks, commits it and reports the outcome.
pub fn apply(host: &dyn Host, arguments: &ApplyArguments) -> ExitCode {
    let ApplyArguments { policy: input, conflicts, commit } = arguments;
    commit.change.run(&format!("{} apply", host.program()), |out| {
        let (policy, resume) = (input.load(true)?, repeated(host, input));
        run(host, &policy, input, conflicts.action(), commit, &resume, out).map_err(failure)
    })
}

/// Adds the `outcome` for scripts.
pub fn failure(error: CommandError) -> Failure {
    match error {
        CommandError::Outcome { outcome: Outcome::TimedOut(_), .. } => {
            Failure::new(Kind::TimedOut, error)
        }
        error => error.into(),
    }
}

/// `resume` is the command line that finishes the change if this process dies.
pub fn run(
    host: &dyn Host,
    policy: &Policy,
    input: &PolicyArguments,
    on_conflict: OnConflict,
    arguments: &CommitArguments,
    resume: &[String],
    out: &mut Output,
) -> Result<(), CommandError> {
    let (mut source, current) = connect(host)?;
    if arguments.trial.is_some() && !source.is_live() {
        return Err(CommandError::TrialOnFile);
    }
    let plan = input.plan(host, policy, &current, Some(&*source), on_conflict)?;
    out.set("plan", &plan);
    if !out.is_json() {
        super::show(&plan);
    } else if !arguments.yes && !out.is_dry_run() {
        out.line(text::plan(&plan));
    }
    plan.check_applicable(arguments.trial.is_some())?;
    if !plan.verification.passes() && !arguments.force {
        return Err(CommandError::Verification);
    }
    if !plan.unstoppable.is_empty() && source.is_live() && !arguments.force {
        return Err(CommandError::Unstoppable(text::listed(&plan.unstoppable)));
    }
    let mut losses = plan.forecast.iter().flat_map(|it| it.replication_losses());
    if let Some((_, loss)) = losses.next().filter(|_| !arguments.force) {
        return Err(CommandError::Replication(loss));
    }
    if !plan.has_changes() {
        if out.is_json() {
            out.result("No changes.");
        }
        return Ok(());
    }
    let operations = plan.forecast.iter().flat_map(|it| &it.operations);
    let unmonitored = operations.filter(|it| {
        it.action == "monitor"
            && arguments.trial.is_some_and(|time| time.as_millis() <= it.interval_ms.into())
    });
    let unmonitored = text::listed(BTreeSet::from_iter(unmonitored.map(|it| &it.resource)));
    if !unmonitored.is_empty() {
        eprintln!(
            "note: the trial ends before the second monitor of {unmonitored}, and may miss a failure"
        );
    }
    if !arguments.yes && !out.is_dry_run() && !interrupt::confirm("Apply this plan?") {
        return Err(CommandError::NotConfirmed);
    } else if !out.change() {
        out.result("\nNothing was changed.");
        return Ok(());
    }
    let signalled = catch_first_signal()?;
    let is_cancelled = || signalled.load(Ordering::Relaxed);
    if let Some(stage) = plan.stop_stage.as_ref().filter(|_| source.is_live()) {
        out.line(format!("\nStopping {} first.", text::listed(&stage.resources)));
    }
    let applied = commit(&plan, &mut *source, arguments, resume, &is_cancelled)?;
    match arguments.trial {
        Some(time) => out.result(format!(
            "\nApplied on trial. The cluster reverts it at the first failure, or in {time:?} unless everything is running."
        )),
        None => out.result("\nApplied."),
    }
    if !source.is_live() {
        return source.save().map_err(|error| CommandError::Io("save the CIB", error));
    }
    let report = applied
        .report(&mut *source, arguments.timeout, &is_cancelled)
        .map_err(CommandError::UnknownOutcome)?;
    let outcome = match report.outcome.clone() {
        Outcome::Running => {
            out.result(summary(&report));
            return Ok(());
        }
        Outcome::TimedOut(_) if is_cancelled() => Outcome::Degraded(match arguments.trial {
            Some(_) => "the wait was interrupted. The trial goes on, and `understudy rollback --unfinished` reverts it".to_owned(),
            None => "the wait was interrupted. The cluster keeps acting on the change".to_owned(),
        }),
        outcome => outcome,
    };
    report.unannounced.inspect(|events| eprintln!("note: not announced: {events}"));
    Err(CommandError::Outcome { outcome, program: host.program() })
}

fn summary(report: &Report) -> String {
    let down = (!report.down.is_empty())
        .then(|| format!(" Enabled, but not running: {}.", text::listed(&report.down)));
    let events = report.unannounced.as_ref().map(|events| format!(" Not announced: {events}."));
    match String::from_iter(down.into_iter().chain(events)) {
        caveats if caveats.is_empty() => {
            "The cluster is idle, and all resources run as planned.".to_owned()
        }
        caveats => format!("The cluster is idle.{caveats}"),
    }
}

/// A signal undoes the stop stage, or ends the wait after the commit. A second one ends the process.
fn catch_first_signal() -> Result<Arc<AtomicBool>, CommandError> {
    let signalled = Arc::new(AtomicBool::new(false));
    for signal in interrupt::signals() {
        flag::register_conditional_default(signal, Arc::clone(&signalled))
            .and_then(|_| flag::register(signal, Arc::clone(&signalled)))
            .map_err(|error| CommandError::Io("handle signals", error))?;
    }
    Ok(signalled)
}

fn commit(
    plan: &Plan,
    source: &mut dyn Store,
    arguments: &CommitArguments,
    resume: &[String],
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Applied, CommandError> {
    let mut options = ApplyOptions::default();
    (options.trial, options.stop_timeout) = (arguments.trial, arguments.timeout);
    (options.utc_offset, options.is_cancelled) = (now().offset(), is_cancelled);
    let node = source.author().1.unwrap_or_default();
    options.resume = shlex::try_join(resume.iter().map(String::as_str)).ok().map(|it| (node, it));
    let result = plan.apply_with(source, &options);
    let is_undone = result.as_ref().is_err_and(|it| {
        !matches!(it, cluster_policy::Error::Unfinished(_) | cluster_policy::Error::Store(_))
    });
    if is_undone && plan.stop_stage.is_some() && source.is_live() {
        eprintln!(
            "note: resources that have already stopped start again unless they are now disabled or in maintenance; \
             this command does not wait for them"
        );
    }
    Ok(result?)
}

/// This command line, valid in any directory; empty if the policy came from a pipe.
fn repeated(host: &dyn Host, input: &PolicyArguments) -> Vec<String> {
    let Some(path) = input.file.canonicalize().ok().filter(|path| path.is_file()) else {
        return Vec::new();
    };
    let words = std::env::args_os()
        .skip(1)
        .map(|word| if word == input.file { path.clone().into() } else { word });
    let words = words.map(|word| word.to_string_lossy().into_owned());
    [host.program().to_owned()].into_iter().chain(words).collect()
}
