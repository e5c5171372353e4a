//! The lists of intended differences and of known faults, from `differences/`.

use std::sync::LazyLock;

use regex::Regex;

pub static INTENDED: LazyLock<Vec<Entry>> =
    LazyLock::new(|| parse(include_str!("../../differences/intended.txt")));
pub static KNOWN_FAULTS: LazyLock<Vec<Entry>> =
    LazyLock::new(|| parse(include_str!("../../differences/known-faults.txt")));

/// A paragraph: `NAME: REASON`, then lines of `KEY: PATTERN`. `docs/design/lab.md` explains the keys.
#[derive(Debug, Default)]
pub struct Entry {
    pub name: &'static str,
    pub reason: &'static str,
    /// All must match.
    conditions: Vec<Regex>,
    facts: Vec<Regex>,
    not_drawn: Vec<Regex>,
}

impl Entry {
    /// Whether it explains a differing fact in a context, whose lines are the history and the evidence.
    pub(super) fn explains(&self, fact: &str, context: &[String]) -> bool {
        self.facts.iter().any(|pattern| pattern.is_match(fact))
            && self
                .conditions
                .iter()
                .all(|pattern| context.iter().any(|line| pattern.is_match(line)))
    }

    pub(super) fn is_not_drawn(&self, setting: &str) -> bool {
        self.not_drawn.iter().any(|pattern| pattern.is_match(setting))
    }
}

pub(super) fn parse(text: &'static str) -> Vec<Entry> {
    let paragraph = |paragraph: &'static str| {
        let lines = paragraph.lines().filter(|line| !line.starts_with('#'));
        let mut lines = lines.map(|line| line.split_once(": ").expect("a line is `KEY: VALUE`"));
        let (name, reason) = lines.next()?;
        let mut entry = Entry { name, reason, ..Entry::default() };
        for (key, pattern) in lines {
            let patterns = match key {
                "if" => &mut entry.conditions,
                "fact" => &mut entry.facts,
                "not drawn" => &mut entry.not_drawn,
                _ => panic!("{name} has the unknown key `{key}`"),
            };
            patterns.push(Regex::new(&format!("^(?:{pattern})")).unwrap());
        }
        Some(entry)
    };
    text.split("\n\n").filter_map(paragraph).collect()
}
