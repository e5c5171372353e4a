//! `apply --try`. The client only commits; the DC does the rest.

use std::time::Duration;

use cib_model::configuration::Configuration;
use cib_model::configuration::trial::{self, Outcome, Trial};
use cib_model::patch::Patch;
use cib_model::{DateTime, Document};
use cluster_messages::{CibUpdate, Scope, SharedDocument};
use cluster_policy::{Applied, Context, Policy, Store, plan};
use policy_engine::healing::failures;

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{EPOCH, Fault, World, id};

const SECONDS: u64 = 30;
const RESTORED: &str = "everything that ran before is running again";
const WEB: &str =
    "[resource.web]\nagent = 'ocf:virtual:Dummy'\nmonitor = '5s'\nprefers.node2 = 50\n";

struct Snapshot(Document);

impl Store for Snapshot {
    fn query(&mut self) -> Result<Document, cluster_policy::StoreError> {
        Ok(self.0.clone())
    }

    fn patch(&mut self, patch: Document) -> Result<(), cluster_policy::StoreError> {
        self.0 = Patch::read(patch.root()).unwrap().applied(&self.0).unwrap();
        Ok(())
    }
}

fn cib(world: &World) -> &Document {
    let dc = world.nodes.values().find(|sim| sim.controller.leads());
    dc.or(world.nodes.values().next()).unwrap().cib.document()
}

fn export(cib: &Document) -> String {
    Configuration::from_cib(cib).unwrap().to_toml()
}

fn phase(world: &World) -> Option<&str> {
    cib(world).get_by_id("understudy-trial-phase")?.attribute("value")
}

struct Fixture {
    scene: Scene,
    /// The policy of the bed alone.
    base: String,
    original: String,
    /// With the deadline by the real clock, which the client knows the trial by.
    client: Option<(Applied, i64)>,
    deadline: i64,
}

impl Fixture {
    fn new(bed: Bed, seed: u64) -> Fixture {
        let scene = bed.settled(seed);
        let base = export(cib(&scene.world));
        let mut it = Fixture { scene, base, original: String::new(), client: None, deadline: 0 };
        it.apply(WEB, None);
        it.scene.settle();
        it.original = export(cib(&it.scene.world));
        it
    }

    fn now(&self) -> DateTime {
        DateTime::from_epoch((EPOCH + self.scene.world.now.as_secs()) as i64, 0)
    }

    fn apply(&mut self, resources: &str, seconds: Option<u64>) {
        let policy = Policy::parse(format!("{}\n{resources}", self.base).as_bytes()).unwrap();
        let mut store = Snapshot(cib(&self.scene.world).clone());
        let plan = plan(&policy, &store.0, &Context::at(self.now())).unwrap();
        let applied = plan.apply(&mut store, seconds.map(Duration::from_secs), 0).unwrap();
        if let Some(seconds) = seconds {
            self.client = Some((applied, Trial::read(&store.0).unwrap().deadline));
            self.deadline = self.now().epoch() + seconds as i64;
            let pair = store.0.get_by_id("understudy-trial-deadline").unwrap().id();
            store.0.set_attribute(pair, "value", &self.deadline.to_string());
        }
        let content = Document::from_subtree(store.0.root().child("configuration").unwrap());
        let (scope, content) =
            (Scope::Section("configuration".into()), SharedDocument::new(content));
        self.scene.mark();
        self.scene
            .update(self.scene.dc(), CibUpdate::Replace { scope, content, keep_version: false });
    }

    fn try_web(&mut self, more: &str) {
        self.apply(&format!("{WEB}{more}"), Some(SECONDS));
    }

    /// Renames `web` to `www`, which runs when `s` fails the trial on another node than the DC. Returns the cause.
    fn fail_rename(&mut self, more: &str) -> String {
        self.apply(
            &format!("{}renamed-from = 'web'\n{more}", WEB.replace("web", "www")),
            Some(SECONDS),
        );
        self.scene.settle();
        self.scene.mark();
        let node = self.scene.other_than(&[]);
        self.scene.reality().dies(node, "s");
        format!("monitor of s failed on node{node}")
    }

    fn break_action(&mut self, resource: &str, action: &str, code: i32) {
        let all = (1..=3).map(|node| ((id(node), resource.into(), action.into()), code));
        self.scene.reality().broken.extend(all);
    }

