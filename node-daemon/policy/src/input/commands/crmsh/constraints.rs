//! The statements that define constraints.

use cib_model::ElementId;

use super::{Cib, Result, Words, is_among, label, rules, words};

pub fn location(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let constraint = cib.define("constraints", "rsc_location", words.name("an id")?)?;
    if words.peek().is_some_and(|it| it.starts_with('{')) {
        let end =
            words.rest().iter().position(|it| it.ends_with('}')).ok_or("`{` is not closed")?;
        let inside = Vec::from_iter(
            (0..=end).filter_map(|_| words.read(Some)).map(|it| it.trim_matches(['{', '}'])),
        );
        resource_sets(cib, constraint, &tokens(inside))?;
    } else {
        let resource = words.any("a resource")?;
        let pattern = resource.strip_prefix('/').and_then(|it| it.strip_suffix('/'));
        cib.set(constraint, &[pattern.map_or(("rsc", resource), |it| ("rsc-pattern", it))])?;
    }
    cib.set(constraint, &words.pairs())?;
    if let Some(score) = label(words) {
        cib.set(constraint, &[("score", score), ("node", words.name("a node")?)])?;
        return cib.set(constraint, &words.pairs());
    }
    match words.peek() {
        Some("rule") => rules(cib, constraint, words),
        _ => Err(words.expected("`SCORE: NODE` or `rule`")),
    }
}

pub fn colocation(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let constraint = cib.define("constraints", "rsc_colocation", words.name("an id")?)?;
    cib.set(
        constraint,
        &[("score", label(words).ok_or_else(|| words.expected("a score such as `inf:`"))?)],
    )?;
    members(cib, constraint, &["rsc", "with-rsc"], words)
}

pub fn order(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let constraint = cib.define("constraints", "rsc_order", words.name("an id")?)?;
    if let Some(label) = label(words) {
        let of_score =
            words::score(label).map(|it| if it == "0" { "Optional" } else { "Mandatory" });
        cib.set(constraint, &[("kind", of_score.unwrap_or(label))])?;
    }
    members(cib, constraint, &["first", "then"], words)
}

pub fn ticket(cib: &mut Cib, words: &mut Words<'_>) -> Result {
    let constraint = cib.define("constraints", "rsc_ticket", words.name("an id")?)?;
    cib.set(constraint, &[("ticket", label(words).ok_or_else(|| words.expected("`TICKET:`"))?)])?;
    members(cib, constraint, &["rsc"], words)
}

/// Separates the brackets from the words that they touch.
fn tokens(words: Vec<&str>) -> Vec<&str> {
    let parts = words.into_iter().flat_map(|word| {
        let (open, rest) = word.split_at(usize::from(word.starts_with(['(', '['])));
        let (inside, close) = rest.split_at(rest.len() - usize::from(rest.ends_with([')', ']'])));
        [open, inside, close]
    });
    parts.filter(|it| !it.is_empty()).collect()
}

/// A resource, and what follows its colon: the name of that attribute, and its value.
fn reference(token: &str) -> (&str, Option<(&'static str, &str)>) {
    let Some((id, suffix)) = token.split_once(':') else { return (token, None) };
    let other = (if suffix.parse::<u32>().is_ok() { "instance" } else { "role" }, suffix);
    (id, Some(words::action(suffix).map_or(other, |action| ("action", action))))
}

/// The resources and the options. `names` are the attributes of the form without sets.
fn members(cib: &mut Cib, constraint: ElementId, names: &[&str], words: &mut Words<'_>) -> Result {
    let mut tokens = tokens(std::iter::from_fn(|| words.read(Some)).collect());
    let is_own = |token: &mut &str| {
        token.split_once('=').is_some_and(|(name, _)| !is_among(name, "sequential require-all"))
    };
    let options = Vec::from_iter(tokens.extract_if(.., is_own).filter_map(|it| it.split_once('=')));
    cib.set(constraint, &options)?;
    if tokens.len() != names.len() || tokens.iter().any(|it| it.contains(['(', '[', '='])) {
        return resource_sets(cib, constraint, &tokens);
    }
    for (name, (id, suffix)) in names.iter().zip(tokens.into_iter().map(reference)) {
        cib.set(constraint, &[(name, id)])?;
        if let Some((attribute, value)) = suffix {
            cib.set(constraint, &[(&format!("{name}-{attribute}"), value)])?;
        }
    }
    Ok(())
}

/// A change of the role or action begins a new set, also within brackets.
fn resource_sets(cib: &mut Cib, constraint: ElementId, tokens: &[&str]) -> Result {
    let (mut bracket, mut current) = (None, None);
    for token in tokens.iter().copied() {
        match (token, bracket, token.split_once('=')) {
            ("(" | "[", None, _) => (bracket, current) = (Some(token), None),
            (")", Some("("), _) | ("]", Some("["), _) => (bracket, current) = (None, None),
            ("(" | "[" | ")" | "]", ..) => {
                return Err("the brackets do not match; sets cannot be nested".into());
            }
            (_, _, Some(pair)) => cib.set(current.map_or(constraint, |(set, _)| set), &[pair])?,
            _ => {
                let (id, suffix) = reference(token);
                let set = match current {
                    Some((set, former)) if former == suffix => set,
                    _ => {
                        let parallel = bracket.map(|_| ("sequential", "false"));
                        let any = (bracket == Some("[")).then_some(("require-all", "false"));
                        cib.add(
                            constraint,
                            "resource_set",
                            &Vec::from_iter([parallel, any, suffix].into_iter().flatten()),
                        )?
                    }
                };
                current = Some((set, suffix));
                cib.refer(set, "resource_ref", &[id])?;
            }
        }
    }
    match bracket {
        Some(bracket) => Err(format!("`{bracket}` is not closed")),
        None if tokens.is_empty() => Err("expected a resource at the end".into()),
        None => Ok(()),
    }
}
