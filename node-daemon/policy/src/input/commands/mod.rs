//! Converts crmsh's text and `pcs` commands to a CIB. Nothing is executed.
//!
//! [`lines`] finds the commands in a script or a terminal's text, and [`shell`] splits them into words. [`crmsh`] and
//! [`pcs`] make the same changes to a [`cib::Cib`] as those tools.

mod cib;
mod crmsh;
mod edits;
mod lines;
mod pcs;
mod rule;
mod shell;
mod words;

use cib_model::Document;

use cib::Cib;
pub(crate) use lines::after_prompt;
use lines::{Line, Lines};
use shell::{Command, Shell};
use words::Words;

/// Bytes of the text, and again of all values that replace variables.
const MAX_TEXT: usize = 16 << 20;

const NOT_CONTINUED: &str =
    "this seems to continue the previous line, which lacks a `\\` at its end";

/// Commands that change no configuration.
const HARMLESS: &str = "set echo printf sleep exit true clear cd ls grep egrep head tail less more wc crm_mon crm_verify";
/// Guides show the content of a file after these.
const EDITORS: &str = "cat vi vim nano";
/// How the tools' messages about a successful change begin.
const MESSAGES: [&str; 13] = [
    "Adding ",
    "Assumed agent name",
    "Attempting to stop",
    "CIB updated",
    "Deleting ",
    "Deprecation Warning:",
    "INFO:",
    "Removing ",
    "Stopping ",
    "Waiting for",
    "WARNING:",
    "Warning:",
    "bye",
];

/// The configuration that a text builds.
pub struct Commands {
    /// Without a status. Each element has the line of the command that created it.
    pub cib: Document,
    pub notes: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("line {0}: {1}")]
    Line(u32, String),
    #[error("the commands are larger than {} MiB", MAX_TEXT >> 20)]
    TooLarge,
}

/// Why a command is not understood. It quotes no value, which may be a secret.
type Result<T = (), E = String> = std::result::Result<T, E>;

#[derive(Clone, Copy, Default, PartialEq)]
enum Effect {
    /// It changes the configuration or nothing, and prints at most a message.
    #[default]
    Done,
    /// It prints something that is no input.
    Shows,
    /// crmsh's statements may follow, which replace earlier ones with their ids.
    Lists,
    /// It reads statements from a file, which the text must have shown.
    Loads,
}

fn is_among(word: &str, list: &str) -> bool {
    list.split_whitespace().any(|it| it == word)
}

/// Whether the text has a command of either tool, or begins with one of crmsh's statements.
pub(crate) fn is_recognised(text: &str) -> bool {
    Lines::new(text).has_commands()
}

/// `None` if no command changes the configuration.
pub(crate) fn convert(text: &str) -> Result<Option<Commands>, Error> {
    if text.len() > MAX_TEXT {
        return Err(Error::TooLarge);
    }
    if let Some((number, _)) = (1..).zip(text.lines()).find(|(_, it)| it.contains(['\0', '\x1b'])) {
        return Err(Error::Line(
            number,
            "remove the control characters, such as a terminal's colour codes".into(),
        ));
    }
    let (mut reader, mut lines) = (Reader::default(), Lines::new(text));
    while let Some(line) = lines.next(!matches!(reader.output, Effect::Shows)) {
        reader.cib.line = line.number;
        reader.shell.line_after_change = (!reader.cib.is_empty()).then_some(line.number);
        reader.read(&line).map_err(|reason| Error::Line(line.number, reason))?;
    }
    if let Some(number) = reader.shell.stray_assignment() {
        return Err(Error::Line(number, NOT_CONTINUED.into()));
    }
    if let Some(number) = lines.first_comment_like_a_command {
        reader.cib.notes.push(format!(
            "line {number} is read as a comment, not as a command after root's prompt"
        ));
    }
    reader.cib.finish()
}

