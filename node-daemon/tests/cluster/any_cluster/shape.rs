//! What a cluster is made of.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorum::device::{Algorithm, Arbiter};
use quorum::options::TieBreaker;
use serde::{Deserialize, Serialize};

use super::settings::{Setting, Settings};
use crate::scene::{Bed, with_init_defaults};
use crate::variable;
use crate::world::{World, id, name};

/// The numbers under which the world knows the machines without a cluster stack.
pub const REMOTE: u32 = 101;
const GUEST: u32 = 102;
const CONTAINER: u32 = 103;
const CONTAINER_ADDRESS: &str = "192.0.2.1";

/// What a cluster may have beside the services `a`, `b` and `c`, a clone and a fence device.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Feature {
    Remote,
    Guest,
    /// `g1` and `g2`, with `a` and after it.
    Group,
    Promotable,
    Bundle,
    /// Of `b`.
    Migration,
    /// No node has room for both `u1` and `u2`.
    Utilization,
    /// `t` needs one.
    Ticket,
    /// `r` may not run on the first node.
    Rules,
    /// Fencing takes two devices, or else a third.
    Topology,
    QuorumDevice,
    /// In place of fence devices.
    Watchdog,
    /// The last node has an older release.
    MixedReleases,
    SlowDisks,
    SlowAgents,
    PacketLoss,
    /// The CIB is kept and synchronised as in a large cluster.
    AsIfLarge,
    /// The clone has two instances, so that nodes may have nothing to run.
    IdleNodes,
    /// The VM of the guest node migrates live.
    GuestMigration,
    /// Self-healing, and the other defaults of `init`.
    InitDefaults,
}
use Feature::*;

const FEATURES: [Feature; 20] = [
    Remote,
    Guest,
    Group,
    Promotable,
    Bundle,
    Migration,
    Utilization,
    Ticket,
    Rules,
    Topology,
    QuorumDevice,
    Watchdog,
    MixedReleases,
    SlowDisks,
    SlowAgents,
    PacketLoss,
    AsIfLarge,
    IdleNodes,
    GuestMigration,
    InitDefaults,
];

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Shape {
    pub nodes: u32,
    pub features: BTreeSet<Feature>,
    #[serde(default)]
    pub settings: Settings,
}

impl Shape {
    /// It has at least the features that `CLUSTER_FEATURES` names, and `CLUSTER_NODES` nodes if that is set.
    pub fn drawn(random: &mut fastrand::Rng) -> Shape {
        let wanted = std::env::var("CLUSTER_FEATURES").unwrap_or_default();
        loop {
            let nodes = random.choice([2, 2, 3, 3, 3, 3, 4, 4, 5, 6, 7]).unwrap();
            let nodes = variable("CLUSTER_NODES").map_or(nodes, |nodes| nodes as u32);
            let is_wanted = |feature: &Feature| wanted.contains(&format!("{feature:?}"));
            let rarity =
                |feature: &Feature| if matches!(feature, Migration | InitDefaults) { 2 } else { 4 };
            let is_drawn = |one: &Feature| random.u8(0..rarity(one)) == 0 || is_wanted(one);
            let features = FEATURES.into_iter().filter(is_drawn).collect();
            let mut shape = Shape { nodes, features, settings: Settings::default() };
            if shape.is_sensible() {
                shape.settings = Settings::drawn(random, shape.is_pair());
                return shape;
            }
        }
    }

    /// Watchdogs alone need a true quorum, and do not guard remote nodes here. The device is for even splits.
    pub fn is_sensible(&self) -> bool {
        let needs_devices = self.has(Remote) || self.has(Topology) || self.is_pair();
        self.nodes >= 2
            && (self.is_pair() || !self.settings.ignores_quorum())
            && !(self.has(Watchdog) && needs_devices)
            && (self.nodes.is_multiple_of(2) || !self.has(QuorumDevice))
    }

    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Each of two nodes has quorum alone.
    fn is_pair(&self) -> bool {
        self.nodes == 2 && !self.has(QuorumDevice)
    }

