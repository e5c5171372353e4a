//! Plays a scenario on both stacks in lockstep.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::path::Path;
use std::time::SystemTime;

use super::{INTENDED, KNOWN_FAULTS, schedulers};
use crate::scenario::{Observation, Player, Scenario};
use crate::{Stack, in_parallel};

/// Lines of a command's output in a report.
const OUTPUT_LINES: usize = 4;

#[derive(Debug, Default)]
pub struct Comparison {
    /// How many steps had no unlisted difference. One that leaves the clusters unsettled or in different states is the
    /// last.
    pub steps: usize,
    /// The names of the list entries that were needed.
    pub listed: BTreeSet<&'static str>,
    /// The `error` facts of Understudy, also if Pacemaker has the same.
    pub errors: Vec<String>,
    /// The steps with an edit that was not committed. Random histories have them on purpose.
    pub rejected: Vec<String>,
    pub difference: Option<Difference>,
}

/// The first difference that neither list explains.
#[derive(Debug, Clone)]
pub struct Difference {
    /// Up to the step that differs.
    pub scenario: Scenario,
    /// With `-` before Pacemaker's and `+` before Understudy's.
    pub facts: Vec<String>,
    output: Vec<String>,
}

/// Compares until the first unlisted difference.
///
/// Pacemaker has races, so a history may have several right outcomes. After a difference it plays the history again,
/// up to `replays` times in all. Understudy plays once, and each of its steps must match a run of Pacemaker.
pub fn compare(scenario: &Scenario, binary: &Path, mut replays: usize) -> Comparison {
    let stacks = [Stack::Understudy(binary.into()), Stack::Pacemaker];
    let mut players = in_parallel(&stacks, |stack| Player::with_fixed_dc(scenario, stack));
    let mut result = Comparison::default();
    // A monitor keeps its variables, so an explained difference in them comes again with each step.
    let mut lasting = BTreeSet::new();
    let mut calls = Vec::new();
    for (index, step) in scenario.steps.iter().enumerate() {
        let history = Scenario { steps: scenario.steps[..=index].to_vec(), ..scenario.clone() };
        let (mut begun, logged) = (SystemTime::now(), log_lines(&players[0]));
        let mut seen = in_parallel(&mut players, |player| player.step(step));
        result.errors.extend(seen[0].errors().map(|error| format!("{step}: {error}")));
        result.rejected.extend(seen[0].has_rejected_edit.then(|| step.to_string()));
        let mut context: Vec<String> =
            history.to_string().lines().map(|line| format!("history {line}")).collect();
        context.push(format!("step {step}"));
        calls.extend(
            seen[0]
                .facts
                .iter()
                .filter(|fact| fact.starts_with("calls "))
                .map(|fact| format!("ever {fact}")),
        );
        context.extend(calls.iter().cloned());
        context.extend(seen[0].output.lines().map(|line| format!("printed {line}")));
        context.extend(seen[0].facts.iter().map(|fact| format!("seen {fact}")));
        context
            .extend((&log_lines(&players[0]) - &logged).iter().map(|line| format!("log {line}")));
        loop {
            let all = differing(&seen[0], &seen[1]);
            let mut facts = all.clone();
            facts.retain(|fact| !lasting.contains(fact));
            let mut context = [&context[..], &facts].concat();
            let diverged = !seen.iter().all(Observation::has_settled)
                || facts.iter().any(|fact| ["runs", "down", "monitor"].contains(&kind(fact)));
            let mut listed = explain(&mut facts, &context);
            if !facts.is_empty() {
                let actions = schedulers::disagreements(players[1].cluster(), binary, begun);
                context.extend(
                    actions.iter().map(|action| format!("schedulers disagree on {action}")),
                );
                context.extend(
                    log_lines(&players[1]).iter().map(|line| format!("Pacemaker logged {line}")),
                );
                listed.extend(explain(&mut facts, &context));
            }
            if facts.is_empty() {
                lasting.extend(all.into_iter().filter(|fact| fact.contains(".monitor ")));
                result.listed.extend(listed);
                result.steps += 1;
                if diverged {
                    return result;
                }
                break;
            }
            if replays == 0 {
                let output = [output('-', &seen[1]), output('+', &seen[0])].concat();
                result.difference = Some(Difference { scenario: history, facts, output });
                return result;
            }
            replays -= 1;
            players[1] = Player::with_fixed_dc(scenario, &Stack::Pacemaker);
            for step in &history.steps {
                begun = SystemTime::now();
                seen[1] = players[1].step(step);
            }
        }
    }
    result
}

fn log_lines(player: &Player) -> BTreeSet<String> {
    let logs: String =
        player.cluster().machines().iter().map(|node| node.daemon("node").log()).collect();
    logs.lines().map(str::to_owned).collect()
}

/// The first word of a differing fact.
pub(super) fn kind(fact: &str) -> &str {
    fact[1..].split(' ').next().unwrap()
}

/// Leaves out the variables of calls that differ anyway.
fn differing(ours: &Observation, theirs: &Observation) -> Vec<String> {
    let only = |sign, a: &Observation, b: &Observation| {
        (&a.facts - &b.facts).into_iter().map(move |fact| format!("{sign}{fact}"))
    };
    let mut facts: Vec<String> = only('-', theirs, ours).chain(only('+', ours, theirs)).collect();
    let place = |fact: &str| fact.split(' ').nth(1).map(str::to_owned);
    let subjects: Vec<_> = facts.iter().map(|fact| (kind(fact).to_owned(), place(fact))).collect();
    facts.retain(|fact| {
        let call = match fact.split(' ').nth(2).unwrap_or_default() {
            label if label.ends_with(".monitor") => "monitor",
            label if label.contains(".pre-") || label.contains(".post-") => "notified",
            _ => "calls",
        };
        kind(fact) != "variable" || !subjects.contains(&(call.into(), place(fact)))
    });
    facts.sort_by_key(|fact| (kind(fact).to_owned(), place(fact)));
    facts
}

/// Removes the facts that the lists explain, and returns the entries' names.
fn explain(facts: &mut Vec<String>, context: &[String]) -> BTreeSet<&'static str> {
    let mut names = BTreeSet::new();
    facts.retain(|fact| {
        let entry =
            INTENDED.iter().chain(&*KNOWN_FAULTS).find(|entry| entry.explains(fact, context));
        names.extend(entry.map(|entry| entry.name));
        entry.is_none()
    });
    names
}

fn output(sign: char, seen: &Observation) -> Vec<String> {
    seen.output.lines().take(OUTPUT_LINES).map(|line| format!("{sign}printed: {line}")).collect()
}

/// A scenario that can be played again, with the difference in comments.
impl Display for Difference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{}# The last step differs (-Pacemaker, +Understudy):", self.scenario)?;
        self.facts.iter().chain(&self.output).try_for_each(|line| writeln!(out, "#   {line}"))
    }
}

impl Display for Comparison {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} compared", self.steps)?;
        if !self.listed.is_empty() {
            write!(out, " (listed: {})", Vec::from_iter(self.listed.iter().copied()).join(", "))?;
        }
        self.errors.iter().try_for_each(|error| write!(out, "\n# {error}"))?;
        self.difference.iter().try_for_each(|difference| write!(out, "\n{difference}"))
    }
}
