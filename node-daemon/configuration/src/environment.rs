//! The environment variables of a node: those of this process, or those that systemd would pass to it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use crate::findings::Findings;

/// The files with Pacemaker's settings that the units name with `EnvironmentFile=`. A later one overrides.
const FILES: [&str; 2] = ["/etc/sysconfig/pacemaker", "/etc/default/pacemaker"];
/// The largest such file, in bytes.
const MAX_FILE: u64 = 1 << 20;

/// Variables and their values.
#[derive(Debug, Clone, Default)]
pub struct Environment {
    variables: BTreeMap<String, String>,
    /// Files and lines that systemd would skip.
    skipped: Vec<String>,
}

impl Environment {
    /// The variables of this process.
    pub fn of_process() -> Environment {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        std::env::vars_os().map(|(name, value)| (text(name), text(value))).collect()
    }

    /// The variables of a node that systemd starts, overridden by those of this process.
    pub fn of_unit() -> Environment {
        let mut environment = Environment::of_files(&FILES);
        environment.variables.extend(Environment::of_process().variables);
        environment
    }

    /// The variables in files of systemd's `EnvironmentFile=` format. A missing file sets none.
    pub fn of_files(paths: &[impl AsRef<Path>]) -> Environment {
        let mut environment = Environment::default();
        for path in paths.iter().map(AsRef::as_ref) {
            match read(path) {
                Ok(text) => environment.parse(&path.display().to_string(), &text),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => environment.skipped.push(format!("{}: {error}", path.display())),
            }
        }
        environment
    }

    /// The value of a variable. An empty one counts as unset.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The names and values of the variables that are not empty.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.variables.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        all.filter(|(_, value)| !value.is_empty())
    }

    /// Warns about the files and lines that have no effect.
    pub fn check_files(&self, findings: &mut Findings) {
        self.skipped.iter().for_each(|skipped| findings.warning(skipped));
    }

    fn parse(&mut self, file: &str, text: &str) {
        let mut rest = text;
        loop {
            rest = rest.trim_start_matches([' ', '\t', '\r', '\n']);
            if rest.is_empty() {
                return;
            }
            let end = rest.find(['\r', '\n']).unwrap_or(rest.len());
            let line = &rest[..end];
            if line.starts_with(['#', ';']) {
                rest = &rest[end..];
                continue;
            }
            let Some((name, _)) = line.split_once('=') else {
                rest = &rest[end..];
                continue;
            };
            let (value, after) = value(&rest[name.len() + 1..]);
            let name = name.trim_end();
            if name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
                self.variables.insert(name.to_owned(), value);
            } else {
                self.skipped.push(format!(
                    "{file}: systemd ignores the line that sets {name:?}: write NAME=VALUE, without \
                     `export` or a byte order mark"
                ));
            }
            rest = after;
        }
    }
}

impl<S: Into<String>> FromIterator<(S, S)> for Environment {
    fn from_iter<I: IntoIterator<Item = (S, S)>>(variables: I) -> Environment {
        let variables = variables.into_iter().map(|(name, value)| (name.into(), value.into()));
        Environment { variables: variables.collect(), skipped: Vec::new() }
    }
}

fn read(path: &Path) -> io::Result<String> {
    // A FIFO would block the open.
    let file = File::options().read(true).custom_flags(nix::libc::O_NONBLOCK).open(path)?;
    let mut bytes = Vec::new();
    if file.take(MAX_FILE + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE {
        return Err(io::Error::other("the file is larger than 1 MiB"));
    }
    String::from_utf8(bytes).map_err(|_| io::Error::other("the file is not UTF-8 text"))
}

/// Splits a value from the text that follows it. As in systemd, quotes count only at the start of the value or
/// after a closing quote, and `#` within a line starts no comment.
fn value(text: &str) -> (String, &str) {
    let mut value = String::new();
    let mut chars = text.chars();
    loop {
        chars = chars.as_str().trim_start_matches([' ', '\t']).chars();
        let Some(quote @ ('"' | '\'')) = chars.clone().next() else { break };
        chars.next();
        while let Some(c) = chars.next().filter(|c| *c != quote) {
            match (c, quote) {
                ('\\', '"') => match chars.next() {
                    Some(escaped @ ('"' | '\\' | '`' | '$')) => value.push(escaped),
                    Some('\n') | None => {}
                    Some(other) => value.extend(['\\', other]),
                },
                _ => value.push(c),
            }
        }
    }
    let mut unquoted = String::new();
    while let Some(c) = chars.next().filter(|c| !matches!(c, '\r' | '\n')) {
        match c {
            '\\' => unquoted.extend(chars.next().filter(|c| *c != '\n')),
            _ => unquoted.push(c),
        }
    }
    (value + unquoted.trim_end(), chars.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Environment {
        let mut environment = Environment::default();
        environment.parse("file", text);
        environment
    }

    #[test]
    fn values_are_read_as_systemd_reads_them() {
        let cases = [
            ("A=1", Some("1")),
            ("  A = 1  \r\nB=2\r\n", Some("1")),
            ("A=1\nA=2", Some("2")),
            ("A=\"a \\\"b\\\"\"", Some("a \"b\"")),
            ("A='a\nb' \"c\"", Some("a\nbc")),
            ("A=a\\\nb", Some("ab")),
            ("A=yes # why", Some("yes # why")),
            ("# A=1\n; A=2\nA\n", None),
            ("A=\nB=1", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse(text).get("A"), expected, "{text:?}");
        }
    }

    #[test]
    fn what_systemd_would_skip_is_reported() {
        for text in ["export A=1", "\u{feff}A=1"] {
            let environment = parse(text);
            assert_eq!((environment.get("A"), environment.skipped.len()), (None, 1), "{text:?}");
        }
        let endless = Environment::of_files(&["/dev/zero", "/no/such/file"]);
        assert_eq!(endless.skipped, ["/dev/zero: the file is larger than 1 MiB"]);
    }
}
