//! Predicts durations: schedules the actions of a scenario with their recorded times, and follows the critical path.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use cib_model::Document;
use policy_engine::transition::{ClusterTask, FenceTask, GraphAction, Synapse};

use crate::drill::Hosts;
use crate::drill::hosts::answered;
use crate::drill::report::{Estimate, Part};
use crate::drill::scenario::{Scenario, activation, subject};

/// The time of one step.
#[derive(Debug, Clone)]
pub(crate) struct Cost {
    name: String,
    ms: u64,
    is_measured: bool,
}

impl Cost {
    /// A time that was recorded or is configured.
    pub fn measured(name: &str, ms: u64) -> Cost {
        // No sum of such values overflows.
        Cost { name: name.to_owned(), ms: ms.min(u32::MAX.into()), is_measured: true }
    }

    pub fn guessed(name: &str, ms: u64) -> Cost {
        Cost { is_measured: false, ..Cost::measured(name, ms) }
    }
}

/// The recorded times in milliseconds, by resource, action and node.
#[derive(Default)]
pub(crate) struct Times(BTreeMap<String, BTreeMap<String, BTreeMap<String, u64>>>);

impl Times {
    /// The CIB has only the last action on each node, so the nodes' own records add the earlier ones.
    pub fn read(cib: &Document, hosts: &Hosts) -> Times {
        let mut times = Times::default();
        for (node, host) in answered(hosts) {
            for (resource, actions) in &host.operations {
                actions.iter().for_each(|(action, ms)| times.set(resource, action, node, *ms));
            }
        }
        let states =
            cib.root().child("status").into_iter().flat_map(|it| it.children_named("node_state"));
        for state in states {
            for operation in state.descendants().filter(|it| it.name() == "lrm_rsc_op") {
                let value = |name| operation.attribute(name).unwrap_or_default();
                let is_fine = value("op-status") == "0" && matches!(value("rc-code"), "0" | "8");
                let resource = operation.parent().and_then(|parent| parent.xml_id());
                if let (true, Some(resource), Some(node), Ok(ms)) =
                    (is_fine, resource, state.attribute("uname"), value("exec-time").parse())
                {
                    times.set(resource, value("operation"), node, ms);
                }
            }
        }
        times
    }

    fn set(&mut self, resource: &str, action: &str, node: &str, ms: u64) {
        let actions = self.0.entry(resource.to_owned()).or_default();
        actions.entry(action.to_owned()).or_default().insert(node.to_owned(), ms);
    }

    /// The time on that node, or else the median of the others.
    pub fn of(&self, resource: &str, action: &str, node: &str) -> Option<u64> {
        let nodes = self.0.get(resource)?.get(action)?;
        nodes.get(node).copied().or_else(|| {
            let mut all: Vec<u64> = nodes.values().copied().collect();
            all.sort_unstable();
            all.get(all.len() / 2).copied()
        })
    }
}

/// What a schedule depends on.
pub(crate) struct Model<'m> {
    pub times: &'m Times,
    /// The steps before the first action.
    pub detection: Vec<Cost>,
    /// The steps of fencing the failed node.
    pub fencing: Vec<Cost>,
    /// How many actions a node runs at once.
    pub action_limit: &'m dyn Fn(&str) -> usize,
}

/// A scheduled action.
struct Step {
    end_ms: u64,
    costs: Vec<Cost>,
    /// The step for which it waited last.
    waited_for: Option<usize>,
}

pub(crate) struct Schedule {
    steps: Vec<Step>,
    /// The last start or promotion, by resource and node.
    activations: BTreeMap<(String, String), usize>,
    /// The step that completes the failover.
    last: usize,
}

impl Schedule {
    pub fn of(scenario: &Scenario, model: &Model<'_>) -> Schedule {
        let end_ms = model.detection.iter().map(|cost| cost.ms).sum();
        let detection = Step { end_ms, costs: model.detection.clone(), waited_for: None };
        let mut schedule =
            Schedule { steps: vec![detection], activations: BTreeMap::new(), last: 0 };
        for transition in &scenario.transitions {
            schedule.add(transition.synapses(), model);
        }
        schedule
    }

