//! Shortened histories that have shown a defect.

use std::time::Duration;

use cluster_messages::SubsystemId;

use super::shape::{Feature, Shape};
use crate::world::{Fault, World, id};

fn play(story: &str) {
    super::play(&serde_json::from_str(story).unwrap());
}

/// The DC still has a part of the history of a node whose executor began anew.
#[test]
fn nothing_is_stopped_before_what_depends_on_it_was_looked_for() {
    play(
        r#"{"seed":1189,"nodes":4,"features":["Group","Topology"],"faults":[
          [3676,{"Pause":[3,{"secs":4,"nanos":335000000}]}],
          [4368,{"Crash":[4,"Executor"]}],
          [4459,{"Pause":[2,{"secs":1,"nanos":589000000}]}]]}"#,
    );
}

/// The DC ordered `migrate_from` fifty times a second, for ever.
#[test]
fn nothing_migrates_to_a_remote_node_that_stays_off() {
    play(
        r#"{"seed":2750,"nodes":2,"features":["Remote","Migration","Topology"],"faults":[
          [8318,{"Kill":101}]]}"#,
    );
}

#[test]
fn self_healing_settles_when_a_fenced_remote_node_is_on_again() {
    play(
        r#"{"seed":956,"nodes":3,"features":["Remote","Guest","Topology","InitDefaults"],"faults":[
          [35648,{"FencingLingers":33}],
          [42236,{"Reboot":[3,101]}]]}"#,
    );
}

/// Some exclude the node as silent while others already hear it again.
#[test]
fn a_node_that_starts_anew_at_once_does_not_split_the_others() {
    let seeds = if cfg!(debug_assertions) { 4..=5 } else { 1..=200 };
    let faults = r#"[[6214,{"Kill":5}],[6431,{"Start":5}]]"#;
    for seed in seeds {
        play(&format!(r#"{{"seed":{seed},"nodes":6,"features":[],"faults":{faults}}}"#));
    }
}

/// The history of a guest's machine is lost with the executor of its host.
pub fn host_of_guests_begins_anew(seed: u64) {
    let shape = Shape { nodes: 3, features: [Feature::Guest].into(), settings: Default::default() };
    let mut world = shape.started(seed);
    crate::settle(&mut world, Duration::from_secs(20));
    let host = world.reality.lock().unwrap().places("vm")[0];
    world.fault(Fault::Crash(host, SubsystemId::Executor));
    let counts_as_fenced = |world: &World| {
        let mut elements = world.nodes[&host].cib.document().elements();
        elements.any(|state| state.attribute("node_fenced").is_some_and(|time| time != "0"))
    };
    assert!(world.run_until(world.now + Duration::from_secs(20), counts_as_fenced));
    let reality = world.reality.lock().unwrap();
    assert!(reality.deeds.iter().any(|deed| deed.resource == "vm" && deed.action == "stop"));
}

#[test]
fn a_guest_counts_as_fenced_only_when_its_machine_was_looked_for() {
    crate::thinned(1..=8).for_each(host_of_guests_begins_anew);
}

/// It kept feeding the watchdog, for which the others waited in vain.
#[test]
fn a_member_whose_stop_fails_is_fenced_by_its_watchdog() {
    play(
        r#"{"seed":6007936,"nodes":3,"features":["Watchdog"],"faults":[
          [3469,{"Shutdown":1}],[3472,{"Break":[1,"a","stop"]}]]}"#,
    );
}

/// The order arrives with the recovery of the old ring.
#[test]
fn no_start_begins_before_the_verdict_on_a_new_ring() {
    play(
        r#"{"seed":6000821,"nodes":3,"features":["Bundle"],"faults":[
          [10300,{"SlowLink":[2,1,379]}],[17862,{"Shutdown":3}]]}"#,
    );
}

