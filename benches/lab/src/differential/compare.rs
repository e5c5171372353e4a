//! Plays a scenario on both stacks in lockstep.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::path::Path;
use std::time::SystemTime;

use super::evidence::{gather, tagged};
use super::facts::{differing, kind};
use super::lists::explain;
use super::schedulers::disagreements;
use crate::scenario::{Observation, Player, Scenario};
use crate::{Stack, in_parallel};

/// Lines of a command's output in a report.
const OUTPUT_LINES: usize = 4;

#[derive(Debug, Default)]
pub struct Comparison {
    /// How many steps had no unlisted difference.
    pub steps: usize,
    /// Part of the history was not compared: a cluster did not settle, or a listed difference left the two in
    /// different states before the last step.
    pub ended_early: bool,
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
    let mut earlier = Vec::new();
    let mut history = Scenario { steps: Vec::new(), ..scenario.clone() };
    for step in &scenario.steps {
        // Pacemaker would accept them, and the rest of the history could not be compared.
        let step = &players[0].without_refused_edits(step);
        history.steps.push(step.clone());
        let mut begun = SystemTime::now();
        let mut logged = Vec::from_iter(players.iter().map(log_lines));
        let mut seen = in_parallel(&mut players, |player| player.step(step));
        result.errors.extend(seen[0].errors().map(|error| format!("{step}: {error}")));
        result.rejected.extend(seen[0].has_rejected_edit.then(|| step.to_string()));
        let log = tagged("log", &log_lines(&players[0]) - &logged[0]);
        loop {
            let all = differing(&seen[0], &seen[1]);
            let mut facts = all.clone();
            // A resource in a restart loop repeats its calls thousands of times, and each search of the evidence is slow.
            let mut distinct = BTreeSet::new();
            facts.retain(|fact| !lasting.contains(fact) && distinct.insert(fact.clone()));
            let mut evidence = gather(&history.steps, &earlier, &seen[0], &seen[1]);
            evidence.extend(log.iter().chain(&facts).cloned());
            let has_settled = seen.iter().all(Observation::has_settled);
            let diverged = facts.iter().any(|fact| {
                // After exit status 106, only Pacemaker has the change.
                ["runs", "down", "monitor"].contains(&kind(fact))
                    || kind(fact) == "exit" && fact.ends_with(" 106")
            });
            let mut listed = explain(&mut facts, &evidence);
            if !facts.is_empty() {
                evidence.extend(disagreements(players[1].cluster(), binary, begun));
                evidence.extend(tagged("Pacemaker logged", &log_lines(&players[1]) - &logged[1]));
                evidence.extend(tagged("Pacemaker had logged", &logged[1]));
                listed.extend(explain(&mut facts, &evidence));
            }
            if facts.is_empty() {
                lasting.extend(all.into_iter().filter(|fact| fact.contains(".monitor ")));
                result.listed.extend(listed);
                result.steps += 1;
                result.ended_early =
                    !has_settled || diverged && result.steps < scenario.steps.len();
                if result.ended_early {
                    return result;
                }
                earlier.push(seen.swap_remove(0));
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
                (begun, logged[1]) = (SystemTime::now(), log_lines(&players[1]));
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
        if self.ended_early {
            write!(out, ", ended early")?;
        }
        if !self.listed.is_empty() {
            write!(out, " (listed: {})", Vec::from_iter(self.listed.iter().copied()).join(", "))?;
        }
        self.errors.iter().try_for_each(|error| write!(out, "\n# {error}"))?;
        self.difference.iter().try_for_each(|difference| write!(out, "\n{difference}"))
    }
}
