//! The parts of manual pages that `clap` does not know: exit statuses, files and examples. The generated reference
//! has them too.

mod entries;
mod tasks;

use std::io;

use clap::Command;
use clap::builder::{Resettable, StyledStr};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, bold, roman};
use cluster_configuration::program::{BINARY, LINK};

pub use self::tasks::TASKS;

/// Two columns.
pub type Rows = Vec<(String, String)>;

/// The closing sections of one page.
#[derive(Debug, Clone)]
pub struct Sections {
    /// Each status with its meaning.
    pub exit_statuses: Rows,
    /// Each path with its content.
    pub files: Rows,
    /// Each purpose with its command line.
    pub examples: Rows,
}

impl Sections {
    /// For the command that is typed as `words`, such as `understudy ring status` or `crm_mon`.
    pub fn of(words: &[&str], command: &Command) -> Sections {
        let program = words.first().copied().filter(|name| [BINARY, LINK].contains(name));
        let entry = match program {
            Some(_) => entries::of_subcommand(words.get(1).copied().unwrap_or_default()),
            None => entries::of_tool(words.first().copied().unwrap_or_default()),
        };
        let rows = |rows: &[(&str, &str)]| -> Rows {
            rows.iter().map(|(left, right)| ((*left).to_owned(), (*right).to_owned())).collect()
        };
        let mut examples = rows(entry.examples);
        examples.extend(examples_in_help(command));
        if let Some(program) = program {
            for (_, line) in examples.iter_mut().filter(|(_, line)| !line.contains(program)) {
                *line = format!("{program} {line}");
            }
        }
        let own = |(_, line): &(String, String)| line.contains(&words.join(" "));
        if examples.iter().any(own) {
            examples.retain(own);
        }
        Sections { exit_statuses: rows(entry.exit_statuses), files: rows(entry.files), examples }
    }
}

/// A help text may end with `Examples:`, followed by purposes and, indented further, their command lines.
fn examples_in_help(command: &Command) -> Rows {
    let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let (mut purpose, mut rows) = ("", Rows::new());
    for line in help.strip_prefix("Examples:").unwrap_or_default().lines() {
        match line.strip_prefix("      ") {
            Some(typed) => rows.push((purpose.to_owned(), typed.to_owned())),
            None => purpose = line.trim().trim_end_matches(':'),
        }
    }
    rows
}

/// The command line of this binary under one of its names.
pub fn named(command: Command, name: &'static str) -> Command {
    let command = if command.has_subcommands() { tasks::grouped(command) } else { command };
    if name == BINARY { command } else { replace_name(command, name).name(name) }
}

fn replace_name(command: Command, name: &'static str) -> Command {
    let replace = |text: Option<&StyledStr>| -> Resettable<StyledStr> {
        text.map(|text| text.to_string().replace(BINARY, name).into()).into()
    };
    let (about, after) = (replace(command.get_about()), replace(command.get_after_help()));
    let command = command.about(about).after_help(after).mut_args(|argument| {
        let help = replace(argument.get_help());
        argument.help(help)
    });
    command.mut_subcommands(|subcommand| replace_name(subcommand, name))
}

/// The manual page of a built command that is installed as `name`, or is a subcommand of it.
pub(crate) fn page(name: &str, command: &Command, source: &'static str) -> io::Result<Vec<u8>> {
    let words: Vec<&str> = command.get_bin_name().unwrap_or(name).split(' ').collect();
    let sections = Sections::of(&words, command);
    let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let mut command = command.clone();
    if help.starts_with("Examples:") || help.starts_with("Exit status:") {
        command = command.after_help(Resettable::Reset);
    }
    let mut text = Vec::new();
    Man::new(command).section("8").source(source).render(&mut text)?;
    let mut roff = Roff::new();
    for (title, rows) in [("EXIT STATUS", &sections.exit_statuses), ("FILES", &sections.files)] {
        roff.control("SH", [title]);
        for (term, meaning) in rows {
            roff.control("TP", []).text([bold(term)]).text([roman(meaning)]);
        }
    }
    roff.control("SH", ["EXAMPLES"]);
    for (purpose, line) in &sections.examples {
        roff.control("TP", []).text([roman(purpose)]).text([bold(line)]);
    }
    roff.to_writer(&mut text)?;
    Ok(text)
}
