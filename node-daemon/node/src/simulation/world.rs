//! Virtual time passes: envelopes, events and timeouts, one after the other.

use std::collections::VecDeque;
use std::time::Duration;

use cluster_messages::{
    Address, Ending, Envelope, NodeId, Outputs, Subsystem, SubsystemId, Target,
};
use cluster_subsystems::fencer::FenceAgents;
use cpg::protocol::Output as RingOutput;

use super::{Core, Event, Host, SUBSYSTEMS};

/// What surrounds the nodes. An implementation supplies the methods up to [`World::launch`].
pub trait World: Sized {
    type Executor: Subsystem;
    type FenceAgents: FenceAgents;
    /// What it keeps for each running node.
    type Host;
    type Event;

    fn core(&self) -> &Core<Self>;
    fn core_mut(&mut self) -> &mut Core<Self>;

    /// A [scheduled](Core::schedule) event is due.
    fn event(&mut self, event: Self::Event);

    /// A subsystem has exited.
    fn ended(&mut self, node: NodeId, subsystem: SubsystemId, ending: Ending);

    /// Applies what agents have done. Returns whether there may be new envelopes.
    fn agents_acted(&mut self) -> bool;

    /// From now on, this node acts.
    fn acts(_now: Duration, _node: NodeId) {}

    /// A subsystem is about to send this.
    fn sending(&mut self, _node: NodeId, _subsystem: SubsystemId, _out: &mut Outputs) {}

    /// Messaging is about to pass this to a subsystem.
    fn receiving(_envelope: &mut Envelope) {}

    /// A subsystem is about to handle this.
    fn delivering(&mut self, _node: NodeId, _subsystem: SubsystemId, _envelope: &Envelope) {}

    /// The node's ring has run, and messaging is about to use it.
    fn ring_turned(&mut self, _node: NodeId) {}

    /// The node's ring has nothing left to do.
    fn ring_rests(&mut self, _node: NodeId) {}

    /// Node `of` has found whether `other` answers.
    fn link_checked(&mut self, _of: NodeId, _other: NodeId, _answers: bool) {}

    /// A majority has the local changes of the node's CIB.
    fn changes_confirmed(&mut self, _node: NodeId) {}

    /// When to call [`World::handle_own_timeout`].
    fn own_timeout(&self) -> Option<Duration> {
        None
    }

    fn handle_own_timeout(&mut self) {}

    /// The events and timeouts of one moment have been handled.
    fn stepped(&mut self) {}

    /// Starts the subsystems of a node.
    fn launch(&mut self, node: NodeId, host: Host<Self>) {
        self.core_mut().nodes.insert(node, host);
        for id in SUBSYSTEMS {
            let (now, mut out) = (self.core().moment(node), Outputs::default());
            if let Some(subsystem) =
                self.core_mut().nodes.get_mut(&node).and_then(|it| it.subsystem(id))
            {
                subsystem.start(now, &mut out);
            }
            self.take(node, id, out);
        }
        let core = self.core_mut();
        for other in core.everyone.clone() {
            for (of, other) in [(node, other), (other, node)] {
                let at = core.now + Duration::from_millis(core.random.u64(1..100));
                core.enqueue(at, Event::Evidence { of, other });
            }
        }
        self.ring_work(node);
    }

    /// Completes a clean shutdown, after the controller has exited. [`Core::disconnect`] must follow.
    fn leave(&mut self, node: NodeId) {
        let (time, core) = (self.core().time(), self.core_mut());
        if let Some(host) = core.nodes.get_mut(&node) {
            core.disks[&node].lock().unwrap().sync();
            host.gone.insert(SubsystemId::Controller);
            host.ring.messaging.detach(SubsystemId::Controller, &mut host.ring.node, time);
            host.ring.messaging.record(cluster_incident::event::Event::Stopped);
            host.ring.node.shut_down(time);
        }
        self.ring_work(node);
        self.core_mut().nodes.remove(&node);
    }

