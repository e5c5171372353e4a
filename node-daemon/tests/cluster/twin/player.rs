//! Plays a history, and records from the agents' own state when each service served.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_messages::NodeId;

use super::history::{Defect, Event, History};
use super::layout::{CROWD, Layout, NODES, Service, needs, primitive};
use crate::agents::{Delay, Role};
use crate::scene::Scene;
use crate::world::{Fault, id};

/// The time of every agent in both twins, unless a defect slows it down.
pub const AGENT: Duration = Duration::from_millis(30);
const TICK: Duration = Duration::from_millis(100);
const BOOT: Duration = Duration::from_secs(10);
/// How long `api` runs before it passes its health check.
const WARM_UP: Duration = Duration::from_secs(20);
/// How long a command may take. A service may have to fail its health check on each node first.
const COMMAND_LIMIT: Duration = Duration::from_secs(240);
/// How long the services have to return once their faults have ended.
const RETURN_LIMIT: Duration = Duration::from_secs(100);
/// Longer than the limit on fencing.
const HANG_LIMIT: Duration = Duration::from_secs(180);

/// How long a service was down in one episode.
#[derive(Debug, Default)]
pub struct Outage {
    pub total: Duration,
    /// Not in the total: the time in which its recovery needed a stop that a start in flight held up.
    pub behind_start: Duration,
    /// How often it returned on another node.
    pub moves: u32,
    /// Whether it lasts beyond the episode.
    pub is_open: bool,
}

#[derive(Debug, Default)]
pub struct Episode {
    pub began: Duration,
    pub outages: BTreeMap<Service, Outage>,
    /// Without the wait for a start in flight that the command has to stop.
    pub command: Duration,
    pub fenced: usize,
    /// The services that are down at the end, although they could run.
    pub missing: Vec<Service>,
}

#[derive(Debug)]
pub struct Outcome {
    pub episodes: Vec<Episode>,
    /// Second copies and broken orderings.
    pub violations: Vec<String>,
}

