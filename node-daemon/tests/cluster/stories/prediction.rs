//! What `policy_engine::forecast::predict` says of a configuration change is what the cluster does.

#![allow(clippy::disallowed_methods, reason = "it tests the forecasts of policy-engine itself")]

use std::collections::{BTreeMap, BTreeSet};

use cib_model::{DateTime, Document, Score};
use cluster_messages::{CibUpdate, Scope};
use fastrand::Rng;
use policy_engine::forecast::{Assumptions, Change, ChangeKind, Forecast, predict};

use crate::scene::{Bed, Scene};
use crate::world::{id, name};

const PRIMITIVES: [&str; 5] = ["p", "q", "r", "u", "v"];
/// What constraints may name besides the primitives. Later ones depend on earlier ones, so there is no cycle.
const COLLECTIVES: [&str; 2] = ["c-clone", "g"];

/// Settings by key; each key stands for one place in the configuration.
#[derive(Debug, Default)]
struct Policy(BTreeMap<String, String>);

impl Policy {
    /// Sets or removes one to three settings.
    fn change(&mut self, random: &mut Rng) {
        for _ in 0..random.usize(1..=3) {
            if random.u8(..3) == 0
                && let Some(key) = random.choice(Vec::from_iter(self.0.keys().cloned()))
            {
                self.0.remove(&key);
            } else {
                let (key, value) = Policy::setting(random);
                self.0.insert(key, value);
            }
        }
    }

    fn setting(random: &mut Rng) -> (String, String) {
        let all = [&COLLECTIVES[..], &PRIMITIVES].concat();
        let at = random.usize(1..all.len());
        let (then, first) = (all[at], all[random.usize(..at)]);
        let any = all[random.usize(..all.len())];
        let primitive = random.choice([&PRIMITIVES[..], &["c", "g1", "g2"]].concat()).unwrap();
        let node = name(id(random.u32(1..=3)));
        let score = random.choice(["INFINITY", "-INFINITY", "100", "-50"]).unwrap();
        let constraint = |kind: &str, id: String, rest: String| {
            (format!("constraint {id}"), format!("<{kind} id='{id}' {rest}/>"))
        };
        match random.u8(..12) {
            0 | 1 => (format!("state {primitive}"), random.u32(..).to_string()),
            2 => (format!("meta {any} target-role"), "Stopped".to_owned()),
            3 => (format!("meta {any} resource-stickiness"), "200".to_owned()),
            4 => (format!("meta {primitive} allow-migrate"), "true".to_owned()),
            5 => (format!("absent {}", random.choice(["v", "g2"]).unwrap()), String::new()),
            6 => constraint(
                "rsc_order",
                format!("o-{first}-{then}"),
                format!("first='{first}' then='{then}'"),
            ),
            7 => constraint(
                "rsc_colocation",
                format!("c-{then}-{first}"),
                format!("rsc='{then}' with-rsc='{first}' score='{score}'"),
            ),
            8 => constraint(
                "rsc_colocation",
                format!("s-{then}"),
                format!(
                    "rsc='{then}' with-rsc='s-clone' with-rsc-role='Promoted' score='INFINITY'"
                ),
            ),
            9 => constraint(
                "rsc_location",
                "promoted".to_owned(),
                format!("rsc='s-clone' role='Promoted' node='{node}' score='{score}'"),
            ),
            _ => constraint(
                "rsc_location",
                format!("l-{any}"),
                format!("rsc='{any}' node='{node}' score='{score}'"),
            ),
        }
    }

    fn meta(&self, resource: &str) -> String {
        let prefix = format!("meta {resource} ");
        let pairs = self.0.iter().filter_map(|(key, value)| {
            let name = key.strip_prefix(&prefix)?;
            Some(format!("<nvpair id='{resource}-{name}' name='{name}' value='{value}'/>"))
        });
        format!(
            "<meta_attributes id='{resource}-meta'>{}</meta_attributes>",
            String::from_iter(pairs)
        )
    }

    fn primitive(&self, id: &str) -> String {
        if self.0.contains_key(&format!("absent {id}")) {
            return String::new();
        }
        let state = self.0.get(&format!("state {id}")).map_or("0", String::as_str);
        format!(
            "<primitive id='{id}' class='ocf' provider='virtual' type='Dummy'>{}<instance_attributes id='{id}-i'>\
             <nvpair id='{id}-state' name='state' value='{state}'/></instance_attributes><operations>\
             <op id='{id}-m' name='monitor' interval='60s' timeout='20s'/></operations></primitive>",
            self.meta(id)
        )
    }

    fn bed(&self) -> Bed {
        let (clone, members) = (self.primitive("c"), self.primitive("g1") + &self.primitive("g2"));
        let mut bed = Bed::three()
            .option("cluster-recheck-interval", "5s")
            .resource(&format!("<clone id='c-clone'>{}{clone}</clone>", self.meta("c-clone")))
            .resource(&format!("<group id='g'>{}{members}</group>", self.meta("g")))
            .resource(&PRIMITIVES.map(|id| self.primitive(id)).concat());
        let is_dangling = |xml: &str| self.0.contains_key("absent v") && xml.contains("'v'");
        let constraints =
            self.0.iter().filter(|(key, xml)| key.starts_with("constraint") && !is_dangling(xml));
        bed.constraints = constraints.map(|(_, xml)| xml.as_str()).collect();
        bed
    }
}

