//! Reads TOML, and finds the line and column of a value.

use std::borrow::Cow;

use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};

use crate::configuration::error::{Step, suggestion};
use crate::configuration::{Configuration, Error, KeyPath, Position};

/// The most that a request to the CIB manager can carry.
const MAX_BYTES: usize = 32 << 20;

impl Configuration {
    /// Reads and validates the TOML form.
    ///
    /// # Errors
    /// When the text is not TOML or not a valid configuration. The error has a line and a column.
    #[inline] // Moves the large, rarely used deserializer to the caller, which is optimised less than this crate.
    pub fn from_toml(text: &str) -> Result<Configuration, Error> {
        let positions = Positions::new(text)?;
        let mut table = positions.table.clone();
        if table.get_ref().is_empty() {
            return Err(error_at(
                text,
                0,
                "the file is empty; write `nodes = []` for an empty configuration",
            ));
        }
        positions.normalise_table(table.get_mut())?;
        let configuration = Configuration::deserialize(Deserializer::from(table))
            .map_err(|error| syntax_error(positions.text, &error))?;
        configuration.to_cib().map_err(|error| positions.locate(error))?;
        Ok(configuration)
    }

    /// Decodes a file that is UTF-8, or UTF-16 with a byte order mark.
    ///
    /// # Errors
    /// Fails for any other encoding.
    pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
        let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
        match text.find(['\u{fffd}', '\0']).filter(|_| has_errors || text.contains('\0')) {
            Some(offset) => {
                Err(error_at(&text, offset, "the file is not UTF-8; save it in that encoding"))
            }
            None => Ok(text),
        }
    }
}

/// Maps key paths to line and column numbers in a TOML configuration.
#[derive(Debug)]
pub struct Positions<'t> {
    text: &'t str,
    table: Spanned<DeTable<'t>>,
}

impl<'t> Positions<'t> {
    /// Parses `text` and indexes the positions of its values.
    ///
    /// # Errors
    /// Fails if `text` is not valid TOML.
    pub fn new(text: &'t str) -> Result<Positions<'t>, Error> {
        if text.len() > MAX_BYTES {
            return Err(Error::new(format!("the file is larger than {} MiB", MAX_BYTES >> 20)));
        }
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let table = DeTable::parse(text)
            .map_err(|error| with_lookalike(text, syntax_error(text, &error)))?;
        Ok(Positions { text, table })
    }

    /// The position of the value at `path`, or of the nearest enclosing table if the value is absent.
    pub fn of(&self, path: &KeyPath) -> Option<Position> {
        let (mut table, mut list, mut offset) = (Some(self.table.get_ref()), None, None);
        for step in &path.0 {
            let found = match step {
                Step::Key(key) => table
                    .and_then(|table| table.get_key_value(key.as_str()))
                    .map(|(key, value)| (key.span(), value)),
                Step::Index(index) => list
                    .and_then(|list: &[Spanned<DeValue<'_>>]| list.get(*index))
                    .map(|value| (value.span(), value)),
            };
            let Some((span, value)) = found else { continue };
            offset = Some(span.start);
            (table, list) =
                (value.get_ref().as_table(), value.get_ref().as_array().map(|list| &list[..]));
        }
        offset.map(|offset| position(self.text, offset))
    }

    /// Adds the line and column to an error, based on its key path.
    pub fn locate(&self, error: Error) -> Error {
        Error { position: self.of(&error.path), ..error }
    }

    /// Puts the keys in the order of the text, on which the order of resources depends.
    fn normalise_table(&self, table: &mut DeTable<'t>) -> Result<(), Error> {
        let mut entries: Vec<_> = std::mem::take(table).into_iter().collect();
        entries.sort_by_key(|(key, _)| key.span().start);
        entries.iter_mut().try_for_each(|(_, value)| self.normalise(value))?;
        *table = entries.into_iter().collect();
        Ok(())
    }

    /// The CIB stores text, so `1.10` must not become `1.1`, nor `0o755` become `493`.
    fn normalise(&self, value: &mut Spanned<DeValue<'t>>) -> Result<(), Error> {
        let span = value.span();
        let source = self.text.get(span.clone()).unwrap_or_default();
        let text = match value.get_mut() {
            DeValue::Table(table) => return self.normalise_table(table),
            DeValue::Array(list) => {
                return list.iter_mut().try_for_each(|item| self.normalise(item));
            }
            DeValue::Integer(number) if number.radix() != 10 => {
                return Err(error_at(
                    self.text,
                    span.start,
                    "write this number in decimal, or in quotes to pass it on as text",
                ));
            }
            DeValue::Float(_) if matches!(source, "inf" | "+inf") => "INFINITY".into(),
            DeValue::Float(_) if source == "-inf" => "-INFINITY".into(),
            DeValue::Float(_) => source.replace('_', "").into(),
            DeValue::Datetime(_) => source.into(),
            _ => return Ok(()),
        };
        *value.get_mut() = DeValue::String(text);
        Ok(())
    }
}

fn position(text: &str, offset: usize) -> Position {
    let before = text.get(..offset).unwrap_or(text);
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    Position {
        line: before.matches('\n').count() + 1,
        column: before[line_start..].chars().count() + 1,
    }
}

fn error_at(text: &str, offset: usize, message: &str) -> Error {
    Error { position: Some(position(text, offset)), ..Error::new(message) }
}

/// The parser's own rendering quotes the line, which may hold a password.
fn syntax_error(text: &str, error: &toml::de::Error) -> Error {
    let message = error.message().trim_end();
    let message = unknown_key(message).unwrap_or_else(|| message.to_owned());
    let message = message
        .replace("expected i64", "expected an integer")
        .replace("expected u8", "expected 0 to 255");
    error_at(text, error.span().map_or(0, |span| span.start), &message)
}

/// Text that is copied from a web page or a word processor has spaces and quotes that only look like TOML's.
fn with_lookalike(text: &str, mut error: Error) -> Error {
    let line =
        error.position.and_then(|position| text.lines().nth(position.line - 1)).unwrap_or_default();
    let is_lookalike =
        |c: &char| !c.is_ascii() && (c.is_whitespace() || "\u{200b}\u{feff}“”„‘’".contains(*c));
    if let Some(found) = line.chars().find(is_lookalike) {
        error.message += &format!(
            "; this line has U+{:04X} in place of a plain space or quote",
            u32::from(found)
        );
    }
    error
}

/// Serde reports an unknown key and the valid ones only as text, each name in backticks.
fn unknown_key(message: &str) -> Option<String> {
    let rest = message
        .strip_prefix("unknown field `")
        .or_else(|| message.strip_prefix("unknown variant `"))?;
    let (key, expected) = rest.rsplit_once("`, expected ")?;
    let hint = match suggestion(key, expected.split('`').skip(1).step_by(2)) {
        hint if !hint.is_empty() => hint,
        _ if message.starts_with("unknown variant") => {
            format!("; expected {expected}; a name with a dot needs quotes")
        }
        _ => format!("; expected {expected}"),
    };
    Some(format!("unknown key `{key}`{hint}"))
}
