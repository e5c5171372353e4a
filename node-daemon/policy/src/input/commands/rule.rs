//! The expressions of rules, in the spellings of both tools.

use cib_model::ElementId;

use super::cib::Cib;
use super::words::{Pair, Words};
use super::{Result, is_among};

const MAX_DEPTH: usize = 32;
const COMPARISONS: &str = "lt gt lte gte eq ne";
const TYPES: &str = "string integer number version";
const UNITS: &str = "years months weeks days hours minutes seconds monthdays weekdays yeardays yearsdays weekyears moon";

/// Adds expressions to a rule, up to the first word that cannot continue them. As in `pcs`, `and` and `or` have the
/// same precedence.
pub fn expressions(cib: &mut Cib, rule: ElementId, words: &mut Words<'_>) -> Result {
    sequence(cib, rule, words, &mut 0)
}

/// `depth` counts the rules that may enclose an expression.
fn sequence(cib: &mut Cib, rule: ElementId, words: &mut Words<'_>, depth: &mut usize) -> Result {
    let deepen = |depth: &mut usize| {
        *depth += 1;
        (*depth <= MAX_DEPTH)
            .then_some(())
            .ok_or(format!("the rule has more than {MAX_DEPTH} nested parts"))
    };
    let mut operator = None;
    loop {
        if words.take("(") {
            deepen(depth)?;
            let inner = cib.add(rule, "rule", &[("score", "0")])?;
            sequence(cib, inner, words, depth)?;
            words.keyword(")").ok_or_else(|| words.expected("`)`"))?;
        } else {
            expression(cib, rule, words)?;
        }
        let Some(next) = words.keyword("and or") else { return Ok(()) };
        if let Some(former) = operator.replace(next).filter(|it| *it != next) {
            deepen(depth)?;
            let terms = cib.children(rule, |_| true)?;
            let inner = cib.add(rule, "rule", &[("score", "0"), ("boolean-op", former)])?;
            terms.into_iter().for_each(|term| cib.place(term, inner, usize::MAX));
        }
        cib.set(rule, &[("boolean-op", next)])?;
    }
}

fn expression(cib: &mut Cib, rule: ElementId, words: &mut Words<'_>) -> Result {
    let first = words.name("an expression")?;
    let comparison =
        words.peek().and_then(|it| it.rsplit(':').next()).filter(|it| is_among(it, COMPARISONS));
    let (tag, attributes) = match (first, comparison) {
        ("date", _) => return date(cib, rule, words),
        ("date-spec" | "date_spec", _) => return date_spec(cib, rule, words),
        ("defined" | "not_defined", _) => {
            ("expression", vec![("attribute", words.any("an attribute")?), ("operation", first)])
        }
        ("resource", None) => {
            let parts = ["class", "provider", "type"]
                .into_iter()
                .zip(words.any("an agent")?.splitn(3, ':'));
            ("rsc_expression", parts.filter(|(_, value)| !value.is_empty()).collect())
        }
        ("op", None) => (
            "op_expression",
            [vec![("name", words.name("an operation")?)], words.pairs_named("interval")].concat(),
        ),
        (_, Some(operation)) => (
            "expression",
            [vec![("attribute", first), ("operation", operation)], operand(words)?].concat(),
        ),
        (_, None) => return Err(words.expected("a comparison such as `eq`")),
    };
    cib.add(rule, tag, &attributes).map(drop)
}

/// `TYPE:eq VALUE` in crmsh, and `eq TYPE VALUE` in `pcs`.
fn operand<'w>(words: &mut Words<'w>) -> Result<Vec<Pair<'w>>> {
    let prefix = words.any("a comparison")?.split_once(':').map(|(kind, _)| kind);
    let has_type =
        words.rest().get(1).is_some_and(|it| !is_among(it, "and or ) rule") && !it.contains('='));
    let kind = prefix.or_else(|| words.keyword(if has_type { TYPES } else { "" }));
    let value = words.any("a value")?;
    let source = value
        .strip_suffix('}')
        .and_then(|it| it.split_once('{'))
        .filter(|(source, _)| is_among(source, "param meta"));
    let value = source.map_or(vec![("value", value)], |(source, name)| {
        vec![("value", name), ("value-source", source)]
    });
    Ok(value.into_iter().chain(kind.map(|it| ("type", it))).collect())
}

fn date(cib: &mut Cib, rule: ElementId, words: &mut Words<'_>) -> Result {
    let operation = words
        .keyword("lt gt in in_range spec date_spec")
        .ok_or_else(|| words.expected("lt, gt, in, in_range or spec"))?;
    if let "lt" | "gt" = operation {
        let bound = (if operation == "lt" { "end" } else { "start" }, words.name("a date")?);
        return cib.add(rule, "date_expression", &[("operation", operation), bound]).map(drop);
    } else if operation.ends_with("spec") {
        return date_spec(cib, rule, words);
    }
    let mut bounds = words.pairs_named("start end");
    if bounds.is_empty() {
        bounds.extend(words.name_but("to").map(|it| ("start", it)));
        words.keyword("to").ok_or_else(|| words.expected("`to`"))?;
        if !words.take("duration") {
            bounds.push(("end", words.name("a date")?));
        }
    }
    bounds.push(("operation", "in_range"));
    let (range, duration) = (cib.add(rule, "date_expression", &bounds)?, words.pairs_named(UNITS));
    if !duration.is_empty() {
        cib.add(range, "duration", &duration)?;
    }
    Ok(())
}

fn date_spec(cib: &mut Cib, rule: ElementId, words: &mut Words<'_>) -> Result {
    let expression = cib.add(rule, "date_expression", &[("operation", "date_spec")])?;
    let units = words.pairs_named(UNITS);
    if units.is_empty() {
        return Err(words.expected("a range such as `hours=9-16`"));
    }
    words.take("operation=date_spec");
    cib.add(expression, "date_spec", &units).map(drop)
}
