//! A survey as a table for terminals.

use super::findings::Findings;
use policy_engine::forecast::{Affected, Impact};
use policy_engine::simulate::Ending;
use policy_engine::survey::Outcome;
use std::fmt::Write;

/// The head of the table.
const HEAD: [&str; 8] =
    ["Failure", "End", "Actions", "Fenced", "Needless", "Reduced", "Interrupted", "Down"];

/// The reasons for interruptions that one scenario shows.
const SHOWN_REASONS: usize = 3;

/// How a scenario ended, in a word or two.
pub fn ending(ending: &Ending) -> String {
    match ending {
        Ending::Stable => "stable".to_owned(),
        Ending::Loop { length, .. } => format!("LOOP of {length}"),
        Ending::TransitionBound(n) => format!("BOUND {n} transitions"),
        Ending::ActionBound(n) => format!("BOUND {n} actions"),
        Ending::Stuck => "stuck".to_owned(),
        Ending::Invalid(text) => format!("INVALID {text}"),
    }
}

/// Lines that no column has room for.
fn remarks(findings: &Findings, outcome: &Outcome) -> Vec<String> {
    let mut out = Vec::new();
    if outcome.scenario.quorum_lost {
        out.push("quorum is lost".to_owned());
    }
    if !outcome.unpromoted.is_empty() {
        out.push(format!("promoted nowhere: {}", outcome.unpromoted.join(", ")));
    }
    for o in &outcome.overloaded {
        out.push(format!(
            "over capacity: {} needs {} {}, has {}",
            o.node, o.needed, o.attribute, o.capacity
        ));
    }
    if !outcome.uncertain.is_empty() {
        let resources = outcome.uncertain.join(", ");
        out.push(format!("may still run on a lost node: {resources}"));
    }
    out.extend(causes(findings, outcome));
    let collateral = Vec::from_iter(findings.collateral(outcome));
    if outcome.scenario.faults.len() == 1 {
        out.extend(collateral.iter().take(SHOWN_REASONS).map(|service| service.reason.clone()));
    }
    if !collateral.is_empty()
        && (outcome.scenario.faults.len() > 1 || collateral.len() > SHOWN_REASONS)
    {
        out.push(format!("interrupted on healthy nodes: {}", some(collateral.into_iter())));
    }
    let accepted = || findings.affected(outcome).iter().filter(|service| service.accepted);
    out.extend(accepted().next().map(|_| format!("down, and accepted: {}", some(accepted()))));
    out
}

/// What repeats in a scenario, and what could not happen in it.
pub fn causes(findings: &Findings, outcome: &Outcome) -> Vec<String> {
    let repeating = findings.repeating(Some(&outcome.scenario));
    let repeating = repeating.map(|actions| format!("repeats: {actions}"));
    let skipped = outcome.skipped.iter().map(|text| format!("could not happen: {text}"));
    let name = outcome.scenario.to_string();
    let unknown = findings.not_checked.get(&name).map(|cause| {
        if findings.conditions.contains_key(&name) {
            cause.clone()
        } else {
            format!("not checked: {cause}")
        }
    });
    findings
        .unfenced
        .get(&name)
        .cloned()
        .into_iter()
        .chain(findings.reasons.get(&name).into_iter().flatten().cloned())
        .chain(unknown)
        .chain(repeating)
        .chain(skipped)
        .collect()
}

/// The table, and a summary under it.
pub fn table(findings: &Findings) -> String {
    let report = &findings.report;
    let rows: Vec<[String; 8]> =
        report.outcomes.iter().map(|outcome| row(findings, outcome)).collect();
    let mut widths = HEAD.map(str::len);
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    widths[7] = 0;
    let mut out = String::new();
    line(&mut out, &HEAD.map(str::to_owned), &widths);
    for (row, outcome) in rows.iter().zip(&report.outcomes) {
        line(&mut out, row, &widths);
        for remark in remarks(findings, outcome) {
            let _ = writeln!(out, "  - {remark}");
        }
    }
    out.push('\n');
    out.push_str(&summary(findings));
    out
}

fn row(findings: &Findings, o: &Outcome) -> [String; 8] {
    let count = |wanted: fn(&&Affected) -> bool| {
        findings.affected(o).iter().filter(wanted).count().to_string()
    };
    [
        o.scenario.to_string(),
        ending(&o.ending),
        o.actions.to_string(),
        o.fenced.len().to_string(),
        o.needless().count().to_string(),
        count(|service| service.reduced_redundancy),
        count(|service| service.impact == Impact::Interrupted),
        some(findings.down(o)),
    ]
}

/// The first few names of a list.
fn some<'s>(services: impl Iterator<Item = &'s Affected>) -> String {
    const SHOWN: usize = 6;
    let names = Vec::from_iter(services.map(|service| &*service.resource));
    match names.len() {
        0 => "-".to_owned(),
        1..=SHOWN => names.join(" "),
        n => format!("{} and {} more", names[..SHOWN].join(" "), n - SHOWN),
    }
}

