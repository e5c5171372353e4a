//! The services, calls in flight and configurations at one point of a trace.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::configuration::{Configuration, Resource};
use super::{Call, Event, LATENCY, Rule, Violation};

/// A resource and a node.
pub type Place<'t> = (&'t str, &'t str);

/// A service whose start has completed.
#[derive(Debug, Clone, Copy, Default)]
pub struct Instance {
    pub promoted: bool,
    /// It has crashed or lost power. Until it is stopped or fenced, the cluster may not know.
    pub dead: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct Pending<'t> {
    pub call: &'t Call,
    pub since: Duration,
    /// The index of the last configuration that had its resource when it began.
    pub configuration: Option<usize>,
}

#[derive(Debug, Default)]
pub struct State<'t> {
    pub now: Duration,
    pub configurations: Vec<(Duration, Configuration)>,
    pub instances: BTreeMap<Place<'t>, Instance>,
    pub pending: BTreeMap<u64, Pending<'t>>,
    /// Nodes that may be fenced.
    pub faulty: BTreeSet<String>,
    /// The last edit or fault. Each aborts the transition.
    pub disturbed: Duration,
    dc_lost: Option<Duration>,
    /// Where each guest was last started.
    hosts: BTreeMap<String, &'t str>,
}

impl<'t> State<'t> {
    pub fn violation(&self, rule: Rule, text: String) -> Violation {
        Violation { at: self.now, rule, text }
    }

    pub fn resource(&self, name: &str) -> Option<&Resource> {
        self.configurations.last()?.1.resource(name)
    }

    pub fn guest(&self, container: &str) -> Option<&str> {
        self.configurations.last()?.1.guests.get(container).map(String::as_str)
    }

    pub fn is_remote(&self, node: &String) -> bool {
        self.configurations.last().is_some_and(|(_, one)| one.remotes.contains(node))
    }

    /// The host of a guest; any other node itself.
    pub fn host<'a>(&'a self, node: &'a str) -> &'a str {
        self.hosts.get(node).unwrap_or(&node)
    }

    pub fn is_faulty(&self, node: &str) -> bool {
        self.faulty.contains(node) || self.faulty.contains(self.host(node))
    }

    pub fn dc_lost_since(&self, time: Duration) -> bool {
        self.dc_lost.is_some_and(|lost| lost + LATENCY >= time)
    }

    pub fn live(&self, place: Place) -> Option<Instance> {
        self.instances.get(&place).copied().filter(|one| !one.dead)
    }

    /// False for a repeated call, and for the stop that cleans up after a crash or a migration.
    pub fn changes_role(&self, call: &Call) -> bool {
        let (action, node) = call.effect();
        let promoted = self.live((&call.resource, node)).map(|one| one.promoted);
        matches!(
            (action, promoted),
            ("start", None) | ("stop", Some(_)) | ("promote", Some(false)) | ("demote", Some(true))
        )
    }

    pub fn in_flight(&self, action: &str) -> BTreeSet<Place<'t>> {
        let calls = self.pending.values().map(|pending| pending.call);
        let calls = calls.filter(|call| call.effect().0 == action && self.changes_role(call));
        calls.map(|call| (call.resource.as_str(), call.effect().1)).collect()
    }

    /// Where a `start` or `promote` has completed, as far as the cluster has to know.
    pub fn completed(&self, action: &str) -> impl Iterator<Item = Place<'t>> {
        let instances =
            self.instances.iter().filter(move |(_, one)| action == "start" || one.promoted);
        instances.map(|(place, _)| *place)
    }

    /// Where a `start` or `promote` has begun, and is not yet undone.
    pub fn active(&self, action: &str) -> BTreeSet<Place<'t>> {
        let live = self.completed(action).filter(|place| self.live(*place).is_some());
        live.chain(self.in_flight(action)).collect()
    }

    /// The instances whose stop an event implies. The stop of a container fences its guest.
    pub fn fenced_by(&self, event: &Event) -> Vec<Place<'t>> {
        let target = match event {
            Event::Fenced(node) => Some(node.as_str()),
            Event::Ended { id, status: Some(0) } => {
                self.pending.get(id).and_then(|Pending { call, .. }| {
                    self.guest(&call.resource)
                        .filter(|guest| call.action == "stop" && self.host(guest) == call.node)
                })
            }
            _ => None,
        };
        let places = self.instances.keys().copied();
        places.filter(|(_, node)| [Some(*node), Some(self.host(node))].contains(&target)).collect()
    }

    pub fn apply(&mut self, event: &'t Event) {
        for place in self.fenced_by(event) {
            self.instances.remove(&place);
        }
        match event {
            Event::Configured(xml) => {
                self.configurations.push((self.now, Configuration::read(xml)))
            }
            Event::Began(call) => {
                let mut all = self.configurations.iter();
                let configuration =
                    all.rposition(|(_, one)| one.resource(&call.resource).is_some());
                self.pending.insert(call.id, Pending { call, since: self.now, configuration });
            }
            Event::Ended { id, status } => {
                if let Some(pending) = self.pending.remove(id) {
                    self.complete(pending.call, *status);
                }
            }
            Event::Crashed { node, resource } => self.crash((resource, node)),
            Event::Faulted(node) => _ = self.faulty.insert(node.clone()),
            Event::Fenced(node) => _ = self.faulty.remove(node),
            Event::PoweredOff(node) => {
                self.pending.retain(|_, pending| pending.call.node != *node);
                let lost = self.instances.iter_mut().filter(|(place, _)| place.1 == node);
                lost.for_each(|(_, one)| one.dead = true);
            }
            Event::PoweredOn(_) | Event::Partitioned => {}
            Event::DcLost => self.dc_lost = Some(self.now),
        }
        if matches!(event, Event::Configured(_) | Event::Crashed { .. } | Event::Faulted(_)) {
            self.disturbed = self.now;
        }
    }

    fn crash(&mut self, place: Place<'t>) {
        self.instances.entry(place).and_modify(|one| one.dead = true);
    }

    fn complete(&mut self, call: &'t Call, status: Option<u8>) {
        let (action, node) = call.effect();
        let place = (call.resource.as_str(), node);
        let probe = action == "monitor" && matches!(call.variable("interval"), "" | "0");
        let guest = self.guest(&call.resource).map(str::to_owned);
        match (action, status) {
            ("start", Some(0)) if self.changes_role(call) => {
                self.instances.remove(&(place.0, &call.node));
                self.instances.insert(place, Instance::default());
                if let Some(guest) = guest {
                    self.faulty.remove(&guest);
                    self.hosts.insert(guest, node);
                }
            }
            ("stop", Some(0)) => _ = self.instances.remove(&place),
            ("promote" | "demote", Some(0)) => {
                self.instances.entry(place).and_modify(|one| one.promoted = action == "promote");
            }
            ("monitor", Some(0 | 8)) if probe => {
                self.instances.insert(place, Instance { promoted: status == Some(8), dead: false });
            }
            ("monitor", Some(7)) if probe => self.crash(place),
            ("notify", _) | ("monitor", Some(8) | None) | (_, Some(0)) => {}
            _ => {
                if action == "stop"
                    || self.resource(place.0).is_some_and(|one| one.fences_on_failure)
                {
                    self.faulty.insert(call.node.clone());
                } else if action != "start" {
                    self.crash(place);
                }
                self.faulty.extend(guest);
            }
        }
    }
}
