//! Splits a line into words, as a shell or crmsh does.
//!
//! The crates for shell words do not tell whether a `;` or `$` was quoted, and take crmsh's `#uname` for a comment.

use std::borrow::Cow;
use std::collections::HashMap;

use winnow::combinator::{alt, delimited, eof, opt, peek, preceded, repeat};
use winnow::prelude::*;
use winnow::token::{one_of, rest, take, take_till, take_while};

use super::{MAX_TEXT, Result, is_among};

const MAX_WORDS: usize = 20_000;

#[derive(Clone, Copy)]
enum Token<'t> {
    /// Also a comment.
    Space,
    Bare(&'t str),
    Quoted(&'t str),
    Variable {
        name: &'t str,
        is_quoted: bool,
    },
    /// Any other expansion, such as `$(hostname)`.
    Expansion,
    Operator(&'t str),
}

type Parsed<T> = winnow::Result<T, winnow::error::EmptyError>;

fn name<'t>(input: &mut &'t str) -> Parsed<&'t str> {
    take_while(1.., |it: char| it.is_ascii_alphanumeric() || it == '_').parse_next(input)
}

fn expansion<'t>(input: &mut &'t str, is_quoted: bool) -> Parsed<Token<'t>> {
    let variable = preceded('$', alt((name, delimited('{', name, '}'))));
    let other =
        alt(("`", "$(", "${", "$@", "$*", "$'")).verify(|it: &str| !is_quoted || it != "$'");
    alt((variable.map(|name| Token::Variable { name, is_quoted }), other.value(Token::Expansion)))
        .parse_next(input)
}

/// A part of the text between double quotes, or of a here-document.
fn interpolated<'t>(input: &mut &'t str, is_shell: bool) -> Parsed<Token<'t>> {
    let escaped = one_of(|it| matches!(it, '"' | '\\') || is_shell && matches!(it, '$' | '`'));
    alt((
        preceded('\\', escaped.take()).map(Token::Quoted),
        (|input: &mut &'t str| expansion(input, true)).verify(|_| is_shell),
        alt((take_till(1.., ['"', '\\', '$', '`']), one_of(['\\', '$', '`']).take()))
            .map(Token::Quoted),
    ))
    .parse_next(input)
}

fn unquoted<'t>(input: &mut &'t str, is_shell: bool) -> Parsed<Token<'t>> {
    let hash = alt((('#', peek(alt((" ", eof)))).void(), '#'.void().verify(|()| is_shell)));
    // Guides write placeholders such as `<address>`.
    let placeholder =
        ('<', name, take_while(0.., |it: char| it.is_alphanumeric() || "-_. ".contains(it)), '>');
    let operator = alt((
        alt(("&&", "||", "<<-", "<<")),
        ("2>", opt(one_of(['>', '&']))).take(),
        alt(("&>", ">>", ">&")),
        one_of([';', '&', '|', '<', '>']).take(),
    ));
    let is_plain = |it: char| !it.is_whitespace() && !"\"'\\$`;&|<>".contains(it);
    alt((
        (take_while(1.., char::is_whitespace), opt((hash, rest))).value(Token::Space),
        delimited('\'', take_till(0.., '\''), '\'').map(Token::Quoted),
        preceded('\\', take(1_usize)).map(Token::Quoted),
        placeholder.take().map(Token::Bare),
        alt((|input: &mut &'t str| expansion(input, false), operator.map(Token::Operator)))
            .verify(|_| is_shell),
        alt((take_while(1.., is_plain), one_of(|it| !matches!(it, '"' | '\'')).take()))
            .map(Token::Bare),
    ))
    .parse_next(input)
}

/// `None` if a quote is not closed.
fn tokens<'t>(mut line: &'t str, is_shell: bool) -> Option<Vec<Token<'t>>> {
    let mut all = Vec::new();
    while !line.is_empty() {
        if line.starts_with('"') {
            let parts = repeat(0.., |input: &mut &'t str| interpolated(input, is_shell));
            let parts: Vec<_> = delimited('"', parts, '"').parse_next(&mut line).ok()?;
            all.extend([Token::Quoted("")].into_iter().chain(parts));
        } else {
            all.push(unquoted(&mut line, is_shell).ok()?);
        }
    }
    Some(all)
}

pub fn has_open_quote(line: &str) -> bool {
    line.contains(['"', '\'']) && tokens(line, true).is_none()
}

#[derive(Default)]
pub struct Command {
    pub words: Vec<String>,
    /// It follows `|` or `||`, or reads a file.
    pub has_condition_or_input: bool,
}

/// The program without its directory, and its arguments.
pub fn program(words: &[String]) -> Option<(&str, &[String])> {
    let has_sudo = words.first()? == "sudo";
    let at = words.iter().position(|it| !has_sudo || !is_among(it, "sudo -E -i -n -H"))?;
    Some((words[at].rsplit('/').next()?, &words[at + 1..]))
}

/// The words of one of crmsh's statements.
pub fn words(line: &str) -> Result<Vec<String>> {
    Ok(Shell::default().commands(line, false)?.pop().unwrap_or_default().words)
}

#[derive(Default)]
pub struct Shell {
    variables: HashMap<String, String>,
    /// The line of the current command, if an earlier one has changed the configuration.
    pub line_after_change: Option<u32>,
    /// The variables that were set in such a line, and have not been used.
    unused: HashMap<String, u32>,
    /// Bytes that have replaced variables.
    expanded: usize,
    /// The line that ends it, and whether variables are replaced in it.
    here_document: Option<(String, bool)>,
}

