//! The times at which date rules change.

use cib_model::document::References;
use cib_model::rule::{NextChange, Rule, RuleInput};
use cib_model::{DateTime, Document, Element};
use std::collections::BTreeSet;

const DAY: i64 = 86_400;
/// Of date expressions.
const MAX_EVALUATIONS: i64 = 20_000_000;
/// Each time repeats all scenarios.
const MAX_TIMES: usize = 500;

pub fn expressions(cib: &Document) -> impl Iterator<Item = Element<'_>> {
    let all = cib.root().child("configuration").into_iter().flat_map(Element::descendants);
    all.filter(|element| element.name() == "date_expression")
}

/// The first time of each new combination of true and false date expressions, within `days` of `now`.
pub fn of(cib: &Document, now: DateTime, days: u16) -> Result<Vec<DateTime>, String> {
    let mut seen = BTreeSet::new();
    select(cib, now, i64::from(days) * DAY, |results| seen.insert(results))
}

/// Every time at which a date expression changes, within `span` seconds of `now`.
pub fn changes(cib: &Document, now: DateTime, span: i64) -> Result<Vec<DateTime>, String> {
    let mut last = Vec::new();
    select(cib, now, span, |results| std::mem::replace(&mut last, results) != last)
}

fn select(
    cib: &Document,
    now: DateTime,
    span: i64,
    mut is_new: impl FnMut(Vec<bool>) -> bool,
) -> Result<Vec<DateTime>, String> {
    let days = span / DAY;
    let mut single = Document::new("rules");
    for expression in expressions(cib) {
        let rule = single.append_element(single.root_id(), "rule");
        single.set_attribute(rule, "id", "rule");
        single.copy_subtree(rule, expression);
    }
    let references = References::new(&single);
    let rules: Vec<Rule<'_>> = single
        .root()
        .children()
        .filter_map(|rule| Rule::read(rule, &references, now).ok())
        .collect();
    // A calendar does not report its next change, so it is sampled at its finest unit.
    let has = |unit: &str| {
        single.elements().any(|it| it.name() == "date_spec" && it.attribute(unit).is_some())
    };
    let step = [("seconds", 1), ("minutes", 60)]
        .into_iter()
        .find(|(unit, _)| has(unit))
        .map_or(3600, |(_, step)| step);
    let too_often =
        || Err(format!("the date rules change too often in {days} days; use fewer days"));
    if span / step * rules.len() as i64 > MAX_EVALUATIONS {
        return too_often();
    }
    let (mut times, mut epoch) = (Vec::new(), now.epoch());
    while epoch <= now.epoch() + span && !rules.is_empty() {
        let (time, mut next) = (now.zone().at(epoch), NextChange::default());
        let results: Vec<bool> =
            rules.iter().map(|rule| rule.passes(&RuleInput::at(time), &mut next)).collect();
        if is_new(results) && epoch > now.epoch() {
            times.push(time);
        }
        if times.len() > MAX_TIMES {
            return too_often();
        }
        let sample = epoch + step - (epoch + i64::from(time.offset())).rem_euclid(step);
        epoch = next.epoch().map_or(sample, |next| next.clamp(epoch + 1, sample));
    }
    Ok(times)
}