#[derive(Default)]
struct Reader {
    cib: Cib,
    shell: Shell,
    /// Of the last command after a prompt, whose output may follow. `Lists` also holds in a script.
    output: Effect,
    has_prompt: bool,
    /// Whether the last prompt was crmsh's.
    is_in_crmsh: bool,
    has_exited: bool,
    /// Whether there were statements since the last `load`.
    has_statements: bool,
    has_skipped_output: bool,
}

impl Reader {
    fn read(&mut self, line: &Line<'_>) -> Result {
        if self.shell.ends_here_document(&line.text) {
            return Ok(());
        }
        let text = self.shell.expand_here_document(&line.text)?;
        let first = text.split_whitespace().next().unwrap_or_default();
        let level = line.prompt.and_then(crmsh::level);
        let is_statement = crmsh::is_statement(first) && (line.prompt.is_none() || first != "exit");
        let is_input =
            lines::contains_command(&text) || self.is_in_crmsh && crmsh::is_definition(first);
        if line.prompt.is_none() && self.has_prompt && !is_input {
            if self.output == Effect::Shows {
                if !std::mem::replace(&mut self.has_skipped_output, true) {
                    self.cib.note("the output of commands that only show something is not read");
                }
                return Ok(());
            } else if MESSAGES.iter().any(|it| text.starts_with(it)) {
                return Ok(());
            } else if first.eq_ignore_ascii_case("error:") {
                return Err("the previous command has failed; remove it and its output".into());
            }
        }
        self.has_prompt |= line.prompt.is_some();
        self.is_in_crmsh = line.prompt.map_or(self.is_in_crmsh, |_| level.is_some());
        if lines::is_command(&text) && (self.has_exited || self.shell.is_in_here_document()) {
            return Err(
                "this command would not run here, after `exit` or in a here-document".into()
            );
        }
        self.cib.replaces = self.output == Effect::Lists && line.prompt.is_none();
        let effect = if level.is_some() || is_statement || self.shell.is_in_here_document() {
            self.has_statements = true;
            let effect = crmsh::statement(&mut self.cib, level.unwrap_or_default(), &text)?;
            if line.prompt.is_none() {
                return Ok(());
            }
            effect
        } else {
            self.cib.replaces = false;
            let commands = self.shell.split(&text)?;
            let effects: Vec<Effect> =
                commands.iter().map(|it| self.run(it)).collect::<Result<_>>()?;
            effects.into_iter().find(|it| *it != Effect::Done).unwrap_or_default()
        };
        self.output =
            if line.prompt.is_some() || effect == Effect::Lists { effect } else { Effect::Done };
        Ok(())
    }

    fn run(&mut self, command: &Command) -> Result<Effect> {
        let Some((program, arguments)) = shell::program(&command.words) else {
            return Ok(Effect::Done);
        };
        let effect = match program {
            "pcs" | "crm" if command.has_condition_or_input => {
                return Err(format!("{program} cannot be read after `|` or `||`, or with `<`; write the command alone"));
            }
            "pcs" => pcs::run(&mut self.cib, arguments)?,
            "crm" => crmsh::run(&mut self.cib, Words::new(arguments))?,
            "exit" if !command.has_condition_or_input && !self.has_prompt && !self.has_statements => {
                self.has_exited = true;
                Effect::Done
            }
            _ if is_among(program, EDITORS) => Effect::Lists,
            _ if is_among(program, HARMLESS) => Effect::Shows,
            _ if is_among(program, "params meta op operations rule utilization attributes") || program.starts_with("--") => {
                return Err(NOT_CONTINUED.into());
            }
            _ => return Err("this is neither a pcs or crm command nor a statement of crmsh; correct or remove it".into()),
        };
        match effect {
            Effect::Loads if self.shell.is_in_here_document() => Ok(Effect::Lists),
            Effect::Loads if std::mem::take(&mut self.has_statements) => Ok(Effect::Done),
            Effect::Loads => Err(crmsh::NO_FILES.into()),
            effect => Ok(effect),
        }
    }
}

#[cfg(test)]
mod tests;
