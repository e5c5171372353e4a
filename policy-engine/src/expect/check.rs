//! Runs the scenarios and evaluates the expectations in each.

use super::condition::{Condition, Evidence};
use super::{Checked, Expectation, Failures, Fault, Status, scenarios};
use crate::cluster::Cluster;
use crate::cluster::input::generate;
use crate::forecast::{Event, Forecast};
use crate::simulate::read;
use crate::survey::Scenario;
use std::collections::BTreeMap;

/// Checks expectations against the final state of a forecast. Returns one result per expectation, in order.
///
/// `progress` is called after each failure scenario with the number of completed scenarios and the total.
pub fn check(
    forecast: &Forecast,
    expectations: &[Expectation],
    progress: &dyn Fn(usize, usize),
) -> Vec<Checked> {
    let generated = generate(forecast.cib());
    let cluster = read(forecast.cib(), &generated, forecast.state.now);
    let mut schedule = Schedule::default();
    let mut checks: Vec<Check> = Vec::new();
    for (index, expectation) in expectations.iter().enumerate() {
        let mut check = match Condition::of(&expectation.claim, &cluster, forecast) {
            Err(status) => Check::Done(status),
            Ok(condition) => match schedule.add(&cluster, &expectation.failures, index) {
                Ok(()) => Check::Open { condition, held: 0 },
                Err(cause) => Check::Done(Status::Unchecked { cause }),
            },
        };
        check.observe(&[], forecast);
        checks.push(check);
    }
    let scenarios = schedule.into_scenarios();
    for (done, (faults, concerned)) in scenarios.iter().enumerate() {
        if concerned.iter().any(|index| matches!(checks[*index], Check::Open { .. })) {
            let state = forecast.then_unexplained(&events(faults));
            for index in concerned {
                match &state {
                    Ok(state) => checks[*index].observe(faults, state),
                    Err(error) => checks[*index].abandon(error.to_string()),
                }
            }
        }
        progress(done + 1, scenarios.len());
    }
    let results = expectations.iter().cloned().zip(checks);
    results.map(|(expectation, check)| Checked { expectation, status: check.status() }).collect()
}

fn events(faults: &[Fault]) -> Vec<Event> {
    let scenario = Scenario { faults: faults.to_vec(), quorum_lost: false };
    scenario.nodes().into_iter().map(|node| Event::NodeFails(node.to_owned())).collect()
}

#[derive(Default)]
struct Schedule<'e>(Vec<Batch<'e>>);

/// The scenarios of one kind of failures.
struct Batch<'e> {
    failures: &'e Failures,
    scenarios: Vec<Vec<Fault>>,
    /// The positions of the expectations under it.
    concerned: Vec<usize>,
}

impl<'e> Schedule<'e> {
    fn add(
        &mut self,
        cluster: &Cluster<'_>,
        failures: &'e Failures,
        index: usize,
    ) -> Result<(), String> {
        if let Some(batch) = self.0.iter_mut().find(|batch| batch.failures == failures) {
            batch.concerned.push(index);
            return Ok(());
        }
        let scenarios = scenarios::of(cluster, failures)?;
        self.0.push(Batch { failures, scenarios, concerned: vec![index] });
        Ok(())
    }

    /// Each scenario once, the smallest first.
    fn into_scenarios(self) -> Vec<(Vec<Fault>, Vec<usize>)> {
        let mut merged: BTreeMap<_, (Vec<Fault>, Vec<usize>)> = BTreeMap::new();
        for Batch { scenarios, concerned, .. } in self.0 {
            for faults in scenarios {
                let key = (faults.len(), Vec::from_iter(faults.iter().map(Fault::to_string)));
                merged.entry(key).or_insert((faults, Vec::new())).1.extend(&concerned);
            }
        }
        merged.into_values().collect()
    }
}

enum Check {
    Open { condition: Condition, held: usize },
    Done(Status),
}

impl Check {
    fn observe(&mut self, faults: &[Fault], state: &Forecast) {
        let Check::Open { condition, held } = self else { return };
        match condition.evaluate(state, faults.is_empty()) {
            Evidence::Holds => *held += 1,
            Evidence::None => {}
            Evidence::Broken { observed, resources } => {
                let reason = reason(state, &resources);
                *self = Check::Done(Status::Broken { scenario: faults.to_vec(), observed, reason });
            }
        }
    }

    fn abandon(&mut self, cause: String) {
        if matches!(self, Check::Open { .. }) {
            *self = Check::Done(Status::Unchecked { cause });
        }
    }

    fn status(self) -> Status {
        match self {
            Check::Done(status) => status,
            Check::Open { held: 0, .. } => {
                Status::Unchecked { cause: "in no scenario do both resources run".to_owned() }
            }
            Check::Open { held, .. } => Status::Holds { scenarios: held },
        }
    }
}

fn reason(state: &Forecast, resources: &[&str]) -> Option<String> {
    // The scheduler expects fencing to succeed, so its reasons would not mention this.
    if let Some(node) = &state.unfenced {
        return Some(format!(
            "Recovery waits for the fencing of {node}, but no other node can fence it."
        ));
    }
    let sentences: Vec<String> = resources.iter().filter_map(|id| state.reason(id)).collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}
