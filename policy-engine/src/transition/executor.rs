//! Executes a transition graph. The simulator and the live controller use the same state machine.
//!
//! The executor decides which actions are ready, and a [`Driver`] runs them. A synchronous driver (the simulator)
//! returns [`Outcome::Confirmed`] or [`Outcome::Failed`]. An asynchronous driver returns [`Outcome::Started`] and calls
//! [`TransitionExecutor::confirm`] on completion. After every change, call [`TransitionExecutor::pass`] until it no
//! longer returns [`Progress::Active`].

use super::{ActionKind, GraphAction, Transition};
use foldhash::{HashMap, HashMapExt};
use std::collections::BTreeSet;

/// Priority of steps that are executed even after an abort.
pub const INFINITY: i32 = 1_000_000;

/// The result of [`Driver::fire`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The action completed with the expected result.
    Confirmed,
    /// The action completed with an unexpected result. Actions that depend on it are not executed, and the transition
    /// is aborted with priority INFINITY.
    Failed,
    /// The action was started and is in flight.
    Started,
    /// The action could not be started. It counts as failed, and the transition is aborted with priority INFINITY.
    Refused,
}

/// Runs actions for the executor.
pub trait Driver {
    /// Whether the action may start now. A deferred action is offered again in the next pass.
    fn allowed(&mut self, action: &GraphAction) -> bool {
        let _ = action;
        true
    }

    /// Whether a deferred action may be allowed later, although this transition has none in flight.
    fn is_waiting(&self) -> bool {
        false
    }

    /// Starts the action without waiting for it to complete.
    fn fire(&mut self, action: &GraphAction) -> Outcome;
}

/// What the controller does after the transition completes. If several are requested, the variant declared last wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum CompletionAction {
    /// No further action is needed.
    #[default]
    Done,
    /// Wait for the next event.
    Wait,
    /// Calculate a new transition.
    Restart,
    /// Stop the local node.
    Shutdown,
}

/// State of the transition after a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// Actions were started: call [`TransitionExecutor::pass`] again.
    Active,
    /// No action was started, but some are still in flight.
    Pending,
    /// All actions that could be executed are done.
    Complete,
    /// Some actions can never be executed, although the transition was not aborted.
    Terminated,
}

/// The number of a transition's steps (synapses) in each state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Tally {
    /// The number of steps that completed with the expected result.
    pub complete: usize,
    /// The number of steps in flight.
    pub pending: usize,
    /// The number of steps skipped because the transition was aborted.
    pub skipped: usize,
    /// The number of steps that failed, or that wait for a step that failed or was not executed.
    pub incomplete: usize,
}

#[derive(Debug, Clone, Copy, Default)]
struct StepState {
    executed: bool,
    confirmed: bool,
    failed: bool,
    waiting_for: u32,
}

/// Execution state of a transition.
#[derive(Debug)]
pub struct TransitionExecutor {
    transition: Transition,
    steps: Vec<StepState>,
    /// Steps that wait for an action, by the action's number.
    followers: HashMap<u32, Vec<u32>>,
    /// The step an action belongs to.
    step_of: HashMap<u32, u32>,
    /// Steps that were not started yet and whose inputs are all confirmed.
    ready: BTreeSet<u32>,
    pending: usize,
    settled: usize,
    batch_limit: usize,
    abort_priority: i32,
    abort_reason: Option<String>,
    completion: CompletionAction,
    complete: bool,
}

impl TransitionExecutor {
    /// Creates an executor. No action starts before the first [`pass`](Self::pass). The transition's `batch-limit`
    /// limits the number of steps in flight; 0 or less means no limit.
    pub fn new(transition: Transition) -> TransitionExecutor {
        let mut followers: HashMap<u32, Vec<u32>> = HashMap::new();
        let mut step_of = HashMap::new();
        let mut ready = BTreeSet::new();
        let mut steps = Vec::with_capacity(transition.synapses().len());
        for (i, synapse) in transition.synapses().iter().enumerate() {
            let i = i as u32;
            step_of.insert(synapse.action.head.id, i);
            for input in &synapse.inputs {
                followers.entry(input.id).or_default().push(i);
            }
            let waiting_for = synapse.inputs.len() as u32;
            if waiting_for == 0 {
                ready.insert(i);
            }
            steps.push(StepState { waiting_for, ..StepState::default() });
        }
        let limit = transition.attribute("batch-limit").and_then(|l| l.trim().parse::<i64>().ok());
        TransitionExecutor {
            batch_limit: limit.and_then(|l| usize::try_from(l).ok()).unwrap_or(0),
            transition,
            steps,
            followers,
            step_of,
            ready,
            pending: 0,
            settled: 0,
            abort_priority: 0,
            abort_reason: None,
            completion: CompletionAction::Done,
            complete: false,
        }
    }