/// A DC without quorum took the others for its members, and fenced their remote node.
#[test]
fn nodes_that_the_dc_has_never_seen_do_not_stay_members_in_the_cib() {
    play(
        r#"{"seed":6004607,"nodes":5,"features":["Remote","Migration","Ticket","MixedReleases","SlowAgents"],
          "faults":[[8726,"Heal"],[8940,{"OneWay":[5,1]}],[13337,{"Kill":101}],[26653,{"Cut":[5,3]}]]}"#,
    );
}

/// The refresh comes at the end, for the failed start of the connection.
#[test]
fn after_a_refresh_nothing_is_started_before_a_guest_was_found() {
    play(
        r#"{"seed":6008284,"nodes":6,
          "features":["Remote","Guest","Promotable","Topology","PacketLoss","IdleNodes"],"faults":[
          [4665,{"Clock":[1,61900]}],[9798,{"Kill":101}],[15037,{"Pause":[3,{"secs":0,"nanos":629000000}]}],
          [28108,"Heal"],[33869,"Heal"],[35109,"Heal"],[45860,{"Standby":[4,false]}],[50199,{"Cut":[3,5]}]]}"#,
    );
}

/// A node's table was written before a change of its own attribute, and delivered after it.
#[test]
fn an_old_table_does_not_undo_a_change_on_the_other_nodes() {
    play(
        r#"{"seed":7009513,"nodes":2,"features":["Group","Topology","AsIfLarge"],"faults":[
          [7315,{"SlowLink":[2,1,395]}],[7370,{"Fail":[2,"g2"]}],[7683,{"Fencing":false}],
          [7700,{"Pause":[2,{"secs":3,"nanos":857000000}]}],[8020,{"OneWay":[2,1]}],[8826,{"Clock":[2,-182628]}]]}"#,
    );
}

/// The new controller of the promoted instance's node waits for its executor.
#[test]
fn nothing_is_promoted_while_it_is_so_on_a_member_that_has_not_joined() {
    play(
        r#"{"seed":8003243,"nodes":2,"features":["Promotable","SlowDisks"],"faults":[
          [6371,{"Hang":[1,"Executor"]}],[6642,{"Crash":[1,"Fencer"]}]]}"#,
    );
}

/// The DC got the CIB to plan for between two rings, took that for the loss of quorum, and stopped everything.
#[test]
fn a_ring_that_forms_anew_while_the_dc_plans_stops_nothing() {
    for seed in 1..=3 {
        let mut world = crate::started(3, seed);
        crate::settle(&mut world, Duration::from_secs(10));
        let dc = world.nodes[&id(1)].controller.dc().unwrap();
        world.fault(Fault::Hang(dc, SubsystemId::Attributes));
        world.fault(Fault::Write(dc, "change".to_owned()));
        world.run_for(Duration::from_millis(50));
        world.fault(Fault::Pause(dc, Duration::from_millis(990)));
        world.run_for(Duration::from_secs(2));
        assert!(world.reality.lock().unwrap().deeds.iter().all(|deed| deed.action != "stop"));
    }
}

/// A stop ended there while nobody was connected, and what depends on that service was started.
#[test]
fn a_remote_node_that_is_connected_again_is_probed_before_a_start() {
    play(
        r#"{"seed":11004361,"nodes":2,"features":["Remote","Group"],"faults":[
          [5629,{"Define":[2,"a",231]}],[5723,{"Crash":[1,"Cib"]}]]}"#,
    );
}

/// The next DC knew only that it had wanted to leave, and started the service a second time.
#[test]
fn a_leaving_dc_that_is_cut_off_during_its_last_stop_is_fenced() {
    play(
        r#"{"seed":11006114,"nodes":3,"features":["Guest","SlowDisks"],"faults":[
          [3787,{"Endless":[1,"vm","stop"]}],[4143,{"Shutdown":1}],[4897,{"Kill":2}],[7069,{"Cut":[2,3]}]]}"#,
    );
}

/// The connection was stopped and started for ever.
#[test]
fn an_old_migration_to_a_node_whose_clock_is_behind_is_over() {
    play(
        r#"{"seed":11013502,"nodes":6,"features":["Remote"],"faults":[
          [8770,{"Standby":[1,true]}],[40072,{"Clock":[2,-58582]}],[47770,{"Kill":2}]]}"#,
    );
}

