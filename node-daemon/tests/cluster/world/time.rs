//! Virtual time passes: envelopes, events and timeouts, one after the other.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use cluster_messages::{Body, NodeId, Outputs, Subsystem, SubsystemId};

use super::{Event, Fault, SUBSYSTEMS, SimNode, Traced, World, name};

impl World {
    /// Lets one subsystem of one node take one envelope, chosen at random. False if there is none.
    fn deliver_one(&mut self) -> bool {
        let waiting: Vec<(NodeId, SubsystemId)> = self
            .going()
            .flat_map(|(node, sim)| {
                let full = sim.inboxes.iter().filter(|(_, inbox)| !inbox.is_empty());
                full.map(|(subsystem_id, _)| (*node, *subsystem_id))
                    .filter(|(_, subsystem_id)| !sim.hanging.contains(subsystem_id))
            })
            .collect();
        if waiting.is_empty() {
            return false;
        }
        let (node, subsystem_id) = waiting[self.random.usize(0..waiting.len())];
        let now = self.moment(node);
        let Some(sim) = self.nodes.get_mut(&node) else { return true };
        let Some(envelope) = sim.inboxes.get_mut(&subsystem_id).and_then(VecDeque::pop_front)
        else {
            return true;
        };
        sim.cpu += Duration::from_micros(20);
        if subsystem_id == SubsystemId::Controller && matches!(envelope.body, Body::FenceAnswer(_))
        {
            sim.fence_answers.push(envelope.body.clone());
        }
        if subsystem_id == SubsystemId::Observer {
            self.events.take_answer(&envelope.body);
        }
        if subsystem_id == SubsystemId::Clients {
            self.answers.push((node, envelope.body.clone()));
            let members: BTreeSet<_> = sim.messaging.membership().members.iter().copied().collect();
            // Each of two nodes may go on alone, and then one of them has to forget what it did.
            let is_majority = 2 * members.len() > self.everyone.len();
            if let Body::CibAnswer(answer) = envelope.body
                && let Some((key, quorate)) = self.asked.remove(&answer.token)
                && answer.result.is_ok()
            {
                if !(quorate && is_majority && self.is_quorate(node)) {
                    self.acknowledged_locally.insert(key, node);
                    return true;
                }
                let is_kept = self.disk_holds(node, &format!("written-{key}"));
                assert!(is_kept, "acknowledged before the disk has it: {key} at node {node}");
                let copies = self
                    .everyone
                    .iter()
                    .filter(|it| self.disk_holds(**it, &format!("written-{key}")));
                assert!(
                    2 * copies.count() >= self.everyone.len(),
                    "acknowledged before half of the disks have it: {key}"
                );
                self.holders.insert(key.clone(), members);
                self.acknowledged.insert(key);
            }
            return true;
        }
        let mut out = Outputs::default();
        if let Some(subsystem) = sim.subsystem(subsystem_id) {
            subsystem.handle(now, envelope, &mut out);
        }
        self.take(node, subsystem_id, out);
        true
    }

    fn next_ring_timeout(&self) -> Option<Duration> {
        let of_node = |(_, sim): (_, &SimNode)| {
            let ring = sim.ring.poll_timeout().map(|at| Duration::from_nanos(at.as_nanos()));
            ring.into_iter().chain(sim.messaging.poll_timeout()).min()
        };
        self.going().filter_map(of_node).min()
    }

    fn next_subsystem_timeout(&self) -> Option<Duration> {
        let of_node = |(_, sim): (_, &SimNode)| {
            let timed: [&dyn Subsystem; 5] =
                [&sim.cib, &sim.attributes, &sim.executor, &sim.fencer, &sim.controller];
            let awake = timed.into_iter().filter(|one| !sim.hanging.contains(&one.id()));
            awake.filter_map(|one| one.poll_timeout()).min()
        };
        self.going().filter_map(of_node).chain(self.next_remote_moment()).min()
    }

