//! The list of intended differences, from `differences/`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex::{Captures, Regex, escape};

use super::facts::parts;

pub static INTENDED: LazyLock<Vec<Entry>> =
    LazyLock::new(|| parse(include_str!("../../differences/intended.txt")).unwrap());

/// The pattern that replaces each `{NAME}`.
type Bindings = BTreeMap<String, String>;

/// A paragraph: `NAME: REASON`, then lines of `KEY: VALUE`. `benches/lab/README.md` explains the keys.
#[derive(Debug)]
pub struct Entry {
    pub name: &'static str,
    pub reason: &'static str,
    rules: Vec<Rule>,
    not_drawn: Vec<Regex>,
}

/// A `fact` line.
#[derive(Debug)]
struct Rule {
    /// With their signs, as in `+calls`.
    kinds: Vec<&'static str>,
    detail: Regex,
    conditions: Conditions,
}

#[derive(Debug, Clone, Default)]
struct Conditions {
    required: Vec<&'static str>,
    forbidden: Vec<&'static str>,
    /// The parts of a fact's subject that the reason does not depend on.
    any: Vec<&'static str>,
}

/// Removes the facts that the list explains, and returns the entries' names.
pub(super) fn explain(facts: &mut Vec<String>, evidence: &[String]) -> BTreeSet<&'static str> {
    let mut names = BTreeSet::new();
    facts.retain(|fact| {
        let explains =
            |entry: &&Entry| entry.rules.iter().any(|rule| rule.explains(fact, evidence));
        let entry = INTENDED.iter().find(explains);
        names.extend(entry.map(|entry| entry.name));
        entry.is_none()
    });
    names
}

impl Entry {
    pub(super) fn is_not_drawn(&self, setting: &str) -> bool {
        self.not_drawn.iter().any(|pattern| pattern.is_match(setting))
    }
}

impl Rule {
    fn new(line: &'static str, conditions: Conditions) -> Result<Rule, String> {
        let (kinds, detail) = line.split_once(' ').unwrap_or((line, ".*"));
        let detail = compile(detail, &Bindings::new())?;
        Ok(Rule { kinds: kinds.split(',').collect(), detail, conditions })
    }

    fn explains(&self, fact: &str, evidence: &[String]) -> bool {
        let (kind, rest) = fact.split_once(' ').unwrap();
        let detail = if kind.ends_with("error") { rest } else { parts(fact)[2] };
        self.kinds.contains(&kind)
            && self.detail.captures(detail).is_some_and(|found| {
                self.holds(0, &bind(subject(fact, evidence), &self.detail, Some(found)), evidence)
            })
    }

    /// Whether the conditions from `index` on hold for one choice of their named groups.
    fn holds(&self, index: usize, bound: &Bindings, evidence: &[String]) -> bool {
        let compile = |pattern: &&str| compile(pattern, bound).expect("checked when parsed");
        let Some(pattern) = self.conditions.required.get(index).map(compile) else {
            let mut forbidden = self.conditions.forbidden.iter().map(compile);
            return !forbidden.any(|pattern| evidence.iter().any(|line| pattern.is_match(line)));
        };
        let found = evidence.iter().filter_map(|line| pattern.captures(line));
        let choices = found.map(|found| bind(bound.clone(), &pattern, Some(found)));
        BTreeSet::from_iter(choices).iter().any(|bound| self.holds(index + 1, bound, evidence))
    }

    /// Refuses a rule whose conditions do not name the subject of its facts.
    fn check(&self) -> Result<(), String> {
        let Conditions { required, forbidden, any } = &self.conditions;
        let is_named = |name| required.iter().any(|line| line.contains(&format!("{{{name}}}")));
        let is_covered = ["resource", "node"].iter().all(|it| is_named(*it) || any.contains(it));
        for kind in &self.kinds {
            let is_narrow = match kind.strip_prefix(['-', '+']) {
                Some("calls" | "notified" | "monitor" | "runs") => {
                    is_covered && (is_named("resource") || is_named("node"))
                }
                Some("variable") => is_covered,
                Some("fenced") => is_named("node"),
                Some("down") => required.iter().any(|line| line.ends_with("fenced {node}")),
                Some("exit") => is_named("number"),
                Some("error") => !required.is_empty() && !self.detail.is_match("unmet"),
                _ => return Err(format!("`{kind}` is not a sign and a kind of fact")),
            };
            if !is_narrow {
                return Err(format!("no condition ties `{kind}` to its subject"));
            }
        }
        let mut bound = bind(subject("+calls web@node1", &[]), &self.detail, None);
        for pattern in required {
            bound = bind(bound.clone(), &compile(pattern, &bound)?, None);
        }
        forbidden.iter().try_for_each(|pattern| compile(pattern, &bound).map(drop))
    }
}