/// Quorum is lost while the node is probed; what was not found yet went on running, without what it depends on.
#[test]
fn without_quorum_a_remote_node_is_probed_before_it_is_left() {
    play(
        r#"{"seed":12013094,"nodes":5,"features":["Remote","Group","PacketLoss"],"faults":[
          [8045,{"Cut":[1,4]}],[8121,{"Shutdown":2}],[9122,{"Define":[1,"a",189]}]]}"#,
    );
}

#[test]
fn a_new_dc_does_not_build_on_what_is_stopping_on_a_remote_node() {
    play(
        r#"{"seed":13000594,"nodes":2,"features":["Remote","Group","Promotable","Rules"],"faults":[
          [7409,{"Define":[2,"a",56]}],[7518,{"Crash":[2,"Controller"]}]]}"#,
    );
}

/// Stops were sent through a node without a connection, and the remote node was fenced for their loss.
#[test]
fn a_connection_whose_migration_is_given_up_still_carries_the_stops() {
    let text = r#"{"seed":13004698,"nodes":2,"features":["Remote","Group","Promotable","Topology","PacketLoss"],"faults":[
      [7904,{"Cut":[1]}],[7922,{"Clock":[1,88887]}],[8009,{"Write":[1,"36fc67db"]}],[8012,{"OneWay":[1,2]}],
      [8030,{"Standby":[2,true]}],[8054,{"Standby":[1,true]}],[8300,"Heal"]]}"#;
    let story: super::Story = serde_json::from_str(text).unwrap();
    let mut world = story.shape.started(story.seed);
    super::play::play(&story, &mut world);
    assert!(world.reality.lock().unwrap().fenced.is_empty());
}

/// The result of its fencing came a minute late, and its new services were started a second time.
#[test]
fn a_node_that_a_later_dc_has_let_in_does_not_count_as_fenced() {
    play(
        r#"{"seed":15051271,"nodes":4,
          "features":["Guest","Topology","QuorumDevice","MixedReleases","SlowAgents","PacketLoss"],"faults":[
          [7184,{"Hang":[1,"Fencer"]}],[7379,{"Kill":4}],[7546,{"Standby":[3,true]}]]}"#,
    );
}

/// The former host of the connection recorded `migrate_from` as in flight again, and the plan left the target out.
#[test]
fn a_service_that_has_migrated_to_a_remote_node_is_not_started_again() {
    play(
        r#"{"seed":16050403,"nodes":4,"features":["Remote","Migration","Ticket","Topology"],"faults":[
          [4789,{"Shutdown":1}],[4848,{"Crash":[1,"Cib"]}]]}"#,
    );
}

/// The new controller kept the probe from before the clean-up, and nobody recorded the end of the start.
#[test]
fn a_clean_up_holds_for_a_controller_that_begins_anew() {
    play(
        r#"{"seed":16051427,"nodes":2,"features":["SlowAgents","AsIfLarge"],"faults":[
          [1550,{"Kill":1}],[2399,{"Cut":[2]}],[2616,{"CleanUp":[2,"a"]}],[2783,{"Crash":[2,"Scheduler"]}]]}"#,
    );
}

/// The quorum device changed sides, and each side took the other for idle.
#[test]
fn half_of_the_nodes_do_not_take_a_missing_one_for_idle() {
    play(
        r#"{"seed":16070368,"nodes":4,"features":["Guest","Group","Ticket","QuorumDevice","SlowAgents","AsIfLarge"],"faults":[
          [8846,{"Cut":[3,4]}],[8914,{"Kill":2}],[10549,{"Delete":[1,"x"]}]]}"#,
    );
}