    /// The transition that is executed.
    pub fn transition(&self) -> &Transition {
        &self.transition
    }

    /// Consumes the executor and returns the transition.
    pub fn into_transition(self) -> Transition {
        self.transition
    }

    /// Limits the number of steps in flight; 0 means no limit.
    pub fn set_batch_limit(&mut self, limit: usize) {
        self.batch_limit = limit;
    }

    /// Whether the transition is complete: no step is in flight and none can be started.
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// The action to take after the transition completes, and the abort reason if it was aborted.
    pub fn completion(&self) -> (CompletionAction, Option<&str>) {
        (self.completion, self.abort_reason.as_deref())
    }

    /// Scans all steps (synapses) of the transition in order, and starts each whose inputs are confirmed.
    pub fn pass(&mut self, driver: &mut dyn Driver) -> Progress {
        let mut fired = 0;
        let mut refused = 0;
        let mut from = 0;
        while let Some(i) = self.ready.range(from..).next().copied() {
            from = i + 1;
            if self.batch_limit > 0 && self.pending >= self.batch_limit {
                break;
            }
            let synapse = &self.transition.synapses()[i as usize];
            let pseudo = synapse.action.head.kind == ActionKind::Pseudo;
            if !pseudo
                && (synapse.priority < self.abort_priority || !driver.allowed(&synapse.action))
            {
                continue;
            }
            self.ready.remove(&i);
            self.steps[i as usize].executed = true;
            self.pending += 1;
            fired += 1;
            match driver.fire(&self.transition.synapses()[i as usize].action) {
                Outcome::Started => {}
                Outcome::Confirmed => self.settle(i, false),
                Outcome::Failed => {
                    self.raise_abort(INFINITY);
                    self.settle(i, true);
                }
                Outcome::Refused => {
                    self.raise_abort(INFINITY);
                    self.settle(i, true);
                    fired -= 1;
                    refused += 1;
                }
            }
        }
        if fired > 0 {
            return Progress::Active;
        }
        if self.pending > 0 || driver.is_waiting() {
            return Progress::Pending;
        }
        self.complete = true;
        let incomplete = self.steps.len() - self.settled + refused;
        if incomplete > 0 && self.abort_priority <= 0 {
            Progress::Terminated
        } else {
            Progress::Complete
        }
    }

    /// Reports the completion of a started action. Returns `false` if the action was not in flight.
    pub fn confirm(&mut self, action: u32, failed: bool) -> bool {
        let Some(i) = self.step_of.get(&action).copied() else {
            return false;
        };
        let step = self.steps[i as usize];
        if !step.executed || step.confirmed || step.failed {
            return false;
        }
        self.settle(i, failed);
        true
    }

    /// Marks a step as confirmed and updates the steps that wait for it.
    fn settle(&mut self, i: u32, failed: bool) {
        self.steps[i as usize].confirmed = true;
        self.pending -= 1;
        self.settled += 1;
        let action = self.transition.synapses()[i as usize].action.head.id;
        self.release_followers(action, failed);
    }

    fn release_followers(&mut self, action: u32, failed: bool) {
        let Some(followers) = self.followers.get(&action) else {
            return;
        };
        for f in followers {
            let step = &mut self.steps[*f as usize];
            if step.executed || step.confirmed || step.failed {
                continue;
            }
            if failed && self.transition.synapses()[*f as usize].priority < INFINITY {
                continue;
            }
            step.waiting_for -= 1;
            if step.waiting_for == 0 {
                self.ready.insert(*f);
            }
        }
    }