struct Player {
    scene: Scene,
    /// Each with the nodes on which it last served, and whether it is down now.
    services: BTreeMap<Service, (Vec<NodeId>, bool)>,
    /// Where each service ran at first.
    homes: BTreeMap<Service, Vec<NodeId>>,
    episode: Episode,
    defects: BTreeMap<(&'static str, u32), Defect>,
    /// The hanging resources, each with the number of earlier fencings.
    hung: Vec<(NodeId, &'static str, usize)>,
    /// Whether a command waits for a start in flight. The instances on a node that it empties are down meanwhile.
    is_command_held: bool,
    last_seen: BTreeMap<NodeId, Duration>,
}

/// `configuration` is merged into that of the running cluster first. `lengths` are the times of the episodes after
/// their events, so that the second twin is watched for as long as the first.
pub fn play(
    history: &History,
    seed: u64,
    configuration: &str,
    lengths: Option<&[Duration]>,
) -> (Outcome, Vec<Duration>) {
    let mut scene = history.layout.bed().dark(seed);
    scene.reality().clones.extend(["store", "fs", "cache", "front"].map(String::from));
    scene.reality().agent_ms = Some(AGENT.as_millis() as u64);
    scene.world.start_all();
    scene.settle();
    // The player boots fenced nodes too. After a random time, a node could beat the failover in only one twin.
    scene.world.nodes_stay_off = true;
    scene.world.modify(id(1), 0, "nodes", &Layout::capacities());
    scene.world.modify(id(1), 0, "configuration", configuration);
    scene.run(20.0);
    scene.reality().needs_peer.insert("store".to_owned());
    scene.reality().warm_up.insert("api".to_owned(), WARM_UP);
    let services =
        history.layout.services().into_iter().map(|it| (it, Default::default())).collect();
    let (homes, episode, defects, hung, last_seen) = Default::default();
    let mut player = Player {
        scene,
        services,
        homes,
        episode,
        defects,
        hung,
        last_seen,
        is_command_held: false,
    };
    player.homes = player.services.keys().map(|it| (*it, player.servers_of(*it))).collect();
    let (mut episodes, mut taken) = (Vec::new(), Vec::new());
    for (index, events) in history.episodes.iter().enumerate() {
        if index > 0 {
            player.align();
        }
        player.observe(Duration::ZERO);
        let began = player.scene.world.now;
        player.episode = Episode { began, ..Episode::default() };
        for (event, seconds) in events {
            crate::chronicle::note(player.scene.world.now, &format!("twin event: {event:?}"));
            player.execute(*event);
            player.wait(HANG_LIMIT, |player| player.hung.is_empty());
            player.wait(COMMAND_LIMIT, |player| player.scene.world.nodes.len() == NODES.len());
            player.wait(Duration::from_secs(*seconds), |_| false);
        }
        let ended = player.scene.world.now;
        match lengths {
            Some(lengths) => player.wait(lengths[index], |_| false),
            None => player.wait(RETURN_LIMIT, |player| player.missing().is_empty()),
        };
        taken.push(player.scene.world.now - ended);
        episodes.push(Episode { missing: player.missing(), ..std::mem::take(&mut player.episode) });
    }
    let violations = player.scene.reality().violations.clone();
    (Outcome { violations, episodes }, taken)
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

    fn servers_of(&self, (service, instance): Service) -> Vec<NodeId> {
        let mut nodes = self.servers(service);
        nodes.retain(|node| instance.is_none_or(|own| own == node.get()));
        // Its own stop may come late, but it is useless by then.
        nodes.retain(|_| needs(service).iter().all(|need| !self.servers(need).is_empty()));
        nodes
    }

    fn is_broken(&self, service: &'static str) -> bool {
        NODES.iter().all(|node| self.defects.contains_key(&(service, *node)))
    }

    fn missing(&self) -> Vec<Service> {
        let is_missing = |service: &Service| {
            let lacks_instance = matches!(service.0, "store" | "s")
                && !NODES
                    .iter()
                    .all(|node| self.scene.reality().runs(id(*node), service.0, Role::Active));
            !self.is_broken(service.0) && (lacks_instance || self.servers_of(*service).is_empty())
        };
        self.services.keys().copied().filter(is_missing).collect()
    }

    /// Gives both twins the same state and timers, apart from what cannot start. Otherwise the next fault would hit
    /// a service in only one of them, by chance.
    fn align(&mut self) {
        crate::chronicle::note(self.scene.world.now, "twin: cleanup");
        self.await_services(false);
        self.wait(Duration::from_secs(5), |_| false);
        let first_round = self.defects.values().map(|defect| match defect {
            Defect::SlowFailedStart(seconds) => Duration::from_secs(*seconds),
            Defect::Unhealthy => Duration::from_secs(100),
            _ => Duration::ZERO,
        });
        let first_round = first_round.sum();
        let is_idle = |player: &Player| player.scene.world.is_stable();
        self.wait(first_round, is_idle);
        let cannot_start =
            |id| self.defects.get(&(id, 1)).is_some_and(|it| *it != Defect::CrashLoop);
        let ids = self.services.keys().map(|service| service.0).chain(["disk"]);
        for resource in BTreeSet::from_iter(ids.filter(|id| !cannot_start(id))) {
            self.clean_up(resource);
        }
        for record in self.scene.select("//understudy_no_failback", "id") {
            self.scene.delete(&format!("//*[@id='{record}']"));
        }
        self.wait(Duration::from_secs(3), |_| false);
        // `d` may have a new preference.
        self.wait(Duration::from_secs(60), |player| {
            let mut healthy = player
                .homes
                .iter()
                .filter(|(service, _)| service.0 != "d" && !player.is_broken(service.0));
            healthy.all(|(service, home)| player.servers_of(*service) == *home)
        });
        self.await_services(true);
    }

    /// Waits until `api` is healthy if it runs, and if all `returns`, for that too.
    fn await_services(&mut self, returns: bool) {
        self.wait(COMMAND_LIMIT, |player| {
            let (reality, now) = (player.scene.reality(), player.scene.world.now);
            let is_warm =
                reality.places("api").into_iter().all(|node| reality.is_healthy(now, node, "api"));
            drop(reality);
            is_warm && (!returns || player.missing().is_empty())
        });
    }

    fn clean_up(&mut self, resource: &str) {
        for node in NODES {
            self.scene.world.fault(Fault::CleanUp(id(*node), resource.into()));
        }
        self.scene
            .world
            .tell_attributes(id(1), &[("task", "clear-failure"), ("attr_resource", resource)]);
    }

    /// The starts in flight of the resources that have a defect, with their nodes.
    fn broken_starts(&self) -> Vec<(&'static str, u32)> {
        let reality = self.scene.reality();
        let is_starting = |(resource, node): &(&str, u32)| {
            reality.pending.contains(&(id(*node), (*resource).to_owned(), Role::Active))
        };
        self.defects.keys().copied().filter(is_starting).collect()
    }

    fn tick(&mut self) {
        let fenced = self.scene.fenced().len();
        let (end, mut seen) = (self.scene.world.now + TICK, self.scene.reality().changes);
        // A restart can be shorter than a tick.
        while self.scene.world.now < end {
            let began = self.scene.world.now;
            self.scene.world.run_until(end, |world| world.reality.lock().unwrap().changes != seen);
            seen = self.scene.reality().changes;
            self.observe(self.scene.world.now - began);
        }
        let all = self.scene.fenced();
        self.episode.fenced += all.len() - fenced;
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
        // A start in flight holds up the stop, and so the recovery, of what it needs.
        let is_down = |service| self.services.get(&service).is_some_and(|(_, is_down)| *is_down);
        let held = self.broken_starts().into_iter().flat_map(|(starting, node)| {
            needs(starting)
                .iter()
                .filter(move |need| is_down((need, None)) || is_down((need, Some(node))))
        });
        let held = Vec::from_iter(held);
        for service in Vec::from_iter(self.services.keys().copied()) {
            let servers = self.servers_of(service);
            let (last, is_down) = self.services.get_mut(&service).unwrap();
            if *is_down {
                let outage = self.episode.outages.entry(service).or_default();
                match self.is_command_held && service.1.is_some()
                    || held
                        .iter()
                        .any(|need| **need == service.0 || needs(service.0).contains(need))
                {
                    true => outage.behind_start += elapsed,
                    false => outage.total += elapsed,
                }
                outage.is_open = servers.is_empty();
                outage.moves += u32::from(!servers.is_empty() && servers != *last);
            }
            *is_down = servers.is_empty();
            if !*is_down {
                *last = servers;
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

    /// `is_stopped` selects the starts in flight that the command has to wait for.
    fn await_command(
        &mut self,
        is_stopped: impl Fn(&str, u32) -> bool,
        is_done: impl Fn(&Scene) -> bool,
    ) {
        let end = self.scene.world.now + COMMAND_LIMIT;
        while self.scene.world.now < end && !is_done(&self.scene) {
            let waits =
                self.broken_starts().iter().any(|(resource, node)| is_stopped(resource, *node));
            self.is_command_held = waits;
            self.tick();
            self.episode.command += if waits { Duration::ZERO } else { TICK };
        }
        self.is_command_held = false;
    }

    /// Selects the starts on a node, and those that need a primitive there.
    fn stopped_with(&self, node: u32) -> impl Fn(&str, u32) -> bool + use<> {
        let has_database = self.servers("db").contains(&id(node));
        move |resource, on| on == node || has_database && needs(resource).contains(&"db")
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
        self.defects.insert((service, node), defect);
        let (mut reality, node, name) = (self.scene.reality(), id(node), service.to_owned());
        if let Defect::SlowFailedStart(seconds) = defect {
            let delay = Delay { before_ms: seconds * 1000, after_ms: 0 };
            reality.delays.insert((name.clone(), "start".to_owned()), delay);
        }
        match defect {
            Defect::Unhealthy => drop(reality.unhealthy.insert((node, name))),
            Defect::CrashLoop => drop(reality.crashing.insert((node, name))),
            Defect::FailedStart | Defect::SlowFailedStart(_) => {
                // It dies at its next monitor, so that the twins' timers make no difference.
                if reality.runs(node, service, Role::Active) {
                    reality.failing.insert((node, name.clone()));
                }
                reality.broken.insert((node, name, "start".to_owned()), 1);
            }
        }
    }

    fn repair(&mut self, service: &'static str, node: u32) {
        self.defects.remove(&(service, node));
        let (mut reality, place) = (self.scene.reality(), (id(node), service.to_owned()));
        reality.unhealthy.remove(&place);
        reality.crashing.remove(&place);
        reality.failing.remove(&place);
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

    fn await_monitors(&mut self) {
        self.wait(Duration::from_secs(15), |player| player.scene.reality().failing.is_empty());
    }

    fn execute(&mut self, event: Event) {
        match event {
            Event::Break(service, defect, nodes) => {
nodes.iter().for_each(|node| self.inject(service, defect, *node));
self.await_monitors();
}
Event::Repair(service, nodes) => nodes.iter().for_each(|node| self.repair(service, *node)),
Event::SharedFault(defect, seconds) => {
 let healthy = CROWD.into_iter().filter(|service| !self.is_broken(service));
 let places = Vec::from_iter(healthy.flat_map(|service| NODES.iter().map(move |node| (service, *node))));
 places.iter().for_each(|(service, node)| self.inject(service, defect, *node));
 self.await_monitors();
 self.wait(Duration::from_secs(seconds), |_| false);
 places.iter().for_each(|(service, node)| self.repair(service, *node));
}
Event::LostStorage(seconds) => {
 let places = CROWD.into_iter().flat_map(|service| NODES.iter().map(move |node| (id(*node), service)));
 let keys = Vec::from_iter(places.flat_map(|(node, service)| ["monitor", "stop"].map(|action| (node, service.to_owned(), action.to_owned()))));
 self.scene.reality().broken.extend(keys.iter().map(|key| (key.clone(), 1)));
 self.wait(Duration::from_secs(seconds), |_| false);
 self.scene.reality().broken.retain(|key, _| !keys.contains(key));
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
self.await_monitors();
            }
            Event::PowerLoss(node) => self.scene.world.fault(Fault::Kill(id(node))),
            Event::Shutdown(node) => {
                self.scene.world.fault(Fault::Shutdown(id(node)));
                let is_stopped = self.stopped_with(node);
self.await_command(is_stopped, |scene| !scene.world.nodes.contains_key(&id(node)));
            }
            Event::Drain(node) => {
                self.scene.world.fault(Fault::Standby(id(node), true));
                self.await_command(self.stopped_with(node), |scene| {
                    scene.reality().active.get(&id(node)).is_none_or(BTreeSet::is_empty)
                });
                self.wait(BOOT, |_| false);
                self.scene.world.fault(Fault::Standby(id(node), false));
            }
            Event::Restart(service) => {
                self.set_target_role(service, "Stopped");
                self.await_command(|id, _| id == service || needs(id).contains(&service), |scene| scene.places(service).is_empty());
                self.wait(Duration::from_secs(2), |_| false);
                self.set_target_role(service, "Started");
            }
            Event::AddResource => {
                let name = format!("new{}", self.episode.began.as_secs());
                self.modify("resources", &primitive(&name, "Dummy"));
                self.await_command(|_, _| false, |scene| !scene.places(&name).is_empty());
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
self.clean_up("d");
self.await_command(|_, _| false, |scene| scene.places("d") == [id(node)]);
            }
        }
    }
}