/// The plan had a circle, as that of the reference has.
#[test]
fn a_failed_guest_is_recovered_while_a_remote_node_is_to_be_connected() {
    play(
        r#"{"seed":1,"nodes":3,"features":["Remote","Guest"],"faults":[
          [24198,{"CutLine":[1,101]}],[31034,{"Fail":[2,"vm"]}],[32784,{"OneWay":[2,1]}],
          [37096,{"Standby":[2,true]}]]}"#,
    );
}

/// It led at once to get out, gained quorum, and fenced a node that was a moment late.
#[test]
fn a_node_that_leaves_during_the_start_fences_nobody() {
    play(
        r#"{"seed":16092820,"nodes":7,"features":["Remote","Bundle","PacketLoss"],"faults":[
          [2093,{"Shutdown":6}]]}"#,
    );
}

/// A node that had been cut off excluded a healthy one, for accusing the node that had just died.
#[test]
fn a_true_accusation_after_a_brief_cut_costs_no_node() {
    play(
        r#"{"seed":15051002,"nodes":5,"features":["Remote","Promotable","SlowAgents"],"faults":[
          [4983,"Heal"],[5371,{"Cut":[5,3]}],[5612,{"Kill":5}],[5877,"Heal"],[5933,{"Crash":[5,"Cib"]}]]}"#,
    );
}

/// The stop at the source waited for the connection, whose migration waited for that stop.
#[test]
fn a_service_migrates_to_a_remote_node_whose_connection_migrates() {
    play(
        r#"{"seed":4,"nodes":3,"features":["Remote","Group","Promotable","Bundle","Migration"],"faults":[
          [8732,{"Define":[1,"a",91]}],[10186,{"Endless":[2,"c","monitor"]}],[13101,{"Kill":3}],
          [15096,{"Shutdown":2}],[16625,{"Shutdown":1}]]}"#,
    );
}

/// The stop of the connection waited for the arrival, which waited for its next start.
#[test]
fn a_service_migrates_to_a_remote_node_whose_connection_is_restarted() {
    play(
        r#"{"seed":25000063,"nodes":2,"features":["Remote","Migration","SlowAgents"],"faults":[
          [6359,{"Kill":101}],[17669,{"Start":101}],[19951,{"Standby":[1,true]}]]}"#,
    );
}

/// Its controller hung, and the record of its last start had not got through the cut.
#[test]
fn nothing_is_started_before_a_node_that_is_back_unfenced_has_joined() {
    play(
        r#"{"seed":26072116,"nodes":3,"features":["Bundle","Utilization","Rules","Watchdog"],"faults":[
          [2366,{"Shutdown":2}],[2414,{"OneWay":[1,3]}],[2718,{"Hang":[1,"Controller"]}]]}"#,
    );
}

/// With the history of the fenced source the plan lost sight of the arrival, and let the node go.
#[test]
fn a_service_that_is_arriving_from_a_fenced_node_is_stopped() {
    play(
        r#"{"seed":27015679,"nodes":2,"features":["Remote","Promotable","Migration","Utilization","SlowAgents"],"faults":[
          [7684,{"Kill":101}],[7686,{"Kill":2}],[7909,{"Start":2}],[8154,{"Shutdown":2}],[9449,{"Cut":[1]}]]}"#,
    );
}

/// A clean-up had erased the stop that was in flight, so the next DC took the node for gone in order.
#[test]
fn a_leaving_dc_that_is_lost_after_a_clean_up_is_fenced() {
    play(
        r#"{"seed":29018096,"nodes":3,"features":["MixedReleases"],"faults":[
          [4980,{"Define":[3,"a",178]}],[5039,{"Crash":[3,"Executor"]}],[5168,{"Shutdown":3}],
          [5192,{"CleanUp":[3,"b"]}],[5220,{"Kill":3}]]}"#,
    );
}

/// Its CIB manager hung, so that nobody heard of the start, and its next controller could not join.
#[test]
fn what_a_node_has_started_unheard_is_not_started_while_its_controller_begins_anew() {
    play(
        r#"{"seed":30202058,"nodes":3,"features":[],"faults":[
          [9048,{"Standby":[2,true]}],[9098,{"Hang":[3,"Cib"]}],[9184,{"Crash":[3,"Controller"]}]]}"#,
    );
}

