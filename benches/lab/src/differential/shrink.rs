//! Removes from a history what its difference does not need.

use std::path::Path;

use super::facts::kind;
use super::{Difference, compare};
use crate::in_parallel;
use crate::scenario::{Scenario, Step};

/// Tries `jobs` shorter histories at once: first without whole steps, then without single actions. One counts if its
/// last step, which stays, still differs in a fact of the same kind.
pub fn shrink(mut difference: Difference, binary: &Path, jobs: usize) -> Difference {
    let original = difference.scenario.clone();
    let wanted = kind(&difference.facts[0]).to_owned();
    let (last, earlier) = original.steps.split_last().unwrap();
    let attempt = |steps: &[Step]| {
        let steps = [steps, std::slice::from_ref(last)].concat();
        let scenario = Scenario { steps, ..original.clone() };
        compare(&scenario, binary, 0).difference.filter(|found| {
            found.scenario.steps.len() == scenario.steps.len()
                && found.facts.iter().any(|fact| kind(fact) == wanted)
        })
    };
    let steps = minimise(earlier.to_vec(), &mut difference, jobs, attempt);

    let numbered = steps.iter().enumerate();
    let actions = numbered.flat_map(|(line, step)| step.0.iter().map(move |action| (line, action)));
    minimise(actions.collect(), &mut difference, jobs, |actions| {
        let lines = actions.chunk_by(|a, b| a.0 == b.0);
        let steps =
            lines.map(|line| Step(line.iter().map(|(_, action)| (*action).clone()).collect()));
        attempt(&steps.collect::<Vec<_>>())
    });
    difference
}

/// Delta debugging: removes ever smaller runs of items, from the end, since later items depend on earlier ones.
fn minimise<T: Clone + Sync, R: Send>(
    mut items: Vec<T>,
    result: &mut R,
    jobs: usize,
    attempt: impl Fn(&[T]) -> Option<R> + Sync,
) -> Vec<T> {
    let mut size = items.len().div_ceil(2);
    while size > 0 {
        let mut end = items.len();
        while end > 0 {
            let ends = (1..=end).rev().step_by(size).take(jobs);
            let runs: Vec<_> = ends.map(|end| end.saturating_sub(size)..end).collect();
            let outcomes = in_parallel(&runs, |run| {
                attempt(&[&items[..run.start], &items[run.end..]].concat())
            });
            for (run, outcome) in runs.into_iter().zip(outcomes) {
                end = run.start;
                if let Some(found) = outcome {
                    *result = found;
                    items.drain(run);
                    break;
                }
            }
        }
        size /= 2;
    }
    items
}

#[test]
fn only_the_needed_items_remain() {
    for (needed, jobs) in [(&[3, 4, 17][..], 1), (&[0, 19], 3), (&[], 2)] {
        let mut length = 20;
        let attempt =
            |items: &[u8]| needed.iter().all(|one| items.contains(one)).then_some(items.len());
        assert_eq!(minimise((0..20).collect(), &mut length, jobs, attempt), needed);
        assert_eq!(length, needed.len());
    }
}
