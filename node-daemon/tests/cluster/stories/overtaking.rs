//! The node of `app` is lost while an action of another resource takes a minute.

use std::time::Duration;

use cluster_incident::analysis::explain;
use cluster_messages::{NodeId, SubsystemId};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Fault, id, name};

const SLOW: Duration = Duration::from_secs(60);
/// From the detection of the loss to the start of `app`, fencing included.
const BOUND: f64 = 1.0;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Lost {
    Dc,
    Follower,
    Remote,
}

struct Failover {
    scene: Scene,
    lost: NodeId,
    takeover: NodeId,
    /// The DC, unless that is lost.
    bystander: NodeId,
}

fn primitive(id: &str) -> String {
    let op = |name| format!("<op id='{id}-{name}' name='{name}' interval='0' timeout='200s'/>");
    let ops = ["start", "stop", "monitor", "promote", "notify", "migrate_to"].map(op).concat();
    format!(
        "<primitive id='{id}' class='ocf' provider='virtual' type='Dummy'><operations>{ops}\
         <op id='{id}-m' name='monitor' interval='10s' timeout='200s'/></operations></primitive>"
    )
}

fn meta(id: &str, name: &str, value: &str) -> String {
    format!(
        "<meta_attributes id='{id}-{name}-set'><nvpair id='{id}-{name}-is' name='{name}' value='{value}'/>\
         </meta_attributes>"
    )
}

fn notifying(id: &str) -> String {
    format!("<clone id='{id}-all'>{}{}</clone>", meta(id, "notify", "true"), primitive(id))
}

fn after(mut bed: Bed, first: &str, then: &str) -> Bed {
    bed.constraints += &format!("<rsc_order id='{first}-{then}' first='{first}' then='{then}'/>");
    bed
}

impl Failover {
    fn new(bed: &Bed, lost: Lost, seed: u64) -> Failover {
        let bed = bed.clone().resource(&(primitive("slow") + &primitive("app")));
        let bed = bed.option("stonith-action", "off").option("node-action-limit", "4");
        let scene = bed.remotes((lost == Lost::Remote).into()).settled(seed);
        let takeover = scene.other_than(&[]);
        let (dc, follower) = (scene.dc(), scene.other_than(&[takeover]));
        let (lost, bystander) = match lost {
            Lost::Dc => (dc, follower),
            Lost::Follower => (follower, dc),
            Lost::Remote => (id(101), dc),
        };
        let mut it = Failover { scene, lost, takeover, bystander };
        it.prefer("app", lost, 200);
        it.prefer("app", takeover, 100);
        it.prefer("slow", takeover, 100);
        it.scene.settle();
        it
    }

    fn edit(&mut self, section: &str, xml: &str) {
        self.scene.world.modify(self.bystander, 0, section, xml);
    }

    fn prefer(&mut self, resource: &str, node: NodeId, score: i32) {
        let node = name(node);
        let xml = format!(
            "<rsc_location id='{resource}-{node}' rsc='{resource}' node='{node}' score='{score}'/>"
        );
        self.edit("constraints", &xml);
    }

    fn set_meta(&mut self, kind: &str, id: &str, name: &str, value: &str) {
        self.edit("resources", &format!("<{kind} id='{id}'>{}</{kind}>", meta(id, name, value)));
    }

    fn slow_down(&mut self, resource: &str, action: &str, time: Duration) {
        self.scene.reality().slow.insert((resource.to_owned(), action.to_owned()), time);
    }

    /// Only the calls that `trigger` causes at once are slow.
    fn begin(&mut self, resource: &str, action: &str, trigger: impl FnOnce(&mut Failover)) {
        self.scene.settle();
        self.scene.mark();
        self.scene.reality().notified.clear();
        let known = self.scene.reality().deeds.len();
        self.slow_down(resource, action, SLOW);
        trigger(self);
        self.scene.until("the slow action", |world| {
            let deeds = &world.reality.lock().unwrap().deeds[known..];
            deeds.iter().any(|deed| deed.resource == resource && deed.action == action)
        });
        self.scene.reality().slow.clear();
    }