    fn outcome(&mut self) -> Outcome {
        let recorded = |world: &World| Outcome::read(cib(world), self.deadline);
        self.scene.until("the end of the trial", |world| {
            recorded(world).is_some() && phase(world).is_none()
        });
        self.scene.finish();
        recorded(&self.scene.world).unwrap()
    }

    /// The client's report of a revert.
    fn reverted(&mut self) -> String {
        self.outcome();
        let (mut cib, (applied, deadline)) =
            (cib(&self.scene.world).clone(), self.client.take().unwrap());
        assert_eq!(export(&cib), self.original);
        let record = cib.root().child("status").unwrap().child(trial::ID).unwrap().id();
        cib.set_attribute(record, "deadline", &deadline.to_string());
        match applied.wait(&mut Snapshot(cib), Duration::ZERO).unwrap() {
            cluster_policy::Outcome::Reverted(text) => text,
            other => panic!("{other:?}"),
        }
    }

    fn assert_restored(&mut self, cause: &str) {
        assert_eq!(self.reverted(), format!("{cause}; {RESTORED}"));
        assert_eq!(self.fail_counts(), [""; 0]);
        assert_eq!(failures(cib(&self.scene.world)).count(), 0);
        self.scene.place("web");
    }

    fn fail_counts(&self) -> Vec<String> {
        self.scene.select("//nvpair[starts-with(@name, 'fail-count-')]", "value")
    }

    fn crash(&mut self, resource: &str) {
        let node = self.scene.place(resource);
        self.scene.reality().dies(node, resource);
        self.scene.run(11.0);
        self.scene.settle();
    }
}

#[test]
fn a_failed_start_is_reverted_and_cleared() {
    each_seed(|seed| {
        let parameter = format!("{WEB}params.state = 1");
        for (policy, code) in [(&parameter, 1), (&parameter, 6), (&WEB.replace("Dummy", "Typo"), 5)]
        {
            let mut it = Fixture::new(Bed::three(), seed);
            it.break_action("web", "start", code);
            it.apply(policy, Some(SECONDS));
            it.scene.until("the revert", |world| phase(world).is_some());
            it.scene.reality().broken.clear();
            it.assert_restored("start of web failed on node2");
            assert_eq!(it.scene.place("web"), id(2));
            assert!(it.now().epoch() < it.deadline);
        }
    });
}

#[test]
fn failures_of_the_restored_definition_stay_and_are_reported() {
    each_seed(|seed| {
        let mut it = Fixture::new(Bed::three(), seed);
        it.break_action("web", "start", 1);
        it.try_web("params.state = 1");
        assert_eq!(
            it.reverted(),
            "start of web failed on node2; after the revert, web is not running"
        );
        assert_eq!(it.fail_counts(), ["INFINITY"; 3]);
    });
}

#[test]
fn a_failure_counts_although_expiry_or_fencing_erases_it() {
    each_seed(|seed| {
        for bed in
            [Bed::three().meta("failure-timeout", "1s"), Bed::three().on_fail("d-monitor", "fence")]
        {
            let mut it = Fixture::new(bed, seed);
            it.try_web("params.state = 1");
            it.scene.reality().dies(id(2), "d");
            it.assert_restored("monitor of d failed on node2");
        }
    });
}

#[test]
fn earlier_failures_neither_count_nor_are_cleared() {
    each_seed(|seed| {
        let mut it = Fixture::new(Bed::three(), seed);
        it.crash("d");
        it.crash("web");
        it.try_web("meta.priority = 1");
        it.crash("d");
        assert_eq!(Outcome::read(cib(&it.scene.world), it.deadline), None);
        it.crash("web");
        assert_eq!(it.reverted(), format!("monitor of web failed on node2; {RESTORED}"));
        assert_eq!(it.fail_counts(), ["2", "1"]);
        it.try_web("meta.priority = 1");
        assert_eq!(it.outcome(), Outcome::Kept);
        assert_eq!(it.fail_counts(), ["2", "1"]);
    });
}

#[test]
fn the_loss_of_a_node_does_not_revert() {
    each_seed(|seed| {
        for node in [1, 2, 101] {
            let mut it = Fixture::new(Bed::three().remotes(1), seed);
            it.try_web("meta.priority = 1");
            it.scene.reality().slow.insert(("web".into(), "start".into()), Duration::from_secs(15));
            it.scene.run(20.0);
            it.scene.world.fault(Fault::Kill(id(node)));
            assert_eq!(it.outcome(), Outcome::Kept, "node {node}");
        }
    });
}

