//! Finds the commands in a text: separates prompts, drops comments, and joins continued lines.

use std::iter::{Peekable, Zip};
use std::ops::RangeFrom;

use super::{EDITORS, crmsh, is_among, shell};

/// Line breaks within quotes, in one command.
const MAX_QUOTED_BREAKS: usize = 50;

pub struct Line<'t> {
    /// Of its first part, from 1.
    pub number: u32,
    pub prompt: Option<&'t str>,
    pub text: String,
}

pub struct Lines<'t> {
    rest: Peekable<Zip<RangeFrom<u32>, std::str::Lines<'t>>>,
    /// Whether a `#` before a command is root's prompt, or makes it a comment.
    is_hash_a_prompt: bool,
    pub first_comment_like_a_command: Option<u32>,
}

fn first_word(text: &str) -> &str {
    text.split_whitespace().next().unwrap_or_default()
}

fn program(text: &str) -> Option<&str> {
    let words = Vec::from_iter(text.split_whitespace().take(4));
    // Otherwise it is a key in TOML.
    let is_assigned = words.get(1).is_some_and(|it| it.starts_with('='));
    let program = words.into_iter().find(|it| *it != "sudo" && !it.starts_with('-'));
    program?.rsplit('/').next().filter(|_| !is_assigned)
}

/// Whether the text runs `pcs` or `crm`.
pub fn is_command(text: &str) -> bool {
    matches!(program(text), Some("pcs" | "crm"))
}

/// The same anywhere in a line, as after `ssh` or in a loop.
pub fn contains_command(text: &str) -> bool {
    let words = Vec::from_iter(text.split_whitespace());
    let topics = "-f -F configure resource stonith constraint property node cluster";
    is_command(text) || words.windows(2).any(|it| is_command(it[0]) && is_among(it[1], topics))
}

/// A prompt, such as `[root@anna ~]#` or `crm(live)configure#`, and what was typed after it.
pub fn after_prompt(line: &str) -> Option<(&str, &str)> {
    let (prompt, typed) = line.split_at(
        line.find(['#', '$', '%'])
            .into_iter()
            .chain(line.find("> ").filter(|at| line[..*at].contains('@')))
            .min()?
            + 1,
    );
    let words = prompt.split_whitespace().count();
    let is_prompt = !prompt.contains(['=', '"', '\'', '<'])
        && !is_command(line)
        && !crmsh::is_statement(first_word(line))
        && (words == 1
            || words == 2 && !prompt.contains('[')
            || words <= 4 && prompt.contains(['@', '~']));
    let is_separate =
        typed.is_empty() || typed.starts_with(char::is_whitespace) || is_command(typed);
    (is_prompt && is_separate).then(|| (prompt, typed.trim_start()))
}

/// Of a line after `#`. Anything else is a remark.
fn may_change_cluster(typed: &str) -> bool {
    let is_tool =
        |it: &str| it.starts_with("crm_") || is_among(it, "cibadmin stonith_admin attrd_updater");
    contains_command(typed) || program(typed).is_some_and(is_tool)
}

impl<'t> Lines<'t> {
    pub fn new(text: &'t str) -> Lines<'t> {
        let lines = || text.lines().map(str::trim);
        let lists = |line: &str| {
            let typed = line.strip_prefix('#').unwrap_or_default();
            is_command(typed) && typed.split_whitespace().any(|it| it == "show")
                || is_among(first_word(typed), EDITORS)
        };
        let is_script = text.starts_with("#!")
            || lines().any(is_command)
            || lines()
                .take_while(|line| !lists(line))
                .any(|line| crmsh::is_definition(first_word(line)));
        Lines {
            rest: (1..).zip(text.lines()).peekable(),
            is_hash_a_prompt: !is_script,
            first_comment_like_a_command: None,
        }
    }

    pub fn has_commands(mut self) -> bool {
        let mut is_first = true;
        std::iter::from_fn(|| self.next(false)).any(|Line { prompt, text, .. }| {
            // A corosync.conf has sections that begin with `node {`.
            let is_definition =
                program(&text).is_some_and(crmsh::is_definition) && !text.starts_with("node {");
            is_command(&text)
                || text.ends_with("=pcs")
                || prompt.and_then(crmsh::level).is_some()
                || is_definition
                    && (std::mem::take(&mut is_first) || text.starts_with("primitive "))
        })
    }

    /// Output has stray quotes, so a line without a prompt continues at an open quote only if it `is_input`.
    pub fn next(&mut self, is_input: bool) -> Option<Line<'t>> {
        loop {
            let (number, line) = self.rest.next()?;
            let line = line.trim();
            let (prompt, typed) =
                after_prompt(line).map_or((None, line), |(prompt, typed)| (Some(prompt), typed));
            if prompt == Some("#") && !(self.is_hash_a_prompt && may_change_cluster(typed)) {
                if self.is_hash_a_prompt && is_among(first_word(typed), EDITORS) {
                    return Some(Line { number, prompt, text: first_word(typed).to_owned() });
                }
                if is_command(typed) {
                    self.first_comment_like_a_command.get_or_insert(number);
                }
            } else if !typed.is_empty() && !typed.starts_with('#') && !typed.starts_with("```") {
                return Some(Line {
                    number,
                    prompt,
                    text: self.joined(typed, prompt.is_some(), is_input),
                });
            }
        }
    }

    fn joined(&mut self, first: &str, has_prompt: bool, is_input: bool) -> String {
        let (mut text, mut breaks) = (first.to_owned(), 0);
        let has_quotes = (is_input || has_prompt) && first_word(first) != "xml";
        loop {
            if text.ends_with('\\') && !text.ends_with("\\\\") {
                text.pop();
                // Forums double the line breaks, and crmsh prints comments within a statement.
                let is_gap =
                    |(_, it): &(u32, &str)| it.trim().is_empty() || is_remark(it.trim_start());
                let has_gap = std::iter::from_fn(|| self.rest.next_if(is_gap)).count() > 0;
                let is_new = |line: &str| {
                    is_command(line)
                        || after_prompt(line).is_some()
                        || !line.starts_with(char::is_whitespace)
                            && crmsh::is_definition(first_word(line))
                            && first_word(line) != "monitor"
                };
                // A statement may also end with a stray backslash. Only a bundle has the keyword of another within it.
                let is_statement = crmsh::is_definition(first_word(first))
                    && !is_among(first_word(first), "bundle configure");
                if (has_gap || is_statement)
                    && self.rest.peek().is_some_and(|(_, line)| is_new(line))
                {
                    return text;
                }
            } else if has_quotes && breaks < MAX_QUOTED_BREAKS && shell::has_open_quote(&text) {
                breaks += 1;
                text.push('\n');
            } else {
                return text;
            }
            let Some((_, next)) = self.rest.next() else { return text };
            // The shell's prompt for a continued line.
            text.push_str(
                next.trim_start()
                    .strip_prefix('>')
                    .filter(|_| has_prompt)
                    .unwrap_or(next)
                    .trim_end(),
            );
        }
    }
}

/// Unlike `#uname`, which may begin a continued line.
fn is_remark(line: &str) -> bool {
    line.strip_prefix('#')
        .is_some_and(|rest| !rest.starts_with(char::is_alphabetic) && !is_command(rest))
}
