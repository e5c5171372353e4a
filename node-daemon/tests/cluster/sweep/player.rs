//! Executes the steps of a history in the simulated cluster.

use std::sync::MutexGuard;
use std::time::Duration;

use cib_model::Document;
use cluster_lab::cib;
use cluster_lab::order::Event;
use cluster_lab::sweep::{History, Names, OPTIONS, Role, Step};
use cluster_messages::{
    Body, CibOperation, CibRequest, CibUpdate, NodeId, Scope, SharedDocument, SubsystemId,
};

use super::Failure;
use crate::agents::{self, Reality};
use crate::oracle::Policy;
use crate::scene::{Bed, with_init_defaults};
use crate::world::{Fault, SUBSYSTEMS, World, id, name};

const AGENT: &str = "class='ocf' provider='virtual' type='Virtual'";
const REMOTE: u32 = 101;
/// Seconds from a power loss to the fencing. A remote node's monitor takes up to 13 s to fail.
const FENCING: u64 = 5;
const REMOTE_FENCING: u64 = 13 + FENCING;

pub struct Player {
    pub world: World,
    pub names: Names,
    pub failures: Vec<Failure>,
    /// The length of the trace before the operation.
    pub prepared: usize,
    /// The number of fencings before the last power loss; none if that node was off already.
    fencings: Option<usize>,
}

fn wait(world: &mut World, seconds: u64, condition: impl FnMut(&World) -> bool) -> bool {
    world.run_until(world.now + Duration::from_secs(seconds), condition)
}

impl Player {
    /// A cluster that has a DC and only a fence device. Half of the seeds give it the defaults of `init`.
    pub fn new(history: &History, seed: u64) -> Player {
        let mut world = World::new(history.nodes() as u32, seed);
        world.machines.extend(history.layout.remote.map(|_| id(REMOTE)));
        let mut reality = world.reality.lock().unwrap();
        reality.recorder.is_on = true;
        let clones = history.layout.services().into_iter().filter(|service| service.is_cloned);
        reality.clones = clones.map(|service| service.id).collect();
        for (guest, node) in history.layout.guests.iter().zip((REMOTE + 1..).map(id)) {
            reality.guests.insert(guest.resource.into(), node);
            reality.recorder.guest_names.insert(node, guest.node.into());
            world.addresses.insert(guest.address, node);
        }
        drop(reality);
        let hosts: Vec<_> =
            world.everyone.iter().chain(&world.machines).copied().map(name).collect();
        let entry = |node: &NodeId| format!("<node id='{node}' uname='{}'/>", name(*node));
        let nodes: String = world.everyone.iter().map(entry).collect();
        let device = Bed::device("power", &hosts.join(" "), None);
        let cib = cib::document(&cib::pairs("option", &OPTIONS), &nodes, &device, "");
        world.configure(&if fastrand::Rng::with_seed(seed).bool() {
            with_init_defaults(&cib)
        } else {
            cib
        });
        world.mend();
        assert!(wait(&mut world, 60, |world| world.is_stable()), "the cluster does not form");
        let dc = world.nodes[&id(1)].controller.dc().unwrap().get();
        let names = Names::new(history, dc as usize, REMOTE as usize, AGENT);
        Player { world, names, failures: Vec::new(), prepared: 0, fencings: None }
    }

    pub fn node(&self, role: Role) -> NodeId {
        id(self.names.number(role) as u32)
    }

