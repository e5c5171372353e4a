//! What this world adds to the simulation of `cluster-node`: its agents, its events and its checks.

use std::time::Duration;

use cluster_messages::{
    Address, Body, Ending, Envelope, FencingTask, NodeId, Outputs, SubsystemId, ToController,
    ToExecutor, encode,
};
use cluster_node::simulation::{Core, NOTICED};
use cluster_subsystems::executor::ExecutorSubsystem;
use cluster_tenure::Refusal;

use super::{Event, Fault, Own, SimNode, Simulated, Traced, WITHOUT_GATE, World, name};
use crate::agents::{VirtualExecutor, VirtualFence};

impl Simulated for World {
    type Executor = ExecutorSubsystem<VirtualExecutor>;
    type FenceAgents = VirtualFence;
    type Host = Own;
    type Event = Event;

    fn core(&self) -> &Core<World> {
        &self.core
    }

    fn core_mut(&mut self) -> &mut Core<World> {
        &mut self.core
    }

    fn event(&mut self, event: Event) {
        match event {
            Event::Unhang(node, _) | Event::Respawn(node, _)
                if let Some(at) = self.core.resumption(node) =>
            {
                self.core.schedule(at, event)
            }
            // Nobody can do anything on a paused machine.
            Event::Fault(
                Fault::Write(node, _)
                | Fault::Shutdown(node)
                | Fault::Standby(node, _)
                | Fault::Define(node, ..)
                | Fault::Delete(node, _)
                | Fault::Ticket(node, _)
                | Fault::Admin(node, _)
                | Fault::Crash(node, _),
            ) if self.core.paused.contains_key(&node) => {}
            Event::Start(_) if self.nodes_stay_off => {}
            Event::Start(node) => self.start(node),
            Event::StartRemote(node) => self.start_remote(node),
            Event::Respawn(node, subsystem) => self.respawn(node, subsystem),
            Event::Fault(fault) => self.fault(fault),
            Event::Unhang(node, subsystem) => {
                if self.core.nodes.get(&node).is_some_and(|sim| sim.hanging.contains(&subsystem)) {
                    self.crash(node, subsystem);
                }
            }
            Event::Watchdog(node) => self.watchdog_due(node),
            Event::OrphanedFenceAgent(cut) => self.reality.lock().unwrap().complete_orphaned(&cut),
        }
    }

    /// A subsystem has ended: in order, so that it is started again, or so that the node ends.
    fn ended(&mut self, node: NodeId, subsystem: SubsystemId, ending: Ending) {
        self.note(format!("{subsystem} of {node} ended: {ending:?}"));
        if subsystem == SubsystemId::Controller && ending == Ending::Done {
            let left = self.newest_cib_near(node).map_or_else(Vec::new, |cib| {
                self.reality.lock().unwrap().left_behind(self.core.now, node, cib)
            });
            self.disarm(node);
            if self.core.nodes.contains_key(&node)
                && !left.is_empty()
                && !self.services_stay
                && !self.escalated.contains(&node)
            {
                let text = format!("{:?}: node {node} left with {left:?} active", self.core.now);
                self.reality.lock().unwrap().violations.push(text);
            }
            self.leave(node);
            self.excuse_lost_quorum(node);
            self.disconnect(node);
        } else if ending == Ending::Failed {
            self.crash(node, subsystem);
        } else {
            self.kill(node);
        }
    }

    /// What agents did to the world: attributes set, power cut. Whether there are attributes to be set.
    fn agents_acted(&mut self) -> bool {
        let said = std::mem::take(&mut self.reality.lock().unwrap().said);
        let any_said = !said.is_empty();
        for (node, attribute, value) in said {
            self.set_attribute(node, &attribute, value.as_deref());
        }
        let switched = std::mem::take(&mut self.reality.lock().unwrap().switched);
        for (guest, on) in switched {
            // What runs in a guest goes with it, and that is known.
            self.kill_remote(guest);
            self.reality.lock().unwrap().is_clean(guest);
            if on {
                self.start_remote(guest);
            }
        }
        let commands = std::mem::take(&mut self.reality.lock().unwrap().power_commands);
        for (at, node) in commands {
            self.core.schedule(at, Event::Fault(Fault::Kill(node)));
        }
        let power = std::mem::take(&mut self.reality.lock().unwrap().power);
        for (target, again) in power {
            if self.remote_fenced(&target, again) {
                continue;
            }
            let Some(node) = self.core.everyone.iter().copied().find(|node| name(*node) == target)
            else {
                continue;
            };
            self.note(format!("{target} is fenced"));
            self.trace(node, Traced::Fenced);
            self.kill(node);
            self.reality.lock().unwrap().is_clean(node);
            if again {
                let at = self.core.now + Duration::from_millis(self.core.random.u64(500..3000));
                self.core.schedule(at, Event::Start(node));
            }
        }
        any_said
    }

    fn acts(now: Duration, node: NodeId) {
        crate::chronicle::at(now, node);
    }

