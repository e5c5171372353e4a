//! The options and the output of every command that changes something.

use std::fmt::Display;
use std::io::Write;
use std::process::ExitCode;

use anstream::{stderr, stdout};
use clap::Args;
use serde::Serialize;
use serde_json::{Map, Value, json};

// A doc comment would become the description of the commands that include it.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct ChangeArguments {
    /// Show what would happen, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Print one JSON document with `outcome`, `changed` and `message`, also after a failure
    #[arg(long)]
    pub json: bool,
}

/// What a command reports while it runs. Failed writes are ignored, so that a closed pipe does not end it halfway.
pub struct Output {
    arguments: ChangeArguments,
    has_changed: bool,
    message: String,
    fields: Map<String, Value>,
}

/// How a command has failed, as the `outcome` of its JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Nothing was changed.
    Refused,
    Failed,
    TimedOut,
    Interrupted,
    Pinned,
}

pub struct Failure {
    pub message: String,
    /// By default, [`Kind::Refused`] before [`Output::change`] and [`Kind::Failed`] after it.
    pub kind: Option<Kind>,
    /// The exit status.
    pub status: u8,
}

impl<E: Display> From<E> for Failure {
    fn from(error: E) -> Failure {
        Failure { message: error.to_string(), kind: None, status: 1 }
    }
}

impl Failure {
    pub fn new(kind: Kind, error: impl Display) -> Failure {
        Failure { kind: Some(kind), ..error.into() }
    }
}

impl Output {
    pub fn is_dry_run(&self) -> bool {
        self.arguments.dry_run
    }

    pub fn is_json(&self) -> bool {
        self.arguments.json
    }

    /// Records that the command has something to change. Returns whether to do it, which a dry run must not.
    pub fn change(&mut self) -> bool {
        self.has_changed = true;
        !self.arguments.dry_run
    }

    /// Prints a line. With `--json`, it goes to standard error.
    pub fn line(&self, text: impl Display) {
        let line = format!("{text}\n");
        let _ = match self.arguments.json {
            true => stderr().write_all(line.as_bytes()),
            false => stdout().write_all(line.as_bytes()),
        };
    }

    /// Prints a line, or makes it the `message` of the JSON.
    pub fn result(&mut self, text: impl Display) {
        match self.arguments.json {
            true => self.message = text.to_string(),
            false => self.line(text),
        }
    }

    /// Adds a field to the JSON.
    pub fn set(&mut self, name: &str, value: impl Serialize) {
        self.fields.insert(name.to_owned(), json!(value));
    }
}

impl ChangeArguments {
    /// Runs a command, such as `understudy node online`, and reports its outcome.
    pub fn run(
        self,
        command: &str,
        work: impl FnOnce(&mut Output) -> Result<(), Failure>,
    ) -> ExitCode {
        let (message, fields) = Default::default();
        let mut out = Output { arguments: self, has_changed: false, message, fields };
        let (outcome, status) = match work(&mut out) {
            Ok(()) => (json!(if self.dry_run { "dry_run" } else { "reached" }), 0),
            Err(Failure { message, kind, status }) => {
                let _ = writeln!(stderr(), "{command}: {message}");
                out.has_changed &= !self.dry_run && kind != Some(Kind::Refused);
                out.message = message;
                let usual = if out.has_changed { Kind::Failed } else { Kind::Refused };
                (json!(kind.unwrap_or(usual)), status)
            }
        };
        if self.json {
            out.set("outcome", outcome);
            out.set("changed", out.has_changed);
            out.set("message", out.message.trim().trim_end_matches('.').to_owned());
            let _ = writeln!(stdout(), "{:#}", Value::Object(out.fields));
        }
        ExitCode::from(status)
    }
}
