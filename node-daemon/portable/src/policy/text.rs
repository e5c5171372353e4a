//! Verifications and plans as text.

use cluster_policy::{Finding, Plan, Verification};
use policy_engine::expect::{Checked, Status};
use policy_engine::forecast::{Change, End, Forecast};
use policy_engine::lint::Severity;

/// Existing findings that a plan lists, so that they do not bury the change.
const MOST_EXISTING: usize = 10;

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// A heading with indented lines, or nothing if there are none.
fn section(out: &mut String, heading: &str, items: impl IntoIterator<Item = impl ToString>) {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    if !items.is_empty() {
        out.push_str(&format!("{}{heading}:\n", if out.is_empty() { "" } else { "\n" }));
        out.extend(items.iter().flat_map(|item| item.lines()).map(|line| format!("  {line}\n")));
    }
}

/// A run of findings with the same remedy shows it once.
fn with_remedies(findings: &[Finding]) -> impl Iterator<Item = String> {
    findings.chunk_by(|a, b| a.lint.remedy == b.lint.remedy).flat_map(|run| {
        run.iter().map(ToString::to_string).chain([format!("  remedy: {}", run[0].lint.remedy)])
    })
}

/// The results, and then each of their assumptions once.
fn verdicts<'c>(
    results: impl Iterator<Item = &'c Checked> + Clone,
) -> impl Iterator<Item = String> {
    let assumed = std::collections::BTreeSet::from_iter(results.clone().flat_map(|it| &it.assumed));
    results
        .map(ToString::to_string)
        .chain(assumed.into_iter().map(|text| format!("assumed: {text}")))
}

pub fn verification(result: &Verification) -> String {
    let findings = with_remedies(&result.findings);
    let notes = result.notes.iter().map(|note| format!("note: {note}"));
    let expectations = verdicts(result.expectations.iter());
    let mut summary = vec![
        counted(result.count(Severity::Error), "error"),
        counted(result.count(Severity::Warning), "warning"),
    ];
    if result.suppressed > 0 {
        summary.push(format!("{} suppressed", result.suppressed));
    }
    let checked: Vec<_> =
        result.expectations.iter().filter(|checked| checked.status != Status::NoChange).collect();
    if !checked.is_empty() {
        let holding = checked.iter().filter(|checked| checked.holds()).count();
        summary.push(format!("{holding} of {} met", counted(checked.len(), "expectation")));
        let conditional = checked.iter().filter(|checked| !checked.conditions.is_empty()).count();
        summary.extend((conditional > 0).then(|| format!("{conditional} conditional")));
    }
    findings
        .chain(notes)
        .chain(expectations)
        .chain([summary.join(", ")])
        .map(|line| line + "\n")
        .collect()
}

pub fn listed<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    Vec::from_iter(names.into_iter().cloned()).join(", ")
}

fn with_reason(change: &Change) -> String {
    match &change.reason {
        Some(reason) => format!("{change} because {reason}"),
        None => change.to_string(),
    }
}

fn concluded(mut effects: Vec<String>, forecast: &Forecast) -> Vec<String> {
    if forecast.end != End::Stable {
        effects.push(forecast.end.to_string());
    }
    if effects.is_empty() {
        effects.push("nothing starts, stops or moves".to_owned());
    }
    effects
}

/// The effects of a command. Only a resource that stays down gets a reason: the command is the reason for the rest.
pub fn effects(forecast: &Forecast) -> String {
    let fenced = forecast.fenced.iter().map(|node| format!("fence {node}"));
    let changes =
        forecast.changes.iter().map(|it| match forecast.after.nodes_of(&it.resource)[..] {
            [] => with_reason(it),
            _ => it.to_string(),
        });
    let mut out = String::new();
    section(&mut out, "Effects", concluded(fenced.chain(changes).collect(), forecast));
    out
}

pub fn plan(plan: &Plan) -> String {
    let mut out = if plan.has_changes() { String::new() } else { "No changes\n".to_owned() };
    section(&mut out, "Configuration", &plan.differences);
    if let Some(forecast) = &plan.forecast {
        let mut effects: Vec<String> =
            forecast.fenced.iter().map(|node| format!("fence {node}")).collect();
        let mut changes = forecast.changes.iter().peekable();
        if let Some(stage) = &plan.stop_stage {
            let first =
                std::iter::from_fn(|| changes.next_if(|it| it.transition < stage.transitions));
            section(
                &mut out,
                "Effects, stage 1 (under the old configuration)",
                effects.drain(..).chain(first.map(with_reason)),
            );
        }
        effects.extend(changes.map(with_reason));
        let heading = if plan.stop_stage.is_some() { "Effects, stage 2" } else { "Effects" };
        section(&mut out, heading, concluded(effects, forecast));
        section(&mut out, "When maintenance ends", plan.after_maintenance.iter().map(with_reason));
        section(
            &mut out,
            "Cannot be stopped first, and would lose its timeouts and its order",
            &plan.unstoppable,
        );
        let stranded = plan
            .stranded
            .iter()
            .map(|stranded| stranded.reason.as_ref().unwrap_or(&stranded.resource));
        let caveat =
            "(an agent may set its promotion score once it runs, which a plan cannot predict)";
        let caveat = stranded.clone().any(|it| it.contains("master-")).then_some(caveat);
        section(&mut out, "Will not run", stranded.map(String::as_str).chain(caveat));
    }
    section(&mut out, "Conflicts with run-time state", &plan.conflicts);
    section(&mut out, "Run-time state that stays", &plan.kept);
    section(&mut out, "New findings", with_remedies(&plan.verification.findings));
    let (shown, rest) =
        plan.existing_findings.split_at(plan.existing_findings.len().min(MOST_EXISTING));
    let rest =
        (!rest.is_empty()).then(|| format!("and {} more; `plan --json` lists all", rest.len()));
    section(&mut out, "Existing findings", with_remedies(shown).chain(rest));
    let expectations = plan.verification.expectations.iter();
    section(
        &mut out,
        "Expectations",
        verdicts(expectations.filter(|checked| plan.has_changes() || !checked.holds())),
    );
    out
}
