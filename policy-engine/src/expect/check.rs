//! Runs the scenarios and evaluates the expectations in each.

use std::cell::{LazyCell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};

use cib_model::DateTime;
use cib_text::without_number;

use super::condition::{Condition, Evidence, Played};
use super::scenarios::{self, Scenario};
use super::{Checked, Claim, Expectation, Failures, Status};
use crate::cluster::Cluster;
use crate::cluster::input::generate;
use crate::explain::tie_for_promotion;
use crate::forecast::{Error, Forecast, times};
use crate::lint::{Code, Suppression};
use crate::model::basis::{self, LOST_NODE_IS_OFF, OPERATIONS_SUCCEED};
use crate::related;
use crate::simulate::{attributes, read};
use crate::survey::services::Services;

/// Checks expectations against the final state of a forecast. Returns one result per expectation, in order.
///
/// `progress` is called after each failure scenario with the number of completed scenarios and the total.
pub fn check(
    forecast: &Forecast,
    expectations: &[Expectation],
    progress: &dyn Fn(usize, usize),
) -> Vec<Checked> {
    let (cib, now) = (forecast.cib(), forecast.state.now);
    let generated = generate(cib);
    let cluster = read(cib, &generated, now);
    let has_dates = times::expressions(cib).next().is_some();
    let mut checks: Vec<Check<'_>> =
        expectations.iter().map(|it| Check::new(it, &cluster, forecast, has_dates)).collect();
    let constrained = read(cib, &generated, now).with_constraints();
    add_agents(forecast, &constrained, &mut checks);
    let services = Services::of(&constrained);
    play(forecast, &cluster, &services, &mut Vec::from_iter(&mut checks), None, progress);
    for days in BTreeSet::from_iter(expectations.iter().filter_map(|it| it.days)) {
        let mut due: Vec<_> =
            checks.iter_mut().filter(|it| it.expectation.days == Some(days)).collect();
        if let Err(cause) = play_later(forecast, &services, days, &mut due, progress) {
            due.iter_mut().for_each(|check| check.abandon(&cause));
        }
    }
    let confirmed = Suppression::subjects(cib, Code::Unconfirmed);
    checks.into_iter().map(|check| check.finish(&confirmed)).collect()
}

/// Gives each check the assumptions about agents on which its resources, or those related to them, depend.
fn add_agents(forecast: &Forecast, cluster: &Cluster<'_>, checks: &mut [Check<'_>]) {
    let (dependencies, sets) = (attributes::dependencies(cluster), related::sets(cluster));
    for check in checks {
        let subjects = match &check.expectation.claim {
            Claim::Survives { resource }
            | Claim::Untouched { resource }
            | Claim::UntouchedByOthers { resource }
            | Claim::RunsOn { resource, .. } => std::slice::from_ref(resource),
            Claim::Together { resources } | Claim::Apart { resources } => resources,
            // Any resource that the change touches may be the one that sets an attribute.
            Claim::RestartsOnly { .. } => {
                let all = dependencies
                    .iter()
                    .filter(|_| forecast.replaced.is_some() && !forecast.changes.is_empty());
                check.assumed.extend(all.map(|(_, condition)| condition.to_string()));
                continue;
            }
        };
        for (reader, condition) in &dependencies {
            let set = sets.get(&*cluster.resource(*reader).base_id);
            if subjects.iter().any(|id| sets.get(without_number(id)) == set) {
                match condition.remedy() {
                    Some(_) => check.conditions.insert(condition.clone()),
                    None => check.assumed.insert(condition.to_string()),
                };
            }
        }
    }
}