#[test]
fn a_rename_is_reverted_without_overlap_whenever_the_dc_dies() {
    each_seed(|seed| {
        for fatal in [None, Some("stopping"), Some("resetting"), Some("erasing")] {
            let mut it = Fixture::new(Bed::three(), seed);
            // Longer than the default timeout, which a deleted resource would get.
            it.scene.reality().slow.insert(("www".into(), "stop".into()), Duration::from_secs(25));
            let cause = it.fail_rename("op.stop.timeout = '40s'");
            let dc = it.scene.dc();
            let check = |world: &World| {
                let reality = world.reality.lock().unwrap();
                assert!(reality.places("web").is_empty() || reality.places("www").is_empty());
            };
            it.scene.until("the phase", |world| {
                check(world);
                phase(world) == fatal
            });
            it.scene.world.kill(dc);
            it.scene.until("the old name", |world| {
                check(world);
                !world.reality.lock().unwrap().places("web").is_empty()
            });
            // If the DC had the promoted instance, the promotion of the dead one can precede its monitor.
            let by_promotion = cause.replace("monitor", "promote");
            let cause = match it.outcome() {
                Outcome::Reverted(text) if fatal.is_none() && text.starts_with(&by_promotion) => {
                    by_promotion
                }
                _ => cause,
            };
            it.assert_restored(&cause);
            assert_eq!(it.scene.fenced(), [format!("node{dc}")], "{fatal:?}");
        }
    });
}

#[test]
fn a_stop_that_never_ends_neither_blocks_the_trial_nor_causes_an_overlap() {
    each_seed(|seed| {
        let stuck = |bed, on_fail| {
            let mut it = Fixture::new(bed, seed);
            it.scene.world.fault(Fault::Endless(id(2), "www".into(), "stop".into()));
            let cause =
                it.fail_rename(&format!("op.stop = {{ timeout = '5s', on-fail = '{on_fail}' }}"));
            (it, cause)
        };
        let (mut it, cause) = stuck(Bed::three(), "fence");
        it.assert_restored(&cause);
        assert_eq!(it.scene.fenced(), ["node2"]);

        let (mut it, _) = stuck(Bed::three().option("stonith-enabled", "false"), "block");
        let text = it.reverted();
        assert!(text.contains("www could not be stopped"), "{text}");
        assert!(text.ends_with("web is not running"), "{text}");
        assert_eq!(it.scene.did("web", "start"), []);

        let (mut it, _) = stuck(Bed::three(), "block");
        assert!(matches!(it.outcome(), Outcome::RevertFailed(text) if text.ends_with("fenced")));
        assert_eq!(it.scene.fenced(), [""; 0]);
    });
}

#[test]
fn the_record_of_an_older_client_is_decided_at_its_deadline() {
    each_seed(|seed| {
        let mut it = Fixture::new(Bed::three(), seed);
        it.scene.reality().slow.insert(("new".into(), "start".into()), Duration::from_secs(3));
        it.break_action("new", "start", 1);
        it.try_web("[resource.new]\nagent = 'ocf:virtual:Dummy'");
        it.scene.run(1.0);
        for name in ["failures", "attributes", "touched", "exempt", "renames", "members"] {
            it.scene.delete(&format!("//nvpair[@id='understudy-trial-{name}']"));
        }
        assert_eq!(it.reverted(), format!("new is not running; {RESTORED}"));
    });
}

#[test]
fn the_undo_patch_restores_the_configuration_in_any_phase() {
    each_seed(|seed| {
        let mut it = Fixture::new(Bed::three(), seed);
        it.fail_rename("");
        for name in ["stopping", "resetting", "erasing"] {
            it.scene.until(name, |world| phase(world) == Some(name));
            let mut cib = cib(&it.scene.world).clone();
            let trial = Trial::read(&cib).unwrap();
            trial::remove(&mut cib);
            Patch::read(trial.undo.root()).unwrap().apply_changes(&mut cib).unwrap();
            assert_eq!(export(&cib), it.original);
            assert!(!cib.to_xml().contains("understudy-stage"));
        }
    });
}
