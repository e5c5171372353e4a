//! Simulated agents, and the true state of every resource on every node.

mod executor;
mod fence;
mod recorder;
mod resource;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_messages::NodeId;
use serde::{Deserialize, Serialize};

pub use executor::VirtualExecutor;
pub use fence::{FenceMode, PowerCut, VirtualFence};
pub use recorder::{Recorder, action_of};
pub use resource::{Call, is_promotable};

use crate::oracle::{Dependencies, Exemptions, Policy};

/// An agent call that began.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deed {
    pub at: Duration,
    pub node: NodeId,
    pub resource: String,
    pub action: String,
    pub interval: u32,
    pub definition: String,
}

/// How long an agent runs before and after its action takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delay {
    pub before_ms: u64,
    pub after_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Active,
    Promoted,
}

/// The true state of the resources, and the faults injected into agents.
#[derive(Debug, Default)]
pub struct Reality {
    /// From the beginning of a start, or from an arrival, until a stop or a migration takes effect.
    pub active: BTreeMap<NodeId, BTreeSet<String>>,
    /// From the beginning of a promotion until a demotion or a stop takes effect.
    pub promoted: BTreeMap<NodeId, BTreeSet<String>>,
    /// Starts and promotions that count as holders already, but that a monitor does not see yet.
    pub pending: BTreeSet<(NodeId, String, Role)>,
    /// The target of each migration in flight, by source and resource.
    pub migrations: BTreeMap<(NodeId, String), NodeId>,
    /// The definition of the last start, for resources in `redefinable`.
    pub started_by: BTreeMap<(NodeId, String), String>,
    /// Resources for which each definition is another service, which the other definitions can neither see nor stop.
    pub redefinable: BTreeSet<String>,
    /// Hosts that have power, with or without a cluster stack.
    pub powered: BTreeSet<NodeId>,
    /// Roles held by a node that lost power and has been neither fenced nor booted since.
    pub lost: BTreeSet<(NodeId, String, Role)>,
    pub violations: Vec<String>,
    pub policy: Policy,
    pub exemptions: Exemptions,
    pub dependencies: Dependencies,
    /// Nodes to be powered off by a fence agent; true: and on again.
    pub power: Vec<(String, bool)>,
    pub power_cuts: Vec<PowerCut>,
    /// When a device will power a node off, even if the sender of the command is off by then.
    pub power_commands: Vec<(Duration, NodeId)>,
    /// Every power off that a fence agent did.
    pub fenced: Vec<String>,
    /// Every request to a fence agent: time, executing node, target.
    pub orders: Vec<(Duration, NodeId, String)>,
    pub deeds: Vec<Deed>,
    /// The notifications that each instance has received, such as `pre-start`.
    pub notified: BTreeMap<(NodeId, String), Vec<String>>,
    /// Actions of resources that have failed or were killed on some node.
    pub failed: BTreeSet<(String, String)>,
    /// Resources whose next start or monitor fails.
    pub failing: BTreeSet<(NodeId, String)>,
    /// Actions that fail with this code until they are repaired.
    pub broken: BTreeMap<(NodeId, String, String), i32>,
    /// Resources that die some seconds after each start.
    pub crashing: BTreeSet<(NodeId, String)>,
    /// Resources that fail their health check.
    pub unhealthy: BTreeSet<(NodeId, String)>,
    /// How long a resource runs before it passes its health check.
    pub warm_up: BTreeMap<String, Duration>,
    /// Clones whose start completes only while another instance is active.
    pub needs_peer: BTreeSet<String>,
    pub started_at: BTreeMap<(NodeId, String), Duration>,
    /// Rises when a role is gained or lost.
    pub changes: u64,
    /// Actions that take so long.
    pub slow: BTreeMap<(String, String), Duration>,
    /// Actions that take so long, with a chosen moment of effect.
    pub delays: BTreeMap<(String, String), Delay>,
    /// When the last agent exits that `delays` has slowed down.
    pub delayed_until: Duration,
    /// Actions that run until they are killed.
    pub endless: BTreeSet<(NodeId, String, String)>,
    /// One action in eight takes seconds.
    pub sluggish: bool,
    /// The time of every agent that nothing else slows down, in place of a random one.
    pub agent_ms: Option<u64>,
    pub fencing: FenceMode,
    /// How much longer than usual fence agents take to cut the power.
    pub fence_agent_delay: Duration,
    /// How long the next fence agent that cuts the power runs on afterwards.
    pub fence_agent_lingers: Duration,
    /// Nodes without quorum, and since when.
    pub without_quorum: BTreeMap<NodeId, Duration>,
    /// Resources that are VMs or containers, with their guest node.
    pub guests: BTreeMap<String, NodeId>,
    /// Guest nodes that were switched on or off.
    pub switched: Vec<(NodeId, bool)>,
    /// The promotion score of `s` on a node, if not the usual one.
    pub scores: BTreeMap<NodeId, i32>,
    /// Node attributes that agents have set or deleted.
    pub said: Vec<(NodeId, String, Option<String>)>,
    /// Transition keys of the operations that were executed.
    pub keys: BTreeSet<(NodeId, String, String)>,
    /// Cloned resources whose names do not show it.
    pub clones: BTreeSet<String>,
    /// The kind and the description of each alert that was delivered.
    pub alerts: Vec<(String, String)>,
    /// Nodes whose link `eth1`, to 192.0.2.0/24, has no carrier.
    pub unplugged: BTreeSet<NodeId>,
    /// The agents of these resources on these nodes neither proceed nor die.
    pub frozen: BTreeSet<(NodeId, String)>,
    pub recorder: Recorder,
    pub random: fastrand::Rng,
}