/// Its executor had crashed, the DC was lost before it could fence, and the next one took the node for idle.
#[test]
fn a_node_that_the_last_dc_has_expected_is_fenced_by_the_next() {
    play(
        r#"{"seed":30305051,"nodes":7,"features":["Promotable","Ticket"],"faults":[
          [2029,{"Hang":[5,"Scheduler"]}],[2146,"Heal"],[2176,{"Crash":[2,"Executor"]}],[2188,{"Kill":2}]]}"#,
    );
}

/// The CIB of a restarted node replaced the one that showed its stop as in flight.
#[test]
fn a_node_that_wanted_to_leave_and_that_the_cib_has_forgotten_is_fenced() {
    play(
        r#"{"seed":30300278,"nodes":5,"features":["Group","Rules"],"faults":[
          [5558,{"Shutdown":2}],[5609,{"Crash":[3,"Controller"]}],[5625,{"Shutdown":1}],
          [5666,{"Hang":[2,"Executor"]}],[5711,{"Shutdown":4}],[5721,{"Cut":[1,4]}],[5772,{"Cut":[2,4,5]}],
          [5806,{"Standby":[4,true]}],[5845,{"Kill":4}],[6416,{"Delete":[3,"x"]}]]}"#,
    );
}

/// It answered its own `no-vote` for ever.
#[test]
fn a_node_that_gives_up_during_an_election_exits() {
    play(
        r#"{"seed":79,"nodes":3,"features":["Remote","Guest","Group","Utilization","IdleNodes"],"faults":[
          [3741,{"Admin":[3,{"Move":["vm",2]}]}],[3752,{"Crash":[2,"Executor"]}],[3781,{"Kill":2}],
          [3827,{"Crash":[2,"Fencer"]}],[3850,"Heal"],[3857,{"Crash":[2,"Fencer"]}],[3895,{"Start":2}],
          [3914,{"Shutdown":2}],[3927,{"Shutdown":2}]]}"#,
    );
}

/// The cancellation timed out and was sent again for as long as maintenance mode lasted.
#[test]
fn a_monitor_on_a_disconnected_guest_is_cancelled() {
    play(
        r#"{"seed":5174,"nodes":3,"features":["Bundle","Topology","SlowAgents"],"faults":[
          [10123,{"Shutdown":3}],[12256,{"Admin":[1,{"Maintenance":true}]}],[12637,{"Crash":[1,"Controller"]}]]}"#,
    );
}

/// The scheduler restarts it on the source, which is all that is left of the partition.
#[test]
fn a_frozen_partition_does_not_restart_a_resource_that_has_migrated_out_of_it() {
    play(
        r#"{"seed":5386,"nodes":3,"features":["Guest","Migration","Utilization","GuestMigration"],
          "settings":{"no-quorum-policy":"freeze"},"faults":[
          [6361,{"Slow":["b","migrate_from",{"before_ms":1,"after_ms":11397}]}],[6361,{"Admin":[2,{"Move":["b",2]}]}],
          [6510,{"Admin":[2,{"Move":["b",3]}]}],[6833,{"Kill":2}],[6858,{"Kill":1}]]}"#,
    );
}

/// The restarted controller recorded it as pending again, and its result was not recorded.
#[test]
fn an_operation_that_outlives_a_refresh_and_its_controller_does_not_stay_pending() {
    play(
        r#"{"seed":6446,"nodes":2,"features":["Group","Migration","MixedReleases","SlowDisks","PacketLoss"],
          "settings":{"dc-deadtime":"2s","join-finalization-timeout":"10s","cluster-delay":"5s",
          "shutdown-escalation":"10s","timeout":"60s","on-fail":"block","on-fail-promoted":"demote"},"faults":[
          [6758,{"Slow":["b","migrate_to",{"before_ms":26085,"after_ms":0}]}],
          [6758,{"Admin":[1,{"Move":["b",2]}]}],
          [6804,{"Crash":[1,"Fencer"]}],
          [6908,{"Crash":[2,"Cib"]}],
          [7013,{"Hang":[1,"Cib"]}],
          [7047,{"Crash":[2,"Controller"]}],
          [7062,{"Cut":[1]}],
          [7211,{"Admin":[1,"Refresh"]}],
          [7291,{"Hang":[1,"Scheduler"]}],
          [7323,{"Admin":[1,"Refresh"]}],
          [7419,{"Admin":[2,"CleanUpAll"]}]]}"#,
    );
}