/// The agent calls that a change stands for, as [`Scene::changes`] writes them.
fn calls(change: &Change) -> Vec<String> {
    let call = |action: &str, node: &Option<String>| {
        format!("{action} {} {}", change.resource, node.as_deref().expect("a node"))
    };
    let (stop, start) = (|| call("stop", &change.from), || call("start", &change.to));
    match change.kind {
        ChangeKind::Start => vec![start()],
        ChangeKind::Stop => vec![stop()],
        ChangeKind::Restart | ChangeKind::Move => vec![stop(), start()],
        ChangeKind::Migrate => {
            vec![call("migrate_to", &change.from), call("migrate_from", &change.to), stop()]
        }
        kind => vec![call(&kind.to_string(), &change.to)],
    }
}

/// Predicts a change, makes it, and waits until the cluster is stable.
fn apply(scene: &mut Scene, proposed: &Document, assumptions: &Assumptions) -> Forecast {
    let current = scene.world.nodes[&scene.dc()].cib.document();
    // The DC would write its own options again, and that second change would abort the transition.
    let section = |cib: &Document, name| cib.elements().find(|e| e.name() == name).unwrap().id();
    let mut proposed = proposed.clone();
    let options = section(&proposed, "crm_config");
    proposed.remove_children(options);
    for set in current.element(section(current, "crm_config")).children() {
        proposed.copy_subtree(options, set);
    }
    let forecast = predict(current, &proposed, DateTime::from_epoch(0, 0), assumptions).unwrap();
    let content = Document::from_subtree(proposed.element(section(&proposed, "configuration")));
    let scope = Scope::Section("configuration".to_owned());
    scene.mark();
    scene.update(id(1), CibUpdate::Replace { scope, content: content.into(), keep_version: false });
    // A completed transition starts no other, so what follows from its result waits for the next recheck.
    let mut known = None;
    while known.replace(scene.changes().len()) != Some(scene.changes().len()) {
        scene.run(6.0);
        scene.settle();
    }
    forecast
}

/// Returns the kinds of change that occurred.
fn run(seed: u64, changes: usize) -> BTreeSet<ChangeKind> {
    let (mut random, mut policy) = (Rng::with_seed(seed), Policy::default());
    let mut scene = policy.bed().dark(seed);
    let mut assumptions = Assumptions::default();
    for (node, score) in [(id(1), 10), (id(2), 20), (id(3), 30)] {
        scene.reality().scores.insert(node, score);
        assumptions = assumptions.promotion_score("s", Some(&name(node)), Score::from(score));
    }
    scene.world.start_all();
    scene.settle();
    let mut kinds = BTreeSet::new();
    for step in 0..changes {
        policy.change(&mut random);
        let proposed = Document::parse(&policy.bed().xml()).unwrap();
        let forecast = apply(&mut scene, &proposed, &assumptions);
        // Fence devices have no resource agent that would record its calls.
        let of_agents = forecast.changes.iter().filter(|change| change.resource != "F");
        let (mut predicted, mut executed) =
            (Vec::from_iter(of_agents.flat_map(calls)), scene.changes());
        predicted.sort();
        executed.sort();
        assert_eq!(
            predicted, executed,
            "seed {seed}, change {step}: {}\n{policy:#?}",
            forecast.end
        );
        kinds.extend(forecast.changes.iter().map(|change| change.kind));
    }
    kinds
}

#[test]
fn a_few_random_changes_do_what_was_predicted() {
    assert!(!run(0, 10).is_empty());
}

#[test]
#[ignore = "takes 15 s without optimisation"]
fn two_hundred_random_changes_do_what_was_predicted() {
    use ChangeKind::{Demote, Migrate, Move, Promote, Restart, Start, Stop};
    if let Some(seed) = crate::variable("CLUSTER_SEED") {
        crate::chronicle::start();
        run(seed, 40);
        return;
    }
    let kinds: BTreeSet<ChangeKind> = (1..=5).flat_map(|seed| run(seed, 40)).collect();
    assert_eq!(kinds, [Start, Stop, Restart, Move, Migrate, Promote, Demote].into());
}

#[test]
fn a_primary_that_an_ordering_restarts_is_promoted_before_its_dependents_start() {
    let bed = |state: &str| {
        let mut bed = Policy([("state p".to_owned(), state.to_owned())].into()).bed();
        bed.constraints = "<rsc_order id='o' first='p' then='s-clone'/>\
            <rsc_colocation id='with' rsc='q' with-rsc='s-clone' with-rsc-role='Promoted' score='INFINITY'/>\
            <rsc_order id='o2' first='s-clone' first-action='promote' then='q' then-action='start'/>".to_owned();
        bed
    };
    let mut scene = bed("1").settled(1);
    let primary = scene.promoted();
    let forecast =
        apply(&mut scene, &Document::parse(&bed("2").xml()).unwrap(), &Assumptions::default());
    assert!(forecast.changes.iter().any(|change| change.kind == ChangeKind::Promote));
    assert_eq!(scene.did("s", "promote"), primary);
    assert_eq!(scene.did("s", "start").len(), 3);
    let changes = scene.changes();
    let at = |call: &str| changes.iter().position(|it| it.starts_with(call)).expect(call);
    assert!(at("stop q") < at("demote s") && at("promote s") < at("start q"), "{changes:?}");
}