impl Shell {
    /// The commands of a line, without redirections. Those that only set variables take effect here.
    pub fn split(&mut self, line: &str) -> Result<Vec<Command>> {
        self.commands(line, true)
    }

    /// A line of `name=value` that is rather the wrapped end of the command before it.
    pub fn stray_assignment(&self) -> Option<u32> {
        self.unused.values().min().copied()
    }

    pub fn is_in_here_document(&self) -> bool {
        self.here_document.is_some()
    }

    pub fn ends_here_document(&mut self, line: &str) -> bool {
        self.here_document.take_if(|(end, _)| end == line).is_some()
    }

    pub fn expand_here_document<'t>(&mut self, mut line: &'t str) -> Result<Cow<'t, str>> {
        if !self.here_document.as_ref().is_some_and(|(_, expands)| *expands) {
            return Ok(line.into());
        }
        let mut text = String::new();
        let part = |input: &mut &'t str| interpolated(input, true);
        while let Ok(token) =
            alt((alt(("\\\"", "\"")).map(Token::Quoted), part)).parse_next(&mut line)
        {
            text.push_str(self.text(token)?);
        }
        Ok(text.into())
    }

    fn text<'s>(&'s mut self, token: Token<'s>) -> Result<&'s str> {
        match token {
            Token::Variable { name, .. } => {
                // The name is not quoted, because it may be a part of a password.
                let unset = "a variable has no value; set it in an earlier line, or put the `$` in single quotes";
                let value = self.variables.get(name).ok_or(unset)?;
                self.unused.remove(name);
                self.expanded += value.len();
                let too_large = || format!("the values of variables exceed {} MiB", MAX_TEXT >> 20);
                (self.expanded <= MAX_TEXT).then_some(value.as_str()).ok_or_else(too_large)
            }
            Token::Expansion => Err(
                "nothing is executed, and only `$NAME` and `${NAME}` are replaced; write the value"
                    .into(),
            ),
            Token::Bare(text)
                if text.contains(['“', '”', '‘', '’', '„']) || text.starts_with(['–', '—']) =>
            {
                Err("this has a typographic quote or dash; replace it with `\"`, `'` or `-`".into())
            }
            Token::Bare(text)
                if text
                    .split_once('{')
                    .and_then(|it| it.1.split_once('}'))
                    .is_some_and(|it| it.0.contains(',') || it.0.contains("..")) =>
            {
                Err("braces are not expanded; write each word, or put them in quotes".into())
            }
            Token::Bare(text) | Token::Quoted(text) | Token::Operator(text) => Ok(text),
            Token::Space => Ok(""),
        }
    }

    fn commands(&mut self, line: &str, is_shell: bool) -> Result<Vec<Command>> {
        let (mut all, mut command) = (Vec::new(), Command::default());
        // `redirection` is the operator that takes the next word.
        let (mut word, mut is_quoted, mut redirection) = (None::<String>, false, None);
        for token in tokens(line, is_shell)
            .ok_or("a quote is not closed")?
            .into_iter()
            .chain([Token::Operator(";")])
        {
            if !matches!(token, Token::Space | Token::Operator(_)) {
                let is_value = command.words.iter().all(|it| it == "export")
                    && word.as_ref().is_some_and(|it| it.contains('='));
                let text = self.text(token)?;
                if matches!(token, Token::Variable { is_quoted: false, .. }) && !is_value {
                    for (index, part) in text.split(char::is_whitespace).enumerate() {
                        command.words.extend(word.take_if(|_| index > 0));
                        if !part.is_empty() {
                            word.get_or_insert_default().push_str(part);
                        }
                    }
                } else {
                    word.get_or_insert_default().push_str(text);
                }
                is_quoted |= matches!(token, Token::Quoted(_));
                continue;
            }
            if let Some(word) = word.take() {
                match redirection.take() {
                    Some("<<" | "<<-") => self.here_document = Some((word, !is_quoted)),
                    Some(operator) => command.has_condition_or_input |= operator == "<",
                    None => command.words.push(word),
                }
            }
            is_quoted = false;
            if command.words.len() > MAX_WORDS {
                return Err(format!("the command has more than {MAX_WORDS} words"));
            }
            match token {
                Token::Operator(operator @ (";" | "&" | "&&" | "|" | "||")) => {
                    let next = Command {
                        words: Vec::new(),
                        has_condition_or_input: operator.starts_with('|'),
                    };
                    let done = std::mem::replace(&mut command, next);
                    if !is_shell || !self.assign(&done.words) {
                        all.push(done);
                    }
                }
                Token::Operator(operator) => redirection = Some(operator),
                _ => {}
            }
        }
        Ok(all)
    }

    /// Whether the words only set variables.
    fn assign(&mut self, words: &[String]) -> bool {
        let is_name = |text: &str| name.parse(text).is_ok();
        let pairs = words
            .iter()
            .skip_while(|it| *it == "export")
            .map(|it| it.split_once('=').filter(|(it, _)| is_name(it)));
        let Some(pairs) = pairs.collect::<Option<Vec<_>>>() else { return false };
        let line = self.line_after_change.filter(|_| pairs.len() == words.len());
        self.unused.extend(
            line.iter().flat_map(|line| pairs.iter().map(|(name, _)| (name.to_string(), *line))),
        );
        self.variables
            .extend(pairs.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
        true
    }
}
