//! Plays a history, and records from the agents' own state when each service served.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_mailbox::NodeId;

use super::history::{Defect, Event, History, NODES, SERVICES, bed, primitive};
use crate::agents::{Delay, Role};
use crate::scene::Scene;
use crate::world::{Fault, id};

const TICK: Duration = Duration::from_millis(100);
/// Agent calls that begin so soon after an outage or a command count as running when it began.
const SIMULTANEOUS: Duration = Duration::from_millis(500);
const BOOT: Duration = Duration::from_secs(10);
pub const START_TIMEOUT: Duration = Duration::from_secs(40);
/// How long `api` runs before it passes its health check.
const WARM_UP: Duration = Duration::from_secs(20);
/// How long a command may take. A service may have to fail its health check on each node first.
const COMMAND_LIMIT: Duration = Duration::from_secs(240);
/// How long the services have to return after the last event.
const RETURN_LIMIT: Duration = Duration::from_secs(300);

/// An outage or a command.
#[derive(Clone, Copy, Default)]
pub struct Span {
    pub began: Duration,
    pub length: Duration,
    /// The remaining time of the slow agent calls that were running when it began.
    pub allowance: Duration,
}

impl std::fmt::Debug for Span {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.1?} at {:.0?}", self.length, self.began)
    }
}

/// What followed one event.
#[derive(Debug, Default)]
pub struct Episode {
    pub began: Duration,
    pub outages: BTreeMap<&'static str, Vec<Span>>,
    pub command: Span,
    pub fenced: usize,
    /// The nodes on which each service served before the event.
    pub before: BTreeMap<&'static str, Vec<NodeId>>,
}

#[derive(Debug)]
pub struct Outcome {
    pub episodes: Vec<Episode>,
    /// Second copies and broken orderings.
    pub violations: Vec<String>,
    /// The services that are down at the end, although they could run.
    pub missing: Vec<&'static str>,
}

