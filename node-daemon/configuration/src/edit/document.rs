//! The lines of a `corosync.conf`, and changes of single keys and sections that leave all other lines alone.

use std::ops::RangeInclusive;

use cpg::configuration::{ConfigurationMap, decode};

use super::EditError;

const FILE: &str = "corosync.conf";
const DEFAULT_INDENT: &str = "    ";

/// A `corosync.conf` that parses, with its comments and layout.
#[derive(Debug, Clone)]
pub struct Document {
    lines: Vec<String>,
    line_end: &'static str,
    map: ConfigurationMap,
}

/// A section, by the indices of its lines.
#[derive(Debug, Clone)]
pub(super) struct Section {
    /// The names of its ancestors and its own, joined by dots.
    path: String,
    lines: RangeInclusive<usize>,
    /// The lines of its own keys.
    keys: Vec<usize>,
}

impl Section {
    pub(super) fn has_line(&self, index: usize) -> bool {
        self.lines.contains(&index)
    }
}

fn indent_of(line: &str) -> &str {
    &line[..line.len() - line.trim_start().len()]
}

fn split_key(line: &str) -> (&str, &str) {
    line.split_once(':').map_or((line, ""), |(key, value)| (key.trim(), value.trim()))
}

/// The format has no quoting, so other values would change the file's structure.
fn check_value(key: &str, value: &str) -> Result<(), EditError> {
    let is_special = |c: char| c.is_control() || "{}\u{feff}".contains(c);
    match value.is_empty() || value.trim() != value || value.contains(is_special) {
        true => Err(EditError(format!("{value:?} is not a valid value for {key}"))),
        false => Ok(()),
    }
}

impl Document {
    /// Reads a file in any encoding that a node accepts.
    ///
    /// # Errors
    /// For a syntax error.
    pub fn parse(content: &[u8]) -> Result<Document, EditError> {
        let map = ConfigurationMap::parse(FILE, content).map_err(EditError::of)?;
        let line_end = if content.windows(2).any(|pair| pair == b"\r\n") { "\r\n" } else { "\n" };
        Ok(Document { lines: decode(content).lines().map(str::to_owned).collect(), line_end, map })
    }

    /// The content, to be saved as UTF-8.
    pub fn text(&self) -> String {
        self.lines.iter().flat_map(|line| [line.as_str(), self.line_end]).collect()
    }

    /// The keys and their values.
    pub fn map(&self) -> &ConfigurationMap {
        &self.map
    }

    /// A copy with one key set, or removed. Missing sections are created, except those of nodes.
    ///
    /// # Errors
    /// When the value is invalid for the key.
    pub fn with_key(&self, key: &str, value: Option<&str>) -> Result<Document, EditError> {
        let mut new = self.clone();
        match value {
            Some(value) => new.set(key, value)?,
            None => new.remove(key)?,
        }
        Ok(new)
    }

    pub(super) fn line_of(&self, key: &str) -> Option<usize> {
        self.map.line(key)?.checked_sub(1)
    }

    pub(super) fn set(&mut self, key: &str, value: impl ToString) -> Result<(), EditError> {
        let value = value.to_string();
        check_value(key, &value)?;
        if let Some(index) = self.line_of(key) {
            let line = self.lines[index].trim_end();
            let kept = line.strip_suffix(split_key(line).1).unwrap_or(line);
            self.splice(index..index + 1, vec![format!("{kept}{value}")])?;
        } else {
            let (path, name) = key.rsplit_once('.').unwrap_or(("", key));
            let section = self.ensure_section(path)?;
            let after = *section.keys.last().unwrap_or(section.lines.start());
            let line = format!("{}{name}: {value}", self.indent_in(&section));
            self.splice(after + 1..after + 1, vec![line])?;
        }
        match self.map.get(key) {
            Some(_) => Ok(()),
            None => Err(EditError(format!("cannot set {key} in this file; edit it by hand"))),
        }
    }

    /// Also removes the earlier lines that the key overrides.
    pub(super) fn remove(&mut self, key: &str) -> Result<(), EditError> {
        while let Some(index) = self.line_of(key) {
            self.splice(index..index + 1, Vec::new())?;
        }
        Ok(())
    }