fn subject(fact: &str, evidence: &[String]) -> Bindings {
    let place = parts(fact)[1].trim_end_matches('*');
    let (resource, node) = place.split_once('@').unwrap_or((place, place));
    // Commands and settings may name a resource by its group, its clone or a former name.
    let mut ids = vec![resource, resource.split(':').next().unwrap()];
    for action in evidence.iter().rev().chain(evidence) {
        let Some(action) = action.strip_prefix("history ") else { continue };
        if let ["group" | "clone" | "rename", id, members @ ..] =
            &action.split(' ').collect::<Vec<_>>()[..]
            && members.iter().any(|member| ids.contains(member))
        {
            ids.push(id);
        }
    }
    let ids = Vec::from_iter(ids.into_iter().map(escape)).join("|");
    let instance = if resource.contains(':') { "" } else { r"(:\d+)?" };
    Bindings::from([
        ("side".into(), escape(&fact[..1])),
        ("other".into(), escape(if fact.starts_with('+') { "-" } else { "+" })),
        ("resource".into(), format!("({ids}){instance}")),
        ("node".into(), escape(node)),
        ("number".into(), escape(place)),
    ])
}

fn bind(mut bound: Bindings, pattern: &Regex, found: Option<Captures>) -> Bindings {
    for name in pattern.capture_names().flatten() {
        let text = found.as_ref().and_then(|found| found.name(name)).map_or("", |it| it.as_str());
        bound.insert(name.into(), escape(text));
    }
    bound
}

/// The result matches whole words from the start of a line. An unbound `{NAME}` is a syntax error.
fn compile(pattern: &str, bound: &Bindings) -> Result<Regex, String> {
    let pattern = bound.iter().fold(pattern.to_owned(), |pattern, (name, value)| {
        pattern.replace(&format!("{{{name}}}"), &format!("(?:{value})"))
    });
    Regex::new(&format!(r"^(?:{pattern})(?:\s|$)")).map_err(|error| error.to_string())
}

pub(super) fn parse(text: &'static str) -> Result<Vec<Entry>, String> {
    let paragraph = |paragraph: &'static str| {
        let lines = paragraph.lines().map(str::trim).filter(|line| !line.starts_with('#'));
        let mut lines = lines.map(|line| line.split_once(": ").expect("a line is `KEY: VALUE`"));
        let (name, reason) = lines.next()?;
        Some(entry(name, reason, lines).map_err(|error| format!("{name}: {error}")))
    };
    text.split("\n\n").filter_map(paragraph).collect()
}

fn entry(
    name: &'static str,
    reason: &'static str,
    lines: impl Iterator<Item = (&'static str, &'static str)>,
) -> Result<Entry, String> {
    let (mut shared, mut rules, mut not_drawn) = (Conditions::default(), Vec::new(), Vec::new());
    for (key, value) in lines {
        let conditions =
            rules.last_mut().map_or(&mut shared, |rule: &mut Rule| &mut rule.conditions);
        match key {
            "if" => conditions.required.push(value),
            "unless" => conditions.forbidden.push(value),
            "any" => conditions.any.extend(value.split(' ')),
            "fact" => rules.push(Rule::new(value, shared.clone())?),
            "not drawn" => not_drawn.push(compile(&format!("({value}).*"), &Bindings::new())?),
            _ => return Err(format!("unknown key `{key}`")),
        }
    }
    rules.iter().try_for_each(Rule::check)?;
    Ok(Entry { name, reason, rules, not_drawn })
}