struct Player {
    scene: Scene,
    episodes: Vec<Episode>,
    /// The services that are down, each with the episode in which that began.
    down: BTreeMap<&'static str, usize>,
    defects: BTreeSet<(&'static str, u32)>,
    /// The hanging resources, each with the number of earlier fencings.
    hung: Vec<(NodeId, &'static str, usize)>,
    last_seen: BTreeMap<NodeId, Duration>,
}

/// `configuration` is merged into that of the running cluster first.
pub fn play(history: &History, seed: u64, configuration: &str) -> Outcome {
    let mut scene = bed().dark(seed);
    scene.reality().clones.insert("store".to_owned());
    scene.world.start_all();
    scene.settle();
    // The player boots fenced nodes too. After a random time, a node could beat the failover in only one twin.
    scene.world.nodes_stay_off = true;
    scene.world.modify(id(1), 0, "configuration", configuration);
    scene.run(20.0);
    scene.reality().needs_peer.insert("store".to_owned());
    scene.reality().warm_up.insert("api".to_owned(), WARM_UP);
    let (episodes, down, defects, hung, last_seen) = Default::default();
    let mut player = Player { scene, episodes, down, defects, hung, last_seen };
    for (event, seconds) in history {
        crate::chronicle::note(player.scene.world.now, &format!("twin event: {event:?}"));
        let before = SERVICES.map(|(service, _)| (service, player.servers(service))).into();
        player.episodes.push(Episode {
            began: player.scene.world.now,
            before,
            ..Episode::default()
        });
        player.execute(*event);
        if *seconds > 0 {
            // Fencing may wait for a start. The next event must find the same nodes up in both twins.
            player.wait(START_TIMEOUT, |player| player.hung.is_empty());
            player.wait(COMMAND_LIMIT, |player| player.scene.world.nodes.len() == NODES.len());
            player.wait(Duration::from_secs(*seconds), |_| false);
        }
        player.wait(WARM_UP, |player| {
            let is_warm =
                |node| player.scene.reality().is_healthy(player.scene.world.now, node, "api");
            player.servers("api").into_iter().all(is_warm)
        });
    }
    player.wait(RETURN_LIMIT, |player| player.missing().is_empty());
    let violations = player.scene.reality().violations.clone();
    Outcome { missing: player.missing(), violations, episodes: player.episodes }
}

impl Player {
    /// A service counts from its start, so that a restart during its warm-up is an interruption too.
    fn servers(&self, service: &str) -> Vec<NodeId> {
        let reality = self.scene.reality();
        let role = if service == "s" { Role::Promoted } else { Role::Active };
        let serves = |node: &NodeId| {
            reality.runs(*node, service, role)
                && !reality.unhealthy.contains(&(*node, service.to_owned()))
                && !(service == "app" && reality.unplugged.contains(node))
        };
        reality.holders(service, role).into_iter().filter(serves).collect()
    }

    fn missing(&self) -> Vec<&'static str> {
        let can_run = |service| NODES.iter().any(|node| !self.defects.contains(&(service, *node)));
        // A start that fails may run the service for a moment.
        let sound = |service, nodes: Vec<NodeId>| {
            nodes.iter().filter(|node| !self.defects.contains(&(service, node.get()))).count()
        };
        let is_missing = |service| match service {
            "store" | "s" if sound(service, self.scene.places(service)) < NODES.len() => true,
            _ => sound(service, self.servers(service)) == 0,
        };
        let wanted = SERVICES.into_iter().map(|(service, _)| service);
        wanted.filter(|service| can_run(service) && is_missing(service)).collect()
    }

    fn begin_span(&self) -> Span {
        let (reality, began) = (self.scene.reality(), self.scene.world.now);
        let timeout = reality.peer_awaited_since.map(|since| since + START_TIMEOUT);
        let allowance =
            reality.delayed_until.max(timeout.unwrap_or_default()).saturating_sub(began);
        Span { began, length: Duration::ZERO, allowance }
    }

    fn tick(&mut self) {
        let (current, fenced) = (self.episodes.len() - 1, self.scene.fenced().len());
        let (end, mut seen) = (self.scene.world.now + TICK, self.scene.reality().changes);
        // A restart can be shorter than a tick.
        while self.scene.world.now < end {
            let began = self.scene.world.now;
            self.scene.world.run_until(end, |world| world.reality.lock().unwrap().changes != seen);
            seen = self.scene.reality().changes;
            self.observe(self.scene.world.now - began);
        }
        let all = self.scene.fenced();
        self.episodes[current].fenced += all.len() - fenced;
        let is_reset = |(node, _, earlier): &mut (NodeId, &str, usize)| {
            all[*earlier..].contains(&crate::world::name(*node))
        };
        for (node, service, _) in self.hung.extract_if(.., is_reset) {
            let mut reality = self.scene.reality();
            reality.broken.retain(|key, _| (key.0, &*key.1) != (node, service) || key.2 == "start");
        }
        for node in NODES.iter().copied().map(id) {
            if self.scene.world.nodes.contains_key(&node) {
                self.last_seen.insert(node, end);
            } else if end > *self.last_seen.entry(node).or_insert(end) + BOOT {
                self.scene.world.start(node);
            }
        }
    }

    fn observe(&mut self, elapsed: Duration) {
        for (service, _) in SERVICES {
            if let Some(episode) = self.down.get(service) {
                let running = self.begin_span().allowance;
                let outage =
                    self.episodes[*episode].outages.get_mut(service).unwrap().last_mut().unwrap();
                outage.length += elapsed;
                // The calls of the transition that has stopped it begin in a random order.
                if outage.length <= SIMULTANEOUS {
                    outage.allowance = outage.allowance.max(running);
                }
            }
            if !self.servers(service).is_empty() {
                self.down.remove(service);
            } else if !self.down.contains_key(service) {
                let (current, span) = (self.episodes.len() - 1, self.begin_span());
                self.down.insert(service, current);
                self.episodes[current].outages.entry(service).or_default().push(span);
            }
        }
    }

    fn wait(&mut self, limit: Duration, is_done: impl Fn(&Player) -> bool) -> bool {
        let end = self.scene.world.now + limit;
        while self.scene.world.now < end && !is_done(self) {
            self.tick();
        }
        is_done(self)
    }

    fn await_command(&mut self, is_done: impl Fn(&Scene) -> bool) {
        let mut span = self.begin_span();
        self.wait(SIMULTANEOUS, |player| is_done(&player.scene));
        span.allowance = span.allowance.max(self.begin_span().allowance);
        self.wait(COMMAND_LIMIT - SIMULTANEOUS, |player| is_done(&player.scene));
        span.length = self.scene.world.now - span.began;
        self.episodes.last_mut().unwrap().command = span;
    }

    fn modify(&mut self, section: &str, xml: &str) {
        let console = *self.scene.world.nodes.keys().next().unwrap();
        self.scene.world.modify(console, 0, section, &format!("<{section}>{xml}</{section}>"));
    }

    fn set_target_role(&mut self, service: &str, role: &str) {
        let xml = format!(
            "<primitive id='{service}'><meta_attributes id='{service}-meta'>\
             <nvpair id='{service}-role' name='target-role' value='{role}'/></meta_attributes></primitive>"
        );
        let console = *self.scene.world.nodes.keys().next().unwrap();
        self.scene.world.modify(console, 0, "resources", &xml);
    }

    fn inject(&mut self, service: &'static str, defect: Defect, node: u32) {
        self.defects.insert((service, node));
        let (mut reality, node, name) = (self.scene.reality(), id(node), service.to_owned());
        if let Defect::SlowFailedStart(seconds) = defect {
            let delay = Delay { before_ms: seconds * 1000, after_ms: 0 };
            reality.delays.insert((name.clone(), "start".to_owned()), delay);
        }
        match defect {
            Defect::Unhealthy => drop(reality.unhealthy.insert((node, name))),
            Defect::CrashLoop => drop(reality.crashing.insert((node, name))),
            Defect::FailedStart | Defect::SlowFailedStart(_) => {
                reality.dies(node, service);
                reality.broken.insert((node, name, "start".to_owned()), 1);
            }
        }
    }

    fn repair(&mut self, service: &'static str, node: u32) {
        self.defects.remove(&(service, node));
        let (mut reality, place) = (self.scene.reality(), (id(node), service.to_owned()));
        reality.unhealthy.remove(&place);
        reality.crashing.remove(&place);
        reality.delays.retain(|(resource, _), _| resource != service);
        reality.broken.remove(&(place.0, place.1, "start".to_owned()));
    }

    /// No probe can see a copy that appears between that probe and the start, so this waits for a quiet moment.
    fn start_by_hand(&mut self, resource: &str, node: NodeId) {
        let is_quiet = |player: &Player| {
            let (reality, now) = (player.scene.reality(), player.scene.world.now);
            let mut recent =
                reality.deeds.iter().rev().take_while(|call| call.at + 10 * TICK > now);
            reality.places(resource).is_empty() && recent.all(|call| call.resource != resource)
        };
        if self.wait(Duration::from_secs(5), is_quiet) {
            self.scene.reality().active.entry(node).or_default().insert(resource.to_owned());
        }
    }

    fn execute(&mut self, event: Event) {
        match event {
            Event::Break(service, defect, nodes) => {
                let Span { began, allowance, .. } = self.begin_span();
                let has_served = !self.servers(service).is_empty();
                nodes.iter().for_each(|node| self.inject(service, defect, *node));
                // The twins' monitors are out of phase, and a slow agent may delay the recovery in only one. The fault's
                // duration counts from the stop, so that a repair comes after equally many failed starts in both.
                let has_died = has_served && self.servers(service).is_empty();
                let delay = if has_died { allowance } else { Duration::ZERO };
                self.wait(Duration::from_secs(6) + delay, |player| {
                    let reality = player.scene.reality();
                    let mut calls = reality.deeds.iter().rev().take_while(|call| call.at > began);
                    calls.any(|call| call.resource == service && call.action == "stop")
                });
            }
            Event::Repair(service, nodes) => {
                // A slow start that ends at about this time must fail in both twins.
                let remaining = self.begin_span().allowance;
                if remaining <= SIMULTANEOUS {
                    self.wait(remaining, |_| false);
                }
                nodes.iter().for_each(|node| self.repair(service, *node))
            }
            Event::Unplug(nodes, seconds) => {
                self.scene.reality().unplugged.extend(nodes.iter().copied().map(id));
                self.wait(Duration::from_secs(seconds), |_| false);
                self.scene.reality().unplugged.clear();
            }
            Event::Stumble(service) => {
                let places = self.servers(service).into_iter().map(|node| (node, service.to_owned()));
                let places = Vec::from_iter(places);
                self.scene.reality().unhealthy.extend(places.clone());
                self.wait(Duration::from_secs(9), |_| false);
                self.scene.reality().unhealthy.retain(|place| !places.contains(place));
            }
            Event::StartByHand(resource, node) => self.start_by_hand(resource, id(node)),
            Event::Crash(service) | Event::Hang(service) => {
                let Some(node) = self.servers(service).pop() else { return };
                // It dies at its next monitor, so that the twins' timers make no difference.
                self.scene.reality().failing.insert((node, service.to_owned()));
                if event == Event::Hang(service) {
                    self.hung.push((node, service, self.scene.fenced().len()));
                    self.scene.world.fault(Fault::Break(node, service.into(), "stop".into()));
                }
                self.wait(Duration::from_secs(15), |player| {
                    player.scene.reality().failing.is_empty()
                });
            }
            Event::PowerLoss(node) => self.scene.world.fault(Fault::Kill(id(node))),
            Event::Shutdown(node) => {
                self.scene.world.fault(Fault::Shutdown(id(node)));
                self.await_command(|scene| !scene.world.nodes.contains_key(&id(node)));
            }
            Event::Drain(node) => {
                self.scene.world.fault(Fault::Standby(id(node), true));
                self.await_command(|scene| {
                    scene.reality().active.get(&id(node)).is_none_or(BTreeSet::is_empty)
                });
                self.wait(BOOT, |_| false);
                self.scene.world.fault(Fault::Standby(id(node), false));
            }
            Event::Restart(service) => {
                self.set_target_role(service, "Stopped");
                self.await_command(|scene| scene.places(service).is_empty());
                self.wait(Duration::from_secs(2), |_| false);
                self.set_target_role(service, "Started");
            }
            Event::AddResource => {
                let name = format!("new{}", self.episodes.len());
                self.modify("resources", &primitive(&name, "Dummy"));
                self.await_command(|scene| !scene.places(&name).is_empty());
            }
            Event::ExpiredMove => self.modify(
                "constraints",
                "<rsc_location id='cli-prefer-s-clone' rsc='s-clone'><rule id='move' role='Promoted' score='INFINITY'>\
                 <expression id='move-node' attribute='#uname' operation='eq' value='node1'/>\
                 <date_expression id='move-end' operation='lt' end='1970-01-01'/></rule></rsc_location>",
            ),
            Event::Prefer(node) => {
                self.modify(
                    "constraints",
                    &format!("<rsc_location id='new' rsc='d' node='node{node}' score='5000'/>"),
                );
                NODES
                    .iter()
                    .for_each(|node| self.scene.world.fault(Fault::CleanUp(id(*node), "d".into())));
                self.scene
                    .world
                    .tell_attributes(id(1), &[("task", "clear-failure"), ("attr_resource", "d")]);
                self.await_command(|scene| scene.places("d") == [id(node)]);
            }
        }
    }
}
