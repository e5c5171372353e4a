//! Whether a call may begin: orderings, groups, anti-colocation, capacity and the number of instances.

use super::configuration::{Configuration, Ordering};
use super::state::{Place, State};
use super::{Call, LATENCY, Rule, Violation};

#[derive(PartialEq)]
struct Conflict<'a> {
    rule: Rule,
    with: Option<Place<'a>>,
    text: String,
}

pub fn check(state: &State, call: &Call) -> Vec<Violation> {
    if state.configurations.is_empty() || !state.changes_role(call) {
        return Vec::new();
    }
    let under = |index: usize| {
        let (configuration, (action, node)) = (&state.configurations[index].1, call.effect());
        let id = configuration.id(&call.resource);
        Check { state, configuration, call, id, action, node, found: Vec::new() }.run()
    };
    let current = state.configurations.len() - 1;
    let mut conflicts = under(current);
    if current > 0 && state.now < state.configurations[current].0 + LATENCY {
        let earlier = under(current - 1);
        conflicts.retain(|conflict| earlier.contains(conflict));
    }
    // A call of an earlier transition keeps its constraints, even if they have been deleted.
    for pending in state.pending.values() {
        let earlier = pending.since <= state.disturbed && pending.since + LATENCY <= state.now;
        if let Some(index) =
            pending.configuration.filter(|_| earlier && state.changes_role(pending.call))
        {
            let place = Some((pending.call.resource.as_str(), pending.call.effect().1));
            let mut kept = under(index);
            kept.retain(|one| index != current && one.with == place && !conflicts.contains(one));
            conflicts.extend(kept);
        }
    }
    let Call { action, resource, node, .. } = call;
    let report = |Conflict { rule, text, .. }| {
        state.violation(rule, format!("{action} of {resource}@{node} began while {text}"))
    };
    conflicts.into_iter().map(report).collect()
}

fn inverse(action: &str) -> &'static str {
    match action {
        "start" => "stop",
        "stop" => "start",
        "promote" => "demote",
        _ => "promote",
    }
}

fn raises(action: &str) -> bool {
    matches!(action, "start" | "promote")
}

fn role(action: &str) -> &'static str {
    if action == "promote" { "promoted" } else { "active" }
}

/// One call under one configuration.
struct Check<'a> {
    state: &'a State<'a>,
    configuration: &'a Configuration,
    call: &'a Call,
    id: &'a str,
    action: &'a str,
    node: &'a str,
    found: Vec<Conflict<'a>>,
}

impl<'a> Check<'a> {
    fn run(mut self) -> Vec<Conflict<'a>> {
        for ordering in &self.configuration.orderings {
            if ordering.then == self.id && ordering.then_action == self.action {
                self.prerequisite(ordering);
            }
            let undoes = self.action == inverse(&ordering.first_action);
            if ordering.symmetrical && undoes && ordering.first.iter().any(|id| id == self.id) {
                self.dependents(ordering);
            }
        }
        self.anti_colocation();
        self.capacity();
        self.twice();
        self.found
    }

    fn report(&mut self, rule: Rule, places: Vec<Place<'a>>, condition: &str) {
        for (resource, node) in places {
            let text = format!("{resource}@{node} was {condition}");
            self.found.push(Conflict { rule, with: Some((resource, node)), text });
        }
    }

    fn select(
        &self,
        places: impl IntoIterator<Item = Place<'a>>,
        ids: &[impl AsRef<str>],
        local: bool,
    ) -> Vec<Place<'a>> {
        let matches = |(resource, node): &Place| {
            ids.iter().any(|id| id.as_ref() == self.configuration.id(resource))
                && (!local || self.state.host(node) == self.state.host(self.node))
        };
        places.into_iter().filter(matches).collect()
    }

    /// The instances that satisfy an ordering, and those that are ceasing to.
    fn providers(&self, ordering: &'a Ordering) -> (Vec<Place<'a>>, Vec<Place<'a>>) {
        let Ordering { first, first_action, local, .. } = ordering;
        let leaving = self.state.in_flight(inverse(first_action));
        let all = self.select(self.state.completed(first_action), first, *local);
        all.into_iter().partition(|place| !leaving.contains(place))
    }

    fn prerequisite(&mut self, ordering: &'a Ordering) {
        let Ordering { rule, first, first_action, local, .. } = ordering;
        let mut unfinished = self.select(self.state.in_flight(first_action), first, *local);
        // A node with a fault may be out of the DC's sight.
        unfinished.retain(|place| !self.state.is_faulty(place.1));
        let (ready, leaving) = self.providers(ordering);
        if first.len() == 1 && !unfinished.is_empty() {
            self.report(*rule, unfinished, &format!("in its {first_action}"));
        } else if raises(first_action) && raises(self.action) && ready.is_empty() {
            let text = format!("{} was not {}", first.join(" or "), role(first_action));
            self.found.push(Conflict { rule: *rule, with: leaving.first().copied(), text });
        }
    }

    fn dependents(&mut self, ordering: &'a Ordering) {
        let Ordering { rule, then, then_action, local, .. } = ordering;
        let own = (self.call.resource.as_str(), self.node);
        let last = self.providers(ordering).0.iter().all(|place| *place == own);
        let (places, condition) = if last && !raises(self.action) && raises(then_action) {
            (self.state.active(then_action), role(then_action).to_owned())
        } else {
            (self.state.in_flight(inverse(then_action)), format!("in its {}", inverse(then_action)))
        };
        self.report(*rule, self.select(places, &[then], *local), &condition);
    }

    fn anti_colocation(&mut self) {
        let pairs = self.configuration.apart.iter().flat_map(|[a, b]| [(a, b), (b, a)]);
        for ((id, action), (other, other_action)) in pairs {
            if id == self.id && *action == self.action {
                let mut places = self.select(self.state.active(other_action), &[other], true);
                places.retain(|place| place.1 == self.node);
                self.report(Rule::AntiColocation, places, role(other_action));
            }
        }
    }

    fn capacity(&mut self) {
        let configuration = self.configuration;
        let limits = configuration.capacities.get(self.node).filter(|_| self.action == "start");
        for (name, limit) in limits.into_iter().flatten() {
            let uses = |id| configuration.resource(id)?.utilization.get(name);
            let Some(needed) = uses(self.id) else { continue };
            let mut others = Vec::from_iter(self.state.active("start"));
            others.retain(|(id, node)| {
                *node == self.node && *id != self.call.resource && uses(id).is_some()
            });
            let total = needed + others.iter().filter_map(|place| uses(place.0)).sum::<i64>();
            if total > *limit {
                self.report(
                    Rule::Capacity,
                    others,
                    &format!("active: {name} is {total} of {limit}"),
                );
            }
        }
    }

    fn twice(&mut self) {
        let Some(resource) = self.configuration.resource(self.id) else { return };
        let mut others = self.select(self.state.active(self.action), &[self.id], false);
        others.retain(|place| *place != (&self.call.resource, &self.call.node));
        match self.action {
            "start" if !resource.anonymous => others.retain(|place| place.0 == self.call.resource),
            "promote" if others.len() >= resource.promoted_max => {}
            _ => return,
        }
        self.report(Rule::Twice, others, role(self.action));
    }
}
