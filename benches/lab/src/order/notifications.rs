//! The surviving instances of a clone with `notify` are notified of every change of role.

use std::collections::BTreeSet;

use super::state::{Pending, Place, State};
use super::{Call, Event, Rule, Violation};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Notice<'t> {
    receiver: Place<'t>,
    action: &'t str,
    /// The node of that action.
    about: &'t str,
}

impl Notice<'_> {
    fn missing(&self, state: &State, kind: &str, deadline: &str) -> Violation {
        let Notice { receiver: (resource, node), action, about } = self;
        let text = format!("{resource}@{node} had no {kind}-{action} about {about} {deadline}");
        state.violation(Rule::Notification, text)
    }
}

#[derive(Default)]
pub struct Notifications<'t> {
    /// The `pre` notifications whose actions have not completed.
    announced: BTreeSet<Notice<'t>>,
    /// The `post` notifications that are due.
    owed: BTreeSet<Notice<'t>>,
    /// Actions that a power loss has interrupted, and that the cluster may regard as complete.
    interrupted: BTreeSet<(Place<'t>, &'t str)>,
}

impl<'t> Notifications<'t> {
    pub fn check(&mut self, state: &State<'t>, event: &'t Event) -> Vec<Violation> {
        self.owed.retain(|notice| listens(state, notice.receiver));
        for place in state.fenced_by(event) {
            for action in ["demote", "stop"] {
                let implied = action == "stop" || state.instances[&place].promoted;
                if !self.interrupted.remove(&(place, action)) && implied {
                    self.owed.extend(notices(state, place, action));
                }
            }
        }
        match event {
            Event::Began(call) if is_notified(state, call) => return self.begin(state, call),
            Event::Ended { id, status } if state.pending.contains_key(id) => {
                self.end(state, state.pending[id], *status);
            }
            Event::PoweredOff(node) => {
                for action in ["demote", "stop"] {
                    let places =
                        state.in_flight(action).into_iter().filter(|place| place.1 == node);
                    self.interrupted.extend(places.map(|place| (place, action)));
                }
            }
            Event::DcLost => self.owed.clear(),
            _ => {}
        }
        Vec::new()
    }

    pub fn finish(self, state: &State) -> Vec<Violation> {
        let owed = self.owed.iter().filter(|notice| listens(state, notice.receiver));
        owed.map(|notice| notice.missing(state, "post", "in the end")).collect()
    }

    fn begin(&mut self, state: &State<'t>, call: &'t Call) -> Vec<Violation> {
        let mut found = Vec::new();
        for notice in notices(state, (&call.resource, &call.node), &call.action) {
            if !self.announced.contains(&notice) {
                found.push(notice.missing(state, "pre", "before that action"));
            }
        }
        self.owed.retain(|notice| {
            let late = call.action == "promote"
                && matches!(notice.action, "demote" | "stop")
                && same_clone(notice.receiver.0, &call.resource);
            found.extend(late.then(|| notice.missing(state, "post", "before a promotion")));
            !late
        });
        found
    }

    fn end(
        &mut self,
        state: &State<'t>,
        Pending { call, since, .. }: Pending<'t>,
        status: Option<u8>,
    ) {
        let place = (call.resource.as_str(), call.node.as_str());
        let named = |action: &'t str| {
            let nodes = call.variable(&format!("notify_{action}_uname")).split_whitespace();
            nodes.map(move |about| Notice { receiver: place, action, about })
        };
        let operation = call.variable("notify_operation");
        match (call.action.as_str(), call.variable("notify_type")) {
            ("notify", "pre") => self.announced.extend(named(operation)),
            ("notify", _) => named(operation).for_each(|notice| _ = self.owed.remove(&notice)),
            // Instances that start together learn of each other from their start's variables.
            ("start", _) => self.announced.extend(named("start")),
            _ => {}
        }
        if status == Some(0) && is_notified(state, call) {
            for notice in notices(state, place, &call.action) {
                // In a unique clone, one notification covers several instances on a node.
                if !call.resource.contains(':') {
                    self.announced.remove(&notice);
                }
                if !state.dc_lost_since(since) {
                    self.owed.insert(notice);
                }
            }
        }
    }
}

/// A node with a fault may act out of its peers' sight.
fn is_notified(state: &State, call: &Call) -> bool {
    state.changes_role(call) && call.action != "migrate_to" && !state.is_faulty(&call.node)
}

fn same_clone(one: &str, other: &str) -> bool {
    one.split(':').next() == other.split(':').next()
}

fn listens(state: &State, place: Place) -> bool {
    state.resource(place.0).is_some_and(|resource| resource.notify)
        && state.live(place).is_some()
        && !state.is_faulty(place.1)
        && !state.in_flight("stop").contains(&place)
}

fn notices<'t>(
    state: &State<'t>,
    (resource, about): Place<'t>,
    action: &'t str,
) -> Vec<Notice<'t>> {
    let peers = state.instances.keys().filter(|place| same_clone(place.0, resource));
    let receivers = peers.filter(|place| listens(state, **place));
    receivers.map(|&receiver| Notice { receiver, action, about }).collect()
}
