//! What holds of any small cluster, however odd its configuration and its history.
//!
//! `PLANNER_SEEDS=FROM..TO` chooses other clusters than the usual ones.

mod cib;
mod dice;

use cib_model::{DateTime, Document};
use policy_engine::explain::{Because, Kind, Standing};
use policy_engine::simulate::{Bounds, Ending};
use policy_engine::{Options, plan};
use std::ops::Range;

fn seeds() -> Range<u64> {
    let Some(given) = std::env::var_os("PLANNER_SEEDS") else { return 0..1000 };
    let (from, to) = given.to_str().and_then(|text| text.split_once("..")).expect("FROM..TO");
    from.parse().expect("the first seed")..to.parse().expect("the end of the seeds")
}

fn has_root(chain: &[Because]) -> bool {
    chain.last().is_some_and(|last| last.kind.is_root() && last.kind != Kind::Unexplained)
}

/// Returns true if the cluster comes to rest.
fn check(cib: &Document) -> bool {
    let now = DateTime::from_epoch(cib::NOW, 0);
    let options = Options { scores: true, ..Options::default() };
    let planned = plan(cib, now, &options);
    // Hash tables have other seeds in the second run, and its probes are not kept together.
    let again = plan(cib, now, &Options { explain: true, ..options });
    assert!(planned.transition == again.transition, "another transition");
    assert_eq!((planned.summary, planned.scores), (again.summary, again.scores));

    for action in again.record.expect("a record was asked for").actions {
        let needed = action.standing != Standing::NotNeeded;
        assert!(!needed || has_root(&action.because), "needed without cause: {action:?}");
        let blocked = action.standing == Standing::Blocked;
        assert!(!blocked || has_root(&action.blocked_by), "blocked without cause: {action:?}");
    }

    match crate::simulate(cib, &[], now, Bounds::default()).unwrap().execution().ending.clone() {
        Ending::Stable => true,
        Ending::Stuck | Ending::Loop { .. } => false,
        ending => panic!("neither rest nor a reason: {ending:?}"),
    }
}

#[test]
#[ignore = "slow"]
fn any_cluster_is_planned_alike_with_causes_and_comes_to_rest_or_says_why_not() {
    let (mut failed, mut at_rest, mut restless) = (Vec::new(), 0, 0);
    for seed in seeds() {
        match std::panic::catch_unwind(|| check(&cib::random(seed))) {
            Ok(true) => at_rest += 1,
            Ok(false) => restless += 1,
            Err(_) => {
                eprintln!("in seed {seed}");
                failed.push(seed);
            }
        }
    }
    println!("{at_rest} clusters came to rest, {restless} said why not");
    assert!(failed.is_empty(), "seeds {failed:?}; the first:\n{}", cib::random(failed[0]).to_xml());
    assert!(3 * restless < 30 + at_rest, "most clusters come to rest");
}

#[test]
fn the_restart_after_a_migration_to_the_same_node_has_a_cause() {
    for seed in [630_669, 638_272, 803_085] {
        check(&cib::random(seed));
    }
}