fn node_named(name: &str) -> Option<NodeId> {
    NodeId::new(name.strip_prefix("node")?.parse().ok()?)
}

impl Reality {
    fn table(&self, role: Role) -> &BTreeMap<NodeId, BTreeSet<String>> {
        match role {
            Role::Active => &self.active,
            Role::Promoted => &self.promoted,
        }
    }

    fn held_mut(&mut self, node: NodeId, role: Role) -> &mut BTreeSet<String> {
        self.changes += 1;
        match role {
            Role::Active => self.active.entry(node).or_default(),
            Role::Promoted => self.promoted.entry(node).or_default(),
        }
    }

    pub fn holds(&self, node: NodeId, resource: &str, role: Role) -> bool {
        self.table(role).get(&node).is_some_and(|set| set.contains(resource))
    }

    /// Whether a monitor would find the resource in this role.
    pub fn runs(&self, node: NodeId, resource: &str, role: Role) -> bool {
        self.holds(node, resource, role)
            && !self.pending.contains(&(node, resource.to_owned(), role))
    }

    /// Whether a running resource would pass its health check.
    pub fn is_healthy(&self, now: Duration, node: NodeId, resource: &str) -> bool {
        let place = (node, resource.to_owned());
        let warm_up = self.started_at.get(&place).zip(self.warm_up.get(resource));
        !self.unhealthy.contains(&place)
            && warm_up.is_none_or(|(since, time)| now >= *since + *time)
    }

    pub fn holders(&self, resource: &str, role: Role) -> Vec<NodeId> {
        let there = self.table(role).iter().filter(|(_, set)| set.contains(resource));
        there.map(|(node, _)| *node).collect()
    }

    /// Where a resource is active.
    pub fn places(&self, resource: &str) -> Vec<NodeId> {
        self.holders(resource, Role::Active)
    }

    /// A host boots, or restarts its cluster stack after a clean shutdown.
    pub fn boot(&mut self, node: NodeId) {
        self.powered.insert(node);
        self.exemptions.restarted(node);
        self.is_clean(node);
    }

    /// The resources of the node are gone, but the cluster cannot know that yet.
    pub fn power_lost(&mut self, node: NodeId) {
        self.powered.remove(&node);
        self.dependencies.power_lost(node);
        self.power_cuts.retain(|cut| cut.node != node);
        self.pending.retain(|(at, ..)| *at != node);
        self.migrations.retain(|(source, _), target| *source != node && *target != node);
        let active = self.active.remove(&node).unwrap_or_default();
        let promoted = self.promoted.remove(&node).unwrap_or_default();
        let guests = active.iter().filter_map(|resource| self.guests.get(resource));
        self.switched.extend(guests.map(|guest| (*guest, false)));
        self.lost.extend(active.into_iter().map(|resource| (node, resource, Role::Active)));
        self.lost.extend(promoted.into_iter().map(|resource| (node, resource, Role::Promoted)));
    }

    /// The cluster can know that the resources lost with the node are gone.
    pub fn is_clean(&mut self, node: NodeId) {
        self.lost.retain(|(at, ..)| *at != node);
    }

    /// The resource is gone from the node, whether stopped or crashed.
    pub fn dies(&mut self, node: NodeId, resource: &str) {
        if self.runs(node, resource, Role::Active) {
            self.switched.extend(self.guests.get(resource).map(|guest| (*guest, false)));
        }
        for role in [Role::Active, Role::Promoted] {
            self.held_mut(node, role).remove(resource);
            self.pending.remove(&(node, resource.to_owned(), role));
        }
    }
}
