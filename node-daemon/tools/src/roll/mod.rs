//! `roll`: drains one node after the other, runs a command on it, and waits until it is back.
//!
//! The command line only plans, stores the `record` and shows progress. A `driver` process on another node than the
//! current one takes the steps that the `machine` decides, and the current node runs the command as a `job`.

pub(crate) mod calls;
mod driver;
mod files;
mod host;
mod job;
mod machine;
mod plan;
mod record;
mod screen;
mod store;
#[cfg(test)]
mod tests;
mod view;

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use anstream::{eprintln, println};
use clap::{ArgGroup, Args};
use cluster_client::without_number;
use cluster_configuration::program;

use self::calls::{Inspect, Prepare, Task, ask};
use self::files::Files;
use self::plan::Planner;
use self::record::{Options, Record, State};
use self::view::View;
use crate::arguments::{DurationError, StateDirectory, duration};

const POLL: Duration = Duration::from_millis(500);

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
    /// Check and show the plan, and change nothing
    #[arg(long, group = "new")]
    dry_run: bool,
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
    let result = match arguments {
        Arguments { serve: Some(task), .. } => serve(arguments, task),
        Arguments { status: true, .. } => match status(arguments) {
            Ok(false) => return ExitCode::FAILURE,
            result => result.map(drop),
        },
        Arguments { abort: true, .. } => abort(arguments),
        Arguments { resume: true, .. } => resume(arguments),
        _ => start(arguments),
    };
    result
        .inspect_err(|error| eprintln!("{} roll: {error}", program::name()))
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

fn serve(Arguments { state, .. }: &Arguments, task: &Task) -> Result<(), String> {
    // It fails under systemd, which has made the session already.
    let _ = rustix::process::setsid();
    match task {
        Task::Drive { roll, driver } => driver::drive(state, *roll, driver),
        Task::Run { roll, node, attempt } => {
            job::run(&Files::of(state, *roll), node, *attempt).map_err(|error| error.to_string())
        }
    }
}

fn status(Arguments { state, .. }: &Arguments) -> Result<bool, String> {
    let record = store::load()?.map_or_else(|| screen::result(state), |record| Ok(Some(record)))?;
    if record.is_none() {
        println!("No roll has run.");
    }
    Ok(record.is_none_or(|record| screen::status(state, &record)))
}

impl Arguments {
    /// `options`, with what the command line sets or adds.
    fn options(&self, mut options: Options, view: &View) -> Result<Options, String> {
        let resources = plan::resources(&view.cib);
        if let Some(id) =
            self.allow_stop.iter().find(|id| !resources.contains_key(without_number(id)))
        {
            return Err(format!("--allow-stop: there is no resource {id}"));
        }
        if let Some(code) = self.ignore.iter().find(|code| !calls::is_code(code)) {
            return Err(format!("--ignore: no finding of `status` has the code {code}"));
        }
        options.timeout = self.timeout.unwrap_or(options.timeout);
        options.command_timeout = self.command_timeout.unwrap_or(options.command_timeout);
        options.boot_timeout = self.boot_timeout.unwrap_or(options.boot_timeout);
        options.expect_reboot |= self.expect_reboot;
        options.allow_stop.extend(self.allow_stop.iter().cloned());
        options.ignore.extend(self.ignore.iter().cloned());
        Ok(options)
    }

    fn nodes(&self, view: &View) -> Result<Vec<String>, String> {
        let all = || view.membership.nodes.iter().map(|node| &node.name);
        let is_in =
            |list: &[String], name: &str| list.iter().any(|it| it.eq_ignore_ascii_case(name));
        let mut named = self.node.iter().chain(&self.exclude);
        if let Some(name) = named.find(|name| !all().any(|node| node.eq_ignore_ascii_case(name))) {
            return Err(format!(
                "{name} is not in corosync.conf; only cluster nodes can be rolled"
            ));
        }
        let chosen = all().filter(|node| self.node.is_empty() || is_in(&self.node, node));
        let chosen: Vec<String> =
            chosen.filter(|node| !is_in(&self.exclude, node)).cloned().collect();
        match chosen.iter().find(|node| !view.members().contains(node)) {
            Some(node) => Err(format!("{node} is offline; start it, or use --exclude {node}")),
            None if chosen.is_empty() => Err("every node is excluded".to_owned()),
            None => Ok(chosen),
        }
    }
}

