//! Holds each agent call of each operation in flight, and injects each fault of [`cluster_lab::sweep`].
//!
//! - `SWEEP=100` plays that percentage of all histories, and `SWEEP_LAYOUTS=drbd,group` only those layouts.
//! - `SWEEP_SEED=2` selects other timings, random pairs and samples.
//! - `SWEEP_HISTORY='NAME'` replays a history with its log and trace; with several lines, only their summary.

mod judge;
mod player;

use std::collections::{BTreeMap, BTreeSet};
use std::env;

use cluster_lab::order::Event;
use cluster_lab::sweep::{Held, History, LAYOUTS, REGRESSIONS, Role, is_shared_with_pacemaker};
use fastrand::Rng;

use crate::agents::action_of;
use crate::{chronicle, failure_of, variable};
use player::Player;

const PAIRS_PER_CALL: usize = 2;
/// Without `SWEEP`: so many operations, this percentage of their histories, and how many of those are excused.
const DEFAULT_PART: (usize, u64, usize) =
    if cfg!(debug_assertions) { (12, 10, 1) } else { (40, 10, 1) };

struct Failure {
    kind: String,
    text: String,
}

#[derive(Default)]
struct Summary {
    played: usize,
    failed: usize,
    /// The histories whose only failures are ones that Pacemaker has too.
    shared: usize,
    not_set_up: usize,
    /// The number of histories, by kind of failure and layout.
    groups: BTreeMap<String, BTreeMap<&'static str, usize>>,
}

/// Depends only on the name and `SWEEP_SEED`, so that a replay or a part repeats the whole sweep's runs.
fn seed(name: &str) -> u64 {
    let first = variable("SWEEP_SEED").unwrap_or(1);
    name.bytes().fold(first, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()))
}

impl Summary {
    fn play(&mut self, history: &History) -> Player {
        let mut player = Player::new(history, seed(&history.to_string()));
        let mut is_set_up = true;
        if let Some(text) = failure_of(|| is_set_up = judge::play(&mut player, history)) {
            player.world.reality.clear_poison();
            player.fail("Panic", text);
        }
        if is_set_up {
            self.played += 1;
        } else {
            self.not_set_up += 1;
            println!("NotSetUp | {history} | the call never came");
        }
        let had_failures = !player.failures.is_empty();
        player.failures.retain(|Failure { kind, text }| {
            !is_shared_with_pacemaker(&format!("{kind}: {history}: {text}"))
        });
        self.shared += usize::from(had_failures && player.failures.is_empty());
        self.failed += usize::from(!player.failures.is_empty());
        let mut kinds = BTreeSet::new();
        for Failure { kind, text } in player.failures.iter().filter(|it| kinds.insert(&it.kind)) {
            println!("{kind} | {history} | {text}");
            *self
                .groups
                .entry(kind.clone())
                .or_default()
                .entry(history.layout.name)
                .or_default() += 1;
        }
        player
    }

    /// The list's patterns would also excuse a new fault, which then changes the count.
    fn assert_excused(&self, count: usize) {
        if env::var_os("SWEEP_SEED").is_none() {
            assert_eq!(self.shared, count, "histories that shared-with-pacemaker.txt excuses");
        }
    }

    fn finish(&self) {
        let Summary { played, failed, shared, not_set_up, groups } = self;
        groups.iter().for_each(|(kind, layouts)| println!("{kind}: {layouts:?}"));
        println!(
            "{played} histories played, {failed} failed, {shared} as on Pacemaker; {not_set_up} could not be set up"
        );
        assert!(*played > 0, "no history was played");
        assert!(*failed == 0, "replay a history with SWEEP_HISTORY");
    }
}

/// The calls of an operation that has been played without faults.
fn calls(player: &Player, history: &History) -> BTreeSet<Held> {
    let reality = player.reality();
    let calls = reality.recorder.trace[player.prepared..].iter().filter_map(|(_, event)| {
        let Event::Began(call) = event else { return None };
        let node = Role::ALL.into_iter().find(|role| player.names.node(*role) == call.node);
        Some(Held {
            resource: call.resource.clone(),
            action: action_of(call)?,
            node,
            lingers: false,
        })
    });
    calls.filter(|call| history.covers(call)).collect()
}

#[test]
fn named_histories() {
    let names = env::var("SWEEP_HISTORY").unwrap_or_else(|_| REGRESSIONS.join("\n"));
    let mut summary = Summary::default();
    if names.lines().count() == 1 {
        chronicle::start();
        judge::print_trace(&summary.play(&names.parse().unwrap()));
    } else {
        names.lines().for_each(|name| drop(summary.play(&name.parse().unwrap())));
    }
    summary.finish();
    assert_eq!(summary.not_set_up, 0);
    if env::var_os("SWEEP_HISTORY").is_none() {
        summary.assert_excused(0);
    }
}

#[test]
fn each_fault_during_each_call() {
    if env::var_os("SWEEP_HISTORY").is_some() {
        return;
    }
    let only = env::var("SWEEP_LAYOUTS").ok();
    let mut operations: Vec<_> = LAYOUTS
        .iter()
        .filter(|it| only.as_ref().is_none_or(|only| only.split(',').any(|name| name == it.name)))
        .flat_map(|layout| layout.operations().map(|operation| History::new(layout, operation)))
        .collect();
    let percentage = variable("SWEEP").unwrap_or_else(|| {
        Rng::with_seed(seed("")).shuffle(&mut operations);
        operations.truncate(DEFAULT_PART.0);
        DEFAULT_PART.1
    });
    let mut summary = Summary::default();
    for operation in operations {
        for call in calls(&summary.play(&operation), &operation) {
            let held = History { held: Some(call), ..operation.clone() };
            let mut random = Rng::with_seed(seed(&held.to_string()));
            let mut histories = held.with_each_fault(&mut random);
            histories.extend((0..PAIRS_PER_CALL).map(|_| held.with_random_pair(&mut random)));
            for history in histories.iter().filter(|_| random.u64(..100) < percentage) {
                summary.play(history);
            }
        }
    }
    summary.finish();
    match (variable("SWEEP"), only) {
        (None, None) => summary.assert_excused(DEFAULT_PART.2),
        (Some(100), None) => summary.assert_excused(22),
        _ => {}
    }
}
