//! The report of a survey, with the causes that it does not carry itself.

use cluster_policy::{Cause, Conclusion, Verdict};
use policy_engine::forecast::{Affected, Basis, Condition, Impact};
use policy_engine::simulate::{Ending, Round, Step};
use policy_engine::survey::{Idle, Outcome, Report, Scenario, Surveyor};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// All that `survey` shows.
#[derive(Debug, Serialize)]
pub struct Findings {
    #[serde(flatten)]
    pub report: Report,
    /// The services that run before the failures.
    services: Vec<String>,
    /// By the name of the scenario, the result of each service that is not simply untouched.
    affected: BTreeMap<String, Vec<Affected>>,
    /// By the name of the scenario.
    conclusions: BTreeMap<String, Conclusion>,
    /// Resources that do not run even without a failure.
    pub idle: Vec<Idle>,
    loops: Vec<Loop>,
    /// What the outcomes assume.
    pub assumed: BTreeSet<String>,
    /// Why a harmless outcome is not certain, by the name of its scenario.
    pub not_checked: BTreeMap<String, String>,
    /// Those of them that only lack these facts.
    pub conditions: BTreeMap<String, BTreeSet<Condition>>,
    /// By the name of the scenario, the resources that stop with the only node that they may run on, with that node.
    pinned: BTreeMap<String, BTreeMap<String, String>>,
    /// Why resources are lost or unpromoted, by the name of the scenario.
    pub reasons: BTreeMap<String, Vec<String>>,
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
        let (loops, assumed, not_checked, conditions, pinned, reasons, unfenced) =
            Default::default();
        let (report, idle) = (surveyor.report(Vec::new()), surveyor.idle().to_vec());
        let mut findings = Findings {
            report,
            services: surveyor.services().into_iter().map(str::to_owned).collect(),
            affected: BTreeMap::new(),
            conclusions: BTreeMap::new(),
            idle,
            loops,
            assumed,
            not_checked,
            conditions,
            pinned,
            reasons,
            unfenced,
        };
        outcomes.into_iter().for_each(|(outcome, basis)| findings.add(outcome, basis));
        let endings = findings.report.outcomes.iter().map(|o| (Some(&o.scenario), &o.ending));
        let looping = std::iter::once((None, &findings.report.baseline_ending))
            .chain(endings)
            .filter(|(_, ending)| matches!(ending, Ending::Loop { .. }));
        let loops = looping.map(|(scenario, _)| Loop {
            scenario: scenario.cloned(),
            actions: actions(&surveyor.repeating(scenario)),
        });
        Findings { loops: loops.collect(), ..findings }
    }

    fn add(&mut self, outcome: Outcome, basis: Basis) {
        let name = || outcome.scenario.to_string();
        let conclusion = Conclusion::of(&outcome, &basis);
        let survives = !matches!(conclusion.verdict, Verdict::Fails(_));
        let is_unfenced = conclusion.verdict == Verdict::Fails(Cause::NotFenced);
        let unfenced = basis.unfenced.or(is_unfenced.then(|| conclusion.reason.clone()));
        self.conclusions.insert(name(), conclusion);
        self.assumed.extend(basis.assumed.iter().map(Condition::to_string));
        self.unfenced.extend(unfenced.map(|text| (name(), text)));
        self.pinned.extend((!basis.pinned.is_empty()).then(|| (name(), basis.pinned)));
        self.reasons.extend((!basis.reasons.is_empty()).then(|| (name(), basis.reasons)));
        self.affected.extend((!basis.affected.is_empty()).then(|| (name(), basis.affected)));
        if let Some(cause) = basis.unknown.filter(|_| survives || outcome.ending.is_bound()) {
            self.not_checked.insert(name(), cause);
        } else if survives && !basis.conditions.is_empty() {
            self.not_checked
                .insert(name(), format!("survives, if {}", Condition::joined(&basis.conditions)));
            self.conditions.insert(name(), basis.conditions);
        } else if outcome.lost.is_empty() && outcome.unpromoted.is_empty() {
            self.assumed.extend(basis.conditions.iter().map(Condition::to_string));
        }
        self.report.outcomes.push(outcome);
    }

    /// The missing facts of all conditional outcomes.
    pub fn missing_facts(&self) -> BTreeSet<&Condition> {
        self.conditions.values().flatten().collect()
    }

    /// The actions that repeat after a scenario, or without any, as a list.
    pub fn repeating(&self, scenario: Option<&Scenario>) -> Option<String> {
        let found = self.loops.iter().find(|found| found.scenario.as_ref() == scenario)?;
        Some(found.actions.join(", "))
    }

    pub fn affected(&self, outcome: &Outcome) -> &[Affected] {
        self.affected.get(&outcome.scenario.to_string()).map_or(&[], Vec::as_slice)
    }

    /// Without the losses that the user has accepted.
    pub fn down(&self, outcome: &Outcome) -> impl Iterator<Item = &Affected> {
        self.affected(outcome)
            .iter()
            .filter(|service| service.impact == Impact::Down && !service.accepted)
    }

    /// The services that are interrupted although neither they nor their nodes have failed.
    pub fn collateral(&self, outcome: &Outcome) -> impl Iterator<Item = &Affected> {
        let all = self.affected(outcome).iter();
        all.filter(|service| service.impact == Impact::Interrupted && service.collateral)
    }

    /// Whether the only effect, if any, is the recovery of what has failed. That may not be certain.
    pub fn is_harmless(&self, outcome: &Outcome) -> bool {
        let is_harmless =
            |it: &Conclusion| !matches!(it.verdict, Verdict::Fails(_)) && it.collateral == 0;
        !outcome.ending.is_bound()
            && self.conclusions.get(&outcome.scenario.to_string()).is_some_and(is_harmless)
    }
}

fn actions(rounds: &[Round]) -> Vec<String> {
    let named = rounds.iter().flat_map(|round| &round.steps).filter_map(|step| match step {
        Step::Resource { resource, op, node, .. } => Some(format!("{op} {resource} on {node}")),
        Step::Cluster { task, node, resource: Some(resource) } => {
            Some(format!("{task} {resource} on {node}"))
        }
        Step::Cluster { task, node, resource: None } => Some(format!("{task} on {node}")),
        Step::Fencing { target, op } => Some(format!("fence {target} ({op})")),
        Step::Pseudo { .. } | Step::Pretended { .. } | Step::Attribute { .. } => None,
    });
    named.collect()
}
