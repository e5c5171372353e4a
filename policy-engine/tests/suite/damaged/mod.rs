//! Whatever a document says, it is planned, simulated, explained and told, in little time and memory.

mod damage;

use cib_model::{DateTime, Document};
use policy_engine::lint::{Assumptions, NoAgents, lint};
use policy_engine::report::status::Display;
use policy_engine::simulate::{Bounds, Event, Request};
use policy_engine::survey::{Depth, Survey, Surveyor};
use policy_engine::{Options, fence_devices, plan};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::sync::LazyLock;

fn now() -> DateTime {
    DateTime::from_epoch(1_790_000_000, 0)
}

/// A cluster with something of everything, new and after it has come to rest.
static CLUSTERS: LazyLock<[Document; 2]> = LazyLock::new(|| {
    let new = Document::parse(include_str!("cluster.xml")).expect("a well-formed cluster");
    let rest = crate::simulate(&new, &[], now(), Bounds::default()).expect("a valid cluster");
    [new, rest.cib().clone()]
});

/// Asks for everything that can be asked for.
fn ask(document: &Document) {
    let _ = plan(document, now(), &Options::default()).transition.to_xml();
    let everything = Options {
        scores: true,
        utilization: true,
        dot: true,
        explain: true,
        sanitized: true,
        ..Options::default()
    };
    let planned = plan(document, now(), &everything);
    let record = planned.record.as_ref().expect("a record was asked for");
    let resources = record.placements.iter().map(|p| p.resource.as_str());
    let actions = record.actions.iter().map(|a| a.key.as_str());
    for id in resources.take(20).chain(actions.take(20)) {
        let answer = planned.explain(id).expect("what is recorded can be explained");
        let _ = answer.to_string();
    }
    let request = Request {
        run: true,
        simulate: true,
        show_attributes: true,
        show_failcounts: true,
        show_scores: true,
        show_utilization: true,
        transition: true,
        dot: true,
        all_actions: true,
        now: Some(now()),
        data: true,
        ..Request::default()
    };
    let _ = policy_engine::simulate::run(document.clone(), &request);
    let bounds = Bounds { transitions: 2, actions: 4_000 };
    let _ = crate::simulate(document, &[Event::NodeFails("south".to_owned())], now(), bounds);
    let asked =
        Survey { nodes: Depth::Single, resources: Depth::None, bounds, ..Survey::default() };
    let surveyor = Surveyor::prepare(document, now(), &asked, &Assumptions::default());
    surveyor.scenarios().iter().for_each(|scenario| drop(surveyor.run(scenario)));
    let _ = policy_engine::report::monitor::monitor(document, now(), &Display::monitor());
    let _ = lint(document, now(), &Assumptions::default(), &NoAgents);
    let _ = fence_devices(document, "north", now());
}

/// The same documents in every run, others with `PROPTEST_RNG_SEED`; more with `PROPTEST_CASES`.
fn config() -> ProptestConfig {
    let given = ProptestConfig::default();
    let rng_seed = match given.rng_seed {
        RngSeed::Random => RngSeed::Fixed(7),
        fixed => fixed,
    };
    let cases = if given.cases == 256 { 24 } else { given.cases };
    ProptestConfig { cases, failure_persistence: None, rng_seed, ..given }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    #[ignore = "slow"]
    fn a_damaged_document_is_planned_all_the_same(damages in damage::damages()) {
        for mut document in CLUSTERS.clone() {
            for damage in &damages {
                damage::apply(&mut document, damage);
            }
            ask(&document);
        }
    }
}