    /// Starts each action as soon as its inputs are complete and its node has a free slot.
    fn add(&mut self, synapses: &[Synapse], model: &Model<'_>) {
        let begin =
            (0..self.steps.len()).map(|at| (self.steps[at].end_ms, at)).max().unwrap_or_default();
        let mut dependents: BTreeMap<u32, Vec<usize>> =
            synapses.iter().map(|synapse| (synapse.action.head.id, Vec::new())).collect();
        let mut waiting = vec![(0, begin); synapses.len()];
        for (at, synapse) in synapses.iter().enumerate() {
            for input in &synapse.inputs {
                dependents.entry(input.id).or_default().push(at);
                waiting[at].0 += 1;
            }
        }
        let first = (0..synapses.len()).filter(|at| waiting[*at].0 == 0);
        let mut ready: BinaryHeap<_> = first.map(|at| Reverse((begin, at))).collect();
        let mut running: BTreeMap<&str, BinaryHeap<Reverse<(u64, usize)>>> = BTreeMap::new();
        while let Some(Reverse((mut start, at))) = ready.pop() {
            let action = &synapses[at].action;
            let mut slots =
                subject(action).map(|(_, node)| (node, running.entry(node).or_default()));
            if let Some((node, slots)) = &mut slots
                && slots.len() >= (model.action_limit)(node)
                && let Some(Reverse(freed)) = slots.pop()
            {
                start = start.max(freed);
            }
            let end = self.push(action, start, model);
            if let Some((_, slots)) = slots {
                slots.push(Reverse(end));
            }
            for next in &dependents[&action.head.id] {
                let (inputs, start) = &mut waiting[*next];
                (*inputs, *start) = (*inputs - 1, end.max(*start));
                ready.extend((*inputs == 0).then_some(Reverse((*start, *next))));
            }
        }
    }

    /// Times are pairs of milliseconds and the step that ends then.
    fn push(
        &mut self,
        action: &GraphAction,
        start: (u64, usize),
        model: &Model<'_>,
    ) -> (u64, usize) {
        let costs = costs(action, model);
        let (end_ms, at) =
            (start.0 + costs.iter().map(|cost| cost.ms).sum::<u64>(), self.steps.len());
        self.steps.push(Step { end_ms, costs, waited_for: Some(start.1) });
        let activated = activation(action)
            .filter(|_| action.resource.as_ref().is_some_and(|it| it.class != "stonith"));
        if let Some((resource, node)) = activated {
            self.activations.insert((resource.to_owned(), node.to_owned()), at);
        }
        if (activated.is_some() || is_fencing(action)) && end_ms >= self.steps[self.last].end_ms {
            self.last = at;
        }
        (end_ms, at)
    }

    pub fn total(&self) -> Estimate {
        self.until(self.last)
    }

    pub fn of_resource(&self, resource: &str, node: &str) -> Option<Estimate> {
        Some(self.until(*self.activations.get(&(resource.to_owned(), node.to_owned()))?))
    }

    fn until(&self, last: usize) -> Estimate {
        let path: Vec<usize> =
            std::iter::successors(Some(last), |at| self.steps[*at].waited_for).collect();
        let mut sums: Vec<Cost> = Vec::new();
        for cost in path.iter().rev().flat_map(|at| &self.steps[*at].costs) {
            match sums.iter_mut().find(|sum| sum.name == cost.name) {
                Some(sum) => {
                    sum.ms += cost.ms;
                    sum.is_measured &= cost.is_measured;
                }
                None if cost.ms == 0 && cost.is_measured => {}
                None => sums.push(cost.clone()),
            }
        }
        let seconds = |ms: u64| ms as f64 / 1000.0;
        let part = |sum: Cost| Part {
            seconds: seconds(sum.ms),
            measured: sum.is_measured,
            name: sum.name,
        };
        Estimate {
            seconds: seconds(self.steps[last].end_ms),
            parts: sums.into_iter().map(part).collect(),
        }
    }
}

pub(crate) fn is_fencing(action: &GraphAction) -> bool {
    matches!(action.cluster_task(), Some(ClusterTask::Fence(FenceTask::Reboot | FenceTask::Off)))
}

fn costs(action: &GraphAction, model: &Model<'_>) -> Vec<Cost> {
    let number =
        |name| action.attributes.get(name).and_then(|it| it.parse::<u64>().ok()).unwrap_or(0);
    if is_fencing(action) {
        let delay = number("CRM_meta_priority_fencing_delay").saturating_mul(1000);
        return [Cost::measured("fencing delay", delay)]
            .into_iter()
            .chain(model.fencing.clone())
            .collect();
    }
    if action.cluster_task() == Some(ClusterTask::Fence(FenceTask::On)) {
        return vec![Cost::guessed("unfencing", 0)];
    }
    let Some((resource, node)) = subject(action) else { return Vec::new() };
    let name = &*action.head.operation;
    let run = match model.times.of(resource, name, node) {
        Some(ms) => Cost::measured(name, ms),
        None if name == "cancel" => return Vec::new(),
        // Any action takes at least the time to run the agent.
        None => Cost::guessed(name, model.times.of(resource, "monitor", node).unwrap_or(0)),
    };
    let delay = if action.interval().is_zero() { number("CRM_meta_start_delay") } else { 0 };
    vec![Cost::measured("start-delay", delay), run]
}