    /// The resources that run in exactly one place.
    pub fn services(&self) -> Vec<&'static str> {
        let of = |feature: &Feature| -> &[&'static str] {
            match feature {
                Guest => &["vm"],
                Group => &["g1", "g2"],
                Bundle => &["box-podman-0", "boxed"],
                Utilization => &["u1", "u2"],
                Ticket => &["t"],
                Rules => &["r"],
                _ => &[],
            }
        };
        ["a", "b", "c"].into_iter().chain(self.features.iter().flat_map(of).copied()).collect()
    }

    /// Such a cluster, just switched on.
    pub fn started(&self, seed: u64) -> World {
        let mut world = World::new(self.nodes, seed);
        let shared = world.reality.clone();
        let mut reality = shared.lock().unwrap();
        if self.is_pair() && !self.settings.ignores_quorum() {
            world.quorum_options = vec![("two_node", "1")];
        }
        for feature in &self.features {
            match feature {
                Remote => world.machines = vec![id(REMOTE)],
                Guest => reality.guests.extend([("vm".to_owned(), id(GUEST))]),
                Bundle => {
                    reality.guests.insert("box-podman-0".to_owned(), id(CONTAINER));
                    world.addresses.insert(CONTAINER_ADDRESS, id(CONTAINER));
                }
                Group => reality.dependencies.rules = vec![("a", "g1"), ("g1", "g2")],
                QuorumDevice => {
                    world.quorum_options = vec![("device.model", "net"), ("device.votes", "1")];
                    let nodes = world.everyone.iter().map(|node| (*node).into());
                    let arbiter = Arbiter::new(Algorithm::FiftyFifty, TieBreaker::Lowest, nodes);
                    world.arbiter = Some(Arc::new(Mutex::new(arbiter)));
                }
                Watchdog => {
                    (world.watchdogs, world.watchdog_timeout) = (true, Some(Duration::from_secs(5)))
                }
                MixedReleases => world.releases.extend([(id(self.nodes), "3.20.1")]),
                SlowDisks => world.slow_disks = true,
                SlowAgents => reality.sluggish = true,
                AsIfLarge => world.large_above = 0,
                PacketLoss => world.loss = 0.01,
                Promotable | Migration | Utilization | Ticket | Rules | Topology | IdleNodes
                | GuestMigration | InitDefaults => {}
            }
        }
        drop(reality);
        world.configure(&if self.has(InitDefaults) {
            with_init_defaults(&self.cib())
        } else {
            self.cib()
        });
        world.start_all();
        world
    }

    fn with(&self, feature: Feature, text: impl Into<String>) -> String {
        if self.has(feature) { text.into() } else { String::new() }
    }

    fn pairs(&self, owner: &str, settings: &[Setting]) -> String {
        let drawn =
            |setting: &Setting| Some(pair(owner, &setting.name(), self.settings.get(*setting)?));
        settings.iter().filter_map(drawn).collect()
    }

    /// The `on-fail` attribute of an operation, if the setting was drawn.
    fn on_fail(&self, setting: Setting) -> String {
        self.settings.get(setting).map(|value| format!(" on-fail='{value}'")).unwrap_or_default()
    }

    /// The resource `b`, to which the resource settings apply.
    fn configurable(&self) -> String {
        let meta = self.with(Migration, pair("b", "allow-migrate", "true"))
            + &self.pairs("b", &[Setting::Requires, Setting::MultipleActive]);
        let monitor = format!(" name='monitor'{}", self.on_fail(Setting::OnFail));
        let text = primitive("b", &optional_set("b", &meta)).replace(" name='monitor'", &monitor);
        match self.on_fail(Setting::OnFailStop).as_str() {
            "" => text,
            on_fail => {
                let stop =
                    format!("<op id='b-stop' name='stop' interval='0'{on_fail}/></operations>");
                text.replace("</operations>", &stop)
            }
        }
    }

    fn cib(&self) -> String {
        // Without a limit the number of this machine's processors would change the history.
        let options = pair("o", "node-action-limit", "4")
            + &pair("o", "stonith-enabled", "true")
            + &self.pairs("o", &Setting::CLUSTER_OPTIONS)
            + &self.with(Watchdog, pair("o", "stonith-watchdog-timeout", "10s"))
            + &self.with(Utilization, pair("o", "placement-strategy", "balanced"));
        let node = |number| {
            let capacity =
                self.with(Utilization, set("utilization", &name(id(number)), "cpu", "1"));
            format!("<node id='{number}' uname='node{number}'>{capacity}</node>")
        };
        let nodes: String = (1..=self.nodes).map(node).collect();
        let topology = self.with(Topology,
            "<fencing-topology><fencing-level id='l1' target-pattern='node.*' index='1' devices='F,F2'/>\
             <fencing-level id='l2' target-pattern='node.*' index='2' devices='F3'/></fencing-topology>");
        let (resources, constraints) = (self.resources(), self.constraints());
        let defaults = optional_set("op", &self.pairs("op", &[Setting::Timeout]));
        let defaults = if defaults.is_empty() {
            defaults
        } else {
            format!("<op_defaults>{defaults}</op_defaults>")
        };
        format!(
            "<cib crm_feature_set='3.20.5' validate-with='pacemaker-3.9' admin_epoch='0' epoch='5' num_updates='0'>\
             <configuration><crm_config><cluster_property_set id='cib-bootstrap-options'>{options}\
             </cluster_property_set></crm_config><nodes>{nodes}</nodes><resources>{resources}</resources>\
             <constraints>{constraints}</constraints>{topology}{defaults}</configuration><status/></cib>"
        )
    }

    fn resources(&self) -> String {
        let hosts: Vec<String> = (1..=self.nodes).chain([REMOTE]).map(id).map(name).collect();
        let device = |id| Bed::device(id, &hosts.join(" "), None);
        let plain = |id| primitive(id, "");
        let heavy = |id| primitive(id, &set("utilization", id, "cpu", "1"));
        let meta = |id, name, value| set("meta_attributes", id, name, value);
        let promoted = &format!(
            "<operations><op id='s-promoted' name='monitor' interval='11s' role='Promoted'{}/>",
            self.on_fail(Setting::OnFailPromoted)
        );
        let guest = pair("vm", "remote-node", "node102")
            + &self.with(GuestMigration, pair("vm", "allow-migrate", "true"));
        let timeout = self.settings.get(Setting::Timeout).unwrap_or("20s");
        let stateful =
            meta("s-clone", "promotable", "true") + &plain("s").replace("<operations>", promoted);
        let container =
            format!("<podman image='box'/><network ip-range-start='{CONTAINER_ADDRESS}'/>");
        [
            if self.has(Watchdog) { String::new() } else { device("F") },
            self.with(Topology, device("F2") + &device("F3")),
            plain("a"),
            self.configurable(),
            plain("c"),
            format!(
                "<clone id='everywhere'>{}{}</clone>",
                self.with(IdleNodes, meta("everywhere", "clone-max", "2")),
                plain("clone-member")
            ),
            self.with(Remote, Bed::connection(id(REMOTE))),
            self.with(Guest, primitive("vm", &optional_set("vm", &guest))),
            self.with(Group, format!("<group id='g'>{}{}</group>", plain("g1"), plain("g2"))),
            self.with(Promotable, format!("<clone id='s-clone'>{stateful}</clone>")),
            self.with(Bundle, format!("<bundle id='box'>{container}{}</bundle>", plain("boxed"))),
            self.with(Utilization, heavy("u1") + &heavy("u2")),
            self.with(Ticket, plain("t")),
            self.with(Rules, plain("r")),
        ]
        .concat()
        .replace("interval='10s' timeout='20s'", &format!("interval='10s' timeout='{timeout}'"))
    }

    fn constraints(&self) -> String {
        let ban = |resource: &str, condition: &str| {
            format!(
                "<rsc_location id='{resource}-ban' rsc='{resource}'><rule id='{resource}-rule' score='-INFINITY'>\
                 <expression id='{resource}-test' {condition}/></rule></rsc_location>"
            )
        };
        let no_cluster_node = "attribute='#kind' operation='ne' value='cluster'";
        [
            ban("c", no_cluster_node),
            // The oracle knows the membership of cluster nodes only.
            self.settings
                .get(Setting::Requires)
                .map(|_| ban("b", no_cluster_node))
                .unwrap_or_default(),
            self.with(Bundle, ban("box", no_cluster_node)),
            self.with(Rules, ban("r", "attribute='#uname' operation='eq' value='node1'")),
            self.with(
                Group,
                "<rsc_colocation id='g-with-a' rsc='g' with-rsc='a' score='INFINITY'/>",
            ),
            self.with(Group, "<rsc_order id='a-then-g' first='a' then='g'/>"),
            self.with(Ticket, "<rsc_ticket id='t-site' rsc='t' ticket='site' loss-policy='stop'/>"),
        ]
        .concat()
    }
}

fn primitive(id: &str, content: &str) -> String {
    format!(
        "<primitive id='{id}' class='ocf' provider='virtual' type='Virtual'>{content}<operations>\
         <op id='{id}-monitor' name='monitor' interval='10s' timeout='20s'/></operations></primitive>"
    )
}

fn set(kind: &str, owner: &str, name: &str, value: &str) -> String {
    format!("<{kind} id='{owner}-{kind}'>{}</{kind}>", pair(owner, name, value))
}

fn optional_set(owner: &str, pairs: &str) -> String {
    if pairs.is_empty() {
        return String::new();
    }
    format!("<meta_attributes id='{owner}-meta_attributes'>{pairs}</meta_attributes>")
}

fn pair(owner: &str, name: &str, value: &str) -> String {
    format!("<nvpair id='{owner}-{name}' name='{name}' value='{value}'/>")
}