    /// Carries what the ring wants out and what it delivers in.
    fn ring_work(&mut self, node: NodeId) {
        loop {
            self.ring_turned(node);
            let core = self.core_mut();
            let (time, now) = (core.time(), core.moment(node));
            let Some(host) = core.nodes.get_mut(&node) else { return };
            let ring = &mut host.ring;
            ring.messaging.flush(&mut ring.node, time);
            let (mut idle, mut must_reserve, mut sends) = (true, false, Vec::new());
            while let Some(output) = ring.node.poll_output() {
                idle = false;
                match output {
                    RingOutput::Persist { ring_sequence } => {
                        must_reserve |= ring.numbers.used(ring_sequence).is_some()
                    }
                    RingOutput::Send { to, bytes, .. } => {
                        sends.extend(to.iter().map(|to| (NodeId::from(*to), bytes.clone())))
                    }
                }
            }
            while let Some(event) = ring.node.poll_event() {
                idle = false;
                ring.messaging.event(now, event);
            }
            while let Some(parcel) = host.ring.messaging.poll_parcel() {
                let mut envelope = parcel.open().expect("of the same version");
                Self::receiving(&mut envelope);
                host.put(envelope.to.subsystem(), envelope);
            }
            if must_reserve {
                let at = core.end_of_write();
                core.enqueue(at, Event::Reserved(node));
            }
            for (to, bytes) in sends {
                core.transmit(node, to, bytes);
            }
            if idle {
                return self.ring_rests(node);
            }
        }
    }

    /// Takes what a subsystem wants done.
    fn take(&mut self, node: NodeId, subsystem: SubsystemId, mut out: Outputs) {
        self.sending(node, subsystem, &mut out);
        let Some(host) = self.core_mut().nodes.get_mut(&node) else { return };
        let mut is_for_ring = false;
        for (to, body) in out.envelopes {
            let envelope = Envelope { from: Address { node, subsystem }, to, body };
            match to {
                Target::Here(subsystem) => host.put(subsystem, envelope),
                Target::Node(other, subsystem) if other == node => host.put(subsystem, envelope),
                Target::Node(..) | Target::All(_) => {
                    is_for_ring = true;
                    host.ring.messaging.send(&envelope);
                }
            }
        }
        self.disk_work(node);
        if let Some(ending) = out.ended {
            self.ended(node, subsystem, ending);
        } else if is_for_ring {
            self.ring_work(node);
        }
    }

    /// Lets the disk of a node begin with what the CIB manager gave it.
    fn disk_work(&mut self, node: NodeId) {
        if std::mem::take(&mut self.core().disks[&node].lock().unwrap().confirmed) {
            self.changes_confirmed(node);
        }
        self.core_mut().give_disk_work(node);
    }

    /// Lets virtual time pass until `end`, or until the condition is met. Returns whether it is.
    fn pass_time(&mut self, end: Duration, mut enough: impl FnMut(&Self) -> bool) -> bool {
        // Most steps only pass a token on, which changes nothing for the subsystems.
        let (mut subsystems, mut is_stirred) = (None, true);
        loop {
            let mut steps = 0u32;
            while deliver_one(self) | self.agents_acted() {
                steps += 1;
                assert!(steps < 200_000, "no end of messages at {:?}", self.core().now);
            }
            if enough(self) {
                return true;
            }
            if is_stirred || steps > 0 {
                subsystems = self
                    .core()
                    .next_subsystem_timeout()
                    .into_iter()
                    .chain(self.own_timeout())
                    .min();
            }
            let core = self.core_mut();
            let timeout = subsystems.into_iter().chain(core.next_ring_timeout()).min();
            match timeout.into_iter().chain(core.queue.keys().next().map(|(at, _)| *at)).min() {
                Some(at) if at <= end => core.now = core.now.max(at),
                _ => {
                    core.now = end;
                    return false;
                }
            }
            let now = core.now;
            is_stirred = timeout.is_some_and(|at| at <= now);
            while let Some(due) = self.core_mut().queue.first_entry().filter(|it| it.key().0 <= now)
            {
                let event = due.remove();
                is_stirred |= !matches!(event, Event::Packet { .. });
                handle_event(self, event);
            }
            if is_stirred {
                self.handle_own_timeout();
                handle_timeouts(self);
            }
            self.stepped();
        }
    }
}