    fn raise_abort(&mut self, priority: i32) -> bool {
        let higher = priority > self.abort_priority;
        if higher {
            self.abort_priority = priority;
        }
        higher
    }

    /// Aborts the transition: steps with a priority below `priority` are no longer started. Returns `false` if the
    /// transition had already completed, in which case the caller must act on `completion` itself.
    pub fn abort(&mut self, priority: i32, completion: CompletionAction, reason: &str) -> bool {
        if self.complete {
            return false;
        }
        if self.raise_abort(priority) {
            self.abort_reason = Some(reason.to_owned());
        }
        self.completion = self.completion.max(completion);
        true
    }

    /// The abort priority to use when this action fails: its step's priority plus one.
    pub fn failure_priority(&self, action: u32) -> i32 {
        self.step_of.get(&action).map_or(INFINITY, |i| {
            self.transition.synapses()[*i as usize].priority.saturating_add(1)
        })
    }

    /// Handles the loss of a node, from which no more results will come. Returns the numbers of its
    /// actions, which are marked as failed. If there are any, the transition is aborted.
    pub fn fail_node(&mut self, node: &str, node_id: &str) -> Vec<u32> {
        let (mut lost, mut starts) = (Vec::new(), Vec::new());
        for (i, synapse) in self.transition.synapses().iter().enumerate() {
            let head = &synapse.action.head;
            let step = &mut self.steps[i];
            if step.confirmed
                || step.failed
                || head.kind == ActionKind::Pseudo
                || head.operation == "stonith"
            {
                continue;
            }
            let there = head.node.as_deref().is_some_and(|(_, id)| id == node_id)
                || head.router_node.as_deref() == Some(node);
            if !there {
                continue;
            }
            step.failed = true;
            self.settled += 1;
            if step.executed {
                self.pending -= 1;
            }
            self.ready.remove(&(i as u32));
            lost.push(head.id);
            starts.extend((head.operation == "start").then_some(head.id));
        }
        // The other instances of a clone still get their post-start. A post-stop has to wait for the fencing.
        starts.into_iter().for_each(|start| self.release_followers(start, true));
        if !lost.is_empty() {
            self.abort(INFINITY, CompletionAction::Restart, "Node failure");
        }
        lost
    }

    /// Counts the steps by state, for the log.
    pub fn tally(&self) -> Tally {
        let mut tally = Tally::default();
        for step in &self.steps {
            let count = match step {
                StepState { confirmed: true, failed: false, .. } => &mut tally.complete,
                StepState { executed: true, confirmed: false, failed: false, .. } => {
                    &mut tally.pending
                }
                StepState { executed: false, waiting_for: 0, .. } => &mut tally.skipped,
                _ => &mut tally.incomplete,
            };
            *count += 1;
        }
        tally
    }

    /// The actions that will still be started if all succeed and there is no further abort.
    pub fn upcoming(&self) -> impl Iterator<Item = &GraphAction> {
        let mut steps = self.steps.clone();
        let in_flight = self.in_flight().map(|action| self.step_of[&action.head.id]);
        let mut open: Vec<u32> = in_flight.chain(self.ready.iter().copied()).collect();
        let mut found = Vec::new();
        while let Some(i) = open.pop() {
            let (step, synapse) = (steps[i as usize], &self.transition.synapses()[i as usize]);
            if !step.executed {
                let pseudo = synapse.action.head.kind == ActionKind::Pseudo;
                if step.failed || !pseudo && synapse.priority < self.abort_priority {
                    continue;
                }
                found.push(&synapse.action);
            }
            for follower in self.followers.get(&synapse.action.head.id).into_iter().flatten() {
                let waiting_for = &mut steps[*follower as usize].waiting_for;
                open.extend((*waiting_for == 1).then_some(*follower));
                *waiting_for = waiting_for.saturating_sub(1);
            }
        }
        found.into_iter()
    }

