//! The report of a survey, with the causes that it does not carry itself.

use policy_engine::forecast::infrastructure::Basis;
use policy_engine::simulate::{Ending, Round, Step};
use policy_engine::survey::{Idle, Outcome, Report, Scenario, Surveyor};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// All that `survey` shows.
#[derive(Debug, Serialize)]
pub struct Findings {
    #[serde(flatten)]
    pub report: Report,
    /// Resources that do not run even without a failure.
    pub idle: Vec<Idle>,
    loops: Vec<Loop>,
    /// What the outcomes assume.
    pub assumed: BTreeSet<String>,
    /// Why a harmless outcome is not certain, by the name of its scenario.
    pub not_checked: BTreeMap<String, String>,
    /// Why a node is not fenced, by the name of the scenario.
    pub unfenced: BTreeMap<String, String>,
}

#[derive(Debug, Serialize)]
struct Loop {
    /// None for a loop without any failure.
    scenario: Option<Scenario>,
    /// One period, such as `stop web on anna`.
    actions: Vec<String>,
}

impl Findings {
    pub fn of(surveyor: &Surveyor, outcomes: Vec<(Outcome, Basis)>) -> Findings {
        let (mut assumed, mut not_checked, mut unfenced) =
            (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
        let outcomes = outcomes.into_iter().map(|(outcome, basis)| {
            let named = |text| (outcome.scenario.to_string(), text);
            assumed.extend(basis.assumed);
            not_checked.extend(basis.unknown.filter(|_| outcome.is_harmless()).map(named));
            unfenced.extend(basis.unfenced.map(named));
            outcome
        });
        let report = surveyor.report(outcomes.collect());
        let endings = report.outcomes.iter().map(|o| (Some(&o.scenario), &o.ending));
        let looping = std::iter::once((None, &report.baseline_ending))
            .chain(endings)
            .filter(|(_, ending)| matches!(ending, Ending::Loop { .. }));
        let loops = looping.map(|(scenario, _)| Loop {
            scenario: scenario.cloned(),
            actions: actions(&surveyor.repeating(scenario)),
        });
        Findings {
            loops: loops.collect(),
            idle: surveyor.idle().to_vec(),
            report,
            assumed,
            not_checked,
            unfenced,
        }
    }

    /// The actions that repeat after a scenario, or without any, as a list.
    pub fn repeating(&self, scenario: Option<&Scenario>) -> Option<String> {
        let found = self.loops.iter().find(|found| found.scenario.as_ref() == scenario)?;
        Some(found.actions.join(", "))
    }

    /// What could not happen in a scenario, except for what never does.
    pub fn skipped<'o>(&self, outcome: &'o Outcome) -> impl Iterator<Item = &'o String> + use<'o> {
        let always: Vec<String> = self.idle.iter().map(Idle::to_string).collect();
        outcome.skipped.iter().filter(move |text| !always.contains(text))
    }
}

fn actions(rounds: &[Round]) -> Vec<String> {
    let named = rounds.iter().flat_map(|round| &round.steps).filter_map(|step| match step {
        Step::Resource { resource, op, node, .. }
        | Step::Cluster { task: op, node, resource: Some(resource) } => {
            Some(format!("{op} {resource} on {node}"))
        }
        Step::Cluster { task, node, resource: None } => Some(format!("{task} on {node}")),
        Step::Fencing { target, op } => Some(format!("fence {target} ({op})")),
        Step::Pseudo { .. } | Step::Pretended { .. } | Step::Attribute { .. } => None,
    });
    named.collect()
}
