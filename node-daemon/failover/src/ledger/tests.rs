//! Single changes of the ledger.

use std::time::Duration;

use policy_engine::transition::FenceTask;

use super::*;

fn three_up() -> Ledger {
    let names = (1..=3).map(|id| (id, format!("node{id}"))).collect();
    let mut ledger = Ledger::new(Document::new("cib"), names);
    (1..=3).for_each(|node| ledger.change(node, 1, Change::Join { start: 1 }).unwrap());
    ledger
}

/// Node 2 is to fence node 3.
fn order_fencing(ledger: &mut Ledger, basis: Basis) {
    let work = Work::Fence {
        target: 3,
        name: "node3".into(),
        task: FenceTask::Off,
        timeout: Duration::ZERO,
    };
    let order = Order { key: "key".into(), node: 2, work };
    ledger.change(basis.leader, 1, Change::Order(basis, Box::new(order), None)).unwrap();
}

#[test]
fn of_two_leaders_that_planned_from_one_version_the_first_counts() {
    let mut ledger = three_up();
    for leader in [1, 2, 1] {
        order_fencing(&mut ledger, Basis { leader, version: 3 });
    }
    assert_eq!(ledger.orders.len(), 2);
}

#[test]
fn an_order_that_was_planned_before_a_node_came_back_is_dropped() {
    let mut ledger = three_up();
    ledger.change(3, 1, Change::Join { start: 2 }).unwrap();
    order_fencing(&mut ledger, Basis { leader: 1, version: 3 });
    assert!(ledger.orders.is_empty());
}

#[test]
fn a_late_report_of_a_lost_node_marks_nobody_as_fenced() {
    let mut ledger = three_up();
    order_fencing(&mut ledger, Basis { leader: 1, version: 3 });
    ledger.change(1, 1, Change::Lose { node: 2 }).unwrap();
    ledger.change(2, 1, Change::Report(Ending::Done { key: "key".into() })).unwrap();
    assert!(ledger.up().eq([1, 3]));
}

#[test]
fn a_fence_result_does_not_end_a_later_tenure() {
    let mut ledger = three_up();
    order_fencing(&mut ledger, Basis { leader: 1, version: 3 });
    ledger.change(3, 1, Change::Join { start: 2 }).unwrap();
    ledger.change(2, 1, Change::Report(Ending::Done { key: "key".into() })).unwrap();
    assert!(ledger.up().eq([1, 2, 3]) && !ledger.is_busy());
}

#[test]
fn snapshots_of_different_formats_are_unreadable_both_ways() {
    let mut ledger = three_up();
    let snapshot = ledger.snapshot();
    assert!(as_xml::deserialize(&mut postcard::Deserializer::from_bytes(&snapshot)).is_err());
    ledger.restore(&postcard::to_stdvec(&("<cib/>", &ledger.names)).unwrap());
    assert!(ledger.names.is_empty());
}

#[test]
fn a_member_that_joins_learns_the_orders_under_way() {
    let (mut ledger, mut joiner) = (three_up(), three_up());
    order_fencing(&mut ledger, Basis { leader: 1, version: 3 });
    joiner.restore(&ledger.snapshot());
    assert!(joiner.is_busy());
}
