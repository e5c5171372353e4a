//! `roll`: drains one node after the other, runs a command on it, and waits until it is back.

use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use anstream::eprintln;
use clap::{ArgGroup, Args};
use cluster_admin::calls::CallError;
use cluster_configuration::{command_name, program};
use policy_engine::forecast::Change;
use understudy_policy::change::{ChangeArguments, Failure, Kind, Output};

use crate::arguments::{DurationError, StateDirectory, duration};
use crate::commands::roll;
use crate::commands::roll::calls::Task;
use crate::commands::roll::{
    Error, Event, Job, Options, Phase, Plan, Record, Report, Resume, State, Status, Step,
};

/// Options of `roll`.
#[derive(Debug, Clone, Args)]
#[command(group(ArgGroup::new("task").args(["command", "status", "resume", "abort", "serve"])))]
#[command(group(ArgGroup::new("tuning").multiple(true).conflicts_with_all(["status", "abort"])))]
#[command(group(ArgGroup::new("new").multiple(true).conflicts_with_all(["status", "resume", "abort"])))]
#[command(group(ArgGroup::new("way").conflicts_with_all(["command", "status", "abort"])))]
pub struct Arguments {
    /// The command and its arguments; a single word is a line for /bin/sh
    #[arg(last = true, required_unless_present_any = ["status", "resume", "abort", "serve"])]
    command: Vec<String>,
    #[command(flatten)]
    change: ChangeArguments,
    /// Roll only these nodes
    #[arg(long, value_name = "NODE", value_delimiter = ',', group = "new")]
    node: Vec<String>,
    /// Leave these nodes out
    #[arg(long, value_name = "NODE", value_delimiter = ',', group = "new")]
    exclude: Vec<String>,
    /// Wait until each node has rebooted, also if no reboot is pending when the command exits
    #[arg(long, group = "new")]
    expect_reboot: bool,
    /// Let these resources be down while a node is drained
    #[arg(long, value_name = "RESOURCE", value_delimiter = ',', group = "tuning")]
    allow_stop: Vec<String>,
    /// Go on despite the findings of `status` with these codes
    #[arg(long, value_name = "CODE", value_delimiter = ',', group = "tuning")]
    ignore: Vec<String>,
    /// Time for resources to leave a node, and to come back [default: 10min]
    #[arg(long, value_name = "DURATION", value_parser = seconds, group = "tuning")]
    timeout: Option<u64>,
    /// Time for the command, which is not killed after it [default: 1h]
    #[arg(long, value_name = "DURATION", value_parser = seconds, group = "tuning")]
    command_timeout: Option<u64>,
    /// Time for a node to be healthy again after the command [default: 20min]
    #[arg(long, value_name = "DURATION", value_parser = seconds, group = "tuning")]
    boot_timeout: Option<u64>,
    /// Show the current or last roll, with the output of its commands
    #[arg(long)]
    status: bool,
    /// Go on with the unfinished roll, and follow it
    #[arg(long)]
    resume: bool,
    /// With --resume: run the command again on the node at which the roll stopped
    #[arg(long, group = "way")]
    retry: bool,
    /// With --resume: accept the node at which the roll stopped as it is
    #[arg(long, group = "way")]
    skip: bool,
    /// End the unfinished roll, and undo its standby
    #[arg(long)]
    abort: bool,
    #[command(flatten)]
    state: StateDirectory,
    #[arg(long, hide = true, value_parser = |text: &str| serde_json::from_str::<Task>(text))]
    serve: Option<Task>,
}

/// A roll records whole seconds.
fn seconds(text: &str) -> Result<u64, DurationError> {
    duration(text).map(|time| time.as_secs() + u64::from(time.subsec_nanos() > 0))
}

/// Runs `roll`.
pub fn run(arguments: &Arguments) -> ExitCode {
    let state = &arguments.state;
    arguments.change.run(command_name!("roll"), |out| match arguments {
        Arguments { serve: Some(task), .. } => {
            roll::serve(state, task, &mut |event| print_event(event, out)).map_err(failure)
        }
        Arguments { status: true, .. } => status(state, out),
        Arguments { abort: true, .. } | Arguments { resume: true, .. }
            if matches!(roll::store::load(), Ok(None)) =>
        {
            out.result("No roll is unfinished. Nothing was changed.");
            Ok(())
        }
        Arguments { abort: true, .. } => abort(state, out).map_err(failure),
        _ => start_or_resume(arguments, out).map_err(failure),
    })
}