fn play_later(
    start: &Forecast,
    services: &Services,
    days: u16,
    checks: &mut [&mut Check<'_>],
    progress: &dyn Fn(usize, usize),
) -> Result<(), String> {
    let mut state = start.clone();
    for time in times::of(start.cib(), start.state.now, days)? {
        state = state.at(time, false).map_err(|error| error.to_string())?;
        let generated = generate(state.cib());
        play(&state, &read(state.cib(), &generated, time), services, checks, Some(time), progress);
    }
    Ok(())
}

/// Evaluates the checks at rest, and then in each of their scenarios, the smallest first.
fn play(
    start: &Forecast,
    cluster: &Cluster<'_>,
    services: &Services,
    checks: &mut [&mut Check<'_>],
    time: Option<DateTime>,
    progress: &dyn Fn(usize, usize),
) {
    let mut kinds: Vec<&Failures> = Vec::new();
    for check in checks.iter().filter(|check| check.state.is_ok()) {
        if !kinds.contains(&&check.expectation.failures) {
            kinds.push(&check.expectation.failures);
        }
    }
    let mut all: BTreeMap<_, (Scenario, Vec<&Failures>)> = BTreeMap::new();
    for kind in kinds {
        match scenarios::of(cluster, kind) {
            Ok(scenarios) => {
                for scenario in scenarios {
                    let key = (scenario.faults().len(), scenario.to_string());
                    all.entry(key).or_insert((scenario, Vec::new())).1.push(kind);
                }
            }
            Err(cause) => {
                let concerned = checks.iter_mut().filter(|it| it.expectation.failures == *kind);
                concerned.for_each(|check| check.abandon(&cause));
            }
        }
    }
    checks.iter_mut().for_each(|check| check.observe(None, time, start));
    let (tie, start) = (OnceCell::new(), LazyCell::new(|| start.for_scenarios(cluster)));
    for (done, (scenario, kinds)) in all.values().enumerate() {
        let mut result = None;
        for check in checks
            .iter_mut()
            .filter(|it| it.state.is_ok() && kinds.contains(&&it.expectation.failures))
        {
            let play = || {
                let state = outcome(scenario, &start, cluster, &tie)?;
                Ok::<_, Error>(Played { judgement: state.judge(services, false), services, state })
            };
            match result.get_or_insert_with(play) {
                Ok(played) => check.observe(Some((scenario, played)), time, &played.state),
                Err(error) => check.abandon(&error.to_string()),
            }
        }
        progress(done + 1, all.len());
    }
}

/// Without recovery, only resources that are on the right node survive. Among equal nodes, a real cluster promotes the
/// one whose agent is first to set its score.
fn outcome(
    scenario: &Scenario,
    start: &Forecast,
    cluster: &Cluster<'_>,
    tie: &OnceCell<Option<String>>,
) -> Result<Forecast, Error> {
    let mut state = scenario.play(start, cluster)?;
    let basis = &mut state.basis;
    let is_stuck = basis.quorum_lost.is_some() || basis.unfenced.is_some();
    if start.state.is_presumed
        && is_stuck
        && let Some(id) = tie.get_or_init(|| tie_for_promotion(start.cib(), start.state.now))
    {
        basis.unknown.get_or_insert(format!(
            "nothing is recovered when {scenario}, and {id} may be promoted on any of several nodes"
        ));
    }
    Ok(state)
}

struct Check<'e> {
    expectation: &'e Expectation,
    /// `Err` once it is decided.
    state: Result<Condition, Status>,
    held: usize,
    when: Option<String>,
    unknown: Option<String>,
    assumed: BTreeSet<String>,
    conditions: BTreeSet<basis::Condition>,
}

impl<'e> Check<'e> {
    fn new(
        expectation: &'e Expectation,
        cluster: &Cluster<'_>,
        start: &Forecast,
        has_dates: bool,
    ) -> Self {
        let state = Condition::of(&expectation.claim, cluster, start);
        let dates =
            format!("date rules stay as they are at {} (`days` checks later times)", cluster.now);
        let assumptions = [
            (true, OPERATIONS_SUCCEED),
            (
                start.state.assumptions.has_status(),
                "the assumed attributes, scores and tickets are set",
            ),
            (has_dates && expectation.days.is_none(), &dates),
            (
                cluster.options.is_unprotected() && expectation.failures != Failures::Nodes(0),
                LOST_NODE_IS_OFF,
            ),
        ];
        let made = assumptions.into_iter().filter(|(is_made, _)| *is_made && state.is_ok());
        let assumed = made.map(|(_, text)| text.to_owned()).collect();
        Check {
            expectation,
            state,
            held: 0,
            when: None,
            unknown: None,
            assumed,
            conditions: BTreeSet::new(),
        }
    }

    fn observe(
        &mut self,
        after: Option<(&Scenario, &Played<'_>)>,
        time: Option<DateTime>,
        state: &Forecast,
    ) {
        let (scenario, played) = after.unzip();
        let Ok(condition) = &self.state else { return };
        self.assumed.extend(state.basis.assumed.iter().map(ToString::to_string));
        // Without quorum or fencing nothing starts, which cannot break an expectation about placement.
        if matches!(condition, Condition::Runs(..)) {
            self.conditions.extend(state.basis.conditions.iter().cloned());
        }
        match condition.evaluate(state, played) {
            Evidence::Holds => self.held += 1,
            Evidence::Unknown(cause) => _ = self.unknown.get_or_insert(cause),
            Evidence::None => {}
            Evidence::Broken { observed, resources } => {
                let parts =
                    [time.map(|it| format!("at {it}")), scenario.map(|it| format!("when {it}"))];
                self.when = parts
                    .into_iter()
                    .flatten()
                    .reduce(|time, scenario| format!("{time}, {scenario}"));
                let reason = reason(state, &resources)
                    .filter(|_| !matches!(scenario, Some(Scenario::Unnoticed(_))));
                let scenario = scenario.map_or(Vec::new(), |it| it.faults().to_vec());
                self.state = Err(Status::Broken { scenario, observed, reason });
            }
        }
    }

    fn abandon(&mut self, cause: &str) {
        if self.state.is_ok() {
            self.state = Err(Status::Unchecked { cause: cause.to_owned() });
        }
    }

    fn finish(self, confirmed: &BTreeSet<String>) -> Checked {
        let Check { expectation, state, held, when, unknown, mut assumed, conditions } = self;
        let (stated, mut conditions): (Vec<_>, Vec<_>) =
            conditions.into_iter().partition(|condition| condition.is_among(confirmed));
        assumed.extend(stated.iter().map(ToString::to_string));
        if state.is_err() || unknown.is_some() || held == 0 {
            assumed.extend(conditions.drain(..).map(|condition| condition.to_string()));
        }
        let unknown = unknown.or_else(|| {
            (!conditions.is_empty())
                .then(|| format!("it holds if {}", basis::Condition::with_remedies(&conditions)))
        });
        let is_inconclusive = state.is_ok() && unknown.is_some();
        let status = state.err().unwrap_or_else(|| match (unknown, held) {
            (Some(cause), _) => Status::Unchecked { cause },
            (None, 0) => {
                Status::Unchecked { cause: "in no scenario do both resources run".to_owned() }
            }
            (None, scenarios) => Status::Holds { scenarios },
        });
        Checked {
            expectation: expectation.clone(),
            status,
            when,
            assumed,
            conditions,
            is_inconclusive,
        }
    }
}

/// The scheduler expects fencing to succeed, and does not know why quorum is lost.
fn reason(state: &Forecast, resources: &[&str]) -> Option<String> {
    resources.first()?;
    let quorum =
        state.basis.quorum_lost.iter().map(|reason| format!("There is no quorum: {reason}."));
    let sentences: Vec<String> =
        match state.basis.unfenced.as_ref().or(state.basis.unrecovered.as_ref()) {
            Some(sentence) => quorum.chain([sentence.clone()]).collect(),
            None if state.basis.quorum_lost.is_some() => quorum.collect(),
            None => resources.iter().filter_map(|id| state.reason(id)).collect(),
        };
    (!sentences.is_empty()).then(|| sentences.join(" "))
}
