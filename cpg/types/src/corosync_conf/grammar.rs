//! Parses corosync.conf into sections and keys. Each line opens a section, closes a section, sets a key or is a
//! comment.

use super::encoding::decode;
use super::keys::{self, Value, ValueError};
use super::map::{ConfigurationMap, Entry};

const LONGEST_LINE: usize = 510;
const LONGEST_KEY: usize = 255;

/// A syntax error in corosync.conf, with its file name and line number.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("parser error: {file}:{line}: {problem}")]
pub struct ParseError {
    /// Name of the file, as given to [`ConfigurationMap::parse`].
    pub file: String,
    /// The line number of the syntax error, from 1.
    pub line: usize,
    /// The kind of syntax error.
    pub problem: Problem,
}

/// The kind of syntax error found in a line of corosync.conf.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs)]
pub enum Problem {
    #[error("Line too long")]
    LineTooLong,
    #[error("Missing section name before opening bracket '{{'")]
    MissingSectionName,
    #[error("Extra characters after opening bracket '{{'")]
    ExtraAfterOpening,
    #[error("Start of section makes total cmap path too long")]
    SectionTooLong,
    #[error("Key name can't be empty")]
    EmptyKey,
    #[error("New key makes total cmap path too long")]
    KeyTooLong,
    #[error("Extra characters before or after closing bracket '}}'")]
    ExtraAroundClosing,
    #[error("Unexpected closing brace")]
    UnexpectedClosing,
    #[error("Line is not opening or closing section or key value")]
    NotALine,
    #[error("Missing closing brace")]
    MissingClosing,
    #[error("No subsys key in logger_subsys directive")]
    NoSubsys,
    #[error("No name key in logging_daemon directive")]
    NoName,
    #[error("uidgid: Only uid and gid are allowed items")]
    UidGidItem,
    #[error("Subsections are not allowed within uidgid section")]
    UidGidSection,
    #[error("Only memberaddr is allowed in member section")]
    Member,
    #[error("Line contains NUL bytes: the file is binary, or not encoded in UTF-8 or UTF-16")]
    Binary,
    #[error(transparent)]
    Value(#[from] ValueError),
}

/// A section being read. Sections with an index collect their keys until they end.
struct Section {
    name: String,
    collected: Vec<(String, Value, usize)>,
}

struct Reader {
    map: ConfigurationMap,
    sections: Vec<Section>,
    nodes: usize,
    line: usize,
}

impl ConfigurationMap {
    /// Reads a whole file in UTF-8 or UTF-16, with any line ends.
    pub fn parse(file: &str, content: &[u8]) -> Result<ConfigurationMap, ParseError> {
        let map = ConfigurationMap { file: file.to_owned(), ..ConfigurationMap::default() };
        let mut reader = Reader { map, sections: Vec::new(), nodes: 0, line: 0 };
        let read = decode(content).split('\n').try_for_each(|line| {
            reader.line += 1;
            reader.line(line)
        });
        match read {
            Ok(()) if reader.sections.is_empty() => Ok(reader.map),
            Ok(()) => {
                let problem = Problem::MissingClosing;
                Err(ParseError { file: file.to_owned(), line: reader.line, problem })
            }
            Err(problem) => Err(ParseError { file: file.to_owned(), line: reader.line, problem }),
        }
    }
}

impl Reader {
    fn path(&self) -> Vec<&str> {
        self.sections.iter().map(|section| section.name.as_str()).collect()
    }

    fn line(&mut self, line: &str) -> Result<(), Problem> {
        let text = line.trim();
        let is_comment = text.starts_with('#');
        if !is_comment && text.contains('\0') {
            return Err(Problem::Binary);
        }
        if line.chars().count() > LONGEST_LINE {
            return Err(Problem::LineTooLong);
        }
        if text.is_empty() || is_comment {
            return Ok(());
        }
        if let Some((name, rest)) = text.split_once('{') {
            return self.open(name.trim(), rest.trim());
        }
        match text.split_once(':') {
            Some((key, value)) => self.key(key.trim(), value.trim()),
            None if text == "}" => self.close(),
            None if text.contains('}') => Err(Problem::ExtraAroundClosing),
            None => Err(Problem::NotALine),
        }
    }

