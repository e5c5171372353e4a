//! The options and the output that `resource`, `node` and `maintenance` share.

use std::io::{Write, stderr, stdout};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use cluster_admin::pipeline::{Error, Event, Events, Options, Outcome};
use cluster_client::{ErrorKind, Place};
use cluster_configuration::directories::local_state;
use cluster_configuration::program;
use cluster_infrastructure::Environment;
use serde_json::json;
use understudy_policy::interrupt;
use understudy_policy::interrupt::Interrupt;
use understudy_policy::policy::text;

use crate::arguments::duration;
use crate::source;

#[derive(Debug, Args)]
pub(crate) struct Common {
    /// Only show what would start, stop and move
    #[arg(long)]
    dry_run: bool,
    /// How long to wait for the result
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "10m")]
    timeout: Duration,
    /// Print one JSON document at the end, also after a failure
    #[arg(long)]
    json: bool,
}

impl Common {
    /// Runs an operation, which must be confirmed if there is a `question`. Failed writes are ignored, so that a closed
    /// pipe does not end it halfway.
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
            dry_run: self.dry_run,
            timeout: self.timeout,
            confirm: &confirm,
            is_cancelled: &|| interrupt.has_arrived(),
        };
        let (mut forecast, mut notes) = (json!(null), Vec::new());
        let mut join = None;
        let mut report = |event: Event<'_>| {
            let text = match event {
                Event::Forecast(new) if forecast == json!(new) => return,
                Event::Forecast(new) => {
                    forecast = json!(new);
                    text::effects(new)
                }
                Event::Note(note) => {
                    notes.push(note.clone());
                    format!("note: {note}\n")
                }
                Event::Join(command) => {
                    join = Some(command.to_owned());
                    format!("Run this on the new host:\n\n    {command}\n\n")
                }
                Event::Observed(change) => format!("{change}\n"),
                Event::Waiting(outstanding) => format!("waiting for {outstanding}\n"),
            };
            if !self.json {
                let _ = stdout().write_all(text.as_bytes());
            } else if question.is_some() && !self.dry_run || join.is_some() {
                let _ = stderr().write_all(text.as_bytes());
            }
        };
        let (outcome, message) =
            if source::file().is_some() || source::require_local(program::name()).is_err() {
                (
                    "refused",
                    "this command acts on the local cluster, but a CIB_ variable names another CIB"
                        .to_owned(),
                )
            } else {
                match operation(&options, &mut report) {
                    Ok(Outcome::DryRun) => ("dry_run", "Nothing was changed".to_owned()),
                    Ok(Outcome::Reached(state)) => ("reached", state),
                    Err(error) => (outcome_of(&error), error.to_string()),
                }
            };
        let has_succeeded = matches!(outcome, "reached" | "dry_run");
        if self.json {
            let mut document = json!({ "outcome": outcome, "message": message, "forecast": forecast, "notes": notes });
            if let Some(command) = join {
                document["join"] = json!(command);
            }
            let _ = writeln!(stdout(), "{document:#}");
        } else if has_succeeded {
            let _ = writeln!(stdout(), "{message}.");
        }
        if has_succeeded {
            return ExitCode::SUCCESS;
        }
        let _ = writeln!(stderr(), "{} {command}: {message}", program::name());
        ExitCode::FAILURE
    }
}

fn outcome_of(error: &Error) -> &'static str {
    match (error, error.cause()) {
        (_, Error::Interrupted) => "interrupted",
        (_, Error::TimedOut(_)) => "timed_out",
        (Error::Pinned { .. }, _) => "pinned",
        (Error::Client(error), _) if error.kind() == ErrorKind::PermissionDenied => "refused",
        (Error::InEffect(_) | Error::Undone { .. } | Error::NotUndone { .. }, _)
        | (_, Error::Failed { .. } | Error::Client(_) | Error::Policy(_) | Error::Control(_)) => {
            "failed"
        }
        (Error::Step { is_refused: false, .. }, _) => "failed",
        _ => "refused",
    }
}