fn line(out: &mut String, cells: &[String; 8], widths: &[usize; 8]) {
    for (i, (cell, width)) in cells.iter().zip(widths).enumerate() {
        let _ = match i {
            0 | 1 => write!(out, "{cell:<width$}  "),
            7 => write!(out, "{cell}"),
            _ => write!(out, "{cell:>width$}  "),
        };
    }
    out.push('\n');
}

/// The result of the survey in a few sentences.
pub fn summary(findings: &Findings) -> String {
    let report = &findings.report;
    let count = |f: &dyn Fn(&Outcome) -> bool| report.outcomes.iter().filter(|o| f(o)).count();
    let harmless = count(&|o| {
        findings.is_harmless(o) && !findings.not_checked.contains_key(&o.scenario.to_string())
    });
    let lossy = count(&|o| findings.down(o).next().is_some());
    let needless = count(&|o| o.needless().next().is_some());
    let mut out = format!(
        "{} scenarios: {harmless} without harm, {lossy} lose resources, {needless} move resources that \
         need not move.\n",
        report.outcomes.len()
    );
    let further = [
        (
            count(&|outcome| !outcome.unpromoted.is_empty()),
            "leave a resource without a promoted instance",
        ),
        (findings.unfenced.len(), "leave a node unfenced"),
        (
            count(&|o| findings.collateral(o).next().is_some()),
            "interrupt services on healthy nodes",
        ),
        (count(&|o| findings.affected(o).iter().any(|it| it.accepted)), "have an accepted loss"),
        (findings.not_checked.len() - findings.conditions.len(), "not checked"),
        (findings.conditions.len(), "conditional"),
    ];
    out.extend(
        further
            .iter()
            .filter(|(number, _)| *number > 0)
            .map(|(number, text)| format!("{number} {text}.\n")),
    );
    for fact in findings.missing_facts() {
        let _ = writeln!(out, "To confirm that {fact}: {}.", fact.remedy().unwrap_or_default());
    }
    let loops = count(&|o| matches!(o.ending, Ending::Loop { .. }));
    let bounds =
        count(&|o| matches!(o.ending, Ending::TransitionBound(_) | Ending::ActionBound(_)));
    if loops + bounds > 0 {
        let _ = writeln!(out, "{loops} never come to rest, {bounds} were given up at a bound.");
    }
    if report.baseline_actions > 0 {
        let _ = writeln!(
            out,
            "The cluster is not at rest now: it was brought to rest first ({} actions).",
            report.baseline_actions
        );
    }
    if report.baseline_ending != Ending::Stable {
        let ending = ending(&report.baseline_ending);
        let _ = writeln!(out, "Even without a failure it does not come to rest: {ending}.");
    }
    if let Some(actions) = findings.repeating(None) {
        let _ = writeln!(out, "It repeats: {actions}.");
    }
    for idle in &findings.idle {
        let never = if idle.unpromoted { "is never promoted" } else { "never runs" };
        let _ = writeln!(out, "{} {never}, even without a failure: {}", idle.resource, idle.reason);
    }
    out.extend(findings.assumed.iter().map(|text| format!("Assumed: {text}.\n")));
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_model::DateTime;
    use policy_engine::survey::Survey;

    #[test]
    fn a_table_names_what_is_lost() {
        let cib = br#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"
            have-quorum="1" dc-uuid="1"><configuration><crm_config/>
            <nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
            <resources><primitive id="fence" class="stonith" type="fence_dummy"/>
            <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/></resources>
            <constraints><rsc_location id="cli-ban" rsc="web" node="b" score="-INFINITY"/></constraints>
            </configuration><status>
            <node_state id="1" uname="a" in_ccm="true" crmd="online" join="member" expected="member"/>
            <node_state id="2" uname="b" in_ccm="true" crmd="online" join="member" expected="member"/>
            </status></cib>"#;
        let document = cib_model::Document::parse_bytes(cib).expect("a valid CIB");
        let now = DateTime::from_epoch(1_700_000_000, 0);
        let surveyor = cluster_policy::Simulation::from_cib(document)
            .unwrap()
            .at(now)
            .survey(&Survey::default())
            .unwrap();
        let outcomes = surveyor.scenarios().iter().map(|scenario| surveyor.run(scenario)).collect();
        let text = table(&Findings::of(&surveyor, outcomes));
        let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with("  -")).collect();
        assert!(
            text.contains("cli-ban bans it from b") && text.contains("1 conditional"),
            "{text}"
        );
        assert!(lines[0].starts_with("Failure  End     Actions"), "{text}");
        assert!(lines[1].starts_with("a        stable") && lines[1].ends_with("web"), "{text}");
        assert!(lines[2].starts_with("b        stable") && lines[2].ends_with(" -"), "{text}");
        assert!(lines[3].starts_with("a + b"), "{text}");
        assert!(text.contains("3 scenarios: 0 without harm, 2 lose resources"), "{text}");
        assert!(text.contains("brought to rest first"), "{text}");
    }
}