/// Adds the next steps to an error.
fn failure(error: Error) -> Failure {
    let mut failure = Failure::from(&error);
    if let Error::DriverLost { node, record } = &error
        && let Some(method) = record.current().and_then(|step| step.tests.first())
    {
        failure.message +=
            &format!("\nIf {node} has lost power, then {method} has fenced the wrong node.");
    }
    if let Error::AnotherRoll(record) | Error::Stopped(record) | Error::DriverLost { record, .. } =
        error
    {
        failure.message += &format!("\n{}", advice(&record));
    }
    failure
}

/// Runs `drill --fence`. A failure before the first test is a refusal.
pub(crate) fn prove_fencing(
    state: &Path,
    nodes: &[String],
    allow_stop: &[String],
    yes: bool,
    out: &mut Output,
) -> Result<(), Failure> {
    let options = Options {
        state,
        command: &[],
        nodes,
        exclude: &[],
        expect_reboot: false,
        allow_stop,
        ignore: &[],
        timeout: None,
        command_timeout: None,
        boot_timeout: None,
    };
    let plan = roll::plan_fencing(&options).map_err(failure);
    let plan = plan.map_err(|failure| Failure { kind: Some(Kind::Refused), ..failure })?;
    print_plan(&plan, out);
    out.line("A device that is aimed at the wrong node takes that node down, with its resources.");
    if !out.change() {
        out.result("Nothing was changed.");
        return Ok(());
    } else if !yes
        && !understudy_policy::interrupt::confirm("Fence these nodes, one after the other?")
    {
        let message = "Nothing was changed. Use --yes to go on without this question.";
        return Err(Failure::new(Kind::Refused, message));
    }
    let start = |it: Arc<AtomicBool>| {
        roll::start(&options, plan, &it, &mut |event| print_event(event, out))
    };
    interruption().and_then(start).map_err(failure)?;
    out.result("Each test has fenced its node, and no other.");
    Ok(())
}

fn interruption() -> Result<Arc<AtomicBool>, Error> {
    let interrupted = Arc::new(AtomicBool::new(false));
    signal_hook::flag::register(signal_hook::consts::SIGINT, Arc::clone(&interrupted))?;
    Ok(interrupted)
}

fn start_or_resume(arguments: &Arguments, out: &mut Output) -> Result<(), Error> {
    let options = Options {
        state: &arguments.state,
        command: &arguments.command,
        nodes: &arguments.node,
        exclude: &arguments.exclude,
        expect_reboot: arguments.expect_reboot,
        allow_stop: &arguments.allow_stop,
        ignore: &arguments.ignore,
        timeout: arguments.timeout,
        command_timeout: arguments.command_timeout,
        boot_timeout: arguments.boot_timeout,
    };
    let plan = (!arguments.resume).then(|| roll::plan(&options)).transpose()?;
    plan.as_ref().inspect(|plan| print_plan(plan, out));
    if !out.change() {
        out.result("Nothing was changed.");
        return Ok(());
    }
    let interrupted = interruption()?;
    let on_event = &mut |event| print_event(event, out);
    let record = match plan {
        Some(plan) => roll::start(&options, plan, &interrupted, on_event),
        None if arguments.retry => roll::resume(&options, Resume::Retry, &interrupted, on_event),
        None if arguments.skip => roll::resume(&options, Resume::Skip, &interrupted, on_event),
        None => roll::resume(&options, Resume::Continue, &interrupted, on_event),
    };
    record.map(|record| out.result(format!("Roll {}.", record.summary())))
}

fn abort(state: &Path, out: &mut Output) -> Result<(), Error> {
    let program = program::name();
    if !out.change() {
        out.result("Would end the unfinished roll.");
        return Ok(());
    }
    let Some(last) = roll::abort(state, &mut |event| print_event(event, out))? else {
        out.result(format!(
            "Removed an invalid record. `{program} status` shows nodes that stay in standby."
        ));
        return Ok(());
    };
    out.result(format!("Roll {}.", last.summary()));
    if let Some(Step { node, standby: Some(_), .. }) = last.current() {
        out.line(format!(
            "{node} stays in standby, because it is down or its command may still take it down. Later:"
        ));
        out.line(format!("    {program} node online {node}"));
    }
    Ok(())
}

/// Fails if the roll has neither finished nor is in progress.
fn status(state: &Path, out: &mut Output) -> Result<(), Failure> {
    let status = roll::status(state, &mut |event| print_event(event, out)).map_err(failure)?;
    let Some(Status { record, driver: waiting }) = status else {
        out.result("No roll has run.");
        return Ok(());
    };
    out.result(format!("Roll {}", record.summary()));
    match (&record.state, waiting.as_deref()) {
        (State::Running(driver), Some("")) => out.line(format!("{} drives it.", driver.node)),
        (State::Running(driver), Some(reason)) => {
            out.line(format!("{} drives it, and waits: {reason}", driver.node))
        }
        (State::Running(driver), None) => {
            out.line(format!("Its driver on {} does not run.\n{}", driver.node, advice(&record)))
        }
        (State::Stopped(_), _) => out.line(advice(&record)),
        (State::Finished | State::Aborted, _) => {}
    }
    match waiting.is_some() || record.state == State::Finished {
        true => Ok(()),
        false => Err(Failure::new(Kind::Failed, "the roll is neither finished nor in progress")),
    }
}

