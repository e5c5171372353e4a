//! Errors, and where in a configuration they are.

use std::fmt;

/// The keys and list indices that lead to a value, such as `resource.web.monitor`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeyPath(pub(super) Vec<Step>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    Key(String),
    Index(usize),
}

impl KeyPath {
    /// Returns this path extended by a table key.
    #[must_use]
    pub fn key(&self, key: &str) -> KeyPath {
        self.then(Step::Key(key.to_owned()))
    }

    /// Returns this path extended by a zero-based list index.
    #[must_use]
    pub fn index(&self, index: usize) -> KeyPath {
        self.then(Step::Index(index))
    }

    pub(super) fn field(&self, name: &str) -> KeyPath {
        self.key(&name.replace('_', "-"))
    }

    fn then(&self, step: Step) -> KeyPath {
        KeyPath(self.0.iter().cloned().chain([step]).collect())
    }

    /// Creates an error for the value at this path.
    pub fn error(&self, message: impl Into<String>) -> Error {
        // It may quote the value.
        let message = cib_text::secret::mask_sentence(&message.into());
        Error { message, path: self.clone(), position: None }
    }
}

impl fmt::Display for KeyPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, step) in self.0.iter().enumerate() {
            match step {
                Step::Key(key) if number == 0 => f.write_str(key)?,
                Step::Key(key) => write!(f, ".{key}")?,
                Step::Index(index) => write!(f, "[{index}]")?,
            }
        }
        Ok(())
    }
}

/// A line and column in a source file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub struct Position {
    /// The line number, starting at 1.
    pub line: usize,
    /// The column in characters, starting at 1.
    pub column: usize,
}

/// Why a configuration cannot be read or converted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub struct Error {
    /// The cause, with the nearest valid name if one is misspelt.
    pub message: String,
    /// The key path of the invalid value; empty if unknown.
    pub path: KeyPath,
    /// The line and column of the error, if the configuration was parsed from text.
    pub position: Option<Position>,
}

impl Error {
    pub(super) fn new(message: impl Into<String>) -> Error {
        KeyPath::default().error(message)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Position { line, column }) = self.position {
            write!(f, "line {line}, column {column}: ")?;
        }
        if !self.path.0.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.message)
    }
}

/// "; did you mean `x`?", or nothing if no candidate is close.
pub(super) fn suggestion<'c>(name: &str, candidates: impl IntoIterator<Item = &'c str>) -> String {
    /// Comparing takes quadratic time.
    const LONGEST: usize = 200;
    let name = name.to_lowercase();
    let distances = candidates
        .into_iter()
        .filter(|candidate| name.len().max(candidate.len()) <= LONGEST)
        .map(|candidate| (strsim::osa_distance(&name, &candidate.to_lowercase()), candidate));
    match distances.min_by_key(|&(distance, _)| distance) {
        Some((distance, nearest)) if distance <= name.len().div_ceil(3) => {
            format!("; did you mean `{nearest}`?")
        }
        _ => String::new(),
    }
}