/// The source's controller restarts, so the next transition does not wait for the migration.
#[test]
fn the_target_of_a_pending_migration_is_not_shut_down() {
    play(
        r#"{"seed":6614,"nodes":3,"features":["Bundle","Migration","Rules","Watchdog","SlowDisks"],
          "settings":{"requires":"nothing"},"faults":[
          [10180,{"Slow":["b","migrate_to",{"before_ms":1,"after_ms":2282}]}],[10180,{"Admin":[1,{"Move":["b",3]}]}],
          [10343,{"Shutdown":3}],[10450,{"Shutdown":1}],[10458,{"Crash":[2,"Fencer"]}]]}"#,
    );
}

/// The DC received no result, took the stop for failed, and fenced the node.
#[test]
fn a_queued_stop_that_a_refresh_cancels_is_acknowledged() {
    play(
        r#"{"seed":101339,"nodes":3,"features":["Group","Promotable","Bundle","Migration","Utilization","Watchdog","MixedReleases"],
          "settings":{"timeout":"60s","multiple-active":"stop_only","on-fail":"block"},"faults":[
          [10210,{"Slow":["b","migrate_from",{"before_ms":41796,"after_ms":0}]}],
          [10210,{"Admin":[3,{"Move":["b",1]}]}],
          [10370,{"Kill":3}],
          [10430,{"Admin":[1,{"Move":["b",1]}]}],
          [10620,{"Slow":["b","migrate_to",{"before_ms":9461,"after_ms":16058}]}],
          [11002,{"Start":3}],
          [11146,{"Admin":[3,"RefreshAll"]}],
          [11522,{"DiskErrors":3}],
          [11543,{"Fencing":true}],
          [11698,{"Standby":[3,true]}],
          [11909,{"FencingLingers":1}],
          [12008,{"Kill":3}],
          [12382,{"Hang":[3,"Attributes"]}],
          [12485,{"Clock":[3,-88678]}]]}"#,
    );
}

/// The target's claim could never be released, so the resource stayed down.
#[test]
fn a_migration_ends_when_the_guest_that_is_its_source_is_stopped() {
    play(
        r#"{"seed":201241,"nodes":2,"features":["Guest","Migration","Rules","QuorumDevice","IdleNodes","GuestMigration"],
          "settings":{"timeout":"60s"},"faults":[
          [9366,{"Slow":["b","migrate_to",{"before_ms":14730,"after_ms":0}]}],
          [9366,{"Admin":[1,{"Move":["b",1]}]}],
          [11028,{"Fencing":true}],
          [11138,{"Admin":[2,{"Move":["b",2]}]}],
          [11352,{"Admin":[2,{"NodeMaintenance":false}]}],
          [13344,{"Hang":[1,"Cib"]}],
          [14332,{"Start":1}],
          [14420,{"CleanUp":[1,"vm"]}]]}"#,
    );
}

/// The refresh changed the configuration next, and the write was taken for part of the version before the split.
#[test]
fn a_write_at_the_moment_of_a_partition_is_kept_or_saved() {
    play(
        r#"{"seed":303986,"nodes":3,"features":[],"faults":[[6230,{"Admin":[3,{"NodeMaintenance":true}]}],
          [6302,{"Cut":[3]}],[6387,{"Write":[3,"d118a365"]}],[6719,{"Admin":[3,"Refresh"]}]]}"#,
    );
}

