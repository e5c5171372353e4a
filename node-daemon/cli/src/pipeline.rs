//! The options and the output of the commands that forecast a change of the CIB, and wait for its result.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use cluster_admin::pipeline::{Error, Event, Events, Options, Outcome};
use cluster_client::{ErrorKind, Place};
use cluster_configuration::directories::local_state;
use cluster_configuration::program;
use cluster_infrastructure::Environment;
use serde_json::json;
use understudy_policy::change::{ChangeArguments, Failure, Kind, Output};
use understudy_policy::interrupt;
use understudy_policy::interrupt::Interrupt;
use understudy_policy::policy::text;

use crate::arguments::duration;
use crate::source;

#[derive(Debug, Args)]
pub(crate) struct Common {
    #[command(flatten)]
    change: ChangeArguments,
    /// How long to wait for the result
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "10m")]
    timeout: Duration,
}

impl Common {
    /// Runs an operation, which must be confirmed if there is a `question`.
    pub fn run(
        &self,
        command: &str,
        question: Option<String>,
        operation: impl FnOnce(&Options<'_>, Events<'_>) -> Result<Outcome, Error>,
    ) -> ExitCode {
        let interrupt = Interrupt::default();
        // Ctrl-C at the question ends the process.
        if question.is_none() {
            interrupt.catch();
        }
        let confirm = || {
            let is_confirmed = question.as_deref().is_none_or(interrupt::confirm);
            interrupt.catch();
            is_confirmed
        };
        let options = Options {
            place: Place::from_environment(),
            environment: Environment::of(cluster_client::store::votes_of_node(&local_state())),
            dry_run: self.change.dry_run,
            timeout: self.timeout,
            confirm: &confirm,
            is_cancelled: &|| interrupt.has_arrived(),
        };
        self.change.run(&format!("{} {command}", program::name()), |out| {
            let is_shown = !out.is_json() || question.is_some() && !out.is_dry_run();
            let mut progress = Progress { forecast: json!(null), notes: Vec::new(), is_shown };
            let result = if source::file().is_some()
                || source::require_local(program::name()).is_err()
            {
                Err("this command acts on the local cluster, but a CIB_ variable names another CIB"
                    .into())
            } else {
                operation(&options, &mut |event| progress.report(event, out))
                    .map_err(|error| Failure::new(kind_of(&error), error))
            };
            out.set("forecast", progress.forecast);
            out.set("notes", progress.notes);
            match result? {
                Outcome::DryRun => out.result("Nothing was changed."),
                Outcome::Reached(state) => out.result(format!("{state}.")),
            }
            Ok(())
        })
    }
}

struct Progress {
    forecast: serde_json::Value,
    notes: Vec<String>,
    /// With `--json`, only if the user has to act on it.
    is_shown: bool,
}

impl Progress {
    fn report(&mut self, event: Event<'_>, out: &mut Output) {
        let text = match event {
            Event::Changing => {
                out.change();
                return;
            }
            Event::Forecast(new) if self.forecast == json!(new) => return,
            Event::Forecast(new) => {
                self.forecast = json!(new);
                text::effects(new).trim_end().to_owned()
            }
            Event::Note(note) => format!("note: {}", self.notes.push_mut(note)),
            Event::Join(command) => {
                out.set("join", command);
                self.is_shown = true;
                format!("Run this on the new host:\n\n    {command}\n")
            }
            Event::Observed(change) => change.to_string(),
            Event::Waiting(outstanding) => format!("waiting for {outstanding}"),
        };
        if self.is_shown && !text.is_empty() {
            out.line(text);
        }
    }
}

fn kind_of(error: &Error) -> Kind {
    match (error, error.cause()) {
        (_, Error::Interrupted) => Kind::Interrupted,
        (_, Error::TimedOut(_)) => Kind::TimedOut,
        (Error::Pinned { .. }, _) => Kind::Pinned,
        (Error::Client(error), _) if error.kind() == ErrorKind::PermissionDenied => Kind::Refused,
        (Error::InEffect(_) | Error::Undone { .. } | Error::NotUndone { .. }, _)
        | (_, Error::Failed { .. } | Error::Client(_) | Error::Policy(_) | Error::Control(_))
        | (Error::Step { is_refused: false, .. }, _) => Kind::Failed,
        _ => Kind::Refused,
    }
}