    /// An action in a move of `slow` from the takeover node.
    fn begin_move(&mut self, action: &str, to: NodeId) {
        self.begin("slow", action, |it| it.prefer("slow", to, 300));
    }

    fn begin_restart(&mut self, resource: &str, action: &str) {
        self.begin(resource, action, |it| it.scene.reality().dies(it.takeover, resource));
    }

    /// Returns when the loss is detected.
    fn kill(&mut self, node: NodeId) {
        self.scene.world.fault(Fault::Kill(node));
        let witness = self.bystander;
        self.scene.until("the detection", |world| {
            let sim = &world.nodes[&witness];
            if world.machines.contains(&node) {
                return sim
                    .cib
                    .document()
                    .elements()
                    .any(|it| it.xml_id() == Some("node101_last_failure_0"));
            }
            !sim.membership().members.contains(&node)
        });
    }

    /// Aborts the transition, as agents do.
    fn set_attribute(&mut self) {
        let value = self.scene.world.now.as_millis().to_string();
        self.scene.world.set_attribute(self.bystander, "state", Some(&value));
    }

    fn recovers(&mut self) {
        self.kill(self.lost);
        self.scene.run(0.02);
        // After an abort the scheduler first tries to reconnect a remote node, with or without slow actions.
        if !self.scene.world.machines.contains(&self.lost) {
            self.set_attribute();
        }
        self.scene.run(BOUND - 0.02);
        assert!(self.scene.fenced().contains(&name(self.lost)), "fencing waits");
        assert_eq!(self.scene.places("app"), [self.takeover], "{:?}", self.scene.changes());
    }

    /// The node is fenced at once, but `app` stays down, and `why` names the action.
    fn waits_for(&mut self, action: &str, node: NodeId) {
        self.kill(self.lost);
        self.scene.run(BOUND);
        assert_eq!(self.scene.fenced(), [name(self.lost)]);
        self.scene.run(10.0);
        assert_eq!(self.scene.places("app"), []);
        let report = explain(&self.scene.world.records(self.bystander), "app", 1);
        let (steps, text) = (&report.incidents[0].timeline, format!("{action} on {}", name(node)));
        let names_action = |line: &str| line.contains(&format!("waits for the {text}"));
        assert!(steps.iter().any(|step| names_action(&step.text)), "{steps:?}");
    }

    fn finish(&mut self) {
        self.scene.reality().slow.clear();
        self.scene.world.run_for(SLOW);
        self.scene.finish();
        assert_eq!(self.scene.world.refused, []);
        assert_eq!(self.scene.select("//lrm_rsc_op[@call-id='-1']", "id"), [""; 0], "lost results");
        assert_eq!(["app", "slow"].map(|it| self.scene.places(it).len()), [1, 1]);
    }

    fn notified(&self, resource: &str) -> String {
        self.scene.reality().notified[&(self.bystander, resource.to_owned())].join(" ")
    }
}

/// Each row is a test: the cluster, the nodes of which it loses one, and the scenario.
macro_rules! cases {
    ($($name:ident: $bed:expr, [$($lost:ident),*], $story:expr;)*) => {$(
        #[test]
        fn $name() {
            let story: fn(&mut Failover, Lost) = $story;
            each_seed(|seed| {
                for lost in [$(Lost::$lost),*] {
                    println!("lost: {lost:?}");
                    story(&mut Failover::new(&$bed, lost, seed), lost);
                }
            });
        }
    )*};
}

fn with_shared_clone() -> Bed {
    ["slow", "app"].into_iter().fold(Bed::three().resource(&notifying("clone-n")), |mut bed, id| {
        bed.constraints += &format!(
            "<rsc_colocation id='{id}-with' rsc='{id}' with-rsc='clone-n-all' score='INFINITY'/>"
        );
        after(bed, "clone-n-all", id)
    })
}

fn pairs(actions: &[&str]) -> String {
    Vec::from_iter(actions.iter().map(|it| format!("pre-{it} post-{it}"))).join(" ")
}

fn with_queue() -> Bed {
    Bed::three().resource(&["q1", "q2", "q3"].map(primitive).concat())
}