/// The second device of the level was not used until the query timed out.
#[test]
fn fencing_does_not_wait_for_a_fencer_that_has_restarted() {
    play(
        r#"{"seed":800762,"nodes":5,"features":["Topology"],"settings":{},"faults":[
          [3336,{"Kill":1}],
          [3675,{"Hang":[2,"Fencer"]}]]}"#,
    );
}

/// The abort interrupted the next migration, which left stale history again.
#[test]
fn deleting_stale_history_does_not_abort_the_transition() {
    play(
        r#"{"seed":800743,"nodes":3,"features":["Remote","Guest","Migration","Utilization","SlowAgents","GuestMigration"],"settings":{"no-quorum-policy":"freeze","join-finalization-timeout":"10s","shutdown-escalation":"10s","timeout":"60s","requires":"nothing","on-fail-promoted":"demote"},"faults":[
          [9054,{"Admin":[2,{"Move":["vm",2]}]}],
          [9057,{"Admin":[3,{"Move":["vm",1]}]}],
          [9070,{"Crash":[3,"Cib"]}],
          [9088,{"Start":3}],
          [9113,{"Kill":3}],
          [9119,{"Kill":3}],
          [9136,{"Crash":[3,"Executor"]}],
          [9150,{"Crash":[3,"Fencer"]}]]}"#,
    );
}

/// The probe replaced the stop in the history, so the resource was restarted for ever.
#[test]
fn a_probe_of_the_source_finishes_a_migration() {
    play(
        r#"{"seed":800387,"nodes":6,"features":["Migration","Rules"],"settings":{"dc-deadtime":"5s","timeout":"60s","multiple-active":"stop_only","on-fail-stop":"block","on-fail-promoted":"demote"},"faults":[
          [6009,{"Slow":["b","stop",{"before_ms":25120,"after_ms":0}]}],
          [6009,{"Admin":[4,{"Move":["b",5]}]}],
          [6222,{"Start":3}],
          [6237,"Heal"],
          [6298,{"Admin":[5,{"Move":["b",2]}]}],
          [6417,{"Write":[3,"2e37c266"]}],
          [6539,{"Write":[4,"1fb25a25"]}],
          [6724,{"Standby":[3,true]}],
          [7120,{"Admin":[6,"CleanUpAll"]}],
          [7214,{"Slow":["b","stop",{"before_ms":36247,"after_ms":0}]}],
          [7500,{"Kill":1}],
          [7676,{"Pause":[5,{"secs":7,"nanos":972000000}]}],
          [7987,{"Hang":[2,"Controller"]}]]}"#,
    );
}

/// The majority knew node 6 as shut down, did not fence it, and started `c` a second time.
#[test]
fn a_frozen_partition_moves_nothing_to_a_node_that_has_just_started() {
    play(
        r#"{"seed":804433,"nodes":7,"features":[],"settings":{"no-quorum-policy":"freeze","dc-deadtime":"2s","timeout":"60s"},"faults":[
          [3024,{"Shutdown":6}],
          [4524,{"Slow":["b","start",{"before_ms":18184,"after_ms":10496}]}],
          [4524,{"Admin":[5,{"Move":["b",4]}]}],
          [4611,{"Admin":[2,{"Move":["b",3]}]}],
          [4889,{"Cut":[6,3]}],
          [5923,{"Kill":4}]]}"#,
    );
}

#[test]
fn a_stop_that_a_refresh_cancels_has_not_succeeded() {
    play(
        r#"{"seed":1559,"nodes":3,"features":["Watchdog"],"settings":{"timeout":"60s"},"faults":[
          [10807,{"Slow":["c","start",{"before_ms":10914,"after_ms":9438}]}],
          [10807,{"Admin":[3,{"Move":["c",1]}]}],
          [11488,{"Shutdown":1}],
          [11777,{"Crash":[1,"Cib"]}],
          [12273,{"Admin":[1,"RefreshAll"]}]]}"#,
    );
}