fn interrupts() -> Result<Arc<AtomicBool>, String> {
    let flag = Arc::new(AtomicBool::new(false));
    signal_hook::flag::register(signal_hook::consts::SIGINT, Arc::clone(&flag))
        .map_err(|error| error.to_string())?;
    Ok(flag)
}

fn start(arguments: &Arguments) -> Result<(), String> {
    let (state, id) = (&arguments.state, fastrand::u64(..));
    if arguments.command.first().is_none_or(|program| program.trim().is_empty()) {
        return Err("the command is empty".to_owned());
    }
    let view = driver::view(state)?;
    if let Some(record) = store::read(&view.cib)? {
        return Err(format!("another roll is {}\n{}", record.summary(), screen::advice(&record)));
    }
    let (nodes, options) = (arguments.nodes(&view)?, arguments.options(Options::default(), &view)?);
    let requests = view.members().into_iter().map(|node| {
        let request = Inspect { roll: id, attempt: 0, health: nodes.contains(&node) };
        (node, request)
    });
    let view = driver::view_with(state, requests)?;
    let steps = Planner::new(&view, &options).and_then(|planner| planner.plan(&nodes));
    let steps = steps.map_err(|reason| format!("refused, nothing was changed: {reason}"))?;
    screen::plan(&steps);
    notes(&view, &nodes);
    if arguments.dry_run {
        return Ok(());
    }

    let interrupted = interrupts()?;
    let record = Record::new(id, options, steps.into_iter().map(|step| step.node));
    // First, because only the one roll that has the record may replace the files on the nodes.
    store::create(&record)?;
    let prepare = Prepare { roll: id, command: arguments.command.clone() };
    for node in &nodes {
        if let Err(error) = ask(state, node, &prepare) {
            driver::conclude(state, &record, &record.with_state(State::Aborted), &view.members())?;
            return Err(format!("failed to store the command on {node}: {error}"));
        }
    }
    driver::appoint(state, &record, record.with_step(|_| ()), &view.members())?;
    screen::follow(state, &record, &interrupted)
}

fn notes(view: &View, nodes: &[String]) {
    let status = cluster_client::Status::from_cib(view.cib.clone());
    let remote = status.iter().flat_map(|status| status.nodes()).filter(|node| node.remote);
    let remote: Vec<&str> = remote.map(|node| node.name.as_str()).collect();
    if !remote.is_empty() {
        println!("The command does not run on remote and guest nodes: {}.", remote.join(", "));
    }
    if nodes.contains(&view.membership.local) {
        let name = program::name();
        println!(
            "The roll goes on if this session ends; `{name} roll --status` on any node shows it."
        );
    }
}

fn unfinished(view: &View) -> Result<Record, String> {
    store::read(&view.cib)?.ok_or_else(|| "no roll is unfinished".to_owned())
}

fn resume(arguments: &Arguments) -> Result<(), String> {
    let (state, view) = (&arguments.state, driver::view(&arguments.state)?);
    let record = unfinished(&view)?;
    if (arguments.retry || arguments.skip) && matches!(record.state, State::Running(_)) {
        return Err("the roll has not stopped; resume it without --retry and --skip".to_owned());
    }
    let mut next = match arguments {
        Arguments { retry: true, .. } => machine::retry(&record)?,
        Arguments { skip: true, .. } => machine::skip(&record),
        _ => record.with_step(|_| ()),
    };
    next.options = arguments.options(next.options, &view)?;
    let interrupted = interrupts()?;
    driver::appoint(state, &record, next.clone(), &view.members())?;
    screen::follow(state, &next, &interrupted)
}

fn abort(Arguments { state, .. }: &Arguments) -> Result<(), String> {
    let view = driver::view(state)?;
    let mut record = unfinished(&view)?;
    // The driver may take a step meanwhile, but none after this.
    let stopped = loop {
        let stopped = record.with_state(State::Stopped("an abort was not completed".to_owned()));
        match store::save(&record, &stopped) {
            Err(store::Error::Conflict) => {
                let newer = store::load()?.filter(|it| it.id == record.id && *it != record);
                record = newer.ok_or(store::Error::Conflict)?;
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
    driver::conclude(state, &stopped, &last, &view.members())?;
    println!("Roll {}.", last.summary());
    if let Some(record::Step { node, standby: Some(_), .. }) = last.current() {
        println!(
            "{node} stays in standby, because it is down or its command may still take it down. Later:"
        );
        println!("    crm_standby --node {node} --delete");
    }
    Ok(())
}