/// Slow stops use up a limit of 1, both before the loss and after it.
fn exhausts(it: &mut Failover, option: &str) {
    let queue = ["q1", "q2", "q3"];
    queue.iter().for_each(|id| it.prefer(id, it.takeover, 100));
    it.scene.set_option(option, "1");
    it.begin_move("stop", it.bystander);
    for id in queue {
        it.slow_down(id, "stop", SLOW);
        it.prefer(id, it.bystander, 300);
    }
    it.recovers();
    for _ in 0..3 {
        it.set_attribute();
        it.scene.run(2.0);
    }
    let stops = |it: &Failover| queue.iter().flat_map(|id| it.scene.did(id, "stop")).count();
    assert_eq!(stops(it), 1, "aborts raise the limit");
    it.finish();
    assert_eq!(stops(it), 3);
}

/// `s` notifies, and is promoted on the node that will be lost.
fn promote_on_the_lost_node(it: &mut Failover) {
    it.set_meta("clone", "s-clone", "notify", "true");
    let op = |name| format!("<op id='s-{name}' name='{name}' interval='0' timeout='200s'/>");
    let ops = ["promote", "start"].map(op).concat();
    it.edit("resources", &format!("<primitive id='s'><operations>{ops}</operations></primitive>"));
    it.scene.reality().scores.extend([(it.lost, 300), (it.bystander, 200), (it.takeover, 100)]);
    it.scene.run(15.0);
    assert_eq!(it.scene.promoted(), [it.lost]);
}

