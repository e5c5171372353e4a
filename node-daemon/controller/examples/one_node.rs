//! A cluster of one node in one thread: the controller with the other subsystems, and what messaging would tell them.
//! It plans, starts a service, and ends.
//!
//!     cargo run -p cluster-controller --example one_node

#![allow(clippy::disallowed_methods)] // the clock and the waiting that the controller leaves to others

use std::collections::VecDeque;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use cib_model::Document;
use cluster_controller::Controller;
use cluster_mailbox::{
    Address, Body, Envelope, ExecutorEvent, GateOutput, GroupView, Membership, NodeId, NodeName,
    Now, Outputs, Room, SharedPatch, Stable, StartGate, Subsystem, Target,
};
use cluster_subsystems::attributes::Attributes;
use cluster_subsystems::cib::{Certificate, CibManager, Loaded, Store};
use cluster_subsystems::executor::{ExecutorRoom, RealExecutor};
use cluster_subsystems::scheduler::Scheduler;
use lrm::driver::{AgentPaths, DriverConfig};

const CIB: &str = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
  <crm_config><cluster_property_set id="options"><nvpair id="f" name="stonith-enabled" value="false"/>
  </cluster_property_set></crm_config><nodes><node id="1" uname="alice"/></nodes>
  <resources><primitive id="web" class="ocf" provider="understudy" type="Dummy"/></resources>
  <constraints/></configuration><status/></cib>"#;

/// A disk that takes no time and forgets all.
struct Memory {
    document: Document,
    kept: u64,
}

impl Store for Memory {
    fn load(&mut self) -> Loaded {
        Loaded::Found(self.document.clone(), Certificate::default())
    }

    fn save(&mut self, _: &Arc<Document>, _: &SharedPatch, _: Certificate) {
        self.kept += 1;
    }

    fn certify(&mut self, _: &Arc<Document>, _: Certificate) {
        self.kept += 1;
    }

    fn kept(&self) -> u64 {
        self.kept
    }
}

fn serve(gate: &mut StartGate, node: NodeId, mail: &mut VecDeque<Envelope>) -> Result<(), String> {
    while let Some(output) = gate.poll_output() {
        match output {
            GateOutput::Deliver(envelope) => mail.push_back(*envelope),
            GateOutput::Broadcast { bytes, .. } => gate.receive(node, &bytes),
            GateOutput::Store(claims) => {
                println!("the gate stores {} bytes of claims", claims.len())
            }
            GateOutput::Failed(reason) => return Err(reason),
            _ => {}
        }
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let (node, name, began) = (NodeId::new(1).ok_or("a node is not 0")?, "alice", Instant::now());
    let scratch = std::env::temp_dir().join(format!("one-node-{}", std::process::id()));
    let agents = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../lrm/agents");
    let config = DriverConfig {
        paths: AgentPaths::below(agents),
        environment: vec![("HA_RSCTMP".to_owned(), Some(scratch.clone().into()))],
        agent_directory: Some(scratch.clone()),
        ..DriverConfig::default()
    };
    let store = Memory { document: Document::parse(CIB)?, kept: 0 };
    let mut subsystems: Vec<Box<dyn Subsystem>> = vec![
        Box::new(CibManager::new(node, name, Box::new(store), "pacemaker-3.9")),
        Box::new(Attributes::new(node, name)),
        Box::new(ExecutorRoom::new(name, RealExecutor::new(config, began)?)),
        Box::new(Scheduler::new(0)),
        Box::new(Controller::new(node, name, 7)),
    ];
    let now = || Now {
        elapsed: began.elapsed(),
        wall: SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default(),
        cpu: Duration::ZERO,
    };
    let mut mail: VecDeque<Envelope> = VecDeque::new();
    let post = |mail: &mut VecDeque<Envelope>, room: Room, out: &mut Outputs| {
        let from = Address { node, room };
        mail.extend(out.envelopes.drain(..).map(|(to, body)| Envelope { from, to, body }));
    };
    let mut out = Outputs::default();
    // The ring has one member, and so has every group.
    let configured = vec![NodeName { id: node, name: name.to_owned() }];
    let ring =
        Membership { sequence: 4, members: vec![node], quorate: true, settled: true, configured };
    let mut gate = StartGate::new(node, &[]);
    gate.install(now(), ring.sequence, &ring.members);
    gate.set_membership(&ring);
    for subsystem in &mut subsystems {
        subsystem.start(now(), &mut out);
        post(&mut mail, subsystem.room(), &mut out);
        let (room, members) = (subsystem.room(), vec![node]);
        gate.attach(room);
        serve(&mut gate, node, &mut mail)?;
        out.here(room, ring.clone());
        if room.has_group() {
            out.here(
                room,
                GroupView { room, members: members.clone(), joined: members, left: vec![] },
            );
        }
        post(&mut mail, Room::Messaging, &mut out);
    }
    while began.elapsed() < Duration::from_secs(60) {
        let Some(envelope) = mail.pop_front() else {
            std::thread::sleep(Duration::from_millis(5));
            for subsystem in &mut subsystems {
                subsystem.handle_timeout(now(), &mut out);
                post(&mut mail, subsystem.room(), &mut out);
            }
            continue;
        };
        if let Body::ExecutorEvent(ExecutorEvent::Ended(end)) = &envelope.body {
            println!("{} of {} ended with exit status {}", end.action, end.resource, end.exit);
            if end.action == "start" {
                std::fs::remove_dir_all(scratch)?;
                return Ok(());
            }
        }
        // All nodes are this one, whatever the target.
        let (Target::Here(room) | Target::Node(_, room) | Target::All(room)) = envelope.to;
        if room == Room::Messaging {
            gate.handle(now(), &envelope);
            serve(&mut gate, node, &mut mail)?;
        }
        let addressee = subsystems.iter_mut().find(|subsystem| subsystem.room() == room);
        if let Some(subsystem) = addressee {
            let is_change = matches!(envelope.body, Body::CibPeer(_));
            subsystem.handle(now(), envelope, &mut out);
            post(&mut mail, room, &mut out);
            if is_change {
                out.here(Room::Cib, Stable(1)); // every node has it
                post(&mut mail, Room::Messaging, &mut out);
            }
        }
    }
    Err("nothing was started within a minute".into())
}
