//! The steps that are possible in a state, and what they cost.

use crate::family::{Budget, Cost, Quorum};
use crate::replicas::{Purpose, REMOTE, Replicas, Site, node_id, sites};
use crate::step::{Action, Delay, Step};
use crate::world::{View, World};

struct Choices<'c> {
    world: &'c World,
    replicas: &'c Replicas,
    budget: Budget,
    steps: Vec<(Step, Budget)>,
}

/// All steps within the budget, each with the budget that remains after it.
pub fn choices(world: &World, replicas: &Replicas, budget: Budget) -> Vec<(Step, Budget)> {
    let mut choices = Choices { world, replicas, budget, steps: Vec::new() };
    choices.views();
    for node in 0..replicas.family.nodes {
        choices.faults(node);
        if let Some(view) = world.view_of(node) {
            choices.transport(node, view);
            choices.resource(node, view);
            choices.fencing(node, view);
            choices.commands(node, view);
        }
    }
    for (index, fencing) in (0..).zip(&world.fencings) {
        match fencing.requester {
            Some(node) if fencing.is_cut => choices.input(node, Action::FenceResult(index), &[]),
            _ => choices.add(Action::Cut(index), &[]),
        }
    }
    choices.steps
}

impl Choices<'_> {
    fn add(&mut self, action: Action, costs: &[Cost]) {
        self.steps.extend(self.budget.spend(costs).map(|left| (Step(action, Delay::None), left)));
    }

    fn add_delayed(&mut self, action: Action, costs: &[Cost], delay: Delay) {
        let cost = if matches!(delay, Delay::Hold(_)) { Cost::Hold } else { Cost::Lag };
        let left = self.budget.spend(costs).and_then(|left| left.spend(&[cost]));
        self.steps.extend(left.map(|left| (Step(action, delay), left)));
    }

    /// A call of a node's replica. Acting in a view that has lost a member counts as a hold.
    fn input(&mut self, node: Site, action: Action, costs: &[Cost]) {
        let Some(view) = self.world.view_of(node) else { return };
        let is_intact = self.world.is_intact(view);
        if is_intact || view.is_held {
            self.add(action, costs);
        }
        if !view.is_held {
            self.add_delayed(action, costs, Delay::Hold(node));
        }
        for member in sites(view.id.members) {
            if is_intact && !self.world.node(member).is_lagging {
                self.add_delayed(action, costs, Delay::Lag(member));
            }
        }
    }

    fn views(&mut self) {
        for members in 1..1 << self.replicas.family.nodes {
            if sites(members).any(|site| self.world.has_unprocessed(site)) {
                continue;
            }
            let (action, costs) = (Action::Form(members), &[Cost::View]);
            self.add(action, costs);
            self.add_delayed(action, costs, Delay::Hold(members.trailing_zeros() as Site));
            sites(members).for_each(|site| self.add_delayed(action, costs, Delay::Lag(site)));
        }
    }

    fn faults(&mut self, node: Site) {
        let state = self.world.node(node);
        if state.view.is_some() || self.world.is_running(node) {
            self.add(Action::PowerLoss(node), &[Cost::PowerLoss]);
            self.add(Action::Restart(node), &[Cost::Restart]);
        }
        if state.is_closed {
            self.input(node, Action::Reopen(node), &[]);
        } else {
            for only_if_idle in [false, true] {
                self.input(node, Action::Close { node, only_if_idle }, &[Cost::Close]);
            }
        }
        if let Some(migration) = state.migration {
            self.input(node, Action::EndMigration(node), &[]);
            if migration.can_move {
                self.add(Action::MoveVm(node), &[]);
            }
        }
    }

    fn transport(&mut self, node: Site, view: &View) {
        let state = self.world.node(node);
        let unsafe_messages = &view.log[view.safe.into()..];
        if self.world.present(view.id).trailing_zeros() == node.into() {
            if view.is_held && self.world.is_intact(view) {
                self.add(Action::Resume(node), &[]);
                if !unsafe_messages.is_empty() {
                    self.add(Action::Advance(node), &[]);
                }
            }
            if self.replicas.family.quorum == Quorum::Device && !view.is_quorate {
                self.input(node, Action::Vote(node), &[Cost::Vote]);
            }
        }
        if state.is_lagging {
            self.add(Action::CatchUp(node), &[]);
        }
        if !self.world.has_unprocessed(node) || !self.budget.has(Cost::View) {
            return;
        }
        // Any messages may be missing, even the node's own, but those of one sender arrive in order.
        let is_fifo = |tail: &u16| {
            let mut skipped = 0;
            unsafe_messages.iter().enumerate().all(|(index, (from, _))| {
                let is_delivered = tail >> index & 1 == 1;
                skipped |= u8::from(!is_delivered) << from;
                !is_delivered || skipped >> from & 1 == 0
            })
        };
        for tail in (0..1 << unsafe_messages.len()).filter(is_fifo) {
            self.add(Action::Leave { node, is_safe_first: true, tail }, &[]);
            let is_early = tail & 1 == 1
                && !self.replicas.messages.get(unsafe_messages[0].1).needs_safe_delivery();
            if state.processed < view.safe || is_early {
                self.add(Action::Leave { node, is_safe_first: false, tail }, &[]);
            }
        }
    }

    fn resource(&mut self, node: Site, view: &View) {
        let (state, family) = (self.world.node(node), &self.replicas.family);
        let is_host = family.has_remote && self.world.host == node;
        let is_scheduled = view.is_quorate
            || view.has_resource
            || Some(family.role) > family.policy.kept_without_quorum;
        let can_request = is_scheduled && state.requests.iter().any(Option::is_none);
        if family.has_remote && !is_host && is_scheduled {
            self.add(Action::Connect(node), &[Cost::Connect]);
        }
        for site in [node].into_iter().chain(is_host.then_some(REMOTE)) {
            if can_request {
                self.input(node, Action::Request(node, Purpose::Start(site)), &[Cost::Start]);
            }
            self.input(node, Action::FailProbe(node, site), &[Cost::Failure]);
            let is_running = self.world.is_running(site);
            for is_stop in [false, true] {
                if state.finding.is_none() && (is_running || !is_stop) {
                    let operate = |is_slow| Action::Operate { node, site, is_stop, is_slow };
                    self.input(node, operate(false), &[Cost::Operation]);
                    self.add(operate(true), &[Cost::Operation, Cost::LateResult]);
                }
            }
        }
        if state.finding.is_some() {
            self.input(node, Action::Report(node), &[]);
        }
        let is_busy = state.migration.is_some() || state.requests.iter().any(Option::is_some);
        for other in (0..family.nodes).filter(|other| *other != node && !is_busy) {
            for purpose in [Purpose::MigrateTo(other), Purpose::MigrateFrom(other)] {
                self.input(node, Action::Request(node, purpose), &[Cost::Migration]);
            }
        }
    }

    fn commands(&mut self, node: Site, view: &View) {
        let family = self.replicas.family;
        for target in (0..family.nodes).chain(family.has_remote.then_some(REMOTE)) {
            if target != REMOTE && view.id.members >> target & 1 == 0 {
                self.input(node, Action::Confirm(node, target), &[Cost::Confirm]);
                self.input(node, Action::Purge(node, target), &[Cost::Command]);
            }
            if !self.world.is_running(target) {
                self.input(node, Action::Revoke(node, target), &[Cost::Command]);
            }
        }
    }

    /// Nodes fence with or without quorum.
    fn fencing(&mut self, node: Site, view: &View) {
        let family = &self.replicas.family;
        let table = self.replicas.states.get(self.world.node(node).replica).table();
        let others = (0..family.nodes).filter(|target| *target != node);
        for target in others.chain(family.has_remote.then_some(REMOTE)) {
            let fence = |is_slow| Action::Fence { node, target, is_slow };
            self.add(fence(true), &[Cost::Fence, Cost::SlowFence]);
            // Fencing a member is a power loss first; and an immediate result is the same from any member.
            let is_absent = view.id.members >> target & 1 == 0;
            let is_first = self.world.present(view.id).trailing_zeros() == node.into();
            let is_needed = || target == REMOTE || !table.state(node_id(target)).has_ended();
            if self.budget.has(Cost::Fence) && is_absent && is_first && is_needed() {
                self.input(node, fence(false), &[Cost::Fence]);
            }
        }
    }
}
