//! `rollback`: lists the configurations that this node retains, and applies one of them.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anstream::{eprintln, println};
use cib_model::Document;
use cib_model::configuration::stage::Stage;
use cib_model::configuration::{DifferenceKind, OnConflict, trial};
use clap::Args;
use cluster_configuration::{command_name, directories, program};
use cluster_policy::Outcome;
use cluster_policy::history::{History, Revision, Version};
use understudy_policy::change::Output;
use understudy_policy::host::Connection;
use understudy_policy::policy::arguments::{CheckArguments, CommitArguments, PolicyArguments};
use understudy_policy::policy::error::{CommandError, about};
use understudy_policy::policy::{apply, connect, finish, print_json, text};

use crate::arguments::StateDirectory;
use crate::host::Native;

/// Changes in a row of the list before the rest is counted.
const MOST_CHANGES: usize = 3;

/// Options of `rollback`.
#[derive(Debug, Clone, Args)]
#[command(
    mut_arg("yes", |it| it.requires("action")),
    mut_arg("dry_run", |it| it.requires("action")),
    mut_arg("trial", |it| it.requires("target").conflicts_with("unfinished"))
)]
pub struct RollbackArguments {
    /// A version from the list, or `previous` for the latest configuration that differs from the current one
    #[arg(value_name = "VERSION", value_parser = target, group = "action")]
    target: Option<Target>,
    /// List the configurations that this node retains, newest first (the default)
    #[arg(long, conflicts_with = "action")]
    list: bool,
    /// Revert a change on trial, or undo the stop stage of an interrupted `apply` or `rollback`, without asking
    #[arg(long, group = "action")]
    unfinished: bool,
    #[command(flatten)]
    commit: CommitArguments,
    #[command(flatten)]
    checks: CheckArguments,
    #[command(flatten)]
    state: StateDirectory,
}

#[derive(Debug, Clone, Copy)]
enum Target {
    Previous,
    Version(Version),
}

#[derive(Debug, thiserror::Error)]
#[error("{0}, or `previous`")]
struct InvalidTarget(&'static str);

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error("failed to read {}: {error}; run this command as root on a cluster node", path.display())]
    History { path: PathBuf, error: io::Error },
    #[error("this node retains no such version; see `rollback --list`")]
    NoSuchVersion,
    #[error(
        "the previous configuration, version {0}, did not pass its trial; name the version that you want"
    )]
    FailedTrial(Version),
    #[error(
        "the change on trial is reverted, but these resources are enabled and not running: {0}"
    )]
    Down(String),
    #[error("the revert is not complete, and the DC goes on with it: {0}")]
    Reverting(String),
}

impl From<cluster_policy::Error> for Error {
    fn from(error: cluster_policy::Error) -> Error {
        Error::Command(error.into())
    }
}

fn target(text: &str) -> Result<Target, InvalidTarget> {
    match text {
        "previous" => Ok(Target::Previous),
        _ => text.parse().map(Target::Version).map_err(InvalidTarget),
    }
}

/// Reads the versions in a node's CIB directory, and the errors of damaged files. The CIB manager owns that format.
pub type ReadVersions<E> = fn(&Path) -> io::Result<(Vec<Document>, Vec<E>)>;

/// Lists earlier configurations, applies one, or undoes an unfinished change.
pub fn rollback(arguments: &RollbackArguments, read: ReadVersions<impl Display>) -> ExitCode {
    if arguments.target.is_none() && !arguments.unfinished {
        let list = || -> Result<ExitCode, Error> {
            let history = arguments.history(&connect(&Native)?.1, read)?;
            match arguments.commit.change.json {
                true => print_json(&history)?,
                false => print_list(&history),
            }
            Ok(ExitCode::SUCCESS)
        };
        return finish(&Native, "rollback", list());
    }
    arguments.commit.change.run(command_name!("rollback"), |out| {
        let (source, current) = connect(&Native)?;
        let trial = current.root().child("configuration").and_then(trial::deadline);
        let result = match arguments.target {
            Some(target) => arguments.restore(&arguments.history(&current, read)?, target, out),
            None if trial.is_some() => arguments.end_trial(source, out),
            None => undo(source, &current, out),
        };
        result.map_err(|error| match error {
            Error::Command(error) => apply::failure(error),
            error => error.into(),
        })
    })
}

impl RollbackArguments {
    fn end_trial(&self, mut source: Box<dyn Connection>, out: &mut Output) -> Result<(), Error> {
        if !source.is_live() {
            return Err(CommandError::TrialOnFile.into());
        } else if !out.change() {
            out.result("The DC would revert the change on trial.");
            return Ok(());
        }
        let Some(applied) =
            cluster_policy::abort_trial(&mut *source, crate::source::now().offset())?
        else {
            return Err(cluster_policy::Error::Outdated.into());
        };
        let started = std::time::Instant::now();
        let is_late = || started.elapsed() >= self.commit.timeout;
        let report = applied.report(&mut *source, self.commit.timeout, &is_late)?;
        match (report.outcome, report.unannounced) {
            (Outcome::Reverted(cause) | Outcome::TimedOut(cause), _) if !report.is_idle => {
                Err(Error::Reverting(cause))
            }
            (Outcome::Reverted(_), None) if report.down.is_empty() => {
                out.result(
                    "The change on trial is reverted, and all managed, enabled resources are running."
                );
                Ok(())
            }
            (Outcome::Reverted(_), None) => Err(Error::Down(text::listed(&report.down))),
            (outcome, events) => {
                events.inspect(|events| eprintln!("note: {events}"));
                Err(CommandError::Outcome { outcome, program: program::name() }.into())
            }
        }
    }