    /// The actions in flight: started, but without a result yet.
    pub fn in_flight(&self) -> impl Iterator<Item = &GraphAction> {
        self.transition
            .synapses()
            .iter()
            .zip(&self.steps)
            .filter(|(_, step)| step.executed && !step.confirmed && !step.failed)
            .map(|(synapse, _)| &synapse.action)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transition::{ActionRef, Attributes, Synapse};
    use std::sync::Arc;

    fn step(id: u32, inputs: &[u32], priority: i32, kind: ActionKind) -> Synapse {
        let head = |id| {
            Arc::new(ActionRef {
                kind,
                mode_cib: false,
                id,
                operation: "start".into(),
                operation_key: format!("r{id}_start_0").into(),
                internal_operation_key: None,
                node: Some(Arc::new(("n1".into(), "1".into()))),
                router_node: None,
            })
        };
        Synapse {
            id,
            priority,
            action: GraphAction {
                head: head(id),
                shutdown_lock: None,
                resource: None,
                attributes: Attributes::default(),
                params: Vec::new(),
                downed: Vec::new(),
                maintenance: Vec::new(),
            },
            inputs: inputs.iter().map(|i| head(*i)).collect(),
        }
    }

    /// Fires everything at once and notes the order; fails one action.
    struct Recorder {
        fired: Vec<u32>,
        fails: Option<u32>,
        outcome: Outcome,
    }

    impl Driver for Recorder {
        fn fire(&mut self, action: &GraphAction) -> Outcome {
            self.fired.push(action.head.id);
            if self.fails == Some(action.head.id) { Outcome::Failed } else { self.outcome }
        }
    }

    fn run(synapses: Vec<Synapse>, fails: Option<u32>) -> (Vec<u32>, Progress) {
        let transition = Transition::new(Vec::new(), synapses);
        let mut executor = TransitionExecutor::new(transition);
        let mut driver = Recorder { fired: Vec::new(), fails, outcome: Outcome::Confirmed };
        loop {
            match executor.pass(&mut driver) {
                Progress::Active => {}
                end => return (driver.fired, end),
            }
        }
    }

    #[test]
    fn sweeps_in_document_order_and_chains_within_a_sweep() {
        use ActionKind::Resource;
        // 1 waits for 3, which stands later: it has to wait for the next sweep; 4 need not.
        let steps = vec![
            step(1, &[3], 0, Resource),
            step(2, &[], 0, Resource),
            step(3, &[2], 0, Resource),
            step(4, &[3], 0, Resource),
        ];
        assert_eq!(run(steps, None), (vec![2, 3, 4, 1], Progress::Complete));
    }

    #[test]
    fn a_failure_stops_followers_but_not_completions() {
        use ActionKind::{Pseudo, Resource};
        let steps = vec![
            step(1, &[], 0, Resource),
            step(2, &[1], 0, Resource),
            step(3, &[1], INFINITY, Resource),
            step(4, &[], 0, Resource),
            step(5, &[], 0, Pseudo),
        ];
        assert_eq!(run(steps, Some(1)), (vec![1, 3, 5], Progress::Complete));
    }

    #[test]
    fn a_loop_terminates_the_transition() {
        use ActionKind::Resource;
        let steps = vec![step(1, &[2], 0, Resource), step(2, &[1], 0, Resource)];
        assert_eq!(run(steps, None), (vec![], Progress::Terminated));
    }

    #[test]
    fn batch_limit_and_late_confirmation() {
        use ActionKind::Resource;
        let synapses = (1..=3).map(|id| step(id, &[], 0, Resource)).collect();
        let attributes = vec![("batch-limit".to_owned(), "2".to_owned())];
        let mut executor = TransitionExecutor::new(Transition::new(attributes, synapses));
        let mut driver = Recorder { fired: Vec::new(), fails: None, outcome: Outcome::Started };
        assert_eq!(executor.pass(&mut driver), Progress::Active);
        assert_eq!(driver.fired, [1, 2]);
        assert_eq!(executor.pass(&mut driver), Progress::Pending);
        assert!(executor.confirm(1, false));
        assert!(!executor.confirm(1, false));
        assert_eq!(executor.pass(&mut driver), Progress::Active);
        assert_eq!(driver.fired, [1, 2, 3]);
        assert_eq!(executor.fail_node("n1", "1"), [2, 3]);
        assert_eq!(executor.pass(&mut driver), Progress::Complete);
        assert_eq!(executor.completion(), (CompletionAction::Restart, Some("Node failure")));
    }
}
