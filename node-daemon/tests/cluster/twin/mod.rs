//! Plays each history twice, with a feature on and off, and requires that the feature harms nothing.
//!
//! `TWIN_SEEDS=2000` plays that many histories, from `CLUSTER_FIRST`. `CLUSTER_SEED=N` replays one with both logs.

mod history;
mod judge;
mod layout;
mod player;
mod watchdog;

use std::ops::Range;

use cib_model::Document;
use cib_model::configuration::initial;

use crate::{chronicle, variable};
use history::Defect::{CrashLoop, FailedStart, SlowFailedStart, Unhealthy};
use history::Event::{
    self, AddResource, Break, Crash, ExpiredMove, Hang, LostStorage, PowerLoss, Prefer, Repair,
    Restart, SharedFault, Shutdown, StartByHand, Stumble, Unplug,
};
use history::History;
use layout::{Layout, NODES};

/// The `configuration` of each twin.
struct Feature {
    on: String,
    off: String,
}

impl Feature {
    fn self_healing() -> Feature {
        let mut defaults = initial::missing_in(&Document::new("cib"));
        let on = defaults.to_xml();
        for name in [cib_model::self_healing::OPTION, "migration-threshold"] {
            let pair = defaults.elements().find(|pair| pair.attribute("name") == Some(name));
            defaults.remove(pair.unwrap().id());
        }
        Feature { on, off: defaults.to_xml() }
    }

    /// Both twins have self-healing.
    fn health_checks() -> Feature {
        let on = Feature::self_healing().on;
        let unset = "<resources><primitive id='api'><meta_attributes id='api-meta'>\
            <nvpair id='api-check' name='health-check' value='#default'/></meta_attributes></primitive></resources>";
        Feature { off: on.replace("</configuration>", &format!("{unset}</configuration>")), on }
    }

    fn harms(&self, history: &History, seed: u64) -> Vec<String> {
        let (on, lengths) = player::play(history, seed, &self.on, None);
        let (off, _) = player::play(history, seed, &self.off, Some(&lengths));
        judge::harms(history, &on, &off)
    }
}

fn seeds() -> Range<u64> {
    if let Some(seed) = variable("CLUSTER_SEED") {
        chronicle::start();
        return seed..seed + 1;
    }
    let first = variable("CLUSTER_FIRST").unwrap_or(1);
    first..first + variable("TWIN_SEEDS").unwrap_or(4)
}

#[test]
fn self_healing_harms_nothing_in_random_histories() {
    let harmful = seeds().filter(|seed| {
        let history = history::draw(*seed);
        let harms = Feature::self_healing().harms(&history, *seed);
        if !harms.is_empty() {
            println!("seed {seed}: {history:?}\n  {}", harms.join("\n  "));
        }
        !harms.is_empty()
    });
    assert_eq!(Vec::from_iter(harmful), [0; 0]);
}

/// A resource is added while the start of a retry holds up the restart of the retried resource.
#[test]
fn a_new_resource_does_not_wait_for_a_retry() {
    for seed in [1014, 1220] {
        assert_eq!(Feature::self_healing().harms(&history::draw(seed), seed), [""; 0]);
    }
}

#[track_caller]
fn assert_harmless_in(layout: Layout, episodes: &[&[(Event, u64)]]) {
    let history = History { layout, episodes: episodes.iter().map(|it| it.to_vec()).collect() };
    crate::scene::each_seed(|seed| {
        assert_eq!(Feature::self_healing().harms(&history, seed), [""; 0])
    });
}

#[track_caller]
fn assert_harmless(events: &[(Event, u64)]) {
    assert_harmless_in(Layout::Mixed, &[events]);
}

#[test]
fn a_service_that_fails_slowly_delays_none_that_shares_its_clone_or_the_capacity() {
    let broken = [(Break("vm00", SlowFailedStart(35), NODES), 130)];
    let episodes: [&[_]; 3] = [&broken, &[(Crash("vm03"), 10)], &[(PowerLoss(2), 10)]];
    assert_harmless_in(Layout::Crowded { counts_capacity: true }, &episodes);
}

#[test]
fn services_return_together_from_a_shared_fault() {
    let episodes: [&[_]; 2] =
        [&[(SharedFault(CrashLoop, 50), 5)], &[(SharedFault(FailedStart, 10), 5)]];
    assert_harmless_in(Layout::Crowded { counts_capacity: false }, &episodes);
}