    fn history(
        &self,
        current: &Document,
        read: ReadVersions<impl Display>,
    ) -> Result<History, Error> {
        let path = directories::existing(&self.state, "cib");
        let (saved, damaged) = read(&path).map_err(|error| Error::History { path, error })?;
        let mut history = History::new(current, saved)?;
        history.notes.extend(damaged.iter().map(|error| format!("skipped {error}")));
        history.notes.iter().for_each(|note| eprintln!("note: {note}"));
        Ok(history)
    }

    fn restore(&self, history: &History, target: Target, out: &mut Output) -> Result<(), Error> {
        let revision = match target {
            Target::Previous => history.previous()?,
            Target::Version(version) => history.find(version),
        };
        let revision = revision.ok_or(Error::NoSuchVersion)?;
        let name = format!("version {}", revision.version);
        if revision.only_on_trial && matches!(target, Target::Previous) {
            return Err(Error::FailedTrial(revision.version));
        }
        let mut policy = history.policy(revision).map_err(|error| about(name.as_ref(), error))?;
        for (code, subject) in &self.checks.suppress {
            policy = policy.suppress(code, subject);
        }
        let [_, time, user, client, node, _] = row(revision);
        out.line(format!("Rollback to {name} of {time}, by {user} via {client} on {node}.\n"));
        let input = PolicyArguments { file: name.into(), checks: self.checks.clone() };
        let resume = repeated(revision);
        Ok(apply::run(&Native, &policy, &input, OnConflict::Keep, &self.commit, &resume, out)?)
    }
}

/// This command line with a version in place of `previous`, whose meaning changes.
fn repeated(revision: &Revision) -> Vec<String> {
    let words = std::env::args_os().skip(1).map(|word| match word.to_string_lossy() {
        word if word == "previous" => revision.last_version.to_string(),
        word => word.into_owned(),
    });
    [program::name().to_owned()].into_iter().chain(words).collect()
}

fn undo(
    mut source: Box<dyn Connection>,
    current: &Document,
    out: &mut Output,
) -> Result<(), Error> {
    let mut resources = Stage::read(current).map(|stage| stage.resources).unwrap_or_default();
    if Stage::read(current).is_some() && out.change() {
        resources = cluster_policy::undo_stop_stage(&mut *source)?;
        source.save().map_err(|error| CommandError::Io("save the CIB", error))?;
    }
    out.result(match text::listed(&resources) {
        names if names.is_empty() => "No change is unfinished.".to_owned(),
        names if out.is_dry_run() => {
            format!("Undoing the unfinished change would let {names} start again.")
        }
        names => format!("The unfinished change is undone, so {names} can start again."),
    });
    Ok(())
}

fn row(revision: &Revision) -> [String; 6] {
    let Revision { version, time, user, client, node, changes, .. } = revision;
    let mut summary = Vec::from_iter(changes.iter().take(MOST_CHANGES).map(|it| match it.kind {
        DifferenceKind::Added => format!("+ {}", it.key),
        DifferenceKind::Removed => format!("- {}", it.key),
        _ => format!("~ {}", it.key),
    }));
    match changes.len() {
        0 => summary.push("(oldest retained)".to_owned()),
        1..=MOST_CHANGES => {}
        count => summary.push(format!("and {} more", count - MOST_CHANGES)),
    }
    summary.extend(revision.only_on_trial.then(|| "(only on trial)".to_owned()));
    // Clients choose their own names.
    [&Some(version.to_string()), time, user, client, node, &Some(summary.join(", "))]
        .map(|cell| cell.as_deref().unwrap_or("-").replace(char::is_control, "?"))
}

fn print_list(history: &History) {
    let heading = ["VERSION", "TIME (UTC)", "USER", "CLIENT", "NODE", "CHANGES"].map(str::to_owned);
    let mut rows = Vec::from_iter([heading].into_iter().chain(history.revisions.iter().map(row)));
    rows[1][0].push_str(" (current)");
    let widths: [usize; 6] =
        std::array::from_fn(|column| rows.iter().map(|row| row[column].len()).max().unwrap_or(0));
    for row in &rows {
        let cells = row
            .iter()
            .zip(widths)
            .map(|(cell, width)| cell.clone() + &" ".repeat(width + 2 - cell.len()));
        println!("{}", String::from_iter(cells).trim_end());
    }
}