/// Lets one subsystem of one node take one envelope, chosen at random. False if there is none.
fn deliver_one(world: &mut impl World) -> bool {
    let core = world.core_mut();
    let waiting = Vec::from_iter(core.going().flat_map(|(node, host)| {
        let full = host
            .inboxes
            .iter()
            .filter(|(id, inbox)| !inbox.is_empty() && !host.hanging.contains(id));
        full.map(|(id, _)| (*node, *id))
    }));
    if waiting.is_empty() {
        return false;
    }
    let (node, id) = waiting[core.random.usize(0..waiting.len())];
    let now = core.moment(node);
    let Some(host) = core.nodes.get_mut(&node) else { return true };
    let Some(envelope) = host.inboxes.get_mut(&id).and_then(VecDeque::pop_front) else {
        return true;
    };
    host.cpu += Duration::from_micros(20);
    world.delivering(node, id, &envelope);
    if id != SubsystemId::Clients {
        let mut out = Outputs::default();
        if let Some(subsystem) =
            world.core_mut().nodes.get_mut(&node).and_then(|host| host.subsystem(id))
        {
            subsystem.handle(now, envelope, &mut out);
        }
        world.take(node, id, out);
    }
    true
}

fn handle_event<W: World>(world: &mut W, event: Event<W::Event>) {
    let core = world.core_mut();
    match core.put_off(event) {
        None => {}
        Some(Event::Packet { to, from, bytes }) => {
            W::acts(core.now, to);
            let time = core.time();
            if let Some(host) =
                core.nodes.get_mut(&to).filter(|_| !core.cut.contains_key(&(from, to)))
            {
                host.ring.node.handle_packet(bytes, time);
                world.ring_work(to);
            }
        }
        Some(Event::Evidence { of, other }) => {
            if let Some(answers) = core.evidence(of, other) {
                world.link_checked(of, other, answers);
                world.ring_work(of);
            }
        }
        Some(Event::Synced(node, store)) => core.synced(node, store),
        Some(Event::Reserved(node)) => core.reserved(node),
        Some(Event::GoOn(node)) => core.go_on(node),
        Some(Event::Own(event)) => world.event(event),
    }
}

fn handle_timeouts(world: &mut impl World) {
    for node in Vec::from_iter(world.core().going().map(|(node, _)| *node)) {
        let (time, now) = (world.core().time(), world.core().moment(node));
        let Some(Host { ring, .. }) = world.core_mut().nodes.get_mut(&node) else { continue };
        let ring_is_due = ring.node.poll_timeout().is_some_and(|at| at <= time);
        if ring_is_due {
            ring.node.handle_timeout(time);
        }
        let messaging_is_due = ring.messaging.poll_timeout().is_some_and(|at| at <= now.elapsed);
        if messaging_is_due {
            ring.messaging.handle_timeout(now);
        }
        if ring_is_due || messaging_is_due || ring.messaging.is_waiting() {
            world.ring_work(node);
        }
        for id in SUBSYSTEMS {
            let Some(host) = world.core_mut().nodes.get_mut(&node) else { break };
            if host.gone.contains(&id) || host.hanging.contains(&id) {
                continue;
            }
            let Some(subsystem) = host.subsystem(id) else { continue };
            if subsystem.poll_timeout().is_some_and(|at| at <= now.elapsed) {
                let mut out = Outputs::default();
                subsystem.handle_timeout(now, &mut out);
                world.take(node, id, out);
            }
        }
    }
}

impl<W: World> Core<W> {
    fn next_ring_timeout(&self) -> Option<Duration> {
        let of_node = |(_, host): (_, &Host<W>)| {
            let ring = host.ring.node.poll_timeout().map(|at| at.since(cpg::Time::ZERO));
            ring.into_iter().chain(host.ring.messaging.poll_timeout()).min()
        };
        self.going().filter_map(of_node).min()
    }

    fn next_subsystem_timeout(&self) -> Option<Duration> {
        let of_node = |(_, host): (_, &Host<W>)| {
            let timed: [&dyn Subsystem; 5] =
                [&host.cib, &host.attributes, &host.executor, &host.fencer, &host.controller];
            let awake = timed.into_iter().filter(|one| !host.hanging.contains(&one.id()));
            awake.filter_map(|one| one.poll_timeout()).min()
        };
        self.going().filter_map(of_node).min()
    }
}