    fn timeouts(&mut self) {
        for node in self.going().map(|(node, _)| *node).collect::<Vec<_>>() {
            let (time, now) = (self.time(), self.moment(node));
            let Some(sim) = self.nodes.get_mut(&node) else { continue };
            let ring_is_due = sim.ring.poll_timeout().is_some_and(|at| at <= time);
            if ring_is_due {
                sim.ring.handle_timeout(time);
            }
            let messaging_is_due = sim.messaging.poll_timeout().is_some_and(|at| at <= now.elapsed);
            if messaging_is_due {
                sim.messaging.handle_timeout(now);
            }
            if ring_is_due || messaging_is_due || sim.messaging.is_waiting() {
                self.ring_work(node);
            }
            for subsystem_id in SUBSYSTEMS {
                let Some(sim) = self.nodes.get_mut(&node) else { break };
                if sim.gone.contains(&subsystem_id) || sim.hanging.contains(&subsystem_id) {
                    continue;
                }
                let Some(subsystem) = sim.subsystem(subsystem_id) else { continue };
                if subsystem.poll_timeout().is_some_and(|at| at <= now.elapsed) {
                    let mut out = Outputs::default();
                    subsystem.handle_timeout(now, &mut out);
                    self.take(node, subsystem_id, out);
                }
            }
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
            self.schedule(at, Event::Fault(Fault::Kill(node)));
        }
        let power = std::mem::take(&mut self.reality.lock().unwrap().power);
        for (target, again) in power {
            if self.remote_fenced(&target, again) {
                continue;
            }
            let Some(node) = self.everyone.iter().copied().find(|node| name(*node) == target)
            else {
                continue;
            };
            self.note(format!("{target} is fenced"));
            self.trace(node, Traced::Fenced);
            self.kill(node);
            self.reality.lock().unwrap().is_clean(node);
            if again {
                let at = self.now + Duration::from_millis(self.random.u64(500..3000));
                self.schedule(at, Event::Start(node));
            }
        }
        any_said
    }

    /// Lets virtual time pass, or less if a condition is met before.
    pub fn run_until(&mut self, end: Duration, mut enough: impl FnMut(&World) -> bool) -> bool {
        // Most steps only pass a token on, which changes nothing for the subsystems.
        let (mut subsystems, mut is_stirred) = (None, true);
        loop {
            let mut steps = 0u32;
            while self.deliver_one() | self.agents_acted() {
                steps += 1;
                assert!(steps < 200_000, "no end of messages at {:?}", self.now);
            }
            if enough(self) {
                return true;
            }
            if is_stirred || steps > 0 {
                subsystems = self.next_subsystem_timeout();
            }
            let timeout = subsystems.into_iter().chain(self.next_ring_timeout()).min();
            match timeout.into_iter().chain(self.queue.keys().next().map(|(at, _)| *at)).min() {
                Some(at) if at <= end => self.now = self.now.max(at),
                _ => {
                    self.now = end;
                    return false;
                }
            }
            is_stirred = timeout.is_some_and(|at| at <= self.now);
            while let Some(((at, _), _)) = self.queue.first_key_value()
                && *at <= self.now
            {
                let Some((_, event)) = self.queue.pop_first() else { break };
                is_stirred |= !matches!(event, Event::Packet { .. });
                self.event(event);
            }
            if is_stirred {
                self.remote_work();
                self.timeouts();
            }
            self.note_rivals();
            self.watch();
        }
    }

    /// Two that lead in one ring must come to terms.
    fn note_rivals(&mut self) {
        let leads = self
            .going()
            .map(|(_, sim)| sim)
            .filter(|sim| sim.controller.leads() && sim.hanging.is_empty());
        let ring = |sim: &SimNode| {
            let membership = sim.messaging.membership();
            (membership.sequence, membership.members.clone())
        };
        let mut leads = leads.filter(|sim| sim.membership().settled);
        let mut rivals = false;
        while let Some(one) = leads.next() {
            rivals |= leads.clone().any(|other| ring(one) == ring(other));
        }
        drop(leads);
        self.rivals = rivals.then(|| self.rivals.unwrap_or(self.now));
        if self.rivals.is_some_and(|since| self.now > since + Duration::from_secs(5)) {
            let text = format!("{:?}: two lead in one ring", self.now);
            self.reality.lock().unwrap().violations.push(text);
            self.rivals = None;
        }
    }

    pub fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        self.run_until(end, |_| false);
    }

    fn event(&mut self, event: Event) {
        let Some(event) = self.put_off(event) else { return };
        match event {
            Event::Packet { to, from, bytes } => self.arrive(to, from, bytes),
            Event::Evidence { of, other } => self.evidence(of, other),
            Event::Start(_) if self.nodes_stay_off => {}
            Event::Start(node) => self.start(node),
            Event::StartRemote(node) => self.start_remote(node),
            Event::Synced(node, store) => self.synced(node, store),
            Event::Reserved(node) => self.reserved(node),
            Event::Respawn(node, subsystem) => self.respawn(node, subsystem),
            Event::Fault(fault) => self.fault(fault),
            Event::GoOn(node) => self.go_on(node),
            Event::Unhang(node, subsystem) => {
                if self.nodes.get(&node).is_some_and(|sim| sim.hanging.contains(&subsystem)) {
                    self.crash(node, subsystem);
                }
            }
            Event::Watchdog(node) => self.watchdog_due(node),
            Event::OrphanedFenceAgent(cut) => self.reality.lock().unwrap().complete_orphaned(&cut),
        }
    }
}