cases! {
    start_on_the_takeover_node: after(Bed::three().resource(&primitive("later")), "slow", "later"),
    [Follower, Dc, Remote], |it, _| {
        it.begin_restart("slow", "start");
        it.recovers();
        it.scene.run(30.0);
        assert_eq!(it.scene.places("later"), []);
        it.finish();
        assert_eq!(it.scene.did("later", "start").len(), 1);
        assert_eq!(it.scene.did("slow", "start").len(), 1);
    };
    start_on_the_dc: Bed::three(), [Follower], |it, _| {
        it.begin_move("start", it.bystander);
        it.recovers();
        it.finish();
    };
    start_on_the_lost_node_and_again_in_the_recovery: Bed::three(), [Follower, Dc, Remote], |it, _| {
        it.begin_move("start", it.lost);
        it.slow_down("slow", "start", SLOW);
        it.recovers();
        it.finish();
        assert_eq!(it.scene.did("slow", "start"), [it.lost, it.takeover]);
    };
    stop: Bed::three(), [Follower, Dc], |it, _| {
        it.begin_move("stop", it.bystander);
        it.recovers();
        it.finish();
    };
    probe: Bed::three(), [Follower, Dc], |it, _| {
        let cleanup = Fault::CleanUp(it.takeover, "slow".to_owned());
        it.begin("slow", "monitor", |it| it.scene.world.fault(cleanup));
        it.recovers();
        it.finish();
    };
    first_monitor_of_a_prerequisite: after(Bed::three(), "slow", "app"), [Follower, Dc], |it, lost| {
        it.begin_move("monitor", it.bystander);
        it.scene.run(0.5);
        // A new DC adopts no recurring operations.
        if lost == Lost::Dc { it.recovers() } else { it.waits_for("monitor of slow", it.bystander) }
        it.finish();
    };
    migration: Bed::three(), [Follower, Dc], |it, _| {
        it.set_meta("primitive", "slow", "allow-migrate", "true");
        it.begin_move("migrate_to", it.bystander);
        it.recovers();
        it.finish();
    };
    promotion: Bed::three(), [Follower, Dc], |it, _| {
        promote_on_the_lost_node(it);
        it.begin("s", "promote", |it| _ = it.scene.reality().scores.insert(it.takeover, 400));
        it.recovers();
        it.finish();
        assert_eq!(it.scene.did("s", "promote"), [it.takeover]);
    };
    notification: Bed::three().resource(&notifying("clone-n")), [Follower, Dc], |it, _| {
        it.begin_restart("clone-n", "notify");
        it.recovers();
        it.finish();
        assert_eq!(it.scene.places("clone-n").len(), 2);
    };
    start_beside_a_shared_prerequisite: with_shared_clone(), [Follower, Dc], |it, _| {
        it.begin_restart("slow", "start");
        it.waits_for("start of slow", it.takeover);
        it.finish();
    };
    stop_beside_a_shared_prerequisite: with_shared_clone(), [Follower, Dc], |it, _| {
        it.begin_move("stop", it.bystander);
        it.waits_for("stop of slow", it.takeover);
        it.finish();
        assert_eq!(it.notified("clone-n"), pairs(&["stop"]));
    };
    a_new_resource_may_be_the_same_service: Bed::three(), [Follower, Dc], |it, _| {
        it.begin_move("stop", it.bystander);
        it.edit("resources", &primitive("successor"));
        it.scene.run(1.0);
        it.waits_for("stop of slow", it.takeover);
        assert_eq!(it.scene.places("successor"), []);
        it.finish();
    };
    an_adopted_start_is_notified: Bed::three().resource(&notifying("clone-n")), [Dc], |it, _| {
        it.begin_restart("clone-n", "start");
        it.recovers();
        it.finish();
        let expected = format!("{} pre-start {}", pairs(&["stop"]), pairs(&["stop", "start"]));
        assert_eq!(it.notified("clone-n"), expected);
    };
    a_cleanup_hides_no_operation_from_the_next_dc: with_shared_clone(), [Dc], |it, _| {
        it.begin_move("stop", it.bystander);
        it.scene.world.fault(Fault::CleanUp(it.takeover, "slow".to_owned()));
        it.scene.run(1.0);
        it.waits_for("stop of slow", it.takeover);
        it.finish();
    };
    an_abort_during_early_fencing_loses_no_notification: Bed::three(), [Follower, Dc], |it, _| {
        promote_on_the_lost_node(it);
        it.begin_restart("slow", "start");
        it.scene.reality().fence_agent_delay = Duration::from_secs(4);
        it.kill(it.lost);
        it.scene.run(2.0);
        it.set_attribute();
        it.scene.run(4.0);
        assert_eq!(it.scene.promoted(), [it.bystander]);
        it.finish();
        assert_eq!(it.notified("s"), pairs(&["demote", "demote", "stop", "promote"]));
    };
    a_waiting_recovery_survives_a_rejoin: with_shared_clone(), [Follower, Dc], |it, _| {
        it.begin_restart("slow", "start");
        it.waits_for("start of slow", it.takeover);
        it.scene.world.fault(Fault::Start(it.lost));
        it.finish();
        // The promotion score of the returning node may abort its first start.
        assert_eq!(it.notified("clone-n").replace("pre-start pre-start", "pre-start"), pairs(&["stop", "start"]));
        assert_eq!((it.scene.fenced().len(), it.scene.places("app")), (1, vec![it.lost]));
    };
    a_rejoined_node_serves_unrelated_resources: after(with_queue(), "app", "slow"), [Follower], |it, _| {
        it.begin_restart("slow", "start");
        it.waits_for("start of slow", it.takeover);
        it.scene.world.fault(Fault::Start(it.lost));
        it.prefer("q1", it.lost, 300);
        it.scene.run(10.0);
        assert_eq!(["q1", "app"].map(|id| it.scene.places(id)), [vec![it.lost], vec![]]);
        it.finish();
    };
    a_waiting_recovery_survives_its_dc: with_shared_clone(), [Follower], |it, _| {
        it.begin_restart("slow", "start");
        it.waits_for("start of slow", it.takeover);
        it.scene.world.fault(Fault::Crash(it.bystander, SubsystemId::Controller));
        it.finish();
        assert_eq!(it.notified("clone-n"), pairs(&["stop"]));
        assert_eq!(it.scene.fenced().len(), 1);
    };
    a_prerequisite_is_not_stopped_under_a_slow_start: with_shared_clone(), [Follower], |it, _| {
        it.begin_restart("slow", "start");
        it.waits_for("start of slow", it.takeover);
        it.prefer("clone-n-all", it.takeover, -1_000_000);
        it.scene.run(30.0);
        assert_eq!((it.scene.did("clone-n", "stop"), it.scene.did("app", "stop")), (vec![], vec![]));
        it.finish();
        assert_eq!(it.scene.did("clone-n", "stop"), [it.takeover]);
    };
    a_dependent_restarts_with_its_lost_prerequisite: after(Bed::three(), "app", "slow"), [Follower], |it, _| {
        it.begin_restart("slow", "start");
        it.kill(it.lost);
        it.scene.run(BOUND);
        assert_eq!((it.scene.fenced(), it.scene.places("app")), (vec![name(it.lost)], vec![]));
        it.finish();
        assert_eq!(it.scene.did("slow", "start").len(), 2);
    };
    a_join_is_waiting: Bed::of(5), [Follower, Dc], |it, _| {
        let joiner = it.scene.other_than(&[it.lost, it.takeover, it.bystander]);
        it.scene.world.fault(Fault::Shutdown(joiner));
        it.begin_restart("slow", "start");
        it.scene.world.fault(Fault::Start(joiner));
        it.scene.run(5.0);
        it.recovers();
        it.finish();
    };
    the_node_returns_and_is_lost_again: Bed::three(), [Follower], |it, _| {
        it.begin_restart("slow", "start");
        it.recovers();
        it.scene.world.fault(Fault::Start(it.lost));
        it.scene.run(10.0);
        assert_eq!(it.scene.places("app"), [it.lost]);
        it.recovers();
        it.finish();
        assert_eq!(it.scene.did("slow", "start"), [it.takeover]);
    };
    a_second_node_is_lost: Bed::of(5), [Follower, Dc], |it, _| {
        let first = it.scene.other_than(&[it.lost, it.takeover, it.bystander]);
        it.prefer("slow", first, 300);
        it.begin("slow", "start", |it| it.kill(first));
        it.recovers();
        it.finish();
    };
    node_action_limit: with_queue(), [Follower], |it, _| exhausts(it, "node-action-limit");
    batch_limit: with_queue(), [Follower], |it, _| exhausts(it, "batch-limit");
    a_promotion_is_notified_as_usual: Bed::three(), [Follower, Dc], |it, _| {
        promote_on_the_lost_node(it);
        it.begin_restart("slow", "start");
        it.kill(it.lost);
        it.scene.run(BOUND);
        assert_eq!(it.scene.promoted(), [it.bystander]);
        it.finish();
        assert_eq!(it.notified("s"), pairs(&["demote", "stop", "promote"]));
    };
    a_busy_clone_is_notified_after_its_slow_action: Bed::three(), [Follower], |it, _| {
        promote_on_the_lost_node(it);
        it.prefer("s-clone", it.takeover, -1_000_000);
        it.begin("s", "start", |it| it.prefer("s-clone", it.takeover, 0));
        it.kill(it.lost);
        it.scene.run(BOUND);
        assert_eq!(it.scene.fenced(), [name(it.lost)]);
        it.finish();
        assert_eq!(it.notified("s"), pairs(&["start", "demote", "stop", "promote"]));
    };
    a_restarting_clone_is_notified_of_the_loss: Bed::three(), [Follower], |it, _| {
        promote_on_the_lost_node(it);
        // Until the start completes, the scheduler wants to recover the instance once more.
        it.begin_restart("s", "start");
        it.recovers();
        it.finish();
        assert_eq!(it.notified("s"), pairs(&["stop", "start", "demote", "stop", "promote"]));
    };
    slow_notifications_do_not_interrupt_each_other: Bed::three().resource(&(notifying("clone-m") + &notifying("clone-n"))),
    [Follower], |it, _| {
        it.begin_restart("slow", "start");
        it.recovers();
        it.scene.run(1.0);
        for id in ["clone-m", "clone-n"] {
            it.slow_down(id, "notify", Duration::from_secs(4));
            it.prefer(&format!("{id}-all"), it.takeover, -1_000_000);
            it.scene.run(1.0);
        }
        it.scene.run(8.0);
        assert_eq!(["clone-m", "clone-n"].map(|id| it.scene.did(id, "stop")), [[it.takeover]; 2]);
        it.finish();
    };
}
