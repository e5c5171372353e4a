//! The lines that the conditions of a list entry match. `benches/lab/README.md` describes them.

use std::collections::BTreeMap;
use std::fmt::Display;

use crate::scenario::{Observation, Step};

pub(super) fn tagged(tag: &str, lines: impl IntoIterator<Item: Display>) -> Vec<String> {
    lines.into_iter().map(|line| format!("{tag} {line}")).collect()
}

/// For the last of `steps`. `earlier` has Understudy's observations of the others.
pub(super) fn gather(
    steps: &[Step],
    earlier: &[Observation],
    ours: &Observation,
    theirs: &Observation,
) -> Vec<String> {
    let actions = steps.last().into_iter().flat_map(|step| &step.0).zip(1..);
    let facts = earlier.iter().chain([ours]).flat_map(|seen| &seen.facts);
    [
        tagged("history", steps.iter().flat_map(|step| &step.0).map(|(text, _)| text)),
        tagged("step", actions.map(|((text, _), number)| format!("{number} {text}"))),
        tagged("ever", facts.filter(|fact| fact.starts_with("calls "))),
        tagged("before", earlier.last().into_iter().flat_map(|seen| &seen.facts)),
        tagged("started", start_variables(earlier)),
        tagged("printed", ours.output.lines()),
        tagged("+seen", &ours.facts),
        tagged("-seen", &theirs.facts),
    ]
    .concat()
}

/// `PLACE NAME=VALUE`, from the last step that started or reloaded the resource there.
fn start_variables(earlier: &[Observation]) -> impl Iterator<Item = String> {
    let mut latest = BTreeMap::new();
    for seen in earlier {
        let mut step = BTreeMap::<&str, Vec<String>>::new();
        for fact in &seen.facts {
            if let ["variable", place, label, setting] = fact.splitn(4, ' ').collect::<Vec<_>>()[..]
                && let Some((_, "start" | "migrate_from" | "reload-agent")) = label.split_once('.')
            {
                step.entry(place).or_default().push(format!("{place} {setting}"));
            }
        }
        latest.extend(step);
    }
    latest.into_values().flatten()
}
