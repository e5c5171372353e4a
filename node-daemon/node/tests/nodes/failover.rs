//! Lost nodes, failed operations and fencing tokens.

use std::fs;
use std::time::Duration;

use cluster_lab::TIMEOUT;
use cluster_node::{Error, Event};

use crate::bed::{Bed, Fault, POWER, await_on, writer};

#[test]
fn tokens_rise_across_a_failover_a_return_and_a_restart_of_all_nodes() {
    let (bed, policy) = (Bed::new(3), writer(""));
    let mut nodes = bed.start_all(&policy);
    await_on(&nodes[0], "writer", "anna");
    bed.record.take_until("start writer anna");

    nodes[0].kill();
    assert_eq!(nodes[0].shutdown(TIMEOUT), Err(Error::Killed));
    assert_eq!(nodes[0].events().last(), Some(Event::Stopped));
    let calls = bed.record.take_until("start writer bert");
    assert_eq!(calls, ["stop writer anna", "off power anna", "start writer bert"]);

    nodes[0] = bed.start("anna", &policy);
    assert_eq!(
        bed.record.take_until("start writer anna"),
        ["stop writer bert", "start writer anna"]
    );

    nodes.iter().rev().for_each(|node| node.shutdown(TIMEOUT).unwrap());
    assert_eq!(bed.record.take_until("stop writer anna"), ["stop writer anna"]);
    let nodes = bed.start_all(&policy);
    await_on(&nodes[0], "writer", "anna");
    let tokens = bed.record.with(|state| state.tokens.clone());
    assert!(tokens.len() >= 4 && tokens.is_sorted_by(|old, new| old < new), "{tokens:?}");
}

#[test]
fn two_nodes_fail_over_although_the_first_attempt_to_fence_panics() {
    let bed = Bed::new(2);
    let nodes = bed.start_all(&writer(""));
    bed.record.take_until("start writer anna");
    bed.record.fail("off power anna", Fault::Panic);
    nodes[0].kill();
    let calls = bed.record.take_until("start writer bert");
    assert_eq!(calls, ["stop writer anna", "off power anna", "start writer bert"]);
    assert!(bed.record.with(|state| state.faults.is_empty()));
}

#[test]
fn a_panic_and_a_hang_are_failed_operations() {
    let bed = Bed::new(1);
    let policy = format!(
        "{POWER}[resource.writer]\nagent = 'ocf:rust:Probe'\nmonitor = {{ interval = '1s', timeout = '2s' }}"
    );
    // The stop waits behind the monitor for longer than its timeout.
    let policy = policy + "\nop.stop.timeout = '2s'";
    let nodes = bed.start_all(&policy);
    bed.record.take_until("start writer anna");
    for (fault, reason) in
        [(Fault::Panic, "panicked"), (Fault::Hang(Duration::from_secs(6)), "within 2s")]
    {
        bed.record.fail("monitor writer anna", fault);
        assert_eq!(
            bed.record.take_until("start writer anna"),
            ["stop writer anna", "start writer anna"]
        );
        let status = await_on(&nodes[0], "writer", "anna");
        assert!(status.failures()[0].reason.contains(reason), "{:?}", status.failures());
    }
}

#[test]
fn an_instance_is_promoted_by_its_score_and_demoted_when_its_node_is_killed() {
    let bed = Bed::new(3);
    let nodes = bed.start_all(&format!(
        "{POWER}resource.db = {{ agent = 'ocf:rust:Probe', params.primary = 'bert' }}
         resource.dbs = {{ clone = 'db', meta.promotable = true }}"
    ));
    bed.record.take_until("promote db bert");
    nodes[0].client().wait_until(TIMEOUT, |status| status.promoted_on("db") == ["bert"]).unwrap();
    bed.record.with(|state| state.calls.clear());
    nodes[1].kill();
    assert_eq!(
        bed.record.take_until("off power bert"),
        ["demote db bert", "stop db bert", "off power bert"]
    );
}

#[test]
fn tokens_rise_when_no_node_remembers_the_last_one() {
    let bed = Bed::new(1);
    for _ in 0..3 {
        drop(await_on(&bed.start_all(&writer(""))[0], "writer", "anna"));
        fs::remove_dir_all(bed.directory.path().join("anna")).unwrap();
        // The documented margin between two starts.
        std::thread::sleep(Duration::from_secs(2));
    }
    let tokens = bed.record.with(|state| state.tokens.clone());
    assert!(tokens.len() == 3 && tokens.is_sorted_by(|old, new| old < new), "{tokens:?}");
}

#[test]
fn a_resource_that_fails_its_last_stop_keeps_a_new_node_from_starting() {
    let bed = Bed::new(1);
    let nodes = bed.start_all(&writer(""));
    await_on(&nodes[0], "writer", "anna");
    nodes[0].set_maintenance(None, true, TIMEOUT).unwrap();
    bed.record.fail("stop writer anna", Fault::Panic);
    let error = nodes[0].shutdown(TIMEOUT).unwrap_err().to_string();
    assert!(error.contains("failed to stop: writer"), "{error}");
    assert!(bed.builder("anna").start().unwrap_err().to_string().contains("already running"));
}