    fn sending(&mut self, node: NodeId, subsystem: SubsystemId, out: &mut Outputs) {
        let Some(sim) = self.core.nodes.get(&node) else { return };
        let news = sim.inboxes.get(&SubsystemId::Controller).is_some_and(|inbox| {
            inbox.iter().any(|envelope| matches!(envelope.body, Body::Membership(_)))
        });
        let membership = sim.membership();
        let may_fence = subsystem != SubsystemId::Controller
            || news
            || membership.quorate && membership.settled;
        let partition =
            if may_fence || !membership.settled { Vec::new() } else { membership.members.clone() };
        let membership_settled = membership.settled;
        for (to, body) in &mut out.envelopes {
            if let Body::FenceRequest(request) = &*body
                && let FencingTask::Fence { target, .. } = &request.task
                && !may_fence
                && !(membership_settled && self.reality.lock().unwrap().policy.ignores_quorum())
                && !partition.iter().any(|member| name(*member) == *target)
            {
                // Without quorum only members of the own partition are fenced, and before the verdict nobody.
                let text = format!("{:?}: node {node} without quorum: {request:?}", self.core.now);
                self.reality.lock().unwrap().violations.push(text);
            }
            if let Body::ToController(ToController::OperationRefused { operation, refusal, .. }) =
                &*body
                && matches!(refusal, Refusal::Held { .. } | Refusal::Unfenced(_))
            {
                self.refused.push((operation.action.clone(), operation.resource.clone()));
            }
            if self.encode_all || matches!(body, Body::ToController(ToController::Reviewed(_))) {
                let envelope =
                    Envelope { from: Address { node, subsystem }, to: *to, body: body.clone() };
                *body = Envelope::decode(&encode(&envelope).unwrap()).unwrap().body;
            }
        }
    }

    fn receiving(envelope: &mut Envelope) {
        if let Body::ToExecutor(ToExecutor::Decided { refusal, .. }) = &mut envelope.body {
            refusal.take_if(|_| WITHOUT_GATE.get());
        }
    }

    fn delivering(
        &mut self,
        node: NodeId,
        subsystem: SubsystemId,
        Envelope { body, .. }: &Envelope,
    ) {
        match (subsystem, body) {
            (SubsystemId::Controller, Body::FenceAnswer(_)) => {
                self.core.nodes.get_mut(&node).unwrap().own.fence_answers.push(body.clone());
            }
            (SubsystemId::Observer, _) => self.events.take_answer(body),
            (SubsystemId::Clients, _) => {
                self.answers.push((node, body.clone()));
                if let Body::CibAnswer(answer) = body {
                    self.write_answered(node, answer);
                }
            }
            _ => {}
        }
    }

    fn ring_rests(&mut self, node: NodeId) {
        let quorate = self.is_quorate(node);
        let mut reality = self.reality.lock().unwrap();
        reality.exemptions.note_ring(
            self.core.now,
            node,
            &self.core.nodes[&node].membership().members,
        );
        if quorate {
            reality.without_quorum.remove(&node);
            reality.exemptions.first_quorate.entry(node).or_insert(self.core.now);
        } else {
            reality.without_quorum.entry(node).or_insert(self.core.now);
        }
    }

    fn link_checked(&mut self, of: NodeId, other: NodeId, answers: bool) {
        self.events.link(
            &mut self.core.nodes.get_mut(&of).unwrap().ring.messaging,
            of,
            other,
            answers,
        );
    }

    fn changes_confirmed(&mut self, node: NodeId) {
        self.confirm_local_writes(node);
    }

    fn own_timeout(&self) -> Option<Duration> {
        self.next_remote_moment()
    }

    fn handle_own_timeout(&mut self) {
        self.remote_work();
    }

    fn stepped(&mut self) {
        self.note_rivals();
        self.watch();
    }
}

impl World {
    /// Lets virtual time pass, or less if a condition is met before.
    pub fn run_until(&mut self, end: Duration, enough: impl FnMut(&World) -> bool) -> bool {
        self.pass_time(end, enough)
    }

    pub fn run_for(&mut self, time: Duration) {
        let end = self.core.now + time;
        self.run_until(end, |_| false);
    }

    /// Lets time pass until nobody stands still any more.
    pub fn await_the_paused(&mut self) {
        while let Some(last) = self.core.paused.values().map(|pause| pause.end).max() {
            self.run_until(last + 2 * NOTICED, |_| false);
        }
    }

    /// Two that lead in one ring must come to terms.
    fn note_rivals(&mut self) {
        let leads = self
            .going()
            .map(|(_, sim)| sim)
            .filter(|sim| sim.controller.leads() && sim.hanging.is_empty());
        let ring = |sim: &SimNode| {
            let membership = sim.membership();
            (membership.sequence, membership.members.clone())
        };
        let mut leads = leads.filter(|sim| sim.membership().settled);
        let mut rivals = false;
        while let Some(one) = leads.next() {
            rivals |= leads.clone().any(|other| ring(one) == ring(other));
        }
        drop(leads);
        self.rivals = rivals.then(|| self.rivals.unwrap_or(self.core.now));
        if self.rivals.is_some_and(|since| self.core.now > since + Duration::from_secs(5)) {
            let text = format!("{:?}: two lead in one ring", self.core.now);
            self.reality.lock().unwrap().violations.push(text);
            self.rivals = None;
        }
    }
}
