//! Plays one history to its end, and checks order, exclusion and progress.

use cluster_lab::order::{self, Event};
use cluster_lab::sweep::{History, Operation, Role};

use super::player::Player;
use crate::agents::{self, Reality, action_of};

/// Seconds from the release to the recovery. Shorter than one failed attempt to connect to a remote node.
const RECOVERY: u64 = 15;

/// False if the history could not be set up.
pub fn play(player: &mut Player, history: &History) -> bool {
    let mut steps = history.steps(&player.names).into_iter();
    for step in steps.by_ref().take(history.preparation(&player.names).len()) {
        player.execute(step);
    }
    let prepared = player.reality().recorder.trace.len();
    player.prepared = prepared;
    if !steps.all(|step| player.execute(step)) {
        return false;
    }
    check_progress(player, history);
    let violations = order::check(&player.reality().recorder.trace);
    for violation in violations {
        player.fail(&format!("{:?}", violation.rule), violation.to_string());
    }
    let violations = player.reality().violations.clone();
    violations.into_iter().for_each(|text| player.fail("Exclusion", text));
    true
}

fn check_progress(player: &mut Player, history: &History) {
    let expected = history.expected(|role| {
        let is_leaving = history.operation == Operation::Shutdown && role == Role::A;
        player.world.nodes.contains_key(&player.node(role)) && !is_leaving
    });
    let down = |reality: &Reality| -> Vec<&String> {
        let runs =
            |id| reality.powered.iter().any(|node| reality.runs(*node, id, agents::Role::Active));
        expected.iter().filter(|id| !runs(id)).collect()
    };
    // A resource whose stop was held still runs at first.
    player.wait(2, |_| false);
    player.wait(RECOVERY - 2, |reality| down(reality).is_empty());
    let late = down(&player.reality());
    player.settle();
    let lost = down(&player.reality());
    if !lost.is_empty() {
        player.fail("Down", format!("{lost:?} down at the end"));
    } else if !late.is_empty() {
        player.fail("LateRecovery", format!("{late:?} down {RECOVERY} s after the release"));
    }
}

/// Omits recurring monitors.
pub fn print_trace(player: &Player) {
    println!("trace of {:?}", Role::ALL.map(|role| (role, player.names.node(role))));
    let recorder = &player.reality().recorder;
    let describe =
        |call: &order::Call| Some(format!("{} {}@{}", action_of(call)?, call.resource, call.node));
    for (at, event) in &recorder.trace {
        let text = match event {
            Event::Configured(_) => Some("Configured".into()),
            Event::Began(call) => describe(call).map(|call| format!("begin {call}")),
            Event::Ended { id, status } => {
                describe(recorder.call(*id)).map(|call| format!("end {call}: {status:?}"))
            }
            event => Some(format!("{event:?}")),
        };
        text.into_iter().for_each(|text| println!("{:12.6} trace {text}", at.as_secs_f64()));
    }
}