    pub fn reality(&self) -> MutexGuard<'_, Reality> {
        self.world.reality.lock().unwrap()
    }

    pub fn fail(&mut self, kind: &str, text: String) {
        self.failures.push(Failure { kind: kind.into(), text });
    }

    pub fn wait(&mut self, seconds: u64, condition: impl Fn(&Reality) -> bool) -> bool {
        wait(&mut self.world, seconds, |world| condition(&world.reality.lock().unwrap()))
    }

    /// False if the call to hold never came.
    pub fn execute(&mut self, step: Step) -> bool {
        crate::chronicle::note(self.world.now, &format!("{step:?}"));
        match step {
            Step::Modify(xml) => self.edit(CibUpdate::Modify {
                scope: Scope::Section("configuration".into()),
                content: SharedDocument::new(Document::parse(&xml).unwrap()),
                create: true,
                scores: false,
            }),
            Step::Delete(expression) => {
                let scope = Scope::XPath { expression, multiple: true };
                self.edit(CibUpdate::Delete { scope, content: None });
            }
            Step::UpdateAttribute => {
                let value = self.world.now.as_millis().to_string();
                self.world.set_attribute(self.console(), "updated", Some(&value));
            }
            Step::Shutdown(role) => self.world.fault(Fault::Shutdown(self.node(role))),
            Step::PowerOff(role) => {
                let node = self.node(role);
                let is_up =
                    self.world.nodes.contains_key(&node) || !self.world.clients_of(node).is_empty();
                self.fencings = is_up.then(|| self.reality().fenced.len());
                self.world.trace(node, Event::Faulted);
                self.world.fault(Fault::Kill(node));
            }
            Step::AwaitFencing(role) => self.await_fencing(role),
            Step::PowerOn(role) => self.world.fault(Fault::Start(self.node(role))),
            Step::Kill(role, subsystem) => {
                let is_named = |subsystem_id: &SubsystemId| {
                    format!("{subsystem_id:?}").eq_ignore_ascii_case(&subsystem)
                };
                let subsystem_id =
                    SUBSYSTEMS.into_iter().find(is_named).expect("unknown subsystem");
                self.world.trace(self.node(role), Event::Faulted);
                self.world.fault(Fault::Crash(self.node(role), subsystem_id));
            }
            Step::Crash(resource) => self.crash(resource),
            Step::Suspend(on) => self.world.remotes_suspended = on,
            Step::Hold(call) => {
                let node = call.node.map(|role| self.names.node(role));
                self.reality().recorder.hold = Some((call, node));
            }
            Step::AwaitHeld => {
                let has_held = self.wait(20, |reality| reality.recorder.has_held);
                // Calls that run beside the held one complete.
                self.world.run_for(Duration::from_secs(1));
                return has_held;
            }
            Step::Release => self.reality().recorder.hold = None,
            Step::Sleep(time) => self.world.run_for(time),
            Step::Settle => self.settle(),
        }
        true
    }

    /// Has time for each node to try the connection to a dead remote node.
    pub fn settle(&mut self) {
        let mut busy = self.world.now;
        let is_idle = wait(&mut self.world, 200, |world| {
            if !world.is_stable() {
                busy = world.now;
            }
            world.now > busy + Duration::from_secs(2)
        });
        if !is_idle {
            self.fail("NotIdle", self.world.states().replace('\n', "; "));
        }
    }

    /// The node for commands. `A` comes last, because it may be shutting down.
    fn console(&self) -> NodeId {
        *self.world.nodes.keys().min_by_key(|node| **node == self.node(Role::A)).unwrap()
    }

    fn edit(&mut self, update: CibUpdate) {
        let node = self.console();
        // The DC may act before the answer comes, so the event's place is reserved now.
        let index = self.reality().recorder.trace.len();
        self.world.trace(node, |_| Event::Configured(String::new()));
        let operation = CibOperation::Update { update, dry_run: false };
        let request = CibRequest { token: 1, operation, client: "cibadmin".into(), user: None };
        self.world.answers.clear();
        self.world.deliver(node, SubsystemId::Cib, request.into());
        let is_accepted = |world: &World| {
            world.answers.iter().find_map(|(_, body)| match body {
                Body::CibAnswer(answer) if answer.token == 1 => Some(answer.result.is_ok()),
                _ => None,
            })
        };
        // While a join waits for the held call, an edit takes effect but is not yet acknowledged.
        wait(&mut self.world, 10, |world| is_accepted(world).is_some());
        assert_ne!(
            is_accepted(&self.world),
            Some(false),
            "the edit failed: {:?}",
            self.world.answers
        );
        let cib = self.world.nodes[&node].cib.document();
        let xml = cib.root().children_named("configuration").next().unwrap().to_xml();
        let mut reality = self.reality();
        reality.recorder.trace[index].1 = Event::Configured(xml);
        reality.policy = Policy::of(cib);
    }

    fn await_fencing(&mut self, role: Role) {
        let Some(earlier) = self.fencings else { return };
        let (node, limit) =
            (self.names.node(role), if role == Role::Remote { REMOTE_FENCING } else { FENCING });
        if !self.wait(limit, |reality| reality.fenced[earlier..].contains(&node)) {
            self.fail("LateFencing", format!("{node} was not fenced within {limit} s"));
        }
    }

    fn crash(&mut self, resource: String) {
        let places = self.reality().places(&resource);
        let mut nodes = Role::ALL.map(|role| self.node(role)).into_iter().chain(places);
        let runs = |node: &NodeId| self.reality().runs(*node, &resource, agents::Role::Active);
        let Some(node) = nodes.find(runs) else { return };
        let guest = self.reality().guests.get(&resource).copied();
        guest.into_iter().for_each(|guest| self.world.trace(guest, Event::Faulted));
        self.reality().dies(node, &resource);
        self.world.trace(node, |node| Event::Crashed { node, resource });
        self.world.run_for(Duration::from_secs(10));
    }
}