#[test]
fn an_instance_that_keeps_crashing_is_restarted_at_once() {
    let events = [(Break("cache", CrashLoop, &[1]), 40), (Repair("cache", NODES), 5)];
    assert_harmless_in(Layout::Crowded { counts_capacity: false }, &[&events]);
}

#[test]
fn many_failed_stops_delay_no_other_service() {
    assert_harmless_in(Layout::Crowded { counts_capacity: false }, &[&[(LostStorage(20), 20)]]);
}

#[test]
fn a_retry_finds_what_was_started_or_mounted_by_hand() {
    for (broken, started, node) in
        [("d", "d", 1), ("d", "d", 2), ("disk", "disk", 3), ("disk", "app", 3)]
    {
        assert_harmless(&[
            (Break(broken, FailedStart, NODES), 48),
            (Repair(broken, NODES), 0),
            (StartByHand(started, node), 30),
        ]);
    }
}

#[test]
fn a_wait_for_health_delays_no_recovery_and_no_command() {
    for event in
        [Crash("db"), Crash("api"), AddResource, Restart("report"), Shutdown(1), Shutdown(3)]
    {
        assert_harmless_in(
            Layout::Mixed,
            &[&[(Break("report", Unhealthy, NODES), 215)], &[(event, 10)]],
        );
    }
}

#[test]
fn a_wait_for_health_delays_no_retry_of_a_neighbour() {
    let passing = [(Break("worker", FailedStart, NODES), 30), (Repair("worker", NODES), 0)];
    assert_harmless_in(Layout::Mixed, &[&[(Break("report", Unhealthy, NODES), 700)], &passing]);
}

#[test]
fn a_failed_stop_does_not_limit_the_fencing_for_another_resource() {
    assert_harmless(&[
        (Hang("batch"), 0),
        (Break("batch", FailedStart, NODES), 40),
        (Hang("d"), 30),
    ]);
}

#[test]
fn a_crashing_worker_does_not_move_its_database() {
    assert_harmless(&[(Break("worker", CrashLoop, NODES), 120)]);
}

#[test]
fn an_idle_file_system_does_not_hold_its_group_on_a_broken_node() {
    for node in NODES.chunks(1) {
        assert_harmless(&[(Break("app", FailedStart, NODES), 20), (Repair("app", node), 0)]);
    }
}

#[test]
fn a_clone_that_needs_its_peers_returns() {
    assert_harmless(&[(Break("store", FailedStart, NODES), 30), (Repair("store", NODES), 0)]);
}

#[test]
fn a_new_preference_applies_after_a_recovery() {
    assert_harmless(&[
        (Break("d", FailedStart, NODES), 20),
        (Repair("d", &[3]), 70),
        (Repair("d", NODES), 0),
        (Prefer(1), 0),
    ]);
}

#[test]
fn an_expired_move_does_not_keep_a_replica_down() {
    assert_harmless(&[
        (ExpiredMove, 5),
        (Break("s", FailedStart, &[3]), 20),
        (Repair("s", &[3]), 0),
    ]);
}

#[test]
fn slow_retries_do_not_starve_a_shutdown() {
    for node in NODES {
        assert_harmless(&[
            (Break("app", SlowFailedStart(24), NODES), 0),
            (Break("batch", SlowFailedStart(31), NODES), 0),
            (Break("report", SlowFailedStart(38), NODES), 170),
            (Shutdown(*node), 10),
        ]);
    }
}

#[test]
fn a_retry_does_not_go_on_to_the_next_node_during_a_related_recovery() {
    let broken = [(Break("report", SlowFailedStart(15), NODES), 97)];
    assert_harmless_in(Layout::Mixed, &[&broken, &[(Hang("worker"), 40)]]);
}

#[test]
fn a_health_check_interrupts_no_service_that_recovers_by_itself() {
    let feature = Feature::health_checks();
    assert_ne!(feature.on, feature.off);
    let events = [Stumble("api"), Crash("api"), Stumble("api"), Crash("db")];
    let history =
        History { layout: Layout::Mixed, episodes: events.map(|event| vec![(event, 30)]).into() };
    crate::scene::each_seed(|seed| assert_eq!(feature.harms(&history, seed), [""; 0]));
}

#[test]
fn a_dead_link_moves_an_address_only_where_that_helps() {
    assert_harmless(&[(Unplug(&[2], 30), 20), (Unplug(NODES, 30), 30)]);
}
