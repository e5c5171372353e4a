//! The fencing configuration of all nodes, and whether it fences a target.

mod failures;
mod inventory;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;
use std::time::Duration;

use cib_model::configuration::watchdog::Setting;
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document};
use fencing::agent::Action;
use fencing::clock::{Moment, Seconds};
use fencing::device::Device;
use fencing::fencer::{Configuration, FenceOrder};
use fencing::name::NodeName;
use fencing::topology::Topology;
use fencing::{Fencer, Input};
use policy_engine::fence_devices;
use policy_engine::forecast::infrastructure::{
    Answer, Condition, Decision, Delay, FenceRequest, Isolation, Topic, cluster_nodes,
};

use crate::agents::{self, Outlet, Reach};
use crate::fence_config::RaceDelay;
use crate::operation::{self, Member, Played};
use crate::votes::SUPPLY_VOTES;
use crate::{Environment, Votes};
use failures::Failures;

/// sbd's default. It only sets how long the fencer waits.
const WATCHDOG_TIMEOUT: Duration = Duration::from_secs(5);
const WATCHDOG_WORKS: &str = "a lost node's watchdog resets it in time";
/// The default of `fencing-timeout`.
const TIMEOUT: Seconds = Seconds(60);

/// The fencers of all cluster nodes.
#[derive(Debug)]
pub struct Fencers {
    nodes: Vec<String>,
    remote_nodes: Vec<String>,
    /// Each device with the nodes that may use it; several times if its parameters depend on the node.
    devices: Vec<(Device, BTreeSet<String>)>,
    /// The ids of all fence devices, usable or not.
    configured: Vec<String>,
    /// Without devices.
    common: Configuration,
    timeout: Seconds,
    race_delay: RaceDelay,
    /// `watchdog on` was run.
    arms_watchdogs: bool,
    environment: Environment,
    failures: Failures,
    /// The targets whose fencing may switch another node, with the reason.
    misdirected: OnceLock<BTreeMap<NodeName, String>>,
}

/// The devices that take part in a simulated operation.
#[derive(Debug, Clone, Copy)]
enum Usable {
    All,
    /// Those whose effect on the target is certain.
    Known,
    /// Those that keep their power when the target loses its own.
    Powered,
}

/// The predicted result of a fencing operation.
#[derive(Debug)]
pub struct Attempt<'f> {
    /// Whether the target is fenced.
    pub answer: Answer,
    /// The sum of the configured delays.
    pub delay: Delay,
    /// The part of it that is `understudy-fence-race-delay`, in seconds.
    pub race_delay: u64,
    /// The devices that act. A target that is fenced without any is reset by its watchdog.
    pub used: Vec<&'f Device>,
    /// Those that act in their place if the target has lost power, and one of them with it.
    pub fallback: Option<Vec<&'f Device>>,
}

impl Fencers {
    /// Reads the configuration as each node's fencer does.
    pub fn read(cib: &Document, now: DateTime, environment: &Environment) -> Fencers {
        let nodes: Vec<&str> =
            cluster_nodes(cib).filter_map(|node| node.attribute("uname")).collect();
        let mut devices: BTreeMap<_, (Option<Device>, BTreeSet<String>)> = BTreeMap::new();
        fence_devices::of_nodes(cib, &nodes, now, |node, usable| {
            for device in usable.devices {
                let entry = devices.entry((device.id.clone(), device.parameters.clone()));
                let parse = || crate::fence_config::definition(device).map(|it| Device::new(it).0);
                entry.or_insert_with(|| (parse(), BTreeSet::new())).1.insert(node.to_owned());
            }
        });
        let options = Settings::at(cib, now).options();
        let timeout = options
            .time(ClusterOption::FencingTimeout)
            .and_then(|time| u32::try_from(time.as_secs()).ok());
        let timeout = timeout.filter(|seconds| *seconds > 0);
        let mut common = crate::fence_config::without_devices(cib, Some(WATCHDOG_TIMEOUT), now);
        if environment.watchdog == Some(false)
            || options.configured(ClusterOption::HaveWatchdog.name()).is_some()
                && !options.flag(ClusterOption::HaveWatchdog)
        {
            common.watchdog_timeout = None;
        }
        let primitives = |attribute, value| {
            let all = cib.elements().filter(|element| element.name() == "primitive");
            let matching = all.filter(|primitive| primitive.attribute(attribute) == Some(value));
            Vec::from_iter(matching.filter_map(|primitive| primitive.xml_id().map(str::to_owned)))
        };
        Fencers {
            remote_nodes: primitives("type", "remote"),
            configured: primitives("class", "stonith"),
            nodes: nodes.into_iter().map(str::to_owned).collect(),
            devices: devices
                .into_values()
                .filter_map(|(device, users)| Some((device?, users)))
                .collect(),
            common,
            timeout: timeout.map_or(TIMEOUT, Seconds),
            race_delay: RaceDelay::read(cib, now),
            arms_watchdogs: Setting::read(cib).is_some(),
            environment: environment.clone(),
            failures: Failures::read(cib, now),
            misdirected: OnceLock::new(),
        }
    }