fn print_event(event: Event, out: &Output) {
    let line = match event {
        Event::Step { step, report } => {
            let standby = if step.standby.is_some() { ", in standby" } else { "" };
            format!("{}: {}{standby}{}", step.node, activity(&step), exit_reason(report))
        }
        Event::Entered { step, report } => {
            let time = jiff::ZonedDateTime::now().strftime("%H:%M:%S");
            format!("{time} {}: {}{}", step.node, activity(&step), exit_reason(report))
        }
        Event::Output { node, line } => format!("  {node}| {line}"),
        Event::Advanced(record) => {
            let phase = record.current().map_or(Phase::Done, |step| step.phase);
            format!("roll {}: {phase:?}", record.summary())
        }
        Event::ResultNotStored { node, error } => {
            return eprintln!("failed to store the result on {node}: {error}");
        }
    };
    out.line(line);
}

/// Such as ` (exit status 0, rebooted)`.
fn exit_reason(report: Option<Result<Report, CallError>>) -> String {
    let report = match report.transpose() {
        Ok(report) => report.unwrap_or_default(),
        Err(error) => return format!(" ({error})"),
    };
    let reason = match report.job {
        Job::NotStarted | Job::Running => return String::new(),
        Job::Exited(status) => format!("exit status {status}"),
        Job::Signaled(signal) => format!("killed by signal {signal}"),
        Job::EndedByShutdown => "the shutdown ended the command".to_owned(),
        Job::Vanished if report.rebooted => return " (reset)".to_owned(),
        Job::Vanished => "no exit status".to_owned(),
    };
    format!(" ({reason}{})", if report.rebooted { ", rebooted" } else { "" })
}

fn print_plan(plan: &Plan, out: &Output) {
    let Plan { steps, remote_nodes, includes_local_node, .. } = plan;
    let listed = |changes: &[Change]| match changes {
        [] => "no changes".to_owned(),
        _ => changes.iter().map(Change::to_string).collect::<Vec<_>>().join(", "),
    };
    for (index, step) in steps.iter().enumerate() {
        out.line(format!("{}. {}", index + 1, step.node));
        out.line(format!("   drain:  {}", listed(&step.on_drain)));
        plan.tests(&step.node).for_each(|method| out.line(format!("   fence:  by {method}")));
        out.line(format!("   return: {}", listed(&step.on_return)));
    }
    if !remote_nodes.is_empty() {
        out.line(format!(
            "The command does not run on remote and guest nodes: {}.",
            remote_nodes.join(", ")
        ));
    }
    if *includes_local_node {
        let name = program::name();
        out.line(format!(
            "The roll goes on if this session ends; `{name} roll --status` on any node shows it."
        ));
    }
}

fn activity(step: &Step) -> String {
    if let (Phase::Running, Some(method)) = (step.phase, step.tests.first()) {
        return format!("being fenced by {method}");
    }
    let text = match step.phase {
        Phase::Waiting => "not started",
        Phase::Draining => "draining",
        Phase::Running => "running the command",
        Phase::Returning => "waiting until the node is up",
        Phase::Recovering => "waiting until its resources are back",
        Phase::Done => "done",
        Phase::Skipped => "skipped",
    };
    text.to_owned()
}

/// The commands that continue or end an unfinished roll.
fn advice(record: &Record) -> String {
    let mut ways = vec![("--resume", "go on")];
    match record.current().map(|step| step.phase) {
        _ if matches!(record.state, State::Running(_)) => {}
        Some(Phase::Running | Phase::Returning) => {
            ways = vec![
                ("--resume", "check that node again, without running the command"),
                ("--resume --retry", "run the command on that node again"),
                ("--resume --skip", "accept that node as it is, and go on"),
            ];
        }
        Some(Phase::Recovering) => {
            ways.push(("--resume --skip", "accept the resources as they are"))
        }
        _ => ways.push(("--resume --skip", "leave that node out")),
    }
    ways.push(("--abort", "end the roll"));
    let line =
        |(options, effect)| format!("\n    {} roll {options:16}  # {effect}", program::name());
    let held = record.current().filter(|step| step.standby.is_some());
    let held = held.map(|step| format!("{} stays in standby. ", step.node)).unwrap_or_default();
    format!("{held}On any node:{}", ways.into_iter().map(line).collect::<String>())
}