    /// The sections of a path, such as `nodelist.node`.
    pub(super) fn sections(&self, path: &str) -> Vec<Section> {
        let (mut open, mut found) = (Vec::<Section>::new(), Vec::new());
        for (index, line) in self.lines.iter().map(|line| line.trim()).enumerate() {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            if let Some((name, _)) = line.split_once('{') {
                let parent = open.last().map_or(String::new(), |last| format!("{}.", last.path));
                let path = parent + name.trim();
                open.push(Section { path, lines: index..=index, keys: Vec::new() });
            } else if line == "}" {
                let closed = open.pop().filter(|section| section.path == path);
                found.extend(closed.map(|s| Section { lines: *s.lines.start()..=index, ..s }));
            } else if let Some(section) = open.last_mut() {
                section.keys.push(index);
            }
        }
        found
    }

    /// The `interface` sections of a link.
    pub(super) fn interfaces(&self, link: &str) -> Vec<Section> {
        let mut sections = self.sections("totem.interface");
        sections.retain(|section| {
            let mut keys = section.keys.iter().rev().map(|index| split_key(&self.lines[*index]));
            let number = keys.find(|(key, _)| ["linknumber", "ringnumber"].contains(key));
            number.map_or("0", |(_, value)| value) == link
        });
        sections
    }

    fn find_section(&self, path: &str) -> Option<Section> {
        if let Some(link) = path.strip_prefix("totem.interface.") {
            return self.interfaces(link).pop();
        }
        if path.starts_with("nodelist.node.") {
            let prefix = format!("{path}.");
            let (key, _) = self.map.under(&prefix).next()?;
            let line = self.line_of(&format!("{prefix}{key}"))?;
            return self.sections("nodelist.node").into_iter().find(|node| node.has_line(line));
        }
        self.sections(path).pop()
    }

    fn ensure_section(&mut self, path: &str) -> Result<Section, EditError> {
        if self.find_section(path).is_none() && !path.starts_with("nodelist.node.") {
            match path.strip_prefix("totem.interface.") {
                Some(link) => self.add_section("totem.interface", &[("linknumber", link)])?,
                None => self.add_section(path, &[])?,
            }
        }
        self.find_section(path).ok_or_else(|| EditError(format!("there is no section {path}")))
    }

    /// Appends a section to its parent.
    pub(super) fn add_section(
        &mut self,
        path: &str,
        keys: &[(&str, &str)],
    ) -> Result<(), EditError> {
        let (at, indent, name) = match path.rsplit_once('.') {
            None => (self.lines.len(), String::new(), path),
            Some((parent, name)) => {
                let parent = self.ensure_section(parent)?;
                (*parent.lines.end(), self.indent_in(&parent), name)
            }
        };
        let sibling = self.sections(path).pop().map(|section| *section.lines.start());
        let is_spaced = indent.is_empty() || sibling.is_some_and(|at| self.follows_blank(at));
        let mut lines = Vec::new();
        lines.extend((is_spaced && at > 0 && !self.follows_blank(at)).then(String::new));
        lines.push(format!("{indent}{name} {{"));
        for (key, value) in keys {
            check_value(key, value)?;
            lines.push(format!("{indent}{}{key}: {value}", self.indent_step()));
        }
        lines.push(format!("{indent}}}"));
        self.splice(at..at, lines)
    }

    /// Removes a section, and a blank line that separated it from its neighbour.
    pub(super) fn remove_section(&mut self, section: &Section) -> Result<(), EditError> {
        let (start, end) = (*section.lines.start(), *section.lines.end() + 1);
        let range = match (self.follows_blank(start), self.follows_blank(end + 1)) {
            (true, _) => start - 1..end,
            (false, true) => start..end + 1,
            (false, false) => start..end,
        };
        self.splice(range, Vec::new())
    }

    fn follows_blank(&self, index: usize) -> bool {
        let previous = index.checked_sub(1).and_then(|previous| self.lines.get(previous));
        previous.is_some_and(|line| line.trim().is_empty())
    }

    fn indent_step(&self) -> &str {
        let keys = self.sections("totem").into_iter().flat_map(|totem| totem.keys);
        keys.map(|index| indent_of(&self.lines[index])).next().unwrap_or(DEFAULT_INDENT)
    }

    fn indent_in(&self, section: &Section) -> String {
        match section.keys.last() {
            Some(index) => indent_of(&self.lines[*index]).to_owned(),
            None => [indent_of(&self.lines[*section.lines.start()]), self.indent_step()].concat(),
        }
    }

    fn splice(&mut self, at: std::ops::Range<usize>, lines: Vec<String>) -> Result<(), EditError> {
        self.lines.splice(at, lines);
        self.map = ConfigurationMap::parse(FILE, self.text().as_bytes()).map_err(EditError::of)?;
        Ok(())
    }
}