    /// Whether the other nodes rely on this node's watchdog.
    pub fn relies_on_watchdog(&self, node: &str) -> bool {
        let (Ok(name), Some(_)) = (NodeName::new(node), self.common.watchdog_timeout) else {
            return false;
        };
        let own = self
            .devices
            .iter()
            .filter(|(device, users)| is_watchdog(device) && users.contains(node));
        let devices = own.map(|(device, _)| device.definition.clone()).collect();
        let mut fencer = Fencer::new(name, "", 0);
        fencer.handle(
            Moment::default(),
            Input::Configure(Configuration { devices, ..self.common.clone() }),
        );
        self.may_have_watchdog(node) && fencer.executor().watchdog.covers(fencer.local())
    }

    /// Predicts a fencing operation.
    pub fn fence(&self, request: &FenceRequest<'_>) -> Attempt<'_> {
        let refused = |decision| Attempt {
            answer: Answer { decision, assumed: Vec::new() },
            delay: Delay::default(),
            race_delay: 0,
            used: Vec::new(),
            fallback: None,
        };
        let Ok(target) = NodeName::new(request.target) else {
            return refused(Decision::No("its name is not valid for fencing".to_owned()));
        };
        let played = self.play(request, &target, Usable::All);
        if !played.is_fenced {
            return refused(self.refusal(request, &target, &played));
        }
        if let Some(id) = played.used().next().filter(|_| !played.has_effect).map(Device::id) {
            let reason = format!("{id} runs an action that leaves {target} running");
            return refused(Decision::Harmful(reason));
        }
        if let Some(reason) = self.misdirected.get_or_init(|| self.find_misdirected()).get(&target)
        {
            return refused(Decision::Harmful(reason.clone()));
        }
        let used: Vec<&Device> = played.used().collect();
        let means = if used.is_empty() { WATCHDOG_WORKS } else { "the fence devices work" };
        let mut assumed = vec![means.to_owned()];
        let mut fallback = None;
        if let Some(unpowered) = self.without_power(request).filter(|_| !used.is_empty()) {
            let is_needed = unpowered.is_fenced && used.iter().any(|it| agents::shares_power(it));
            fallback = is_needed.then(|| unpowered.used().collect());
            if !unpowered.is_fenced {
                assumed.push("a failed node's management board still has power".to_owned());
            } else if unpowered.used().all(is_watchdog) {
                assumed.push(WATCHDOG_WORKS.to_owned());
            }
        }
        if let Some(isolation) = agents::isolation(&used) {
            assumed.push(format!("a lost node is really off, since {}", isolation.cause));
            assumed
                .extend(isolation.storage.then(|| "fencing covers every shared disk".to_owned()));
        }
        let may_race = (self.may_share_quorum() || self.shares_quorum())
            && self.nodes.iter().any(|it| it == request.target);
        let race_delay = match request.members {
            [node] if may_race => self.race_delay.before(node, request.target).into(),
            _ => 0,
        };
        let delays = played.tried.iter().map(|(device, _)| agents::delay(device, &target));
        Attempt {
            answer: Answer { decision: self.certainty(request, &target, &played), assumed },
            race_delay,
            delay: delays.fold(Delay { min: race_delay, max: race_delay }, |sum, it| Delay {
                min: sum.min + it.min,
                max: sum.max + it.max,
            }),
            used,
            fallback,
        }
    }

    /// The decision for an operation that has succeeded in the favourable case.
    fn certainty(
        &self,
        request: &FenceRequest<'_>,
        target: &NodeName,
        played: &Played<'_>,
    ) -> Decision {
        let mut conditions = Vec::new();
        let mut open =
            played.tried.iter().map(|(_, reach)| reach).filter(|reach| is_open(reach)).peekable();
        if open.peek().is_some() && !self.play(request, target, Usable::Known).is_fenced {
            for reach in open {
                match reach {
                    Reach::Unknown(reason) => return Decision::Unknown(reason.clone()),
                    Reach::If(condition) => conditions.push(condition.clone()),
                    _ => {}
                }
            }
        }
        let is_by_watchdog = played.used().next().is_none();
        if is_by_watchdog && played.has_timeout {
            return Decision::Unknown(format!(
                "the fencing of {target} may time out before it falls back on the watchdog"
            ));
        }
        if is_by_watchdog && self.may_share_quorum() {
            let text = "there is a quorum device (a watchdog alone cannot fence with two_node)";
            conditions.push(Condition::missing(Topic::Quorum, text, SUPPLY_VOTES));
        }
        if conditions.is_empty() { Decision::Yes } else { Decision::If(conditions) }
    }

    /// What the fencing takes from a target that it leaves running.
    pub(crate) fn isolation(&self, request: &FenceRequest<'_>) -> Option<Isolation> {
        let may_isolate =
            self.devices.iter().any(|(device, _)| agents::isolation(&[device]).is_some());
        may_isolate.then(|| agents::isolation(&self.fence(request).used))?
    }

    pub(crate) fn is_outdated_by(&self, cib: &Document) -> bool {
        !self.failures.is_empty() || failures::may_have_any(cib)
    }

    /// Whether the fencing fails if the target has lost power, because it depends on a device that shares that.
    pub(crate) fn needs_power(&self, request: &FenceRequest<'_>) -> bool {
        self.without_power(request).is_some_and(|played| !played.is_fenced)
    }

    /// The fencing of a target that has lost power. None if no device depends on a node's power.
    fn without_power(&self, request: &FenceRequest<'_>) -> Option<Played<'_>> {
        let target = NodeName::new(request.target).ok()?;
        let is_affected = self.devices.iter().any(|(device, _)| agents::shares_power(device));
        is_affected.then(|| self.play(request, &target, Usable::Powered))
    }

    /// `watchdog on` arms no remote node.
    fn may_have_watchdog(&self, node: &str) -> bool {
        !self.arms_watchdogs || self.nodes.iter().any(|known| known == node)
    }

    fn play(&self, request: &FenceRequest<'_>, target: &NodeName, usable: Usable) -> Played<'_> {
        let candidates: Vec<_> = self
            .devices
            .iter()
            .filter(|(it, _)| is_watchdog(it) || self.may_know(it, target))
            .collect();
        let (mut members, mut seen): (Vec<Member<'_>>, _) = (Vec::new(), BTreeSet::new());
        for (node, name) in
            request.members.iter().filter_map(|it| Some((it, NodeName::new(it).ok()?)))
        {
            let own = candidates.iter().enumerate().filter(|(_, (_, users))| users.contains(node));
            let mut own: Vec<_> =
                own.map(|(at, (device, _))| (at, self.reach(node, device, target))).collect();
            own.retain(|(at, reach)| match usable {
                _ if *reach == Reach::Absent => false,
                Usable::All => true,
                Usable::Known => !is_open(reach),
                Usable::Powered => !agents::shares_power(&candidates[*at].0),
            });
            // One of the nodes with the same devices stands for all, which keeps large clusters fast.
            if name == *target || seen.insert(own.clone()) {
                members.push((
                    name,
                    own.into_iter().map(|(at, reach)| (&candidates[at].0, reach)).collect(),
                ));
            }
        }
        members.sort_by_key(|(name, _)| name == target);
        let action = if request.action == "reboot" { Action::Reboot } else { Action::Off };
        let order = FenceOrder {
            allow_self: request.members.len() == 1,
            ..FenceOrder::new(target.clone(), action, self.timeout)
        };
        let is_shared =
            self.shares_quorum() || matches!(usable, Usable::Known) && self.may_share_quorum();
        let may_wait = request.has_quorum && !is_shared && self.may_have_watchdog(request.target);
        operation::play(&self.common, &members, &order, may_wait)
    }

    fn reach(&self, node: &str, device: &Device, target: &NodeName) -> Reach {
        if is_watchdog(device) {
            return Reach::Works;
        }
        let key = (node.to_owned(), device.id().to_string(), target.to_string());
        match self.environment.devices.get(&key) {
            // A test that gave a result is more recent than the status.
            tested @ Some(Reach::Works | Reach::Fails(_) | Reach::Absent) => {
                agents::reach(device, target, tested)
            }
            tested => self.failures.apply(node, &key.1, agents::reach(device, target, tested)),
        }
    }

    /// The fixed plug of a device without a host list, if it is the name of another node.
    fn foreign_plug<'d>(&self, device: &'d Device, target: &NodeName) -> Option<&'d str> {
        let is_other_node =
            |plug: &&str| *plug != target.as_str() && self.nodes.iter().any(|node| node == plug);
        let plug = agents::fixed_plug(device).filter(is_other_node)?;
        matches!(agents::reach(device, target, None), Reach::If(_)).then_some(plug)
    }

    /// A device with a foreign plug can at best leave the target alone.
    fn may_know(&self, device: &Device, target: &NodeName) -> bool {
        agents::reach(device, target, None) != Reach::Absent
            && self.foreign_plug(device, target).is_none()
    }

    fn may_share_quorum(&self) -> bool {
        self.environment.votes.is_none() && self.nodes.len() == 2
    }

    fn shares_quorum(&self) -> bool {
        self.environment.votes.as_ref().is_some_and(Votes::are_shared)
    }

    /// If no other device is tried, nothing keeps the fencers from one with a foreign plug.
    fn refusal(
        &self,
        request: &FenceRequest<'_>,
        target: &NodeName,
        played: &Played<'_>,
    ) -> Decision {
        let reason = self.obstacle(request, target, played);
        let mut usable = self.devices.iter().filter(|(_, users)| {
            played.tried.is_empty() && request.members.iter().any(|node| users.contains(node))
        });
        match usable.find_map(|(device, _)| Some((device.id(), self.foreign_plug(device, target)?)))
        {
            Some((id, plug)) => Decision::Harmful(format!(
                "{reason}, and {id} has no host list, so it may switch off {plug} instead"
            )),
            None => Decision::No(reason),
        }
    }

    /// Explains why the fencers have failed.
    fn obstacle(
        &self,
        request: &FenceRequest<'_>,
        target: &NodeName,
        played: &Played<'_>,
    ) -> String {
        let failed = played.tried.iter().filter_map(|(_, reach)| match reach {
            Reach::Fails(reason) => Some(reason.clone()),
            _ => None,
        });
        let mut reasons: Vec<String> = failed.collect();
        let invalid = |(it, _): &(Device, _)| {
            Some(format!("{} has an invalid {}", it.id(), it.options.map_error.as_ref()?))
        };
        reasons.extend(self.devices.iter().find_map(invalid));
        let knowing =
            || self.devices.iter().filter(|(it, _)| !is_watchdog(it) && self.may_know(it, target));
        let others = || request.members.iter().filter(|node| *node != request.target);
        let is_usable = |id: &_| {
            knowing().any(|(it, users)| it.id() == id && others().any(|node| users.contains(node)))
        };
        let mut topology = Topology::default();
        topology.replace(&self.common.levels);
        let levels = topology.levels(target, &self.common.attributes);
        for (index, devices) in levels.iter().flatten() {
            let missing = devices.iter().find(|id| !is_usable(id));
            reasons.extend(
                missing.map(|id| {
                    format!("level {index} needs {id}, which no other node can use for it")
                }),
            );
        }
        if !reasons.is_empty() {
            return reasons.join(", and ");
        }
        let banned = BTreeSet::from_iter(
            knowing().map(|(it, _)| it.id()).filter(|id| !is_usable(id)).map(|id| id.as_str()),
        );
        match self.relies_on_watchdog(request.target) {
            true if self.shares_quorum() => {
                "a watchdog alone cannot fence with two_node".to_owned()
            }
            true if !request.has_quorum => {
                "a watchdog cannot be relied on without quorum".to_owned()
            }
            _ if banned.is_empty() => {
                format!("no enabled fence device has it among its hosts{}", self.hint())
            }
            _ => format!("no other node may use {}", Vec::from_iter(banned).join(", ")),
        }
    }

    /// The settings to look at when no device knows a node.
    fn hint(&self) -> String {
        let usable =
            BTreeSet::from_iter(self.devices.iter().map(|(device, _)| device.id().as_str()));
        let unusable = self.configured.iter().map(String::as_str).filter(|id| !usable.contains(id));
        match Vec::from_iter(unusable).join(", ") {
            ids if !ids.is_empty() => format!(" (disabled or banned everywhere: {ids})"),
            _ if usable.is_empty() && self.common.watchdog_timeout.is_none() => {
                ", and watchdog fencing is off (it needs have-watchdog and stonith-watchdog-timeout)".to_owned()
            }
            _ if (1..=3).contains(&usable.len()) => {
                format!(" (see pcmk_host_list, pcmk_host_map and plug of {})", Vec::from_iter(usable).join(", "))
            }
            _ => String::new(),
        }
    }

    /// A wrong board or plug answers like the right one, and leaves the target running.
    fn find_misdirected(&self) -> BTreeMap<NodeName, String> {
        // A host list may have a node under several names, so only a device's sole host counts as a further node.
        let sole = self
            .devices
            .iter()
            .filter_map(|(it, _)| it.options.host_list.as_ref().filter(|hosts| hosts.len() == 1));
        let targets: BTreeSet<NodeName> = self
            .nodes
            .iter()
            .chain(&self.remote_nodes)
            .chain(sole.flatten())
            .filter_map(|it| NodeName::new(it).ok())
            .collect();
        let mut users: BTreeMap<Outlet, Vec<(&NodeName, &Device)>> = BTreeMap::new();
        for target in &targets {
            let members =
                &Vec::from_iter(self.nodes.iter().filter(|it| *it != target.as_str()).cloned());
            let request =
                FenceRequest { target: target.as_str(), action: "off", members, has_quorum: true };
            for device in self.play(&request, target, Usable::Known).used() {
                for outlet in agents::outlets(device, target) {
                    users.entry(outlet).or_default().push((target, device));
                }
            }
        }
        let mut found = BTreeMap::new();
        for (outlet, users) in &users {
            for (target, device) in users {
                let (id, other) = (device.id(), users.iter().find(|(other, _)| other != target));
                let reason = match (outlet, other) {
                    (Outlet::Plug { plug, .. }, _)
                        if plug.eq_ignore_ascii_case(target.as_str()) =>
                    {
                        continue;
                    }
                    (Outlet::Plug { plug, .. }, _) if self.nodes.contains(plug) => {
                        format!("{id} would switch off {plug} instead")
                    }
                    (Outlet::Plug { .. }, Some((other, _))) => {
                        format!("{id} may switch off {other}, which has the same plug")
                    }
                    (Outlet::Board(_), Some((other, _))) => {
                        format!("{id} may switch off {other}, which has the same management board")
                    }
                    (_, None) => continue,
                };
                found.insert((*target).clone(), reason);
            }
        }
        found
    }
}

fn is_watchdog(device: &Device) -> bool {
    device.definition.agent.is_watchdog()
}

fn is_open(reach: &Reach) -> bool {
    matches!(reach, Reach::If(_) | Reach::Unknown(_))
}
