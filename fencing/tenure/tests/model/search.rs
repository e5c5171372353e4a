//! Breadth-first search over the fingerprints of states.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::fmt::Write;
use std::hash::BuildHasher;

use crate::choices::choices;
use crate::family::{Budget, Cost, Family};
use crate::progress;
use crate::replicas::{Fold, Purpose, REMOTE, Replicas, holder};
use crate::step::Step;
use crate::world::{Run, World};

pub struct Explored {
    pub states: usize,
    /// The states from which recovery was checked.
    pub recoveries: usize,
}

pub struct Counterexample {
    /// Including the preparation.
    pub steps: usize,
    pub trace: String,
}

#[derive(Default)]
struct Seen {
    first: HashMap<u64, Budget, Fold>,
    others: HashSet<(u64, Budget), Fold>,
}

impl Seen {
    /// A state has nothing new if it was reached with at least as much of every budget.
    fn insert(&mut self, world: &World, budget: Budget) -> bool {
        let fingerprint = Fold::default().hash_one(world);
        match self.first.entry(fingerprint) {
            Entry::Vacant(entry) => {
                entry.insert(budget);
                true
            }
            Entry::Occupied(entry) => {
                !entry.get().covers(budget) && self.others.insert((fingerprint, budget))
            }
        }
    }
}

/// Visits every state of a family, and checks recovery from every `sample`th.
pub fn search(family: Family, sample: Option<usize>) -> Result<Explored, Counterexample> {
    let mut replicas = Replicas::new(family);
    let mut run = Run::cold(&mut replicas);
    family.prepare.iter().for_each(|step| run.step(*step));
    let mut queue = VecDeque::from([(0, run.world, family.budget)]);
    // The predecessor of state `n + 1`, and the step from there.
    let mut origins: Vec<(u32, Step)> = Vec::new();
    let mut seen = Seen::default();
    let mut recoveries = 0;
    while let Some((number, world, budget)) = queue.pop_front() {
        for (step, left) in choices(&world, &replicas, budget) {
            let mut run = Run::new(world.clone(), &mut replicas);
            run.step(step);
            // The claims of a remote node are stored nowhere, so they last only as long as a current replica.
            if run.had_no_current_replica || !seen.insert(&run.world, left) {
                continue;
            }
            origins.push((number, step));
            let next = run.world;
            let is_sampled = sample.is_some_and(|sample| origins.len().is_multiple_of(sample));
            recoveries += usize::from(is_sampled);
            let checked = check_exclusion(&next).and_then(|()| {
                if is_sampled { progress::check(&next, &mut replicas) } else { Ok(()) }
            });
            if let Err(violation) = checked {
                return Err(counterexample(&mut replicas, &origins, &violation));
            }
            if can_run_twice(&next, left) {
                queue.push_back((origins.len() as u32, next, left));
            }
        }
    }
    Ok(Explored { states: origins.len() + 1, recoveries })
}

/// Only a start adds an active instance, so the search ends where too few remain.
fn can_run_twice(world: &World, budget: Budget) -> bool {
    let pending = world.nodes.iter().flat_map(|node| node.requests).flatten();
    let starts = pending.filter(|pending| matches!(pending.purpose, Purpose::Start(_))).count();
    world.running.count_ones() + u32::from(budget.left(Cost::Start)) + starts as u32 >= 2
}

pub fn check_exclusion(world: &World) -> Result<(), String> {
    if world.running.count_ones() <= 1 || world.is_excused {
        return Ok(());
    }
    let sites = (0..=REMOTE).filter(|site| world.is_running(*site));
    let names: Vec<String> = sites.map(|site| holder(site).to_string()).collect();
    Err(format!("the resource is active on {}", names.join(" and ")))
}

/// The way to the latest state.
fn counterexample(
    replicas: &mut Replicas,
    origins: &[(u32, Step)],
    violation: &str,
) -> Counterexample {
    let back = std::iter::successors(origins.last(), |(from, _)| {
        from.checked_sub(1).map(|index| &origins[index as usize])
    });
    let mut steps: Vec<Step> = back.map(|(_, step)| *step).collect();
    steps.extend(replicas.family.prepare.iter().rev());
    let mut run = Run::cold(replicas);
    let mut trace = String::new();
    for (number, step) in (1..).zip(steps.iter().rev()) {
        run.notes = Some(Vec::new());
        run.step(*step);
        writeln!(trace, "{number:4}. {step}").unwrap();
        run.notes.iter().flatten().for_each(|note| writeln!(trace, "        {note}").unwrap());
    }
    writeln!(trace, "      => {violation}").unwrap();
    Counterexample { steps: steps.len(), trace }
}