    fn open(&mut self, name: &str, rest: &str) -> Result<(), Problem> {
        if name.is_empty() {
            return Err(Problem::MissingSectionName);
        }
        if !rest.is_empty() {
            return Err(Problem::ExtraAfterOpening);
        }
        if self.path().first() == Some(&"uidgid") {
            return Err(Problem::UidGidSection);
        }
        let name = name.to_owned();
        let length: usize = self.sections.iter().map(|section| section.name.len() + 1).sum();
        if length + name.len() > LONGEST_KEY {
            return Err(Problem::SectionTooLong);
        }
        self.sections.push(Section { name, collected: Vec::new() });
        Ok(())
    }

    fn key(&mut self, key: &str, value: &str) -> Result<(), Problem> {
        if key.is_empty() {
            return Err(Problem::EmptyKey);
        }
        let (key, line) = (key.to_owned(), self.line);
        let path = self.path();
        let length: usize = path.iter().map(|name| name.len() + 1).sum();
        if length + key.len() > LONGEST_KEY {
            return Err(Problem::KeyTooLong);
        }
        match path[..] {
            ["uidgid"] if key != "uid" && key != "gid" => Err(Problem::UidGidItem),
            ["totem", "interface", "member"] if key != "memberaddr" => Err(Problem::Member),
            ["totem", "interface", "member"] => {
                let interface = &mut self.sections[1].collected;
                let count =
                    interface.iter().rev().find_map(|(key, ..)| key.strip_prefix("member."));
                let next =
                    count.and_then(|last| last.parse().ok()).map_or(0, |last: usize| last + 1);
                interface.push((format!("member.{next}"), Value::Text(value.to_owned()), line));
                Ok(())
            }
            ["totem", "interface"]
            | ["nodelist", "node"]
            | ["logging", "logger_subsys"]
            | ["logging", "logging_daemon"]
            | ["uidgid"] => {
                let whole = match path[..] {
                    ["nodelist", "node"] => format!("nodelist.node.{}.{key}", self.nodes),
                    _ => format!("{}.{key}", path.join(".")),
                };
                let value = keys::typed(&path, &key, &whole, value)?;
                if let Some(section) = self.sections.last_mut() {
                    section.collected.push((key, value, line));
                }
                Ok(())
            }
            _ => {
                let prefix = path.join(".");
                let whole = if prefix.is_empty() { key.clone() } else { format!("{prefix}.{key}") };
                let value = keys::typed(&path, &key, &whole, value)?;
                self.map.insert(whole, Entry { value, line });
                Ok(())
            }
        }
    }

    fn close(&mut self) -> Result<(), Problem> {
        let names: Vec<String> = self.sections.iter().map(|s| s.name.clone()).collect();
        let Some(section) = self.sections.pop() else { return Err(Problem::UnexpectedClosing) };
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let named = |key: &str| {
            let found = section.collected.iter().rev().find(|(name, ..)| name == key);
            found.map(|(_, value, _)| value.to_string())
        };
        let prefix = match names[..] {
            ["totem", "interface"] => {
                let number = named("linknumber").or_else(|| named("ringnumber"));
                format!("totem.interface.{}", number.as_deref().unwrap_or("0"))
            }
            ["nodelist", "node"] => {
                self.nodes += 1;
                format!("nodelist.node.{}", self.nodes - 1)
            }
            ["nodelist"] => {
                self.nodes = 0; // another list counts from the start again
                return Ok(());
            }
            ["logging", "logger_subsys"] => {
                format!("logging.logger_subsys.{}", named("subsys").ok_or(Problem::NoSubsys)?)
            }
            ["logging", "logging_daemon"] => {
                format!("logging.logging_daemon.{}", named("name").ok_or(Problem::NoName)?)
            }
            ["uidgid"] => return self.uidgid(section),
            _ => return Ok(()),
        };
        for (key, value, line) in section.collected {
            if names[0] != "totem" || key != "linknumber" && key != "ringnumber" {
                self.map.insert(format!("{prefix}.{key}"), Entry { value, line });
            }
        }
        Ok(())
    }

    fn uidgid(&mut self, section: Section) -> Result<(), Problem> {
        for (key, value, line) in section.collected {
            let whole = format!("uidgid.config.{key}.{value}");
            self.map.entries.insert(whole, Entry { value: Value::U8(1), line });
        }
        Ok(())
    }
}
