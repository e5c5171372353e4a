//! Three fencers and the real state of n3's host. Each history ends with n1 and n2 fencing n3.
//!
//! `WATCHDOG_DEPTH` sets the number of steps up to which all histories are tried.

mod cluster;

use cluster::Step::*;
use cluster::{Mutation, Setup, Step, TARGET, Trio};

const STEPS: [Step; 26] = [
    StartResource,
    StopResource,
    StartByHand,
    Maintenance,
    Cut,
    Heal,
    Wait,
    Pause,
    Stop(0),
    Stop(TARGET),
    ShutDown(0),
    ShutDown(1),
    ShutDown(TARGET),
    PowerOff(0),
    PowerOff(1),
    KillMessaging,
    KillFencer(0),
    KillFencer(1),
    KillFencer(TARGET),
    RestartSupervisor,
    ConfirmDown,
    ToggleWatchdog(0),
    ToggleWatchdog(TARGET),
    Start(0),
    Start(1),
    Start(TARGET),
];

const PLAIN: Setup = Setup { is_armed: true, has_arbiter: false, mutation: None };
const ARBITER: Setup = Setup { has_arbiter: true, ..PLAIN };
const SETUPS: [Setup; 3] = [PLAIN, ARBITER, Setup { is_armed: false, ..PLAIN }];

/// Returns the number of histories that begin with this one. It leaves out steps that change nothing.
fn search(setup: Setup, history: &mut Vec<Step>, depth: usize) -> usize {
    let Some(trio) = Trio::after(setup, history) else { return 0 };
    assert!(!trio.fence().runs_twice(), "{setup:?}: {history:?}");
    let mut count = 1;
    for step in STEPS.into_iter().filter(|_| depth > 0) {
        history.push(step);
        count += search(setup, history, depth - 1);
        history.pop();
    }
    count
}

#[test]
#[ignore = "an exhaustive search"]
fn no_history_counts_an_active_node_as_reset() {
    let depth = std::env::var("WATCHDOG_DEPTH").map_or(2, |text| text.parse().unwrap());
    for setup in SETUPS {
        println!("{setup:?}: {} histories", search(setup, &mut Vec::new(), depth));
    }
}

#[test]
fn no_long_history_counts_an_active_node_as_reset() {
    let seeds = std::env::var("WATCHDOG_SEEDS").map_or(100, |text| text.parse().unwrap());
    for seed in 0..seeds {
        let mut random = fastrand::Rng::with_seed(seed);
        let setup = SETUPS[random.usize(..SETUPS.len())];
        let mut trio = Trio::new(setup);
        let steps = (0..24).map(|_| STEPS[random.usize(..STEPS.len())]);
        let history = Vec::from_iter(steps.filter(|step| trio.step(*step)));
        assert!(!trio.fence().runs_twice(), "{setup:?}: {history:?}");
    }
}

#[test]
fn nodes_that_boot_do_not_count_a_serving_node_as_reset() {
    for (setup, history) in [
        (PLAIN, &[PowerOff(0), PowerOff(1), ConfirmDown][..]),
        (ARBITER, &[PowerOff(0), Maintenance, ShutDown(TARGET)]),
        (PLAIN, &[Maintenance, Stop(0), Stop(1), ShutDown(TARGET), PowerOff(0), PowerOff(1)]),
    ] {
        let trio = Trio::after(setup, history).unwrap().fence();
        assert_eq!((trio.is_fenced, trio.resets), (false, 0), "{history:?}");
    }
}

#[test]
fn a_quorum_with_lowered_expected_votes_has_no_witness() {
    for (is_majority, is_fenced) in [(true, true), (false, false)] {
        let mut trio = Trio::new(PLAIN);
        trio.tell(0, 0, cluster_messages::ToFencer::QuorumIsMajority(is_majority));
        assert_eq!(trio.fence().is_fenced, is_fenced);
    }
}

#[test]
fn an_unmanaged_resource_keeps_a_node_that_is_cut_off_from_disarming() {
    let trio = Trio::after(PLAIN, &[StopResource, Maintenance, Cut, ShutDown(TARGET)]).unwrap();
    assert!(trio.is_watchdog_running());
}

#[test]
fn each_mutation_runs_the_resource_twice() {
    let unarmed = Setup { is_armed: false, ..PLAIN };
    for (mutation, setup, history) in [
        (Mutation::MissActivity, PLAIN, &[][..]),
        (Mutation::MissMaintenance, PLAIN, &[StopResource, Maintenance, StartByHand]),
        (Mutation::NoMark, PLAIN, &[Cut, KillFencer(TARGET), Start(TARGET)]),
        (Mutation::IgnoreDevice, PLAIN, &[Pause]),
        (Mutation::AssumeArmed, unarmed, &[]),
        (Mutation::MissQuorumLoss, ARBITER, &[Cut, Maintenance, ShutDown(TARGET)]),
        (Mutation::ForgetWitness, PLAIN, &[]),
    ] {
        let runs_twice = [None, Some(mutation)].map(|mutation| {
            let trio = Trio::after(Setup { mutation, ..setup }, history);
            trio.unwrap_or_else(|| panic!("{history:?} is not possible")).fence().runs_twice()
        });
        assert_eq!(runs_twice, [false, true], "{mutation:?}");
    }
}

#[test]
fn a_node_is_reset_only_if_it_is_active_and_may_be_counted_as_reset() {
    for (history, is_fenced, resets) in [
        (&[][..], true, 1),
        (&[StopResource], true, 0),
        (&[StopResource, Cut, KillFencer(TARGET), Start(TARGET)], true, 0),
        (&[Cut, StopResource, ShutDown(TARGET)], true, 0),
        // A power cut, from which the target does not return, leaves no witness.
        (&[PowerOff(0), PowerOff(1), PowerOff(TARGET)], false, 0),
        // The other nodes have shut down, and the resource is slow to stop.
        (&[ShutDown(0), ShutDown(1)], false, 0),
        (&[PowerOff(0), ShutDown(1)], false, 0),
        (&[ShutDown(0), KillFencer(TARGET), Start(TARGET), ShutDown(1)], false, 0),
        // The other node's daemon is stopped, or returns while the target is lost.
        (&[Stop(1)], true, 1),
        (&[Stop(1), Cut, Start(1)], true, 1),
        // A restart in maintenance.
        (&[ShutDown(TARGET), Cut, Start(TARGET)], false, 0),
    ] {
        let trio = Trio::after(PLAIN, history).unwrap().fence();
        assert_eq!((trio.is_fenced, trio.resets), (is_fenced, resets), "{history:?}");
    }
}
